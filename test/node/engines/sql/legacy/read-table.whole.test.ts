// Goal: a table yields the same rows and types in every common file format, or an error that names the
// invalid cell.
// Method: seeded tables are written in each format and read in chunks of various sizes; then individual
// files.
import { gzipSync, zstdCompressSync } from 'node:zlib';
import fc from 'fast-check';
import { parquetWriteBuffer } from 'hyparquet-writer';
import Papa from 'papaparse';
import { describe, expect, test } from 'vitest';
import {
  Columns,
  type ColumnUse,
  checkColumn,
} from '../../../../../node/engines/sql/legacy/columns.ts';
import {
  firstReader,
  type TableOptions,
} from '../../../../../node/engines/sql/legacy/read-table.ts';
import { type InputFile, memoryFile } from '../../../../../node/program/input.ts';
import { utf8 } from '../../../../../protocol/bytes.ts';
import { itemBytesTarget } from '../../../../../protocol/params.ts';
import { cellsOfRows } from '../../../../support/programs/sql-rows.ts';

type Content = string | Uint8Array;

function inPieces(name: string, content: Content, size: number): InputFile {
  const bytes = typeof content === 'string' ? utf8(content) : content;
  async function* pieces() {
    for (let at = 0; at < bytes.length; at += size) yield bytes.slice(at, at + size);
  }
  return size === 0 ? memoryFile(name, bytes) : memoryFile(name, pieces());
}

async function read(contents: Content | Content[], options: TableOptions = {}, size = 0) {
  const files = [contents].flat().map((one, at) => inPieces(`f${at + 1}`, one, size));
  const items: Uint8Array[] = [];
  const reader = firstReader(options);
  const columns = new Columns(options.types ?? {});
  const notes: string[] = [];
  for (const file of files) {
    const found = await reader.cut(file, {}, async (item) => items.push(item));
    reader.add(found.columns);
    columns.add(found.columns);
    notes.push(...found.notes);
  }
  const check = (use: ColumnUse) => columns.all.flatMap((one) => checkColumn(one, use) ?? []);
  const types = columns.typed().map(({ name, type }) => `${name} ${type}`);
  return { types, rows: cellsOfRows(Buffer.concat(items), columns.typed()), items, notes, check };
}

const word = fc.constantFrom(
  'a',
  'Zürich',
  'x y',
  'say "hi"',
  'a,b;c',
  'two\nlines',
  'tab\tbed',
  'c:\\e',
  '東京',
);
const anyRows = fc
  .array(
    fc.record({
      name: word,
      count: fc.option(fc.oneof(fc.bigInt(-999n, 999n), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n))),
      price: fc.option(fc.integer({ min: -1e7, max: 1e7 }).map((cents) => cents / 100)),
      zip: fc.nat(99_999).map((zip) => `${zip}`.padStart(5, '0')),
    }),
    { maxLength: 12 },
  )
  .map((rows) => [{ name: 'first', count: 7n, price: 2.25, zip: '01234' }, ...rows]);
type Rows = typeof anyRows extends fc.Arbitrary<infer T> ? T : never;

const csv = (
  rows: Rows,
  delimiter = ',',
  price = (one: number) => `${one}`,
  newline = '\n',
): string =>
  Papa.unparse(
    rows.map((row) => ({
      ...row,
      count: row.count?.toString(),
      price: row.price === null ? null : price(row.price),
    })),
    { delimiter, newline },
  );
const objects = (rows: Rows): string[] =>
  rows.map(({ name, count, ...rest }) =>
    JSON.stringify({ name, count: 0, ...rest }).replace('"count":0', `"count":${count}`),
  );
const parquet = (rows: Rows): Uint8Array => {
  const types = { name: 'STRING', count: 'INT64', price: 'DOUBLE', zip: 'STRING' } as const;
  const columnData = Object.entries(types).map(([name, type]) => ({
    name,
    type,
    data: rows.map((row) => row[name as 'name']),
  }));
  return new Uint8Array(parquetWriteBuffer({ columnData, rowGroupSize: 5 }));
};
const local = (locale: string) => (one: number) =>
  one.toLocaleString(locale, { minimumFractionDigits: 2 });

