// Goal: an import sends each row once, sorted by path, with the errors of an unsorted import. It frees its
// scratch space, works without any, and uploads one batch ahead.
// Method: compare the sort, in tiny runs, with the unsorted import of the same random rows. Record the
// order in which a load reads, uploads and applies batches.
import fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { fired, immediate } from '../../../../node/base/async.ts';
import {
  loadBatches,
  type PreparedRows,
  prepareRows,
  type RowSorter,
} from '../../../../node/client/tables/admin/load.ts';
import { type FileScratch, openScratch } from '../../../../node/job-host/scratch.ts';
import { sortRows } from '../../../../node/job-host/sort-rows.ts';
import { JobError } from '../../../../node/program/job-error.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { linesOfBytes, rowValueBytesMax, textAt } from '../../../../protocol/table/row.ts';
import { inPathOrder, triePathOf } from '../../../../protocol/table/trie/path.ts';

const { signal } = new AbortController();
const numbered = (length: number) =>
  Array.from({ length }, (_, at) => ({ key: `k${at}`, value: at }));

/** Sorts on a disk that has room for `runCountMax` runs. */
function sorter(runBytes: number, runCountMax = Infinity) {
  const counts = { opened: 0, closed: 0, runs: 0 };
  const open = async (): Promise<FileScratch> => {
    const { store, close } = await openScratch();
    counts.opened++;
    return {
      store: async (bytes) => {
        if (++counts.runs <= runCountMax) return store(bytes);
        throw new JobError({ code: 'TEMPORARY_FOLDER', message: 'the disk is full' });
      },
      close: () => close().then(() => void counts.closed++),
    };
  };
  const sort: RowSorter = (rows, sorting) => sortRows(rows, { ...sorting, runBytes }, open);
  return { sort, counts };
}

async function batchesIn(preparing: Promise<PreparedRows>) {
  const { rows, next, close } = await preparing;
  const batches: { text: string; line: number }[][] = [];
  for (let batch = await next(); batch !== null; batch = await next()) {
    const { bytes, count, lineOf } = batch;
    batches.push(linesOfBytes(bytes).map((text, at) => ({ text, line: lineOf(at + 1) })));
    expect(batches.at(-1)).toHaveLength(count);
  }
  await close();
  expect(batches.flat()).toHaveLength(rows);
  return batches;
}

const unit = fc.constantFrom(...'ab/\0\t\n"é～😀');
const keys = fc.oneof(
  fc.string({ unit, minLength: 1, maxLength: 5 }),
  fc.string({ unit, maxLength: 3 }).map((rest) => `one/${rest}`),
  fc.constant(`/${'\x01'.repeat(199)}`),
);
const values = fc.constantFrom<unknown>(null, { b: 1, a: 'é' }, 'x'.repeat(rowValueBytesMax - 2));
const rowOf = (key: fc.Arbitrary<string>, value: fc.Arbitrary<unknown>) =>
  fc.record({ key, value, line: fc.nat() }, { requiredKeys: ['key', 'value'] });
const sizes = fc.constantFrom(1, 100, 20_000, 100_000, 1e9);
const separators = fc.constantFrom(null, '/');

test('several batches are sorted by path, and a single batch keeps its order', async () => {
  const rows = fc.uniqueArray(rowOf(keys, values), {
    selector: ({ key }) => key,
    maxLength: 50,
    size: 'max',
  });
  const tables = fc.record({ rows, batchBytes: sizes, separator: separators });
  const property = fc.asyncProperty(tables, sizes, async (table, runBytes) => {
    const { sort, counts } = sorter(runBytes);
    const plain = await batchesIn(prepareRows({ signal }, table, undefined));
    const sorted = await batchesIn(prepareRows({ signal }, table, sort));
    const pathOf = (text: string) => ({ path: triePathOf(textAt(text), table.separator) });
    const expected = plain.flat();
    const bytesOf = (some: typeof expected) =>
      some.reduce((sum, { text }) => sum + Buffer.byteLength(text) + 1, 0);
    const isOneBatch = bytesOf(expected.slice(0, -1)) < table.batchBytes;
    if (!isOneBatch) expected.sort((a, b) => inPathOrder(pathOf(a.text), pathOf(b.text)));
    expect(sorted.flat()).toEqual(expected);
    for (const batch of sorted) expect(bytesOf(batch.slice(0, -1))).toBeLessThan(table.batchBytes);
    if (isOneBatch || bytesOf(expected) <= runBytes) expect(counts.opened).toBe(0);
    expect(counts.closed).toBe(counts.opened);
  });
  await fc.assert(property, { seed: 1, numRuns: 60 });
});

