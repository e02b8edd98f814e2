// Goal: everything that the first release (commit 5f2916b) wrote keeps its meaning: data directories
// resume, receipts and proofs verify, and commands answer in the same format.
// Method: run the current commands on the files in fixtures/release-0.1. Slow commands are in
// release-0.1.long.test.ts. Each comparison has a control case that must fail.
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { neglected } from '../fixtures/release-0.1/use/called.ts';
import type { Exchange } from '../fixtures/release-0.1/use/client.ts';
import {
  type Answer,
  broken,
  fixtures,
  lost,
  type Reopened,
  recorded,
  released,
  reopen,
} from '../support/released/released.ts';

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

/** Commands that are slow because they run a program, or that are tested separately below. */
const isDear = ([command, verb, ...more]: readonly string[]): boolean =>
  command === 'verify' ||
  command === 'program' ||
  (command === 'run' && verb !== 'nothing') ||
  (command === 'quote' && more.includes('--input')) ||
  ['result', 'receipt', 'doctor'].includes(verb!);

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

test('commands answer in the released format', async () => {
  const faults: string[] = [];
  for (const answer of answers.filter(({ words }) => !isDear(words)))
    faults.push(...broken(answer, await network.ask(answer.words)));
  expect(faults).toEqual([]);
});

test('the HTTP API answers in the released format', async () => {
  for (const { path, method, status, type, body } of exchanges) {
    // The blobs from the recording are not on this network.
    if (method !== 'GET' || path.startsWith('/v1/blobs')) continue;
    const answer = await fetch(network.api + path);
    expect([answer.status, answer.headers.get('content-type')], path).toEqual([status, type]);
    const today = Buffer.from(await answer.bytes());
    if (type === 'application/json')
      expect(lost(JSON.parse(body), JSON.parse(`${today}`))).toEqual([]);
    // Receipts and proofs depend on the latest final block, so their bytes are not compared.
    else if (/result|genesis/.test(path)) expect(today.toString('base64'), path).toBe(body);
  }
});

test('a program that calls every export gets the recorded results', async () => {
  const program = join(fixtures, 'use', 'main.ts');
  const { stdout } = await promisify(execFile)(process.execPath, [program]);
  const today = JSON.parse(stdout);
  // Additional fields are allowed.
  expect(today).toMatchObject(use);
});

test('an export that is removed or not called by the program is reported', () => {
  const [exported, called] = [{ hex: 1, unhex: 1 }, { hex: '00' }];
  expect(neglected(['hex'], exported, called)).toEqual([]);
  expect(neglected(['unhex'], exported, called)).toEqual(['unhex is not called']);
  expect(neglected(['hex'], { unhex: 1 }, called)).toEqual(['hex is not exported']);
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
