/**
 * Chooses the subtasks and the limits of a job that pays for its combines, and estimates them.
 *
 * A combine within a subtask is paid at its limit, which has to allow for the largest values there. One
 * of a fold is paid as used, but copies all that was folded before. So a subtask for each item is the
 * cheapest and the safest, unless values keep growing or combines cost less than a leaf of the receipt.
 */
import { type FuelTerms, foldCountMax } from '../../protocol/job/paid-fuel.ts';
import {
  fuelCallMax,
  fuelFoldMax,
  paidJobVersion,
  subtaskCountMax,
  valueBytesMax,
} from '../../protocol/params.ts';
import type { FuelLimits } from './fuel.ts';
import { expectedFuel, type JobItems, type Measured } from './measure.ts';

/** Ratio of a limit to the estimate for the largest values; and where all values have one size. */
const growingRoom = 4;
const steadyRoom = 2;
/** A combine may use this part of the dearest item's fuel, for values that no sample has shown. */
const growingShare = 1 / 2;
const steadyShare = 1 / 16;
/** Fuel that weighs as much as a subtask: its leaf in the receipt, and its way to a sandbox. */
const subtaskFuel = 2 ** 17;
/** What a tight limit has to save, as a factor, to be worth the risk that it is too tight. */
const tightFactor = 1.25;
/** Memory doubles from about so many bytes on, and each time that costs so much. */
const firstMemoryBytes = 16 * 1024;
const doublingFuel = 2 ** 20;

export type MeasuredJob = {
  readonly measured: Measured;
  readonly items: Pick<JobItems, 'count' | 'bytes'>;
};

/** The fuel of a combine whose value is that of so many items: as expected, and at worst. */
type CombineModel = {
  readonly usual: (items: number) => number;
  readonly worst: (items: number) => number;
  /** The items are generated, and all measured values have one size. */
  readonly isSteady: boolean;
  readonly dearestItem: number;
};

function combineModel({ measured, items }: MeasuredJob): CombineModel {
  const sound = measured.items.filter((item) => item.class === null);
  const dearestItem = Math.max(0, ...sound.map(({ fuel }) => Number(fuel)));
  const samples = measured.samples ?? [];
  // An item is a call too, and has made such a value.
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
  // Samples of about one size do not tell what a call costs from what its bytes do.
  const [rise, run] =
    4 * span >= large.argumentBytes ? [most - least, span] : [most, large.argumentBytes];
  // Between small values most of the difference can be that memory has grown.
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

/** What it costs to grow memory for so many bytes. */
function memoryFuel(bytes: number): number {
  return Math.log2(Math.max(1, bytes / firstMemoryBytes)) * doublingFuel;
}

/** The fuel of a left fold over so many subtasks of `size` items. */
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
  /** The limits for a job whose combines are free, and those of them that the submitter has named. */
  readonly limits: FuelLimits;
  readonly wished: Partial<FuelLimits>;
  /** As for such a job; no fewer are chosen, and no more if the submitter has named them. */
  readonly subtasks: number;
  readonly isNamed: boolean;
  readonly seats: number;
  /** The most lanes that the job can have. */
  readonly lanes: number;
};

export type PaidTerms = {
  readonly subtasks: number;
  readonly limits: FuelLimits;
  /** The fuel that one execution is expected to be paid for beside that of its items. */
  readonly combineFuel: bigint;
};

export function paidTerms(question: PaidQuestion): PaidTerms {
  const { measured, items, limits, wished, seats, lanes } = question;
  const { count } = items;
  const model = combineModel(question);
  const [room, share] = model.isSteady ? [steadyRoom, steadyShare] : [growingRoom, growingShare];
  // Nothing is known of a combine that the measurement did not finish.
  const isUnknown = measured.unrun !== null || measured.combine?.class === 'out-of-fuel';
  const itemsFuel = Number(expectedFuel(measured, items) ?? 0n);
  const weighed = (subtasks: number) => {
    const needed = room * model.worst(Math.max(2, Math.ceil(count / subtasks)));
    const tight = within(Math.max(needed, share * model.dearestItem), fuelCallMax);
    const combine = wished.combine ?? (isUnknown ? limits.combine : tight);
    const fuel = (count - subtasks) * Number(combine) + foldsFuel(model, count, subtasks, lanes);
    const risk = model.isSteady || subtasks === count ? 1 : tightFactor;
    return { subtasks, combine, fuel, weight: risk * (itemsFuel + fuel + subtasks * subtaskFuel) };
  };
  const most = question.isNamed ? question.subtasks : Math.min(count, subtaskCountMax);
  let best = weighed(question.subtasks);
  for (let subtasks = question.subtasks; subtasks < most; ) {
    subtasks = Math.min(2 * subtasks, most);
    const other = weighed(subtasks);
    if (other.weight < best.weight) best = other;
  }
  const { subtasks, combine, fuel } = best;
  // A job can be drawn with one lane.
  const needed = growingRoom * foldFuel(model.worst, subtasks, Math.ceil(count / subtasks));
  // For values that no sample has shown, the folds get that share of the items' escrow.
  const spare = (share * count * Number(limits.item)) / Math.max(1, foldCountMax(subtasks, seats));
  const roomy = within(Math.max(needed, spare), fuelFoldMax);
  const fold = wished.fold ?? (isUnknown ? limits.fold : roomy);
  return { subtasks, limits: { ...limits, combine, fold }, combineFuel: BigInt(Math.round(fuel)) };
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
