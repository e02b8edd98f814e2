/**
 * What the audit of a receipt needs from a kind of lane, and the parts that the kinds share.
 *
 * `replay.ts` implements it for today's lanes, and `legacy/replay.ts` for those of rules 1.
 * `lane-kinds.ts` chooses between them.
 */

import { mark } from '../../assert.ts';
import { messageHash } from '../../job/statement.ts';
import type { CertifiedVerdict } from '../../lane/certified/lane.ts';
import { type CommonLaneRules, logEntryCodec, type WaveDraw } from '../../lane/common.ts';
import type { LegacySlotVerdict } from '../../lane/legacy/lane.ts';
import type { SlotVerdict } from '../../lane/votes.ts';
import type { NetworkParameters } from '../../ledger/genesis.ts';
import type { Header } from '../../ledger/header.ts';
import type { ClosedLane, JobPlan, JobRecord } from '../../ledger/job-record.ts';
import type { DrawnNetwork } from '../../ledger/jobs/certified-draw.ts';
import type { LoggedStatement } from './receipt.ts';

export type LaneAuditor = {
  readonly rules: (lane: RecordedLane) => CommonLaneRules;
  /** Replays a log with the ledger's rules. Returns the lane at its end, or a code if the log is impossible. */
  readonly replay: (lane: RecordedLane, input: ReplayInput) => ReplayedLane | string;
  /** The height since which views may have been skipped to force another draw after a wave. */
  readonly redrawSince: (wave: ClosedLane['waves'][number]) => number;
  /** The heights whose headers the replay needs, in addition to those of the draws. */
  readonly extraHeights: (lane: ClosedLane) => readonly number[];
  /** Whether adversarial seats can choose when a later wave is drawn, by withholding their commits. */
  readonly hasTimedWaves: boolean;
};

/** One lane of a proved record. */
export type RecordedLane = {
  readonly id: Uint8Array;
  readonly record: JobRecord;
  readonly parameters: NetworkParameters;
  readonly lane: number;
};

export type ReplayInput = {
  /** The lane in the job's record, of which only heights are used. */
  readonly closed: ClosedLane;
  readonly log: readonly LoggedStatement[];
  /** The draw of a wave in the record. */
  readonly drawOf: (wave: number) => WaveDraw;
  readonly headerAt: (height: number) => Header;
  readonly network: DrawnNetwork;
  readonly plan: JobPlan;
};

/** What a drawn seat did in a wave. */
export type SeatVerdict = LegacySlotVerdict | SlotVerdict;

/** A replayed lane, in a form that is independent of the network's version. */
export type ReplayedLane<Verdict = SeatVerdict | CertifiedVerdict> = {
  readonly closed: ClosedLane;
  readonly waves: readonly { readonly skippedViews: number; readonly reopened: boolean }[];
  /** In the public order of the draws. */
  readonly seats: readonly {
    readonly seat: number;
    readonly wave: number;
    readonly verdict: Verdict;
  }[];
};

/** The encoded entries of a log. */
export function logEntries(log: readonly LoggedStatement[]): readonly Uint8Array[] {
  return log.map(({ height, signed }) => {
    const { kind, seat, wave } = signed.statement;
    return logEntryCodec.encode({ kind, seat, wave, height, message: messageHash(signed) });
  });
}

export function refused(code: string): string {
  mark('V27');
  return code;
}

/** The heights at which something can happen to the lane, in ascending order. */
export function eventHeights(
  closed: ClosedLane,
  log: readonly LoggedStatement[],
): readonly number[] {
  const heights = new Set(log.map(({ height }) => height));
  for (const { base, commitClose } of closed.waves) {
    heights.add(base).add(base + 1);
    if (commitClose !== null) heights.add(commitClose).add(commitClose + 1);
  }
  if (closed.closed !== null) heights.add(closed.closed);
  const first = closed.waves[0]!.base;
  return [...heights].filter((height) => height > first).sort((a, b) => a - b);
}
