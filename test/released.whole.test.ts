// Goal: what the first released version, commit 5f2916b, wrote and said keeps its meaning: a data
// directory goes on, receipts and proofs are believed, commands answer in the same form.
// Method: what that version left in fixtures/released is given to the commands of today. Commands
// that take seconds are in released.long.test.ts. Each comparison has a twin that must fail.
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { neglected } from './fixtures/released/use/called.ts';
import type { Exchange } from './fixtures/released/use/client.ts';
import {
  type Answer,
  broken,
  fixtures,
  lost,
  type Reopened,
  recorded,
  released,
  reopen,
} from './support/released.ts';

const { jobs, answers } = released;
const exchanges: readonly Exchange[] = recorded('http.json');
const use = recorded('use.json');
let network: Reopened;
beforeAll(async () => {
  network = await reopen();
});
afterAll(async () => {
  const { exitCode, err } = await network.close();
  expect(exitCode, err).toBe(0);
});

const lastOf = ({ documents }: Answer) => documents.at(-1)!;

/** Commands that run a program, which takes seconds; what is tested below is not asked twice. */
const isDear = ([command, verb, ...more]: readonly string[]): boolean =>
  command === 'verify' ||
  command === 'program' ||
  (command === 'run' && verb !== 'nothing') ||
  (command === 'quote' && more.includes('--input')) ||
  ['result', 'receipt', 'doctor'].includes(verb!);

test('jobs that were settled stay so, and the one that was open ends', async () => {
  const shown = await network.ask(['job', 'show', jobs.settled, '--api', '{api}']);
  expect(lastOf(shown).data).toMatchObject({ id: jobs.settled, state: 'settled' });
  const watched = await network.ask(['job', 'watch', jobs.open, '--api', '{api}']);
  expect(watched.documents.length, 'it was open').toBeGreaterThan(1);
  expect(lastOf(watched).data).toMatchObject({ id: jobs.open, state: 'settled' });
  // Its receipt is issued now, and audited here.
  const words = ['job', 'result', jobs.open, '--api', '{api}', '--trust', 'trust.json'];
  expect(lastOf(await network.ask(words)).data).toMatchObject({ result: { text: '78498' } });
});

test('receipts and the state proof are verified as they were, and not with a flipped byte', async () => {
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

test('commands answer in the released form', async () => {
  const faults: string[] = [];
  for (const answer of answers.filter(({ words }) => !isDear(words)))
    faults.push(...broken(answer, await network.ask(answer.words)));
  expect(faults).toEqual([]);
});

test('a node answers over HTTP in the released form', async () => {
  for (const { path, method, status, type, body } of exchanges) {
    // The blobs of that day are not on this network.
    if (method !== 'GET' || path.startsWith('/v1/blobs')) continue;
    const answer = await fetch(network.api + path);
    expect([answer.status, answer.headers.get('content-type')], path).toEqual([status, type]);
    const today = Buffer.from(await answer.bytes());
    if (type === 'application/json')
      expect(lost(JSON.parse(body), JSON.parse(`${today}`))).toEqual([]);
    // Receipts and proofs follow the last final block.
    else if (/result|genesis/.test(path)) expect(today.toString('base64'), path).toBe(body);
  }
});

test('a program that calls every export gets what it got', async () => {
  const program = join(fixtures, 'use', 'main.ts');
  const { stdout } = await promisify(execFile)(process.execPath, [program]);
  const today = JSON.parse(stdout);
  // A field more may be there.
  expect(today).toMatchObject(use);
});

test('an export that is gone, or that the program does not call, is told', () => {
  const [exported, called] = [{ hex: 1, unhex: 1 }, { hex: '00' }];
  expect(neglected(['hex'], exported, called)).toEqual([]);
  expect(neglected(['unhex'], exported, called)).toEqual(['unhex is not called']);
  expect(neglected(['hex'], { unhex: 1 }, called)).toEqual(['hex is not exported']);
});

test('a field that is gone, another type, code or exit code is told; a field more is not', () => {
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
