/** The job record in the state, which a receipt proves. */

import { mark } from '../assert.ts';
import { type Codec, codec } from '../codec/codec.ts';
import {
  bigUint,
  bool,
  extended,
  fixedBytes,
  list,
  nullable,
  oneOf,
  type ShapeOf,
  struct,
  text,
  uint,
} from '../codec/schema.ts';
import { adversaryWords, itemCount, type Job, tiers } from '../job/job.ts';
import { type PaidFuel, paidFuelOf } from '../job/paid-fuel.ts';
import { laneClaimShape } from '../job/statement.ts';
import type { CertifiedLane } from '../lane/certified/lane.ts';
import {
  type CommonLaneRules,
  commitWindowMs,
  laneOutcomes,
  logEntryCodec,
} from '../lane/common.ts';
import { acceptedClaim, type LaneRules, type LaneState } from '../lane/lane.ts';
import { listRoot } from '../merkle/list.ts';
import {
  digestBytes,
  faultyMax,
  fuelMax,
  heightMax,
  itemCountMax,
  lossExponentMax,
  publicKeyBytes,
  seatCountMax,
  slowItemMsMax,
  spareCountMax,
  subtaskCountMax,
  timeMsMax,
  viewMax,
  waveCountMax,
} from '../params.ts';
import { ratio } from '../ratio.ts';
import { leastVotes, withoutSpare } from '../sampling/plan.ts';
import { featuresOf, type RulesFeatures } from '../versions.ts';
import { type NetworkParameters, tokensMax } from './genesis.ts';

/** The state of a job. The last four are final. */
export const jobStates = ['ordered', 'running', 'settled', 'failed', 'expired', 'voided'] as const;
/** The status of a job on the ledger. */
export type JobState = (typeof jobStates)[number];

const planShape = struct({
  seats: uint(seatCountMax),
  seatSetHash: fixedBytes(digestBytes),
  /** Seats assumed adversarial, K. */
  adversarial: uint(seatCountMax),
  /** Seats per lane, l; lanes in the permutation, G; lanes of this job, g. */
  perLane: uint(seatCountMax, 1),
  lanesMax: uint(seatCountMax, 1),
  lanes: uint(seatCountMax, 1),
  /** Cuts taken by earlier jobs of the block, o. */
  offset: uint(2 ** 32),
  /** Views that may have been skipped to get another draw, s. */
  skippedViews: uint(viewMax),
  drawnMs: uint(timeMsMax),
});

/** How a job was drawn. */
export type JobPlan = ShapeOf<typeof planShape>;

const closedWaveShape = struct({
  base: uint(heightMax),
  skippedViews: uint(viewMax),
  reopened: bool,
  seats: uint(seatCountMax),
  commitClose: nullable(uint(heightMax)),
});

const closedLaneShape = struct({
  outcome: oneOf(laneOutcomes),
  claim: nullable(laneClaimShape),
  closed: nullable(uint(heightMax)),
  waves: list(closedWaveShape, waveCountMax + 1),
  logRoot: fixedBytes(digestBytes),
  logSize: uint(2 ** 32),
});

/** What remains of a lane after its job has ended. */
export type ClosedLane = ShapeOf<typeof closedLaneShape>;

const recordFields = {
  state: oneOf(jobStates),
  /** A stable code that explains why the job is in this state. */
  reason: text(64),
  submitter: fixedBytes(publicKeyBytes),
  items: uint(itemCountMax, 1),
  subtasks: uint(subtaskCountMax, 1),
  /** The turn of an old machine can have an exponent up to 18 higher than a job can request. */
  lossExponent: uint(lossExponentMax + 18, 1),
  adversary: oneOf(adversaryWords),
  slowItemMs: uint(slowItemMsMax),
  waves: uint(waveCountMax, 1),
  /** The fuel limit of an item, and the fee in tokens per million units of fuel. */
  fuelItem: bigUint(fuelMax),
  fee: bigUint(2n ** 64n - 1n),
  escrow: bigUint(tokensMax),
  /** The height h, the view of its parent, and the view of the job's anchor. s is derived from them. */
  includedHeight: uint(heightMax),
  parentView: uint(viewMax),
  anchorView: uint(viewMax),
  anchorHeight: uint(heightMax),
  plan: nullable(planShape),
  lanes: list(closedLaneShape, seatCountMax),
  ended: nullable(uint(heightMax)),
};

