/** The dialect and the parameters of a query. A receipt records them beside the options of the reader. */

import { SqlError } from '../../base/sql-error.ts';

export const sqlDialects = ['sqlite', 'duckdb'] as const;

/** The options that decide what the text of a query means. */
export type QuerySettings = {
  /** Whose meaning the query has. Default: SQLite's, with a warning if DuckDB's may differ. */
  readonly dialect?: (typeof sqlDialects)[number] | undefined;
  /** The value of each `$name` in the query. Like a literal, a string adapts to what it is compared with. */
  readonly params?: Readonly<Record<string, string | number | boolean | null>> | undefined;
};

/** The settings of a query, and its version. */
export type QueryChoices = QuerySettings & {
  /** Pins the version of the engine, planner and reader, so that the query keeps its ids. */
  readonly sqlVersion?: 3 | undefined;
};

/** Picks the settings from an untrusted object, in a fixed order. @throws SqlError SQL_UNSUPPORTED */
export function pickSettings(given: unknown): QuerySettings {
  const { dialect, params = {} } = Object(given);
  if (dialect !== undefined && !sqlDialects.includes(dialect))
    throw new SqlError('SQL_UNSUPPORTED', `the dialect must be ${sqlDialects.join(' or ')}`);
  if (typeof params !== 'object' || params === null || params instanceof Map)
    throw new SqlError(
      'SQL_UNSUPPORTED',
      'the parameters must be an object with a value for each name',
    );
  const names = Object.keys(params).sort();
  const invalid = names.find((name) => !isParameterValue(params[name]));
  if (invalid !== undefined)
    throw new SqlError(
      'SQL_UNSUPPORTED',
      `the parameter ${JSON.stringify(invalid)} must be a finite number, a boolean, null, or a string without NUL`,
    );
  return {
    ...(dialect && { dialect }),
    ...(names.length > 0 && {
      params: Object.fromEntries(names.map((name) => [name, params[name]])),
    }),
  };
}

function isParameterValue(value: unknown): boolean {
  if (typeof value === 'string') return value.isWellFormed() && !value.includes('\0');
  return value === null || typeof value === 'boolean' || Number.isFinite(value);
}
