/**
 * The state of a lane whose seats reveal their claims (rules 1).
 *
 * The lane goes through three phases:
 *
 * 1. *commit*: each seat submits a salted hash of its result before it can see any other result.
 * 2. *reveal*: once the commits are closed in a final block, the seats show what they committed to.
 * 3. *open*: seats of later waves also open a few items of their work, picked at random.
 *
 * A slot votes for the *claim* that it revealed. `votes.ts` counts votes in the public order of the
 * draw and decides which claim is acceptable. If none is, `phases.ts` draws another *wave* of seats.
 * `order.ts` applies statements as blocks order them, or returns why a statement is refused.
 *
 * The rules are in spec/protocol/legacy.md.
 */

import { type Codec, codec } from '../../codec/codec.ts';
import {
  bool,
  fixedBytes,
  list,
  nullable,
  oneOf,
  type ShapeOf,
  struct,
  uint,
} from '../../codec/schema.ts';
import { abstainClasses, laneClaimShape } from '../../job/statement.ts';
import {
  digestBytes,
  heightMax,
  seatCountMax,
  timeMsMax,
  viewMax,
  waveCountMax,
} from '../../params.ts';
import { laneOutcomes, laneSlotCountMax, logEntryShape } from '../common.ts';
import type { SlotVerdict } from '../votes.ts';

/** A slot has at most three messages: commit, reveal, open. */
const logEntryCountMax = laneSlotCountMax * 3;

const waveShape = struct({
  /** Height b whose successor's beacon drew the wave. */
  base: uint(heightMax),
  drawId: fixedBytes(digestBytes),
  /**
   * Views skipped around the draw, each of which may have given an adversary another beacon to
   * choose from.
   */
  skippedViews: uint(viewMax),
  /** All seats without an admissible reveal may commit again. */
  reopened: bool,
  commitByMs: uint(timeMsMax),
  revealByMs: uint(timeMsMax),
  closeMs: uint(timeMsMax),
  /** Height c at which the commit phase closed, and the beacon of c + 1. */
  commitClose: nullable(uint(heightMax)),
  /** The view of that block. Views skipped after it count toward the next draw. */
  commitCloseView: nullable(uint(viewMax)),
  openingBeacon: nullable(fixedBytes(digestBytes)),
  /** Heights at which the reveal phase and the opening phase closed. */
  revealClose: nullable(uint(heightMax)),
  closed: nullable(uint(heightMax)),
});

/** One draw of seats for a lane. */
export type LegacyWave = ShapeOf<typeof waveShape>;

const slotShape = struct({
  wave: uint(waveCountMax),
  seat: uint(seatCountMax - 1),
  commit: nullable(fixedBytes(digestBytes)),
  equivocated: bool,
  abstained: nullable(oneOf(abstainClasses)),
  /** The index of the revealed claim in the lane's `claims`. */
  claim: nullable(uint(laneSlotCountMax)),
  saltKey: nullable(fixedBytes(digestBytes)),
  workRoot: nullable(fixedBytes(digestBytes)),
  opened: bool,
});

/** What one drawn seat did in one wave. Slots are listed in the public order of the draw. */
export type LegacySlot = ShapeOf<typeof slotShape>;

const laneShape = struct({
  outcome: oneOf(laneOutcomes),
  /** The index of the accepted claim, and the height at which the lane closed. */
  accepted: nullable(uint(laneSlotCountMax)),
  closed: nullable(uint(heightMax)),
  waves: list(waveShape, waveCountMax + 1),
  slots: list(slotShape, laneSlotCountMax),
  claims: list(laneClaimShape, laneSlotCountMax),
  log: list(logEntryShape, logEntryCountMax),
});

/** The state of one lane, built from everything that has been ordered about it. */
export type LegacyLane = ShapeOf<typeof laneShape>;
export const legacyLaneCodec: Codec<LegacyLane> = codec(
  'lane',
  8 * 1024 * 1024,
  laneShape,
  2 ** 20,
);

/** A lane before its first wave. */
export const emptyLegacyLane: LegacyLane = {
  outcome: 'open',
  accepted: null,
  closed: null,
  waves: [],
  slots: [],
  claims: [],
  log: [],
};

/** Whether a slot's claim counts as a vote: it was revealed and, if required, opened. */
export function slotVotes(slot: LegacySlot): boolean {
  return slot.claim !== null && !slot.equivocated && (slot.wave === 0 || slot.opened);
}

/**
 * The final status of a seat's slot. It is information for users and receipts, not evidence of
 * misbehavior.
 */
export type LegacySlotVerdict = Exclude<SlotVerdict, 'unproven'> | 'unopened';

export function legacySlotVerdict(slot: LegacySlot, accepted: number | null): LegacySlotVerdict {
  if (slot.equivocated) return 'equivocating';
  if (slot.abstained !== null) return 'abstaining';
  if (slot.claim === null) return 'silent';
  if (!slotVotes(slot)) return 'unopened';
  return slot.claim === accepted ? 'agreed' : 'dissenting';
}
