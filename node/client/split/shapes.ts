/** The data of a split, and the words that the commands and the explorer use for it. It needs no verifier. */
import type { DrawnStatus, JobLanesView, TransitionStep } from '../../api-schema/lane-views.ts';

export type DrawnValidator = {
  readonly validator: number;
  readonly status: DrawnStatus;
  /** If verified: its public key, and the hash of the result that it signed. */
  readonly key?: string;
  readonly signed?: string | null;
};

export type SplitLane = {
  /** The content id of the accepted value. Null until there is one, and if the program failed. */
  readonly result: string | null;
  /** In the order of the draw. Once all validators have been drawn, one can be drawn again. */
  readonly drawn: readonly DrawnValidator[];
};

export type JobSplit = Pick<JobLanesView, 'state' | 'parts'> & {
  readonly job: string;
  /** Null unless it is the job of a table. */
  readonly step: TransitionStep | null;
  /** If false, all of this is only the node's word. */
  readonly verified: boolean;
  readonly lanes: readonly SplitLane[];
};

/** The roots and the guarantee are always verified. */
export type TransitionSplit = {
  readonly rootBefore: string;
  readonly jobs: readonly JobSplit[];
  /** Null if the transition failed. */
  readonly rootAfter: string | null;
  readonly guarantee: string;
  /** Whether each job is verified, and none is missing. */
  readonly verified: boolean;
  /** Otherwise, a sentence that says why not. */
  readonly caveat: string | null;
};

export function hasLaneProof({ state }: Pick<JobLanesView, 'state'>): boolean {
  return state === 'settled' || state === 'failed';
}

export function reportedSplit(job: string, { state, parts, table, lanes }: JobLanesView): JobSplit {
  return { job, step: table?.step ?? null, state, verified: false, parts, lanes };
}

/** Letters as for the columns of a spreadsheet, so that parts are not mistaken for validators. */
export function partName(part: number): string {
  const last = String.fromCodePoint(0x41 + (part % 26));
  return part < 26 ? last : partName(Math.floor(part / 26) - 1) + last;
}

/** Content ids differ at their end. */
export const shortResult = (result: string): string => `…${result.slice(-8)}`;

export const groupText =
  'These messages ran one after another on one lane. Only bulk batches are split.';
