/**
 * Describes the receipt of a query to the verifier.
 *
 * A receipt proves what a program returned. That program answers a query only if it is a released SQL
 * engine, and planning the query again gives exactly the job's parameters.
 *
 * - A query of one job starts here. `query-input.ts` compares the reader's files with its tables, and
 *   `query-facts.ts` has the rows of its report.
 * - A query in stages starts in `staged.ts`. `staged-audit.ts` checks that its jobs are the plan of the
 *   query, `staged-input.ts` compares the files, and `staged-facts.ts` has the rows.
 *
 * Both kinds get their cautions from `cautions.ts`, and check the matching files in `table-checks.ts`.
 * The two `*-input.ts` files are loaded on demand, because they bring the readers of all file formats.
 */

import type { Audit } from '../../../protocol/receipt/job/audit.ts';
import { cannotTell, findingOf } from '../../../protocol/receipt/verdict.ts';
import { oneLine } from '../../base/text.ts';
import { tableOf } from '../../engines/sql/format.ts';
import { parseQuery } from '../../engines/sql/planner/parse.ts';
import { type SqlQuestion, sqlQuestionOf, unknownJobVersion } from '../../engines/sql/question.ts';
import { knownStageEngine } from '../../engines/sql/stages/engine-program.ts';
import type { SqlTable } from '../../engines/sql/table.ts';
import { type Dependency, type Fact, notCompared } from '../evidence.ts';
import type { ClaimedWork } from '../jobs/input.ts';
import {
  canCompareInput,
  inputNotCompared,
  type JobCopies,
  withExportHint,
  withUse,
} from '../jobs/job-copies.ts';
import {
  dateRow,
  describeProgram,
  inputRow,
  type JobDescription,
  jobProgramRow,
  type UnauditedJob,
} from '../jobs/job-description.ts';
import { linkedFileRows } from '../jobs/linked-files.ts';
import type { VerifyRequest } from '../request.ts';
import { commandCaution, queryCautions } from './cautions.ts';
import { columnsRow, linkedTableRows, queryRows } from './query-facts.ts';
import type { QueryCopies } from './query-input.ts';
import type { StagedQuery } from './staged-audit.ts';

/** A table of a staged query other than the largest. The hash and size of its rows need the reader's copy. */
export type JoinedTable = SqlTable & { readonly sha256?: string; readonly bytes?: number };

export type QueryFields = {
  /** The query, if the program is a released SQL engine. */
  readonly sql: SqlQuestion | null;
  /** All tables and stages, if the query ran in stages. */
  readonly staged?: StagedQuery & {
    readonly linked: readonly JoinedTable[];
    /** The content ids of the items of each table that matches a copy. */
    readonly items: ReadonlyMap<string, readonly Uint8Array[]>;
  };
  /** In a chain, the tables of the query that are the result of the previous query. */
  readonly fromPrevious: readonly string[];
};

const loneStage =
  'This job is only one stage of a query, so it does not prove the result of that query. Ask for the receipt that `anwansi sql` saved.';

/** Describes a query, a single stage of one, or the job of a later version of the engine. */
export async function describeSqlJob(
  job: UnauditedJob,
  request: VerifyRequest,
): Promise<JobDescription<QueryFields> | null> {
  const copies = await job.copies();
  const { work } = copies;
  if (work === null) return null;
  const sql = sqlQuestionOf(work.program, work.parameters);
  const isStage = knownStageEngine(work.program) !== undefined;
  const unknown = unknownJobVersion(work.program, work.parameters);
  if (sql === null && !isStage && unknown === null) return null;
  const reason = `the query ran with ${unknown}, which this release does not know`;
  const own =
    unknown === null ? [] : [findingOf('program', cannotTell('AUDIT_UNKNOWN_ENGINE', reason))];
  const described = await (sql === null
    ? describeProgram(copies, request)
    : describeQuery(sql, work, copies, request));
  return {
    ...described,
    findings: (audited) => [...(described.findings?.(audited) ?? audited), ...own],
    warnings: isStage ? [loneStage] : (described.warnings ?? []),
    isIntermediate: isStage,
  };
}

async function describeQuery(
  sql: SqlQuestion,
  work: ClaimedWork,
  copies: JobCopies,
  request: VerifyRequest,
): Promise<JobDescription<QueryFields>> {
  const { program, given, side } = copies;
  const results: QueryCopies['results'] = request.previous
    ? await (await import('./query-input.ts')).tablesFromResult(sql, request.previous, work)
    : new Map();
  const { columns, linked, checks, ...found } = canCompareInput(side, request, results.size)
    ? await (await import('./query-input.ts')).compareQuery(sql, { ...given, results }, work)
    : { ...inputNotCompared, columns: notCompared, linked: [], checks: undefined };
  const { input, copy } = await withExportHint(found, given, request);
  const linkedFiles = await linkedFileRows(work.program, copies.linked);
  const warnings = [...queryCautions(sql), ...(checks?.cautions ?? [])];
  const readsTables = sql.query === null || parseQuery(sql.query, sql).tables.length > 0;
  const rows = (audit: Audit): readonly (Fact | Dependency)[] => {
    const { question } = audit;
    if (question === null) return [];
    const warned = question.input.notes
      .filter((note) => warnings.includes(commandCaution(note)))
      .map(oneLine);
    const own = jobProgramRow(audit, program);
    return [
      ...('copy' in own ? [own] : []),
      ...queryRows(sql),
      ...linkedTableRows(sql, linked),
      ...linkedFiles,
      ...(readsTables ? [inputRow(question, input, warned), ...columnsRow(sql, columns)] : []),
      dateRow(question),
    ];
  };
  return {
    program,
    input,
    copy,
    side: withUse(side, [sql.input, ...sql.linked], [input, ...linked]),
    rows,
    fields: ({ question }) => ({ sql: question && sql, fromPrevious: [...results.keys()] }),
    findings: (audited) => [...audited, ...(checks?.findings ?? [])],
    warnings,
    resultRows: tableOf,
  };
}
