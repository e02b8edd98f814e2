/**
 * Compares the reader's files with the tables of a staged query.
 *
 * Copies are assigned to tables as in `query-input.ts`: by name first, and then by content.
 */
import { mark } from '../../../../../protocol/assert.ts';
import { joinBytes, sameBytes } from '../../../../../protocol/bytes.ts';
import { blobCid } from '../../../../../protocol/merkle/blob.ts';
import { listRoot } from '../../../../../protocol/merkle/list.ts';
import { itemBytesMax, itemCountMax } from '../../../../../protocol/params.ts';
import { SqlError } from '../../../../base/sql-error.ts';
import { fewNotes, type InputFile, pathsOf } from '../../../../program/input.ts';
import { pickVersions } from '../../../../sql/features.ts';
import { readTable } from '../../../../sql/job.ts';
import { describeTable } from '../../../../sql/linked-tables.ts';
import { namedBelow } from '../../../../sql/match-files.ts';
import { parseQuery } from '../../../../sql/planner/parse.ts';
import { scanSegments } from '../../../../sql/planner/stages/stage.ts';
import type { ScannedInput } from '../../../../sql/stages/check.ts';
import { fillerItem } from '../../../../sql/stages/exchange.ts';
import type { SqlTable } from '../../../../sql/table.ts';
import type { VersionedQuery } from '../../../../sql/versions.ts';
import { type CopyComparison, notCompared } from '../../../verify/evidence.ts';
import { isUnreadable, mismatch, neededRows } from '../../../verify/input.ts';
import type { SavedResult } from '../../../verify/request.ts';
import { findSaved, type SavedCopy } from '../../../verify/saved-result.ts';
import { namedPaths } from '../../../verify/text.ts';
import {
  dataAmong,
  groupsOf,
  mayBePart,
  type NamedCopy,
  namedCopy,
  needed,
  type QueryCopies,
} from './query-input.ts';
import type { StagedQuery } from './staged-audit.ts';

export type ComparedTables = {
  /** In the order of the query's tables. */
  readonly comparisons: readonly CopyComparison[];
  /** The reader's files that are not a table of the query. */
  readonly unused: readonly InputFile[];
  readonly fromPrevious: readonly string[];
  /** How the matching files were read, such as lines that were skipped. */
  readonly notes: ReadonlyMap<string, readonly string[]>;
};

/** @see spec/protocol/stages.md I16 */
export async function compareStagedTables(
  staged: StagedQuery,
  copies: Pick<QueryCopies, 'files' | 'tables'>,
  previous: readonly SavedResult[],
  signal: AbortSignal,
): Promise<ComparedTables> {
  mark('I16');
  const { options, tables, scans } = staged;
  const request = { query: parseQuery(staged.query, staged), ...pickVersions(staged), options };
  const { compare, notes } = tableComparer(staged, request, signal);
  const results = new Map<string, SavedCopy>();
  for (const table of tables.filter(({ name }) => scans.has(name))) {
    const isSame = async (copy: SavedCopy) => (await compare(table, copy)).status === 'same';
    const found = await findSaved(previous, table.name, isSame);
    if (found !== null) results.set(table.name, found);
  }
  const files = dataAmong(copies.files, request);
  const named = tables.map(({ name }) => namedCopy(name, { ...copies, files, results }));
  const claimed = new Set(
    named.flatMap((copy) => (copy.label === null ? copy.files : [])).map(({ path }) => path),
  );
  const unnamed = files.filter(({ path }) => !claimed.has(path));
  const used = new Set<InputFile>();
  const comparisons: CopyComparison[] = [];
  for (const [at, table] of tables.entries()) {
    const own = named[at]!;
    const missing = scans.has(table.name) ? needed(table.name) : notCompared;
    comparisons.push(own.files.length > 0 ? await compare(table, own) : missing);
  }
  const tryFiles = async (at: number, some: readonly InputFile[]): Promise<void> => {
    if (comparisons[at]!.status === 'same' || named[at]!.label !== null || some.length === 0)
      return;
    const comparison = await compare(tables[at]!, { files: some, label: null });
    if (comparison.status === 'same' || tables.length === 1) comparisons[at] = comparison;
    if (comparison.status === 'same') for (const file of some) used.add(file);
  };
  const unused = (): readonly InputFile[] => unnamed.filter((file) => !used.has(file));
  // Two tables may have the same content, so the files that another table took come last.
  for (const at of tables.keys())
    if (named[at]!.files.length === 0)
      for (const group of [...groupsOf(unused()), ...groupsOf([...used])])
        await tryFiles(at, group);
  // A table of several files, which the reader listed one by one.
  for (const at of tables.keys()) await tryFiles(at, [...named[at]!.files, ...unused()]);
  return { comparisons, unused: unused(), fromPrevious: [...results.keys()], notes };
}

