/** The phases of a lane: draws waves, closes commit, reveal and opening phases, ends the lane. */

import { mark } from '../../assert.ts';
import { type AbstainClass, abstainClasses } from '../../job/statement.ts';
import { waveSize } from '../../sampling/plan.ts';
import {
  type CommonLaneRules,
  claimFuel,
  laneSlotCountMax,
  laneTable,
  type WaveDraw,
} from '../common.ts';
import { lastWave } from '../lane.ts';
import { ended } from '../phases.ts';
import { distinctSeats } from '../votes.ts';
import { type LegacyLane, type LegacySlot, type LegacyWave, slotVotes } from './lane.ts';
import { acceptableClaims, leadingClaim } from './votes.ts';

/**
 * The earliest chain times at which the phases of a wave can end. They are fixed when the job is
 * drawn.
 * @see spec/protocol/legacy.md A35
 */
export function waveTimes(
  rules: CommonLaneRules,
  wave: number,
): { readonly commitByMs: number; readonly revealByMs: number; readonly closeMs: number } {
  mark('A35');
  const rest = rules.revealWindowMs + rules.openingWindowMs;
  let startMs = rules.drawnMs;
  for (let earlier = 0; earlier < wave; earlier++)
    startMs += rules.commitWindowMs * Math.min(2 ** earlier, 8) + rest;
  const commitByMs = startMs + rules.commitWindowMs * Math.min(2 ** wave, 8);
  return { commitByMs, revealByMs: commitByMs + rules.revealWindowMs, closeMs: commitByMs + rest };
}

/**
 * Draws the next wave of a lane.
 * @see spec/protocol/legacy.md A36 to A38
 */
export function drawLegacyWave(
  lane: LegacyLane,
  rules: CommonLaneRules,
  draw: WaveDraw,
): LegacyLane {
  const number = lane.waves.length;
  const times = waveTimes(rules, number);
  const wave: LegacyWave = {
    base: draw.base,
    drawId: draw.drawId,
    skippedViews: draw.skippedViews,
    reopened: false,
    ...times,
    commitClose: null,
    commitCloseView: null,
    openingBeacon: null,
    revealClose: null,
    closed: null,
  };
  const opened = { ...lane, waves: [...lane.waves, wave] };
  if (number === 0) {
    mark('A36');
    return withSlots(opened, draw.order);
  }
  const used = new Set(lane.slots.map((slot) => slot.seat));
  const unused = draw.order.filter((seat) => !used.has(seat));
  if (unused.length > 0) {
    mark('A37');
    const { votes, others } = leadingClaim(lane);
    const size = waveSize(laneTable(opened, rules), { votes, others, wave: number });
    return withSlots(opened, unused.slice(0, size));
  }
  mark('A38');
  // All earlier waves are closed, so none of their slots can be opened anymore.
  const counted = new Set(lane.slots.filter(slotVotes).map((slot) => slot.seat));
  return withSlots(
    withLastWave(opened, { reopened: true }),
    draw.order.filter((seat) => !counted.has(seat)),
  );
}

function withSlots(lane: LegacyLane, seats: readonly number[]): LegacyLane {
  const wave = lane.waves.length - 1;
  const slots = seats.map(
    (seat): LegacySlot => ({
      wave,
      seat,
      commit: null,
      equivocated: false,
      abstained: null,
      claim: null,
      saltKey: null,
      workRoot: null,
      opened: false,
    }),
  );
  return { ...lane, slots: [...lane.slots, ...slots] };
}

/** What a lane needs to know about the end of a block. */
export type LegacyBlockEnd = {
  readonly height: number;
  readonly view: number;
  readonly timeMs: number;
  readonly beacon: Uint8Array;
  /** Distinct leaders of the blocks above a height, including this block. Exact up to f + 1. */
  readonly leadersSince: (height: number) => number;
};

/**
 * Advances a lane at the end of a block: checks for acceptance, then for voiding, then its phases.
 * @see spec/protocol/legacy.md A26 to A34
 */
export function endLegacyBlock(
  lane: LegacyLane,
  rules: CommonLaneRules,
  block: LegacyBlockEnd,
): LegacyLane {
  if (lane.outcome !== 'open' || lane.waves.length === 0) return lane;
  const seen = seeOpeningBeacons(lane, block);
  const acceptable = acceptableClaims(seen, rules);
  if (acceptable.length > 1) return ended(seen, 'A27', 'contradiction', block.height);
  if (acceptable.length === 1) {
    const accepted = ended(seen, 'A28', 'accepted', block.height);
    return { ...accepted, accepted: acceptable[0]! };
  }
  if (abstainedClass(seen, rules) !== null) return ended(seen, 'A29', 'abstained', block.height);
  return followPhases(seen, rules, block);
}

function withLastWave(lane: LegacyLane, changes: Partial<LegacyWave>): LegacyLane {
  return { ...lane, waves: lane.waves.with(-1, { ...lastWave(lane), ...changes }) };
}

function seeOpeningBeacons(lane: LegacyLane, block: LegacyBlockEnd): LegacyLane {
  const wave = lastWave(lane);
  if (wave.commitClose === null || wave.commitClose + 1 !== block.height) return lane;
  mark('A26');
  return withLastWave(lane, { openingBeacon: block.beacon });
}

/** The first class in which more than K distinct seats of the lane abstained, over all waves. */
export function abstainedClass(
  lane: LegacyLane,
  rules: { readonly adversarial: number },
): AbstainClass | null {
  const isCommon = (name: AbstainClass): boolean =>
    distinctSeats(lane, ({ abstained }) => abstained === name) > rules.adversarial;
  return abstainClasses.find(isCommon) ?? null;
}

function followPhases(lane: LegacyLane, rules: CommonLaneRules, block: LegacyBlockEnd): LegacyLane {
  const place = lane.waves.length - 1;
  const wave = lastWave(lane);
  if (wave.closed !== null) return lane;
  if (wave.commitClose === null) {
    const responded = lane.slots
      .filter((slot) => slot.wave === place)
      .every((slot) => slot.commit !== null || slot.abstained !== null);
    if (responded) mark('A30');
    else if (!phaseOver(wave.commitByMs, wave.base + 1, rules, block)) return lane;
    else mark('A31');
    return withLastWave(lane, { commitClose: block.height, commitCloseView: block.view });
  }
  if (wave.revealClose === null) {
    if (!phaseOver(wave.revealByMs, wave.commitClose, rules, block)) return lane;
    mark('A32');
    return withLastWave(lane, { revealClose: block.height });
  }
  if (!phaseOver(wave.closeMs, wave.revealClose, rules, block)) return lane;
  const closed = withLastWave(lane, { closed: block.height });
  if (lane.waves.length >= rules.waves || lane.slots.length + rules.seats > laneSlotCountMax)
    return ended(closed, 'A34', 'expired', block.height);
  mark('A33');
  return closed;
}

/** A phase ends at its deadline, and not before f + 1 distinct leaders have had a block in it. */
function phaseOver(
  deadlineMs: number,
  start: number,
  rules: CommonLaneRules,
  block: LegacyBlockEnd,
): boolean {
  return block.timeMs >= deadlineMs && block.leadersSince(start) > rules.faulty;
}

/** Units of fuel that one execution of a lane is paid for. */
export function legacyLaneFuel({ accepted, claims }: LegacyLane, rules: CommonLaneRules): bigint {
  return claimFuel(accepted === null ? null : claims[accepted]!, rules);
}
