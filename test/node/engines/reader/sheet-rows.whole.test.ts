// Goal: the cells of a sheet keep their values in queries, tables and programs, and surprises get a message.
// Method: generated workbooks, each with a twin that lacks the surprise or is read by version 2.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { cellValue } from '../../../../node/engines/reader/values.ts';
import { numberedVersions } from '../../../../node/engines/sql/features.ts';
import type { QueryReading } from '../../../../node/engines/sql/table-reader.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import { rowsIn } from '../../../../node/verifier/tables/rows-file.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { outcomeOf } from '../../../support/formats/read.ts';
import {
  arrayOf,
  readWorkbook,
  type TestCell,
  type TestSheet,
  workbook,
} from '../../../support/formats/workbook.ts';
import { queryReceipt, reportWith } from '../../../support/receipt/query-scene.ts';
import { queryFiles } from '../sql/query-files.ts';

const column = (...cells: TestCell[]): Uint8Array =>
  workbook({ Orders: [['key', 'x'], ...cells.map((cell, at) => [`k${at}`, cell])] });
const select = (what: string, t: Uint8Array, options: QueryReading = {}, version: 2 | 3 = 3) =>
  queryFiles(`select ${what} from t`, { t }, options, numberedVersions(version));

test('no text cell and no option changes the value of a number cell', async () => {
  const numbers = fc.array(
    fc.integer({ min: 1, max: 999_999 }).map((one) => one / 1_000),
    { minLength: 1, maxLength: 3 },
  );
  const texts = fc.subarray(['3,5', '1,234', '1.234', '1.200,50 €', '7', 'n/a'], { maxLength: 2 });
  const signs = fc.constantFrom(undefined, '.', ',');
  await fc.assert(
    fc.asyncProperty(numbers, texts, signs, async (values, others, decimal) => {
      const { rows, columns } = await readWorkbook(column(...values, ...others), { decimal });
      expect(
        values.map((_, at) => Number(cellValue(rows[at]![1]!, columns[1]!, new Set()))),
      ).toEqual(values);
    }),
  );
});

test('any string is read as it is stored, however its XML is written', async () => {
  const strings = fc.array(fc.string({ unit: fc.constantFrom(...'a1 <&"\t\n\\😀'), minLength: 1 }));
  await fc.assert(
    fc.asyncProperty(strings, fc.boolean(), async (texts, hasPrefixes) => {
      const bytes = workbook({ S: texts.map((text) => [1, text]) }, (xml) =>
        hasPrefixes ? xml.replace(/<\/?/g, '$&x:') : xml,
      );
      const { rows } = await readWorkbook(bytes, { headerLine: 0 });
      expect(rows.map((row) => cellValue(row[1]!, { name: 'x', type: 'text' }, new Set()))).toEqual(
        texts,
      );
    }),
  );
});

test('a decimal comma among number cells is refused with its address', async () => {
  const weights = column(1.125, 2.375, 4, '3,5');
  expect(await outcomeOf(select('sum(x)', weights))).toMatch(/^SQL_CELL Orders!B5 of t has "3,5"/);
  expect((await select('sum(x)', weights, {}, 2)).text).toBe('3507.5');
  expect((await select('sum(x)', column(4, '3,5'))).text).toBe('7.5');
  expect((await select('sum(x)', column(4, '1.200'), { decimal: ',' })).text).toBe('1204');
  const json = utf8('[{"x":1.125},{"x":"3,5"}]');
  expect(await outcomeOf(select('sum(x)', json, { types: { x: 'decimal' } }))).toMatch(
    /^SQL_CELL .*"3,5"/,
  );
});

test.each([
  ['1.1', '1.10'],
  ['12000', '12E3'],
  ['1000', '1E3'],
  ['+4930123', '4930123'],
])('the text cells %s and %s stay distinct strings', async (...texts) => {
  const t = column(...texts);
  expect((await queryFiles('select x from t group by x order by x', { t })).rows.flat()).toEqual(
    texts,
  );
  expect((await select('count(distinct x)', t, {}, 2)).text).toBe('1');
  const stored = await rowsIn(memoryFile('t', t), { note: () => {} });
  expect((await arrayOf(stored())).map(({ value }) => value)).toEqual(texts.map((x) => ({ x })));
});

