/** A node's report on its seat's duties: the draws for jobs, and their outcomes. */

/** The stages of a duty. Add new values at the end: stored rows refer to them by index. */
export const dutyStates = [
  'drawn',
  'committed',
  'revealed',
  'opened',
  'counted',
  'dissenting',
  'abstained',
  'silent',
  'equivocated',
  'late',
] as const;
export type DutyState = (typeof dutyStates)[number];

/** The outcome of one draw of the node's seat, and the reason. */
export type DutyView = {
  readonly job: string;
  readonly lane: number;
  readonly wave: number;
  readonly seat: number;
  readonly drawnHeight: number;
  /** The last stage that it reached. */
  readonly state: DutyState;
  readonly why: string;
  /** Tokens paid for the duty so far, as a decimal string. */
  readonly paid: string;
  readonly closedHeight: number | null;
};

/**
 * A summary of the latest draws, which shows whether it is normal that the node's seat was not
 * drawn.
 */
export type DutySummaryView = {
  readonly seat: number | null;
  /** Number of drawn jobs, and the heights of the first and last of these draws; 0 without any. */
  readonly jobs: number;
  readonly fromHeight: number;
  readonly toHeight: number;
  /** Number of seats that were drawn for them, in first and in later waves. */
  readonly firstSlots: number;
  readonly laterSlots: number;
  /** Number of draws of the node's seat, and their states. */
  readonly drawn: number;
  readonly states: Readonly<Record<string, number>>;
  /** Tokens, as a decimal string. */
  readonly paid: string;
  /** Probability that the first waves of these jobs draw a given seat at least once. */
  readonly chance: string;
  /** The summary in words. */
  readonly text: string;
};
