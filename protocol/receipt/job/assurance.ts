/** What a receipt guarantees: the assumption, the error bound, and the reader's policy. */

import { mark } from '../../assert.ts';
import type { Job } from '../../job/job.ts';
import { type CommonLaneRules, drawnViews, isReopened } from '../../lane/common.ts';
import { featuresOfJob } from '../../ledger/job-record.ts';
import { faultyMax } from '../../params.ts';
import { compare, formatRatio, larger, one, type Ratio, ratio, zero } from '../../ratio.ts';
import { jointBound, laneBound } from '../../sampling/accept-table.ts';
import { acceptedRisk, drawBudget } from '../../sampling/plan.ts';
import { versionAt } from '../../versions.ts';
import type { HeaderAt, Network, ProvedRecord } from '../finality.ts';
import { type Policy, policyAdversarial, shortfallsOf } from '../trust/trust.ts';
import { type CheckOutcome, cannotTell, holds } from '../verdict.ts';
import type { AuditedLane } from './lane.ts';
import { laneAuditorOf } from './lane-kinds.ts';

/** The assurance of a result. All probabilities are exact. */
export type Assurance = {
  /** Version of the rules that ordered the job. */
  readonly rules: number;
  readonly tier: Job['tier'];
  /** Seats n, assumed adversarial seats K, and faulty seats f that consensus tolerates. */
  readonly seats: number;
  readonly adversarial: number;
  readonly faulty: number;
  /** Seats of a lane l, lanes g of the job, lanes G of the permutation. */
  readonly perLane: number;
  readonly lanes: number;
  readonly lanesMax: number;
  /** Views that may have been skipped to force a redraw, s; views between the anchor and block h. */
  readonly skippedViews: number;
  readonly anchorViews: number;
  /** The loss that the submitter signed. */
  readonly loss: Ratio;
  /** Joint probability that a wrong value is accepted; null if `condition` applies instead. */
  readonly bound: Ratio | null;
  readonly condition: string | null;
  /**
   * The expected number of blocks until an author gets one wrong result, if the author colludes with K
   * seats and can wait for a favorable draw. Null if `condition` applies instead, or with `isRedrawn`.
   */
  readonly blocksUntilWrong: bigint | null;
  /** The earlier name of `blocksUntilWrong`. */
  readonly patientBlocks: bigint | null;
  /**
   * The bound for f adversarial seats; null if f seats are still too few to get a wrong value accepted.
   */
  readonly boundAtFaulty: Ratio | null;
  /** Per lane, the seats that voted for the accepted claim, and waves drawn. */
  readonly validators: readonly number[];
  readonly waves: readonly number[];
  /**
   * True if a lane has at most K votes, some of them from a wave whose timing an adversary could choose.
   * That lane's bound is based on its first draw alone, and can exceed the loss.
   */
  readonly isRedrawn: boolean;
  /** For a bundle, the number of jobs whose losses and bounds are summed here. */
  readonly segments?: number;
};

/** @see spec/protocol/receipt.md V37, V38 */
export function assuranceOf(
  { genesis }: Network,
  { id, record, plan }: ProvedRecord,
  job: Job,
  headerAt: HeaderAt,
  lanes: readonly AuditedLane[],
): Assurance {
  const { seats, adversarial, perLane, lanesMax } = plan;
  const faulty = faultyMax(seats);
  const { fixedOrder } = featuresOfJob(record);
  const auditor = laneAuditorOf(record);
  const isTimed = ({ waves }: AuditedLane): boolean =>
    auditor.hasTimedWaves && !fixedOrder && waves.length > 1;
  const isRedrawn = lanes.some((lane) => isTimed(lane) && voters(lane).length <= adversarial);
  const worst = (bad: number): Ratio =>
    lanes.reduce((most, state, lane) => {
      // With this many voters, at least one is honest.
      if (fixedOrder && voters(state).length > bad) return most;
      if (isTimed(state)) return larger(most, firstWaveBound(state, plan, bad));
      const rules = auditor.rules({ id, record, parameters: genesis.parameters, lane });
      return larger(most, acceptedBound(state, rules, bad));
    }, zero);
  const bound = worst(adversarial);
  const boundAtFaulty = worst(faulty);
  const certain = bound.numerator === 0n;
  mark(certain ? 'V37' : 'V38');
  const blocks = certain || isRedrawn ? null : blocksUntilWrong(plan, bound, lanes, fixedOrder);
  return {
    rules: versionAt(headerAt(record.includedHeight), genesis),
    tier: job.tier,
    seats,
    adversarial,
    faulty,
    perLane,
    lanes: plan.lanes,
    lanesMax,
    skippedViews: plan.skippedViews,
    anchorViews: headerAt(record.includedHeight).view - record.anchorView,
    loss: ratio(1n, 10n ** BigInt(job.lossExponent)),
    bound: certain ? null : bound,
    blocksUntilWrong: blocks,
    patientBlocks: blocks,
    condition: certain ? conditionOf(job.tier, adversarial, seats) : null,
    boundAtFaulty: boundAtFaulty.numerator === 0n ? null : boundAtFaulty,
    validators: lanes.map((lane) => voters(lane).length),
    waves: lanes.map(({ waves }) => waves.length),
    isRedrawn,
  };
}

