/** The phases of a hidden lane: draws waves, closes commits, accepts a claim, ends the lane. */

import { mark } from '../assert.ts';
import { type AbstainClass, abstainClasses } from '../job/statement.ts';
import { isSampled, waveSize } from '../sampling/plan.ts';
import { laneSlotCountMax, laneTable, type WaveDraw } from './common.ts';
import { type LaneRules, type LaneState, lastWave, type Slot, type Wave } from './lane.ts';
import { commitsSuffice, distinctSeats, isSealed, leadingVotes, ripeNames } from './votes.ts';

/** The number of waves for which the commit window doubles. */
export const growingWaves = 3;

/** Distinct leaders that a phase must see before it may leave a seat out, except in the last wave. */
const leadersMin = 3;

/**
 * Draws the next wave of a hidden lane.
 * @param timeMs - Running time of the block that draws it.
 * @see spec/protocol/lanes.md H21, H23, H24, H28
 */
export function drawWave(
  lane: LaneState,
  rules: LaneRules,
  draw: WaveDraw,
  timeMs: number,
): LaneState {
  const number = lane.waves.length;
  const wave: Wave = {
    base: draw.base,
    drawId: draw.drawId,
    skippedViews: draw.skippedViews,
    reopened: false,
    dueMs: timeMs + rules.commitWindowMs * 2 ** Math.min(number, growingWaves),
    commitClose: null,
    closed: null,
  };
  const opened = { ...lane, waves: [...lane.waves, wave] };
  if (number === 0) {
    mark('H21');
    return withSeats(opened, draw.order);
  }
  const used = new Set(lane.slots.map(({ seat }) => seat));
  const unused = draw.order.filter((seat) => !used.has(seat));
  if (unused.length > 0) {
    mark('H23');
    if (!isSampled(rules)) {
      // With f seats down, the lane needs every other one.
      mark('H28');
      return withSeats(opened, unused);
    }
    const size = waveSize(laneTable(opened, rules), { ...leadingVotes(lane, rules), wave: number });
    return withSeats(opened, unused.slice(0, size));
  }
  mark('H24');
  const heard = new Set(
    lane.slots.filter((slot) => slot.name !== null || isSealed(lane, slot)).map(({ seat }) => seat),
  );
  const waves = [...lane.waves, { ...wave, reopened: true }];
  return withSeats(
    { ...lane, waves },
    draw.order.filter((seat) => !heard.has(seat)),
  );
}

function withSeats(lane: LaneState, seats: readonly number[]): LaneState {
  const wave = lane.waves.length - 1;
  const silent = { commit: null, equivocated: false, abstained: null, name: null, proof: null };
  const slots = seats.map((seat): Slot => ({ wave, seat, ...silent }));
  return { ...lane, slots: [...lane.slots, ...slots] };
}

function isSilent({ commit, abstained }: Slot): boolean {
  return commit === null && abstained === null;
}

/** Whether there are enough commits, and closing them would leave out no seat of the round. */
export function isComplete(lane: LaneState, rules: LaneRules): boolean {
  const { slots, waves } = lane;
  const hasResponded = slots.every(
    (slot) => !isSilent(slot) || waves[slot.wave]!.commitClose !== null,
  );
  return hasResponded && commitsSuffice(lane, rules);
}

/** Closes the commits of a round, after which its seats may give names. */
export function closeCommits(
  lane: LaneState,
  rules: LaneRules,
  { height, timeMs }: { readonly height: number; readonly timeMs: number },
): LaneState {
  const dueMs = timeMs + rules.revealWindowMs;
  const waves = lane.waves.map((wave) =>
    wave.commitClose === null ? { ...wave, commitClose: height, dueMs } : wave,
  );
  return { ...lane, waves };
}

/** A phase of a lane that can end by timeout. */
export type PhaseDeadline = {
  readonly kind: 'commit' | 'name' | 'publish';
  readonly dueMs: number;
  /** The height after which the phase began, and how many distinct leaders it must see. */
  readonly since: number;
  readonly leaders: number;
};

/** What a hidden lane needs to know about the end of a block. */
export type BlockEnd = {
  readonly height: number;
  readonly timeMs: number;
  /** Whether chain time has reached `dueMs` and the blocks above `since` had enough distinct leaders. */
  readonly isOver: (phase: PhaseDeadline) => boolean;
};

/**
 * Advances a hidden lane at the end of a block.
 * @see spec/protocol/lanes.md H14 to H20
 */
export function endBlock(lane: LaneState, rules: LaneRules, block: BlockEnd): LaneState {
  if (lane.outcome !== 'open' || lane.waves.length === 0) return lane;
  if (lane.published.length > 1) return ended(lane, 'H14', 'contradiction', block.height);
  if (lane.published.length === 1) return endPublished(lane, rules, block);
  if (abstainedWhy(lane, rules, jobClasses) !== null)
    return ended(lane, 'H16', 'abstained', block.height);
  const wave = lastWave(lane);
  if (wave.closed !== null) return lane;
  return wave.commitClose === null
    ? endCommits(lane, rules, block)
    : endNames(lane, rules, wave, block);
}

