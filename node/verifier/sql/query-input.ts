/**
 * Compares the reader's files with the tables of a query, table by table.
 *
 * A table of the network is the one of its name in the side file. Files that have the name of a table are
 * that table, whatever they contain. The remaining files are told apart by their content, and
 * `table-checks.ts` decides whether their names allow that.
 */

import { sameBytes } from '../../../protocol/bytes.ts';
import { lineEnds } from '../../../protocol/input/text.ts';
import { pickVersions } from '../../engines/sql/features.ts';
import { smallTable, sqlInput } from '../../engines/sql/job.ts';
import { describeTable } from '../../engines/sql/linked-tables.ts';
import { namedBelow, ownFiles, rootOf, tablesLike } from '../../engines/sql/match-files.ts';
import { parseQuery } from '../../engines/sql/planner/parse.ts';
import type { SqlQuestion } from '../../engines/sql/question.ts';
import { type LinkedTable, type SqlTable, tablePath } from '../../engines/sql/table.ts';
import { knownOptions, openReader, type VersionedQuery } from '../../engines/sql/versions.ts';
import { fewNotes, type InputFile, type JobInput, pathsOf } from '../../program/input.ts';
import { type CopyComparison, notCompared } from '../evidence.ts';
import {
  type ClaimedWork,
  type ComparedInput,
  compareInput,
  isUnreadable,
  mismatch,
  neededRows,
} from '../jobs/input.ts';
import type { InputComparison, InputCopies } from '../jobs/job-copies.ts';
import { findSaved, type SavedCopy } from '../jobs/saved-result.ts';
import type { SavedResult } from '../request.ts';
import { rowsFile } from '../tables/input.ts';
import { type NetworkTable, tableOfCollection } from '../tables/table-input.ts';
import { namedPaths } from '../text.ts';
import { checkMatches, type MatchedCopy, type TableChecks } from './table-checks.ts';

export type QueryCopies = InputCopies & {
  /** By table: the previous result of a chain. It stands in for a file that the reader did not give. */
  readonly results: ReadonlyMap<string, SavedCopy>;
};

export type ComparedQuery = InputComparison & {
  readonly columns: CopyComparison;
  /** In the order of the query's linked tables. */
  readonly linked: readonly CopyComparison[];
  readonly checks?: TableChecks;
};

/** One table of the query, and the copy that its name selects. */
export type NamedCopy = Pick<NetworkTable, 'exported'> & {
  readonly files: readonly InputFile[];
  readonly label: string | null;
};

export function namedCopy(
  name: string,
  queried: readonly { readonly name: string }[],
  { files, tables, results }: Omit<QueryCopies, 'name'>,
): NamedCopy {
  const table = tables.find((one) => one.name.toLowerCase() === name.toLowerCase());
  if (table !== undefined)
    return { files: [rowsFile(table)], label: table.label, exported: table.exported };
  const collection = tableOfCollection(name, tables)?.collections.get(name);
  if (collection !== undefined) return { files: [collection.file], label: collection.label };
  const named = { files: ownFiles(name, queried, files), label: null };
  return named.files.length > 0 ? named : (results.get(name) ?? named);
}

/** Finds the tables of a query that are the result of an earlier query. */
export async function tablesFromResult(
  question: SqlQuestion,
  saved: readonly SavedResult[],
  work: ClaimedWork,
): Promise<QueryCopies['results']> {
  const results = new Map<string, SavedCopy>();
  for (const [at, { name }] of [question.input, ...question.linked].entries()) {
    const found = await findSaved(saved, name, async (copy) => {
      const alone = { name: '', files: [], tables: [], results: new Map([[name, copy]]) };
      const { input, linked } = await compareQuery(question, alone, work);
      return [input, ...linked][at]?.status === 'same';
    });
    if (found !== null) results.set(name, found);
  }
  return results;
}

