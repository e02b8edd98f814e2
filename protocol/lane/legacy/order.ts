/** Applies one ordered statement to a lane, or returns why it is refused. */

import { type SubtaskSize, verifyOpening } from '../../algebra/legacy/transcript.ts';
import { AssertionError, code, mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { hash } from '../../crypto/hash.ts';
import { stream } from '../../crypto/stream.ts';
import { laneSubtasks, subtaskItems } from '../../job/split.ts';
import {
  type Abstain,
  type Commit,
  commitDigest,
  type LaneClaim,
  type Open,
  type Reveal,
  type Statement,
} from '../../job/statement.ts';
import { blobCid } from '../../merkle/blob.ts';
import { openedItemCount } from '../../params.ts';
import { type CommonLaneRules, laneFuelMax, sameClaim } from '../common.ts';
import { type Ordered, refused } from '../order.ts';
import type { LegacyLane, LegacySlot, LegacyWave } from './lane.ts';

/**
 * Orders one statement at a height. Its job, lane and signature have been checked by the caller.
 * @see spec/protocol/legacy.md A1 to A22
 */
export function orderLegacyStatement(
  lane: LegacyLane,
  rules: CommonLaneRules,
  statement: Statement,
  message: Uint8Array,
  height: number,
): Ordered<LegacyLane> {
  if (lane.outcome !== 'open') return refused('A1', 'LANE_CLOSED');
  const { seat, wave: number, kind } = statement;
  const wave = lane.waves[number];
  const place = lane.slots.findIndex((slot) => slot.wave === number && slot.seat === seat);
  if (wave === undefined || place < 0 || !sameBytes(wave.drawId, statement.drawId))
    return refused('A2', 'LANE_NOT_DRAWN');
  const change = changeSlot(lane, rules, wave, lane.slots[place]!, statement, height);
  if (typeof change === 'string') return { ok: false, code: change };
  const entry = { kind, seat, wave: number, height, message };
  const slots = lane.slots.with(place, change.slot);
  return {
    ok: true,
    lane: { ...lane, slots, claims: change.claims ?? lane.claims, log: [...lane.log, entry] },
  };
}

type Change = { readonly slot: LegacySlot; readonly claims?: readonly LaneClaim[] };

function changeSlot(
  lane: LegacyLane,
  rules: CommonLaneRules,
  wave: LegacyWave,
  slot: LegacySlot,
  statement: Statement,
  height: number,
): Change | string {
  switch (statement.kind) {
    case 'commit':
      return commitSlot(wave, slot, statement);
    case 'abstain':
      return abstainSlot(slot, statement);
    case 'reveal':
      return revealSlot(lane, rules, wave, slot, statement, height);
    case 'open':
      return openSlot(lane, rules, wave, slot, statement);
    default:
      throw new AssertionError('the ledger refuses statements of other rules');
  }
}

function commitSlot(wave: LegacyWave, slot: LegacySlot, commit: Commit): Change | string {
  if (slot.abstained !== null) return code('A3', 'LANE_ABSTAINED');
  if (wave.commitClose !== null) return code('A4', 'LANE_COMMIT_LATE');
  if (slot.commit === null) {
    mark('A5');
    return { slot: { ...slot, commit: commit.digest } };
  }
  if (sameBytes(slot.commit, commit.digest) || slot.equivocated) return code('A7', 'LANE_KNOWN');
  mark('A6');
  return { slot: { ...slot, equivocated: true } };
}

function abstainSlot(slot: LegacySlot, abstain: Abstain): Change | string {
  if (slot.commit !== null) return code('A8', 'LANE_COMMITTED');
  if (slot.abstained !== null) return code('A9', 'LANE_KNOWN');
  mark('A10');
  return { slot: { ...slot, abstained: abstain.class } };
}

function revealSlot(
  lane: LegacyLane,
  rules: CommonLaneRules,
  wave: LegacyWave,
  slot: LegacySlot,
  reveal: Reveal,
  height: number,
): Change | string {
  if (wave.commitClose === null || height <= wave.commitClose)
    return code('A11', 'LANE_REVEAL_EARLY');
  if (slot.claim !== null) return code('A12', 'LANE_KNOWN');
  if (slot.equivocated) return code('A13', 'LANE_EQUIVOCATED');
  if (slot.commit === null || !sameBytes(slot.commit, commitDigest(reveal)))
    return code('A14', 'LANE_REVEAL_MISMATCH');
  if (reveal.claim.mapFuel > laneFuelMax(rules) || !valueFits(reveal))
    return code('A15', 'LANE_VALUE_MISMATCH');
  mark('A16');
  const known = lane.claims.findIndex((claim) => sameClaim(claim, reveal.claim));
  const claims = known < 0 ? [...lane.claims, reveal.claim] : lane.claims;
  const claim = known < 0 ? lane.claims.length : known;
  return {
    slot: { ...slot, claim, saltKey: reveal.saltKey, workRoot: reveal.workRoot },
    claims,
  };
}

function valueFits({ claim, value }: Reveal): boolean {
  if (value === null) return true;
  return claim.valueCid !== null && sameBytes(blobCid(value), claim.valueCid);
}

function openSlot(
  lane: LegacyLane,
  rules: CommonLaneRules,
  wave: LegacyWave,
  slot: LegacySlot,
  open: Open,
): Change | string {
  if (slot.wave === 0) return code('A17', 'LANE_OPENING_NEEDLESS');
  if (slot.claim === null || wave.openingBeacon === null) return code('A18', 'LANE_OPENING_EARLY');
  if (slot.opened) return code('A19', 'LANE_KNOWN');
  if (wave.closed !== null) return code('A20', 'LANE_OPENING_LATE');
  const { saltKey, workRoot } = slot;
  const picked = pickedItems(wave.openingBeacon, wave.drawId, slot.seat, rules);
  const sizes = subtaskSizes(rules);
  // A claim with a value says that no item failed, so an opening that shows a failure is wrong.
  const succeeded = lane.claims[slot.claim]!.valueCid !== null;
  const fits =
    open.openings.length === picked.length &&
    picked.every((pick, index) => {
      const opening = open.openings[index]!;
      if (succeeded && opening.subtaskValueHash === null) return false;
      return verifyOpening(workRoot!, saltKey!, sizes, pick, opening);
    });
  if (!fits) return code('A21', 'LANE_OPENING_WRONG');
  mark('A22');
  return { slot: { ...slot, opened: true } };
}

// Pick the items that a seat of a later wave must open.

/** An item of a subtask, by its index in the job. */
export type ItemPick = { readonly subtask: number; readonly item: number };

type LaneGeometry = Pick<CommonLaneRules, 'items' | 'subtasks' | 'lanes' | 'lane'>;

function subtaskSizes({ items, subtasks, lanes, lane }: LaneGeometry): readonly SubtaskSize[] {
  return laneSubtasks(subtasks, lanes, lane).map((subtask) => ({
    subtask,
    ...subtaskItems(items, subtasks, subtask),
  }));
}

/**
 * Distinct items of the lane, chosen by a beacon that was unknown when the seat committed.
 * @see spec/protocol/legacy.md A23
 */
export function pickedItems(
  beacon: Uint8Array,
  drawId: Uint8Array,
  seat: number,
  geometry: LaneGeometry,
): readonly ItemPick[] {
  const ranges = subtaskSizes(geometry);
  const total = ranges.reduce((sum, { first, end }) => sum + end - first, 0);
  mark('A23');
  const chance = stream(hash('opening', beacon, drawId, seat));
  const places = new Set<number>();
  while (places.size < Math.min(openedItemCount, total)) places.add(chance.below(total));
  return [...places].map((place) => {
    let left = place;
    for (const { subtask, first, end } of ranges) {
      if (left < end - first) return { subtask, item: first + left };
      left -= end - first;
    }
    throw new AssertionError(`item place ${place} lies in the lane`);
  });
}
