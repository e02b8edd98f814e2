/** The fuel that a version 2 job pays for in addition to the fuel of its items. */
import { mark } from '../assert.ts';
import type { FoldFuel } from '../execution/evaluate.ts';
import { fuelCallMax, paidJobVersion, programByteFuel } from '../params.ts';
import type { Job } from './job.ts';

/** All fields are 0 for a version 1 job. */
export type PaidFuel = {
  /**
   * A flat amount paid per combine within a subtask, since actual use depends on the seat's bracketing.
   */
  readonly fuelCombine: bigint;
  /** The maximum paid for a lane's fold, which uses the same amount of fuel on every seat. */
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
 * The fuel limits of a job's folds. When `fuelCombine` is paid in full it is set tightly, so it is not
 * a suitable limit for the larger values in a fold.
 * @see spec/protocol/job.md F17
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

/** The maximum number of lanes with a fold. Only a lane with at least two subtasks has one. */
export function foldCountMax(subtasks: number, seats: number): number {
  return Math.min(Math.floor(subtasks / 2), seats);
}

/**
 * The maximum fuel that one seat can be paid for if it is in every lane, averaged over the items.
 * @see spec/protocol/job.md F16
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
