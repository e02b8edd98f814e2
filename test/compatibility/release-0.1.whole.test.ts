import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  type Answer,
  broken,
  type Reopened,
  released,
  reopen,
} from '../support/released/released.ts';

const { jobs, answers } = released;
let network: Reopened;
beforeAll(async () => {
  network = await reopen();
});
afterAll(async () => {
  const { exitCode, err } = await network.close();
  expect(exitCode, err).toBe(0);
});

const lastOf = ({ documents }: Answer) => documents.at(-1)!;

test('settled jobs stay settled, and the open job finishes', async () => {
  const shown = await network.ask(['job', 'show', jobs.settled, '--api', '{api}']);
  expect(lastOf(shown).data).toMatchObject({ id: jobs.settled, state: 'settled' });
  const watched = await network.ask(['job', 'watch', jobs.open, '--api', '{api}']);
  expect(watched.documents.length, 'it was open').toBeGreaterThan(1);
  expect(lastOf(watched).data).toMatchObject({ id: jobs.open, state: 'settled' });
  // Its receipt is issued now, and audited here.
  const words = ['job', 'result', jobs.open, '--api', '{api}', '--trust', 'trust.json'];
  expect(lastOf(await network.ask(words)).data).toMatchObject({ result: { text: '78498' } });
});

test('receipts and the state proof still verify, but not with a flipped bit', async () => {
  for (const words of [
    ['verify', 'primes.receipt', '--trust', 'dev'],
    ['verify', 'wordcount.receipt', '--trust', 'dev', '--reexecute', '1', '--input', 'hamlet.txt'],
    ['verify', 'failed.receipt', '--trust', 'dev'],
    ['verify', 'job.proof', '--trust', 'trust.json'],
  ]) {
    const answer = answers.find((one) => `${one.words}` === `${words}`)!;
    expect(answer.exitCode).toBe(0);
    expect(broken(answer, await network.ask(answer.words))).toEqual([]);
    const [, file, ...options] = answer.words;
    const bytes = readFileSync(join(network.directory, file!));
    bytes[bytes.length >> 1]! ^= 1;
    writeFileSync(join(network.directory, 'flipped'), bytes);
    const refuted = await network.ask(['verify', 'flipped', ...options]);
    expect(refuted.exitCode, file).toBe(4);
  }
});

test('a removed field or a changed type, code or exit code is reported, an added field is not', () => {
  const was = answers.find(({ words }) => words.includes(jobs.settled))!;
  const [document] = was.documents;
  const changed = (change: object): Answer => ({
    ...was,
    documents: [{ ...document!, data: { ...(document!.data as object), ...change } }],
  });
  expect(broken(was, changed({ more: 1 }))).toEqual([]);
  expect(broken(was, changed({ state: undefined }))[0]).toMatch('data.state is gone');
  expect(broken(was, changed({ items: '2' }))[0]).toMatch('data.items was number, is string');
  expect(broken(was, { ...was, exitCode: 3 })[0]).toMatch('exit code was 0, is 3');
  const failed = { ...document!, errors: [{ code: 'OTHER' }] };
  expect(broken(was, { ...was, documents: [failed] }).join()).toMatch('are OTHER');
});
