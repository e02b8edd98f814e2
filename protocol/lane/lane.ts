/**
 * The state of a lane whose claims stay hidden until they are accepted (rules 2 and later).
 *
 * A *lane* is the group of seats that executes the same subtasks, and a *claim* is a seat's result. No
 * claim is shown before it can be accepted, so a seat that is drawn later has nothing to copy:
 *
 * 1. *commit*: each seat submits a salted hash.
 * 2. *name*: each seat opens its commit, which reveals the claim's *name* (its hash) and a *proof*
 *    that only a seat that knows the claim can compute.
 * 3. *publish*: once enough seats have given the same name, one of them publishes the claim. Only then
 *    can the proofs be checked. Each proof that matches the claim counts as a vote.
 *
 * Commits stay open until there are enough for a result. If seats are silent, more are drawn before
 * any name is given; these draws are further *waves* of the same *round*. If a round ends without a
 * result, the next wave begins a new round.
 *
 * `votes.ts` counts votes in the public order of the seats, `order.ts` applies statements, and
 * `phases.ts` draws waves and handles the end of each block. A lane is a pure function of the ordered
 * statements, so replicas and auditors compute the same state.
 *
 * The rules are in spec/protocol/lanes.md.
 */

import { assert } from '../assert.ts';
import { type Codec, codec } from '../codec/codec.ts';
import {
  bool,
  fixedBytes,
  list,
  nullable,
  oneOf,
  type ShapeOf,
  struct,
  uint,
} from '../codec/schema.ts';
import { abstainClasses, type LaneClaim, laneClaimShape } from '../job/statement.ts';
import {
  digestBytes,
  heightMax,
  seatCountMax,
  timeMsMax,
  viewMax,
  waveCountMax,
} from '../params.ts';
import { type CommonLaneRules, laneOutcomes, laneSlotCountMax, logEntryShape } from './common.ts';

/** A slot has at most four messages: two commits, a name, a publication. */
const logEntryCountMax = laneSlotCountMax * 4;

const waveShape = struct({
  /** Height b whose successor's beacon drew the wave. */
  base: uint(heightMax),
  drawId: fixedBytes(digestBytes),
  /** Views skipped around the draw, each of which may have given an adversary another beacon. */
  skippedViews: uint(viewMax),
  /** Set when every seat has already been drawn: seats that gave no name may commit again. */
  reopened: bool,
  /** Chain time after which the wave no longer waits for every seat. */
  dueMs: uint(timeMsMax),
  /** Height at which commits were closed; null while the round is open. */
  commitClose: nullable(uint(heightMax)),
  /** Height after which the next wave is drawn. */
  closed: nullable(uint(heightMax)),
});

/** One draw of seats for a hidden lane. */
export type Wave = ShapeOf<typeof waveShape>;

const slotShape = struct({
  wave: uint(waveCountMax),
  seat: uint(seatCountMax - 1),
  commit: nullable(fixedBytes(digestBytes)),
  equivocated: bool,
  abstained: nullable(oneOf(abstainClasses)),
  /** The index, in the lane's `names`, of the name that the seat gave, and the seat's proof. */
  name: nullable(uint(laneSlotCountMax)),
  proof: nullable(fixedBytes(digestBytes)),
});

/** What one drawn seat did in one wave. Slots are listed in the public order of the draws. */
export type Slot = ShapeOf<typeof slotShape>;

const publishedShape = struct({ name: uint(laneSlotCountMax), claim: laneClaimShape });

const laneShape = struct({
  outcome: oneOf(laneOutcomes),
  /** The index of the accepted claim in `published`, and the height at which the lane closed. */
  accepted: nullable(uint(laneSlotCountMax)),
  closed: nullable(uint(heightMax)),
  waves: list(waveShape, waveCountMax + 1),
  slots: list(slotShape, laneSlotCountMax),
  names: list(fixedBytes(digestBytes), laneSlotCountMax),
  /** Claims that were acceptable when they were published. */
  published: list(publishedShape, laneSlotCountMax),
  log: list(logEntryShape, logEntryCountMax),
});

/** The state of one hidden lane, built from everything that has been ordered about it. */
export type LaneState = ShapeOf<typeof laneShape>;
export const laneCodec: Codec<LaneState> = codec(
  'hidden lane',
  8 * 1024 * 1024,
  laneShape,
  2 ** 20,
);

/** The constants of a hidden lane. They include the job, because proofs are bound to it. */
export type LaneRules = CommonLaneRules & {
  readonly job: Uint8Array;
  /** Whether the ledger reads the value, in which case the value must be published with its claim. */
  readonly needsValue?: boolean;
};

/** A hidden lane before its first wave. */
export const emptyLane: LaneState = {
  outcome: 'open',
  accepted: null,
  closed: null,
  waves: [],
  slots: [],
  names: [],
  published: [],
  log: [],
};

/** The last wave drawn. */
export function lastWave<AnyWave>(lane: { readonly waves: readonly AnyWave[] }): AnyWave {
  const wave = lane.waves.at(-1);
  assert(wave !== undefined, 'a drawn lane has a wave');
  return wave;
}

/** The claim that the lane accepted, or null if there is none. */
export function acceptedClaim({ accepted, published }: LaneState): LaneClaim | null {
  return accepted === null ? null : published[accepted]!.claim;
}
