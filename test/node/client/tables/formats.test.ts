// Goal: a table's format is validated, and a conversion is suggested only where it is possible and useful.
// Method: tables of options and of heads, on both sides of each limit.
import { expect, test } from 'vitest';
import {
  chosenFormat,
  type TableFormatOptions,
} from '../../../../node/client/tables/admin/formats.ts';
import { suggestConversion } from '../../../../node/client/tables/legacy/paged-writes.ts';
import type { OrderBasis } from '../../../../node/client/tables/session.ts';

const current = { hasTransact: false };

test.each<[TableFormatOptions, number, string | null]>([
  [{}, 2, null],
  [{ tableFormat: 1, separator: null }, 1, null],
  [{ tableFormat: 2 }, 2, null],
  [{ separator: '/' }, 2, '/'],
  [{ tableFormat: 2, separator: 'éééé' }, 2, 'éééé'],
])('%j gives format %i', (options, tableFormat, separator) => {
  expect(chosenFormat(options, current)).toEqual({ tableFormat, separator });
});

test.each<[object, string]>([
  [{ tableFormat: 3 }, '1 or 2'],
  [{ tableFormat: '2' }, '1 or 2'],
  [{ separator: '' }, '1 to 8 bytes'],
  [{ separator: 'éééé/' }, '1 to 8 bytes'],
  [{ separator: '\ud800' }, '1 to 8 bytes'],
  [{ separator: 7 }, '1 to 8 bytes'],
  [{ tableFormat: 1, separator: '/' }, 'needs table format 2'],
])('%j is rejected', (options, text) => {
  expect(() => chosenFormat(options, current)).toThrow(text);
});

test.each([
  [{ pages: 64 }, 1],
  [{ pages: 64, control: { threshold: 2 } }, 1],
  [{ pages: 63 }, 0],
  [{ pages: 0 }, 0],
  [{ pages: 64, control: { threshold: null } }, 0],
])('a table of %j gets %i suggestions', (head, count) => {
  const table = new Uint8Array(32);
  const given: string[] = [];
  const basis = { head } as OrderBasis;
  suggestConversion({ advise: (text) => given.push(text) }, table, basis);
  expect(given).toHaveLength(count);
});
