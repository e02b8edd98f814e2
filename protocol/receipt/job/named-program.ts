/**
 * Programs that are too large for a receipt: the job references the program, and the reader supplies it.
 */
import { sameBytes } from '../../bytes.ts';
import type { Job } from '../../job/job.ts';
import { blobCid } from '../../merkle/blob.ts';
import { programBytesMax } from '../../params.ts';

/** Whether the receipts of a job omit its program. */
export function omitsProgram({ programBytes = 0 }: Pick<Job, 'programBytes'>): boolean {
  return programBytes > programBytesMax;
}

/** The first of the given files that is the job's program. */
export function programAmong(
  { program }: Pick<Job, 'program'>,
  files: readonly (Uint8Array | undefined)[],
): Uint8Array | undefined {
  return files.find((bytes) => bytes !== undefined && sameBytes(blobCid(bytes), program));
}
