/**
 * What all lanes share: their constants, their log, their accept table and their fuel.
 *
 * A *lane* is the group of seats that executes the same subtasks of a job. Its seats are drawn in
 * *waves*. A *slot* is one drawn seat, and it votes for a *claim*: the result that the seat computed.
 * A lane ends as accepted, contradiction, abstained or expired. It is a pure function of the ordered
 * statements, so an auditor who replays them gets the same lane.
 *
 * `laneKindOf` in `../ledger/job-record.ts` decides which kind of lane a job has:
 *
 * - `lane.ts`: a claim is shown only once enough seats have named it (rules 2 and later).
 * - `legacy/lane.ts`: seats reveal their claims after the commits have closed (rules 1).
 */
import { assert, mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import { type Codec, codec } from '../codec/codec.ts';
import { fixedBytes, oneOf, type ShapeOf, struct, uint } from '../codec/schema.ts';
import { instanceFuel } from '../execution/fuel.ts';
import type { PaidFuel } from '../job/paid-fuel.ts';
import { laneItemCount } from '../job/split.ts';
import { type LaneClaim, statementKinds } from '../job/statement.ts';
import { digestBytes, heightMax, seatCountMax, waveCountMax } from '../params.ts';
import type { Ratio } from '../ratio.ts';
import type { AcceptTable } from '../sampling/accept-table.ts';
import { waveTable } from '../sampling/plan.ts';

/**
 * Maximum number of slots in a lane. Waves draw unused seats first, then all the others. A lane draws
 * no further wave unless it has room for a wave of all seats.
 */
export const laneSlotCountMax = seatCountMax * 4;

export const logEntryShape = struct({
  kind: oneOf(statementKinds),
  seat: uint(seatCountMax - 1),
  wave: uint(waveCountMax),
  height: uint(heightMax),
  message: fixedBytes(digestBytes),
});

/** One ordered message of a lane, in the order of the blocks. */
export type LogEntry = ShapeOf<typeof logEntryShape>;

export const logEntryCodec: Codec<LogEntry> = codec('log entry', 128, logEntryShape);

export const laneOutcomes = ['open', 'accepted', 'contradiction', 'abstained', 'expired'] as const;

/** The constants of a lane. */
export type CommonLaneRules = {
  /** The number of seats in the epoch (n), and how many of them are assumed adversarial (K). */
  readonly seats: number;
  readonly adversarial: number;
  /** The whole job's loss, and the lanes G in the permutation. The lane's share is loss / (B G). */
  readonly loss: Ratio;
  readonly lanesMax: number;
  /** Seats per lane, l. A claim is never accepted with fewer votes. */
  readonly perLane: number;
  /**
   * Faulty seats f that consensus tolerates; a phase lasts until f + 1 distinct leaders had a block
   * in it.
   */
  readonly faulty: number;
  /** The index of the lane in the job, and the dimensions of the job. */
  readonly lane: number;
  readonly lanes: number;
  readonly items: number;
  readonly subtasks: number;
  /** Fuel that an item may use. */
  readonly fuelItem: bigint;
  /** Chain time at which the job was drawn: every deadline of the lane follows from it. */
  readonly drawnMs: number;
  readonly commitWindowMs: number;
  readonly revealWindowMs: number;
  readonly openingWindowMs: number;
  /** Waves after which the lane expires. */
  readonly waves: number;
  /** From rules 4: whether all waves draw from one order, and the fuel paid in addition to the items. */
  readonly hasOneOrder?: boolean;
  readonly paid?: PaidFuel;
};

/** The skipped views of each draw that a lane had. @see spec/protocol/sampling.md F13 */
export function drawnViews(
  { waves }: { readonly waves: readonly { readonly skippedViews: number }[] },
  { hasOneOrder }: Pick<CommonLaneRules, 'hasOneOrder'>,
): readonly number[] {
  if (!hasOneOrder) return waves.map((wave) => wave.skippedViews);
  mark('F13');
  return [waves[0]!.skippedViews];
}

/** Whether the lane was opened again for seats that had been drawn before. */
export function isReopened(lane: {
  readonly waves: readonly { readonly reopened: boolean }[];
}): boolean {
  return lane.waves.some((wave) => wave.reopened);
}

/** The current accept table of a lane; it gets stricter with each draw. */
export function laneTable(
  lane: { readonly waves: readonly { readonly skippedViews: number }[] },
  rules: CommonLaneRules,
): AcceptTable {
  return waveTable({
    seats: rules.seats,
    adversarial: rules.adversarial,
    loss: rules.loss,
    lanesMax: rules.lanesMax,
    perLane: rules.perLane,
    skippedViews: drawnViews(lane, rules),
  });
}

/** The beacon's permutation of the seats, and the values that identify one draw. */
export type WaveDraw = {
  readonly base: number;
  readonly drawId: Uint8Array;
  readonly skippedViews: number;
  /**
   * Wave 0: the lane's slice. Later waves: the whole permutation, from which the lane takes what it
   * needs.
   */
  readonly order: readonly number[];
};

/** Milliseconds of the commit window of wave 0: `4 s + 8 t ceil(items / lanes)`. */
export function commitWindowMs(
  baseMs: number,
  slowItemMs: number,
  items: number,
  lanes: number,
): number {
  return baseMs + 8 * slowItemMs * Math.floor((items + lanes - 1) / lanes);
}

/** Items that one seat of this lane executes. */
export function laneWork(rules: CommonLaneRules): number {
  assert(rules.lane < rules.lanes, 'the lane is of its job');
  return laneItemCount(rules.items, rules.subtasks, rules.lanes, rules.lane);
}

function subtaskCount({ subtasks, lanes, lane }: CommonLaneRules): number {
  return Math.floor((subtasks - lane + lanes - 1) / lanes);
}

/** The maximum fuel of a lane's items, and of its fold if that is paid; no claim may exceed it. */
export function laneFuelMax(rules: CommonLaneRules): bigint {
  const fold = subtaskCount(rules) > 1 ? (rules.paid?.fuelFold ?? 0n) : 0n;
  return BigInt(laneWork(rules)) * rules.fuelItem + fold;
}

/**
 * The fuel that one execution is paid for, given the accepted claim, or null if none was accepted.
 * @see spec/protocol/lanes.md A39, A40; job.md F15
 */
export function claimFuel(claim: LaneClaim | null, rules: CommonLaneRules): bigint {
  if (claim !== null) {
    mark('A39');
    if (rules.paid === undefined) return claim.mapFuel;
    mark('F15');
    const combines = BigInt(laneWork(rules) - subtaskCount(rules));
    return claim.mapFuel + combines * rules.paid.fuelCombine + rules.paid.fuelProgram;
  }
  mark('A40');
  const least = rules.fuelItem < instanceFuel ? rules.fuelItem : instanceFuel;
  return BigInt(laneWork(rules)) * least;
}

/** Whether two claims are identical. */
export function sameClaim(a: LaneClaim, b: LaneClaim): boolean {
  return (
    sameBytes(a.laneRoot, b.laneRoot) &&
    a.mapFuel === b.mapFuel &&
    (a.valueCid === null
      ? b.valueCid === null
      : b.valueCid !== null && sameBytes(a.valueCid, b.valueCid))
  );
}
