/** Replays the log of a lane, block by block. */
import { mark } from '../../assert.ts';
import { messageHash } from '../../job/statement.ts';
import { emptyLane, type LaneRules } from '../../lane/lane.ts';
import { orderStatement } from '../../lane/order.ts';
import { awaitsDraw, drawWave, endBlock } from '../../lane/phases.ts';
import { slotVerdicts } from '../../lane/votes.ts';
import { closeLane, rulesOfLane } from '../../ledger/job-record.ts';
import {
  eventHeights,
  type LaneAuditor,
  type RecordedLane,
  type ReplayedLane,
  type ReplayInput,
  refused,
} from './lane-auditor.ts';

export const laneAuditor: LaneAuditor = {
  rules: rulesOf,
  replay,
  redrawSince: ({ base }) => base + 1,
  extraHeights: () => [],
  hasTimedWaves: true,
};

function rulesOf({ id, record, parameters, lane }: RecordedLane): LaneRules {
  return rulesOfLane(id, record, parameters, lane);
}

/**
 * The heights at which a phase timed out are taken from the record; everything else follows
 * from the log.
 * @see spec/protocol/receipt.md V71, V72
 */
function replay(recorded: RecordedLane, input: ReplayInput): ReplayedLane | string {
  mark('V71');
  mark('V72');
  const { closed, log, drawOf } = input;
  const rules = rulesOf(recorded);
  let lane = drawWave(emptyLane, rules, drawOf(0), 0);
  let at = 0;
  for (const height of eventHeights(closed, log)) {
    if (closed.waves[lane.waves.length]?.base === height - 1) {
      if (!awaitsDraw(lane)) return refused('REPLAY_WAVE');
      lane = drawWave(lane, rules, drawOf(lane.waves.length), 0);
    }
    for (let entry = log[at]; entry?.height === height; entry = log[++at]) {
      const message = messageHash(entry.signed);
      const time = { height, timeMs: 0 };
      const ordered = orderStatement(lane, rules, entry.signed.statement, message, time);
      if (!ordered.ok) return refused(ordered.code);
      lane = ordered.lane;
    }
    const last = lane.waves.length - 1;
    const isDrawn = closed.waves[last + 1]?.base === height;
    const ends = {
      commit: isDrawn || closed.waves[last]?.commitClose === height,
      name: isDrawn,
      publish: closed.closed === height,
    };
    lane = endBlock(lane, rules, { height, timeMs: 0, isOver: ({ kind }) => ends[kind] });
    if (lane.outcome !== 'open') break;
  }
  if (at !== log.length) return refused('REPLAY_REST');
  const verdicts = slotVerdicts(lane, rules);
  const seats = lane.slots.map(({ seat, wave }, place) => ({
    seat,
    wave,
    verdict: verdicts[place]!,
  }));
  return { closed: closeLane(lane), waves: lane.waves, seats };
}
