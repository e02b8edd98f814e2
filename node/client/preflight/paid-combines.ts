/**
 * Chooses the subtasks and limits of a job that pays for its combines, and estimates their cost.
 *
 * A combine within a subtask is charged at its limit, which must allow for the largest values in the
 * subtask. A combine in a fold is charged for the fuel that it uses, but copies everything folded so
 * far. One subtask per item is therefore cheapest and safest, unless values keep growing or a combine
 * costs less than a leaf of the receipt.
 *
 * In a large network, a short job gets fewer subtasks instead, and thus fewer lanes, because every node
 * verifies the statements of every lane. The size of a lane and the error bound do not depend on this.
 */
import { type FuelTerms, foldCountMax } from '../../../protocol/job/paid-fuel.ts';
import {
  fuelCallMax,
  fuelFoldMax,
  paidJobVersion,
  subtaskCountMax,
  valueBytesMax,
} from '../../../protocol/params.ts';
import type { FuelLimits } from '../../program/fuel.ts';
import { expectedFuel, type JobItems, type Measured } from '../../program/measure.ts';

/**
 * Ratio of a limit to the estimate for the largest values: in general, and if all have the same size.
 */
const growingRoom = 4;
const steadyRoom = 2;
/** A combine may use this fraction of the most expensive item's fuel, to allow for unsampled values. */
const growingShare = 1 / 2;
const steadyShare = 1 / 16;
/** The overhead of a subtask, expressed as fuel: its leaf in the receipt and its trip to a sandbox. */
const subtaskFuel = 2 ** 17;
/** The factor that a tight limit must save to be worth the risk of being too tight. */
const tightFactor = 1.25;
/** The approximate size in bytes from which memory starts doubling, and the fuel per doubling. */
const firstMemoryBytes = 16 * 1024;
const doublingFuel = 2 ** 20;
/** Up to this many seats, a job has few lanes anyway. */
const smallNetworkSeats = 17;
/**
 * The work that justifies a lane, per seat of the network: about 10 ms, a few times what a node spends on
 * one lane member. More would delay the job, because a lane with one subtask runs on one core.
 */
const laneFuelPerSeat = 2 ** 26;
/** Fewer lanes may raise the fuel that a job pays for by at most this factor. */
const fewerLanesFactorMax = 1.25;

export type MeasuredJob = {
  readonly measured: Measured;
  readonly items: Pick<JobItems, 'count' | 'bytes'>;
};

/** The expected and worst-case fuel of a combine whose result covers a given number of items. */
type CombineModel = {
  readonly usual: (items: number) => number;
  readonly worst: (items: number) => number;
  /** The items are generated, and all measured values have the same size. */
  readonly isSteady: boolean;
  readonly dearestItem: number;
};

function combineModel({ measured, items }: MeasuredJob): CombineModel {
  const sound = measured.items.filter((item) => item.class === null);
  const dearestItem = Math.max(0, ...sound.map(({ fuel }) => Number(fuel)));
  const samples = measured.samples ?? [];
  // With no samples, use an item's fuel as the worst case: an item is also a call that produced a
  // value.
  if (samples.length === 0)
    return { usual: () => 0, worst: () => dearestItem, isSteady: false, dearestItem };
  const sizes = sound.map(({ valueBytes = 0 }) => valueBytes).filter((bytes) => bytes > 0);
  const mean = sizes.reduce((sum, bytes) => sum + bytes, 0) / sizes.length;
  const made = samples.map(({ valueBytes }) => valueBytes);
  const peak = Math.max(...made);
  // The value of k items has mean * k^growth bytes: 0 for a sum, 1 for a list.
  const growth = Math.max(0, Math.log(peak / mean) / Math.log(made.lastIndexOf(peak) + 2));
  const byBytes = samples.toSorted((a, b) => a.argumentBytes - b.argumentBytes);
  const small = byBytes[0]!;
  const large = byBytes.at(-1)!;
  const fuels = samples.map(({ fuel }) => Number(fuel));
  const least = Math.min(...fuels);
  const most = Math.max(...fuels);
  const span = large.argumentBytes - small.argumentBytes;
  // Samples of similar size cannot separate the fixed cost of a call from the cost per byte.
  const [rise, run] =
    4 * span >= large.argumentBytes ? [most - least, span] : [most, large.argumentBytes];
  // For small values, memory growth can account for most of the difference.
  const grown = memoryFuel(large.argumentBytes) - memoryFuel(large.argumentBytes - run);
  const perByte = Math.max(rise - grown, rise / 3) / run;
  const fuelAt = (bytes: number, known: number, slope: number): number =>
    known +
    slope * (bytes - large.argumentBytes) +
    memoryFuel(bytes) -
    memoryFuel(large.argumentBytes);
  const bytesOf = (count: number, power: number): number =>
    Math.min(mean * count ** Math.min(power, 1), valueBytesMax);
  const filled = sizes.length / sound.length;
  const largest = Math.max(...sizes);
  return {
    usual: (count) => {
      const bytes = bytesOf(count * filled, growth) + mean;
      return filled * Math.max(least, fuelAt(bytes, Number(large.fuel), perByte));
    },
    worst: (count) => {
      const grows = growth > 0 ? bytesOf(count, 2 * growth) : 0;
      const bytes = Math.max(grows + 2 * largest, large.argumentBytes);
      return fuelAt(bytes, most, Math.max(perByte, 1));
    },
    isSteady: items.bytes === null && new Set([...sizes, ...made]).size === 1,
    dearestItem,
  };
}

