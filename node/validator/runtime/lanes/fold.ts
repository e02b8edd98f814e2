/** Folds the values of a lane's subtasks as they arrive, and counts the fuel for the lane's claim. */
import { mark } from '../../../../protocol/assert.ts';
import { minBigInt } from '../../../../protocol/big-integers.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { combineLimit } from '../../../../protocol/execution/evaluate.ts';
import { unpaidFuelMax } from '../../../../protocol/execution/fuel.ts';
import { foldFuelOf, paysCombines } from '../../../../protocol/job/paid-fuel.ts';
import type { Duty } from '../../../../protocol/replica/effect.ts';
import type { Executor } from '../../../base/interfaces.ts';
import type { DoneOutcome } from '../../storage/lane-journal.ts';
import { Abstention } from './supply.ts';

/** Maximum count and total size of the subtask values that a lane buffers before folding them. */
const heldValueCountMax = 256;
const heldValueBytesMax = 32 * 1024 * 1024;

type LaneFold = {
  /** Takes the outcome of the next subtask. @throws Abstention */
  readonly add: (outcome: DoneOutcome) => Promise<void>;
  /** @throws Abstention */
  readonly end: () => Promise<{
    /** Null if a subtask or the fold failed. */
    readonly value: Uint8Array | null;
    /** True if the fold failed although no subtask did. */
    readonly hasFailed: boolean;
    /** The fuel of the claim. */
    readonly mapFuel: bigint;
  }>;
};

/**
 * Folds periodically instead of at the end, because a lane may have 65,536 values of 16 MiB. A left fold
 * can be paused and resumed at any point with its remaining fuel.
 *
 * The fold ends before the first subtask that has no value. If the job pays for the fold, it always runs
 * up to that point, so that its fuel does not depend on how many values a seat buffers.
 * @see spec/protocol/job.md F18, F45
 */
export function laneFold(
  programPath: string,
  duty: Pick<Duty, 'signed' | 'job' | 'isRationed'>,
  executor: Pick<Executor, 'fold'>,
  signal: AbortSignal,
): LaneFold {
  const limits = foldFuelOf(duty.signed.job);
  const isPaid = paysCombines(duty.signed.job);
  const used = { items: 0n, combines: 0n, fold: 0n };
  let held: Uint8Array[] = [];
  let hasFailed = false;
  let lacksValue = false;
  const ration = (): bigint => unpaidFuelMax(used.items) - used.combines - used.fold;

  const fold = async (): Promise<void> => {
    // A single value needs no folding, and therefore no sandbox.
    if (held.length < 2) return;
    const left = limits.fold - used.fold;
    const fuel = { ...limits, fold: duty.isRationed ? minBigInt(left, ration()) : left };
    const folded = await executor.fold(programPath, held, fuel, signal, hex(duty.job));
    if (folded.kind === 'local') throw new Abstention(folded.class);
    if (folded.kind === 'ok') {
      [held, used.fold] = [[folded.value], used.fold + folded.fuel];
      return;
    }
    // Whether the failing combine would have had more fuel under the job's full limit.
    const wasCut = folded.fuel < combineLimit({ ...limits, fold: folded.fuel + left - fuel.fold });
    if (folded.class === 'out-of-fuel' && wasCut) throw new Abstention('timeout');
    [held, hasFailed] = [[], true];
  };
  return {
    add: async ({ value, mapFuel, spent }) => {
      used.items += mapFuel;
      // A combine that traps immediately still adds its whole limit to the sum.
      used.combines += minBigInt(spent.combineSum, spent.used ?? spent.combineSum);
      if (duty.isRationed && ration() <= 0n) throw new Abstention('timeout');
      lacksValue ||= value === null;
      if (lacksValue || hasFailed) return;
      held.push(value!);
      const bytes = held.reduce((sum, { length }) => sum + length, 0);
      if (held.length >= heldValueCountMax || bytes >= heldValueBytesMax) await fold();
    },
    end: async () => {
      if (isPaid || !lacksValue) await fold();
      if (isPaid) mark('F18');
      // Engines disagree on how much fuel a failing call has used.
      const foldFuel = hasFailed ? limits.fold : used.fold;
      return {
        value: lacksValue || hasFailed ? null : held[0]!,
        hasFailed: hasFailed && !lacksValue,
        mapFuel: used.items + (isPaid ? foldFuel : 0n),
      };
    },
  };
}
