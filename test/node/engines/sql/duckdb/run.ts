/** Runs a query in this process as the command plans it, and compares its rows with DuckDB's. */
import { DuckDBDecimalValue, DuckDBListValue } from '@duckdb/node-api';
import { SqlError } from '../../../../../node/base/sql-error.ts';
import { dialectWarning } from '../../../../../node/engines/sql/agreement.ts';
import { checkArbitraryRows } from '../../../../../node/engines/sql/arbitrary-rows.ts';
import {
  privateJob,
  type QueryTables,
  stagedPlan,
} from '../../../../../node/engines/sql/choose-run.ts';
import { sqlEngine } from '../../../../../node/engines/sql/engine.ts';
import { currentVersions } from '../../../../../node/engines/sql/features.ts';
import { withInput } from '../../../../../node/engines/sql/job.ts';
import {
  type LoadedTable,
  readTables,
  tableInputs,
} from '../../../../../node/engines/sql/load-tables.ts';
import { parseQuery } from '../../../../../node/engines/sql/planner/parse.ts';
import { readSqlResult } from '../../../../../node/engines/sql/result.ts';
import { defaultSizes } from '../../../../../node/engines/sql/stages/advice.ts';
import { StageExecutor } from '../../../../../node/engines/sql/stages/executor.ts';
import { runPlan, runStages } from '../../../../../node/engines/sql/stages/run.ts';
import type { QueryReading } from '../../../../../node/engines/sql/table-reader.ts';
import type { InputFile } from '../../../../../node/program/input.ts';
import { openEngine, runItems } from '../run-query.ts';
import { localHost, randomChoices, verified, withItems } from '../stages/local.ts';

export type Loaded = QueryTables<LoadedTable>;
type AnyRows = readonly (readonly unknown[])[];

const engine = await sqlEngine();
const program = await openEngine();

export function withQuery(
  text: string,
  tables: readonly LoadedTable[],
  options: QueryReading,
): Loaded {
  const query = parseQuery(text, { ...currentVersions, options });
  return { ...currentVersions, query, options, engine, tables };
}

export async function loadQuery(
  text: string,
  fileOf: (table: string) => InputFile,
  options: QueryReading = {},
): Promise<Loaded> {
  const request = withQuery(text, [], options);
  const sources = request.query.tables.map((name) => ({ name, files: [fileOf(name)] }));
  const inputs = tableInputs(request, withInput(sources, request)).map((input) => ({
    input,
    items: [] as Uint8Array[],
  }));
  await readTables(
    inputs.map(({ input, items }) => [input, async ({ bytes }) => items.push(bytes)]),
    new AbortController(),
  );
  return {
    ...request,
    tables: inputs.map(({ input, items }) => withItems(input.described(), items) as LoadedTable),
  };
}

/** @param draw - If given, the query runs as a random plan of stages. */
async function rendered(loaded: Loaded, draw?: (count: number) => number): Promise<Uint8Array> {
  const run = (draw ? null : await privateJob(loaded)) ?? stagedPlan(loaded);
  if (run.kind === 'job') {
    const items = run.onlyItem
      ? [run.onlyItem]
      : await Promise.all(Array.from({ length: run.input.items }, (_, at) => run.input.item(at)));
    try {
      return runItems(program, run.plan.parameters, items).rendered;
    } catch (error) {
      throw new SqlError('SQL_FAILED', `${error}`);
    }
  }
  const isOutOfFuel = (error: unknown) => /fuel/.test(`${error}`);
  if (!draw)
    return (await runStages(run.planner, loaded.tables, localHost(), { isOutOfFuel })).result;
  const executor = new StageExecutor(localHost(), loaded.tables, defaultSizes, 'sorted');
  return verified(await runPlan(run.planner.plan(randomChoices(draw)), executor)).result;
}

export const resultOf = async (...given: Parameters<typeof rendered>) =>
  readSqlResult(await rendered(...given));
export const warningsOf = (loaded: Loaded) => dialectWarning(loaded, rendered);
export const checkRows = (loaded: Loaded) => checkArbitraryRows(loaded, rendered);

/** Returns the message of a refusal, and lets any other error through. */
export function asRefusal(error: unknown): string {
  if (error instanceof SqlError) return error.message;
  throw error;
}

/** Booleans may be 1 and 0 here, a list is JSON, and NaN is NULL. */
function isSame(ours: unknown, theirs: unknown): boolean {
  if (theirs === null || Number.isNaN(theirs)) return ours === null;
  if (ours === null) return false;
  if (theirs instanceof DuckDBListValue) {
    const items =
      typeof ours === 'string' ? JSON.parse(ours.replaceAll('Infinity', '9e999')) : ours;
    return (
      items.length === theirs.items.length &&
      theirs.items.every((one, at) => isSame(items[at], one))
    );
  }
  if (typeof theirs === 'boolean') return `${ours}` === `${theirs}` || `${ours}` === `${+theirs}`;
  if (typeof theirs === 'bigint' && typeof ours === 'bigint') return ours === theirs;
  const number =
    theirs instanceof DuckDBDecimalValue || typeof theirs === 'bigint'
      ? Number(`${theirs}`)
      : theirs;
  if (typeof number !== 'number') return ours === `${theirs}`.replace(/(?<=:[\d.]+)\+00$/, '');
  // The absolute bound is for differences of nearly equal sums, which DuckDB does not compute exactly.
  return (
    typeof ours !== 'string' &&
    (Number(ours) === number ||
      Math.abs(Number(ours) / number - 1) <= 1e-9 ||
      Math.abs(Number(ours) - number) < 1e-11)
  );
}

/** Describes the first difference; null if there is none. */
export function differenceOf(ours: AnyRows, theirs: AnyRows, isOrdered = true): string | null {
  if (ours.length !== theirs.length) return `${ours.length} rows, not ${theirs.length}`;
  const left = [...theirs];
  for (const row of ours) {
    const at = left.findIndex(
      (other) =>
        row.length === other.length && row.every((cell, column) => isSame(cell, other[column])),
    );
    if (at < 0 || (isOrdered && at > 0))
      return `${row.map(String).join('|')}, not ${left[0]!.map(String).join('|')}`;
    left.splice(at, 1);
  }
  return null;
}
