/** Finds the acceptable claims of a lane by counting votes in the public order of its seats. */

import { mark } from '../../assert.ts';
import { type CommonLaneRules, isReopened, laneTable } from '../common.ts';
import { distinctSeats } from '../votes.ts';
import { type LegacyLane, slotVotes } from './lane.ts';

/**
 * The claims that are acceptable now: for some prefix of the public order, `votes >= needed(d)`, where
 * d is the number of other seats in that prefix, regardless of what they did.
 *
 * This is a pure function of a set, so it holds under any scheduling, delay or suppression (theorem
 * 3). Only prefixes that end in a vote need to be checked: any other seat can only increase `needed`.
 * @returns Indexes into the lane's list of claims, in ascending order.
 * @see spec/protocol/legacy.md A24, A25
 */
export function acceptableClaims(lane: LegacyLane, rules: CommonLaneRules): readonly number[] {
  if (lane.claims.length === 0) return [];
  if (isReopened(lane)) {
    mark('A25');
    return lane.claims.flatMap((_, claim) =>
      distinctVoters(lane, claim) > rules.adversarial ? [claim] : [],
    );
  }
  mark('A24');
  const table = laneTable(lane, rules);
  const votes = lane.claims.map(() => 0);
  const acceptable = new Set<number>();
  for (const [place, slot] of lane.slots.entries()) {
    if (slot.claim === null || !slotVotes(slot)) continue;
    const count = votes[slot.claim]! + 1;
    votes[slot.claim] = count;
    if (count >= table.needed(place + 1 - count)) acceptable.add(slot.claim);
  }
  return [...lane.claims.keys()].filter((claim) => acceptable.has(claim));
}

export function distinctVoters(lane: LegacyLane, claim: number): number {
  return distinctSeats(lane, (slot) => slotVotes(slot) && slot.claim === claim);
}

/**
 * The claim with the most votes, its votes (0 if there is no such claim), and the number of other
 * slots.
 */
export function leadingClaim(lane: LegacyLane): {
  readonly claim: number | null;
  readonly votes: number;
  readonly others: number;
} {
  let best: number | null = null;
  let votes = 0;
  for (const claim of lane.claims.keys()) {
    const count = distinctVoters(lane, claim);
    if (count > votes) [best, votes] = [claim, count];
  }
  return { claim: best, votes, others: lane.slots.length - votes };
}
