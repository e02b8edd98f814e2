/** What distinguishes one job from another in a list: its program, its parameters, its name. */

import { hex } from '../../../protocol/bytes.ts';
import { tryOrNull } from '../../../protocol/errors.ts';
import { type Recent, recent } from '../../../protocol/lru.ts';
import { programManifest } from '../../../protocol/wasm/manifest.ts';
import type { Store } from '../../base/interfaces.ts';
import type { Blobs } from '../storage/blobs/blobs.ts';
import { readJobName, readSignedJob, readSubmission } from '../storage/chain/jobs.ts';

export type JobLabel = {
  /**
   * The submitter's name for it; null without a name, and for jobs that were submitted elsewhere.
   */
  readonly name: string | null;
  /**
   * Milliseconds since 1970 by this machine's clock; null for jobs that were submitted elsewhere.
   */
  readonly submittedMs: number | null;
  /** Content id of the program. */
  readonly program: Uint8Array;
  /** The program's own name; null if it is missing. */
  readonly programName: string | null;
  readonly parameters: Uint8Array;
};

/** Maximum number of cached program names. */
const programCountMax = 1_024;

/** The labels of a node's jobs; null for an unknown job. */
export function jobLabels(
  store: Store,
  blobs: Pick<Blobs, 'read'>,
): (id: Uint8Array) => Promise<JobLabel | null> {
  const programs: Recent<string> = recent(programCountMax);
  const programName = async (cid: Uint8Array): Promise<string | null> => {
    const known = programs.get(hex(cid));
    if (known !== undefined) return known === '' ? null : known;
    // The program may arrive later, so only successful reads are cached.
    const bytes = await blobs.read(cid).catch(() => null);
    if (bytes === null) return null;
    // An invalid program has no name.
    const name = tryOrNull(() => programManifest(bytes).name) ?? '';
    programs.set(hex(cid), name);
    return name === '' ? null : name;
  };
  return async (id) => {
    const submission = await readSubmission(store, id);
    const signed = submission?.signed ?? (await readSignedJob(store, id));
    if (signed === null) return null;
    const { program, parameters } = signed.job;
    return {
      name: submission === null ? null : await readJobName(store, id),
      submittedMs: submission?.at ?? null,
      program,
      programName: await programName(program),
      parameters,
    };
  };
}