const recordShape = extended(
  recordFields,
  {
    /**
     * From version 2: how results are checked, and how many seats are drawn beyond those that must
     * agree. The `ledger` tier is like `exact`, but for a value that the ledger reads. With
     * `scan`, the ledger merges the values of all lanes.
     */
    tier: oneOf([...tiers, 'ledger', 'scan']),
    spare: uint(spareCountMax),
  },
  {
    /** From version 4: the rules under which the job was ordered, and the beacon that drew it. */
    rules: uint(255, 4),
    beacon: nullable(fixedBytes(digestBytes)),
    /** The fuel that the job pays for in addition to its items. */
    fuelCombine: bigUint(fuelMax),
    fuelFold: bigUint(fuelMax),
    fuelProgram: bigUint(fuelMax),
  },
  {
    /** From version 7, for a task with certificate lanes: whether its own block draws it, and its time. */
    isDrawnEarly: bool,
    lifeMs: uint(timeMsMax),
  },
);

/** A job as stored in the state. */
export type JobRecord = ShapeOf<typeof recordShape>;

/**
 * How the seats of a lane agree on its result: they keep their claims `hidden` until one is accepted
 * (`../lane/lane.ts`), have it `certified` by votes outside blocks (`../lane/certified/`), or reveal their
 * claims, as the `legacy` lanes of rules 1 do.
 */
export type LaneKind = 'hidden' | 'certified' | 'legacy';

/** The one decision about a job's lanes. Each layer looks up the kind in a `Record<LaneKind, …>`. */
export function laneKindOf(record: JobRecord): LaneKind {
  if (certifiedTermsOf(record) !== null) return 'certified';
  return featuresOfJob(record).hiddenLanes ? 'hidden' : 'legacy';
}

/** Null unless the job has certificate lanes. */
export function certifiedTermsOf({
  isDrawnEarly = false,
  lifeMs,
}: JobRecord): { readonly isDrawnEarly: boolean; readonly lifeMs: number } | null {
  return lifeMs === undefined ? null : { isDrawnEarly, lifeMs };
}

/** Whether the ledger reads the values of a job's lanes. */
export function hasLedgerValue({ tier }: Pick<JobRecord, 'tier'>): boolean {
  return tier === 'ledger' || tier === 'scan';
}

/**
 * Whether this is a group with lanes of parts. Its lane 0 decides the job, and the others only help with parts. No other
 * job with certificate lanes has a value for the ledger and several subtasks.
 */
export function hasPartLanes(record: JobRecord): boolean {
  return record.tier === 'ledger' && record.subtasks > 1 && laneKindOf(record) === 'certified';
}

/**
 * A job keeps the rules under which it was ordered. Records name them only from rules 4; before that,
 * a `tier` marks rules 2 and 3, which treat jobs alike.
 */
export function featuresOfJob(record: Pick<JobRecord, 'rules' | 'tier'>): RulesFeatures {
  return featuresOf(record.rules ?? (record.tier === undefined ? 1 : 2));
}

/** The terms that later rules added to a record, with the values that apply under earlier rules. */
export function laterTermsOf(
  record: Pick<JobRecord, 'spare' | keyof PaidFuel>,
): PaidFuel & { readonly spare: number } {
  const { spare = 0, fuelCombine = 0n, fuelFold = 0n, fuelProgram = 0n } = record;
  return { spare, fuelCombine, fuelFold, fuelProgram };
}

/** The canonical encoding of a job record. */
export const recordCodec: Codec<JobRecord> = codec(
  'job record',
  4 * 1024 * 1024,
  recordShape,
  // Allow as many items as bytes, so that anything that was written can be read back.
  4 * 1024 * 1024,
);

