/** Replays traces of spec/model/lane.qnt against the lane logic, and compares the states after every step. */
import {
  acceptedClaim,
  emptyLane,
  type LaneRules,
  type LaneState,
} from '../../protocol/lane/lane.ts';
import { orderStatement } from '../../protocol/lane/order.ts';
import { awaitsDraw, endBlock, type PhaseDeadline } from '../../protocol/lane/phases.ts';
import { ratio } from '../../protocol/ratio.ts';
import { type Comparison, firstMismatch } from './compare-states.ts';
import {
  anyDigest,
  baseRules,
  type Commit,
  claimFor,
  draw,
  type Kind,
  statementsOf,
} from './lane-statements.ts';
import type { Trace } from './quint.ts';
import { storedTraces } from './stored-traces.ts';

type Lane = {
  plan: { n: number; k: number; first: number; needed: number[]; waves: number };
  outcome: string;
  waves: { isOpen: boolean; due: number; since: number }[];
  slots: {
    wave: number;
    seat: number;
    commit: Commit;
    equivocated: boolean;
    abstained: string;
    named: boolean;
  }[];
  published: string[];
  reopened: boolean;
  time: number;
  leaders: number[];
};

export type LaneTrace = Trace<{
  lane: Lane;
  refusal: string;
  input: { kind: Kind | 'draw' | 'block'; place: number; commit: Commit };
}>;

function rulesOf({ n, k, needed, waves }: Lane['plan']): LaneRules {
  return {
    ...baseRules,
    seats: n,
    adversarial: k,
    faulty: Math.floor((n - 1) / 3),
    perLane: needed[0] ?? k + 1,
    // S1 derives the model's accept tables from these losses. So few seats are sampled only at a large loss.
    loss: needed[0] === 1 ? ratio(2n, 1n) : ratio(1n, n === 7 ? 2n : 10n),
    waves,
    commitWindowMs: 2,
    revealWindowMs: 3,
    openingWindowMs: 4,
  };
}

function modelView({ outcome, waves, slots, published, reopened }: Lane) {
  return {
    outcome,
    waves: waves.map(({ isOpen, due, since }) => ({ isOpen, due, since })),
    reopened,
    published: published.map(claimFor),
    accepted: outcome === 'accepted' ? claimFor(published[0]!) : null,
    slots: slots.map(({ named, ...slot }) => {
      const { commit, name } = statementsOf(slot, slot.commit);
      return {
        ...slot,
        commit: slot.commit.claim === '' ? null : commit.digest,
        abstained: slot.abstained || null,
        name: named ? name.name : null,
        proof: named ? name.proof : null,
      };
    }),
  };
}

function codeView(lane: LaneState): ReturnType<typeof modelView> {
  return {
    outcome: lane.outcome,
    waves: lane.waves.map(({ commitClose, dueMs, base }) => ({
      isOpen: commitClose === null,
      due: dueMs,
      since: commitClose ?? base + 1,
    })),
    reopened: lane.waves.some(({ reopened }) => reopened),
    published: lane.published.map(({ claim }) => claim),
    accepted: acceptedClaim(lane),
    slots: lane.slots.map((slot) => ({
      ...slot,
      name: slot.name === null ? null : lane.names[slot.name]!,
    })),
  };
}

const blockOf = ({ leaders, time }: Lane) => ({ height: leaders.length - 1, timeMs: time });

function* replay(trace: LaneTrace): Iterable<Comparison> {
  let before = trace[0]!.state.lane;
  const rules = rulesOf(before.plan);
  const isOver = ({ dueMs, since, leaders }: PhaseDeadline): boolean =>
    before.time >= dueMs && new Set(before.leaders.slice(since + 1)).size >= leaders;
  let lane = emptyLane;
  for (const { state } of trace) {
    const { kind, place, commit } = state.input;
    const block = blockOf(state.lane);
    let refusal = '';
    if (kind === 'draw') lane = draw(lane, rules, before.plan.first, block);
    else if (kind === 'block') {
      lane = endBlock(lane, rules, { ...blockOf(before), isOver });
      if (awaitsDraw(lane)) lane = draw(lane, rules, rules.seats, block);
    } else {
      const statement = statementsOf(before.slots[place]!, commit)[kind];
      const ordered = orderStatement(lane, rules, statement, anyDigest, block);
      if (ordered.ok) lane = ordered.lane;
      else refusal = ordered.code.replace('LANE_', '');
    }
    yield {
      input: state.input,
      model: { refusal: state.refusal, ...modelView(state.lane) },
      code: { refusal, ...codeView(lane) },
    };
    before = state.lane;
  }
}

export function laneMismatch(traces = storedTraces<LaneTrace>('lane')): string | null {
  return firstMismatch(traces.map(replay));
}
