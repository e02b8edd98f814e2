// Goal: cells survive every dialect and chunk size, the shortcuts in counting miss nothing, and the
// engine gives each cell the value that the reader does.
// Method: seeded tables and spellings, against Papa Parse's writer, a slow count, and known values.

import fc from 'fast-check';
import Papa from 'papaparse';
import { expect, test } from 'vitest';
import { CellCounter } from '../../../../node/engines/reader/cell-counter.ts';
import { TableColumns } from '../../../../node/engines/reader/columns.ts';
import { RecordSplitter } from '../../../../node/engines/reader/csv/records.ts';
import type { ReadOptions } from '../../../../node/engines/reader/options.ts';
import { readFile } from '../../../../node/engines/reader/read-file.ts';
import { splitRows, unescapeCell } from '../../../../node/engines/reader/rows.ts';
import { CellTally } from '../../../../node/engines/reader/tally.ts';
import { cellValue } from '../../../../node/engines/reader/values.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import { joinBytes, utf8 } from '../../../../protocol/bytes.ts';
import { rounds } from '../../../support/effort.ts';
import { queryFiles } from '../sql/query-files.ts';

async function valuesOf(text: string, options: ReadOptions = {}) {
  const table = new TableColumns(options);
  const { rows, columns } = readFile(memoryFile('t', utf8(text)), table.layout(), {
    options,
    receiver: 'query',
  });
  const chunks: Uint8Array[] = [];
  for await (const chunk of rows) chunks.push(chunk);
  table.add(columns.evidence());
  const decided = table.decided();
  return splitRows(joinBytes(chunks)).map((row) =>
    decided.map((column, at) => cellValue(row[at] ?? '', column, table.nulls)),
  );
}

const anyText = fc.string({ unit: fc.constantFrom(...'a"\\,;\t\n\r #|é', 'NULL'), maxLength: 5 });

test('records have the cells that were written, for any chunk size', () => {
  const anyRows = fc.array(fc.array(anyText, { minLength: 2, maxLength: 4 }), { minLength: 1 });
  const law = fc.property(
    anyRows,
    fc.constantFrom(',', '\t', '§'),
    fc.boolean(),
    fc.integer({ min: 1, max: 40 }),
    (rows, delimiter, quotes, size) => {
      const bytes = utf8(Papa.unparse(rows, { delimiter, quotes, newline: '\n' }));
      const dialect = {
        delimiter,
        quote: '"',
        escape: '"',
        comment: '',
        escapesAll: false,
        quotesMarkers: true,
      };
      const open = (line: number | null) =>
        new RecordSplitter(dialect, line, ({ kind }) => expect(kind).toBe('spanning'));
      const splitter = open(1);
      const parts: Uint8Array[] = [];
      for (let at = 0; at < bytes.length; at += size)
        parts.push(splitter.push(bytes.slice(at, at + size), at + size >= bytes.length));
      const records = splitRows(joinBytes(parts));
      expect(records.map((row) => row.map(unescapeCell))).toEqual(rows);
      expect(records).toEqual(splitRows(open(null).push(bytes, true)));
    },
  );
  fc.assert(law, { numRuns: rounds(500) });
});

test('counting by shapes finds the evidence that examining every cell finds', () => {
  const patterns = [
    '_',
    '-__.___',
    '_._______________',
    '0.0_______________',
    '92233720368547758__',
    '_,___',
    '$_ ___,__',
    '_._e__',
    '202_-0_-__',
    '__/0_/2024',
    '2024-01-01T__:__:__._+__:00',
    '__:__ PM',
    '_:__',
    '1/Jan/2024:__:__:00',
    '0000-00-00 00:0_:00',
  ];
  const law = fc.property(
    fc.subarray(patterns, { minLength: 1, maxLength: 2 }),
    fc.infiniteStream(fc.constantFrom(...'0011235679')),
    (chosen, digits) => {
      const [fast, slow] = [0, 1].map(
        () =>
          new CellTally({ type: undefined, order: undefined }, new Set(), () => ({
            place: '',
            line: 0,
          })),
      );
      const counter = new CellCounter(fast!, false);
      for (let row = 0; row < 60; row++) {
        const cell = chosen[row % chosen.length]!.replace(/_/g, () => digits.next().value);
        counter.count(utf8(`${cell}\n`), 0);
        slow!.evidence.counts[slow!.examine(cell, false)]!++;
      }
      expect(fast!.evidence).toEqual(slow!.evidence);
    },
  );
  fc.assert(law, { numRuns: rounds(300) });
});

