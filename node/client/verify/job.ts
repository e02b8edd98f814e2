/** Reads the receipt of a job, or a bundle of receipts. */

import { hex } from '../../../protocol/bytes.ts';
import {
  type Audit,
  type AuditOptions,
  type Conclusion,
  concludeAudit,
  type FoldOutcome,
  failureSentence,
  type JobFailure,
} from '../../../protocol/receipt/job/audit.ts';
import {
  auditJobs,
  isBundle,
  readBundle,
  unprovedAudit,
} from '../../../protocol/receipt/job/bundle.ts';
import { cannotTell, type Finding, findingOf } from '../../../protocol/receipt/verdict.ts';
import { summedFiles } from '../../program/kept-outputs.ts';
import { hasFiles } from '../../program/output.ts';
import { readEnvelope } from '../../python/receipt/envelope.ts';
import { tableOf } from '../../sql/format.ts';
import type { SqlQuestion } from '../../sql/question.ts';
import type { SqlResult } from '../../sql/result.ts';
import { knownStageEngine } from '../../sql/stages/engine-program.ts';
import type { PythonQuestion } from '../engines/python/verify/python-facts.ts';
import type { StagedQuery } from '../engines/sql/verify/staged-audit.ts';
import type { FileEvidence, ProvedOutcome, SignedPart } from './evidence.ts';
import { compareJob, type JobComparison } from './job-copies.ts';
import { questionRows } from './job-facts.ts';
import type { VerifyRequest } from './request.ts';
import { idText } from './table-facts.ts';
import type { SideFileEvidence } from './table-input.ts';
import { sentence } from './text.ts';

/** How one of the reader's folders or files compares with the outputs of a job. */
export type ComparedOutput = {
  readonly name: string;
  /** Paths of the outputs that it has, lacks, or has with other content, and of its other files. */
  readonly proved: readonly string[];
  readonly missing: readonly string[];
  readonly changed: readonly string[];
  readonly foreign: readonly string[];
};

export type ProvedResult = {
  readonly failure: JobFailure | null;
  /** The result as a table, if the job was a query. */
  readonly rows: SqlResult | null;
  /** Whether the result is a set of files. */
  readonly hasFiles: boolean;
  /** Set if the result has only the hashes of its files: a sentence that says what that proves. */
  readonly hashesOnly: string | null;
  /** The versions of the network's tables that the job read, if you gave the side file. */
  readonly tables: readonly Readonly<{
    table: string;
    name: string;
    version: number;
    root: string;
  }>[];
};

export type JobFields = {
  readonly kind: 'receipt' | 'bundle' | 'staged';
  /** Everything that the audit read and computed. Rely on it only if the report says `verified`. */
  readonly audit: Audit;
  /** The query, if the program is a released SQL engine. */
  readonly sql: SqlQuestion | null;
  /** The source and the added files, if the job ran the released Python engine. */
  readonly python?: PythonQuestion;
  /** All tables and stages, if the query ran in stages. */
  readonly staged?: StagedQuery;
  /** In a chain, the tables of the query that are the result of the previous query. */
  readonly fromPrevious: readonly string[];
  readonly outputs: readonly ComparedOutput[];
  readonly proved: ProvedResult | null;
};

export async function jobEvidence(
  file: Uint8Array,
  request: VerifyRequest,
): Promise<FileEvidence<JobFields>> {
  const { trust, copies, host } = request;
  const compared = await compareJob(file, request);
  const envelope = readEnvelope(file);
  const bytes = envelope?.value?.proof ?? file;
  const audit =
    envelope?.value === null
      ? unprovedAudit([findingOf('receipt', envelope)])
      : auditJobs(bytes, trust, auditOptions(compared, request));
  const fold = audit.work === null ? nothingToFold : await host.fold(audit.work);
  const isPlanned = (audit.reexecution?.value ?? null) !== null;
  const reexecution = isPlanned ? await copies.reexecute!.subtasks(audit) : [];
  const conclusion = concludeAudit(audit, { fold, reexecution });
  const isSound = conclusion.verdict === 'verified';
  const { side, python } = compared;
  const job = audit.jobId === null ? '' : `job ${hex(audit.jobId)}`;
  const isStage = isSound && knownStageEngine(audit.receipt!.program) !== undefined;
  const warnings = (): readonly string[] =>
    isStage ? [loneStage] : [...overlapWarnings(bytes, audit), ...(python?.warnings ?? [])];
  const sql = audit.question && compared.sql;
  return {
    fields: {
      kind: isBundle(bytes) ? 'bundle' : 'receipt',
      audit,
      sql,
      ...(audit.question && python?.question && { python: python.question }),
      fromPrevious: compared.fromPrevious,
      outputs: [],
      proved: isSound ? provedJob(audit, conclusion, compared, isStage) : null,
    },
    // A bad side file says nothing against a true receipt.
    title:
      isSound && side.findings.some(({ status }) => status === 'failed')
        ? `the side file of ${job || 'the jobs'}`
        : job,
    findings: [
      ...withRecipe(conclusion.findings, compared),
      ...versionFindings(compared),
      ...side.findings,
    ],
    parts: [...(audit.segments ?? [audit]).flatMap(jobParts), ...side.parts],
    bounds:
      audit.assurance === null ? [] : [{ kind: 'job', assurance: audit.assurance }, ...side.bounds],
    question: questionRows(audit, compared),
    outcome: isSound ? jobOutcome(conclusion, warnings()) : null,
    notes: isPlanned ? countNotes(audit, copies.reexecute!.count) : [],
  };
}

