/** The fuel that a job of version 2 pays for beside that of its items. */
import { mark } from '../assert.ts';
import { paidJobVersion, programByteFuel } from '../params.ts';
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

export function paidFuelOf({ version, fuelCombine, fuelFold, programBytes = 0 }: Job): PaidFuel {
  if (version !== paidJobVersion) return { fuelCombine: 0n, fuelFold: 0n, fuelProgram: 0n };
  return { fuelCombine, fuelFold, fuelProgram: BigInt(programBytes) * programByteFuel };
}

/**
 * The most fuel that one seat can be paid for if it is in all lanes, spread over the items.
 * @see spec/protocol/four.md F16
 */
export function escrowFuel(job: Job, seats: number): bigint {
  if (job.version !== paidJobVersion) return job.fuelItem;
  mark('F16');
  const { fuelCombine, fuelFold, fuelProgram } = paidFuelOf(job);
  const [items, subtasks] = [BigInt(job.input.items), BigInt(job.subtasks)];
  const lanes = BigInt(Math.min(job.subtasks, seats));
  // Only a lane of two subtasks or more has a fold.
  const folds = BigInt(Math.min(Math.floor(job.subtasks / 2), seats));
  const more = (items - subtasks) * fuelCombine + folds * fuelFold + lanes * fuelProgram;
  return job.fuelItem + (more + items - 1n) / items;
}