/** The fuel needed to grow memory to hold `bytes` bytes. */
function memoryFuel(bytes: number): number {
  return Math.log2(Math.max(1, bytes / firstMemoryBytes)) * doublingFuel;
}

/** The fuel of a left fold over `subtasks` subtasks of `size` items each. */
function foldFuel(combine: (items: number) => number, subtasks: number, size: number): number {
  let sum = 0;
  for (let count = 2; count <= subtasks; count++) sum += combine(count * size);
  return sum;
}

function foldsFuel(model: CombineModel, items: number, subtasks: number, lanesMax: number): number {
  const lanes = Math.min(lanesMax, subtasks);
  const each = Math.floor(subtasks / lanes);
  const longer = subtasks % lanes;
  const of = (count: number) => foldFuel(model.usual, count, items / subtasks);
  return longer * of(each + 1) + (lanes - longer) * of(each);
}

export type PaidQuestion = MeasuredJob & {
  /** The limits that the job would have if combines were free, and the limits that the submitter set. */
  readonly limits: FuelLimits;
  readonly requested: Partial<FuelLimits>;
  /** The subtask count if combines were free. It is fixed if the submitter set it. */
  readonly subtasks: number;
  readonly isNamed: boolean;
  /** Whether a short job may get fewer subtasks than that. */
  readonly mayShrink: boolean;
  readonly seats: number;
  /** The maximum number of lanes that the job can have. */
  readonly lanes: number;
};

export type PaidTerms = {
  readonly subtasks: number;
  readonly limits: FuelLimits;
  /** The fuel that one execution is expected to be charged in addition to the fuel of its items. */
  readonly combineFuel: bigint;
};

export function paidTerms(question: PaidQuestion): PaidTerms {
  const { measured, items, limits, requested, seats, lanes } = question;
  const { count } = items;
  const model = combineModel(question);
  const [room, share] = model.isSteady ? [steadyRoom, steadyShare] : [growingRoom, growingShare];
  // The cost of a combine is unknown if the measurement did not finish it.
  const isUnknown = measured.unrun !== null || measured.combine?.class === 'out-of-fuel';
  const itemsFuel = Number(expectedFuel(measured, items) ?? 0n);
  const costOf = (subtasks: number) => {
    const needed = room * model.worst(Math.max(2, Math.ceil(count / subtasks)));
    const tight = within(Math.max(needed, share * model.dearestItem), fuelCallMax);
    const combine = requested.combine ?? (isUnknown ? limits.combine : tight);
    const fuel = (count - subtasks) * Number(combine) + foldsFuel(model, count, subtasks, lanes);
    const risk = model.isSteady || subtasks === count ? 1 : tightFactor;
    return { subtasks, combine, fuel, weight: risk * (itemsFuel + fuel + subtasks * subtaskFuel) };
  };
  const most = question.isNamed ? question.subtasks : Math.min(count, subtaskCountMax);
  let best = costOf(question.subtasks);
  for (let subtasks = question.subtasks; subtasks < most; ) {
    subtasks = Math.min(2 * subtasks, most);
    const other = costOf(subtasks);
    if (other.weight < best.weight) best = other;
  }
  // Larger subtasks rely on the combine limit, which values that were not measured could exceed.
  const isPredictable = !isUnknown && (model.isSteady || measured.items.length === count);
  const isOpen = question.mayShrink && !question.isNamed && requested.combine === undefined;
  if (isOpen && isPredictable) {
    const fewest = usefulLanes(itemsFuel, seats);
    const fuelMax = fewerLanesFactorMax * (itemsFuel + best.fuel);
    for (let subtasks = fewest; subtasks < Math.min(lanes, best.subtasks); subtasks++) {
      const other = costOf(subtasks);
      if (itemsFuel + other.fuel <= fuelMax) best = other;
    }
  }
  const { subtasks, combine, fuel } = best;
  // The draw may give a job a single lane, which then folds all subtasks.
  const needed = growingRoom * foldFuel(model.worst, subtasks, Math.ceil(count / subtasks));
  // To allow for unsampled values, the folds get the same share of the items' escrow.
  const spare = (share * count * Number(limits.item)) / Math.max(1, foldCountMax(subtasks, seats));
  const roomy = within(Math.max(needed, spare), fuelFoldMax);
  const fold = requested.fold ?? (isUnknown ? limits.fold : roomy);
  return { subtasks, limits: { ...limits, combine, fold }, combineFuel: BigInt(Math.round(fuel)) };
}

/** The number of lanes that this much work justifies. */
export function usefulLanes(fuel: number, seats: number): number {
  if (seats <= smallNetworkSeats) return seats;
  return Math.max(1, Math.ceil(fuel / (seats * laneFuelPerSeat)));
}

function within(fuel: number, most: bigint): bigint {
  return BigInt(Math.min(Math.max(Math.ceil(fuel), 1), Number(most)));
}

/** The fields of a job of version 2 with these terms. */
export function paidFields({ subtasks, limits }: PaidTerms, items: number): FuelTerms {
  return {
    version: paidJobVersion,
    input: { items },
    subtasks,
    fuelItem: limits.item,
    fuelCombine: limits.combine,
    fuelFold: limits.fold,
  };
}
