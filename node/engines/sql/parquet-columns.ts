/** Converts the cells of a result column to the Parquet type that corresponds to its own. */

import type { SchemaElement } from 'hyparquet-writer';
import { utf8 } from '../../../protocol/bytes.ts';
import { infiniteWord } from '../reader/cells/words.ts';
import { numberText } from './format.ts';
import type { SqlValue } from './result.ts';
import type { ResultType } from './result-types.ts';
import { booleanOf, isoOf, nestedJsonOf } from './typed-cells.ts';

export type ParquetColumn = {
  readonly type: Omit<SchemaElement, 'name'>;
  /** The schema below a list. */
  readonly children?: readonly SchemaElement[];
  readonly data: unknown[];
};

/** `digits` is a decimal that a double would round. */
export type ExactCell = SqlValue | { readonly digits: string };

export const stringType = { type: 'BYTE_ARRAY', converted_type: 'UTF8' } as const;
/** The widest decimal that Spark and DuckDB read exactly. It takes 16 bytes. */
const precision = 38;
/**
 * The least places of a decimal without a cast. DuckDB rounds several files to the places of the first, so
 * they should not depend on the rows. More places would make products overflow there.
 */
const defaultScale = 6;
const doubleDigitsMax = 17;
const dayMs = 86_400_000;

export function exactText(cell: ExactCell): string | null {
  if (cell === null || typeof cell === 'string') return cell;
  return typeof cell === 'object' ? cell.digits : numberText(cell);
}

const int64 = (value: bigint): bigint | null => (value === BigInt.asIntN(64, value) ? value : null);

/** Returns null unless the type holds every cell exactly. */
export function parquetColumn(cells: readonly ExactCell[], type: ResultType): ParquetColumn | null {
  const column = (
    schema: ParquetColumn['type'],
    convert: (cell: NonNullable<SqlValue>) => unknown,
  ): ParquetColumn | null => {
    const data = cells.map((cell) => (typeof cell === 'object' ? null : convert(cell)));
    const isWhole = data.every((value, row) => value !== null || cells[row] === null);
    return isWhole ? { type: schema, data } : null;
  };
  const clock = (kind: 'TIME' | 'TIMESTAMP', unit: 'MICROS' | 'NANOS'): ParquetColumn | null =>
    column(
      { type: 'INT64', logical_type: { type: kind, unit, isAdjustedToUTC: false } },
      (cell) => infinite(cell, 64n) ?? ticksOf(isoOf(cell, type), unit === 'MICROS' ? 6 : 9),
    );
  const json = (): ParquetColumn | null =>
    column({ type: 'BYTE_ARRAY', logical_type: { type: 'JSON' } }, (cell) =>
      typeof cell === 'string' ? utf8(nestedJsonOf(cell, type) ?? JSON.stringify(cell)) : null,
    );
  switch (type.name) {
    case 'text':
      return column(stringType, (cell) => (typeof cell === 'string' ? cell : null));
    case 'integer':
      return column({ type: 'INT64' }, (cell) => (typeof cell === 'bigint' ? int64(cell) : null));
    case 'real':
      return column({ type: 'DOUBLE' }, (cell) =>
        typeof cell === 'number' || (typeof cell === 'bigint' && Number.isSafeInteger(Number(cell)))
          ? Number(cell)
          : null,
      );
    case 'number':
      return (
        (cells.some((cell) => cell !== null) ? parquetColumn(cells, { name: 'integer' }) : null) ??
        parquetColumn(cells, { name: 'real' })
      );
    case 'decimal':
      return decimalColumn(cells, type.scale ?? defaultScale) ?? decimalColumn(cells, 0);
    case 'boolean':
      return column({ type: 'BOOLEAN' }, booleanOf);
    case 'date':
      return column({ type: 'INT32', converted_type: 'DATE' }, (cell) => {
        const iso = isoOf(cell, type);
        return iso === null ? Number(infinite(cell, 32n)) || null : Date.parse(iso) / dayMs;
      });
    case 'time':
      return clock('TIME', 'MICROS') ?? clock('TIME', 'NANOS');
    case 'timestamp':
      return clock('TIMESTAMP', 'MICROS') ?? clock('TIMESTAMP', 'NANOS');
    case 'list':
      return listColumn(cells, type) ?? json();
    case 'json':
    case 'nested':
      return json();
    case 'unknown':
      return null;
  }
}

