/**
 * The plan of a draw: how many seats execute each share of a job, and the error bound that follows.
 *
 * The submitter states a *loss* (the accepted probability of a wrong result) and an *adversary* (the
 * share of seats assumed to collude). Of n seats, K are then assumed adversarial.
 *
 * - A *lane* is the group of seats that executes one share of the job. The plan says how many seats
 *   a lane has and how many lanes fit.
 * - The *beacon* (`beacon.ts`) is public randomness from VRF outputs in block headers. `draw.ts`
 *   permutes the seats with it and cuts the permutation into lanes.
 * - The *accept table* (`accept-table.ts`) says how many seats must agree on a result, given how many did
 *   not.
 * - A *wave* is one draw for a lane. If a lane reaches no result, a further wave draws more seats.
 *
 * An adversary who lets views time out can choose among several beacons. The plan accounts for these
 * extra draws, so that the bound still holds. Everything is computed with exact fractions.
 *
 * The adversary `quorum` assumes more liars than consensus tolerates. It raises the votes that a result
 * needs (`votesNeeded`), but not the copies of a table (`holdersNeeded`): so many seats can halt the chain
 * anyway, so only correctness can be protected against them.
 *
 * The rules and the proof of the bound are in spec/protocol/sampling.md.
 */
import { assert, mark } from '../assert.ts';
import { faultyMax } from '../params.ts';
import { one, type Ratio, ratio } from '../ratio.ts';
import { type AcceptTable, jointBound, laneBound, laneTable, tableRisk } from './accept-table.ts';
import { SamplingError } from './error.ts';

/** The denominator of the assumed adversarial share; 0 means as many as consensus tolerates. */
export type AdversaryDenominator = 0 | 20 | 10 | 5;
/** A share of the seats, or any number of seats below a quorum. */
export type Adversary = AdversaryDenominator | 'quorum';

/**
 * Seats assumed adversarial: `K = ceil(seats / denominator)`, f, or one fewer than a quorum.
 * @throws {@link SamplingError} `SAMPLING_ADVERSARY_TOO_LARGE` if a share would exceed f.
 * @see spec/protocol/sampling.md S6, S8; legacy.md S7
 */
export function adversarialSeats(seats: number, adversary: Adversary): number {
  assert(Number.isSafeInteger(seats) && seats >= 1, 'a draw is among seats');
  if (adversary === 'quorum') return votesNeeded(seats, adversary) - 1;
  const denominator = adversary;
  const most = faultyMax(seats);
  if (denominator === 0) {
    mark('S6');
    return most;
  }
  const adversarial = Math.floor((seats + denominator - 1) / denominator);
  if (adversarial > most) {
    mark('S7');
    throw new SamplingError({
      code: 'SAMPLING_ADVERSARY_TOO_LARGE',
      seats,
      denominator,
      adversarial,
      adversarialMax: most,
    });
  }
  mark('S8');
  return adversarial;
}

/**
 * K of a share, from version 2 on. It is capped at f, because the seat count may change before a job
 * is drawn.
 * @see spec/protocol/sampling.md S26
 */
export function tolerableSeats(seats: number, denominator: AdversaryDenominator): number {
  mark('S26');
  const most = faultyMax(seats);
  return denominator === 0
    ? most
    : Math.min(most, Math.floor((seats + denominator - 1) / denominator));
}

/**
 * K + 1: this many matching votes include an honest one. A sampled lane may accept fewer.
 * @see spec/protocol/sampling.md S27
 */
export function votesNeeded(seats: number, adversary: Adversary): number {
  if (adversary !== 'quorum') return tolerableSeats(seats, adversary) + 1;
  mark('S27');
  return seats - faultyMax(seats);
}

/**
 * The number of seats that hold each bucket of a table. A majority of them must confirm a version, so it
 * never allows for more than f faulty seats.
 * @see spec/protocol/table.md Z21
 */
export function holdersNeeded(seats: number, adversary: Adversary): number {
  return 2 * tolerableSeats(seats, adversary === 'quorum' ? 0 : adversary) + 1;
}

type Assumption = { readonly seats: number; readonly adversarial: number };

/** More than f seats can choose the draw, so no sample protects against them. */
export function isSampled({ seats, adversarial }: Assumption): boolean {
  return adversarial <= faultyMax(seats);
}

/**
 * The fewest votes with which a lane accepts a value, given the number that a sample needs.
 * @see spec/protocol/sampling.md S28
 */
export function leastVotes(assumption: Assumption, sampled: number): number {
  if (isSampled(assumption)) return sampled;
  mark('S28');
  return assumption.adversarial + 1;
}