/** The seats that voted for the accepted claim, each once. */
function voters({ seats }: Pick<AuditedLane, 'seats'>): readonly number[] {
  return [...new Set(seats.flatMap(({ seat, verdict }) => (verdict === 'agreed' ? [seat] : [])))];
}

/**
 * The bound of a hidden lane with later waves. By withholding commits, adversarial seats can choose the
 * beacons of those waves from as many candidates as time allows. Only the first draw is out of their
 * control.
 * @see spec/protocol/legacy.md V81
 */
function firstWaveBound(
  lane: AuditedLane,
  { seats, lanesMax, skippedViews }: ProvedRecord['plan'],
  bad: number,
): Ratio {
  mark('V81');
  if (voters(lane).length > bad) return zero;
  const first = lane.seats.filter(({ wave }) => wave === 0);
  const votes = voters({ seats: first }).length;
  if (votes === 0) return one;
  const chance = laneBound({ seats, adversarial: bad, votes, others: first.length - votes });
  return jointBound(chance, lanesMax, drawBudget([skippedViews]));
}

/**
 * An adversary who leads two consecutive views knows the draw before filling the first block, and can
 * either include a job or wait. Each such pair of views is one draw, and occurs once in (n / K)^2
 * blocks.
 * @see spec/protocol/sampling.md S25
 */
function blocksUntilWrong(
  { seats, adversarial }: ProvedRecord['plan'],
  bound: Ratio,
  lanes: readonly AuditedLane[],
  hasOneOrder: boolean,
): bigint {
  mark('S25');
  // The bound already accounts for several draws, whereas here each draw is counted separately.
  const paid = lanes.map((lane) => drawBudget(drawnViews(lane, { hasOneOrder })));
  const draws = paid.reduce((least, one) => (one < least ? one : least));
  const numerator = BigInt(seats) ** 2n * bound.denominator * draws;
  return numerator / (BigInt(adversarial) ** 2n * bound.numerator) + 1n;
}

function conditionOf(tier: Job['tier'], adversarial: number, seats: number): string {
  if (tier === 'none') return 'the one seat that ran a lane was wrong: nothing was checked';
  return `more than ${adversarial} of ${seats} collude`;
}

/** The bound of an accepted lane. A reopened lane needs more than K distinct seats. */
function acceptedBound(
  lane: Pick<AuditedLane, 'waves'>,
  rules: CommonLaneRules,
  bad: number,
): Ratio {
  if (isReopened(lane)) return bad > rules.adversarial ? one : zero;
  return acceptedRisk({ ...rules, skippedViews: drawnViews(lane, rules) }, bad);
}

/** Describes the assurance of a result in one sentence, for readers who do not know the protocol. */
export function plainAssurance(assurance: Assurance): string {
  const { segments = 1 } = assurance;
  const folded = ` It is folded from ${segments} jobs, so it holds only if the program's result does not depend on the order of its items.`;
  return `${plainBound(assurance)}${segments > 1 ? folded : ''}`;
}

