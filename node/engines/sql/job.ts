/**
 * Builds a single job from a query and its files, with all tables but the largest linked into the program.
 *
 * The *engine* is one program for all queries: SQLite, linked to `programs/runtime/sql/` (`engine.ts`,
 * `link-engine.ts`). A query reaches the engine as the parameters of a job.
 *
 * 1. `load-tables.ts` reads each table once, through `table-reader.ts`.
 * 2. `planner/` plans the query, and `choose-run.ts` decides between one job and stages.
 * 3. This file builds the one job, and `linked-tables.ts` links its small tables. `stages/` runs stages.
 * 4. `result.ts` reads the rendered result, and `format.ts` and `format-parquet.ts` write it.
 *
 * A verifier identifies the engine (`versions.ts`), and recovers the query from the job (`question.ts`).
 */

import { joinBytes, utf8 } from '../../../protocol/bytes.ts';
import { unlessThrown } from '../../../protocol/errors.ts';
import { InputError } from '../../../protocol/input/error.ts';
import { lineEnds } from '../../../protocol/input/text.ts';
import {
  fuelCallMax,
  fuelFoldMax,
  itemBytesMax,
  itemCountMax,
  programBytesMax,
} from '../../../protocol/params.ts';
import { SqlError } from '../../base/sql-error.ts';
import {
  type FileCutter,
  fewNotes,
  type InputFile,
  type InputOf,
  type JobInput,
  memoryFile,
  pathsOf,
  type ReadItem,
} from '../../program/input.ts';
import { nameKey } from '../reader/column-names.ts';
import { acceptAdvice, type LossKind, type LossOptions } from '../reader/losses.ts';
import {
  currentVersions,
  pickVersions,
  plannerFeatures,
  readerFeatures,
  type SqlVersions,
} from './features.ts';
import { withTables } from './linked-tables.ts';
import { sqliteAdvice } from './planner/job-faults.ts';
import type { SqlQuery } from './planner/parse.ts';
import { checkNames, planQuery, type SqlPlan } from './planner/plan.ts';
import type { LinkedTable, SqlTable } from './table.ts';
import type { KeepRows, QueryReading, QueryTableReader } from './table-reader.ts';
import { knownEngine, openReader, type VersionedQuery } from './versions.ts';

/** A table of a query, with all files that were found for it. */
export type SqlSource = {
  readonly name: string;
  readonly files: readonly InputFile[];
};

export type SqlJob = {
  readonly program: Uint8Array;
  /** Reading the input also produces the job's parameters. */
  readonly input: JobInput;
  /** The name of the table that is the input. */
  readonly inputName: string;
  /** Describes how the query runs. It is available once the input has been read. */
  readonly explanation: () => readonly string[];
};

export type ReadTable = { readonly reader: QueryTableReader; readonly notes: readonly string[] };
/** A table whose files have been read to their end. */
export type DescribedTable = SqlTable & { readonly read: ReadTable; readonly rowCount: number };
/** A verifier has the small tables from the program, and does not read them. */
type SmallTable = LinkedTable & { readonly read?: ReadTable; readonly rowCount?: number };

/**
 * Measuring a few items says little about the number of groups in all of them. The engine's merge always
 * terminates, so it gets these maximum limits wherever they cost nothing.
 */
export const sqlFuel = { combine: fuelCallMax, fold: fuelFoldMax, render: fuelCallMax } as const;

/** The item of a table without rows. */
export const noRows = utf8('\\z\n');

/**
 * The largest table becomes the input. The others are read immediately, and linked into the program.
 * @param sources - Those with `data` are data sets.
 * @param obstacle - Why the query does not run in stages, for a user who would expect that. It is named
 *   if one job is too small, would give a wrong result, or would reveal more than the result.
 * @throws SqlError, InputError, ClientError
 */