/** The constants that lanes have under all rules, from the record of their job. */
export function commonLaneRules(
  record: JobRecord,
  plan: JobPlan,
  parameters: NetworkParameters,
  lane: number,
): CommonLaneRules {
  return {
    seats: plan.seats,
    adversarial: plan.adversarial,
    faulty: faultyMax(plan.seats),
    loss: ratio(1n, 10n ** BigInt(record.lossExponent)),
    lanesMax: plan.lanesMax,
    perLane: plan.perLane,
    lane,
    lanes: plan.lanes,
    items: record.items,
    subtasks: record.subtasks,
    fuelItem: record.fuelItem,
    drawnMs: plan.drawnMs,
    commitWindowMs: commitWindowMs(
      parameters.commitWindowMs,
      record.slowItemMs,
      record.items,
      plan.lanes,
    ),
    revealWindowMs: parameters.revealWindowMs,
    openingWindowMs: parameters.openingWindowMs,
    waves: record.waves,
  };
}

/** What lanes of all kinds have for their record. */
type ClosingLane = Pick<LaneState, 'closed' | 'log'> & {
  readonly waves: readonly Omit<ClosedLane['waves'][number], 'seats'>[];
  readonly slots: readonly { readonly wave: number }[];
};

export function closedParts({
  closed,
  waves,
  slots,
  log,
}: ClosingLane): Omit<ClosedLane, 'outcome' | 'claim'> {
  const seats = slots.map(({ wave }) => wave);
  return {
    closed,
    waves: waves.map(({ base, skippedViews, reopened, commitClose }, number) => ({
      base,
      skippedViews,
      reopened,
      seats: seats.filter((wave) => wave === number).length,
      commitClose,
    })),
    logRoot: listRoot(log.map((entry) => logEntryCodec.encode(entry))),
    logSize: log.length,
  };
}

/** The rules of one lane of a drawn job. @see spec/protocol/lanes.md H26 */
export function rulesOfLane(
  id: Uint8Array,
  record: JobRecord,
  parameters: NetworkParameters,
  lane: number,
): LaneRules {
  mark('H26');
  const plan = record.plan!;
  const { fixedOrder, paidCombines } = featuresOfJob(record);
  const { spare, ...paid } = laterTermsOf(record);
  return {
    ...commonLaneRules(record, plan, parameters, lane),
    job: id,
    hasOneOrder: fixedOrder,
    ...(paidCombines ? { paid } : {}),
    needsValue: hasLedgerValue(record),
    perLane: leastVotes(plan, withoutSpare(plan.perLane, spare)),
    commitWindowMs: firstWindowMs(record, plan.lanes, parameters),
  };
}

/** A hidden lane waits this multiple of its items' declared time before more seats are drawn. */
const slowWindowFactor = 2;

/** The commit window of a lane's first wave. */
export function firstWindowMs(
  { slowItemMs, items }: JobRecord,
  lanes: number,
  { commitWindowMs }: NetworkParameters,
): number {
  return commitWindowMs + slowWindowFactor * slowItemMs * Math.floor((items + lanes - 1) / lanes);
}

/** What the record keeps of a certificate lane. It has the form of a lane with one wave. */
export function closeCertifiedLane(
  { outcome, claim, closed, base, slots, log }: CertifiedLane,
  { skippedViews }: JobPlan,
): ClosedLane {
  return {
    outcome,
    claim,
    closed,
    waves: [{ base, skippedViews, reopened: false, seats: slots.length, commitClose: null }],
    logRoot: listRoot(log.map((entry) => logEntryCodec.encode(entry))),
    logSize: log.length,
  };
}

/** What the record keeps of a hidden lane. */
export function closeLane(lane: LaneState): ClosedLane {
  return {
    outcome: lane.outcome,
    claim: acceptedClaim(lane),
    ...closedParts(lane),
  };
}

/** The fields that a record copies from its job. */
export function recordedTerms(job: Job, version: number) {
  const { submitter, subtasks, lossExponent, adversary, slowItemMs, waves, fuelItem, fee } = job;
  const items = itemCount(job);
  const { tiers: hasTiers, namedRules } = featuresOf(version);
  return {
    submitter,
    items,
    subtasks,
    lossExponent,
    adversary,
    slowItemMs,
    waves,
    fuelItem,
    fee,
    ...(hasTiers ? { tier: job.tier, spare: job.spare } : {}),
    ...(namedRules ? { rules: version, beacon: null, ...paidFuelOf(job) } : {}),
  };
}
