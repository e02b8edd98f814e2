/**
 * Compares the reader's files with the tables of a staged query.
 *
 * Copies are assigned to tables as in `query-input.ts`: by name first, and then by content.
 */
import { sha256 } from '@noble/hashes/sha2.js';
import { mark } from '../../../protocol/assert.ts';
import { hex, joinBytes } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { itemBytesMax, itemCountMax } from '../../../protocol/params.ts';
import { SqlError } from '../../base/sql-error.ts';
import { surveyText } from '../../engines/reader/kernel.ts';
import { pickVersions } from '../../engines/sql/features.ts';
import { readingLine, readTable, type SqlSource } from '../../engines/sql/job.ts';
import { describeTable } from '../../engines/sql/linked-tables.ts';
import { namedBelow } from '../../engines/sql/match-files.ts';
import { lowerQuery } from '../../engines/sql/planner/lower.ts';
import { parseQuery } from '../../engines/sql/planner/parse.ts';
import { hasItems } from '../../engines/sql/stages/check.ts';
import { type SqlTable, tableSheet } from '../../engines/sql/table.ts';
import type { VersionedQuery } from '../../engines/sql/versions.ts';
import { fewNotes, type InputFile, pathsOf } from '../../program/input.ts';
import { type CopyComparison, notCompared } from '../evidence.ts';
import { isUnreadable, mismatch, neededRows } from '../jobs/input.ts';
import { findSaved, type SavedCopy } from '../jobs/saved-result.ts';
import type { SavedResult } from '../request.ts';
import { namedPaths } from '../text.ts';
import {
  candidatesFor,
  dataAmong,
  mayBePart,
  type NamedCopy,
  namedCopy,
  needed,
  type QueryCopies,
} from './query-input.ts';
import { type StagedQuery, scannedItems } from './staged-audit.ts';
import { checkMatches, type MatchedCopy, type TableChecks } from './table-checks.ts';

/** `sha256` is the hash of the rows. It may be absent for the largest table. */
type StagedCopy = MatchedCopy & {
  readonly sha256: string | undefined;
  readonly cids: readonly Uint8Array[];
};

export type ComparedTables = TableChecks & {
  /** By table name. */
  readonly matches: ReadonlyMap<string, StagedCopy>;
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
  const { compare, matches } = tableComparer(staged, request, signal);
  const results = new Map<string, SavedCopy>();
  for (const table of tables.filter(({ name }) => scans.has(name))) {
    const isSame = async (copy: SavedCopy) => (await compare(table, copy)).status === 'same';
    const found = await findSaved(previous, table.name, isSame);
    if (found !== null) results.set(table.name, found);
  }
  const files = dataAmong(copies.files, request);
  const named = tables.map(({ name }) => namedCopy(name, tables, { ...copies, files, results }));
  const claimed = new Set(
    named.flatMap((copy) => (copy.label === null ? copy.files : [])).map(({ path }) => path),
  );
  const unnamed = files.filter(({ path }) => !claimed.has(path));
  const used = new Set<InputFile>();
  const comparisons = tables.map(({ name }) => (scans.has(name) ? needed(name) : notCompared));
  const tryFiles = async (at: number, some: readonly InputFile[]): Promise<void> => {
    if (comparisons[at]!.status === 'same' || named[at]!.label !== null || some.length === 0)
      return;
    const comparison = await compare(tables[at]!, { files: some, label: null });
    if (comparison.status === 'same' || tables.length === 1) comparisons[at] = comparison;
    if (comparison.status === 'same') for (const file of some) used.add(file);
  };
  const unused = (): readonly InputFile[] => unnamed.filter((file) => !used.has(file));
  // As in a single job, the only table is first compared with all files, in the reader's order.
  if (tables.length === 1) await tryFiles(0, files);
  for (const [at, own] of named.entries())
    if (own.files.length > 0 && comparisons[at]!.status !== 'same')
      comparisons[at] = await compare(tables[at]!, own);
  // Two tables may have the same content, so the files that another table took come last.
  for (const at of tables.keys())
    if (named[at]!.files.length === 0)
      for (const group of [unused(), [...used]].flatMap((some) =>
        candidatesFor(tables[at]!, tables, some),
      ))
        await tryFiles(at, group);
  // A table of several files, which the reader listed one by one.
  for (const at of tables.keys()) await tryFiles(at, [...named[at]!.files, ...unused()]);
  // A previous result may have matched a table for which the reader gave another file.
  for (const [at, { name }] of tables.entries())
    if (comparisons[at]!.status !== 'same') matches.delete(name);
  const checked = tables.map((table, at) => ({
    ...table,
    named: named[at]!.files,
    exported: named[at]!.exported,
    match: matches.get(table.name),
  }));
  const lowered = lowerQuery(request.query, tables, options, request);
  const notes = new Map<string, readonly string[]>();
  for (const { match, ...table } of checked)
    if (match !== undefined)
      notes.set(table.name, [
        readingLine(lowered, { ...table, ...match }, match.rowCount),
        ...fewNotes(match.read.notes),
      ]);
  return {
    ...checkMatches(request, checked, staged.rowOrder, files),
    comparisons,
    matches,
    unused: unused(),
    fromPrevious: [...results.keys()],
    notes,
  };
}