export async function sqlJob(
  engine: Uint8Array,
  query: SqlQuery,
  named: readonly (SqlSource & { readonly data?: unknown })[],
  { accept, ...given }: QueryReading & LossOptions,
  signal?: AbortSignal,
  obstacle?: string,
  warningsOf: (
    request: VersionedQuery & { readonly tables: readonly SqlTable[] },
  ) => readonly string[] = () => [],
): Promise<SqlJob> {
  const versions = pickVersions(knownEngine(engine) ?? currentVersions);
  const sources: typeof named = withInput(named, versions);
  const { select } = openReader({ query, ...versions, options: given });
  const sizes = sources.map(({ files }) => bytesOf(select(files).files));
  const large = sources[sizes.indexOf(Math.max(...sizes))]!;
  const options: QueryReading =
    large.data !== undefined && readerFeatures(versions).projection
      ? { ...given, allColumns: true }
      : given;
  const request = { query, ...versions, options, accept, obstacle };
  const linked: SmallTable[] = [];
  for (const source of sources.filter((one) => one !== large))
    linked.push(await smallTable(request, source, signal));
  let plan: SqlPlan | null = null;
  const input = sqlInput(request, large, linked, (made, table) => {
    plan = made;
    const tables = [table, ...linked];
    const notes = [...checkTables(made, tables, options), ...warningsOf({ ...request, tables })];
    if (obstacle === undefined) return notes;
    checkSingleJob(made, obstacle, accept);
    return [...notes, ...disclosureWarning(made)];
  });
  return {
    program: withTables(engine, linked),
    input,
    inputName: large.name,
    explanation: () => plan?.explanation ?? [],
  };
}

/** A job needs an input, so a query without a table gets one that it does not read. @throws SqlError SQL_TABLE */
export function withInput(
  sources: readonly SqlSource[],
  versions: SqlVersions,
): readonly SqlSource[] {
  if (sources.length > 0) return sources;
  if (plannerFeatures(versions).reshaping)
    return [{ name: '(no table)', files: [memoryFile('(no table)', utf8('{"a":0}\n'))] }];
  throw new SqlError('SQL_TABLE', "the query reads no table: name a file, as in FROM 'sales.csv'");
}

type SingleJobQuery = VersionedQuery & { readonly obstacle?: string | undefined };

export function tooLargeForOneJob(reason: string, obstacle: string | undefined): SqlError {
  const advice = obstacle === undefined ? '' : `; it can run in stages, but not with ${obstacle}`;
  return new SqlError('SQL_TOO_LARGE', `${reason}${advice}`);
}

/** @param advice - From `LoweredQuery.arbitrary`. */
export function arbitraryRowError(advice: string, finding: string): SqlError {
  return new SqlError('SQL_ARBITRARY_ROW', `${advice}. ${finding}. ${sqliteAdvice}`);
}

/** Refuses the problems that the client otherwise avoids with stages or a trial run. */
function checkSingleJob(plan: SqlPlan, obstacle: string, accept: readonly LossKind[] = []): void {
  const lead = `with ${obstacle}, the query runs as a single job`;
  const restart = 'Earlier receipts do not count for a changed query or dialect';
  if (plan.fault !== null)
    throw new SqlError('SQL_UNSUPPORTED', `${lead}, where ${plan.fault}. ${restart}`);
  if (plan.arbitrary !== undefined)
    throw arbitraryRowError(
      plan.arbitrary,
      `With ${obstacle}, no trial run checks those rows. ${restart}`,
    );
  if (plan.disclosesRows && !accept.includes('disclosure'))
    throw new SqlError(
      'SQL_DISCLOSURE',
      `${lead}, whose receipt would reveal ${plan.disclosure}: run it in stages instead, or, ${acceptAdvice('disclosure')}`,
    );
}

export function disclosureWarning({ disclosure }: SqlPlan): readonly string[] {
  if (disclosure === null) return [];
  return [
    `the query runs as a single job, so its receipt reveals more than the result: ${disclosure}`,
  ];
}

/** A stream counts as the largest. */
function bytesOf(files: readonly InputFile[]): number {
  return files.reduce((sum, { bytes }) => sum + (bytes ?? Number.POSITIVE_INFINITY), 0);
}

