/** Drives one lane manually: its draws, its seats' statements and its block ends. */

import { saltInput } from '../../../protocol/algebra/execution-order.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { jobId, type SignedJob } from '../../../protocol/job/job.ts';
import {
  type AbstainClass,
  commitDigest,
  messageHash,
  type Reveal,
  type Statement,
} from '../../../protocol/job/statement.ts';
import type { CommonLaneRules } from '../../../protocol/lane/common.ts';
import { emptyLegacyLane, type LegacyLane } from '../../../protocol/lane/legacy/lane.ts';
import { orderLegacyStatement, pickedItems } from '../../../protocol/lane/legacy/order.ts';
import { drawLegacyWave, endLegacyBlock } from '../../../protocol/lane/legacy/phases.ts';
import type { Ordered } from '../../../protocol/lane/order.ts';
import { genesisChain } from '../../../protocol/ledger/chain.ts';
import { ratio } from '../../../protocol/ratio.ts';
import { type Lie, simulatedLimits, traceLane } from '../../simulation/lane.ts';
import { simulatedJob, simulatedNetwork } from '../../simulation/network.ts';
import { type LaneTranscript, laneTranscript, openItem, subtaskWork } from './work-commitments.ts';

const network = simulatedNetwork(4, 0);
const genesisHeader = genesisChain(network.rules).header;

/** Rules of the first of two lanes of a job of 12 items in 6 subtasks; 7 seats, K = 2. */
export const sceneRules: CommonLaneRules = {
  seats: 7,
  adversarial: 2,
  faulty: 2,
  loss: ratio(1n, 10n ** 9n),
  lanesMax: 2,
  perLane: 3,
  lane: 0,
  lanes: 2,
  items: 12,
  subtasks: 6,
  fuelItem: simulatedLimits.fuelItem,
  drawnMs: 1_000_000,
  commitWindowMs: 4_000,
  revealWindowMs: 3_000,
  openingWindowMs: 2_000,
  waves: 12,
};

/** How a seat's statements differ from those of an honest seat. */
export type SeatSetup = {
  readonly wave?: number;
  readonly lie?: Lie;
  /** Items from this index on trap. */
  readonly failing?: number;
};

type Work = ReturnType<typeof traceLane> & {
  readonly saltKey: Uint8Array;
  readonly transcript: LaneTranscript;
};

/** A lane with its rules and the current height. */
export class LaneScene {
  readonly rules: CommonLaneRules;
  readonly signed: SignedJob;
  readonly job: Uint8Array;
  lane: LegacyLane = emptyLegacyLane;
  height = 10;
  timeMs: number;

  constructor(rules: Partial<CommonLaneRules> = {}) {
    this.rules = { ...sceneRules, ...rules };
    const { items, subtasks, drawnMs } = this.rules;
    const input = { kind: 'generated', items } as const;
    this.signed = simulatedJob(network, genesisHeader, { input, subtasks });
    this.job = jobId(this.signed.job);
    this.timeMs = drawnMs;
  }

  get wave(): number {
    return this.lane.waves.length - 1;
  }

  /** Draws the next wave from block `height`, and advances to the next block. */
  draw(order: readonly number[], skippedViews = 0): this {
    const { height, lane, rules } = this;
    const drawId = hash('draw-id', height, lane.waves.length);
    this.lane = drawLegacyWave(lane, rules, { base: height, drawId, skippedViews, order });
    this.height += 1;
    return this;
  }

  /** Offers a statement to the lane, which records it if the rules allow it. */
  say(statement: Statement): Ordered<LegacyLane> {
    const signature = network.keys(statement.seat).sign(this.job);
    const message = messageHash({ statement, signature });
    const ordered = orderLegacyStatement(this.lane, this.rules, statement, message, this.height);
    if (ordered.ok) this.lane = ordered.lane;
    return ordered;
  }

