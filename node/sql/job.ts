/** Builds a job from a query and its files. */

import { joinBytes, utf8 } from '../../protocol/bytes.ts';
import { InputError } from '../../protocol/input/error.ts';
import { lineEnds } from '../../protocol/input/text.ts';
import {
  fuelCallMax,
  fuelFoldMax,
  itemBytesMax,
  itemCountMax,
  programBytesMax,
} from '../../protocol/params.ts';
import {
  type FileCutter,
  fewNotes,
  type InputFile,
  type InputOf,
  type JobInput,
  pathsOf,
  type ReadItem,
} from '../program/input.ts';
import { SqlError } from '../reader/error.ts';
import { Columns, checkColumn, type SavedColumns } from './legacy/columns.ts';
import {
  type ReadTable,
  readTable,
  readTableFile,
  type TableOptions,
} from './legacy/read-table.ts';
import { withTables } from './linked-tables.ts';
import type { SqlQuery } from './parse.ts';
import { planQuery, type SqlPlan } from './plan.ts';
import { type LinkedTable, sqlTypes } from './table.ts';

/** A table of a query, with its files. */
export type SqlSource = { readonly name: string; readonly files: readonly InputFile[] };

export type SqlJob = {
  readonly program: Uint8Array;
  /** Reading the input also produces the job's parameters. */
  readonly input: JobInput;
  /** Describes how the query runs. It is available once the input has been read. */
  readonly explanation: () => readonly string[];
};

type SmallTable = LinkedTable & Partial<{ readonly read: ReadTable }>;

/**
 * Measuring a few items says little about the number of groups in all of them. The engine's merge always
 * terminates, so it gets these maximum limits wherever they cost nothing.
 */
export const sqlFuel = { combine: fuelCallMax, fold: fuelFoldMax, render: fuelCallMax } as const;

/** The item of a table without rows. */
const noRows = utf8('\\z\n');

/**
 * The largest table becomes the input. The others are read immediately, and linked into the program.
 * @throws SqlError, InputError, ClientError
 */
export async function sqlJob(
  engine: Uint8Array,
  query: SqlQuery,
  sources: readonly SqlSource[],
  options: TableOptions,
  signal?: AbortSignal,
): Promise<SqlJob> {
  if (sources.length === 0)
    throw new SqlError(
      'SQL_TABLE',
      "the query reads no table: name a file, as in FROM 'sales.csv'",
    );
  const large = sources.reduce((most, one) =>
    bytesOf(one.files) > bytesOf(most.files) ? one : most,
  );
  const linked: SmallTable[] = [];
  for (const { name, files } of sources.filter((one) => one !== large))
    linked.push(await smallTable({ name, files }, options, signal));
  let plan: SqlPlan | null = null;
  const input = sqlInput(query, large, linked, options, (made) => {
    plan = made;
  });
  return { program: withTables(engine, linked), input, explanation: () => plan?.explanation ?? [] };
}

/** A stream counts as the largest. */
function bytesOf(files: readonly InputFile[]): number {
  return files.reduce((sum, { bytes }) => sum + (bytes ?? Number.POSITIVE_INFINITY), 0);
}

export async function smallTable(
  { name, files }: SqlSource,
  options: TableOptions,
  signal: AbortSignal | undefined,
): Promise<SmallTable> {
  const items: Uint8Array[] = [];
  let bytes = 0;
  const read = await readTable(files, options, { signal }, async (item) => {
    bytes += item.length;
    if (bytes <= programBytesMax) return items.push(item);
    const reason = `a query can read one large table, and others of about 3 MB in all; ${pathsOf(files)} is a second large one`;
    throw new SqlError('SQL_TOO_LARGE', reason);
  });
  return { name, columns: read.columns.typed(), rows: joinBytes(items), read };
}