/** The default adversarial share: 1/5 if the network tolerates it, otherwise the maximum. */
export function defaultAdversary(seats: number): AdversaryDenominator {
  return Math.floor((seats + 4) / 5) <= faultyMax(seats) ? 5 : 0;
}

/**
 * Draws to account for, B: `2^(w + 1)` times `(s_i + 1)^2 (s_i + 2)` over all waves `i <= w`.
 *
 * An adversary who can make views time out sees a beacon, and may skip it and wait for the next.
 * The squares and powers keep the sum over all numbers of skipped views and waves below 1.
 * @param skippedViews - s_0 … s_w, one per wave.
 * @see spec/protocol/sampling.md S9
 */
export function drawBudget(skippedViews: readonly number[]): bigint {
  assert(skippedViews.length > 0, 'a lane has been drawn');
  mark('S9');
  return skippedViews.reduce((product, views) => {
    const s = BigInt(views);
    return product * 2n * (s + 1n) ** 2n * (s + 2n);
  }, 1n);
}

/** The submitter's requirements, and the state of the chain. */
export type PlanQuestion = {
  readonly seats: number;
  readonly adversary: Adversary;
  /** The loss is `10^-lossExponent` per job. */
  readonly lossExponent: number;
  /** Views that may have been skipped to force a redraw, s. */
  readonly skippedViews: number;
};

/** How the permutation of a block is cut for a job, and the resulting error bounds. */
export type DrawPlan = {
  readonly seats: number;
  /** Seats assumed adversarial, K. */
  readonly adversarial: number;
  readonly loss: Ratio;
  readonly skippedViews: number;
  /** Seats of a lane, l, and lanes of the permutation, G. */
  readonly perLane: number;
  readonly lanesMax: number;
  /** `l = K + 1`: wrong only if more than K of the seats collude; `bound` is 0 and is not printed. */
  readonly certain: boolean;
  /**
   * Upper bound on the probability that all seats of some lane are adversarial, over all possible
   * draws.
   */
  readonly bound: Ratio;
  /** The same for f adversarial seats. */
  readonly boundAtFaulty: Ratio;
};

/**
 * Plans wave 0 of a job.
 *
 * @throws {@link SamplingError} if the network does not tolerate the share of adversarial seats.
 * @see spec/protocol/sampling.md S10, S11
 */
export function drawPlan(question: PlanQuestion): DrawPlan {
  const { adversary, ...rest } = question;
  return planFor({ ...rest, adversarial: adversarialSeats(question.seats, adversary) });
}

/** A plan for a known number of adversarial seats, with spare seats in each lane. */
export type SeatsQuestion = Omit<PlanQuestion, 'adversary'> & {
  readonly adversarial: number;
  /** How many seats of a lane may be silent without causing another wave. */
  readonly spare?: number;
};

/**
 * Plans wave 0 for a known number of adversarial seats.
 * @see spec/protocol/sampling.md S24
 */
export function planFor(question: SeatsQuestion): DrawPlan {
  const { seats, adversarial, lossExponent, skippedViews, spare = 0 } = question;
  assert(lossExponent >= 1, 'a loss is below 1');
  const loss = ratio(1n, 10n ** BigInt(lossExponent));
  const draws = drawBudget([skippedViews]);
  const votes = leastVotes(question, lanePlan(seats, adversarial, loss, draws));
  const perLane = spare === 0 ? votes : withSpare(question, votes, loss, draws, spare);
  const lanesMax = Math.floor(seats / perLane);
  const least = leastVotes(question, withoutSpare(perLane, spare));
  const bound = (bad: number): Ratio =>
    jointBound(laneBound({ seats, adversarial: bad, votes: least, others: 0 }), lanesMax, draws);
  return {
    seats,
    adversarial,
    loss,
    skippedViews,
    perLane,
    lanesMax,
    certain: least > adversarial,
    bound: bound(adversarial),
    boundAtFaulty: bound(faultyMax(seats)),
  };
}

/**
 * The non-spare seats of a lane: at least one, even if a job asks for more spares than there are seats.
 */
export function withoutSpare(perLane: number, spare: number): number {
  return Math.max(1, perLane - spare);
}

/**
 * The lane size that still accepts when `spare` seats are silent, capped at the total number of seats.
 */
function withSpare(
  { seats, adversarial }: SeatsQuestion,
  votes: number,
  loss: Ratio,
  draws: bigint,
  spare: number,
): number {
  mark('S24');
  const share = draws * BigInt(Math.floor(seats / votes));
  const laneLoss = ratio(loss.numerator, loss.denominator * share);
  const table = laneTable({ seats, adversarial, loss: laneLoss, votesMin: votes });
  return Math.min(seats, table.needed(spare) + spare);
}

