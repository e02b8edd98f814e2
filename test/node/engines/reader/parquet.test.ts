// Goal: Parquet is read exactly, and damage is a typed error.
// Method: seeded tables with small pages, and a file from pyarrow with each of its bytes changed.
import { readFileSync } from 'node:fs';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import fc from 'fast-check';
import type { SchemaElement } from 'hyparquet-writer';
import { parquetWriteBuffer } from 'hyparquet-writer';
import { expect, onTestFinished, test, vi } from 'vitest';
import { outcomeOf, readParquet } from '../../../support/formats/read.ts';

const arrow = readFileSync(new URL('samples/arrow.parquet', import.meta.url));
const schema: SchemaElement[] = [
  { name: 'root', num_children: 2 },
  { name: 's', type: 'BYTE_ARRAY', converted_type: 'UTF8', repetition_type: 'OPTIONAL' },
  { name: 'l', converted_type: 'LIST', repetition_type: 'OPTIONAL', num_children: 1 },
  { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
  { name: 'element', type: 'INT64', repetition_type: 'OPTIONAL' },
];
const list = fc.array(fc.option(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)));
const tables = fc.array(fc.tuple(fc.option(fc.string()), fc.option(list)));
const layouts = fc.record({
  codec: fc.constantFrom('UNCOMPRESSED', 'SNAPPY', 'GZIP', 'ZSTD'),
  pageSize: fc.integer({ min: 16, max: 200 }),
  rowGroupSize: fc.integer({ min: 1, max: 12 }),
});
const compressors = {
  GZIP: (bytes: Uint8Array) => gzipSync(bytes),
  ZSTD: (bytes: Uint8Array) =>
    Buffer.concat([bytes.subarray(0, 3), bytes.subarray(3)].map((part) => zstdCompressSync(part))),
};

function flipped(at: number): Uint8Array {
  return Uint8Array.from(arrow, (byte, offset) => (offset === at ? byte ^ (1 << (at % 8)) : byte));
}

test.each(['with', 'without'])('reads any layout and checks CRCs %s node:zlib', async (host) => {
  if (host === 'without') {
    const spy = vi.spyOn(process, 'getBuiltinModule').mockReturnValue(undefined);
    onTestFinished(() => spy.mockRestore());
  }
  await fc.assert(
    fc.asyncProperty(tables, layouts, async (table, layout) => {
      const columnData = ['s', 'l'].map((name, at) => ({
        name,
        data: table.map((row) => row[at]),
      }));
      const file = parquetWriteBuffer({ schema, columnData, compressors, ...layout });
      const rows = table.map(([s, l]) => [
        s === null ? null : `string ${s}`,
        l && `string [${l.map(String)}]`,
      ]);
      expect(await readParquet(new Uint8Array(file))).toEqual({
        names: ['s', 'l'],
        rows,
        notes: [],
      });
    }),
    { numRuns: 40 },
  );
  const damaged = flipped(arrow.indexOf('second'));
  expect(await outcomeOf(readParquet(damaged))).toMatch(/^INPUT_DAMAGED/);
  expect(await outcomeOf(readParquet(damaged, ['half', 'list']))).toBe('read');
});

test('reads FLOAT16, INT96, decimals in a list, and a repeated column name', async () => {
  expect((await readParquet(arrow)).rows).toEqual([
    [
      'real 1.5',
      'string 1500-02-03 04:05:06.000007',
      'string [12345678901234567890.12,null]',
      'string first',
      'number 1',
    ],
    [null, null, 'string []', 'string second', 'number 2'],
  ]);
});

test('a changed or truncated file never causes an untyped error', async () => {
  for (let at = 0; at < arrow.length; at++) {
    expect(await outcomeOf(readParquet(flipped(at)))).toMatch(/^(read|INPUT_)/);
    expect(await outcomeOf(readParquet(arrow.subarray(0, at)))).toMatch(/^INPUT_DAMAGED/);
  }
});

test('names an encrypted file', async () => {
  expect(await outcomeOf(readParquet(Buffer.from('PARE1234\x04\0\0\0PARE')))).toMatch(
    /^SQL_TABLE file is an encrypted Parquet/,
  );
});