export async function compareQuery(
  question: SqlQuestion,
  copies: QueryCopies,
  work: ClaimedWork,
): Promise<ComparedQuery> {
  const options = knownOptions(question.options, question);
  if (question.query === null || options === null) {
    const refusal = 'the job does not match the plan that this version produces for its query';
    return { input: notCompared, columns: notCompared, linked: [], copy: { refusal } };
  }
  const request = {
    query: parseQuery(question.query, question),
    ...pickVersions(question),
    options,
  };
  const given = dataAmong(copies.files, request);
  const all = [question.input, ...question.linked];
  const named = all.map(({ name }) => namedCopy(name, all, { ...copies, files: given }));
  const claimed = new Set(
    named.flatMap(({ files, label }) => (label === null ? files : [])).map(({ path }) => path),
  );
  let rest = given.filter(({ path }) => !claimed.has(path));
  const linked: CopyComparison[] = [];
  const notes: string[] = [];
  const matches: (MatchedCopy | undefined)[] = [];
  for (const [at, table] of question.linked.entries()) {
    const own = named[at + 1]!;
    const isShared = named.some(
      (other, index) =>
        tablePath(all[index]!.name) !== tablePath(table.name) &&
        other.files.includes(own.files[0]!),
    );
    const others = candidatesFor(table, all, rest);
    const found = await compareLinked(table, { ...own, isShared, others }, request, work.signal);
    rest = rest.filter((file) => !found.files.includes(file));
    matches[at + 1] = found.match;
    linked.push(found.comparison);
    notes.push(`the table ${table.name} is ${pathsOf(found.files)}`);
  }

  const main = named[0]!;
  const readAs = (files: readonly InputFile[]): Promise<ComparedInput> => {
    const table = { name: question.input.name, files: namedBelow(question.input.name, files) };
    let own: Pick<MatchedCopy, 'read' | 'rowCount'>;
    // The columns are checked below, so that a refused query is not reported as a different file.
    const source = sqlInput(request, table, question.linked, (plan, { read, rowCount }) => {
      own = { read, rowCount };
      return [...fewNotes(read.notes), ...plan.warnings];
    });
    const read: JobInput['read'] = async (job, keep) => {
      const summary = await source.read(job, keep);
      matches[0] = { ...own, files, bytes: summary.bytes };
      return summary;
    };
    const paths = namedPaths(files);
    const name = main.label ?? (files.length === given.length ? copies.name : paths.join(', '));
    return compareInput(
      {
        name,
        source: { ...source, read },
        isSingle: paths.length === 1 && !mayBePart(table.name, files),
      },
      work,
    );
  };
  const everything = question.linked.length === 0 ? given : [...main.files, ...rest];
  let files = main.label === null ? everything : main.files;
  let input: ComparedInput =
    files.length === 0
      ? { comparison: needed(question.input.name), copy: undefined, parameters: null }
      : await readAs(files);
  // An unrelated file must not make the right one look wrong. A stream cannot be read again.
  const canRetry = main.files.length > 0 && main.files.every(({ bytes }) => bytes !== null);
  if (input.comparison.status !== 'same' && main.files.length < files.length && canRetry) {
    const alone = await readAs(main.files);
    if (alone.comparison.status === 'same') {
      input = alone;
      files = main.files;
    }
  }
  const unused = rest.filter((file) => !files.includes(file));
  const { copy, ...tables } = conclusion(input, linked, unused, work);
  if (tables.input.status !== 'same') matches[0] = undefined;
  const checked = all.map((table, at) => ({
    ...table,
    named: named[at]!.files,
    exported: named[at]!.exported,
    match: matches[at],
  }));
  const checks = checkMatches(request, checked, null, given);
  if (copy === undefined || 'refusal' in copy) return { ...tables, checks, copy };
  // The first note describes the input table.
  const matched = notes.filter((_, at) => linked[at]!.status === 'same');
  const allNotes = [...(copy.notes ?? []).toSpliced(1, 0, ...matched), ...(checks.warnings ?? [])];
  return { ...tables, checks, copy: { ...copy, notes: allNotes } };
}

/** One file of a pattern or folder may be right, and only lack the others. */
export function mayBePart(table: string, files: readonly InputFile[]): boolean {
  return /[*]|[/\\]$/.test(tablePath(table)) && files.every(({ isFound }) => isFound !== true);
}

/** Leaves out what the reader skips in each folder. A folder that it refuses is reported when it is read. */
export function dataAmong(
  files: readonly InputFile[],
  request: VersionedQuery,
): readonly InputFile[] {
  const { select } = openReader(request);
  const kept = new Set(
    foldersOf(files).flatMap((folder) => {
      try {
        return select(folder).files;
      } catch (error) {
        if (isUnreadable(error)) return folder;
        throw error;
      }
    }),
  );
  return files.filter((file) => kept.has(file));
}