/**
 * The smallest l with `l >= min(L(0), K + 1)`, L built with `loss / (B floor(n / l))`.
 *
 * No table is needed: `L(0) <= l` holds exactly if l itself satisfies the rule of row 0, because
 * longer draws of only adversarial seats are less likely.
 */
function lanePlan(seats: number, adversarial: number, loss: Ratio, draws: bigint): number {
  let bad = 1n;
  let all = 1n;
  for (let perLane = 1; perLane <= adversarial; perLane++) {
    bad *= BigInt(adversarial - perLane + 1);
    all *= BigInt(seats - perLane + 1);
    const lanes = BigInt(Math.floor(seats / perLane));
    if (bad * 2n * draws * lanes * loss.denominator <= loss.numerator * all) {
      mark('S10');
      return perLane;
    }
  }
  mark('S11');
  return adversarial + 1;
}

/**
 * The probability that `bad` seats get a wrong result accepted in any lane of the permutation, over all
 * possible draws. A quote states it before a job, and a receipt after it. If there are too many seats to
 * sum it exactly, the loss is returned, provided that `bad` does not exceed the assumed number.
 * @see spec/protocol/sampling.md S5
 */
export function acceptedRisk(question: WaveQuestion, bad: number): Ratio {
  const { lanesMax, adversarial, loss, skippedViews } = question;
  const risk = tableRisk(waveTable(question), bad);
  if (risk === null) return bad > adversarial ? one : loss;
  return jointBound(risk, lanesMax, drawBudget(skippedViews));
}

/** The parameters of a lane's table that do not depend on the wave. */
export type WaveQuestion = {
  readonly seats: number;
  readonly adversarial: number;
  /** Loss of the whole job, and lanes G of the permutation. */
  readonly loss: Ratio;
  readonly lanesMax: number;
  /** Seats of a lane, l: the lower limit for every row. */
  readonly perLane: number;
  /** The skipped views of each wave so far, one entry per wave. */
  readonly skippedViews: readonly number[];
};

/**
 * The table of a lane in its latest wave, for the walk through its whole prefix.
 * @see spec/protocol/sampling.md S12
 */
export function waveTable(question: WaveQuestion): AcceptTable {
  mark('S12');
  const { seats, adversarial, loss, lanesMax, perLane, skippedViews } = question;
  const share = drawBudget(skippedViews) * BigInt(lanesMax);
  const laneLoss = ratio(loss.numerator, loss.denominator * share);
  return laneTable({ seats, adversarial, loss: laneLoss, votesMin: perLane });
}

/** A block, by height and view. A view between two blocks of a chain has lapsed if it has no block. */
export type ChainPoint = { readonly height: number; readonly view: number };

/** Number of views without a block between two blocks of a chain. */
function lapsedViews(from: ChainPoint, to: ChainPoint): number {
  return to.view - from.view - (to.height - from.height);
}

/**
 * Views that may have been skipped to redraw a job, s. This is the largest of three counts: the views
 * skipped around its block, the views since its anchor minus ten, and the views that lapsed since its
 * anchor.
 * @param points - Block h + 1, the parent of block h, and the job's anchor.
 * @see spec/protocol/sampling.md S13
 */
export function skippedViews(points: {
  readonly next: ChainPoint;
  readonly parent: ChainPoint;
  readonly anchor: ChainPoint;
}): number {
  mark('S13');
  const { next, parent, anchor } = points;
  return Math.max(
    next.view - parent.view - 2,
    next.view - anchor.view - 10,
    lapsedViews(anchor, next),
    0,
  );
}

/**
 * Views that may have been skipped to redraw a later wave: those around the block that closed the
 * previous wave, or those since that wave's commits closed. Without the second count, the leader who
 * closes the wave could hide views that lapsed earlier.
 * @param points - Block b + 1, the parent of block b, and block c of the previous wave.
 * @see spec/protocol/legacy.md S14
 */
export function skippedWaveViews(points: {
  readonly next: ChainPoint;
  readonly parent: ChainPoint;
  readonly commitClose: ChainPoint;
}): number {
  mark('S14');
  const { next, parent, commitClose } = points;
  return Math.max(next.view - parent.view - 2, lapsedViews(commitClose, next), 0);
}

/**
 * Number of seats that a later wave draws: as many as would settle the lane if all agreed, doubled
 * from the third draw on. The caller draws fewer if fewer are left.
 * @param standing - Votes of the leading value, all other seats so far, and the wave to be drawn.
 * @see spec/protocol/sampling.md S15, S16
 */
export function waveSize(
  table: AcceptTable,
  standing: { readonly votes: number; readonly others: number; readonly wave: number },
): number {
  const { votes, others, wave } = standing;
  const missing = Math.max(1, table.needed(others) - votes);
  if (wave < 2) {
    mark('S15');
    return missing;
  }
  mark('S16');
  return missing * 2;
}
