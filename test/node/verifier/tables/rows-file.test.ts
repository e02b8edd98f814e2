// Goal: files are converted to rows and batches without changing a value, and each error names its line.
// Method: small in-memory files in common formats, and a CSV round trip of seeded cells.

import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { checkRows } from '../../../../node/client/tables/admin/check-rows.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import { batchesOf, oneBatch } from '../../../../node/verifier/tables/batch.ts';
import { messagesIn } from '../../../../node/verifier/tables/json-file.ts';
import { batchIn, rowsIn } from '../../../../node/verifier/tables/rows-file.ts';
import type { RowFileOptions } from '../../../../node/verifier/tables/tabular-file.ts';
import { all as allOf } from '../../../support/nodes/client-answers.ts';

async function load(data: string | Uint8Array, options: Partial<RowFileOptions> = {}) {
  const notes = new Set<string>();
  const note = (text: string) => void notes.add(text);
  const open = await rowsIn(memoryFile('f', Buffer.from(data)), { key: 'id', note, ...options });
  await checkRows(open);
  const all = await allOf(open());
  return { rows: all.map(({ key, value }) => [key, value]), notes: [...notes] };
}

const plain = 'id,branch,cents\n007,süd,5\nb,north,-70\n';
test.each<[string, string | Uint8Array]>([
  ['commas', plain],
  ['tabs and no last line end', plain.replaceAll(',', '\t').trim()],
  ['Excel', `\ufeff${plain.replaceAll(',', ';').replaceAll('\n', '\r\n')};;\r\n`],
  ['UTF-16', Buffer.from(`\ufeff${plain}`, 'utf16le')],
  ['Windows-1252', Buffer.from(plain, 'latin1')],
  ['gzip', gzipSync(plain)],
  ['a caption', `Accounts\n\n${plain}`],
  ['blanks', plain.replaceAll(',', ', ')],
  ['two files joined', plain.replace('\nb', '\n\ufeffid,branch,cents\nb')],
  ['pandas', plain.replace(',5', ',5.0')],
  ['JSON', '[{"id":"007","branch":"süd","cents":5},\n{"cents":-70,"id":"b","branch":"north"}]'],
])('reads the same rows from a file in this form: %s', async (_, data) => {
  expect((await load(data)).rows).toEqual([
    ['007', { branch: 'süd', cents: 5 }],
    ['b', { branch: 'north', cents: -70 }],
  ]);
});

test.each([
  [['1', '9007199254740991', ''], [1, 9007199254740991, null], 0],
  [['1', '9007199254740993'], ['1', '9007199254740993'], 1],
  [['12', '01067'], ['12', '01067'], 1],
  [['1.50', '2.25'], [1.5, 2.25], 1],
  [['1', '2', 'n/a'], [1, 2, null], 1],
  [['F', 'N'], ['F', 'N'], 1],
  [['Yes', 'No', 'None'], ['Yes', 'No', 'None'], 0],
  [['true', '', 'false'], [true, null, false], 1],
  [['Yes', 'No'], [true, false], 1],
  [['x', 'NULL', '"NULL"'], ['x', null, 'NULL'], 1],
  [['2024-03-01', ''], ['2024-03-01', ''], 0],
  [['2024-03-01 00:00:00'], ['2024-03-01'], 1],
  [
    ['2024-03-01T01:00:00+01:00', '2024-03-01T09:00:00Z'],
    ['2024-03-01 00:00:00', '2024-03-01 09:00:00'],
    1,
  ],
  [['x', '', 'y'], ['x', '', 'y'], 0],
])('the cells %j become %j', async (cells, values, noteCount) => {
  const { rows, notes } = await load(`id,n\n${cells.map((one, at) => `k${at},${one}\n`).join('')}`);
  expect([rows.map(([, row]) => row), notes.length]).toEqual([
    values.map((n) => ({ n })),
    noteCount,
  ]);
});

