// Goal: the keeper leaves listings unchanged, hashes the files that do not fit, and its combine obeys
// the laws.
// Method: a linked command runs in this process, and is compared with the same command without the
// keeper and with Node's SHA-256.

import { readFileSync } from 'node:fs';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { refuseUnkept } from '../../../../node/client/preflight/predict-failure.ts';
import { compareOutputs, outputIndex } from '../../../../node/engines/outputs/compare.ts';
import { digestOf, outputFiles } from '../../../../node/engines/outputs/files.ts';
import { keptLike, withKeeper } from '../../../../node/engines/outputs/link.ts';
import { commandProgram } from '../../../../node/engines/wasi/command.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import { keptSubtasks, summedFiles } from '../../../../node/program/kept-outputs.ts';
import { readKeeper } from '../../../../node/program/linked-modules.ts';
import type { Measured } from '../../../../node/program/measure.ts';
import { programOutput } from '../../../../node/program/output.ts';
import { openProgram } from '../../../../node/sandbox/executor/program.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { rounds } from '../../../support/effort.ts';
import { catGuest, defaultSetting, resultOn } from '../../../support/execution/wasi-guests.ts';

const keeper = await readKeeper();
const setting = { ...defaultSetting, combine: 'files', cut: 'each' } as const;
const plain = (await commandProgram(catGuest, setting, [])).bytes;
const kept = withKeeper(plain, keeper);
const [before, after] = [openProgram(plain), openProgram(kept)];
const mebi = 2 ** 20;

test('the linked bytes never change, and other programs get no keeper', async () => {
  expect(digestOf(kept)).toBe('3774cc27e3dc006060b8eafbe2cc7cdde896faf6c30e6186fed067964d87d2d7');
  expect(programOutput(kept)).toBe('kept');
  const joined = (await commandProgram(catGuest, defaultSetting, [])).bytes;
  const wordcount = readFileSync('programs/jobs/wordcount/wordcount.wasm');
  for (const other of [joined, wordcount, kept, utf8('no module')])
    expect(withKeeper(other, keeper)).toBe(other);
  expect([keptLike(kept, plain, keeper), keptLike(plain, plain, keeper)].map(digestOf)).toEqual(
    [kept, plain].map(digestOf),
  );
});

test('files that fit yield the same listing as without the keeper, in any combine order', () => {
  const path = fc.stringMatching(/^[a-cé(][a-c (]{0,2}(\/[ab])?$/);
  const content = fc.uint8Array({ maxLength: 80 }).filter((bytes) => bytes[0] !== 33);
  const files = fc.uniqueArray(fc.tuple(path, content), {
    selector: ([name]) => name,
    maxLength: 7,
  });
  fc.assert(
    fc.property(files, fc.infiniteStream(fc.nat()), (some, picks) => {
      const [paths, items] = [some.map(([name]) => name), some.map(([, bytes]) => bytes)];
      const pick = (count: number): number => picks.next().value % count;
      expect(resultOn(after, items, { paths, pick })).toEqual(resultOn(before, items, { paths }));
    }),
    { seed: 1, numRuns: rounds(15) },
  );
});

test('files that do not fit yield their hashes, whichever combine drops the contents', () => {
  const lengths = [0, 1, 55, 56, 63, 64, 9 * mebi, 65, 119, 120, 8 * mebi];
  const items = lengths.map((length, at) => Buffer.alloc(length, `file ${at} `));
  const paths = lengths.map((_, at) => `d ${(at * 7) % 11}/é`);
  const lines = paths.map((path, at) => [path, `${digestOf(items[at]!)}  ${path}\n`] as const);
  const sums = lines.sort(([a], [b]) => (a < b ? -1 : 1)).map(([, line]) => line);
  for (const pick of [() => 0, (count: number) => count >> 1])
    expect(`${resultOn(after, items, { paths, pick })}`).toBe(sums.join(''));
  expect(summedFiles(utf8(sums.join('')))).toHaveLength(11);
  for (const odd of ['', sums[0]!.slice(1), sums[0]!.trimEnd(), `${sums[0]}\n`])
    expect(summedFiles(utf8(odd))).toBeNull();
});

test('a path may be written twice only with equal content, and errors still show stderr', () => {
  const paths = ['a', 'a'];
  expect(`${resultOn(after, ['x', 'x'], { paths })}`).toBe('==> a (1 bytes) <==\nx\n');
  expect(() => resultOn(after, ['x', 'y'], { paths })).toThrow('`a` is written twice');
  expect(() => resultOn(after, ['!no'], { paths })).toThrow('standard error: !no');
});

const measuredOf = (bytes: number, valueBytes: number) =>
  ({ items: [{ bytes, valueBytes }] }) as unknown as Measured;

test.each<[string, number, (item: number) => number, Measured, number]>([
  ['small files', 5_000, () => 600, measuredOf(600, 700), 64],
  ['few files', 3, () => 9 * mebi, measuredOf(9 * mebi, 9 * mebi), 3],
  ['a gigabyte', 1_024, () => mebi, measuredOf(mebi, mebi), 256],
  ['outputs that are larger', 1_024, () => 10, measuredOf(10, 2 * mebi), 512],
  ['large files side by side', 1_000, (at) => (at < 9 ? 5 * mebi : 9), measuredOf(9, 9), 1_000],
  ['more files than subtasks', 100_000, () => 3 * mebi, measuredOf(9, 9), 65_536],
])('chooses the number of subtasks for %s', (_, count, size, measured, subtasks) => {
  expect(keptSubtasks(kept, { count, size }, measured)).toBe(subtasks);
  expect(keptSubtasks(plain, { count, size }, measured)).toBeNull();
});

test('a job whose outputs cannot be kept is rejected before payment', async () => {
  const tried = async (items: number, subtasks: number, isKept: boolean, name = 'a') =>
    refuseUnkept(
      {
        program: { bytes: kept },
        input: { files: Array(items).fill(memoryFile(name, new Uint8Array())) },
        fetchesOutputs: isKept,
      },
      { measured: measuredOf(mebi, mebi), items, inputBytes: items * mebi, subtasks },
    );
  await tried(16, 1, false);
  await tried(17, 17, true);
  await expect(tried(17, 17, false)).rejects.toMatchObject({ code: 'RESULT_TOO_LARGE' });
  await expect(tried(40, 2, true)).rejects.toThrow('each of its 2 subtasks');
  await expect(tried(20_000, 20_000, true, 'n'.repeat(900))).rejects.toThrow('only the paths');
});

test('a single file is matched to an output by its path, or else by its content', () => {
  const listing = utf8('==> a/x (1 bytes) <==\n1\n==> x (1 bytes) <==\n2\n');
  const told = (path: string, text: string) => {
    const file = { ...memoryFile(path.split('/').at(-1)!, utf8(text)), path };
    const copy = { name: path, isFolder: false, files: [{ file, digest: digestOf(utf8(text)) }] };
    const { proved, ...rest } = compareOutputs(outputIndex(outputFiles(listing)!), copy);
    return { ...rest, proved: [...proved.keys()] };
  };
  const nothing = { proved: [], missing: [], changed: [], foreign: [] };
  expect(told('/o/a/x', '1')).toEqual({ ...nothing, proved: ['a/x'] });
  expect(told('/o/a/x', '2')).toEqual({ ...nothing, changed: ['a/x'] });
  expect(told('/o/renamed', '2')).toEqual({ ...nothing, proved: ['x'] });
  expect(told('/o/renamed', '3')).toEqual({ ...nothing, foreign: ['renamed'] });
});