/** An infinite date or timestamp is the largest integer of its type, as in DuckDB. Otherwise null. */
function infinite(cell: SqlValue, bits: bigint): bigint | null {
  if (typeof cell !== 'string' || !infiniteWord.test(cell)) return null;
  return (cell[0] === '-' ? -1n : 1n) * (2n ** (bits - 1n) - 1n);
}

/** The ticks since 1970, or for a time since midnight; null if they would round the fraction. */
function ticksOf(iso: string | null, places: number): bigint | null {
  const [whole, fraction = ''] = iso?.split('.') ?? [];
  if (whole === undefined || fraction.length > places) return null;
  const [time, date = '1970-01-01'] = whole.split(' ').reverse();
  const seconds = BigInt(Date.parse(`${date}T${time}Z`) / 1_000);
  return int64(seconds * 10n ** BigInt(places) + BigInt(fraction.padEnd(places, '0')));
}

function decimalColumn(cells: readonly ExactCell[], scaleMin: number): ParquetColumn | null {
  if (cells.some((cell) => typeof cell === 'string')) return null;
  const numbers = cells.map(exactText).map((text) => {
    if (text === null) return null;
    const [mantissa = '', exponent = 0] = text.split('e');
    const [whole, fraction = ''] = mantissa.split('.');
    return { units: BigInt(whole + fraction), scale: fraction.length - Number(exponent) };
  });
  const scale = numbers.reduce((most, one) => Math.max(most, one?.scale ?? 0), scaleMin);
  if (scale > precision) return null;
  const data = numbers.map((one) => one && one.units * 10n ** BigInt(scale - one.scale));
  const bound = 10n ** BigInt(precision);
  if (data.some((units) => units !== null && (units >= bound || units <= -bound))) return null;
  return {
    type: {
      type: 'FIXED_LEN_BYTE_ARRAY',
      type_length: 16,
      converted_type: 'DECIMAL',
      precision,
      scale,
    },
    data,
  };
}

/** Returns null unless all cells are flat lists of the element type. */
function listColumn(cells: readonly ExactCell[], type: ResultType): ParquetColumn | null {
  const { element: name = 'unknown' } = type;
  if (/json|nested|list/.test(name)) return null;
  const elementOf = (token: string): ExactCell => {
    if (/^-?\d+$/.test(token)) return BigInt(token);
    const isLong = token.replace(/^[-0.]+|\./g, '').length > doubleDigitsMax;
    if ((name === 'decimal' || isLong) && /^-?\d+\.\d+$/.test(token)) return { digits: token };
    return name === 'boolean' && /^[tf]/.test(token) ? token : JSON.parse(token);
  };
  const lists: ExactCell[][] = [];
  for (const cell of cells) {
    const json = cell === null ? '[]' : nestedJsonOf(exactText(cell), type);
    if (json?.[0] !== '[') return null;
    const tokens = json.slice(1).match(/"[^"\\]*(?:\\.[^"\\]*)*"|[^\s,\]]+/g) ?? [];
    if (tokens.some((token) => (name === 'boolean' ? /^[[{]/ : /^[[{tf]/).test(token))) return null;
    lists.push(tokens.map(elementOf));
  }
  const elements = parquetColumn(lists.flat(), { name });
  if (elements === null) return null;
  let next = 0;
  return {
    type: { converted_type: 'LIST', num_children: 1 },
    children: [
      { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
      { name: 'element', repetition_type: 'OPTIONAL', ...elements.type },
    ],
    data: lists.map((list, row) =>
      cells[row] === null ? null : list.map(() => elements.data[next++]),
    ),
  };
}