export function sqlInput(
  query: SqlQuery,
  { name, files }: SqlSource,
  linked: readonly SmallTable[],
  options: TableOptions,
  planned: (plan: SqlPlan) => void = () => {},
): JobInput {
  const planFor = (columns: Columns): SqlPlan =>
    planQuery(query, { input: { name, columns: columns.typed() }, linked, options });
  const checkSplit = (whyWhole: string | null): void => {
    if (whyWhole === null) return;
    const reason = `the query cannot be split (${whyWhole}), and ${pathsOf(files)} has more than the ${itemBytesMax / 2 ** 20} MiB of rows that can run whole`;
    throw new SqlError('SQL_TOO_LARGE', reason);
  };
  const whyWholeSoFar = (columns: Columns): string | null => {
    try {
      return planFor(columns).whyWhole;
    } catch (error) {
      // Later rows may add the missing column, so only the final plan decides.
      if (error instanceof SqlError) return null;
      throw error;
    }
  };
  const concluded = (plan: SqlPlan, table: ReadTable, rows: number) => {
    const notes = checkTables(plan, [{ name, read: table }, ...linked], options);
    planned(plan);
    const reading = `${name}: ${rows} ${rows === 1 ? 'row' : 'rows'}${usedColumns(plan, name, table.columns)}`;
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
    const table = await readTable(files, options, job, async (bytes, columns) => {
      // Plan early, so that a misspelled column is reported before gigabytes are read.
      if (count === 0 && files.length === 1 && !columns.mayGrow)
        isSplit = planFor(columns).whyWhole === null;
      if (++count > itemCountMax)
        throw new InputError({ code: 'INPUT_TOO_MANY_ITEMS', itemCountMax });
      held.push({ bytes, line: rows + 1, start });
      start += bytes.length;
      rows += lineEnds(bytes);
      if (!isSplit && start > itemBytesMax) {
        checkSplit(whyWholeSoFar(columns));
        isSplit = true;
      }
      if (isSplit) await release();
    });
    const plan = planFor(table.columns);
    if (isSplit) checkSplit(plan.whyWhole);
    const summary = concluded(plan, table, rows);
    if (count === 0) await keep({ bytes: noRows, line: 1, start: 0 });
    else if (plan.whyWhole === null) await release();
    else await keep({ bytes: joinBytes(held.map(({ bytes }) => bytes)), line: 1, start: 0 });
    return { ...summary, bytes: start };
  };
  const cutter = (job: InputOf): FileCutter<TableSummary> => {
    const columns = new Columns(options.types ?? {});
    const notes: string[] = [];
    let rows = 0;
    return {
      form: ['sql', options],
      isNumbered: false,
      context: () => JSON.stringify(columns.layout()),
      cut: async (file, keep) => {
        const own = new Columns(options.types ?? {});
        own.add(columns.layout());
        let count = 0;
        const fileNotes = await readTableFile(file, own, options, job, async (bytes) => {
          // As above, report a misspelled column early.
          if (count === 0 && files.length === 1 && !own.mayGrow) planFor(own);
          await keep(bytes, count + 1);
          count += lineEnds(bytes);
        });
        return { columns: own.saved(), notes: fileNotes, rows: count };
      },
      take: (_, summary) => {
        columns.add(summary.columns);
        notes.push(...summary.notes);
        rows += summary.rows;
      },
      finish: () => {
        const plan = planFor(columns);
        if (rows === 0 || plan.whyWhole !== null) return null;
        return concluded(plan, { columns, notes: fewNotes(notes) }, rows);
      },
    };
  };
  return { files, read, cutter };
}

type TableSummary = {
  readonly columns: SavedColumns;
  readonly notes: readonly string[];
  readonly rows: number;
};

/** Maximum number of columns that a note lists. */
const namedCountMax = 12;

function usedColumns({ uses }: SqlPlan, table: string, columns: Columns): string {
  const used = columns.all.filter(({ name }) =>
    uses.some((one) => one.table === table && one.column === name),
  );
  const named = used.slice(0, namedCountMax).map(({ name, type }) => `${name} ${type}`);
  return used.length === 0
    ? ''
    : `; ${named.join(', ')}${used.length > namedCountMax ? ', …' : ''}`;
}

/** @returns The warnings about the tables. @throws SqlError */
function checkTables(
  { uses }: SqlPlan,
  tables: readonly Pick<SmallTable, 'name' | 'read'>[],
  { types = {} }: TableOptions,
): readonly string[] {
  const unknown = Object.keys(types).find((name) =>
    tables.every(({ read }) => read?.columns.has(name) === false),
  );
  if (unknown !== undefined)
    throw new SqlError(
      'SQL_TABLE',
      `a type is given for ${JSON.stringify(unknown)}, but no table has that column`,
    );
  const warnings = uses.flatMap(({ table, column, use }) => {
    const tally = tables
      .find(({ name }) => name === table)
      ?.read?.columns.all.find(({ name }) => name === column);
    return (tally && checkColumn(tally, use)) ?? [];
  });
  return [...tables.flatMap(({ read }) => read?.notes ?? []), ...warnings];
}

/**
 * Validates the options in untrusted parameters. Returns null unless a user could have specified them.
 */
export function knownOptions(given: unknown): TableOptions | null {
  if (typeof given !== 'object' || given === null) return null;
  const { types = {}, headerLine = 0, decimal = '.', ...rest } = given as TableOptions;
  const isKnown =
    Object.keys(rest).length === 0 &&
    Object.values(types ?? [null]).every((type) => sqlTypes.includes(type!)) &&
    Number.isSafeInteger(headerLine) &&
    headerLine >= 0 &&
    ['.', ','].includes(decimal);
  return isKnown ? given : null;
}
