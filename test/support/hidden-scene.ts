/** Play one lane that hides its claims by hand: its draws, what its seats say, the ends of its blocks. */
import { hash } from '../../protocol/crypto/hash.ts';
import {
  type AbstainClass,
  claimName,
  claimProof,
  hiddenCommit,
  type LaneClaim,
  messageHash,
  type Statement,
} from '../../protocol/job/statement.ts';
import {
  emptyHiddenLane,
  type HiddenLane,
  type HiddenRules,
} from '../../protocol/lane/hidden/lane.ts';
import { type HiddenOrdered, orderHidden } from '../../protocol/lane/hidden/order.ts';
import { drawHidden, endHidden, type HiddenPhase } from '../../protocol/lane/hidden/phases.ts';
import { sceneRules } from './lane-scene.ts';

const job = hash('dev', 'a hidden job');

/** The claim that honest seats come to, and others by number. */
export function claimOf(number: number): LaneClaim {
  return { laneRoot: hash('dev', 'claim', number), valueCid: null, mapFuel: 1_000n };
}
export const truth = claimOf(0);

/** Seven seats, K = 2, three a lane; by default time never ends a phase. */
export class HiddenScene {
  readonly rules: HiddenRules;
  lane: HiddenLane = emptyHiddenLane;
  height = 10;
  timeMs = 1_000_000;

  constructor(rules: Partial<HiddenRules> = {}) {
    this.rules = { ...sceneRules, job, commitWindowMs: 1_000, revealWindowMs: 1_000, ...rules };
  }

  /** Draws the next wave from block `height`, and goes on to the block after it. */
  draw(order: readonly number[] = [0, 1, 2, 3, 4, 5, 6], skippedViews = 0): this {
    const { height, lane, rules, timeMs } = this;
    const drawId = hash('draw-id', height, lane.waves.length);
    this.lane = drawHidden(lane, rules, { base: height, drawId, skippedViews, order }, timeMs);
    this.height += 1;
    return this;
  }

  /** Offers a statement; the lane has it if it has a place. Returns its refusal, or null. */
  say(statement: Statement): string | null {
    const message = messageHash({ statement, signature: new Uint8Array(64) });
    const { lane, rules, height, timeMs } = this;
    const ordered: HiddenOrdered = orderHidden(lane, rules, statement, message, { height, timeMs });
    if (ordered.ok) this.lane = ordered.lane;
    return ordered.ok ? null : ordered.code;
  }

  /** Ends the block at hand, after so many milliseconds and with so many leaders so far. */
  end(stepMs = 0, leaders = this.rules.seats): this {
    this.timeMs += stepMs;
    const { height, timeMs, rules } = this;
    const isOver = (phase: HiddenPhase): boolean =>
      timeMs >= phase.dueMs && leaders >= phase.leaders;
    this.lane = endHidden(this.lane, rules, { height, timeMs, isOver });
    this.height += 1;
    return this;
  }

  subject(seat: number, wave = this.#waveOf(seat)) {
    const { drawId } = this.lane.waves[wave]!;
    return { seat, job, lane: this.rules.lane, wave, drawId };
  }

  /** The last wave that drew a seat; the last of all for others. */
  #waveOf(seat: number): number {
    return (
      this.lane.slots.findLast((slot) => slot.seat === seat)?.wave ?? this.lane.waves.length - 1
    );
  }

  name(seat: number, claim = truth, proof?: Uint8Array): Extract<Statement, { kind: 'name' }> {
    const subject = this.subject(seat);
    const salt = hash('dev', 'salt', seat, subject.drawId);
    const name = claimName(job, this.rules.lane, claim);
    return { kind: 'name', ...subject, salt, name, proof: proof ?? claimProof(subject, claim) };
  }

  commit(seat: number, claim = truth, proof?: Uint8Array): Extract<Statement, { kind: 'commit' }> {
    const digest = hiddenCommit(this.name(seat, claim, proof));
    return { kind: 'commit', ...this.subject(seat), digest };
  }

  abstain(seat: number, name: AbstainClass = 'timeout'): Statement {
    return { kind: 'abstain', ...this.subject(seat), class: name };
  }

  publish(seat: number, claim = truth): Extract<Statement, { kind: 'publish' }> {
    return { kind: 'publish', ...this.subject(seat), claim, value: null };
  }

  slot(seat: number) {
    return this.lane.slots.findLast((slot) => slot.seat === seat)!;
  }

  get wave() {
    return this.lane.waves.at(-1)!;
  }
}
