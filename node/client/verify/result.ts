/** Chooses the reader for a file that has a result: a receipt, a bundle or a staged receipt. */
import { isStaged } from '../../../protocol/receipt/job/staged.ts';
import type { FileEvidence } from './evidence.ts';
import { type JobFields, jobEvidence } from './job.ts';
import type { VerifyRequest } from './request.ts';

export async function resultEvidence(
  bytes: Uint8Array,
  request: VerifyRequest,
): Promise<FileEvidence<JobFields>> {
  // Loaded on demand: it brings the planner of stages.
  return isStaged(bytes)
    ? (await import('../engines/sql/verify/staged.ts')).stagedEvidence(bytes, request)
    : jobEvidence(bytes, request);
}
