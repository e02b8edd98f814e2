/** Reads the receipt of a job, or a bundle of receipts. */

import { hex } from '../../../protocol/bytes.ts';
import {
  type Audit,
  type AuditOptions,
  type Conclusion,
  concludeAudit,
  type FoldOutcome,
  failureSentence,
} from '../../../protocol/receipt/job/audit.ts';
import {
  auditJobs,
  isBundle,
  readBundle,
  unprovedAudit,
} from '../../../protocol/receipt/job/bundle.ts';
import { isStaged } from '../../../protocol/receipt/job/staged.ts';
import { findingOf } from '../../../protocol/receipt/verdict.ts';
import { readEnvelope } from '../../engines/python/receipt/envelope.ts';
import { summedFiles } from '../../program/kept-outputs.ts';
import { hasFiles } from '../../program/output.ts';
import type { Caution, FileEvidence, ProvedOutcome } from '../evidence.ts';
import type { VerifyRequest } from '../request.ts';
import { tableCautions } from '../tables/table-input.ts';
import { sentence } from '../text.ts';
import { type EngineFields, jobDescribers, noEngineFields, stagedEvidence } from './describers.ts';
import { countCautions } from './input-cautions.ts';
import { type JobCopies, readJobCopies } from './job-copies.ts';
import { describeProgram, type JobDescription } from './job-description.ts';
import { type CommonJobFields, jobParts, type ProvedResult, provedTables } from './job-fields.ts';
import { jobProgram } from './program.ts';

export type JobFields = CommonJobFields & EngineFields;

/** Reads a receipt, a bundle or a staged receipt. */
export function resultEvidence(
  file: Uint8Array,
  request: VerifyRequest,
): Promise<FileEvidence<JobFields>> {
  return isStaged(file) ? stagedEvidence(file, request) : jobEvidence(file, request);
}

/** Lets the job's engine compare the reader's copies with what a receipt or bundle claims. */
export async function describeJob(
  file: Uint8Array,
  request: VerifyRequest,
): Promise<JobDescription<Partial<EngineFields>>> {
  const { proof = file, recipe } = readEnvelope(file)?.value ?? {};
  let reading: Promise<JobCopies> | undefined;
  const copies = (): Promise<JobCopies> =>
    (reading ??= jobProgram(proof, request).then((program) =>
      readJobCopies(proof, program, request),
    ));
  for (const describe of jobDescribers) {
    const description = await describe({ proof, recipe, copies }, request);
    if (description !== null) return description;
  }
  return describeProgram(await copies(), request);
}

async function jobEvidence(
  file: Uint8Array,
  request: VerifyRequest,
): Promise<FileEvidence<JobFields>> {
  const { trust, copies, host } = request;
  const described = await describeJob(file, request);
  const envelope = readEnvelope(file);
  const bytes = envelope?.value?.proof ?? file;
  const audit =
    envelope?.value === null
      ? unprovedAudit([findingOf('receipt', envelope)])
      : auditJobs(bytes, trust, auditOptions(described, request));
  const fold = audit.work === null ? nothingToFold : await host.fold(audit.work);
  const isPlanned = (audit.reexecution?.value ?? null) !== null;
  const reexecution = isPlanned ? await copies.reexecute!.subtasks(audit) : [];
  const conclusion = concludeAudit(audit, { fold, reexecution });
  const isSound = conclusion.verdict === 'verified';
  const { side } = described;
  const job = audit.jobId === null ? '' : `job ${hex(audit.jobId)}`;
  const cautions =
    isSound && conclusion.result !== null
      ? [
          ...(await countCautions(audit, host)),
          ...((await described.cautions?.(audit.work!, audit.question!)) ?? []),
        ]
      : [];
  const warnings = (): readonly Caution[] => [
    ...overlapWarnings(bytes, audit),
    ...(described.warnings ?? []),
    ...tableCautions(side, audit.assurance),
    ...cautions,
  ];
  return {
    fields: {
      kind: isBundle(bytes) ? 'bundle' : 'receipt',
      audit,
      ...noEngineFields,
      ...described.fields?.(audit),
      outputs: [],
      proved: isSound ? provedJob(audit, conclusion, described) : null,
    },
    // A bad side file says nothing against a true receipt.
    title:
      isSound && side.findings.some(({ status }) => status === 'failed')
        ? `the side file of ${job || 'the jobs'}`
        : job,
    findings: [
      ...(described.findings?.(conclusion.findings) ?? conclusion.findings),
      ...side.findings,
    ],
    parts: [...(audit.segments ?? [audit]).flatMap(jobParts), ...side.parts],
    bounds:
      audit.assurance === null ? [] : [{ kind: 'job', assurance: audit.assurance }, ...side.bounds],
    question: described.rows(audit),
    outcome: isSound ? jobOutcome(conclusion, warnings()) : null,
    notes: isPlanned ? countNotes(audit, copies.reexecute!.count) : [],
  };
}

const nothingToFold: FoldOutcome = { kind: 'not-run', because: 'there is nothing to fold' };

function auditOptions(
  { program, copy: input }: JobDescription<unknown>,
  { copies, host, trace }: VerifyRequest,
): AuditOptions {
  const { suite, nowMs } = host;
  const { copy, supplied, standsFor } = program;
  const options = { suite, nowMs, trace, input, program: copy?.bytes, supplied, standsFor };
  if (copies.reexecute === undefined) return options;
  const cids = input === undefined ? null : 'cids' in input ? input.cids : [];
  const seed = crypto.getRandomValues(new Uint8Array(32));
  return { ...options, reexecute: { count: copies.reexecute.count, seed, cids } };
}

function provedJob(
  audit: Audit,
  { result, failure }: Conclusion,
  { side, resultRows, isIntermediate }: JobDescription<unknown>,
): ProvedResult {
  const isFiles = !isIntermediate && hasFiles(audit.receipt!.program);
  const hashes = result !== null && isFiles ? summedFiles(result) : null;
  return {
    failure,
    rows: (result && resultRows?.(result)) ?? null,
    hasFiles: isFiles,
    hashesOnly:
      hashes &&
      `The result contains only the SHA-256 hashes of ${hashes.length} files. It proves their ` +
        'content, but not that they are still available.',
    tables: provedTables(side),
  };
}

function jobOutcome(
  { result, failure, findings }: Conclusion,
  warnings: readonly Caution[],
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
    failure: failure === null ? 'the job has no result' : 'the job failed',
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
