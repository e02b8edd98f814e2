/** Decides where each table of a query comes from: a data set, the network, files, or a collection, in that order. */

import type { SqlSource } from '../../../engines/sql/job.ts';
import { isSameTable, tablePath } from '../../../engines/sql/table.ts';
import { invalidOptions } from '../../../program/job-error.ts';
import type { EngineContext } from '../../jobs/engine.ts';
import type { DataSetInput } from '../../jobs/host.ts';
import type { TableWork } from '../../jobs/table-input.ts';
import { type NetworkRequest, networkSources } from './network-sources.ts';

export type SourceRequest = NetworkRequest & {
  /** Names of data sets. */
  readonly data: readonly string[];
  /** Finds the files of the remaining tables. */
  readonly filesOf: (tables: readonly string[]) => Promise<readonly SqlSource[]>;
};

export type TableSources = {
  readonly sources: readonly (SqlSource & { readonly data?: DataSetInput })[];
  readonly tableWork: TableWork;
};

/** Opens the tables in the order in which the query names them. @throws JobError, ClientError */
export async function tableSources(
  names: readonly string[],
  request: SourceRequest,
  context: EngineContext,
): Promise<TableSources> {
  const tables = [...new Set(names.map(tablePath))];
  const without = (taken: readonly SqlSource[]): readonly string[] =>
    tables.filter((table) => taken.every(({ name }) => name !== table));
  const sets = await dataSources(tables, request.data, context);
  const network = await networkSources(without(sets), request, context);
  const files = await request.filesOf(without([...sets, ...network.sources]));
  const opened = [...sets, ...network.sources, ...files];
  const sources = names.flatMap((name) =>
    opened.filter((one) => one.name === tablePath(name)).map((one) => ({ ...one, name })),
  );
  return { sources, tableWork: network.tableWork };
}

async function dataSources(
  tables: readonly string[],
  names: readonly string[],
  { host, option }: EngineContext,
): Promise<readonly (SqlSource & { readonly data: DataSetInput })[]> {
  const unused = names.find((name) => !tables.some((table) => isSameTable(table, name)));
  if (unused !== undefined)
    throw invalidOptions(
      `${option('data')} ${unused}: the query reads no such table`,
      `Write FROM "${unused}". It reads ${tables.join(', ')}.`,
    );
  const sources = [];
  for (const name of tables.filter((table) => names.some((one) => isSameTable(table, one)))) {
    const data = await host.openDataSet(name);
    sources.push({ name, files: data.files, data });
  }
  return sources;
}
