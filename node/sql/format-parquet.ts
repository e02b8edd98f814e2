/** Encodes the result of a query as Parquet. Each column gets a type that holds all its values exactly. */
import type { SchemaElement } from 'hyparquet-writer';
import { parquetWriteBuffer } from 'hyparquet-writer';
import { distinctNames, numberText } from './format.ts';
import type { SqlResult, SqlValue } from './result.ts';

type TypedValues = { readonly type: Omit<SchemaElement, 'name'>; readonly data: SqlValue[] };

/** The widest decimal that Spark and DuckDB read exactly. It takes 16 bytes. */
const precision = 38;

export function parquetOf(result: SqlResult, warn: (text: string) => void): Uint8Array {
  const columns = distinctNames(result.columns).map((name, at) => ({
    name,
    ...columnOf(result, at, warn),
  }));
  const schema: SchemaElement[] = [
    { name: 'root', num_children: columns.length },
    ...columns.map(({ name, type }) => ({ name, repetition_type: 'OPTIONAL' as const, ...type })),
  ];
  const columnData = columns.map(({ name, data }) => ({ name, data }));
  return new Uint8Array(parquetWriteBuffer({ schema, columnData }));
}

function columnOf(
  { columns, rows, decimals }: SqlResult,
  at: number,
  warn: (text: string) => void,
): TypedValues {
  const data = rows.map((row) => row[at] ?? null);
  const digitsOf = (row: number): string | undefined => decimals?.get(row * columns.length + at);
  const all = (test: (cell: SqlValue) => boolean): boolean =>
    data.every((cell, row) => cell === null || (digitsOf(row) === undefined && test(cell)));
  const strings = { type: 'BYTE_ARRAY', converted_type: 'UTF8' } as const;
  if (all((cell) => typeof cell === 'string')) return { type: strings, data };
  if (all((cell) => typeof cell === 'bigint' && cell === BigInt.asIntN(64, cell)))
    return { type: { type: 'INT64' }, data };
  if (
    all(
      (cell) =>
        typeof cell === 'number' ||
        (typeof cell === 'bigint' && Number.isSafeInteger(Number(cell))),
    )
  )
    return {
      type: { type: 'DOUBLE' },
      data: data.map((cell) => (cell === null ? null : Number(cell))),
    };
  const texts = data.map(
    (cell, row) =>
      digitsOf(row) ?? (cell === null || typeof cell === 'string' ? cell : numberText(cell)),
  );
  const exact = data.some((cell) => typeof cell === 'string') ? null : decimalColumn(texts);
  if (exact !== null) return exact;
  warn(
    `the column ${JSON.stringify(columns[at])} is written as strings, because no other Parquet type holds all its values; use cast to choose a type`,
  );
  return { type: strings, data: texts };
}

/** Returns null if the numbers need more digits than a decimal has. */
function decimalColumn(texts: readonly (string | null)[]): TypedValues | null {
  const numbers = texts.map((text) => {
    if (text === null) return null;
    const [mantissa = '', exponent = 0] = text.split('e');
    const [whole, fraction = ''] = mantissa.split('.');
    return { units: BigInt(whole + fraction), scale: fraction.length - Number(exponent) };
  });
  const scale = numbers.reduce((most, one) => Math.max(most, one?.scale ?? 0), 0);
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
