/** The fuel that a job of version 2 pays for beside that of its items. */
import { mark } from '../assert.ts';
import type { FoldFuel } from '../execution/evaluate.ts';
import { fuelCallMax, paidJobVersion, programByteFuel } from '../params.ts';
import type { Job } from './job.ts';

/** All are 0 for a job of version 1. */
export type PaidFuel = {
  /** Paid for each combine within a subtask: what one uses depends on the seat's own bracket. */
  readonly fuelCombine: bigint;
  /** The most that is paid for the fold of a lane, which uses the same on all seats. */
  readonly fuelFold: bigint;
  /** Paid for each execution of a lane. */
  readonly fuelProgram: bigint;
};

/** What the escrow of a job depends on. */
export type FuelTerms = Pick<
  Job,
  'version' | 'subtasks' | 'fuelItem' | 'fuelCombine' | 'fuelFold' | 'programBytes'
> & { readonly input: { readonly items: number } };

export function paysCombines({ version }: Pick<Job, 'version'>): boolean {
  return version === paidJobVersion;
}

/**
 * The limits of a job's folds. Where fuelCombine is paid in full it is tight, and says nothing about
 * the larger values of a fold.
 * @see spec/protocol/four.md F17
 */
export function foldFuelOf(job: Pick<Job, 'version' | 'fuelCombine' | 'fuelFold'>): FoldFuel {
  if (!paysCombines(job)) return { combine: job.fuelCombine, fold: job.fuelFold };
  mark('F17');
  return { combine: fuelCallMax, fold: job.fuelFold };
}

export function paidFuelOf(job: FuelTerms): PaidFuel {
  const { version, fuelCombine, fuelFold, programBytes = 0 } = job;
  if (version !== paidJobVersion) return { fuelCombine: 0n, fuelFold: 0n, fuelProgram: 0n };
  return { fuelCombine, fuelFold, fuelProgram: BigInt(programBytes) * programByteFuel };
}

/** The most lanes with a fold: only a lane of two subtasks or more has one. */
export function foldCountMax(subtasks: number, seats: number): number {
  return Math.min(Math.floor(subtasks / 2), seats);
}

/**
 * The most fuel that one seat can be paid for if it is in all lanes, spread over the items.
 * @see spec/protocol/four.md F16
 */
export function escrowFuel(job: FuelTerms, seats: number): bigint {
  if (job.version !== paidJobVersion) return job.fuelItem;
  mark('F16');
  const { fuelCombine, fuelFold, fuelProgram } = paidFuelOf(job);
  const items = BigInt(job.input.items);
  const subtasks = BigInt(job.subtasks);
  const lanes = BigInt(Math.min(job.subtasks, seats));
  const folds = BigInt(foldCountMax(job.subtasks, seats));
  const more = (items - subtasks) * fuelCombine + folds * fuelFold + lanes * fuelProgram;
  return job.fuelItem + (more + items - 1n) / items;
}