test('a text cell with a huge exponent stays a string, also after numbers of a similar shape', async () => {
  const texts = ['0e999', '0e999999999', '1e999', '1e999999999'];
  for (const cells of [texts, texts.toReversed()])
    expect((await select('x', column(...cells))).rows.flat().sort()).toEqual(texts);
  const asReals = select('x', column(...texts), { types: { x: 'real' } });
  expect(await outcomeOf(asReals)).toMatch(/^SQL_CELL .*"0e999999999"/);
});

test('amounts in text cells are numbers, with a warning', async () => {
  const { text, notes } = await select('max(x)', column(1, '9.50', '10.25'));
  expect([text, ...notes]).toEqual(['10.25', expect.stringMatching(/Orders!B3 .*text cell/)]);
  expect((await select('max(x)', column(0.5, '1,250'))).notes.join()).toMatch(/B3 .*thousands/);
  expect((await select('max(x)', column(1, 9.5))).notes).toEqual([]);
});

test.each([
  ['12.5', ['12.5', '3.20', '3.20']],
  ['12.0', ['12', '5', '5.00']],
  ['12', ['+12', '-3', '+5']],
  ['1000.0', ['1E3', '9']],
])('%s is the maximum of the text cells %j, as in version 2', async (expected, texts) => {
  for (const version of [2, 3] as const)
    expect((await select('max(x)', column(...texts), {}, version)).text).toBe(expected);
});

test('sorting text cells that would collide as numbers gives a warning with a remedy', async () => {
  const t = column('12.5', '3.20', '12.50');
  expect((await select('max(x)', t)).notes.join()).toMatch(/B4 .*--type x=decimal/);
  expect((await select('max(x)', t, { types: { x: 'decimal' } })).text).toBe('12.5');
});

test('durations are shown as in the sheet, and are hours as numbers', async () => {
  const t = column({ hours: 30 }, { hours: 8.5 }, { hours: 120 });
  expect(await select('x', t)).toMatchObject({
    text: expect.stringContaining('120:00:00'),
    notes: [],
  });
  for (const what of ['max(x)', 'sum(x)'])
    expect(await outcomeOf(select(what, t))).toMatch(/^SQL_CELL Orders!B.*duration.*--type x=real/);
  expect((await select('max(x), sum(x)', t, { types: { x: 'real' } })).text).toBe('120.0,158.5');
  expect((await select('x', column({ hours: -0.5 }), { types: { x: 'real' } })).text).toBe('-0.5');
  expect((await select('max(x)', column({ hours: 30 }, { hours: 8.5 }))).text).toBe('30:00:00');
});

const sales = [
  ['shop', 'x'],
  ['a', 1],
  ['b', 3],
];
const merging = (range: string) => (xml: string) =>
  xml.replace('</sheetData>', `$&<mergeCells><mergeCell ref="${range}"/></mergeCells>`);

test.each<[TestSheet, string, RegExp, ((xml: string) => string)?]>([
  [sales, '2,4', /^$/],
  [[...sales, ['c', 5, null, 'check']], '3,9', /'Q 1'!D4 .* column4$/],
  [[...sales, [null, null, 'check']], '2,4', /!4:4 has values only beside/],
  [[...sales, [], ...sales], '4,8', /!4:4 is empty.*!5:5 repeats/],
  [[['Sales\nby\nshop'], [], ...sales], '2,4', /!3:3 is the header row.* row 4;/],
  [[...sales, ['c\nd', 5], ['Total', 9]], '4,18', /'Q 1', row 5 .* total/],
  [[...sales, [null, 5]], '3,9', /!A3:A4 is merged/, merging('A3:A4')],
  [[['x', null], [1], [3]], '2,4', /^$/, merging('A1:B1')],
  [sales, '2,4', /!3:3 is hidden/, (xml) => xml.replace('r="3"', '$& hidden="1"')],
  [sales, '2,4', /^$/, (xml) => xml.replace('r="3"', '$& hidden="false"')],
])('reads the sheet %j', async (sheet, expected, warning, edit = undefined) => {
  const { text, notes } = await select('count(*), sum(x)', workbook({ 'Q 1': sheet }, edit));
  expect([text, notes.join()]).toEqual([expected, expect.stringMatching(warning)]);
});