export function ended<Lane extends Pick<LaneState, 'outcome' | 'closed'>>(
  lane: Lane,
  line: string,
  outcome: LaneState['outcome'],
  height: number,
): Lane {
  mark(line);
  return { ...lane, outcome, closed: height };
}

/** Accepts the single published claim, unless a rival claim may still become acceptable. */
function endPublished(lane: LaneState, rules: LaneRules, { height, isOver }: BlockEnd): LaneState {
  const hasRival = ripeNames(lane, rules).some((name) => name !== lane.published[0]!.name);
  const { dueMs, commitClose, base } = lastWave(lane);
  const since = commitClose ?? base + 1;
  const phase = { dueMs: dueMs + rules.openingWindowMs, since, leaders: rules.faulty + 1 };
  if (hasRival && !isOver({ kind: 'publish', ...phase })) return lane;
  return { ...ended(lane, 'H15', 'accepted', height), accepted: 0 };
}

/** The commit phase: closes commits if there are enough, and otherwise requests another wave. */
function endCommits(lane: LaneState, rules: LaneRules, block: BlockEnd): LaneState {
  const suffices = commitsSuffice(lane, rules);
  // Another wave only adds seats and leaves none out, so one leader is enough.
  const leaders = suffices ? leadersNeeded(lane, rules) : 1;
  const isAwaited = lane.waves.map(
    ({ commitClose, dueMs, base }) =>
      commitClose === null && !block.isOver({ kind: 'commit', dueMs, since: base + 1, leaders }),
  );
  if (lane.slots.some((slot) => isSilent(slot) && isAwaited[slot.wave])) return lane;
  if (!suffices) {
    mark('H18');
    return endWave(lane, rules, block.height);
  }
  mark('H17');
  return closeCommits(lane, rules, block);
}

/** The name phase: requests another wave once no claim can be accepted anymore. */
function endNames(
  lane: LaneState,
  rules: LaneRules,
  { dueMs, commitClose }: Wave,
  { isOver, height }: BlockEnd,
): LaneState {
  const phase = {
    kind: 'name',
    dueMs,
    since: commitClose!,
    leaders: leadersNeeded(lane, rules),
  } as const;
  const isRipe = ripeNames(lane, rules).length > 0;
  const ends = isRipe
    ? isOver({ ...phase, dueMs: dueMs + rules.openingWindowMs })
    : haveNamed(lane) || isOver(phase);
  if (!ends) return lane;
  mark('H19');
  return endWave(lane, rules, height);
}

/** Whether every commit that can be opened was opened. */
function haveNamed({ slots }: LaneState): boolean {
  return slots.every(
    ({ commit, equivocated, name }) => commit === null || equivocated || name !== null,
  );
}

function leadersNeeded({ waves }: LaneState, { waves: most, faulty }: LaneRules): number {
  return waves.length >= most ? faulty + 1 : Math.min(faulty + 1, leadersMin);
}

/** Requests the next wave, or ends the lane if no further wave is allowed. */
function endWave(lane: LaneState, rules: LaneRules, height: number): LaneState {
  const used = new Set(lane.slots.map(({ seat }) => seat)).size;
  const isLast =
    lane.waves.length >= rules.waves || lane.slots.length + rules.seats > laneSlotCountMax;
  if ((isLast || used >= rules.seats) && abstainedWhy(lane, rules) !== null)
    return ended(lane, 'H20', 'abstained', height);
  if (isLast) return ended(lane, 'H25', 'expired', height);
  const waves = [...lane.waves.slice(0, -1), { ...lastWave(lane), closed: height }];
  return { ...lane, waves };
}

/**
 * Reasons caused by the job, whichever seat runs it. The rest are transient: another seat may succeed.
 */
export const jobClasses: readonly AbstainClass[] = ['inadmissible', 'lawless'];

type Tolerance = Pick<LaneRules, 'adversarial' | 'faulty'>;

/**
 * K, but at most f: once more than f seats have abstained, the others are too few for a quorum.
 * @see spec/protocol/lanes.md H27
 */
export function abstentionsTolerated({ adversarial, faulty }: Tolerance): number {
  mark('H27');
  return Math.min(adversarial, faulty);
}

/** The first class in which more distinct seats abstained than the lane tolerates. */
export function abstainedWhy(
  lane: LaneState,
  rules: Tolerance,
  among: readonly AbstainClass[] = abstainClasses,
): AbstainClass | null {
  const tolerated = abstentionsTolerated(rules);
  const isCommon = (name: AbstainClass): boolean =>
    distinctSeats(lane, ({ abstained }) => abstained === name) > tolerated;
  return among.find(isCommon) ?? null;
}

type LaneInWaves = Pick<LaneState, 'outcome'> & { readonly waves: readonly Pick<Wave, 'closed'>[] };

/** Whether the lane waits for the draw of its next wave. */
export function awaitsDraw(lane: LaneInWaves): boolean {
  return lane.outcome === 'open' && lane.waves.length > 0 && lastWave(lane).closed !== null;
}
