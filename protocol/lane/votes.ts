/** Counts the votes of a hidden lane in the public order of its seats. */

import { mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import { claimProof, type LaneClaim } from '../job/statement.ts';
import { isReopened, laneTable } from './common.ts';
import { acceptedClaim, type LaneRules, type LaneState, type Slot } from './lane.ts';

/** A predicate that selects the slots to count. */
type Counts = (slot: Slot) => boolean;

/**
 * Whether the selected slots are enough for a result: some prefix of the public order must contain as
 * many of them as the accept table requires, given the number of other slots in that prefix.
 *
 * Once every seat has been drawn, a seat can have several slots and positions prove nothing. In that
 * case more than K distinct seats are enough.
 * @see spec/protocol/lanes.md H12, H13
 */
export function isEnough(lane: LaneState, rules: LaneRules, counts: Counts): boolean {
  if (isReopened(lane)) {
    mark('H13');
    return distinctSeats(lane, counts) > rules.adversarial;
  }
  mark('H12');
  const table = laneTable(lane, rules);
  let votes = 0;
  return lane.slots.some((slot, place) => {
    if (!counts(slot)) return false;
    votes += 1;
    return votes >= table.needed(place + 1 - votes);
  });
}

/** The number of distinct seats among the selected slots. */
export function distinctSeats<AnySlot extends Pick<Slot, 'seat'>>(
  { slots }: { readonly slots: readonly AnySlot[] },
  counts: (slot: AnySlot) => boolean,
): number {
  return new Set(slots.filter(counts).map(({ seat }) => seat)).size;
}

/** Selects the slots that gave this name. */
const hasName =
  (name: number): Counts =>
  (slot) =>
    slot.name === name;

/**
 * Selects the slots whose proof matches a published claim. Only these are votes.
 * @see spec/protocol/lanes.md H4
 */
export function votesFor(lane: LaneState, rules: LaneRules, place: number): Counts {
  mark('H4');
  const { name, claim } = lane.published[place]!;
  return fitting(lane, rules, name, claim);
}

/** Selects the slots that gave this name with a valid proof of this claim. */
export function fitting(
  { waves }: LaneState,
  { job, lane }: LaneRules,
  name: number,
  claim: LaneClaim,
): Counts {
  return (slot) => {
    if (slot.name !== name || slot.proof === null) return false;
    const { drawId } = waves[slot.wave]!;
    return sameBytes(slot.proof, claimProof({ drawId, job, lane, seat: slot.seat }, claim));
  };
}

/** The *ripe* names: names that enough slots gave, whether or not their proofs are valid. */
export function ripeNames(lane: LaneState, rules: LaneRules): readonly number[] {
  return [...lane.names.keys()].filter((name) => isEnough(lane, rules, hasName(name)));
}

/** Whether a commit of this slot may still be opened to any name. */
export function isSealed({ waves }: LaneState, slot: Slot): boolean {
  const { commit, equivocated, name, wave } = slot;
  return commit !== null && !equivocated && name === null && waves[wave]!.commitClose === null;
}

/** Whether a result is possible if all sealed commits turn out to hold the same claim. */
export function commitsSuffice(lane: LaneState, rules: LaneRules): boolean {
  const names = [null, ...lane.names.keys()];
  return names.some((name) => isEnough(lane, rules, mayGive(lane, name)));
}

const mayGive =
  (lane: LaneState, name: number | null): Counts =>
  (slot) =>
    (name !== null && slot.name === name) || isSealed(lane, slot);

/**
 * The votes that the leading claim could have, and the number of other slots. These determine the size
 * of the next wave. A ripe name whose claim was never published counts only half, since its proofs may
 * be fabricated.
 * @see spec/protocol/lanes.md H22
 */
export function leadingVotes(
  lane: LaneState,
  rules: LaneRules,
): { readonly votes: number; readonly others: number } {
  mark('H22');
  const ripe = new Set(ripeNames(lane, rules));
  const sealed = distinctSeats(lane, (slot) => isSealed(lane, slot));
  const given = [...lane.names.keys()].map((name) => {
    const seats = distinctSeats(lane, hasName(name));
    return ripe.has(name) ? Math.floor(seats / 2) : seats;
  });
  const votes = sealed + Math.max(0, ...given);
  return { votes, others: lane.slots.length - votes };
}

/** The final status of a seat's slot. It is informational, not evidence of misbehavior. */
export type SlotVerdict =
  | 'agreed'
  | 'dissenting'
  | 'silent'
  | 'abstaining'
  | 'equivocating'
  | 'unproven';

/** Describes every slot of a lane, in the public order. */
export function slotVerdicts(lane: LaneState, rules: LaneRules): readonly SlotVerdict[] {
  const { accepted, published } = lane;
  const agrees = acceptedClaim(lane) === null ? null : votesFor(lane, rules, accepted!);
  return lane.slots.map((slot) => {
    if (slot.equivocated) return 'equivocating';
    if (slot.abstained !== null) return 'abstaining';
    if (slot.name === null) return 'silent';
    if (agrees?.(slot)) return 'agreed';
    return agrees !== null && slot.name === published[accepted!]!.name ? 'unproven' : 'dissenting';
  });
}
