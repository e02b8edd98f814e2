/** The data of a split, and the words that the commands and the explorer use for it. It needs no verifier. */
import { laneSubtasks } from '../../../protocol/job/split.ts';
import type { GroupProfile } from '../../../protocol/table/encoding/profile.ts';
import { partsOfLane } from '../../../protocol/table/parts/division.ts';
import type { DrawnStatus, JobLanesView, TransitionStep } from '../../api-schema/lane-views.ts';
import { counted } from '../../base/text.ts';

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
  /** From rules 7, for a verified group that has parts: the calls that a split runs twice. */
  readonly profile?: CallConflicts;
  /** The parts of a group with several lanes, if the node has provided its log. `parts` only counts its lanes. */
  readonly groupParts?: number;
  /** For the scan whose result a group has received: the version that it read. */
  readonly scanned?: number;
};

export type CallConflicts = Pick<GroupProfile, 'calls' | 'conflicts' | 'keys'>;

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

/** Lane 0 of such a group runs some parts, and merges all. The group can end without its other lanes. */
export function isSplitGroup({ step, lanes }: JobSplit): boolean {
  return step === 'group' && lanes.length > 1;
}

/** Whether the group has ended before this lane of parts had a certificate. */
export function isUncertified(job: JobSplit, lane: number): boolean {
  return isSplitGroup(job) && hasLaneProof(job) && job.lanes[lane]!.drawn.length === 0;
}

/** The numbers of the lanes in the order in which they are shown, so that a merge comes last. */
export function shownLanes(job: JobSplit): readonly number[] {
  const numbers = [...job.lanes.keys()];
  return isSplitGroup(job) ? numbers.reverse() : numbers;
}

/** Whether the job itself says how many parts it has. */
export function hasParts(step: JobSplit['step']): boolean {
  return step === 'run' || step === 'scan' || step === null;
}

/** Empty for a step that is not divided, and for a group whose parts are not known. */
export function partsOf(job: JobSplit, lane: number): readonly number[] {
  const { step, parts, lanes, groupParts = 0 } = job;
  if (isSplitGroup(job)) return partsOfLane(groupParts, lanes.length, lane);
  return hasParts(step) ? laneSubtasks(parts, lanes.length, lane) : [];
}

/** Letters as for the columns of a spreadsheet, so that parts are not mistaken for validators. */
export function partName(part: number): string {
  const last = String.fromCodePoint(0x41 + (part % 26));
  return part < 26 ? last : partName(Math.floor(part / 26) - 1) + last;
}

/** Content ids differ at their end. */
export const shortResult = (result: string): string => `…${result.slice(-8)}`;

export const uncertifiedText = 'not certified in time';

export function groupText(job: JobSplit): string {
  return isSplitGroup(job)
    ? 'Several lanes ran these transactions in parts. The merge ran any call whose part was late, or whose reads had changed.'
    : 'These messages ran on one lane. Bulk batches are split among lanes, and so are transactions, if the previous group had many expensive calls with few conflicts.';
}

export function scanText({ scanned }: JobSplit): string {
  return `The scan read version ${scanned} while writers continued, and the ledger merged the totals of its parts.`;
}

/** @param quote - Makes a key safe to show, because writers choose it. */
export function conflictsText(
  { calls, conflicts, keys }: CallConflicts,
  quote: (key: string) => string,
): string {
  const share = `${conflicts.toLocaleString('en')} of ${counted(calls, 'call')}`;
  const causes = keys.map(({ key, count }) => `${quote(key)} (${count.toLocaleString('en')})`);
  const summary = `${share} read what another part had written, or failed. A split runs such calls twice.`;
  return keys.length === 0 ? summary : `${summary} Most frequent keys: ${causes.join(', ')}.`;
}
