/** Decides whether the jobs of a staged receipt answer its query. It runs no program. */
import { mark } from '../../../protocol/assert.ts';
import {
  type Audit,
  type Conclusion,
  concludeAudit,
  nothingRun,
} from '../../../protocol/receipt/job/audit.ts';
import {
  auditStagedJobs,
  type StagedAuditOptions,
  type StagedJobs,
} from '../../../protocol/receipt/job/staged.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import {
  type CheckOutcome,
  cannotTell,
  fails,
  findingOf,
  holds,
  verdictOf,
} from '../../../protocol/receipt/verdict.ts';
import { pickVersions, type SqlVersions, unknownVersion } from '../../engines/sql/features.ts';
import { readClaim } from '../../engines/sql/planner/stages/claim.ts';
import type { RowOrder } from '../../engines/sql/planner/stages/stage.ts';
import { checkStages, type ProvedJob, type ScannedInput } from '../../engines/sql/stages/check.ts';
import { knownStageEngine } from '../../engines/sql/stages/engine-program.ts';
import type { SqlTable } from '../../engines/sql/table.ts';
import type { QueryReading } from '../../engines/sql/table-reader.ts';

export type StagedQuery = SqlVersions & {
  readonly engine: string;
  readonly query: string;
  /** Their column names and types are claims until the reader's files are compared. */
  readonly tables: readonly SqlTable[];
  readonly options: QueryReading;
  /** The order of rows wherever the query leaves it open. The submitter chooses it. */
  readonly rowOrder: RowOrder;
  /** The submitter's answers to the planner, and the planner's warnings about that plan. */
  readonly choices: readonly number[];
  readonly warnings: readonly string[];
  /** By table name. A table that no stage reads is absent. */
  readonly scans: ReadonlyMap<string, readonly ScannedInput[]>;
  readonly stages: readonly { readonly label: string; readonly jobs: readonly Audit[] }[];
};

export type StagedAudit = {
  readonly audit: StagedJobs['audit'];
  readonly conclusion: Conclusion;
  /** Null unless the jobs are the plan of this query. */
  readonly query: StagedQuery | null;
};

/** Returns an audit for any bytes. @see spec/protocol/stages.md */
export function auditStaged(
  bytes: Uint8Array,
  trust: Trust | null,
  options: StagedAuditOptions = {},
): StagedAudit {
  const { audit, content } = auditStagedJobs(bytes, trust, options);
  if (content === null) return { audit, conclusion: concludeAudit(audit, nothingRun), query: null };
  const checked = checkQuery(content);
  const findings = [...audit.findings, findingOf('stages', checked)];
  const { verdict, code } = verdictOf(findings);
  const result = verdict === 'verified' ? checked.value!.result : null;
  return {
    audit: { ...audit, findings, verdict },
    conclusion: { findings, verdict, code, result, failure: null },
    query: checked.value?.query ?? null,
  };
}

function checkQuery({
  claim,
  program,
  stages,
}: NonNullable<StagedJobs['content']>): CheckOutcome<{ query: StagedQuery; result: Uint8Array }> {
  mark('I5');
  const unknown = unknownVersion(claim);
  if (unknown !== null)
    return cannotTell(
      'AUDIT_UNKNOWN_ENGINE',
      `the query ran with ${unknown}, which this release does not know`,
    );
  const engine = knownStageEngine(program);
  if (engine === undefined)
    return cannotTell(
      'AUDIT_UNKNOWN_ENGINE',
      'the stages ran a program that is not a known SQL engine',
    );
  const checked = checkStages(
    claim,
    stages.map((jobs) => jobs.map(provedJob)),
    engine,
  );
  if (checked.fault !== null) return fails('AUDIT_STAGES', checked.fault);
  const { query, tables, options, choices } = readClaim(claim, engine)!;
  const { result, rowOrder, warnings, scans, labels } = checked;
  return holds(
    "the stages match the query's plan, and each stage read exactly the output of its sources",
    {
      result,
      query: {
        engine: engine.name,
        ...pickVersions(engine),
        query,
        tables,
        options,
        rowOrder,
        choices,
        warnings,
        scans,
        stages: stages.map((jobs, at) => ({ label: labels[at]!, jobs })),
      },
    },
  );
}

/** `auditStagedJobs` has refused failed jobs and generated inputs. */
export function provedJob({ job, receipt }: Audit): ProvedJob {
  const { root, items } = job!.input as ScannedInput;
  return {
    parameters: job!.parameters,
    root,
    items,
    values: receipt!.lanes.map(({ value }) => value!),
  };
}

export function scannedItems({ scans }: StagedQuery, { name }: SqlTable): number {
  return (scans.get(name) ?? []).reduce((sum, { items }) => sum + items, 0);
}