/** The audit only knows whether it was given a program. The check of the recipe says why. */
function withRecipe(findings: readonly Finding[], { python }: JobComparison): readonly Finding[] {
  if (python === null) return findings;
  const own = findingOf('program', python.program);
  const isReplaced = ({ check, status, code }: Finding): boolean =>
    check === 'program' &&
    (status === 'ok' || (own.status !== 'ok' && code === 'AUDIT_PROGRAM_NEEDED'));
  return findings.map((finding) => (isReplaced(finding) ? own : finding));
}

function versionFindings({ unknownVersion }: JobComparison): readonly Finding[] {
  if (unknownVersion === null) return [];
  const reason = `the query ran with ${unknownVersion}, which this release does not know`;
  return [findingOf('program', cannotTell('AUDIT_UNKNOWN_ENGINE', reason))];
}

const loneStage =
  'This job is only one stage of a query, so it does not prove the result of that query. Ask for the receipt that `anwansi sql` saved.';

const nothingToFold: FoldOutcome = { kind: 'not-run', because: 'there is nothing to fold' };

function auditOptions(
  { program, input }: JobComparison,
  { copies, host }: VerifyRequest,
): AuditOptions {
  const { suite, nowMs } = host;
  const { copy, supplied, standsFor } = program;
  const options = { suite, nowMs, input, program: copy?.bytes, supplied, standsFor };
  if (copies.reexecute === undefined) return options;
  const cids = input === undefined ? null : 'cids' in input ? input.cids : [];
  const seed = crypto.getRandomValues(new Uint8Array(32));
  return { ...options, reexecute: { count: copies.reexecute.count, seed, cids } };
}

export function jobParts({ jobId, signers, receipt, record, lanes }: Audit): readonly SignedPart[] {
  if (signers === null) return [];
  const name = jobId === null ? 'a job' : `job ${hex(jobId)}`;
  // Without an id the receipt is not valid, and its findings say so.
  const id = jobId === null ? hex(receipt!.final.stateRoot) : name;
  const computed = lanes && {
    seatSet: record!.plan!.seatSetHash,
    agreed: lanes.map(({ seats }) =>
      seats.filter(({ verdict }) => verdict === 'agreed').map(({ seat }) => seat),
    ),
  };
  return [{ name, id, isUsed: true, signers, history: receipt!, ...(computed && { computed }) }];
}

function provedJob(
  audit: Audit,
  { result, failure }: Conclusion,
  { sql, side }: JobComparison,
  isStage: boolean,
): ProvedResult {
  const isFiles = !isStage && hasFiles(audit.receipt!.program);
  const hashes = result !== null && isFiles ? summedFiles(result) : null;
  return {
    failure,
    rows: sql && result && tableOf(result),
    hasFiles: isFiles,
    hashesOnly:
      hashes &&
      `The result contains only the SHA-256 hashes of ${hashes.length} files. It proves their ` +
        'content, but not that they are still available.',
    tables: provedTables(side),
  };
}

export function provedTables(side: SideFileEvidence): ProvedResult['tables'] {
  return side.tables.map(({ table, name, version, root }) => ({
    table: hex(table),
    name,
    version,
    root: idText(root),
  }));
}

function jobOutcome(
  { result, failure, findings }: Conclusion,
  warnings: readonly string[],
): ProvedOutcome {
  const found = (name: string) => findings.find(({ check }) => check === name)?.because;
  const rerun = found('reexecution');
  const facts = rerun === undefined ? [] : [{ name: 'run again', text: rerun }];
  if (result !== null) {
    const summary = 'The network computed the result below.';
    return { summary, result, facts, warnings };
  }
  const why = failure === null ? found('fold')! : failureSentence(failure);
  return {
    summary:
      failure === null ? `The program cannot show the result of this job (${why}).` : sentence(why),
    hasFailed: failure !== null,
    facts: [{ name: 'result', text: `none: ${why}` }, ...facts],
    warnings,
  };
}

/** Two jobs over the same items are right for a data set with two equal files, and a cheat otherwise. */
function overlapWarnings(bytes: Uint8Array, { segments, question }: Audit): readonly string[] {
  if (segments === undefined || question!.input.comparison === 'same') return [];
  const lists = readBundle(bytes).value!.segments.map(({ cids }) => [...new Set(cids.map(hex))]);
  const all = lists.flat();
  if (new Set(all).size === all.length) return [];
  return [
    'Some items are counted by more than one job of this bundle. Compare the input to see whether it really repeats them.',
  ];
}

function countNotes({ job }: Audit, count: number): readonly string[] {
  const { subtasks } = job!;
  if (count <= subtasks) return [];
  const all = subtasks === 1 ? 'one subtask' : `${subtasks} subtasks`;
  return [
    `--reexecute asks for ${count} subtasks, but the job has only ${all}, so the whole job is rerun`,
  ];
}