const forms: Readonly<Record<string, (rows: Rows) => Content>> = {
  CSV: (rows) => csv(rows),
  'tabs and CR LF': (rows) => csv(rows, '\t', undefined, '\r\n'),
  'German Excel, with a title': (rows) =>
    `\ufeffUmsatz 2025;;;\n;;;\n${csv(rows, ';', local('de'))}\n;;;\n`,
  'thousands in quotes': (rows) => csv(rows, ',', local('en')),
  'UTF-16': (rows) => Buffer.from(`\ufeff${csv(rows)}`, 'utf16le'),
  gzip: (rows) => gzipSync(csv(rows)),
  'JSON Lines': (rows) => objects(rows).join('\n'),
  'a JSON array under zstd': (rows) => zstdCompressSync(`[\n  ${objects(rows).join(',\n  ')}\n]\n`),
  Parquet: parquet,
  'Parquet under gzip': (rows) => gzipSync(parquet(rows)),
};

test.each(Object.entries(forms))(
  '%s yields the rows that were written, for any chunk size',
  async (_, write) => {
    const law = fc.asyncProperty(anyRows, fc.constantFrom(0, 1, 7, 64), async (rows, size) => {
      const table = await read(write(rows), {}, size);
      expect(table.types).toEqual(['name text', 'count integer', 'price real', 'zip text']);
      expect(table.rows).toEqual(rows.map(Object.values));
      expect(table.check('plain')).toEqual([]);
    });
    await fc.assert(law, { numRuns: 25 });
  },
);

/** Repeats a row often enough to reach past the head of a file. */
const many = (row: string): string => `${row}\n`.repeat(20_000);

describe('types are inferred from the whole input', () => {
  test.each([
    ['2.5', 'real', 2.5],
    ['1e3', 'real', 1_000],
    ['007', 'text', '007'],
    ['9223372036854775807', 'integer', 2n ** 63n - 1n],
    ['9223372036854775808', 'text', '9223372036854775808'],
    ['NA', 'integer', null],
    ['"1,234.5"', 'real', 1_234.5],
    [' 12 ', 'integer', 12n],
    ['12x', 'text', '12x'],
  ])('a last cell %s makes its column %s', async (cell, type, value) => {
    const { types, rows } = await read(`k,x\n${many('key,1')}key,${cell}\n`);
    expect([types[1], rows.at(-1)![1]]).toEqual([`x ${type}`, value]);
  });

  test('NA is a string in a text column, and explicit types override inference', async () => {
    expect((await read('country,n\nDE,1\nNA,2\n')).rows[1]).toEqual(['NA', 2n]);
    const { rows } = await read('zip,n\n007,1\n010,2.50\n', {
      types: { ZIP: 'integer', n: 'text' },
    });
    expect(rows[1]).toEqual([10n, '2.50']);
  });
});

