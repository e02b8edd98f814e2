/** Words the summary of a job: how sure its result is, what it cost, and where its receipt is. */

import { assuranceDetails } from '../../../protocol/receipt/job/assurance.ts';
import type { Audit, Conclusion } from '../../../protocol/receipt/job/audit.ts';
import { isDevGenesis, type Trust } from '../../../protocol/receipt/trust/trust.ts';
import { validatorWarnings } from '../../base/validator-warnings.ts';
import { jobConfidence } from '../../verifier/confidence.ts';
import { CliError, exitCodes } from '../frame/error.ts';
import type { Output } from '../frame/output.ts';

type SignedAssurance = Pick<Audit, 'assurance' | 'signers' | 'segments'>;

export const developmentCaveat =
  'This is a development network, so its receipts prove nothing to others.';

/**
 * Why the validators' signatures may be worth less than they seem; null if there is no such reason.
 * @param name - The value of `--trust`.
 */
export function trustCaveat(trust: Trust, name: string | undefined): string | null {
  if (trust.kind === 'dev' || isDevGenesis(trust)) return developmentCaveat;
  return name === undefined
    ? "This relies on the node's own trust file; pass yours with --trust."
    : null;
}

/** Prints how sure the result is on one line, followed by any warnings about the signers. */
export function tellCertainty(
  audit: SignedAssurance,
  output: Output,
  caveat: string | null = null,
): void {
  const { assurance, segments = [audit] } = audit;
  if (assurance === null) return;
  output.note(`${jobConfidence(assurance)}${caveat === null ? '' : ` ${caveat}`}`);
  validatorWarnings(segments.flatMap((part) => part.signers ?? [])).forEach(output.note);
  output.detail(assuranceDetails(assurance));
}

/** The error for a receipt that does not verify. */
export function unverified({ verdict, code, findings }: Conclusion, hint: string): CliError {
  const deciding = findings.find((finding) => finding.code === code);
  const message = `the receipt of the job does not verify: ${deciding?.because ?? verdict}`;
  const exitCode = verdict === 'refuted' ? exitCodes.refuted : exitCodes.inconclusive;
  return new CliError({ code: code ?? 'RECEIPT_UNVERIFIED', message, hint, exitCode });
}

export function costLine(
  { total, isExact = true }: { readonly total: bigint; readonly isExact?: boolean },
  remark = '',
): string {
  const tokens = `${total.toLocaleString('en')} ${total === 1n ? 'token' : 'tokens'}`;
  return `Cost: ${isExact ? '' : 'at most '}${tokens}${remark}.`;
}

/** @param command - The command that verifies the receipt, which includes its path. */
export function receiptLine(command: string, readsTables = false): string {
  return `Receipt verified and saved. ${checkAdvice(command, readsTables)}`;
}

/** A receipt does not contain the rows of the network tables that its job read. */
export function checkAdvice(command: string, readsTables: boolean): string {
  return readsTables
    ? `Checking it may need the table's rows, from a node or from a \`table export\` that you save now and pass as --rows: ${command}`
    : `To check it offline: ${command}`;
}
