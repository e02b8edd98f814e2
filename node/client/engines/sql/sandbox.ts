/** Runs items of a query in the sandbox of this computer. */
import { placeStates } from '../../../../protocol/execution/evaluate.ts';
import { fuelCallMax } from '../../../../protocol/params.ts';
import { SqlError } from '../../../base/sql-error.ts';
import { formatFuel } from '../../../program/fuel.ts';
import { JobError } from '../../../program/job-error.ts';
import type { MeasuredItem } from '../../../program/measure.ts';
import { trapOf } from '../../jobs/explain-failure.ts';
import type { JobSession } from '../../jobs/plan.ts';
import { queryFailureText } from './failure-text.ts';

export type QuerySandbox = Pick<JobSession, 'executor' | 'files' | 'signal'> & {
  readonly programPath: string;
};

/** `value` is null if the item failed. */
export type MappedItem = { readonly measured: MeasuredItem; readonly value: Uint8Array | null };

/** @throws JobError if this computer cannot run the item; the signal's reason */
export async function mapItem(
  { executor, files, signal, programPath }: QuerySandbox,
  parameters: Uint8Array,
  item: Uint8Array,
  fuel = fuelCallMax,
): Promise<MappedItem> {
  const path = await files.write(item);
  const items = [{ kind: 'file', path }] as const;
  const outcome = await executor
    .runSubtask(
      { programPath, parameters, items, plan: [0], fuel: { item: fuel, combine: fuel } },
      signal,
    )
    .finally(() => files.remove(path));
  signal.throwIfAborted();
  if (outcome.kind === 'local') throw notRun(outcome.reason);
  const { value, said = null } = outcome;
  const measured: MeasuredItem = {
    index: 0,
    bytes: item.length,
    class: value === null ? (placeStates[outcome.states[0]!] as MeasuredItem['class']) : null,
    said,
    place: null,
    lines: null,
    memoryBytes: outcome.spent.memoryBytesMax,
    valueBytes: value?.length,
    fuel: outcome.mapFuel,
    ms: outcome.slowestItemMs,
  };
  return { measured, value };
}

export function notRun(reason: string): JobError {
  return new JobError({
    code: 'SQL_FAILED',
    message: `this computer could not run the query: ${reason}`,
  });
}

type FailedCall = Pick<MeasuredItem, 'class' | 'said' | 'fuel'> & { readonly index?: number };

/** The error for a call of the engine that failed on this computer. */
export class QueryFailure extends SqlError {
  readonly call: FailedCall;

  constructor(call: FailedCall, code = 'SQL_FAILED') {
    const why =
      call.class === 'out-of-fuel'
        ? `one part of it needs more than its limit of ${formatFuel(call.fuel)} units of fuel`
        : (trapOf(call.said) ?? call.said ?? call.class);
    super(code, queryFailureText(`${why}`));
    this.call = call;
  }
}

/** @throws SqlError SQL_FAILED */
export function valueOrFailure({ measured, value }: MappedItem): Uint8Array {
  if (value === null) throw new QueryFailure(measured);
  return value;
}

/** Whether an item has used up the most fuel that an item can get. */
export function isOutOfFuel(error: unknown): boolean {
  return (
    error instanceof QueryFailure &&
    error.call.class === 'out-of-fuel' &&
    error.call.fuel >= fuelCallMax
  );
}