function plainBound(assurance: Assurance): string {
  const { tier, seats, adversarial, bound, validators, isRedrawn, loss } = assurance;
  if (tier === 'none')
    return 'Nothing was checked: it is wrong if one seat that computed it lied or erred.';
  const least = Math.min(...validators);
  const some = `${validators.every((count) => count === least) ? '' : 'At least '}${least}`;
  const agreed = `${some} of ${seats} seats computed ${validators.length === 1 ? 'this' : 'each part'} and agree`;
  if (bound === null)
    return `${agreed}; it is wrong only if ${adversarial + 1} or more seats lie together.`;
  if (compare(bound, one) === 0)
    return `${agreed}, but liars could time the draws: if ${adversarial} seats lie together, it may well be wrong.`;
  const above =
    isRedrawn && compare(bound, loss) > 0
      ? `, not the ${formatRatio(loss)} that the job asked for, since seats were drawn again`
      : '';
  return (
    `${agreed}; if up to ${adversarial} seats lie together, it is wrong with a probability of ` +
    `at most ${formatRatio(bound)}${above}.`
  );
}

/** The assurance with all its figures. */
export function assuranceSentence(assurance: Assurance): string {
  const { seats, adversarial, perLane, skippedViews, bound, condition, boundAtFaulty } = assurance;
  const summary =
    bound === null ? `wrong only if ${condition}` : `wrong with at most ${formatRatio(bound)}`;
  const atFaulty =
    assurance.faulty <= adversarial
      ? ''
      : boundAtFaulty === null
        ? `; or if ${assurance.faulty} collude`
        : `; with at most ${formatRatio(boundAtFaulty)} if ${assurance.faulty} collude`;
  const blocks = assurance.blocksUntilWrong;
  const waiting =
    blocks === null ? '' : `an author among them who may wait needs about ${blocks} blocks; `;
  return (
    `${summary}; n ${seats}, K ${adversarial}, l ${perLane}, s ${skippedViews}${atFaulty}; ` +
    `loss ${formatRatio(assurance.loss)} was signed; ${waiting}` +
    `seats a lane: ${assurance.validators.join(' ')}`
  );
}

/** The assurance as verbose output shows it. JSON keeps the released wording of `assuranceSentence`. */
export function assuranceDetails(assurance: Assurance): string {
  const { tier, seats, adversarial, faulty, bound, boundAtFaulty } = assurance;
  const blocks = assurance.blocksUntilWrong;
  if (tier === 'none') return 'the job used tier none, so no second validator checked the result';
  const risk = (colluding: number, probability: Ratio | null): string =>
    probability === null
      ? `the result is correct unless more than ${colluding} of ${seats} validators collude`
      : `the error probability is at most ${formatRatio(probability)} if up to ${colluding} of ${seats} validators collude`;
  return [
    risk(adversarial, bound),
    ...(faulty <= adversarial ? [] : [risk(faulty, boundAtFaulty)]),
    ...(blocks === null
      ? []
      : [`a colluding submitter would wait about ${blocks} blocks for a favorable selection`]),
    `requested error probability: ${formatRatio(assurance.loss)}`,
    `agreeing validators per lane: ${assurance.validators.join(', ')}`,
  ].join('; ');
}

/**
 * Compares the job with the reader's policy: its signed values, and its bound where that is larger.
 * @see spec/protocol/receipt.md V39, V40
 */
export function checkPolicy(assurance: Assurance, policy: Policy): CheckOutcome<true> {
  const least = policyAdversarial(policy, assurance.seats);
  const loss = larger(assurance.loss, assurance.bound ?? zero);
  const weaker = shortfallsOf(policy, assurance.rules, assurance.tier, loss);
  // A reader who accepts unchecked jobs requires no assurance from them.
  if (assurance.tier !== 'none' && assurance.adversarial < least)
    weaker.push(
      `the number of colluding validators tolerated is ${assurance.adversarial}, but your policy requires ${least}`,
    );
  if (weaker.length > 0) {
    mark('V39');
    return cannotTell(
      'AUDIT_POLICY',
      `the receipt is valid, but weaker than the policy in your trust file: ${weaker.join('; ')}`,
      true,
    );
  }
  mark('V40');
  return holds(assuranceDetails(assurance), true);
}
