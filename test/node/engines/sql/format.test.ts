// Goal: a result round-trips through CSV and JSON, and none of its strings becomes a spreadsheet formula
// or a terminal control sequence.
// Method: seeded results with hostile strings and extreme numbers, read back by independent parsers.
import fc from 'fast-check';
import Papa from 'papaparse';
import { expect, test } from 'vitest';
import { formatResult } from '../../../../node/engines/sql/format.ts';

const signs = [
  '=',
  '+',
  '-',
  '@',
  '\t',
  '\r',
  '\n',
  '"',
  ',',
  ';',
  ' ',
  'a',
  '1',
  '\x1b',
  '\u202e',
  '東',
];
const text = fc.array(fc.constantFrom(...signs), { maxLength: 5 }).map((all) => all.join(''));
const results = fc.record({
  columns: fc.tuple(text, text),
  rows: fc.array(
    fc.tuple(
      text,
      fc.option(fc.oneof(fc.double({ noNaN: true }), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n))),
    ),
  ),
});
const isFormula = (cell: string): boolean =>
  /^\s*[=+\-@]/.test(cell) && cell !== '-' && Number.isNaN(Number(cell));

test('CSV contains every cell, and none that a spreadsheet would run as a formula', () => {
  fc.assert(
    fc.property(results, (result) => {
      const [titles, ...rows] = Papa.parse<string[]>(formatResult(result, 'csv').slice(0, -1), {
        delimiter: ',',
        newline: '\n',
      }).data;
      expect([titles!, ...rows].flat().filter(isFormula)).toEqual([]);
      expect(rows.map(([cell]) => cell!.replace(/^'/, ''))).toEqual(
        result.rows.map(([cell]) => cell),
      );
      for (const [at, [, number]] of result.rows.entries())
        if (typeof number === 'number') expect(Number(rows[at]![1]) === number).toBe(true);
        else expect(rows[at]![1]).toBe(`${number ?? ''}`);
    }),
  );
  expect(['=1+1', ' @x', '-1-1', '-1'].map(isFormula)).toEqual([true, true, true, false]);
});

test('JSON contains every column and string, and a table has one line per row', () => {
  fc.assert(
    fc.property(results, (result) => {
      const objects: object[] = JSON.parse(formatResult(result, 'json'));
      expect(
        objects.map((one) => Object.values(one).filter((cell) => typeof cell === 'string')),
      ).toEqual(result.rows.map(([cell]) => [cell]));
      const lines = formatResult(result, 'table').split('\n');
      expect([lines.length, /\p{C}/u.test(lines.join(''))]).toEqual([
        result.rows.length + 3,
        false,
      ]);
    }),
  );
});

test('a table aligns wide characters and numbers', () => {
  const rows = [
    ['東京', 2],
    ['Ulm', 9007199254740993n],
    [null, null],
  ];
  expect(formatResult({ columns: ['city', 'n'], rows }, 'table').split('\n')).toEqual([
    'city                 n',
    '----  ----------------',
    '東京               2.0',
    'Ulm   9007199254740993',
    'NULL              NULL',
    '',
  ]);
});