/** Reads each set of files once, however many tables it is compared with. */
function tableComparer(staged: StagedQuery, request: VersionedQuery, signal: AbortSignal) {
  const hashed = new Map<string, Promise<StagedCopy>>();
  const matches = new Map<string, StagedCopy>();
  const compare = async (
    table: SqlTable,
    { files: given, label }: NamedCopy,
  ): Promise<CopyComparison> => {
    const files = namedBelow(table.name, given);
    const key = JSON.stringify([
      label,
      tableSheet(table.name),
      files.map(({ path, name }) => [path, name]),
    ]);
    if (!hashed.has(key))
      hashed.set(key, hashTable({ name: table.name, files }, staged, request, signal));
    const paths = namedPaths(files);
    const copy = label ?? paths.join(', ');
    const isSingle = paths.length === 1 && !mayBePart(table.name, files);
    const other = (what: string): CopyComparison =>
      mismatch(copy, isSingle, `${copy} does not have the ${what} of the table ${table.name}`);
    try {
      const own = await hashed.get(key)!;
      const scans = staged.scans.get(table.name);
      if (scans !== undefined && !hasItems(scans, own.cids)) return other('rows');
      if (describeTable({ name: table.name, ...own.read.reader.table() }) !== describeTable(table))
        return other('column names and types');
      matches.set(table.name, own);
      return { status: 'same', copy };
    } catch (error) {
      if (isUnreadable(error)) return mismatch(copy, isSingle, error.message);
      const rowsNeeded = neededRows(error);
      if (rowsNeeded === null) throw error;
      return rowsNeeded;
    }
  };
  return { compare, matches };
}

async function hashTable(
  { name, files }: SqlSource,
  staged: StagedQuery,
  request: VersionedQuery,
  signal: AbortSignal,
): Promise<StagedCopy> {
  const { rowOrder, scans, tables } = staged;
  const counts = tables.map((table) => scannedItems(staged, table)).sort((a, b) => b - a);
  const scanned = counts.reduce((sum, count) => sum + count, 0);
  const itemsMax = scans.size < tables.length ? itemCountMax : scanned;
  const cids: Uint8Array[] = [];
  const items: Uint8Array[] = [];
  let bytes = 0;
  let rowCount = 0;
  const hash = sha256.create();
  // The report has no hash for the largest table, which would take the longest to compute.
  const mayBeJoined = (): boolean => cids.length <= (counts[1] ?? -1);
  const read = await readTable(request, { name, files }, { signal }, async (item) => {
    if (rowOrder === 'file') items.push(item);
    else cids.push(blobCid(item));
    if (mayBeJoined()) hash.update(item);
    bytes += item.length;
    rowCount += surveyText(item).lines;
    // This also ends an endless input.
    if (rowOrder === 'file' ? bytes > itemBytesMax : cids.length > itemsMax)
      throw new SqlError(
        'SQL_TABLE',
        `${pathsOf(files)} has more rows than any table of the query`,
      );
  });
  if (items.length > 0) cids.push(blobCid(joinBytes(items)));
  return {
    files,
    read,
    rowCount,
    bytes,
    cids,
    sha256: mayBeJoined() ? hex(hash.digest()) : undefined,
  };
}