test('any string survives CSV quoting unchanged', async () => {
  let seed = 29;
  const signs = ['a', ',', '"', '\n', '\t', '\\', 'n', ';', '😀', ' '];
  const sign = () => signs[(seed = (seed * 48_271) % 2_147_483_647) % signs.length];
  const texts = Array.from({ length: 300 }, () => `x${Array.from({ length: 6 }, sign).join('')}`);
  const lines = texts.map((text, at) => `k${at},${at},"${text.replaceAll('"', '""')}"\n`);
  expect((await load(`id,n,__proto__\n${lines.join('')}`)).rows).toEqual(
    texts.map((text, n) => [`k${n}`, { n, ['__proto__']: text }]),
  );
});

test.each([
  ['id,t\na,"x\ny"\n\nb,z\na,z\n', 'TABLE_KEY_TWICE', 'lines 2 and 6 have the same key "a"'],
  ['id,n\na,1\n ,2\n', 'TABLE_BATCH', 'line 3: the key is empty'],
  [`id,n\na,1\n${'é'.repeat(101)},2\n`, 'TABLE_BATCH', 'line 3: a key is a text of 1 to 200'],
  ['id,n\na,1\nb,2\nc,3x\n', 'TABLE_FILE', 'line 4 of f has "3x" in the column "n"'],
  ['id,n\na,1\nb,2\nc,3,4\n', 'TABLE_FILE', 'line 4 of f has 3 cells'],
  ['id,n\na,1\nb,2\nend\n', 'TABLE_FILE', 'line 4 of f has no separator'],
  ['name,n\na,1\n', 'TABLE_FILE', '--key takes one of "name", "n"'],
  ['id,n,n\na,1,2\n', 'TABLE_FILE', 'two columns "n"'],
  ['{"id":1}\n{"id":"1"}', 'TABLE_KEY_TWICE', 'lines 1 and 2'],
  ['{"id":1}\n{"id":9007199254740993}', 'TABLE_FILE', 'line 2 of f has a key that is neither'],
  ['{"id":1,"n":9007199254740993}', 'TABLE_BATCH', 'line 1, key "1": a number is between'],
  ['{"id":1}\n{"id":2', 'TABLE_FILE', 'line 2 of f begins an object that never ends'],
  ['{"id":1,"cents":NaN}', 'TABLE_FILE', 'NaN'],
  ['{"id":1,}', 'TABLE_FILE', 'position 8'],
])('%j is rejected', async (data, code, said) => {
  await expect(load(data)).rejects.toMatchObject({ code, message: expect.stringContaining(said) });
});

