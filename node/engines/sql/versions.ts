/** The released engines, and the planner, the reader and the options that go with each. */

import { blobCid } from '../../../protocol/merkle/blob.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { SqlError } from '../../base/sql-error.ts';
import type { LossOptions } from '../reader/losses.ts';
import { pickReadOptions } from '../reader/options.ts';
import { legacyVersions, plannerFeatures, readerFeatures, type SqlVersions } from './features.ts';
import { firstReader, type TableOptions } from './legacy/read-table.ts';
import type { SqlQuery } from './planner/parse.ts';
import { pickSettings } from './settings.ts';
import { type SqlType, sqlTypes } from './table.ts';
import { type QueryReading, type QueryTableReader, tableReader } from './table-reader.ts';

export type KnownEngine = SqlVersions & { readonly name: string };

/** By content id. Released entries are never changed or removed. */
export const knownEngines: ReadonlyMap<string, KnownEngine> = new Map([
  [
    'bafyreihee6amn7vsaoqmow7zlbn2wxknqriuopuzbeeleldy27auhdnhiq',
    { name: 'SQLite 3.55.0', ...legacyVersions },
  ],
  [
    'bafyreihyzid5x4wrkg46tdyzbvfqdvu4icul55vilksapvpisd4ipogc44',
    { name: 'SQLite 3.55.0', version: 2, planner: 2, reader: 2 },
  ],
  [
    'bafyreiepccfo2jnb3eoomjr4d2m47rqckeajsk7j2dfuqa4exih3ulpfwu',
    { name: 'SQLite 3.55.0', version: 3, planner: 3, reader: 3 },
  ],
]);

export function knownEngine(engine: Uint8Array): KnownEngine | undefined {
  return knownEngines.get(formatCid(blobCid(engine)));
}

/** A query, and how its files are read. */
export type VersionedQuery = SqlVersions &
  LossOptions & {
    readonly query: SqlQuery;
    readonly options: QueryReading;
  };

/**
 * @param table - The name of the table whose rows will be read, which may select a sheet.
 * @throws SqlError SQL_UNSUPPORTED for options that the version does not have
 */
export function openReader(request: VersionedQuery, table?: string): QueryTableReader {
  const { query, options } = request;
  if (readerFeatures(request).typedColumns) return tableReader(query, options, request, table);
  if (knownOptions(options, request) !== null) return firstReader(options as TableOptions, request);
  throw new SqlError(
    'SQL_UNSUPPORTED',
    'this run uses the engine of version 0.2, whose reader has only --header-line, --decimal and three types: start a new --since file, or pass the current engine',
  );
}

/** Validates the options in untrusted parameters. Returns null unless a user could have given them. */
export function knownOptions(given: unknown, versions: SqlVersions): QueryReading | null {
  if (typeof given !== 'object' || given === null) return null;
  const { typedColumns } = readerFeatures(versions);
  try {
    const { types = {}, ...picked } = pickReadOptions(given, (name) => {
      throw new RangeError(name);
    });
    const settings = plannerFeatures(versions).settings ? pickSettings(given) : {};
    const others = typedColumns
      ? [...Object.keys({ ...picked, ...settings }), 'allColumns', 'oneItem']
      : ['headerLine', 'decimal'];
    const hasTypes =
      typedColumns || Object.values(types).every((type) => sqlTypes.includes(type as SqlType));
    return hasTypes && Object.keys(given).every((name) => name === 'types' || others.includes(name))
      ? given
      : null;
  } catch {
    return null;
  }
}
