/** Decides whether a query runs as one job or in stages, once its tables have been read. */

import { joinBytes } from '../../../protocol/bytes.ts';
import { itemBytesMax, programBytesMax } from '../../../protocol/params.ts';
import { SqlError } from '../../base/sql-error.ts';
import { defaultForm } from './default-plan.ts';
import { plannerFeatures } from './features.ts';
import { checkTables, disclosureWarning, noRows, readingLine, tooLargeForOneJob } from './job.ts';
import { withTables } from './linked-tables.ts';
import type { LoadedTable } from './load-tables.ts';
import { lowerQuery } from './planner/lower.ts';
import { planQuery, type SqlPlan } from './planner/plan.ts';
import { stagePlanner } from './planner/stages/plan.ts';
import type { SqlTable } from './table.ts';
import type { VersionedQuery } from './versions.ts';

/** What the user is told about the tables: warnings, and a line with the rows and columns of each. */
export type TableRemarks = { readonly notes: readonly string[]; readonly reading: string };

export type SingleRun<Table extends LoadedTable = LoadedTable> = TableRemarks & {
  readonly kind: 'job';
  readonly program: Uint8Array;
  readonly plan: SqlPlan;
  readonly input: Table;
  /** The job's only item, if it does not run on the items of `input`. */
  readonly onlyItem: Uint8Array | null;
};

export type StagedPlan = TableRemarks & {
  readonly kind: 'stages';
  readonly planner: ReturnType<typeof stagePlanner>;
  /** Whether one item has already run out of fuel for this query. */
  readonly lacksFuel?: boolean;
};

export type QueryTables<Table extends LoadedTable> = VersionedQuery & {
  readonly engine: Uint8Array;
  readonly tables: readonly Table[];
};

/** One job whose receipt reveals only the result; null if the query needs stages for that. @throws SqlError */
export async function privateJob<Table extends LoadedTable>(
  request: QueryTables<Table>,
): Promise<SingleRun<Table> | null> {
  const { query, tables, options } = request;
  if (!plannerFeatures(request).stages) return singleJob(request);
  const form = defaultForm(lowerQuery(query, tables, options, request), tables);
  if (form === 'stages') return null;
  return singleJob(
    form === 'job' ? request : { ...request, options: { ...options, oneItem: true } },
  );
}

/**
 * One job over the largest table, with the others linked into its program. Its notes say what its receipt
 * reveals. Null if the tables are too large for that.
 * @throws SqlError
 */
export async function singleJob<Table extends LoadedTable>(
  request: QueryTables<Table>,
): Promise<SingleRun<Table> | null> {
  const { query, tables, options, engine } = request;
  const input = tables.reduce((most, one) => (one.bytes > most.bytes ? one : most));
  const others = tables.filter((table) => table !== input);
  if (others.reduce((sum, { bytes }) => sum + bytes, 0) > programBytesMax) return null;
  const linked = await Promise.all(
    others.map(async (one) => ({ ...one, rows: await rowsOf(one) })),
  );
  const plan = planQuery(query, { options, versions: request, input, linked });
  if (plan.whyWhole !== null && input.bytes > itemBytesMax) return null;
  let program: Uint8Array;
  try {
    program = withTables(engine, linked);
  } catch (error) {
    if (error instanceof SqlError && error.code === 'SQL_TOO_LARGE') return null;
    throw error;
  }
  return {
    kind: 'job',
    program,
    plan,
    input,
    onlyItem: input.items === 0 ? noRows : plan.whyWhole === null ? null : await rowsOf(input),
    notes: [...checkTables(plan, [input, ...others], options), ...disclosureWarning(plan)],
    reading: readingLine(plan, input, input.rowCount),
  };
}

async function rowsOf({ items, item }: LoadedTable): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for (let index = 0; index < items; index++) parts.push(await item(index));
  return joinBytes(parts);
}

/** @throws SqlError */
export function stagedPlan(request: QueryTables<LoadedTable>): StagedPlan {
  const { query, tables, options } = request;
  if (!plannerFeatures(request).stages)
    throw tooLargeForOneJob('the tables are too large for one job', 'SQL version 1');
  const described = tables.map(({ name, columns, nulls }): SqlTable => ({ name, columns, nulls }));
  const planner = stagePlanner(query, described, options, request);
  return {
    kind: 'stages',
    planner,
    notes: checkTables(planner, tables, options),
    reading: tables.map((table) => readingLine(planner, table, table.rowCount)).join('\n'),
  };
}
