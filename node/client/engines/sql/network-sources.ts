/** Finds the tables of a query among the tables of the network and their collections. */
import { utf8 } from '../../../../protocol/bytes.ts';
import { SqlError } from '../../../base/sql-error.ts';
import { oneLine } from '../../../base/text.ts';
import type { SqlSource } from '../../../engines/sql/job.ts';
import { isSameTable } from '../../../engines/sql/table.ts';
import { invalidOptions } from '../../../program/job-error.ts';
import { carriedOutline } from '../../../program/outline-section.ts';
import { collectionFile } from '../../../verifier/tables/collection-input.ts';
import {
  collectionsNamed,
  collectionsOf,
  type SqlCollection,
} from '../../../verifier/tables/collections.ts';
import { hasNoRows, type SavedCollections, versionText } from '../../../verifier/tables/input.ts';
import type { EngineContext } from '../../jobs/engine.ts';
import {
  type InputTable,
  openInputTables,
  type TableWork,
  tableWork,
} from '../../jobs/table-input.ts';
import { outlinedProgram } from '../../typed/program-outline.ts';
import { storedRowsFile } from './stored-rows.ts';

export type NetworkRequest = {
  /** Tables of the network, as `TABLE` or `TABLE@VERSION`. */
  readonly networkTables: readonly string[];
  /** Whether the caller has files for a name, which is then not a collection. */
  readonly hasFiles: (name: string) => boolean;
  /** Whether a note names the collections of each table. */
  readonly listsCollections?: boolean | undefined;
  /** Whether a table that the query does not read is left out. Default: it is an error. */
  readonly skipsUnusedTables?: boolean | undefined;
};

type DefinedTable = InputTable & {
  readonly collections: readonly SqlCollection[];
  readonly definition?: Omit<SavedCollections, 'names'>;
};

async function withDefinition(table: InputTable, isNeeded: boolean): Promise<DefinedTable> {
  const found = isNeeded ? await outlinedProgram(table.session, table.address, table.entry) : null;
  if (found === null) return { ...table, collections: [] };
  const { program, outline } = found;
  const described = utf8(carriedOutline(program) === null ? JSON.stringify(outline) : '');
  return { ...table, collections: collectionsOf(outline), definition: { program, described } };
}

const collectionsText = ({ name, collections }: DefinedTable): string =>
  `the table ${oneLine(name)} has the collections ${collections.map((one) => one.name).join(', ')}`;

/** Empty if no table has collections. @throws SqlError SQL_TABLE */
function collectionSource(name: string, tables: readonly DefinedTable[]) {
  const defined = tables.filter(({ collections }) => collections.length > 0);
  const found = defined.flatMap((table) =>
    collectionsNamed(name, table.name, table.collections).map((collection) => {
      const isProved = table.definition!.described.length === 0;
      return { name, table, files: [collectionFile(table, collection, isProved)] };
    }),
  );
  if (found.length === 1 || defined.length === 0) return found;
  throw new SqlError(
    'SQL_TABLE',
    found.length === 0
      ? `there is no table, file or collection ${oneLine(name)}; ${defined.map(collectionsText).join('; ')}`
      : `the name ${oneLine(name)} is ambiguous; write ${found.map(({ files }) => `"${files[0]!.path}"`).join(' or ')}`,
  );
}

/** @param names - The tables of the query that are not data sets. */
export async function networkSources(
  names: readonly string[],
  request: NetworkRequest,
  context: EngineContext,
): Promise<{ readonly sources: readonly SqlSource[]; readonly tableWork: TableWork }> {
  const { emit, option } = context;
  const opened = await openInputTables(request.networkTables, context);
  const givenAt = (at: number): string => `${option('table')} ${request.networkTables[at]}`;
  const isTable = (name: string): boolean => opened.some((one) => isSameTable(one.name, name));
  const repeated = opened.findIndex(({ name }, at) =>
    opened.slice(0, at).some((one) => isSameTable(one.name, name)),
  );
  if (repeated >= 0)
    throw invalidOptions(
      `${givenAt(repeated)}: another table has the same name`,
      'Give one of them.',
    );
  const others = names.filter((name) => {
    const [whole, table] = /^(?:(.+)\.)?[A-Za-z][A-Za-z\d]*$/s.exec(name) ?? [];
    return (
      whole && (table === undefined || isTable(table)) && !isTable(name) && !request.hasFiles(name)
    );
  });
  // Other queries do not download the programs.
  const needsPrograms = others.length > 0 || request.listsCollections === true;
  const tables = await Promise.all(opened.map((one) => withDefinition(one, needsPrograms)));
  const collections = others.flatMap((name) => collectionSource(name, tables));
  const sources: SqlSource[] = collections.map(({ name, files }) => ({ name, files }));
  const used = tables.flatMap((table, at) => {
    if (request.listsCollections && table.collections.length > 0)
      emit({ kind: 'note', text: collectionsText(table) });
    const whole = names.filter((name) => isSameTable(name, table.name));
    sources.push(...whole.map((name) => ({ name, files: [storedRowsFile(table)] })));
    if (whole.length > 0 && hasNoRows(table))
      emit({
        kind: 'warning',
        text: `${versionText(table)} has no rows, so its only column is key`,
      });
    const own = collections.filter((one) => one.table === table).map(({ name }) => name);
    if (own.length > 0) return { ...table, read: { ...table.definition!, names: own } };
    if (whole.length > 0) return table;
    if (request.skipsUnusedTables) return [];
    const name = oneLine(table.name);
    throw invalidOptions(
      `${givenAt(at)}: the query reads no such table`,
      `Write FROM "${name}", or FROM "${name}.COLLECTION" if a file has the name of the collection. It reads ${names.join(', ')}.`,
    );
  });
  return { sources, tableWork: tableWork(used) };
}
