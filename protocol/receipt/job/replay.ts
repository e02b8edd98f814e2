/** Replays the log of a lane, block by block. */

import { mark } from '../../assert.ts';
import { zeroDigest } from '../../crypto/hash.ts';
import { messageHash } from '../../job/statement.ts';
import { type CommonLaneRules, logEntryCodec, type WaveDraw } from '../../lane/common.ts';
import { emptyLane, type LaneRules, type LaneState } from '../../lane/lane.ts';
import { emptyLegacyLane, type LegacyLane } from '../../lane/legacy/lane.ts';
import { orderLegacyStatement } from '../../lane/legacy/order.ts';
import {
  awaitsWave,
  drawLegacyWave,
  endLegacyBlock,
  type LegacyBlockEnd,
} from '../../lane/legacy/phases.ts';
import { orderStatement } from '../../lane/order.ts';
import { awaitsDraw, drawWave, endBlock } from '../../lane/phases.ts';
import type { ClosedLane } from '../../ledger/job-record.ts';
import type { LoggedStatement } from './receipt.ts';

/** The input for the replay of a lane. */
export type LegacyReplayInput = {
  readonly rules: CommonLaneRules;
  /** The lane in the job's record, of which only heights are used. */
  readonly closed: ClosedLane;
  readonly log: readonly LoggedStatement[];
  /** The draw of a wave in the record. */
  readonly drawOf: (wave: number) => WaveDraw;
  /** The beacon at height c + 1 of a later wave; the chain time of a block that closed a wave. */
  readonly beaconAt: (height: number) => Uint8Array | null;
  readonly timeMsAt: (height: number) => number | null;
};

/** The encoded entries of a log. */
export function logEntries(log: readonly LoggedStatement[]): readonly Uint8Array[] {
  return log.map(({ height, signed }) => {
    const { kind, seat, wave } = signed.statement;
    return logEntryCodec.encode({ kind, seat, wave, height, message: messageHash(signed) });
  });
}

/**
 * The lane at its end, or a code if the log is impossible.
 *
 * This uses the ledger's rules. Two facts are taken from the record, because only all headers of
 * the job could prove them: the height c at which a commit phase met its deadline, and that f + 1
 * leaders had a block in each phase.
 * @see spec/protocol/receipt.md V27 to V29
 */
export function replayLegacyLane(question: LegacyReplayInput): LegacyLane | string {
  const { rules, closed, log, drawOf } = question;
  let lane = drawLegacyWave(emptyLegacyLane, rules, drawOf(0));
  let at = 0;
  for (const height of eventHeights(closed, log)) {
    const next = closed.waves[lane.waves.length];
    if (next !== undefined && next.base === height - 1) {
      if (!awaitsWave(lane)) return refused('REPLAY_WAVE');
      lane = drawLegacyWave(lane, rules, drawOf(lane.waves.length));
    }
    for (let entry = log[at]; entry?.height === height; entry = log[++at]) {
      const { statement } = entry.signed;
      const ordered = orderLegacyStatement(
        lane,
        rules,
        statement,
        messageHash(entry.signed),
        height,
      );
      if (!ordered.ok) return refused(ordered.code);
      lane = ordered.lane;
    }
    lane = endedBlock(lane, question, height);
    if (lane.outcome !== 'open') break;
  }
  if (at !== log.length) {
    mark('V28');
    return 'REPLAY_REST';
  }
  mark('V29');
  return lane;
}

function refused(code: string): string {
  mark('V27');
  return code;
}

/** The heights at which something can happen to the lane, in ascending order. */
function eventHeights(closed: ClosedLane, log: readonly LoggedStatement[]): readonly number[] {
  const heights = new Set(log.map(({ height }) => height));
  for (const { base, commitClose } of closed.waves) {
    heights.add(base).add(base + 1);
    if (commitClose !== null) heights.add(commitClose).add(commitClose + 1);
  }
  if (closed.closed !== null) heights.add(closed.closed);
  const first = closed.waves[0]!.base;
  return [...heights].filter((height) => height > first).sort((a, b) => a - b);
}

/** The lane at the end of a block; its phases end where the record says. */
function endedBlock(lane: LegacyLane, question: LegacyReplayInput, height: number): LegacyLane {
  const { rules, closed } = question;
  const waveIndex = lane.waves.length - 1;
  const isClose = closed.waves[waveIndex]?.commitClose === height;
  const isBase = closed.waves[waveIndex + 1]?.base === height;
  const block = (timeMs: number): LegacyBlockEnd => ({
    height,
    view: 0, // Only c's view matters, and the next draw reads it from c's header.
    timeMs,
    beacon: question.beaconAt(height) ?? zeroDigest,
    leadersSince: () => rules.faulty + 1,
  });
  if (lane.waves[waveIndex]!.commitClose === null)
    return endLegacyBlock(lane, rules, block(isClose ? Number.MAX_SAFE_INTEGER : 0));
  if (!isBase) return endLegacyBlock(lane, rules, block(0));
  // The end of the reveal phase is not recorded; it only matters that it was before this block.
  const end = block(question.timeMsAt(height) ?? 0);
  return endLegacyBlock(endLegacyBlock(lane, rules, end), rules, end);
}

/** The input for the replay of a lane that hides its claims. */
export type ReplayInput = {
  readonly rules: LaneRules;
  readonly closed: ClosedLane;
  readonly log: readonly LoggedStatement[];
  readonly drawOf: (wave: number) => WaveDraw;
};

/**
 * Replays a hidden lane. The heights at which a phase timed out are taken from the record; everything
 * else follows from the log.
 * @see spec/protocol/receipt.md V72
 */
export function replayLane({ rules, closed, log, drawOf }: ReplayInput): LaneState | string {
  mark('V72');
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
  return at === log.length ? lane : refused('REPLAY_REST');
}
