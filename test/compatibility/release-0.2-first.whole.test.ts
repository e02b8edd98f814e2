// Goal: everything that the second release (commit 4a8ff12) wrote and offered keeps working: networks
// with rules 2 and 3, receipts, proofs, collections, folders, and every export, flag, code, route and
// field.
// Method: replay the commands recorded with that commit against the current command line, on the files
// that the commit left.
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';
import { commandLine } from '../support/released/command-line.ts';
import { type Answer, broken } from '../support/released/released.ts';

const fixtures = join(import.meta.dirname, '../fixtures', 'release-0.2-first');
const recorded = (name: string) => JSON.parse(readFileSync(join(fixtures, name), 'utf8'));
const answers: Record<'offline' | 2 | 3, readonly Answer[]> = recorded('answers.json').answers;
const { directory, remove } = newPlace();
const { ask, run, dev } = commandLine(packageRoot, directory);
const words = (line: string): string[] => line.split(' ');

beforeAll(() => {
  const input = brotliDecompressSync(readFileSync(join(fixtures, 'files.tar.br')));
  execFileSync('tar', ['-x'], { cwd: directory, input });
});
afterAll(remove);

async function faultsOf(asked: readonly Answer[], api?: string): Promise<readonly string[]> {
  const faults: string[] = [];
  for (const answer of asked) faults.push(...broken(answer, await ask(answer.words, api)));
  return faults;
}

test('commands on receipts, proofs, collections and folders give the recorded answers', async () =>
  expect(await faultsOf(answers.offline)).toEqual([]));

test('receipts match only their own inputs, and their programs are identified', async () => {
  const verify = (line: string) => ask(words(`verify ${line} --trust dev`));
  const [same, other, unknown] = await Promise.all([
    verify('mean.receipt --input readings.csv'),
    verify('mean.receipt --input hamlet.txt'),
    verify('words.receipt --source words.js'),
  ]);
  expect(same.documents[0]!.data).toMatchObject({
    verdict: 'verified',
    question: { program: { bundled: 'mean 2.0.0' }, input: { comparison: 'same' } },
  });
  expect([other.exitCode, other.documents[0]!.data]).toMatchObject([
    5,
    { code: 'AUDIT_OTHER_INPUT' },
  ]);
  expect(unknown.documents[0]!.data).toMatchObject({ question: { program: { bundled: null } } });
  expect(readFileSync(join(directory, 'words.js'), 'utf8')).toMatch(
    /^function combine\(a,b\)\{.*\}\nfunction map\(text\)\{.*\}$/,
  );
});

test('the collections keep their values, and the folders keep syncing', async () => {
  const votes = await run(words('collection get votes yes --data-dir phone'));
  expect(votes).toMatchObject({ value: 2 });
  writeFileSync(join(directory, 'notes', 'a.txt'), 'ONE\ntwo\nthree\nfour\n');
  writeFileSync(join(directory, 'copy', 'a.txt'), 'one\ntwo\nthree\nFOUR\n');
  writeFileSync(join(directory, 'notes', '.a.txt.swp'), 'still synchronized\n');
  const [here, there] = ['notes --data-dir peer', 'copy --data-dir phone --peer peer --name notes'];
  for (const line of [here, there, here, 'third --data-dir new --peer peer --name notes'])
    await run(words(`folder sync ${line}`));
  const read = (...path: string[]): string => readFileSync(join(directory, ...path), 'utf8');
  expect(read('copy', '.a.txt.swp')).toBe('still synchronized\n');
  for (const folder of ['notes', 'copy', 'third']) {
    expect(read(folder, 'a.txt'), folder).toBe('ONE\ntwo\nthree\nFOUR\n');
    expect(read(folder, 'deep', 'large.bin'), folder).toBe('large'.repeat(40_000));
    expect(readdirSync(join(directory, folder)), folder).not.toContain('gone.txt');
  }
});

test.each([2, 3] as const)(
  'the network with rules %i resumes, finishes its open job and gives the recorded answers',
  async (rules) => {
    const { api, close } = await dev(`net-${rules}`);
    onTestFinished(close);
    // The answers were recorded after the open job had ended.
    await run(answers[rules][0]!.words, api);
    expect(await faultsOf(answers[rules], api)).toEqual([]);
    const online = (line: string) => run(words(`${line} --api ${api}`));
    expect(await online(answers[rules][1]!.words.slice(0, -2).join(' '))).toMatchObject({
      result: { text: '1270607' },
    });
    if (rules === 2) return;
    // 5 and 2 were added before the release, and 1 since.
    expect(await online('machine send counter tell')).toMatchObject({ answer: 8 });
  },
);
