/**
 * Plans an SQL query as a job, producing the parameters with which the engine answers it.
 *
 * The *engine* is one program for all queries: SQLite, linked to programs/sql/ (`engine.ts`). The
 * *input* is the table whose rows are the items of the job. Other tables are small, and are *linked*
 * into the program (`linked-tables.ts`). `table.ts` defines the row format.
 *
 * `parse.ts` parses the text, `names.ts` resolves its names, and `split.ts` chooses one of three modes:
 *
 * - *rows*: each item produces its sorted rows, up to the limit. Values merge like sorted lists.
 * - *groups*: each item produces its groups, with counts, exact sums, extremes and sets. At the end, a
 *   statement turns each group into a row.
 * - *whole*: a query that cannot be split runs unchanged, on an input of one item.
 *
 * A value does not depend on how the rows were divided or ordered. It is rendered as JSON (`result.ts`).
 *
 * The parameters (`parameters.ts`) also contain the text of the query, but the engine never runs that
 * text. So a verifier plans the query again, and shows it only if the resulting parameters are identical
 * (`question.ts`). This is why the planner's output is frozen: a change requires a new version alongside
 * this one.
 */
import { parameterBytesMax } from '../../protocol/params.ts';
import { SqlError } from '../reader/error.ts';
import { byName } from './linked-tables.ts';
import { resolveNames, type SqlColumnUse, type SqlNames } from './names.ts';
import { type SqlPlannedTable, wholeSteps, writeParameters } from './parameters.ts';
import type { SqlQuery } from './parse.ts';
import { type SqlSplit, splitQuery } from './split.ts';
import { folded, textOf } from './syntax.ts';
import type { SqlTable } from './table.ts';

export type SqlPlan = {
  readonly parameters: Uint8Array;
  /** Why the query cannot be split, in which case its input must be one item; null if it is split. */
  readonly whyWhole: string | null;
  /** A human-readable description of the steps. */
  readonly explanation: readonly string[];
  /** Each column that the query reads, with its strongest use. */
  readonly uses: readonly {
    readonly table: string;
    readonly column: string;
    readonly use: SqlColumnUse;
  }[];
};

export type SqlPlanSettings = {
  readonly input: SqlTable;
  readonly linked: readonly SqlTable[];
  /** A JSON value that is copied into the parameters without being interpreted. */
  readonly options: unknown;
};

/** @throws SqlError SQL_UNKNOWN_NAME, SQL_UNSUPPORTED, SQL_TOO_LARGE */
export function planQuery(query: SqlQuery, { input, linked, options }: SqlPlanSettings): SqlPlan {
  const tables = [input, ...byName(linked)];
  const names = resolveNames(query.text, query.select, tables);
  const split = splitQuery(query.text, query.select, names, input.name);
  const whyWhole = typeof split === 'string' ? split : null;
  const { steps, explanation } = typeof split === 'string' ? unsplit(query, names, split) : split;
  const read = [...names.uses].sort(([a], [b]) => a.table - b.table || a.index - b.index);
  const places = tables.map(() => new Set<number>());
  for (const [{ table, index }] of read) places[table]!.add(index);
  const write = (hasAllNames: boolean): Uint8Array => {
    const planned = tables.map((one, at) =>
      plannedTable(one, places[at]!, hasAllNames && at === 0),
    );
    return writeParameters({ ...steps, tables: planned, query: query.text, options });
  };
  let parameters = write(true);
  if (parameters.length > parameterBytesMax) parameters = write(false);
  if (parameters.length > parameterBytesMax) {
    const size = `${parameters.length} bytes, and a job has room for ${parameterBytesMax}`;
    const reason = `the query and the names of its columns take ${size}; select fewer columns`;
    throw new SqlError('SQL_TOO_LARGE', `${reason}, or shorten the query`);
  }
  const uses = read.map(([{ table, name }, use]) => ({
    table: tables[table]!.name,
    column: name,
    use,
  }));
  const legend = tables.map(({ name }, at) => `t${at} is ${name}${at > 0 ? ', linked' : ''}`);
  const told =
    steps.partial === '' ? explanation : [...explanation, `tables: ${legend.join('; ')}`];
  return { parameters, whyWhole, explanation: told, uses };
}

function unsplit({ text }: SqlQuery, names: SqlNames, reason: string): SqlSplit {
  const statement = textOf(text, { offset: 0, length: text.length }, names.edits);
  const explanation = [`the query runs whole, since ${reason}`, `one item: ${statement}`];
  return { steps: wholeSteps(statement), explanation };
}

/** The names of columns that the query does not read may be left empty, so that wide tables fit. */
function plannedTable(
  { name, columns }: SqlTable,
  read: ReadonlySet<number>,
  hasAllNames: boolean,
): SqlPlannedTable {
  const seen = new Set<string>();
  for (const at of read) {
    const title = columns[at]!.name;
    if (seen.has(folded(title)) || title.includes('\0') || !title.isWellFormed()) {
      const reason = `${name} has a second column ${JSON.stringify(title)}, or the name is not a string`;
      throw new SqlError('SQL_UNSUPPORTED', reason);
    }
    seen.add(folded(title));
  }
  const letters = columns.map(({ type }, at) => (read.has(at) ? type[0]!.toUpperCase() : type[0]));
  const columnNames = columns.map((column, at) => (hasAllNames || read.has(at) ? column.name : ''));
  return { name, types: letters.join(''), columns: columnNames };
}
