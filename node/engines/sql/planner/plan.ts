/**
 * Plans an SQL query as a job, producing the parameters with which the engine answers it.
 *
 * The *engine* is one program for all queries: SQLite, linked to programs/runtime/sql/ (`engine.ts`). The
 * *input* is the table whose rows are the items of the job. Other tables are small, and are *linked*
 * into the program (`linked-tables.ts`). `node/engines/reader/` reads their files.
 *
 * `parse.ts` parses the text, `names.ts` resolves its names, `types/` adds the types that SQLite lacks,
 * and `split.ts` chooses one of three modes:
 *
 * - *rows*: each item produces its sorted rows, up to the limit. Values merge like sorted lists.
 * - *groups*: each item produces its groups, with counts, exact sums, extremes and sets. At the end, a
 *   statement turns each group into a row.
 * - *whole*: a query that cannot be split runs unchanged, on an input of one item.
 *
 * Queries that one job cannot compute, or only by disclosing more than their result, run in `stages/`.
 *
 * A value does not depend on how the rows were divided or ordered. It is rendered as JSON (`result.ts`).
 *
 * The parameters (`parameters.ts`) also contain the text of the query, but the engine never runs that
 * text. So a verifier plans the query again, and shows it only if the resulting parameters are identical
 * (`question.ts`). This is why the planner's output is frozen: a change requires a new version
 * (`node/engines/sql/features.ts`).
 */
import { parameterBytesMax } from '../../../../protocol/params.ts';
import { SqlError } from '../../../base/sql-error.ts';
import { currentVersions, plannerFeatures, type SqlVersions } from '../features.ts';
import { byName } from '../linked-tables.ts';
import type { SqlTable } from '../table.ts';
import type { QueryReading, UsedColumn } from '../table-reader.ts';
import { mistakeIn, singleJobFault } from './job-faults.ts';
import { type LoweredQuery, lowerQuery, outlineQuery } from './lower.ts';
import type { SqlNames } from './names.ts';
import { wholeSteps, writeParameters } from './parameters.ts';
import type { SqlQuery } from './parse.ts';
import { plannedTable } from './planned-table.ts';
import { partialExtremes, partialSums, type SqlSplit, splitQuery } from './split.ts';
import { textOf } from './syntax.ts';

export type SqlPlan = {
  readonly parameters: Uint8Array;
  /** Why the query cannot be split, in which case its input must be one item; null if it is split. */
  readonly whyWhole: string | null;
  /** What the receipt would reveal beyond the result; null if nothing. */
  readonly disclosure: string | null;
  /** Whether that is more than the query's own result for each part of the input. */
  readonly disclosesRows: boolean;
  /** Why the result of this job may be wrong; null if no reason is known. */
  readonly fault: string | null;
  readonly arbitrary: LoweredQuery['arbitrary'];
  /** A human-readable description of the steps. */
  readonly explanation: readonly string[];
  /** Each column that the query reads. */
  readonly uses: readonly UsedColumn[];
  readonly warnings: readonly string[];
};

export type SqlPlanSettings = {
  readonly input: SqlTable;
  readonly linked: readonly SqlTable[];
  /** How the files were read. It is copied into the parameters. */
  readonly options: unknown;
  readonly versions?: SqlVersions;
};

/** @throws SqlError SQL_UNKNOWN_NAME, SQL_UNSUPPORTED, SQL_TOO_LARGE, SQL_CELL */
export function planQuery(query: SqlQuery, settings: SqlPlanSettings): SqlPlan {
  const { input, linked, options, versions = currentVersions } = settings;
  const tables = [input, ...byName(linked)];
  const lowered = lowerQuery(query, tables, options, versions);
  const { text, select, names, uses, read, warnings, showsIso, resultTypes } = lowered;
  const split = splitQuery(text, select, names, input.name, plannerFeatures(versions).corrections);
  const finishes =
    plannerFeatures(versions).stages && (options as QueryReading | null)?.oneItem === true
      ? true
      : undefined;
  const whyWhole =
    typeof split === 'string'
      ? split
      : finishes
        ? 'its partial results must stay out of the receipt'
        : null;
  const { steps, explanation, disclosure } =
    typeof split === 'string' ? unsplit(text, names, split) : split;
  const write = (hasAllNames: boolean): Uint8Array => {
    const planned = tables.map((one, at) =>
      plannedTable(one, {
        versions,
        showsIso,
        read: read[at]!,
        hasAllNames: hasAllNames && at === 0,
      }),
    );
    return writeParameters(
      {
        ...steps,
        finishes,
        resultTypes,
        tables: planned,
        query: query.text,
        options,
      },
      versions,
    );
  };
  let parameters = write(true);
  if (parameters.length > parameterBytesMax) parameters = write(false);
  if (parameters.length > parameterBytesMax) {
    const size = `${parameters.length} bytes, and a job has room for ${parameterBytesMax}`;
    const reason = `the query and the names of its columns take ${size}; select fewer columns`;
    throw new SqlError('SQL_TOO_LARGE', `${reason}, or shorten the query and its parameters`);
  }
  const legend = tables.map(({ name }, at) => `t${at} is ${name}${at > 0 ? ', linked' : ''}`);
  const told =
    steps.partial === '' ? explanation : [...explanation, `tables: ${legend.join('; ')}`];
  const hidden = [
    ...linked.map(({ name }) => `all of ${name}`),
    ...(finishes || disclosure === null ? [] : [disclosure]),
  ];
  return {
    parameters,
    whyWhole,
    disclosure: hidden.join(', and ') || null,
    disclosesRows: hidden.some((one) => one !== partialSums && one !== partialExtremes),
    fault: singleJobFault(lowered, typeof split !== 'string') ?? mistakeIn(lowered, query.settings),
    arbitrary: lowered.arbitrary,
    explanation: told,
    uses,
    warnings,
  };
}

function unsplit(text: string, names: SqlNames, reason: string): SqlSplit {
  const statement = textOf(text, { offset: 0, length: text.length }, names.edits);
  const explanation = [`the query runs whole, since ${reason}`, `one item: ${statement}`];
  return { steps: wholeSteps(statement), explanation, disclosure: null };
}

/**
 * Checks the names in a query before the types of its columns are known.
 * @returns Why the query cannot be split, or null. @throws SqlError
 */
export function checkNames(
  query: SqlQuery,
  tables: readonly SqlTable[],
  versions = currentVersions,
): string | null {
  const { text, select, names } = outlineQuery(query, tables, versions);
  const split = splitQuery(text, select, names, tables[0]!.name);
  return typeof split === 'string' ? split : null;
}