export async function readTable(
  request: VersionedQuery,
  { name, files: found }: SqlSource,
  job: Pick<InputOf, 'signal' | 'onRead'>,
  keep: KeepRows,
): Promise<ReadTable> {
  const reader = openReader(request, name);
  const selected = reader.select(found);
  const notes = [...selected.notes];
  for (const file of selected.files) {
    const summary = await reader.cut(file, job, keep);
    reader.add(summary.columns);
    notes.push(...summary.notes);
  }
  return { reader, notes };
}

export async function smallTable(
  request: SingleJobQuery,
  { name, files }: SqlSource,
  signal: AbortSignal | undefined,
): Promise<SmallTable> {
  const items: Uint8Array[] = [];
  let bytes = 0;
  const read = await readTable(request, { name, files }, { signal }, async (item) => {
    bytes += item.length;
    if (bytes <= programBytesMax) return items.push(item);
    const reason = `a single job can read one large table, and others of about 3 MB in all; ${pathsOf(files)} is a second large one`;
    throw tooLargeForOneJob(reason, request.obstacle);
  });
  return { name, ...read.reader.table(), rows: joinBytes(items), read };
}

/** @param check - Receives the plan and the table as it was read, and returns the warnings. */
export function sqlInput(
  request: SingleJobQuery,
  { name, files: found }: SqlSource,
  linked: readonly SmallTable[],
  check: (plan: SqlPlan, input: DescribedTable) => readonly string[] = (plan, input) =>
    checkTables(plan, [input, ...linked], request.options),
): JobInput {
  const { query, options } = request;
  const { files, notes: skipped } = openReader(request).select(found);
  const planFor = ({ table }: QueryTableReader): SqlPlan =>
    planQuery(query, { options, versions: request, input: { name, ...table() }, linked });
  const whyWhole = (names: readonly string[]): string | null =>
    checkNames(
      query,
      [{ name, columns: names.map((one) => ({ name: one, type: 'text' })) }, ...linked],
      request,
    ) ?? (options.oneItem ? 'it runs on one item' : null);
  const checkSplit = (why: string | null): void => {
    if (why === null) return;
    const reason = `the query cannot be split (${why}), and ${pathsOf(files)} has more than the ${itemBytesMax / 2 ** 20} MiB of rows that can run whole`;
    throw tooLargeForOneJob(reason, request.obstacle);
  };
  // Later rows may add the missing column, so only the final plan decides.
  const whyWholeSoFar = (names: readonly string[]): string | null =>
    unlessThrown(SqlError, () => whyWhole(names));
  const concluded = (plan: SqlPlan, table: ReadTable, rows: number) => {
    const input = { name, ...table.reader.table(), read: table, rowCount: rows };
    const notes = check(plan, input);
    const reading = readingLine(plan, input, rows);
    return { parameters: plan.parameters, notes, reading, isReformed: true };
  };
  const read: JobInput['read'] = async (job, keep) => {
    // Whether the query is split depends on the columns, so buffer the items while they still fit in
    // one.
    const held: ReadItem[] = [];
    const release = async (): Promise<void> => {
      for (const item of held.splice(0))
        if ((await keep(item)) === false)
          throw new SqlError(
            'SQL_TABLE',
            `${pathsOf(files)} has more rows than the table of the job`,
          );
    };
    let count = 0;
    let start = 0;
    let rows = 0;
    let isSplit = false;
    const table = await readTable(
      request,
      { name, files: found },
      job,
      async (bytes, names, mayGrow) => {
        // Plan early, so that a misspelled column is reported before gigabytes are read.
        if (count === 0 && files.length === 1 && !mayGrow) isSplit = whyWhole(names) === null;
        if (++count > itemCountMax)
          throw new InputError({ code: 'INPUT_TOO_MANY_ITEMS', itemCountMax });
        held.push({ bytes, line: rows + 1, start });
        start += bytes.length;
        rows += lineEnds(bytes);
        if (!isSplit && start > itemBytesMax) {
          checkSplit(whyWholeSoFar(names));
          isSplit = true;
        }
        if (isSplit) await release();
      },
    );
    const plan = planFor(table.reader);
    if (isSplit) checkSplit(plan.whyWhole);
    const summary = concluded(plan, table, rows);
    if (count === 0) await keep({ bytes: noRows, line: 1, start: 0 });
    else if (plan.whyWhole === null) await release();
    else await keep({ bytes: joinBytes(held.map(({ bytes }) => bytes)), line: 1, start: 0 });
    return { ...summary, bytes: start };
  };
  const cutter = (job: InputOf): FileCutter<TableSummary> => {
    const reader = openReader(request, name);
    const notes = [...skipped];
    let rows = 0;
    return {
      form: reader.form,
      isNumbered: false,
      context: reader.context,
      cut: async (file, keep) => {
        let count = 0;
        const summary = await reader.cut(file, job, async (bytes, names, mayGrow) => {
          // As above, report a misspelled column early.
          if (count === 0 && files.length === 1 && !mayGrow) whyWhole(names);
          await keep(bytes, count + 1);
          count += lineEnds(bytes);
        });
        return { ...summary, rows: count };
      },
      take: (_, summary) => {
        reader.add(summary.columns);
        notes.push(...summary.notes);
        rows += summary.rows;
      },
      finish: () => {
        const plan = planFor(reader);
        if (rows === 0 || plan.whyWhole !== null) return null;
        return concluded(plan, { reader, notes }, rows);
      },
    };
  };
  return { files, read, cutter };
}

