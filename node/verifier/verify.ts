/**
 * The verifier: takes any receipt, bundle, proof or answer, and returns one report.
 *
 * `anwansi verify`, `anwansi-verify`, the audit page and `verify` of the library all call
 * `verifyFile`. They gather the reader's files (`request.ts`) and display the report, and decide nothing.
 *
 * 1. `kinds.ts` recognizes the file.
 * 2. The reader of that kind runs the audits of `protocol/receipt/`, compares the reader's copies, and
 *    returns *evidence* (`evidence.ts`): findings, signed parts, error bounds and dependencies. The
 *    readers are `jobs/job.ts` (with `jobs/chain.ts` for outputs and later jobs), `state.ts`,
 *    `tables/table.ts`, `tables/table-history.ts` and `answer.ts`. A job's engine describes what the job was asked
 *    (`jobs/job-description.ts`).
 * 3. `report.ts` applies the rules that are common to all kinds, and gives the verdict.
 * 4. `requirements.ts` checks what else the reader requires of a verified file.
 * 5. On request, `explain/` describes the hashes and signatures that the audits checked.
 *
 * `document.ts` has the JSON form of a report. A new kind needs an entry in `kinds.ts`, a reader, and a
 * row in the matrix of test/node/verifier/matrix.whole.test.ts.
 */

import { unreachable } from '../../protocol/assert.ts';
import { isRowsProof } from '../../protocol/receipt/table/rows-proof.ts';
import { cannotTell } from '../../protocol/receipt/verdict.ts';
import { answerEvidence } from './answer.ts';
import type { AnyFields, UnknownFields, VerifyReport } from './any-report.ts';
import { VerifyError } from './error.ts';
import { type FileEvidence, reportFinding } from './evidence.ts';
import { explainProof } from './explain/explain.ts';
import { chainEvidence, outputEvidence } from './jobs/chain.ts';
import { type CopyRole, type FileKind, fileKindOf, fileKinds } from './kinds.ts';
import { conclude, isProved } from './report.ts';
import type { ReaderCopies, VerifyRequest } from './request.ts';
import { requirementFindings, validateRequirements } from './requirements.ts';
import { stateEvidence } from './state.ts';
import { statementEvidence } from './tables/row-statement.ts';
import { tableEvidence } from './tables/table.ts';
import { tableHistoryEvidence } from './tables/table-history.ts';
import { tableRowsEvidence } from './tables/table-rows.ts';

export type { VerifyReport };

/**
 * Any bytes give a report.
 * @throws VerifyError for a copy that does not apply to this kind of file; errors of reading a copy
 */
export async function verifyFile(bytes: Uint8Array, request: VerifyRequest): Promise<VerifyReport> {
  const report = await reportOf(bytes, request);
  if (request.trace === undefined) return report;
  return { ...report, explanation: explainProof(request.trace, report.findings) };
}

async function reportOf(bytes: Uint8Array, request: VerifyRequest): Promise<VerifyReport> {
  validateRequirements(request.requirements ?? {});
  const kind = fileKindOf(bytes);
  if (kind === null) return conclude(unknownEvidence, request.trust);
  checkCopies(request.name, kind, request.copies);
  const evidence = await readEvidence(kind, bytes, request);
  // A sandbox that was interrupted reports that it could not run, which is not a verdict.
  request.host.signal.throwIfAborted();
  const report = conclude(evidence, request.trust);
  const required = isProved(report) ? requirementFindings(report, request) : [];
  if (required.length === 0) return report;
  return conclude({ ...evidence, findings: [...evidence.findings, ...required] }, request.trust);
}

async function readEvidence(
  kind: FileKind,
  bytes: Uint8Array,
  request: VerifyRequest,
): Promise<FileEvidence<AnyFields>> {
  switch (kind) {
    case 'receipt':
    case 'bundle':
    case 'staged':
      return isGiven(request.copies.next)
        ? chainEvidence(bytes, request)
        : outputEvidence(bytes, request);
    case 'state-proof':
      return stateEvidence(bytes, request);
    case 'table-proof':
      return isRowsProof(bytes) ? tableRowsEvidence(bytes, request) : tableEvidence(bytes, request);
    case 'statement':
      return statementEvidence(bytes, request);
    case 'table-history':
      return tableHistoryEvidence(bytes, request);
    case 'answer-proof':
      return answerEvidence(bytes, request);
    case 'attestation': {
      const { readAttestation, withStatement } = await import('./attest/file.ts');
      const read = readAttestation(bytes);
      if (read.value === null)
        return { ...unknownEvidence, findings: [reportFinding('file', read)] };
      const { proof } = read.value.subject;
      checkCopies(request.name, fileKindOf(proof)!, request.copies);
      return withStatement(
        read.value,
        await readEvidence(fileKindOf(proof)!, proof, request),
        request.trust,
      );
    }
    default:
      return unreachable(kind);
  }
}

function isGiven(copy: unknown): boolean {
  return Array.isArray(copy) ? copy.length > 0 : copy !== undefined;
}

/** A copy that would be ignored must not pass for one that was compared. */
function checkCopies(
  name: string,
  kind: FileKind,
  { morePrograms, ...copies }: ReaderCopies,
): void {
  const { noun, accepts, reasons = {} } = fileKinds[kind];
  for (const role of Object.keys(copies) as CopyRole[])
    if (isGiven(copies[role]) && !accepts.includes(role))
      throw new VerifyError(
        role,
        `${name} is ${noun}, so the option ${role} does not apply${role in reasons ? `: ${reasons[role]}` : ''}`,
      );
  if (isGiven(morePrograms) && kind !== 'table-history')
    throw new VerifyError('program', `${name} is ${noun}, so it has only one program to compare`);
  if (isGiven(copies.rows) && !isGiven(copies.table))
    throw new VerifyError('rows', 'the option rows needs the option table');
  for (const next of copies.next ?? []) {
    const found = fileKindOf(next.bytes);
    if (found !== null && !fileKinds[found].hasResult)
      throw new VerifyError(
        'next',
        `${next.name} is ${fileKinds[found].noun}, not the receipt of a job`,
      );
  }
}

const unknownEvidence: FileEvidence<UnknownFields> = {
  fields: { kind: 'unknown', proved: null },
  title: '',
  findings: [
    reportFinding(
      'file',
      cannotTell('RECEIPT_NOT_A_RECEIPT', 'the file is not a receipt or a proof'),
    ),
  ],
  parts: [],
  bounds: [],
  question: [],
  outcome: null,
};
