/** Our seat's statements in a hidden lane: commits, names and publishes its claim. */

import { assert, mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import { claimName, claimProof, nameCommit, type Statement } from '../job/statement.ts';
import type { LaneState } from '../lane/lane.ts';
import { rulesOfLane } from '../ledger/job-record.ts';
import { laneEntry } from '../ledger/jobs/lane-entry.ts';
import { type FinalJob, subject } from './lane-handler.ts';
import { withOne, withPendingStatements } from './pending-lanes.ts';
import type { DutyState, ReplicaState } from './state.ts';

/** Placeholder for the hash of a statement that is only applied as a trial. */
const unsigned = new Uint8Array(32);

/**
 * Sends the statements that are due for a lane. Returns whether the duty continues.
 *
 * A name is held back until no other seat of the round can still commit: either a final block has closed
 * the commits, or we have received a statement from every seat. A claim is only published once the
 * proofs received make it acceptable. Both conditions are evaluated on the lane as it will be when all
 * received statements are ordered.
 * @see spec/protocol/replica.md R73, R74, R75, R76
 */
export function followLane(
  state: ReplicaState,
  held: DutyState,
  { cursor, record }: FinalJob,
  say: (statement: Statement) => void,
): boolean {
  const { duty } = held;
  const lane = laneEntry(cursor, duty.job, duty.lane).existing();
  const { outcome } = held.execution;
  const slot = lane.slots.find(({ wave, seat }) => wave === duty.wave && seat === duty.seat);
  assert(slot !== undefined, 'a draw has one set of slots');
  const isDrawnAgain = lane.slots.some((one) => one.wave > duty.wave && one.seat === duty.seat);
  if (outcome === null && slot.commit === null && isDrawnAgain) {
    mark('R73');
    return false;
  }
  if (outcome === null) return true;
  if (slot.abstained !== null || slot.equivocated) return true;
  const isLate = slot.commit === null && lane.waves[duty.wave]!.commitClose !== null;
  // The outcome is kept, because the lane may draw this seat again.
  if (isLate) return true;
  const about = subject(held);
  if (outcome.kind === 'local') {
    if (slot.commit === null) say({ kind: 'abstain', ...about, class: outcome.class });
    return true;
  }
  const { claim, inlineValue: value } = outcome;
  const name = claimName(duty.job, duty.lane, claim);
  const proof = claimProof(about, claim);
  const named = { kind: 'name', ...about, salt: duty.saltKey, name, proof } as const;
  const digest = nameCommit(named);
  if (slot.commit === null) {
    mark('R74');
    say({ kind: 'commit', ...about, digest });
  } else if (!sameBytes(slot.commit, digest)) return true;
  const rules = rulesOfLane(duty.job, record, state.rules.ledger.genesis.parameters, duty.lane);
  const at = { height: state.final.header.height + 1, timeMs: state.now };
  const ordered = (before: LaneState, statement: Statement): LaneState | null =>
    withOne(before, rules, { statement }, unsigned, at);
  let heard = withPendingStatements(state.pool, lane, rules, at);
  if (slot.name === null) {
    const given = ordered(heard, named);
    if (given === null && !hasGiven(heard, held)) return true;
    mark('R75');
    say(named);
    heard = given ?? heard;
  }
  const published = { kind: 'publish', ...about, claim, value } as const;
  if (ordered(heard, published) !== null) {
    mark('R76');
    say(published);
  }
  return true;
}

/** Whether the lane already contains our name statement. */
function hasGiven({ slots }: LaneState, { duty }: DutyState): boolean {
  return slots.some(
    ({ wave, seat, name }) => wave === duty.wave && seat === duty.seat && name !== null,
  );
}
