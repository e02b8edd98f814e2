/** Reads the rendered result of the SQL engine: JSON with one row on each line. */

import { SqlError } from '../../base/sql-error.ts';
import { utf8Text } from '../../base/text.ts';
import { type ResultType, readTypeCodes } from './result-types.ts';

/** Integers are `bigint`, reals are `number`. In the JSON, a real has a point or an exponent. */
export type SqlValue = null | bigint | number | string;

/** The column names and rows of a query result. */
export type SqlResult = {
  readonly columns: readonly string[];
  /** The type of each column. Absent in SQL versions 1 and 2. */
  readonly types?: readonly ResultType[];
  readonly rows: readonly (readonly SqlValue[])[];
  /**
   * All digits of the decimals that `rows` has only as the nearest double, keyed by
   * `row * columns.length + column`. Absent if there is no such decimal.
   */
  readonly decimals?: ReadonlyMap<number, string>;
};

const scalar = /null|-?(?:0|[1-9]\d{0,300}(?=\.)|[1-9]\d{0,18})(\.\d+)?(e[+-]?\d+)?/y;

function malformed(): never {
  throw new SqlError('SQL_RESULT', 'the result is not a table of the SQL engine');
}

/** @throws SqlError SQL_RESULT */
export function readSqlResult(bytes: Uint8Array): SqlResult {
  const text = utf8Text(bytes) ?? malformed();
  let at = 0;
  const takes = (expected: string): boolean => {
    const isThere = text.startsWith(expected, at);
    if (isThere) at += expected.length;
    return isThere;
  };
  const string = (): string => {
    const start = at++;
    while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1;
    try {
      return JSON.parse(text.slice(start, ++at));
    } catch {
      return malformed();
    }
  };
  const decimals = new Map<number, string>();
  let index = -1;
  const value = (): SqlValue => {
    index++;
    if (text[at] === '"') return string();
    scalar.lastIndex = at;
    const [found, fraction, exponent] = scalar.exec(text) ?? malformed();
    at += found.length;
    if (found === 'null') return null;
    // The engine marks a decimal that a double may not preserve.
    if (exponent === 'e0' && found !== `${Number(found)}e0`)
      decimals.set(index, found.slice(0, -2));
    return fraction === undefined && exponent === undefined ? BigInt(found) : Number(found);
  };
  const list = (before: string): SqlValue[] => {
    if (!takes(before)) malformed();
    const values = [value()];
    while (takes(',')) values.push(value());
    return takes(']') ? values : malformed();
  };
  const columns = list('{"columns":[');
  const types = takes(',"types":') ? readTypeCodes(`${value()}`) : undefined;
  if (!columns.every((name) => typeof name === 'string') || !takes(',"rows":[')) malformed();
  const rows: SqlValue[][] = [];
  index = -1;
  while (!takes('\n]}\n')) {
    rows.push(list(rows.length === 0 ? '\n[' : ',\n['));
    if (rows.at(-1)!.length !== columns.length) malformed();
  }
  return at === text.length
    ? {
        columns,
        ...(types?.length === columns.length && { types }),
        rows,
        ...(decimals.size > 0 && { decimals }),
      }
    : malformed();
}
