/**
 * Our seat's statements in a lane of rules 1: commits, reveals and opens its claim.
 *
 * Whenever the chain advances, the lane's phase decides what is sent:
 *
 * 1. *commit*: a salted hash of our claim, as soon as the lane has been executed.
 * 2. *reveal*: the claim itself, once a final block has closed the commits.
 * 3. *open*: in a later wave, the items that the beacon picked from our work.
 *
 * A seat that cannot execute the lane abstains instead.
 */

import { openItem } from '../../algebra/legacy/transcript.ts';
import { assert, mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { commitDigest, type Reveal, type Statement } from '../../job/statement.ts';
import type { LegacySlot, LegacyWave } from '../../lane/legacy/lane.ts';
import { pickedItems } from '../../lane/legacy/order.ts';
import type { JobRecord } from '../../ledger/job-record.ts';
import { legacyLaneEntry, rulesOfLegacyLane } from '../../ledger/legacy/jobs.ts';
import type { LaneOutcome } from '../input.ts';
import { type FinalJob, subject } from '../lane-handler.ts';
import type { DutyState, ReplicaState } from '../state.ts';

/** Sends the statements that are due for a lane. Returns whether the duty continues. */
export function followLegacyLane(
  state: ReplicaState,
  held: DutyState,
  { cursor, record }: FinalJob,
  say: (statement: Statement) => void,
): boolean {
  const { duty } = held;
  const lane = legacyLaneEntry(cursor, duty.job, duty.lane).existing();
  const wave = lane.waves[duty.wave]!;
  const { outcome } = held.execution;
  const slot = lane.slots.find(({ wave: w, seat }) => w === duty.wave && seat === duty.seat);
  assert(slot !== undefined, 'a draw has one set of slots');
  const isDrawnAgain = lane.slots.some((one) => one.wave > duty.wave && one.seat === duty.seat);
  if (outcome === null && slot.commit === null && isDrawnAgain) {
    // Executing the same lane twice would further delay a seat that is already late.
    mark('R73');
    return false;
  }
  if (outcome === null || slot.abstained !== null) return true;
  if (outcome.kind === 'done' && slot.commit === null && wave.commitClose !== null) {
    // Too late for this wave: the outcome can no longer be committed.
    mark('R48');
    return false;
  }
  if (outcome.kind === 'local') {
    if (slot.commit !== null) return true;
    mark('R49');
    say({ kind: 'abstain', ...subject(held), class: outcome.class });
    return true;
  }
  const opened = opening(held, outcome);
  const digest = commitDigest(opened);
  if (slot.commit === null) {
    mark('R50');
    say({ kind: 'commit', ...subject(held), digest });
    return true;
  }
  if (wave.commitClose === null || !sameBytes(slot.commit, digest)) return true;
  if (slot.claim === null) {
    mark('R51');
    say({ kind: 'reveal', ...opened, value: outcome.inlineValue });
    return true;
  }
  if (duty.wave > 0 && !slot.opened && wave.openingBeacon !== null && wave.closed === null) {
    mark('R52');
    say(openStatement(state, held, outcome, record, wave, slot));
  }
  return true;
}

type Done = Extract<LaneOutcome, { kind: 'done' }>;

function opening(held: DutyState, { claim, workRoot }: Done): Omit<Reveal, 'value'> {
  return { ...subject(held), claim, saltKey: held.duty.saltKey, workRoot };
}

function openStatement(
  state: ReplicaState,
  held: DutyState,
  outcome: Done,
  record: JobRecord,
  wave: LegacyWave,
  slot: LegacySlot,
): Statement {
  const { duty } = held;
  const rules = rulesOfLegacyLane(record, state.rules.ledger, duty.lane);
  assert(wave.openingBeacon !== null, 'the opening beacon is known');
  const picks = pickedItems(wave.openingBeacon, duty.drawId, slot.seat, rules);
  const openings = picks.map(({ subtask, item }) => openItem(outcome.transcript!, subtask, item));
  return { kind: 'open', ...subject(held), openings };
}