describe('an invalid cell is reported with its file and line', () => {
  const files = ['k,x\na,1\n', `k,x\n"two\nlines",2\n\n${many('b,3')}c,3..5\n`];
  const place = /^line 20005 of f2 has "3\.\.5" in the column "x"/;

  test('as an error if the query needs numbers, and otherwise as a warning', async () => {
    const { check } = await read(files, { types: { k: 'text' } });
    expect(() => check('arithmetic')).toThrow(place);
    expect(() => check('order')).toThrow(place);
    expect(check('plain')).toEqual([expect.stringMatching(place)]);
  });

  test('if it violates an explicit type', async () => {
    const { check } = await read(files, { types: { x: 'real' } });
    expect(() => check('plain')).toThrow(place);
    expect((await read(files, { types: { k: 'text', x: 'text' } })).check('arithmetic')).toEqual(
      [],
    );
    const fraction = await read('{"x":1}\n{"x":1.5}\n', { types: { x: 'integer' } });
    expect(() => fraction.check('plain')).toThrow(/^line 2 of f1 has "1.5"/);
  });

  test('if both decimal separators occur', async () => {
    const { check } = await read(`k;x\n${many('a;1.5')}b;2,5\n`);
    expect(() => check('order')).toThrow(/^line 20002 of f1 has "2,5"/);
  });

  test.each([
    ['k,x\na,1\nb,2\nc,3,4\n', 'SQL_CELL', /^line 4 of f1 has 3 cells/],
    ['k,x\na,"1,234"\n', 'SQL_CELL', /^line 2 of f1 has "1,234", which is 1234 or 1.234/],
    ['k,x\na,1\n"b,2\n', 'INPUT_QUOTES', /^f1: .* line 3/],
    ['{"x":1}\n{"x":oops}\n', 'SQL_TABLE', /line 2 of f1 is not JSON/],
    ['[{"x":1},\n{"x":2}', 'SQL_TABLE', /cut off/],
    ['{"x":1}\n{"x":', 'SQL_TABLE', /^line 2 .* cut off/],
    ['[[1,2]]', 'SQL_TABLE', /something other than an object/],
    ['PK\x03\x04 and so on', 'INPUT_NOT_TEXT', /xlsx/],
    ['PAR1\x15 and no more', 'INPUT_DAMAGED', /Parquet/],
  ])('%j is refused', async (content, code, message) => {
    await expect(read(content)).rejects.toMatchObject({
      code,
      message: expect.stringMatching(message),
    });
  });

  test('unless --decimal resolves an ambiguous number', async () => {
    const cell = async (decimal: '.' | ',') =>
      (await read('k,x\na,"1,234"\n', { decimal })).rows[0]![1];
    expect([await cell('.'), await cell(',')]).toEqual([1_234n, 1.234]);
  });
});

test('columns are matched by name across files of any format', async () => {
  const table = await read(['a,b\n1,x\n', 'B,A,c\ny,2,z\n', '{"c":"","a":3,"d":{"e":[true]}}']);
  expect(table.rows).toEqual([
    [1n, 'x', null, null],
    [2n, 'y', 'z', null],
    [3n, null, '', '{"e":[true]}'],
  ]);
  expect(table.notes[0]).toMatch(/^f2: the files before it have no column "c"/);
});

test('repeated headers, short rows and totals are reported, and columns get unique names', async () => {
  const table = await read('k, k, , x\na, b, c, 1\nk, k, , x\nd\n');
  expect(table.types).toEqual(['k text', 'k_2 text', 'column3 text', 'x integer']);
  expect(table.rows).toEqual([
    ['a', 'b', 'c', 1n],
    ['d', null, null, null],
  ]);
  expect(table.notes).toEqual([
    expect.stringMatching(/line 3 repeats/),
    expect.stringMatching(/line 4 has fewer/),
  ]);
  expect((await read('k,x\na,1\nb,2\nc,4\nTotal,7\n')).notes).toEqual([
    expect.stringMatching(/line 5 .* a total/),
  ]);
  expect((await read('1,2\n3,4\n', { headerLine: 0 })).types).toEqual([
    'column1 integer',
    'column2 integer',
  ]);
});

test('no digit of a number is lost, in JSON or in Parquet', async () => {
  const id = 1234567890123456789n;
  const json = await read(`{"id":${id},"x":1.0,"user":{"ids":[${id},2.0],"s":"${id}"}}`);
  expect(json.types).toEqual(['id integer', 'x real', 'user text']);
  expect(json.rows).toEqual([[id, 1, `{"ids":[${id},2.0],"s":"${id}"}`]]);
  const decimal = { converted_type: 'DECIMAL', precision: 38 } as const;
  const fields = [
    { name: 'id', type: 'FIXED_LEN_BYTE_ARRAY', type_length: 16, ...decimal, scale: 0 },
    { name: 'price', type: 'INT64', ...decimal, precision: 18, scale: 2 },
    { name: 'at', type: 'INT32', converted_type: 'TIME_MILLIS' },
    { name: 'hash', type: 'BYTE_ARRAY' },
  ] as const;
  const data = [[-id], [12.34], [3_723_500], [Uint8Array.of(0xff)]];
  const file = parquetWriteBuffer({
    columnData: fields.map(({ name }, at) => ({ name, data: data[at]! })),
    schema: [
      { name: 'root', num_children: 4 },
      ...fields.map((one) => ({ ...one, repetition_type: 'REQUIRED' as const })),
    ],
  });
  expect((await read(new Uint8Array(file))).rows).toEqual([[-id, 12.34, '01:02:03.5', '0xff']]);
});

