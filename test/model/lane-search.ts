/**
 * Explores every reachable state of the real lane logic with four validators.
 *
 * Seats are numbered in the lane's order, so trying every position of the Byzantine seats covers every draw. In each
 * state, any slot may offer any of its statements, or the block ends. Clocks and leaders only decide whether a lane
 * waits or proceeds, so a block ends with either all of its phases over or none. Three reductions keep the search small:
 *
 * - The log is dropped, because no rule reads it.
 * - The first commit of a slot that has equivocated does not distinguish states, because it cannot be opened (H8).
 * - A slot names only the claim that it committed, and publishes only the claim that it named. The replay checks that
 *   other names and publications are refused (H8, H11).
 */
import type { Statement } from '../../protocol/job/statement.ts';
import { sameClaim } from '../../protocol/lane/common.ts';
import { emptyLane, type LaneRules, type LaneState, type Slot } from '../../protocol/lane/lane.ts';
import { orderStatement } from '../../protocol/lane/order.ts';
import { awaitsDraw, endBlock } from '../../protocol/lane/phases.ts';
import { ratio } from '../../protocol/ratio.ts';
import {
  anyDigest,
  baseRules,
  type Commit,
  claimFor,
  draw,
  type Kind,
  statementsOf,
} from './lane-statements.ts';
import { type SearchResult, search } from './search.ts';

export type LaneBounds = {
  /** The number of waves that the job allows, and the size of wave 0. */
  readonly waves: number;
  readonly first: number;
  /** Whether the first seat's vote is enough. Every real job on four validators needs two votes. */
  readonly isSampled?: boolean;
  /** The sets of Byzantine seats to try. By default, each single seat. */
  readonly byzantine?: readonly (readonly number[])[];
};

/** `fault` is an invariant that the step into this state violated. */
type State = {
  readonly lane: LaneState;
  readonly byzantine: readonly number[];
  readonly fault: string | null;
};

const truth = { claim: 'true', isProved: true };
const lie = { claim: 'lie', isProved: true };
const trueClaim = claimFor('true');
const offers = (commit: Commit, ...kinds: Kind[]) => kinds.map((kind) => ({ kind, commit }));
const honestOffers = offers(truth, 'commit', 'name', 'publish', 'timeout');
const byzantineOffers = [
  ...honestOffers,
  ...offers(lie, 'commit', 'name', 'publish', 'lawless'),
  ...offers({ ...truth, isProved: false }, 'commit', 'name', 'publish'),
  ...offers({ ...lie, isProved: false }, 'commit', 'name', 'publish'),
];
const at = { height: 1, timeMs: 0 };

/** `digest` is that of the commit to which the statement refers. */
type Move = { action: string; statement: Statement; digest: Uint8Array };

const moveCache: (readonly Move[])[] = [];

function movesOf(slot: Slot, isByzantine: boolean) {
  const key = 8 * slot.wave + 2 * slot.seat + Number(isByzantine);
  moveCache[key] ??= (isByzantine ? byzantineOffers : honestOffers).map(({ kind, commit }) => ({
    action: `wave ${slot.wave}, seat ${slot.seat}: ${kind} ${JSON.stringify(commit)}`,
    statement: statementsOf(slot, commit)[kind],
    digest: statementsOf(slot, commit).commit.digest,
  }));
  return moveCache[key];
}