  /** Ends the current block. By default, time does not advance and all seats have led a block. */
  end({
    timeMs = this.timeMs,
    beacon = hash('beacon', this.height),
    leadersSince = (_: number): number => this.rules.seats,
  }: {
    timeMs?: number;
    beacon?: Uint8Array;
    leadersSince?: (height: number) => number;
  } = {}): this {
    this.timeMs = timeMs;
    const block = { height: this.height, view: this.height, timeMs, beacon, leadersSince };
    this.lane = endLegacyBlock(this.lane, this.rules, block);
    this.height += 1;
    return this;
  }

  /** Ends blocks until the wave's deadlines close it, or until the lane closes. */
  endWave(): this {
    const { closeMs } = this.lane.waves[this.wave]!;
    for (let blocks = 0; blocks < 4; blocks++) {
      if (this.lane.outcome !== 'open' || this.lane.waves[this.wave]!.closed !== null) break;
      this.end({ timeMs: closeMs });
    }
    this.height -= 1;
    return this;
  }

  subject(seat: number, wave = this.wave) {
    const { job, lane, rules } = this;
    return { seat, job, lane: rules.lane, wave, drawId: lane.waves[wave]!.drawId };
  }

  /** The result of a seat's execution of the lane. */
  work(seat: number, { wave = this.wave, lie, failing }: SeatSetup = {}): Work {
    const { drawId } = this.lane.waves[wave]!;
    const { lane, lanes } = this.rules;
    const saltKey = network.keys(seat).keyedHash(saltInput(drawId, this.job, lane));
    const beacon = hash('beacon', drawId);
    const duty = { signed: this.signed, job: this.job, lane, lanes, wave, seat, drawId, beacon };
    const traced = traceLane(duty, failing === undefined ? {} : { failing }, lie);
    const transcript = laneTranscript(traced.traces.map((trace) => subtaskWork(trace, saltKey)));
    return { ...traced, saltKey, transcript };
  }

  reveal(seat: number, options: SeatSetup = {}): Reveal & { readonly kind: 'reveal' } {
    const { claim, saltKey, transcript, value } = this.work(seat, options);
    return {
      kind: 'reveal',
      ...this.subject(seat, options.wave),
      claim,
      saltKey,
      workRoot: transcript.workRoot,
      value,
    };
  }

  commit(seat: number, options: SeatSetup = {}): Extract<Statement, { kind: 'commit' }> {
    const digest = commitDigest(this.reveal(seat, options));
    return { kind: 'commit', ...this.subject(seat, options.wave), digest };
  }

  abstain(seat: number, name: AbstainClass = 'timeout', wave = this.wave): Statement {
    return { kind: 'abstain', ...this.subject(seat, wave), class: name };
  }

  open(seat: number, options: SeatSetup = {}): Extract<Statement, { kind: 'open' }> {
    const wave = options.wave ?? this.wave;
    const { openingBeacon, drawId } = this.lane.waves[wave]!;
    const beacon = openingBeacon ?? hash('beacon', 'a guess');
    const picks = pickedItems(beacon, drawId, seat, this.rules);
    const { transcript } = this.work(seat, options);
    const openings = picks.map(({ subtask, item }) => openItem(transcript, subtask, item));
    return { kind: 'open', ...this.subject(seat, wave), openings };
  }

  /** Orders the commits of these seats, and ends the block that closes the commit phase. */
  commitAll(seats: readonly number[], options: SeatSetup = {}): this {
    for (const seat of seats) this.say(this.commit(seat, options));
    const { commitByMs } = this.lane.waves[this.wave]!;
    return this.end({ timeMs: Math.max(this.timeMs, commitByMs) });
  }

  slot(seat: number, wave = this.wave) {
    return this.lane.slots.find((slot) => slot.wave === wave && slot.seat === seat)!;
  }
}

/** The code of a refusal, or null. */
export function codeOf(ordered: Ordered<LegacyLane>): string | null {
  return ordered.ok ? null : ordered.code;
}
