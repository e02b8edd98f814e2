/** The duties that a seat of an earlier release does in the lanes of rules 1, which replicas no longer do. */
import { saltInput } from '../../protocol/algebra/execution-order.ts';
import { hex } from '../../protocol/bytes.ts';
import {
  commitDigest,
  type Statement,
  signedStatementCodec,
  statementMessage,
} from '../../protocol/job/statement.ts';
import { pickedItems } from '../../protocol/lane/legacy/order.ts';
import { legacyLaneEntry, rulesOfLegacyLane } from '../../protocol/ledger/legacy/jobs.ts';
import { type LaneRef, StateCursor } from '../../protocol/ledger/state.ts';
import { openLanes } from '../../protocol/replica/duty.ts';
import type { ReplicaState } from '../../protocol/replica/state.ts';
import { laneTranscript, openItem, subtaskWork } from '../support/lane/work-commitments.ts';
import { traceLane } from './lane.ts';
import type { World } from './world.ts';

/** Makes the chosen honest machines send their due statements after each final block of rules 1. */
export function addLegacySeats(world: World, isChosen: (machine: number) => boolean): void {
  world.watchers.push((node, effect) => {
    const { state, seat } = node;
    if (effect.kind !== 'finalize' || !isChosen(seat) || state?.rules.ledger.version !== 1) return;
    for (const ref of openLanes(state.final))
      for (const statement of dueStatements(state, seat, ref)) {
        const message = statementMessage(statement, world.network.rules.network);
        const signature = state.rules.keys!.sign(message);
        const bytes = signedStatementCodec.encode({ statement, signature });
        for (const to of world.nodes) world.whisper(node, to, bytes);
      }
  });
}

function dueStatements(state: ReplicaState, seat: number, { job, lane }: LaneRef): Statement[] {
  const cursor = new StateCursor(state.final.map);
  const { outcome, slots, waves } = legacyLaneEntry(cursor, job, lane).existing();
  if (outcome !== 'open') return [];
  const rules = rulesOfLegacyLane(cursor.job(job)!, state.rules.ledger, lane);
  const signed = state.jobs.get(hex(job))!;
  return slots.flatMap((slot): Statement[] => {
    if (slot.seat !== seat) return [];
    const { drawId, commitClose, openingBeacon, closed } = waves[slot.wave]!;
    const subject = { seat, job, lane, wave: slot.wave, drawId };
    // No rule checks the order of a seat's items, so any seed will do.
    const duty = { ...subject, signed, lanes: rules.lanes, beacon: drawId };
    const { claim, value, traces } = traceLane(duty, {});
    const saltKey = state.rules.keys!.keyedHash(saltInput(drawId, job, lane));
    const transcript = laneTranscript(traces.map((trace) => subtaskWork(trace, saltKey)));
    const reveal = { ...subject, claim, saltKey, workRoot: transcript.workRoot };
    if (slot.commit === null)
      return commitClose === null
        ? [{ kind: 'commit', ...subject, digest: commitDigest(reveal) }]
        : [];
    if (commitClose === null) return [];
    if (slot.claim === null) return [{ kind: 'reveal', ...reveal, value }];
    if (slot.wave === 0 || slot.opened || openingBeacon === null || closed !== null) return [];
    const picks = pickedItems(openingBeacon, drawId, seat, rules);
    const openings = picks.map(({ subtask, item }) => openItem(transcript, subtask, item));
    return [{ kind: 'open', ...subject, openings }];
  });
}
