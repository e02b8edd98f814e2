/** Decides where each table of a query comes from: a data set, the network, or files, in that order. */

import { oneLine } from '../../../base/text.ts';
import type { SqlSource } from '../../../engines/sql/job.ts';
import { isSameTable, tablePath } from '../../../engines/sql/table.ts';
import { invalidOptions } from '../../../program/job-error.ts';
import type { EngineContext } from '../../jobs/engine.ts';
import type { DataSetInput } from '../../jobs/host.ts';
import { openInputTables } from '../../jobs/table-input.ts';
import { storedRowsFile } from './stored-rows.ts';

export type SourceRequest = {
  /** Names of data sets. */
  readonly data: readonly string[];
  /** Tables of the network, as `TABLE` or `TABLE@VERSION`. */
  readonly networkTables: readonly string[];
  /** Finds the files of the remaining tables. */
  readonly filesOf: (tables: readonly string[]) => Promise<readonly SqlSource[]>;
};

export type TableSources = {
  readonly sources: readonly (SqlSource & { readonly data?: DataSetInput })[];
  /** The proof of the versions of the network's tables; absent if the query reads none. */
  readonly proof: Uint8Array | undefined;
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
  const network = await networkSources(without(sets), request.networkTables, context);
  const files = await request.filesOf(without([...sets, ...network.sources]));
  const opened = [...sets, ...network.sources, ...files];
  const sources = names.flatMap((name) =>
    opened.filter((one) => one.name === tablePath(name)).map((one) => ({ ...one, name })),
  );
  return { sources, proof: network.proof };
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

async function networkSources(
  tables: readonly string[],
  names: readonly string[],
  context: EngineContext,
): Promise<{ readonly sources: readonly SqlSource[]; readonly proof?: Uint8Array }> {
  if (names.length === 0) return { sources: [] };
  const { versions, proof } = await openInputTables(names, context, { isQuery: true });
  const sources = versions.flatMap((version, at) => {
    const given = `${context.option('table')} ${names[at]}`;
    const own = tables.filter((table) => isSameTable(table, version.name));
    if (versions.slice(0, at).some(({ name }) => isSameTable(name, version.name)))
      throw invalidOptions(`${given}: another table has the same name`, 'Give one of them.');
    if (own.length > 0) return own.map((name) => ({ name, files: [storedRowsFile(version)] }));
    throw invalidOptions(
      `${given}: the query reads no such table`,
      `Write FROM "${oneLine(version.name)}". It reads ${tables.join(', ')}.`,
    );
  });
  return { sources, proof };
}
