/** Counts the votes of a hidden lane along the public order of its seats. */

import { mark } from '../../assert.ts';
import { sameBytes } from '../../brand.ts';
import { claimProof, type LaneClaim } from '../../job/statement.ts';
import { laneTable } from '../lane.ts';
import { acceptedClaim, type HiddenLane, type HiddenRules, type HiddenSlot } from './lane.ts';

/** Whether a slot counts for something. */
type Counts = (slot: HiddenSlot) => boolean;

/**
 * Whether the slots that count are enough for a result: for some prefix of the public order, as many
 * as the accept table needs beside all others of that prefix.
 *
 * Once all seats were drawn, a seat can have several slots and places prove nothing: then more than
 * K distinct seats are enough.
 * @see spec/protocol/hidden.md H12, H13
 */
export function isEnough(lane: HiddenLane, rules: HiddenRules, counts: Counts): boolean {
  if (lane.waves.some(({ reopened }) => reopened)) {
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

/** Distinct seats among the slots that count. */
export function distinctSeats({ slots }: HiddenLane, counts: Counts): number {
  return new Set(slots.filter(counts).map(({ seat }) => seat)).size;
}

/** Slots that gave a name. */
const gave =
  (name: number): Counts =>
  (slot) =>
    slot.name === name;

/** Slots whose proof is that of a claim: the only votes. @see spec/protocol/hidden.md H4 */
export function votesFor(lane: HiddenLane, rules: HiddenRules, place: number): Counts {
  mark('H4');
  const { name, claim } = lane.published[place]!;
  return fitting(lane, rules, name, claim);
}

/** Slots that gave this name with the proof of this claim. */
export function fitting(
  { waves }: HiddenLane,
  { job, lane }: HiddenRules,
  name: number,
  claim: LaneClaim,
): Counts {
  return (slot) => {
    if (slot.name !== name || slot.proof === null) return false;
    const { drawId } = waves[slot.wave]!;
    return sameBytes(slot.proof, claimProof({ drawId, job, lane, seat: slot.seat }, claim));
  };
}

/** Names that enough slots gave, whatever their proofs are. */
export function ripeNames(lane: HiddenLane, rules: HiddenRules): readonly number[] {
  return [...lane.names.keys()].filter((name) => isEnough(lane, rules, gave(name)));
}

/** Whether a commit of this slot may still be opened to any name. */
export function isSealed({ waves }: HiddenLane, slot: HiddenSlot): boolean {
  const { commit, equivocated, name, wave } = slot;
  return commit !== null && !equivocated && name === null && waves[wave]!.commitClose === null;
}

/** Whether a result is possible if all sealed commits turn out to hold the same claim. */
export function commitsSuffice(lane: HiddenLane, rules: HiddenRules): boolean {
  const names = [null, ...lane.names.keys()];
  return names.some((name) => isEnough(lane, rules, mayGive(lane, name)));
}

const mayGive =
  (lane: HiddenLane, name: number | null): Counts =>
  (slot) =>
    (name !== null && slot.name === name) || isSealed(lane, slot);

/**
 * The votes that the best claim may have, and all other slots: what the next wave is sized by. Of a
 * name that was ripe and whose claim nobody published only half counts, since its proofs may be
 * made up.
 * @see spec/protocol/hidden.md H22
 */
export function standing(
  lane: HiddenLane,
  rules: HiddenRules,
): { readonly votes: number; readonly others: number } {
  mark('H22');
  const ripe = new Set(ripeNames(lane, rules));
  const sealed = distinctSeats(lane, (slot) => isSealed(lane, slot));
  const given = [...lane.names.keys()].map((name) => {
    const seats = distinctSeats(lane, gave(name));
    return ripe.has(name) ? Math.floor(seats / 2) : seats;
  });
  const votes = sealed + Math.max(0, ...given);
  return { votes, others: lane.slots.length - votes };
}

/** The final status of a seat's slot: information for people, no evidence of misbehaviour. */
export type HiddenVerdict =
  | 'agreed'
  | 'dissenting'
  | 'silent'
  | 'abstaining'
  | 'equivocating'
  | 'unproven';

/** Describes every slot of a lane, in the public order. */
export function hiddenVerdicts(lane: HiddenLane, rules: HiddenRules): readonly HiddenVerdict[] {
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
