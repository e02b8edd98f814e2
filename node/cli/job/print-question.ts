/** Prints the assurance of a job's result, for the commands that run jobs. */
import { assuranceSentence } from '../../../protocol/receipt/job/assurance.ts';
import type { Audit } from '../../../protocol/receipt/job/audit.ts';
import { jobConfidence, validatorWarnings } from '../../client/verify/confidence.ts';
import type { Output } from '../frame/output.ts';

type SignedAssurance = Pick<Audit, 'assurance' | 'signers' | 'segments'>;

/** The error bound and its assumptions, followed by warnings about the signers of any segment. */
export function certaintySentences(audit: SignedAssurance): readonly string[] {
  const { assurance, segments = [audit] } = audit;
  if (assurance === null) return [];
  const signers = segments.flatMap((part) => part.signers ?? []);
  return [jobConfidence(assurance), ...validatorWarnings(signers)];
}

export function tellCertainty(audit: SignedAssurance, output: Output): void {
  for (const sentence of certaintySentences(audit)) output.note(sentence);
  if (audit.assurance !== null) output.detail(assuranceSentence(audit.assurance));
}
