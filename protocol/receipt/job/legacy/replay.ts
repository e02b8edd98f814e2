/** Replays the log of a lane of rules 1, whose seats reveal their claims and open items. */
import { mark } from '../../../assert.ts';
import { zeroDigest } from '../../../crypto/hash.ts';
import { messageHash } from '../../../job/statement.ts';
import type { CommonLaneRules } from '../../../lane/common.ts';
import { emptyLegacyLane, type LegacyLane, legacySlotVerdict } from '../../../lane/legacy/lane.ts';
import { orderLegacyStatement } from '../../../lane/legacy/order.ts';
import {
  drawLegacyWave,
  endLegacyBlock,
  type LegacyBlockEnd,
} from '../../../lane/legacy/phases.ts';
import { awaitsDraw } from '../../../lane/phases.ts';
import { type ClosedLane, commonLaneRules } from '../../../ledger/job-record.ts';
import { closeLegacyLane } from '../../../ledger/legacy/closed-lane.ts';
import {
  eventHeights,
  type LaneAuditor,
  type RecordedLane,
  type ReplayedLane,
  type ReplayInput,
  refused,
} from '../lane-auditor.ts';

export const legacyLaneAuditor: LaneAuditor = {
  rules: rulesOf,
  replay,
  redrawSince: ({ commitClose }) => commitClose!,
  extraHeights,
  hasTimedWaves: false,
};

function rulesOf({ record, parameters, lane }: RecordedLane): CommonLaneRules {
  return commonLaneRules(record, record.plan!, parameters, lane);
}

/**
 * The commits of a wave close at height c. Views that were skipped since c count in the next draw, and
 * the beacon of c + 1 picks the openings of a later wave.
 */
function extraHeights({ waves }: ClosedLane): readonly number[] {
  const heights: number[] = [];
  for (const [wave, { commitClose }] of waves.entries()) {
    if (commitClose === null) continue;
    if (wave + 1 < waves.length) heights.push(commitClose);
    if (wave > 0) heights.push(commitClose + 1);
  }
  return heights;
}

/**
 * Two facts are taken from the record, because only all headers of the job could prove them: the height
 * c at which a commit phase met its deadline, and that f + 1 leaders had a block in each phase.
 * @see spec/protocol/receipt.md V27 to V29
 */
function replay(recorded: RecordedLane, input: ReplayInput): ReplayedLane | string {
  const { closed, log, drawOf } = input;
  const rules = rulesOf(recorded);
  let lane = drawLegacyWave(emptyLegacyLane, rules, drawOf(0));
  let at = 0;
  for (const height of eventHeights(closed, log)) {
    const next = closed.waves[lane.waves.length];
    if (next !== undefined && next.base === height - 1) {
      if (!awaitsDraw(lane)) return refused('REPLAY_WAVE');
      lane = drawLegacyWave(lane, rules, drawOf(lane.waves.length));
    }
    for (let entry = log[at]; entry?.height === height; entry = log[++at]) {
      const message = messageHash(entry.signed);
      const ordered = orderLegacyStatement(lane, rules, entry.signed.statement, message, height);
      if (!ordered.ok) return refused(ordered.code);
      lane = ordered.lane;
    }
    lane = endedBlock(lane, rules, input, height);
    if (lane.outcome !== 'open') break;
  }
  if (at !== log.length) {
    mark('V28');
    return 'REPLAY_REST';
  }
  mark('V29');
  const seats = lane.slots.map((slot) => ({
    seat: slot.seat,
    wave: slot.wave,
    verdict: legacySlotVerdict(slot, lane.accepted),
  }));
  return { closed: closeLegacyLane(lane), waves: lane.waves, seats };
}

/** The lane at the end of a block; its phases end where the record says. */
function endedBlock(
  lane: LegacyLane,
  rules: CommonLaneRules,
  { closed, headerAt }: ReplayInput,
  height: number,
): LegacyLane {
  const picksOpenings = closed.waves
    .slice(1)
    .some(({ commitClose }) => commitClose !== null && commitClose + 1 === height);
  const waveIndex = lane.waves.length - 1;
  const isClose = closed.waves[waveIndex]?.commitClose === height;
  const isBase = closed.waves[waveIndex + 1]?.base === height;
  const block = (timeMs: number): LegacyBlockEnd => ({
    height,
    view: 0, // Only c's view matters, and the next draw reads it from c's header.
    timeMs,
    beacon: picksOpenings ? headerAt(height).beacon : zeroDigest,
    leadersSince: () => rules.faulty + 1,
  });
  if (lane.waves[waveIndex]!.commitClose === null)
    return endLegacyBlock(lane, rules, block(isClose ? Number.MAX_SAFE_INTEGER : 0));
  if (!isBase) return endLegacyBlock(lane, rules, block(0));
  // The end of the reveal phase is not recorded; it only matters that it was before this block.
  const end = block(headerAt(height).timeMs);
  return endLegacyBlock(endLegacyBlock(lane, rules, end), rules, end);
}
