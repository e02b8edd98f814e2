/**
 * The state of a lane whose claims stay hidden until they are accepted: from rules 2 on.
 *
 * A *lane* is the group of seats that executes the same subtasks; its claim is what they came to.
 * Nobody shows a claim before it can be accepted, so that whoever is drawn late has nothing to copy:
 *
 * 1. *commit*: each seat orders a salted hash.
 * 2. *name*: it opens the hash to the claim's *name* (a hash of it) and a *proof* that only a seat
 *    which knows the claim can make.
 * 3. *publish*: once enough seats have given one name, one of them shows the claim. Only now can the
 *    proofs be checked; those that fit it are votes.
 *
 * Commits stay open until they suffice for a result. Where seats are silent, more are drawn before
 * anything is named: such draws are further *waves* of the same *round*. If a round ends without a
 * result, the next wave begins another one.
 *
 * `votes.ts` counts along the public order of the seats, `order.ts` applies statements, `phases.ts`
 * draws waves and ends blocks. A lane is a function of what was ordered: replicas and auditors come
 * to the same one.
 *
 * The rules are in spec/protocol/hidden.md.
 */

import { assert } from '../../assert.ts';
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
import { abstainClasses, type LaneClaim, laneClaimShape } from '../../job/statement.ts';
import {
  digestBytes,
  heightMax,
  seatCountMax,
  timeMsMax,
  viewMax,
  waveCountMax,
} from '../../params.ts';
import { type LaneRules, laneOutcomes, laneSlotCountMax, logEntryShape } from '../lane.ts';

/** A slot has at most four messages: two commits, a name, a publication. */
const logEntryCountMax = laneSlotCountMax * 4;

const waveShape = struct({
  /** Height b whose successor's beacon drew the wave. */
  base: uint(heightMax),
  drawId: fixedBytes(digestBytes),
  /** Views skipped around the draw, each of which may have given an adversary another beacon. */
  skippedViews: uint(viewMax),
  /** All seats were used: those without a name may commit again. */
  reopened: bool,
  /** Chain time from which on the wave no longer waits for everybody. */
  dueMs: uint(timeMsMax),
  /** Height at which commits were closed; null while the round is open. */
  commitClose: nullable(uint(heightMax)),
  /** Height after which the next wave is drawn. */
  closed: nullable(uint(heightMax)),
});

/** One draw of seats for a hidden lane. */
export type HiddenWave = ShapeOf<typeof waveShape>;

const slotShape = struct({
  wave: uint(waveCountMax),
  seat: uint(seatCountMax - 1),
  commit: nullable(fixedBytes(digestBytes)),
  equivocated: bool,
  abstained: nullable(oneOf(abstainClasses)),
  /** Place of the name that it gave in the lane's list, and its proof. */
  name: nullable(uint(laneSlotCountMax)),
  proof: nullable(fixedBytes(digestBytes)),
});

/** What one drawn seat did in one wave. Slots stand in the public order of the draws. */
export type HiddenSlot = ShapeOf<typeof slotShape>;

const publishedShape = struct({ name: uint(laneSlotCountMax), claim: laneClaimShape });

const laneShape = struct({
  outcome: oneOf(laneOutcomes),
  /** The accepted claim's place among the published ones, and the height at which the lane closed. */
  accepted: nullable(uint(laneSlotCountMax)),
  closed: nullable(uint(heightMax)),
  waves: list(waveShape, waveCountMax + 1),
  slots: list(slotShape, laneSlotCountMax),
  names: list(fixedBytes(digestBytes), laneSlotCountMax),
  /** Claims that were acceptable when they were published. */
  published: list(publishedShape, laneSlotCountMax),
  log: list(logEntryShape, logEntryCountMax),
});

/** Everything ordered about one hidden lane. */
export type HiddenLane = ShapeOf<typeof laneShape>;
export const hiddenLaneCodec: Codec<HiddenLane> = codec(
  'hidden lane',
  8 * 1024 * 1024,
  laneShape,
  2 ** 20,
);

/** The constants of a hidden lane: proofs name its job. */
export type HiddenRules = LaneRules & {
  readonly job: Uint8Array;
  /** The ledger reads the value, which has to be published with its claim. */
  readonly needsValue?: boolean;
};

/** A hidden lane before its first wave. */
export const emptyHiddenLane: HiddenLane = {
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
export function lastWave(lane: HiddenLane): HiddenWave {
  const wave = lane.waves.at(-1);
  assert(wave !== undefined, 'a drawn lane has a wave');
  return wave;
}

/** The claim that the lane accepted; null without one. */
export function acceptedClaim({ accepted, published }: HiddenLane): LaneClaim | null {
  return accepted === null ? null : published[accepted]!.claim;
}