export type TableSummary = {
  readonly columns: unknown;
  readonly notes: readonly string[];
  readonly rows: number;
};

/** Maximum number of columns that a note lists. */
const namedCountMax = 12;

type PlannedUses = Pick<SqlPlan, 'uses' | 'warnings'>;

/** One line with the number of rows of a table, and the columns that the query reads. */
export function readingLine(
  plan: PlannedUses,
  table: SqlTable & { readonly read: ReadTable },
  rows: number,
): string {
  const rest = table.read.reader.isPartial?.() ? '; other columns are not read' : '';
  const line = `${table.name}: ${rows} ${rows === 1 ? 'row' : 'rows'}${usedColumns(plan, table)}${rest}`;
  return line.replaceAll('\n', '\\n');
}

function usedColumns({ uses }: PlannedUses, { name: table, columns }: SqlTable): string {
  const used = columns.filter(({ name }) =>
    uses.some((one) => one.table === table && one.column === name),
  );
  const named = used.slice(0, namedCountMax).map(({ name, type }) => `${name} ${type}`);
  return used.length === 0
    ? ''
    : `; ${named.join(', ')}${used.length > namedCountMax ? ', …' : ''}`;
}

/** @returns The warnings about the tables and the query. @throws SqlError */
export function checkTables(
  { uses, warnings }: PlannedUses,
  tables: readonly Omit<SmallTable, 'rows'>[],
  options: QueryReading,
): readonly string[] {
  const notes = tables.flatMap(({ read }) => fewNotes(read?.notes ?? []));
  return [...notes, ...checkColumns(uses, tables, options), ...warnings];
}

/** Submitters and verifiers both run this. @returns The warnings about the columns. @throws SqlError */
export function checkColumns(
  uses: SqlPlan['uses'],
  tables: readonly Omit<SmallTable, 'rows'>[],
  { types = {}, dateFormat = {} }: QueryReading,
): readonly string[] {
  const known = new Set(tables.flatMap(({ columns }) => columns.map(({ name }) => nameKey(name))));
  const formats = typeof dateFormat === 'string' ? {} : dateFormat;
  for (const [what, byColumn] of [
    ['type', types],
    ['date format', formats],
  ] as const) {
    const unknown = Object.keys(byColumn).find((name) => !known.has(nameKey(name)));
    if (unknown !== undefined)
      throw new SqlError(
        'SQL_TABLE',
        `a ${what} is given for ${JSON.stringify(unknown)}, but no table has that column`,
      );
  }
  return tables.flatMap(
    ({ name, read, rowCount = 0 }) =>
      read?.reader.check(
        uses.filter(({ table }) => table === name),
        rowCount,
      ) ?? [],
  );
}