test('keys that differ only in letter case get separate columns', async () => {
  const { rows } = await read('{"t":1,"T":2}\n{"T":4,"t":3}\n{"T":6}');
  expect(rows).toEqual([
    [1n, 2n],
    [3n, 4n],
    [null, 6n],
  ]);
});

test('reports sorting of codes as text, and dots that may be thousands separators', async () => {
  const { check } = await read('month,k\n12,a\n05,b\n');
  expect([check('plain'), check('order')]).toEqual([
    [],
    [expect.stringMatching(/^line 3 .* as text/)],
  ]);
  expect((await read(`k;x\n${many('a;12')}b;1.234\n`)).notes).toEqual([
    expect.stringContaining('--decimal comma'),
  ]);
  const files = ['k\tx\na\t1.234\n', 'k\tx\nb\t1.234,50\n'];
  await expect(read(files)).rejects.toThrow(/^line 2 of f1 has "1.234"/);
  expect((await read(files, { decimal: ',' })).rows).toEqual([
    ['a', 1_234],
    ['b', 1_234.5],
  ]);
});

test('a quoted header row after a byte-order mark is skipped in concatenated files', async () => {
  const one = '\ufeff"name","city"\n"a","b"\n';
  expect((await read(one + one)).rows).toEqual([
    ['a', 'b'],
    ['a', 'b'],
  ]);
});

test('an in-memory gzip file with several members is read completely', async () => {
  const joined = Buffer.concat([gzipSync('a\n1\n'), gzipSync('2\n')]);
  expect((await read(joined)).rows).toEqual([[1n], [2n]]);
});

test('a Windows-1252 file is decoded correctly', async () => {
  const table = await read(Buffer.from('Gr\xf6\xdfe,x\n\x80 caf\xe9,1\n', 'latin1'), {}, 3);
  expect([table.types[0], table.rows[0]![0]]).toEqual(['Größe text', '€ café']);
  expect(table.notes).toEqual([expect.stringContaining('Windows-1252')]);
});

test('Parquet timestamps become strings that SQLite can parse', async () => {
  const data = [new Date('1969-12-31T23:59:59.250Z'), new Date('2001-02-03T04:05:06Z')];
  const file = new Uint8Array(
    parquetWriteBuffer({ columnData: [{ name: 't', type: 'TIMESTAMP', data }] }),
  );
  expect((await read(file)).rows).toEqual([['1969-12-31 23:59:59.25'], ['2001-02-03 04:05:06']]);
});

test('items contain whole rows, and do not depend on the chunk size', async () => {
  const text = `k,x\n${Array.from({ length: 150_000 }, (_, at) => `key ${at},${at}.5\n`).join('')}`;
  const { items } = await read(text);
  expect(items.map((item) => item.at(-1))).toEqual([10, 10, 10]);
  expect(items[0]!.length).toBeGreaterThanOrEqual(itemBytesTarget);
  const other = (await read(text, {}, 70_001)).items;
  expect(other.map((item, at) => Buffer.compare(item, items[at]!))).toEqual([0, 0, 0]);
});

test('a warning quotes a row exactly as the file has it', async () => {
  const { notes } = await read('k,x\na,1\nb,2\nc,4\nTotal program,7\n');
  expect(notes).toEqual([expect.stringMatching(/Total program.*the query gets it as data/)]);
});
