/** Measures a program: fuel, time and memory per item, fuel per combine. */

import { statSync } from 'node:fs';
import { placeStates } from '../../protocol/execution/evaluate.ts';
import type { FailureClass } from '../base/interfaces.ts';
import { foreseenFailures } from '../client/preflight/predict-failure.ts';
import type { FuelLimits } from '../program/fuel.ts';
import {
  evenIndices,
  type JobItems,
  linesOf,
  type MeasuredItem,
  placeOf,
} from '../program/measure.ts';
import type { SandboxedProgram } from '../program/program.ts';
import { type Estimate, estimateJob, type InputPaths, withPaidTerms } from './workspace.ts';

/** Minimum, median and maximum. */
export type Spread<T> = { readonly least: T; readonly median: T; readonly most: T };

/** The measurement of one item. `ms` is the fastest of its runs. */
export type BenchedItem = Omit<MeasuredItem, 'valueBytes'>;

export type Bench = Estimate & {
  readonly benched: readonly BenchedItem[];
  /** Statistics of the successful items; null if there are none. */
  readonly item: {
    readonly fuel: Spread<bigint>;
    readonly ms: Spread<number>;
    readonly memoryBytes: Spread<number>;
  } | null;
  /** Nanoseconds per unit of fuel, over all items. */
  readonly nanosecondsPerFuel: number | null;
  /** Throughput of one sandbox. */
  readonly itemsPerSecond: number | null;
  readonly bytesPerSecond: number | null;
  /** Why this computer could not continue; null if it could. */
  readonly unrun: string | null;
  /** Milliseconds after which the measurement was aborted; null if it finished. */
  readonly stoppedMs: number | null;
};

export type BenchOptions = {
  readonly inputPath: InputPaths;
  /** Number of items to run, evenly spread. */
  readonly itemCount: number;
  /** Run only this item; null or undefined to run several. */
  readonly only?: number | null;
  /** Fuel limits requested by the user. */
  readonly requested: Partial<FuelLimits>;
  /** Called with the progress. */
  readonly told?: (done: number, total: number) => void;
  /** Timeout in milliseconds, {@link benchMsMax} by default. */
  readonly msMax?: number;
};

/** Default timeout of a measurement, in milliseconds. */
export const benchMsMax = 30_000;

/** Runs of each item. The fastest counts, because the first one includes compilation. */
const runCount = 3;
/** Items that take longer than this run only once. */
const repeatMsMax = 500;

/**
 * Measures a few items. Stops at the first one that fails, because the job would fail too and other
 * items may take just as long.
 * @throws ClientError as `anwansi run` does, ITEM_OUT_OF_RANGE
 */
export async function benchProgram(
  given: SandboxedProgram,
  {
    inputPath,
    itemCount,
    only = null,
    requested,
    told = () => {},
    msMax = benchMsMax,
  }: BenchOptions,
): Promise<Bench> {
  const startedAt = performance.now();
  const found = await estimateJob(given, inputPath, requested, only);
  const estimate = only === null ? withPaidTerms(found, requested) : found;
  const { sandboxed, items, measured, limits } = estimate;
  const unrun = measured.unrun?.reason ?? null;
  const ended = (run: Pick<Bench, 'benched' | 'unrun' | 'stoppedMs'>): Bench => ({
    ...estimate,
    ...run,
    ...summary(items, run.benched),
  });
  // A failure is already certain, so only report what was measured.
  if (unrun !== null || foreseenFailures(measured, limits)[0]?.what === 'item')
    return ended({ benched: measured.items, unrun, stoppedMs: null });
  const late = AbortSignal.timeout(Math.max(1, msMax - Math.round(performance.now() - startedAt)));
  const timed = { ...sandboxed, signal: AbortSignal.any([sandboxed.signal, late]) };
  const benched: BenchedItem[] = [];
  const indices = only === null ? evenIndices(items.count, itemCount) : [only];
  for (const index of indices) {
    told(benched.length, indices.length);
    const one = await benchItem(timed, estimate, index);
    sandboxed.signal.throwIfAborted();
    if (late.aborted && typeof one === 'string') {
      const some = benched.length > 0 ? benched : measured.items;
      return ended({ benched: some, unrun: null, stoppedMs: msMax });
    }
    if (typeof one === 'string') return ended({ benched, unrun: one, stoppedMs: null });
    const lines = await linesOf(sandboxed, items, one);
    benched.push({ ...one, lines });
    if (one.class !== null) break;
  }
  return ended({ benched, unrun: null, stoppedMs: null });
}

async function benchItem(
  { executor, programPath, parameters, signal, files }: SandboxedProgram,
  { items, limits: { item, combine } }: Estimate,
  index: number,
): Promise<string | BenchedItem> {
  const source = await items.source(index);
  const fuel = { item, combine };
  const bytes = source.kind === 'file' ? statSync(source.path).size : null;
  let fastest: BenchedItem | null = null;
  for (let run = 0; run < runCount; run++) {
    const outcome = await executor.runSubtask(
      { programPath, parameters, items: [source], plan: [0], fuel },
      signal,
    );
    // An aborted run does not invalidate earlier ones.
    if (outcome.kind === 'local') return fastest ?? `${outcome.class}: ${outcome.reason}`;
    const { slowestItemMs: ms, mapFuel, spent, said = null } = outcome;
    const state = placeStates[outcome.states[0]!]!;
    const failure = state === 'ok' ? null : (state as FailureClass);
    const found: BenchedItem = {
      index,
      class: failure,
      said,
      place: failure === null ? null : await placeOf(items, source, index, files),
      lines: null,
      bytes,
      fuel: mapFuel,
      ms,
      memoryBytes: spent.memoryBytesMax,
    };
    if (fastest === null || ms < fastest.ms) fastest = found;
    if (found.class !== null || ms > repeatMsMax) break;
  }
  return fastest!;
}

function summary(
  items: JobItems,
  benched: readonly BenchedItem[],
): Pick<Bench, 'item' | 'nanosecondsPerFuel' | 'itemsPerSecond' | 'bytesPerSecond'> {
  const succeeded = benched.filter((item) => item.class === null);
  const bytes = succeeded.reduce((sum, item) => sum + (item.bytes ?? 0), 0);
  const ms = succeeded.reduce((sum, item) => sum + item.ms, 0);
  const fuel = succeeded.reduce((sum, item) => sum + item.fuel, 0n);
  if (succeeded.length === 0 || ms === 0)
    return { item: null, nanosecondsPerFuel: null, itemsPerSecond: null, bytesPerSecond: null };
  return {
    item: {
      fuel: spread(succeeded.map((item) => item.fuel)),
      ms: spread(succeeded.map((item) => item.ms)),
      memoryBytes: spread(succeeded.map((item) => item.memoryBytes)),
    },
    nanosecondsPerFuel: (ms * 1e6) / Number(fuel),
    itemsPerSecond: (succeeded.length * 1_000) / ms,
    bytesPerSecond: items.bytes === null ? null : (bytes * 1_000) / ms,
  };
}

/** Minimum, median (the lower one of two) and maximum of a non-empty list. */
export function spread<T extends bigint | number>(values: readonly T[]): Spread<T> {
  const sorted = values.toSorted((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  const median = sorted[Math.floor((sorted.length - 1) / 2)]!;
  return { least: sorted[0]!, median, most: sorted.at(-1)! };
}