type HashedTable = {
  readonly header: Omit<SqlTable, 'name'>;
  readonly cids: readonly Uint8Array[];
  readonly notes: readonly string[];
};

/** Reads each set of files once, however many tables it is compared with. */
function tableComparer(staged: StagedQuery, request: VersionedQuery, signal: AbortSignal) {
  const hashed = new Map<string, Promise<HashedTable>>();
  const notes = new Map<string, readonly string[]>();
  const compare = async (
    table: SqlTable,
    { files: given, label }: NamedCopy,
  ): Promise<CopyComparison> => {
    const files = namedBelow(table.name, given);
    const key = JSON.stringify([label, files.map(({ path, name }) => [path, name])]);
    if (!hashed.has(key)) hashed.set(key, hashTable(files, staged, request, signal));
    const paths = namedPaths(files);
    const copy = label ?? paths.join(', ');
    const isSingle = paths.length === 1 && !mayBePart(table.name, files);
    const other = (what: string): CopyComparison =>
      mismatch(copy, isSingle, `${copy} does not have the ${what} of the table ${table.name}`);
    try {
      const own = await hashed.get(key)!;
      const scans = staged.scans.get(table.name);
      if (scans !== undefined && !isScanned(own.cids, scans)) return other('rows');
      if (describeTable({ name: table.name, ...own.header }) !== describeTable(table))
        return other('column names and types');
      notes.set(table.name, own.notes);
      return { status: 'same', copy };
    } catch (error) {
      if (isUnreadable(error)) return mismatch(copy, isSingle, error.message);
      const rowsNeeded = neededRows(error);
      if (rowsNeeded === null) throw error;
      return rowsNeeded;
    }
  };
  return { compare, notes };
}

async function hashTable(
  files: readonly InputFile[],
  { rowOrder, scans, tables }: StagedQuery,
  request: VersionedQuery,
  signal: AbortSignal,
): Promise<HashedTable> {
  const scanned = [...scans.values()].flat().reduce((sum, { items }) => sum + items, 0);
  const itemsMax = scans.size < tables.length ? itemCountMax : scanned;
  const cids: Uint8Array[] = [];
  const items: Uint8Array[] = [];
  let bytes = 0;
  const { reader, notes } = await readTable(request, files, { signal }, async (item) => {
    if (rowOrder === 'file') {
      items.push(item);
      bytes += item.length;
    } else cids.push(blobCid(item));
    // This also ends an endless input.
    if (bytes > itemBytesMax || cids.length > itemsMax)
      throw new SqlError(
        'SQL_TABLE',
        `${pathsOf(files)} has more rows than any table of the query`,
      );
  });
  if (items.length > 0) cids.push(blobCid(joinBytes(items)));
  return { header: reader.table(), cids, notes: fewNotes(notes) };
}

/** Whether each job had exactly its segment of the items, followed only by fillers. */
function isScanned(cids: readonly Uint8Array[], scans: readonly ScannedInput[]): boolean {
  const filler = blobCid(fillerItem);
  const segments = scanSegments(Math.max(cids.length, 1));
  return (
    segments.length === scans.length &&
    scans.every(({ root, items }, at) => {
      const { first, count } = segments[at]!;
      const own = cids.slice(first, first + count);
      const padded = Array.from({ length: items }, (_, index) => own[index] ?? filler);
      return own.length <= items && sameBytes(listRoot(padded), root);
    })
  );
}