test('the header line is a row number', async () => {
  const bytes = workbook({ S: [['a\nb'], ...sales] });
  expect((await readWorkbook(bytes, { headerLine: 2 })).positions).toEqual([3, 4]);
  expect((await readWorkbook(bytes, { headerLine: 3 })).notes.join()).toMatch(
    /S!3:3 .*counts rows/,
  );
  const plain = workbook({ S: [['a b'], ...sales] });
  expect((await readWorkbook(plain, { headerLine: 3 })).notes).toEqual([]);
  expect(await outcomeOf(readWorkbook(bytes, { headerLine: 9 }))).toMatch(/^INPUT_HEADER .*S!9:9/);
});

test('a long shared string cannot fill the memory', async () => {
  const bytes = workbook({ S: Array(2_000).fill([{ shared: 0 }]) }, undefined, ['x'.repeat(1e5)]);
  expect(await outcomeOf(readWorkbook(bytes))).toMatch(/^INPUT_TOO_LARGE/);
});

test.each([
  ['<html><body>\n<table>\n', true],
  ['\ufeff<?xml version="1.0"?>\n<Workbook>\n', true],
  ['\n<meta charset=utf-8>\n<table><tr><td>1</td>\n', true],
  ['<b>Sales, May</b>\n<table><tr><td>1</td>\n', true],
  ['<p>Sales</p><table>\n<td>1</td>\n', true],
  ['<rows>\n<row>1</row>\n', true],
  ['<rows><row>1,5</row></rows>\n', true],
  ['<b>name</b>,n\nx,1\n', false],
  ['<b>name</b>\n<i>x</i>\n', false],
  ['<div><b>name</b></div>;<b>n</b>\nx;1\n', false],
  ['<id> of row,body\n1,<table></table>\n', false],
  ['<DATE>\t<BODY>\n1\t<b>x</b>\n', false],
  ['body\n<b>x</b>\n', false],
])('%j is markup: %s', async (text, isMarkup) => {
  expect(await outcomeOf(readWorkbook(utf8(text)))).toMatch(
    isMarkup ? /^SQL_TABLE .*HTML or XML/ : /^read/,
  );
  expect(await outcomeOf(readWorkbook(utf8(text), {}, false))).toBe('read');
  expect(await outcomeOf(readWorkbook(utf8(text), { delimiter: '\t' }))).toBe('read');
});

const shops = (x: number, price: number) =>
  workbook({
    Orders: [
      ['shop', 'x'],
      ['a', x],
    ],
    Prices: [
      ['shop', 'price'],
      ['a', price],
    ],
  });
const joining = (first: string): string =>
  `select x * price from ${first} o join read_xlsx('a.xlsx', sheet = 'Prices') p using (shop)`;

test.each(["read_xlsx('a.xlsx', sheet = 'Orders')", "read_xlsx('a.xlsx')", "'a.xlsx'", "'b.csv'"])(
  'a sheet is joined with %s',
  async (first) => {
    const files = { 'a.xlsx': shops(3, 2), 'b.csv': 'shop,x\na,3\n' };
    expect((await queryFiles(joining(first), files)).text).toBe('6');
    expect(await outcomeOf(queryFiles(joining(first), files, {}, numberedVersions(2)))).toMatch(
      /^SQL_/,
    );
  },
);

test.each(['job', 'sorted'] as const)('a verifier compares each sheet (%s)', async (form) => {
  const query = joining("read_xlsx('a.xlsx', sheet = 'Orders')");
  const receipt = await queryReceipt({ form, query, tables: { 'a.xlsx': shops(3, 2) } });
  const codes = [];
  for (const copy of [shops(3, 2), shops(4, 2), shops(3, 5)])
    codes.push((await reportWith(receipt, { 'a.xlsx': copy })).code);
  expect(codes).toEqual([null, 'AUDIT_OTHER_INPUT', 'AUDIT_OTHER_INPUT']);
});