test('spellings of booleans, dates and money give the same rows', async () => {
  const row = fc.tuple(
    fc.boolean(),
    fc.integer({ min: 13, max: 28 }),
    fc.integer({ min: 0, max: 1e14 }),
  );
  const property = fc.asyncProperty(fc.array(row, { minLength: 1 }), async (rows) => {
    const expected = rows.map(([paid, day, cents], at) => [
      `0${at}`,
      { paid, day: `2024-03-${day}`, sum: cents / 100 },
    ]);
    for (const locale of ['en-US', 'de-DE']) {
      const lines = rows.map(([paid, day, cents], at) =>
        [
          `0${at}`,
          paid ? 'TRUE' : 'no',
          new Date(2024, 2, day).toLocaleDateString(locale),
          (cents / 100).toLocaleString(locale, { style: 'currency', currency: 'EUR' }),
        ].join(';'),
      );
      expect((await load(`id;paid;day;sum\n${lines.join('\n')}`)).rows).toEqual(expected);
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 30 });
});

test.each<[string, string, string, Partial<RowFileOptions>, unknown]>([
  ['03/04/2024', '05/06/2024', '--date-format', { dateFormat: 'dmy' }, '2024-04-03'],
  ['12/31/55', '', '--date-format', { dateFormat: 'mdy' }, '2055-12-31'],
  ['Y', 'N', '--type n=boolean', { types: { n: 'boolean' } }, true],
  ['0.1000000000000000001', '1', '--type n=real', { types: { n: 'real' } }, 0.1],
  ['020.50', '1.25', '--type n=decimal', { types: { n: 'decimal' } }, 20.5],
  ['inf', '1', '--null', { nulls: ['inf'] }, null],
])('%s above %j is refused without %s', async (cell, other, option, options, n) => {
  const data = `id,n\na,${cell}\nb,${other}\n`;
  await expect(load(data)).rejects.toMatchObject({
    detail: { code: 'TABLE_FILE', line: 2 },
    message: expect.stringMatching(`line 2 of f has "${cell}".*${option}`),
  });
  expect((await load(data, options)).rows[0]).toEqual(['a', { n }]);
  expect((await load(data, { text: ['n'] })).rows[0]).toEqual(['a', { n: cell }]);
});

test('Parquet keeps its declared strings and NULLs', async () => {
  const { parquetWriteBuffer } = await import('hyparquet-writer');
  const columns = {
    id: ['a', 'b'],
    land: ['NO', null],
    code: ['03/04/2024', ''],
    paid: [true, false],
  };
  const columnData = Object.entries(columns).map(([name, data]) => ({ name, data }));
  expect((await load(new Uint8Array(parquetWriteBuffer({ columnData })))).rows).toEqual([
    ['a', { land: 'NO', code: '03/04/2024', paid: true }],
    ['b', { land: null, code: '', paid: false }],
  ]);
});

test('a batch can be CSV, and its messages are counted before they are converted', async () => {
  const read = (text: string) =>
    batchIn(memoryFile('f', Buffer.from(text)), 'message', { note() {} });
  const batch = (await oneBatch((await read('key,to,cents\n\n007,b,5\n'))!))!;
  expect([Buffer.from(batch.bytes).toString(), batch.lineOf(1)]).toEqual([
    '["007",{"cents":5,"to":"b"}]\n',
    3,
  ]);
  for (const empty of ['', '\n', '[]', 'key,to\n']) expect(await read(empty)).toBeNull();
  await expect(read(`key,n\n${'a,1\n'.repeat(2 ** 21 + 1)}`)).rejects.toMatchObject({
    detail: { code: 'TABLE_TOO_LARGE', line: 2 ** 21 + 2 },
  });
});

test('--text keeps a column as strings, and column names are case-insensitive', async () => {
  const { rows } = await load('ID,n\na,1\nb,2\nc,n/a\n', { text: ['N'] });
  expect(rows[0]).toEqual(['a', { n: '1' }]);
});

test('a batch is canonical and maps its messages to lines of the file', async () => {
  const read = (text: string) =>
    oneBatch(messagesIn(memoryFile('f', Buffer.from(text)), 'message', { note() {} }));
  const batch = (await read(
    '\n{"key":"a","message":{"z":1.0,"a":2}}\n\n{"message":null,"key":7}',
  ))!;
  expect(new TextDecoder().decode(batch.bytes)).toBe('["a",{"a":2,"z":1}]\n["7",null]\n');
  expect([1, 2].map(batch.lineOf)).toEqual([2, 4]);
  await expect(read('{"key":"a","value":1}')).rejects.toMatchObject({ code: 'TABLE_FILE' });
});

test.each([undefined, Number.NaN, 1n, new Date(0), [undefined], { a: () => 1 }])(
  '%s is rejected as a message, since encoding it as null would delete a row',
  async (message) => {
    await expect(oneBatch([{ key: 'a', message }])).rejects.toMatchObject({
      detail: { code: 'TABLE_BATCH', key: 'a', line: 1 },
    });
  },
);

test('batches of any size contain every row once, in order', async () => {
  const rows = Array.from({ length: 500 }, (_, at) => ({ key: `k${at}`, value: at }));
  const whole = Buffer.from((await oneBatch(rows))!.bytes);
  for (const bytes of [1, 100, whole.length - 1, whole.length]) {
    const batches = await allOf(batchesOf(rows, bytes));
    expect(Buffer.concat(batches.map((one) => one.bytes)).equals(whole)).toBe(true);
    expect(batches.every((one) => one.bytes.length < bytes + 16)).toBe(true);
  }
});

test('a warning quotes a row exactly as the file has it', async () => {
  const { notes } = await load('id,cost\na,10\nb,20\nc,5\nTotal program,35\n');
  expect(notes).toEqual([expect.stringMatching(/Total program.*the table gets it as data/)]);
});
