/** The interface through which an engine says what a job was asked, and the description of any other job. */

import { type Cid, formatCid } from '../../../protocol/merkle/cid.ts';
import type { Audit, FoldWork } from '../../../protocol/receipt/job/audit.ts';
import type { Question } from '../../../protocol/receipt/job/question.ts';
import type { Finding } from '../../../protocol/receipt/verdict.ts';
import { oneLine } from '../../base/text.ts';
import type { SqlResult } from '../../engines/sql/result.ts';
import { commandRows } from '../../engines/wasi/rows.ts';
import type { Caution, CopyComparison, Dependency, Fact } from '../evidence.ts';
import type { CopyRole } from '../kinds.ts';
import type { VerifyRequest } from '../request.ts';
import { dateText } from '../text.ts';
import {
  compareJobInput,
  type InputComparison,
  type InputOpener,
  type JobCopies,
} from './job-copies.ts';
import { linkedFileRows } from './linked-files.ts';
import { compareProgramCopy, type JobProgram, programDependency } from './program.ts';
import { programCautions } from './program-cautions.ts';

/** A receipt or bundle that has not been audited yet. */
export type UnauditedJob = {
  readonly proof: Uint8Array;
  /** What came with the proof, for rebuilding a program that the proof only names. */
  readonly recipe: Uint8Array | undefined;
  /** Finds the program without a recipe, and opens the reader's copies. It does so only once. */
  readonly copies: () => Promise<JobCopies>;
};

/** Resolves to null for the job of another engine. */
export type JobDescriber<Fields> = (
  job: UnauditedJob,
  request: VerifyRequest,
) => Promise<JobDescription<Fields> | null>;

export type JobDescription<Fields> = InputComparison &
  Pick<JobCopies, 'program' | 'side'> & {
    /** What the job was asked, and what its result depends on. */
    readonly rows: (audit: Audit) => readonly (Fact | Dependency)[];
    /** The engine's own fields of the report. */
    readonly fields?: (audit: Audit) => Fields;
    /** Adds the engine's own checks to those of the audit. */
    readonly findings?: (audited: readonly Finding[]) => readonly Finding[];
    readonly warnings?: readonly Caution[];
    /** Further warnings. It may run the program, so it is called only if the audit has verified a result. */
    readonly cautions?: (work: FoldWork, question: Question) => Promise<readonly Caution[]>;
    readonly resultRows?: (result: Uint8Array) => SqlResult | null;
    /** The result is the input of a later stage, so it is not shown as files. */
    readonly isIntermediate?: boolean;
  };

/** Describes a job by its program and its parameters or command line. */
export async function describeProgram(
  copies: JobCopies,
  request: VerifyRequest,
  open?: InputOpener,
): Promise<JobDescription<never>> {
  const { program, work, linked } = copies;
  const compared = await compareJobInput(copies, request, open);
  const linkedFiles = work === null ? [] : await linkedFileRows(work.program, linked);
  const rows = (audit: Audit): readonly (Fact | Dependency)[] => {
    const { question, receipt } = audit;
    if (question === null) return missingProgramRows(audit);
    const own = jobProgramRow(audit, program);
    const same = own.status === 'same' ? own.copy : null;
    const parameters = oneLine(new TextDecoder().decode(question.parameters)) || 'none';
    const call = commandRows(receipt!.program, question.parameters, { program: same });
    return [
      own,
      ...(call ?? [{ name: 'parameters', text: parameters }]),
      ...linkedFiles,
      inputRow(question, compared.input, compared.matched?.notes),
      dateRow(question),
    ];
  };
  return {
    ...compared,
    program,
    rows,
    cautions: (proved) => programCautions({ work: proved, copies, compared }, request),
  };
}

/** The audit must have a question. */
export function jobProgramRow(
  { question, receipt }: Audit,
  { copy, sendersCopy }: JobProgram,
): Dependency {
  const comparison = compareProgramCopy(
    receipt!.program,
    sendersCopy === undefined ? copy : undefined,
  );
  const own = programDependency(question!.program, comparison);
  if (sendersCopy === undefined) return own;
  const sent = `${oneLine(sendersCopy)} came with the receipt, so it is not a copy of your own`;
  return { ...own, details: [sent, ...own.details!] };
}

export function dateRow({ timeMs }: Question): Fact {
  return { name: 'date', text: dateText(timeMs) };
}

function missingProgramRows({ findings, job }: Audit): readonly Dependency[] {
  const code = 'AUDIT_PROGRAM_NEEDED';
  if (!findings.some((finding) => finding.code === code)) return [];
  const reason = 'the file RECEIPT.wasm, which was saved beside the receipt, is still needed';
  const details = job === null ? [] : [`content id ${formatCid(job.program as Cid)}`];
  return [
    { role: 'program', description: '', details, give: 'program', status: 'needed', code, reason },
  ];
}

/** @param shown - Notes that have a row of their own. */
export function inputRow(
  { input }: Question,
  comparison: CopyComparison,
  shown: readonly string[] = [],
): Fact | Dependency {
  const { items, root, notes } = input;
  if (root === null && comparison.status === 'not-compared') return { name: 'input', text: 'none' };
  if (root === null) return { role: 'input', description: 'none', ...comparison };
  const list = `${items} ${items === 1 ? 'item' : 'items'} with the root ${root}`;
  const others = notes.map(oneLine).filter((note) => !shown.includes(note));
  const details = [list, ...(comparison.status === 'same' ? others : [])];
  return { role: 'input', description: '', details, give: copyToGive(comparison), ...comparison };
}

/** What the reader has to give so that a table can be compared. */
export function copyToGive(comparison: CopyComparison): CopyRole {
  return 'code' in comparison && comparison.code === 'TABLE_ROWS_NEEDED' ? 'rows' : 'input';
}
