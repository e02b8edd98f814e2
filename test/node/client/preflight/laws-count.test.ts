// Goal: a program that generates more items than a job may have is rejected because of its count, not
// because its law report cannot be encoded. A check that reaches its time limit says so.
// Method: the preflight check on programs with counts around the limit and around 2^63.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { forgetful, lawsBefore } from '../../../../node/client/preflight/laws/cache.ts';
import { installLawDeadline } from '../../../../node/client/preflight/laws/deadline.ts';
import { folderFiles } from '../../../../node/program/files.ts';
import { type ChildPool, createExecutor } from '../../../../node/sandbox/executor/pool.ts';
import { itemCountMax } from '../../../../protocol/params.ts';
import { i32, i64, op, program } from '../../../fixtures/programs/assemble.ts';
import { disableLawDeadline } from '../../../support/programs/law-deadline.ts';
import { lawSubject } from '../../../support/programs/law-subject.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-laws-count-'));
let executor: ChildPool;
beforeAll(async () => {
  executor = await createExecutor({ children: 1, readable: [directory] });
});
afterAll(async () => {
  await executor.close();
  rmSync(directory, { recursive: true });
});

/** Every item and every fold is the same eight bytes. */
const counting = (items: bigint): Uint8Array =>
  program({}, [
    { name: 'anw_count', params: [i32, i32], results: [i64], body: op.i64(items) },
    {
      ...{ name: 'anw_item', params: [i32, i32, i64], results: [i64] },
      body: op.i64((8n << 32n) | 8n),
    },
  ]);
const looked = (items: bigint, onStart = () => {}) => {
  const { program: subject, scratch, signal } = lawSubject(counting(items), directory, executor);
  const named = { ...subject, name: 'counting', bundled: false };
  return lawsBefore(
    { program: named, parameters: '', input: null },
    { executor, files: folderFiles(scratch), remembered: forgetful, signal, onStart },
  );
};
const most = BigInt(itemCountMax);

test.each([most + 1n, 2n * most, 2n ** 31n, 2n ** 53n + 1n, 2n ** 63n - 1n, 2n ** 63n, 0n])(
  'skips the check for a count of %s, which job preparation handles',
  async (items) => {
    expect(await looked(items)).toBeNull();
  },
);

test.each([1n, most])('runs the check for a count of %s', async (items) => {
  const word = await looked(items);
  expect(word?.report.input).toMatchObject({ kind: 'generated' });
  expect(word?.report.input).toHaveProperty(
    'places',
    items === 1n ? [0] : [0, 2 ** 19, 2 ** 20 - 1],
  );
});

test('a check that reaches its time limit leaves the program untested', async () => {
  const timer = new AbortController();
  const limits: number[] = [];
  onTestFinished(disableLawDeadline);
  installLawDeadline(() => ({ signal: timer.signal, set: (ms) => limits.push(ms), clear() {} }));
  expect(await looked(3n)).toMatchObject({ report: { verdict: 'none-found' }, timedOutMs: null });
  expect(await looked(3n, () => timer.abort())).toMatchObject({
    report: { verdict: 'untested' },
    // Without a blob, the report is not cached.
    check: { blob: null },
    timedOutMs: 3_000,
  });
  expect(limits).toEqual([3_000, 3_000]);
});