test('duplicate keys and invalid rows get the same errors as without sorting', async () => {
  const rarelyInvalid = fc.integer({ min: 0, max: 60 }).map((at) => (at === 30 ? Number.NaN : at));
  const row = rowOf(fc.constantFrom('a', 'a/', 'a/"é', 'b', 'c'), rarelyInvalid);
  const tables = fc.record({ rows: fc.array(row, { minLength: 6 }), separator: separators });
  const codes = new Set<string>();
  const property = fc.asyncProperty(tables, fc.nat(60), async (table, runBytes) => {
    const errorOf = (sort?: RowSorter) =>
      prepareRows({ signal }, { ...table, batchBytes: 1 }, sort).catch((error) => error);
    const { sort, counts } = sorter(runBytes);
    const expected = await errorOf();
    expect(await errorOf(sort)).toEqual(expected);
    expect(counts.closed).toBe(counts.opened);
    codes.add(expected.code);
  });
  await fc.assert(property, { seed: 1, numRuns: 60 });
  expect([...codes].sort()).toEqual(['TABLE_BATCH', 'TABLE_KEY_TWICE']);
});

test.each([
  ['a full disk', 2, true],
  ['enough room', Infinity, false],
])('an import with %s sends all rows', async (_, runCountMax, isFull) => {
  const { sort, counts } = sorter(100, runCountMax);
  const advise = vi.fn();
  const table = { rows: numbered(100), batchBytes: 100 };
  const sent = (await batchesIn(prepareRows({ signal, advise }, table, sort))).flat();
  expect(sent).toHaveLength(100);
  expect(sent.every(({ line }, at) => line === at + 1)).toBe(isFull);
  expect(advise.mock.calls).toEqual(isFull ? [[expect.stringContaining('TMPDIR')]] : []);
  expect(counts).toMatchObject({ opened: 1, closed: 1 });
});

test('a row gets its value, whatever other fields it has', async () => {
  const rows = [{ key: 'a', value: 1, message: 'other' }];
  for (const sort of [undefined, sorter(100).sort])
    expect(await batchesIn(prepareRows({ signal }, { rows }, sort))).toEqual([
      [{ text: '["a",1]', line: 1 }],
    ]);
});

test('a full disk fails an import whose rows cannot be read again', async () => {
  const once = (function* () {
    yield* numbered(100);
  })();
  const preparing = prepareRows({ signal }, { rows: () => once, batchBytes: 1 }, sorter(1, 0).sort);
  await expect(preparing).rejects.toMatchObject({ code: 'TEMPORARY_FOLDER' });
});

test.each([
  ['nothing', 'read 1, send 1, read 2, upload, end 1, send 2, read 3, end 2'],
  ['upload', 'read 1, send 1, read 2, upload, end 1, send 2, read 3, end 2'],
  ['read 2', 'read 1, send 1, read 2, end 1, failed: read 2'],
  ['end 1', 'read 1, send 1, read 2, upload, end 1, canceled, failed: end 1'],
])('a load works one batch ahead, when %s fails', async (failing, expected) => {
  const events: string[] = [];
  const note = (event: string): void => {
    events.push(event);
    if (event === failing) throw `failed: ${event}`;
  };
  const bytes = new Uint8Array(1);
  let count = 0;
  const next = async () => {
    note(`read ${++count}`);
    return count > 2 ? null : { bytes, count, lineOf: Number };
  };
  const node: Parameters<typeof loadBatches>[0]['node'] = {
    putBlob: async (_, putting) => {
      note('upload');
      if (failing === 'end 1') await fired(putting!.signal!).then(() => note('canceled'));
      return blobCid(bytes);
    },
  };
  await loadBatches({ node, signal }, { next }, async (batch, onSent) => {
    note(`send ${batch.count}`);
    onSent();
    onSent();
    await immediate();
    note(`end ${batch.count}`);
  }).catch(note);
  expect(events.join(', ')).toBe(expected);
});
