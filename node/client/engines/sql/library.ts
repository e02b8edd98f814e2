/** The function `sql` of `anwansi/client`. */

import { acceptedLosses, type LossOptions } from '../../../engines/reader/losses.ts';
import {
  pickReadOptions,
  type ReadOptions,
  readOptionNames,
} from '../../../engines/reader/options.ts';
import { formatResult, type ResultFormat } from '../../../engines/sql/format.ts';
import { readSqlResult, type SqlResult, type SqlValue } from '../../../engines/sql/result.ts';
import type { QueryChoices } from '../../../engines/sql/settings.ts';
import { isSameTable } from '../../../engines/sql/table.ts';
import { invalidOptions, JobError } from '../../../program/job-error.ts';
import { type CallOptions, listOf, runVerified, type VerifiedResult } from '../../jobs/library.ts';
import type { JobFile } from '../../jobs/open-files.ts';

/** The options of {@link sql}. */
export type QueryOptions = CallOptions &
  ReadOptions &
  LossOptions &
  QueryChoices & {
    /** The files of each table. The query can read no other file. */
    readonly tables?: Readonly<Record<string, JobFile | readonly JobFile[]>> | undefined;
    /** In Node: data sets, each as the table of its name. */
    readonly data?: string | readonly string[] | undefined;
    /** Tables of the network, each as `TABLE` or `TABLE@VERSION`. The query can also read their collections. */
    readonly table?: string | readonly string[] | undefined;
    /** In a web page: the bytes that `sqlEngine()` returned in Node. */
    readonly engine?: Uint8Array | undefined;
  };

/**
 * One row of a query result, keyed by column name.
 * Whole numbers beyond 2^53, even in a column of decimals, are `bigint`, which `JSON.stringify` writes as strings.
 */
export type QueryRow = Readonly<Record<string, SqlValue>>;

/** The verified result of {@link sql}. */
export type QueryResult<Row = QueryRow> = VerifiedResult & {
  /** The keys of a row, in order. A name that is repeated gets a suffix: `id`, `id_1`. */
  readonly columns: readonly string[];
  readonly rows: readonly Row[];
  /** Formats the rows as the command does. */
  readonly format: (format: ResultFormat) => string;
};

const optionNames = [
  'tables',
  'data',
  'table',
  'engine',
  'dialect',
  'params',
  'sqlVersion',
  'accept',
  ...readOptionNames,
] as const satisfies readonly (keyof QueryOptions)[];

/**
 * Runs one SELECT statement, and verifies its result on this computer.
 * @typeParam Row - The type of a row. It is your claim, and is not checked.
 * @throws an AnwansiError, which has a `code`; the signal's reason
 * @example
 * ```ts
 * import { createClient, sql } from 'anwansi/client';
 *
 * const node = createClient({ url: 'http://127.0.0.1:26922' });
 * const { rows } = await sql<{ cents: number }>(
 *   'select sum(cents) as cents from accounts where branch = $branch',
 *   { tables: { accounts: 'accounts.csv' }, params: { branch: 'north' }, node },
 * );
 * console.log(rows[0]?.cents);
 * ```
 */
export async function sql<Row = QueryRow>(
  query: string,
  options: QueryOptions,
): Promise<QueryResult<Row>> {
  const verified = await runVerified(options, optionNames, async (context) => {
    // Loaded on demand: most users of this package never parse a query.
    const [{ queryWork }, { sourcesOf }] = await Promise.all([
      import('./work.ts'),
      import('./library-sources.ts'),
    ]);
    const { tables, since, dialect, params, sqlVersion } = options;
    if (options.engine === undefined && globalThis.process?.getBuiltinModule === undefined)
      throw invalidOptions(
        'the engine option is required outside Node',
        'Pass what sqlEngine() returns in Node.',
      );
    const refuse = (name: string, expected: string): never => {
      throw new JobError({ code: 'USAGE', message: `${name}: expected ${expected}` });
    };
    const request = {
      query,
      reading: pickReadOptions(options, refuse),
      accept: acceptedLosses(options.accept, refuse),
      since,
      dialect,
      params,
      sqlVersion,
      data: listOf(options.data),
      networkTables: listOf(options.table),
      hasFiles: (name: string) => Object.keys(tables ?? {}).some((one) => isSameTable(one, name)),
      filesOf: (names: readonly string[]) => sourcesOf(names, tables, context),
      engine: options.engine,
    };
    return queryWork(request, context);
  });
  const table = readSqlResult(verified.result);
  const { columns, rows } = namedRows(table);
  const format = (kind: ResultFormat): string => formatResult(table, kind);
  return { ...verified, columns, rows: rows as readonly Row[], format };
}

/** Converts a table to one object for each row. */
export function namedRows(table: SqlResult): Pick<QueryResult, 'columns' | 'rows'> {
  const taken = new Set(table.columns);
  const columns = table.columns.map((name, at) => {
    if (table.columns.indexOf(name) === at) return name;
    let count = 1;
    while (taken.has(`${name}_${count}`)) count++;
    taken.add(`${name}_${count}`);
    return `${name}_${count}`;
  });
  const objectOf = (cells: readonly SqlValue[]): QueryRow =>
    Object.fromEntries(columns.map((name, at) => [name, cells[at]!]));
  const rows = table.rows.map((exact, number) => {
    const cells = exact.map((given, at) => {
      const digits = table.decimals?.get(number * columns.length + at) ?? '';
      const whole = /^(-?\d+)(\.0+)?$/.exec(digits)?.[1];
      const cell = whole === undefined ? given : BigInt(whole);
      return typeof cell === 'bigint' && Number.isSafeInteger(Number(cell)) ? Number(cell) : cell;
    });
    const row = objectOf(cells);
    if (!cells.some((cell) => typeof cell === 'bigint') || taken.has('toJSON')) return row;
    const value = () =>
      objectOf(cells.map((cell) => (typeof cell === 'bigint' ? `${cell}` : cell)));
    return Object.defineProperty(row, 'toJSON', { value });
  });
  return { columns, rows };
}