function foldersOf(files: readonly InputFile[]): InputFile[][] {
  return [...new Set(files.map(rootOf))].map((root) =>
    files.filter((file) => rootOf(file) === root),
  );
}

export function needed(table: string): CopyComparison {
  const reason = `your copy of the table ${table} is still needed`;
  return { status: 'needed', code: 'AUDIT_INPUT_NEEDED', reason };
}

function conclusion(
  { comparison, copy, parameters }: ComparedInput,
  linked: readonly CopyComparison[],
  unused: readonly InputFile[],
  work: ClaimedWork,
): ComparedQuery {
  let input = comparison;
  let columns = comparison.status === 'same' ? comparison : notCompared;
  // The rows do not include the header, but the parameters do.
  if (comparison.status === 'same' && !sameBytes(parameters!, work.parameters)) {
    const reason = `the column names or types of ${comparison.copy} differ from those of the job's table`;
    input = columns = mismatch(comparison.copy, true, reason);
  }
  const result = { input, columns, linked };
  const wrong = [columns, ...linked].find(
    (one) => one.status === 'different' || one.status === 'unmatched',
  );
  if (wrong !== undefined) return { ...result, copy: { refusal: wrong.reason } };
  if (input.status !== 'same') return { ...result, copy };
  if (unused.length > 0)
    return { ...result, copy: { refusal: `${pathsOf(unused)} is not a table of the job` } };
  if (linked.some(({ status }) => status !== 'same')) return { ...result, copy: undefined };
  return { ...result, copy };
}

type LinkedCandidates = NamedCopy & {
  /** Whether the name of another table selects the same files. */
  readonly isShared: boolean;
  /** The files and folders that no name selects. */
  readonly others: readonly (readonly InputFile[])[];
};

async function compareLinked(
  table: LinkedTable,
  { files: named, label, isShared, others }: LinkedCandidates,
  request: VersionedQuery,
  signal: AbortSignal | undefined,
): Promise<{
  readonly comparison: CopyComparison;
  readonly files: readonly InputFile[];
  readonly match?: MatchedCopy;
}> {
  const isNamed = named.length > 0 && !isShared;
  const candidates = isNamed ? [named] : [named, ...others].filter(({ length }) => length > 0);
  const nameOf = (files: readonly InputFile[]): string => label ?? namedPaths(files).join(', ');
  for (const files of candidates)
    try {
      // A path in the query decides which folders become columns.
      const placed = /[*/\\]/.test(table.name) ? namedBelow(table.name, files) : files;
      const own = await smallTable(request, { name: table.name, files: placed }, signal);
      const hasColumns = describeTable(own) === describeTable(table);
      if (!hasColumns || !sameBytes(own.rows, table.rows)) continue;
      const match = {
        files,
        read: own.read!,
        rowCount: lineEnds(own.rows),
        bytes: own.rows.length,
      };
      return { comparison: { status: 'same', copy: nameOf(files) }, files, match };
    } catch (error) {
      const comparison = neededRows(error);
      if (comparison !== null) return { comparison, files };
      if (!isUnreadable(error)) throw error;
    }
  if (!isNamed) return { comparison: needed(table.name), files: [] };
  const reason = `${nameOf(named)} differs from the job's table ${table.name}`;
  return {
    comparison: mismatch(nameOf(named), namedPaths(named).length === 1, reason),
    files: named,
  };
}

/**
 * Files that were named singly, and whole folders: a table never takes one file out of a folder. Two
 * tables may have the same content, so names like this table's come first, and those like another's last.
 */
export function candidatesFor(
  table: SqlTable,
  tables: readonly SqlTable[],
  files: readonly InputFile[],
): (readonly InputFile[])[] {
  const rank = (group: readonly InputFile[]): number => {
    const alike = namedPaths(group).flatMap((path) => tablesLike(path, tables));
    return alike.some((one) => one !== table) ? 1 : -alike.length;
  };
  return [
    ...files.filter(({ isFound }) => isFound !== true).map((file) => [file]),
    ...foldersOf(files),
  ].sort((a, b) => rank(a) - rank(b));
}