function* successors({ lane, byzantine }: State, rules: LaneRules): Iterable<[string, State]> {
  const fault = lane.outcome === 'open' ? null : 'finalOutcome';
  for (const slot of lane.slots)
    for (const { action, statement, digest } of movesOf(slot, byzantine.includes(slot.seat))) {
      const opens = statement.kind === 'name' || statement.kind === 'publish';
      if (opens && slot.commit !== digest) continue;
      if (statement.kind === 'publish' && slot.name === null) continue;
      const ordered = orderStatement(lane, rules, statement, anyDigest, at);
      if (!ordered.ok) continue;
      const sawName =
        statement.kind === 'commit' &&
        lane.slots.some(({ wave, name }) => wave === slot.wave && name !== null);
      const after = { ...ordered.lane, log: emptyLane.log };
      yield [action, { lane: after, byzantine, fault: sawName ? 'blindCommits' : fault }];
    }
  for (const isLate of [false, true]) {
    const ended = endBlock(lane, rules, { ...at, isOver: () => isLate });
    const after = awaitsDraw(ended) ? draw(ended, rules, rules.seats, at) : ended;
    if (after !== lane) yield [isLate ? 'late block' : 'block', { lane: after, byzantine, fault }];
  }
}

/** The invariants have the names of those in spec/model/lane.qnt. */
function violated({ lane, byzantine, fault }: State, { perLane }: LaneRules): string | null {
  const isBadDraw = perLane === 1 && byzantine.includes(0);
  for (const { claim, name } of lane.published) {
    if (!sameClaim(claim, trueClaim) && !isBadDraw) return 'correctResult';
    const votes = lane.slots.filter((slot) => slot.name === name && slot.proof !== anyDigest);
    if (new Set(votes.map(({ seat }) => seat)).size < perLane) return 'independentVotes';
  }
  if (lane.outcome === 'accepted' && lane.published.length !== 1) return 'oneResult';
  const isHonestAbstention = ({ seat, abstained }: Slot) =>
    abstained !== null && !byzantine.includes(seat);
  if (lane.outcome === 'abstained' && !lane.slots.some(isHonestAbstention))
    return 'honestAbstention';
  return fault;
}

const symbols = new Map<unknown, number>();

function symbolOf(value: unknown): number {
  if (value === null) return 0;
  return symbols.get(value) ?? symbols.set(value, symbols.size + 1).size;
}

const bits = (a: boolean, b: boolean): number => (a ? 2 : 0) + (b ? 1 : 0);

/** Digests are compared by identity, and a commit determines its name and proof. All heights are equal. */
function keyOf({ lane, byzantine, fault }: State): string {
  const codes = [
    symbolOf(byzantine),
    symbolOf(fault),
    symbolOf(lane.outcome),
    symbolOf(lane.accepted),
    lane.published.length,
    lane.waves.length,
  ];
  for (const { claim } of lane.published) codes.push(Number(sameClaim(claim, trueClaim)));
  for (const { reopened, commitClose, closed } of lane.waves)
    codes.push((reopened ? 4 : 0) + bits(commitClose === null, closed === null));
  for (const { wave, seat, commit, abstained, equivocated, name } of lane.slots)
    codes.push(
      16 * wave + 4 * seat + bits(equivocated, name === null),
      symbolOf(equivocated ? null : commit),
      symbolOf(abstained),
    );
  return String.fromCharCode(...codes);
}

/** @param only - Ignores the other invariants. */
export function searchLane(
  bounds: LaneBounds,
  only?: string,
): SearchResult & { outcomes: string[] } {
  const { waves, first, isSampled = false, byzantine = [[0], [1], [2], [3]] } = bounds;
  // With B = 4 (S9), a loss of 2 leaves 1/2 for the lane, which gives the accept table 1, 2, 2.
  const table = isSampled ? { perLane: 1, loss: ratio(2n, 1n) } : { perLane: 2 };
  const rules = { ...baseRules, seats: 4, adversarial: 1, faulty: 1, waves, ...table };
  const lane = draw(emptyLane, rules, first, at);
  const outcomes = new Set<string>();
  const result = search<State>({
    initial: byzantine.map((seats) => ({ lane, byzantine: seats, fault: null })),
    key: keyOf,
    next: (state) => successors(state, rules),
    violated(state) {
      outcomes.add(state.lane.outcome);
      const invariant = violated(state, rules);
      return only === undefined || only === invariant ? invariant : null;
    },
  });
  return { ...result, outcomes: [...outcomes].sort() };
}
