/** Drives one hidden lane manually: its draws, its seats' statements and its block ends. */
import { hash } from '../../../protocol/crypto/hash.ts';
import {
  type AbstainClass,
  claimName,
  claimProof,
  type LaneClaim,
  messageHash,
  nameCommit,
  type Statement,
} from '../../../protocol/job/statement.ts';
import { emptyLane, type LaneRules, type LaneState } from '../../../protocol/lane/lane.ts';
import { type Ordered, orderStatement } from '../../../protocol/lane/order.ts';
import { drawWave, endBlock, type PhaseDeadline } from '../../../protocol/lane/phases.ts';
import { sceneRules } from './legacy-scene.ts';

const job = hash('dev', 'a hidden job');

/** A claim for each number. Number 0 is the claim of honest seats. */
export function claimOf(number: number): LaneClaim {
  return { laneRoot: hash('dev', 'claim', number), valueCid: null, mapFuel: 1_000n };
}
export const truth = claimOf(0);

/** A lane with seven seats, K = 2 and three seats per lane. By default, no phase times out. */
export class HiddenScene {
  readonly rules: LaneRules;
  lane: LaneState = emptyLane;
  height = 10;
  timeMs = 1_000_000;

  constructor(rules: Partial<LaneRules> = {}) {
    this.rules = { ...sceneRules, job, commitWindowMs: 1_000, revealWindowMs: 1_000, ...rules };
  }

  /** Draws the next wave from block `height`, and advances to the next block. */
  draw(order: readonly number[] = [0, 1, 2, 3, 4, 5, 6], skippedViews = 0): this {
    const { height, lane, rules, timeMs } = this;
    const drawId = hash('draw-id', height, lane.waves.length);
    this.lane = drawWave(lane, rules, { base: height, drawId, skippedViews, order }, timeMs);
    this.height += 1;
    return this;
  }

  /** Offers a statement to the lane. Returns the refusal code, or null if the lane accepted it. */
  say(statement: Statement): string | null {
    const message = messageHash({ statement, signature: new Uint8Array(64) });
    const { lane, rules, height, timeMs } = this;
    const ordered: Ordered = orderStatement(lane, rules, statement, message, { height, timeMs });
    if (ordered.ok) this.lane = ordered.lane;
    return ordered.ok ? null : ordered.code;
  }

  /** Ends the current block after `stepMs`, with `leaders` distinct leaders so far. */
  end(stepMs = 0, leaders = this.rules.seats): this {
    this.timeMs += stepMs;
    const { height, timeMs, rules } = this;
    const isOver = (phase: PhaseDeadline): boolean =>
      timeMs >= phase.dueMs && leaders >= phase.leaders;
    this.lane = endBlock(this.lane, rules, { height, timeMs, isOver });
    this.height += 1;
    return this;
  }

  subject(seat: number, wave = this.#waveOf(seat)) {
    const { drawId } = this.lane.waves[wave]!;
    return { seat, job, lane: this.rules.lane, wave, drawId };
  }

  /** The last wave that drew the seat, or the last wave of the lane if the seat was never drawn. */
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
    const digest = nameCommit(this.name(seat, claim, proof));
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