const column = (cells: readonly string[]): string =>
  Papa.unparse([['k', 'x'], ...cells.map((cell, at) => [at + 1, cell])]);
const local =
  (locale: string, options: Intl.DateTimeFormatOptions = {}) =>
  (date: Date) =>
    date.toLocaleString(locale, { timeZone: 'UTC', ...options });
const shifted = (date: Date, minutes: number): string =>
  new Date(+date + 60_000 * minutes).toISOString().slice(0, 19);

test.each<[string, (date: Date) => string]>([
  ['ISO 8601', (date) => date.toISOString()],
  ['an offset', (date) => `${shifted(date, 345)}+05:45`],
  ['PostgreSQL', (date) => `${shifted(date, -660).replace('T', ' ')}-11`],
  ['Go', (date) => `${shifted(date, 0).replace('T', ' ')} +0000 UTC`],
  ['HTTP', (date) => date.toUTCString()],
  [
    'a web server',
    (date) => date.toUTCString().replace(/.*, (\d+) (\w+) (\d+) (\S+).*/, '$1/$2/$3:$4 +0000'),
  ],
  ['ctime', (date) => date.toUTCString().replace(/, (\d+) (\w+) (\d+) (\S+).*/, ' $2 $1 $4 $3')],
  ['names of months', local('en-US', { dateStyle: 'medium', timeStyle: 'medium' })],
  ...['en-US', 'en-GB', 'de', 'nl', 'ja', 'hu', 'cs'].map(
    (one): [string, (date: Date) => string] => [one, local(one)],
  ),
])('timestamps in the form of %s', async (_, write) => {
  const seconds = fc.sample(fc.noBias(fc.integer({ min: -2e9, max: 5e9 })), {
    numRuns: rounds(150),
    seed: 1,
  });
  const dates = [...seconds.map((one) => 1_000 * one), '2024-02-29T23:59Z', '2025-01-01'].map(
    (one) => new Date(one),
  );
  const expected = dates.map((date) => shifted(date, 0).replace('T', ' '));
  const t = column(dates.map(write));
  expect((await valuesOf(t)).map(([, key]) => key)).toEqual(
    expected.map((one) => one.replace(' 00:00:00', '')),
  );
  const { rows } = await queryFiles('select datetime(x), x from t order by k', { t });
  expect(rows).toEqual(dates.map((date, at) => [expected[at], write(date)]));
});

test.each([
  ['en-US', 'USD'],
  ['de', 'EUR'],
  ['fr', 'EUR'],
  ['de-CH', 'CHF'],
  ['sv', 'SEK'],
  ['pt-BR', 'BRL'],
  ['en-IN', 'INR'],
  ['nl', 'EUR'],
  ['pl', 'PLN'],
  ['ja', 'JPY'],
])('amounts in the form of %s', async (locale, currency) => {
  const amounts = fc
    .sample(fc.integer({ min: -1e11, max: 1e11 }), { numRuns: 100, seed: 2 })
    .map((cents) => cents / 100);
  const format = new Intl.NumberFormat(locale, {
    style: 'currency',
    currency,
    currencySign: 'accounting',
    minimumFractionDigits: 2,
  });
  const t = column(amounts.map(format.format));
  const options = { types: { x: 'decimal' } } as const;
  expect((await valuesOf(t, options)).map(([, text]) => Number(text))).toEqual(amounts);
  expect((await queryFiles('select x from t order by k', { t }, options)).rows.flat()).toEqual(
    amounts,
  );
});
