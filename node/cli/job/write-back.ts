/** Warns where the format of a query's result would change rows that are written back to a table. */
import type { ResultFormat } from '../../engines/sql/format.ts';
import type { SqlResult } from '../../engines/sql/result.ts';

const listed = (names: readonly string[]): string =>
  names.map((name) => JSON.stringify(name)).join(', ');

/** @param hasDocument - Whether `--json` prints the rows too. */
export function* writeBackWarnings(
  result: SqlResult,
  format: ResultFormat | 'parquet',
  hasDocument: boolean,
): Generator<string> {
  const { columns, rows } = result;
  if (rows.length === 0) return;
  const untyped = format === 'csv' || format === 'tsv' ? untypedColumns(result) : [];
  if (untyped.length > 0) {
    yield `${format.toUpperCase()} does not keep the types or NULLs in ${listed(untyped)}; to write these rows to a table, save them as .jsonl`;
    return;
  }
  const encoded = columns.filter((_, at) => isEncoded(result, at));
  if (hasDocument && encoded.length > 0)
    yield `the "rows" of --json do not keep the types in ${listed(encoded)}; a .jsonl file does`;
  // An aligned table is only for reading, and a single column has no fields besides the key.
  if ((format === 'table' && !hasDocument) || columns.length === 1) return;
  if (result.types === undefined)
    yield 'this SQL version turns booleans into numbers, and lists and objects into strings; to write these rows to a table, start a new file for --since';
  if (format.startsWith('json') && columns.toSorted().join() === 'key,value')
    yield 'this result looks like an export, in which "value" is the whole row; to write "value" back as a field, add --key key to table create or table apply';
  const nullable = columns.filter((_, at) => rows.some((row) => row[at] === null));
  if (nullable.length > 0)
    yield `a NULL in ${listed(nullable)} can stand for a missing field, which would be written back as null; to keep rows exactly, use table export`;
}

/** Whether a column's cells are numbers or strings that stand for values of another type. */
function isEncoded({ types }: SqlResult, column: number): boolean {
  return /boolean|json|nested|list/.test(types?.[column]?.name ?? '');
}

/** The columns that would return from CSV to a table with other values. Keys always stay strings. */
function untypedColumns(result: SqlResult): readonly string[] {
  return result.columns.filter((name, at) => {
    if (name === 'key') return false;
    if (isEncoded(result, at)) return true;
    const cells = result.rows.map((row) => row[at]);
    if (cells.some((cell) => typeof cell === 'bigint' || typeof cell === 'number')) return false;
    return cells.some((cell) => cell === null || /^-?\d+(\.0)?$/.test(`${cell}`.trim()));
  });
}
