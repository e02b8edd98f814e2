/** Measures a job: runs a few items, then combines and renders their values. */
import { minBigInt } from '../../protocol/big-integers.ts';
import { placeStates } from '../../protocol/execution/evaluate.ts';
import { fuelCallMax, slowItemMsMax } from '../../protocol/params.ts';
import type { FailureClass, Files, ItemSource, LocalFailureClass } from '../base/interfaces.ts';
import { measureFuel } from './count-items.ts';
import { failingLines } from './failing-lines.ts';
import type { FailingLines, ItemPlace } from './failure.ts';
import { checkLimits, type FuelLimits, itemFuelMin, valueFuelMin } from './fuel.ts';
import type { SandboxedProgram } from './program.ts';

/** The information about a job's items that is needed to run some of them. */
export type JobItems = {
  readonly count: number;
  /** Total size in bytes, and index of the largest item; null if the program generates them. */
  readonly bytes: number | null;
  readonly largest: number | null;
  readonly source: (index: number) => ItemSource | Promise<ItemSource>;
  /** Offset of an item in the input, in bytes; absent if items are generated. */
  readonly start?: (index: number) => number;
  /** Bytes of an item; absent if items are generated. */
  readonly size?: (index: number) => number;
  /** Line of the file in which an item begins, from 1; absent if unknown. */
  readonly line?: (index: number) => number;
  /** The path of that file, if the input has several files. */
  readonly file?: ((index: number) => string | undefined) | undefined;
  /** Whether the file was converted, so that offsets do not apply to it. */
  readonly isReformed?: boolean;
  /** The items to run, in ascending order. By default they are evenly spaced. */
  readonly only?: readonly number[];
};

/** The measurement of one item. */
export type MeasuredItem = {
  readonly index: number;
  /** Size of the item; null if it is generated. */
  readonly bytes: number | null;
  /** Why it failed, which is the same on all seats; null if it returned a value. */
  readonly class: FailureClass | null;
  /** The local WebAssembly engine's message, for display; null if there is none. */
  readonly said: string | null;
  /** The position of a failed item in the input; null if it is generated. */
  readonly place: ItemPlace | null;
  /** Some of its lines that fail in the same way; null if not searched for or not found. */
  readonly lines: FailingLines | null;
  /** Peak memory of its instance. */
  readonly memoryBytes: number;
  /** Size of its value; absent if it failed. */
  readonly valueBytes?: number | undefined;
  /** Fuel used; the whole limit if it failed. */
  readonly fuel: bigint;
  readonly ms: number;
};

/** The measurement of a few combines: fuel of those that returned a value. */
export type MeasuredCombines = {
  readonly count: number;
  /** 0 if no combine returned a value. */
  readonly least: bigint;
  readonly most: bigint;
  /** Why the last one failed, and the item whose value it was adding; null if none failed. */
  readonly class: FailureClass | null;
  readonly said: string | null;
  readonly index: number | null;
};

/** The measurement of rendering the folded value; a failure counts its whole fuel limit. */
export type MeasuredRender = Pick<MeasuredItem, 'fuel' | 'class' | 'said'>;

/** A combine that returned a value: its fuel, the total size of both arguments, and the value's size. */
export type CombineSample = {
  readonly fuel: bigint;
  readonly argumentBytes: number;
  readonly valueBytes: number;
};

export type Measured = {
  /** The limits of the measurement. */
  readonly limits: FuelLimits;
  /** In order of their indices. */
  readonly items: readonly MeasuredItem[];
  /** Combines of the value so far with the next one; null if there was nothing to combine. */
  readonly combine: MeasuredCombines | null;
  /** One sample per combine, in order; absent if there was nothing to combine. */
  readonly samples?: readonly CombineSample[];
  /** Milliseconds of the slowest combine, including a failed one; 0 if none ran. */
  readonly combineMs: number;
  /** The rendering of the folded value; null if there was nothing to render. */
  readonly render: MeasuredRender | null;
  /** Set only for a program that encodes its items: the item limit, which every item is charged. */
  readonly paidItem?: bigint;
  /** Why this computer could not finish the measurement; null if it finished. */
  readonly unrun: { readonly class: LocalFailureClass; readonly reason: string } | null;
};

/** The maximum number of measured items, and the fuel and bytes after which no more are started. */
export const measuredCountMax = 16;
const measuredFuelMax = 2n ** 31n;
const measuredBytesMax = 8 * 1024 * 1024;
/** A first guess, so that large items do not run out of fuel and start again. */
const guessedFuelPerByte = 16n;
/** Number of items that run concurrently. */
const measuredAtOnce = 2;
/** If an item has failed, none is started after this many milliseconds, as each may be just as slow. */
const failedMsMax = 2_000;
/** Number of bytes shown from the start of a failing item. */
const headBytesMax = 64;
/** Assumed rate at which a node sends an input: about 16 MB per second. */
export const fetchedBytesPerMs = 16_384;

/**
 * Measures up to 16 items, spread evenly over the job: always the first, middle, last and largest one,
 * and others as long as that is cheap. A failing program does not make the promise reject.
 * @throws ClientError FUEL_OUT_OF_RANGE; errors of `items.source`
 */
export async function measureJob(
  sandboxed: SandboxedProgram,
  items: JobItems,
  requested: Partial<FuelLimits> = {},
): Promise<Measured> {
  checkLimits(requested);
  const item = measureFuel;
  const value = valueFuelMin;
  const limits = { item, combine: value, fold: value, render: value, ...requested };
  // A failing item is charged its whole limit, so first try a limit that was enough for the others.
  const largestBytes = items.largest === null ? 0 : (items.size?.(items.largest) ?? 0);
  let firstLimit = nextLimit(itemFuelMin, BigInt(largestBytes) * guessedFuelPerByte);
  const steps = () => (requested.item === undefined ? [firstLimit, limits.item] : [limits.item]);
  const measured: MeasuredItem[] = [];
  const values: IndexedValue[] = [];
  const done = (unrun: Measured['unrun'], rest: Partial<Measured> = {}): Measured => {
    const sorted = measured.toSorted((a, b) => a.index - b.index);
    const unmeasured = { combine: null, combineMs: 0, render: null };
    const paid = sandboxed.program.exports.encodes && {
      paidItem: requested.item ?? tightLimit(sorted),
    };
    return { limits, items: sorted, ...unmeasured, ...paid, unrun, ...rest };
  };
  const { sure, others } = measuredIndices(items);
  let fuel = 0n;
  let bytes = 0;
  let failed = false;
  let isOver = false;
  const startedAt = performance.now();
  const order = [...sure, ...others];
  for (let place = 0; place < order.length && !isOver; place += measuredAtOnce) {
    if (place >= sure.length && (fuel > measuredFuelMax || bytes > measuredBytesMax)) break;
    if (failed && performance.now() - startedAt > failedMsMax) break;
    const together = order.slice(place, place + measuredAtOnce);
    const run = (index: number) => measureItem(sandboxed, items, index, steps());
    for (const [at, one] of (await Promise.all(together.map(run))).entries()) {
      if ('unrun' in one) return done(one.unrun);
      measured.push(one.item);
      if (one.value !== null) values.push({ index: together[at]!, value: one.value });
      // The job will fail on this item. The others may take as long to fail.
      isOver ||= one.item.class === 'out-of-fuel';
      failed ||= one.item.class !== null;
      if (one.item.class === null) firstLimit = nextLimit(firstLimit, one.item.fuel);
      fuel += one.item.fuel;
      bytes += one.item.bytes ?? 0;
    }
  }
  await findLines(sandboxed, items, measured);
  return done(null, await measureValues(sandboxed, values, limits));
}

/** Twice the highest usage measured. If encoding an item needs more, the item is mapped unencoded. */
function tightLimit(items: readonly MeasuredItem[]): bigint {
  if (items.length === 0) return measureFuel;
  const wanted = items.map((item) => (item.class === null ? 2n * item.fuel : item.fuel));
  return minBigInt(wanted.sort(ascending).at(-1)!, fuelCallMax);
}

/** Selects the items to measure. */
function measuredIndices({ count, largest, only }: JobItems) {
  if (only !== undefined) return { sure: only.slice(0, 1), others: only.slice(1) };
  const last = count - 1;
  const sure = new Set([0, Math.floor(count / 2), last, ...(largest === null ? [] : [largest])]);
  const even = evenIndices(count, measuredCountMax);
  // Bit-reversed order: the items are spread evenly wherever the measurement stops.
  const places = Array.from({ length: measuredCountMax }, (_, place) =>
    [8, 4, 2, 1].reduce((sum, bit, at) => sum + (place & (1 << at) ? bit : 0), 0),
  );
  const others = places.flatMap((place) => even[place] ?? []).filter((index) => !sure.has(index));
  return { sure: [...sure], others: others.slice(0, measuredCountMax - sure.size) };
}

/** Selects indices below `count`, evenly and in ascending order, with the first and the last. */
export function evenIndices(count: number, wanted: number): readonly number[] {
  const steps = Math.min(count, wanted) - 1;
  if (steps < 1) return [0];
  return Array.from({ length: steps + 1 }, (_, at) => Math.round((at * (count - 1)) / steps));
}

/** Raises the limit to four times what an item used, if that is higher, up to `measureFuel`. */
function nextLimit(firstLimit: bigint, fuel: bigint): bigint {
  const wide = 4n * fuel;
  return wide < firstLimit ? firstLimit : minBigInt(wide, measureFuel);
}

type OneItem =
  | { readonly item: MeasuredItem; readonly value: Uint8Array | null }
  | { readonly unrun: NonNullable<Measured['unrun']> };

type IndexedValue = { readonly index: number; readonly value: Uint8Array };

/** @param steps - Ascending fuel limits: the next one is tried if the item runs out of fuel. */
async function measureItem(
  sandboxed: SandboxedProgram,
  items: JobItems,
  index: number,
  [item, ...more]: readonly bigint[],
): Promise<OneItem> {
  const { executor, programPath, parameters, signal } = sandboxed;
  const source = await items.source(index);
  // A single item needs no combine.
  const fuel = { item: item!, combine: item! };
  const run = { programPath, parameters, items: [source], plan: [0], fuel };
  const outcome = await executor.runSubtask(run, signal);
  signal.throwIfAborted();
  if (outcome.kind === 'local') return { unrun: { class: outcome.class, reason: outcome.reason } };
  const state = placeStates[outcome.states[0]!]!;
  if (state === 'out-of-fuel' && more.length > 0) return measureItem(sandboxed, items, index, more);
  const failure = state === 'ok' ? null : (state as FailureClass);
  const bytes = items.size?.(index) ?? null;
  const place = failure === null ? null : await placeOf(items, source, index, sandboxed.files);
  const { mapFuel, slowestItemMs: ms, value, said = null, spent } = outcome;
  const used = { fuel: mapFuel, ms, memoryBytes: spent.memoryBytesMax, valueBytes: value?.length };
  const noisy = failure === null ? await measureEncoded(sandboxed, source, used) : {};
  return {
    item: { index, bytes, class: failure, said, place, lines: null, ...used, ...noisy },
    value,
  };
}

/** Measures the fuel and time that an item takes on a seat, if the program encodes its items. */
async function measureEncoded(
  { program, executor, programPath, parameters, signal }: SandboxedProgram,
  item: ItemSource,
  plain: Pick<MeasuredItem, 'fuel' | 'ms'>,
): Promise<Partial<MeasuredItem>> {
  if (program.exports.encodes !== true) return {};
  const seed = crypto.getRandomValues(new Uint8Array(32));
  const outcome = await executor.mapEncoded?.(
    programPath,
    { parameters, item, seed },
    signal,
    measureFuel,
  );
  if (outcome?.kind !== 'ok' || outcome.fuel < plain.fuel) return {};
  return { fuel: outcome.fuel, ms: outcome.wallMs };
}

/** Searches the failing item with the lowest index for the lines that make it fail. */
async function findLines(sandboxed: SandboxedProgram, items: JobItems, measured: MeasuredItem[]) {
  const lowest = measured.toSorted((a, b) => a.index - b.index).find((item) => item.class !== null);
  if (lowest === undefined) return;
  const lines = await linesOf(sandboxed, items, lowest);
  measured[measured.indexOf(lowest)] = { ...lowest, lines };
}

/** Some lines of a failing item that fail in the same way; null if none are found. */
export async function linesOf(
  sandboxed: SandboxedProgram,
  { source, line }: JobItems,
  { index, class: failure, fuel, said }: Pick<MeasuredItem, 'index' | 'class' | 'fuel' | 'said'>,
): Promise<FailingLines | null> {
  const found = await source(index);
  const hasLines = sandboxed.program.manifest.cut.kind === 'lines';
  if (!hasLines || failure === null || found.kind !== 'file') return null;
  const item = { path: found.path, class: failure, fuel, said, line: line?.(index) ?? null };
  return failingLines(sandboxed, item);
}

/** The first of the given items that fails when run alone; null if none does. */
export async function firstFailing(
  sandboxed: SandboxedProgram,
  items: JobItems,
  indices: readonly number[],
  fuel: bigint,
): Promise<MeasuredItem | null> {
  for (const index of indices) {
    const one = await measureItem(sandboxed, items, index, [fuel]);
    if ('unrun' in one) return null;
    if (one.item.class !== null)
      return { ...one.item, lines: await linesOf(sandboxed, items, one.item) };
  }
  return null;
}

/** The position of an item in the input, and its first bytes; null if it is generated. */
export async function placeOf(
  {
    start,
    line,
    file,
    isReformed = false,
  }: Pick<JobItems, 'start' | 'line' | 'file' | 'isReformed'>,
  source: ItemSource,
  index: number,
  files: Pick<Files, 'read'>,
): Promise<ItemPlace | null> {
  if (source.kind !== 'file') return null;
  const bytes = await files.read(source.path);
  const path = file?.(index);
  const begins = (isReformed || path !== undefined) && line !== undefined ? line(index) : null;
  // A copy, so that the rest of a large item can be freed.
  const head = bytes.slice(0, headBytesMax);
  return {
    start: start?.(index) ?? 0,
    bytes: bytes.length,
    head,
    line: begins,
    ...(path && { file: path }),
  };
}

/** Folds values from left to right and renders the result. */
async function measureValues(
  { executor, programPath, parameters, signal }: SandboxedProgram,
  values: readonly IndexedValue[],
  limits: FuelLimits,
): Promise<Partial<Measured>> {
  const [first, ...rest] = values.toSorted((a, b) => a.index - b.index);
  if (first === undefined) return {};
  let folded = first.value;
  const fuel = { combine: limits.combine, fold: limits.combine };
  const samples: CombineSample[] = [];
  let combineMs = 0;
  const summary = (failed: Failed | null = null): Partial<Measured> => {
    const sorted = samples.map((sample) => sample.fuel).sort(ascending);
    if (sorted.length === 0 && failed === null) return { combine: null, combineMs };
    const [least = 0n, most = 0n] = [sorted[0], sorted.at(-1)];
    const combine = { count: samples.length, least, most, ...(failed ?? unfailed) };
    return { combine, samples, combineMs };
  };
  for (const { index, value } of rest) {
    if (folded.length === 0 || value.length === 0) {
      folded = folded.length === 0 ? value : folded;
      continue;
    }
    const startedAt = performance.now();
    const outcome = await executor.fold(programPath, [folded, value], fuel, signal);
    signal.throwIfAborted();
    const ms = outcome.kind === 'ok' ? outcome.wallMs : performance.now() - startedAt;
    combineMs = Math.max(combineMs, ms);
    if (outcome.kind === 'local')
      return { ...summary(), unrun: { class: outcome.class, reason: outcome.reason } };
    if (outcome.kind === 'failed') {
      const { class: failure, reason: said } = outcome;
      return summary({ class: failure, said, index });
    }
    const argumentBytes = folded.length + value.length;
    samples.push({ fuel: outcome.fuel, argumentBytes, valueBytes: outcome.value.length });
    folded = outcome.value;
  }
  const shown = await executor.render(programPath, parameters, folded, limits.render, signal);
  signal.throwIfAborted();
  if (shown.kind === 'local')
    return { ...summary(), unrun: { class: shown.class, reason: shown.reason } };
  const failed =
    shown.kind === 'failed'
      ? { class: shown.class, said: shown.reason }
      : { class: null, said: null };
  return { ...summary(), render: { fuel: shown.fuel, ...failed } };
}

const unfailed = { class: null, said: null, index: null };
type Failed = Pick<MeasuredCombines, 'class' | 'said' | 'index'>;

function ascending(a: bigint, b: bigint): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/**
 * Estimates the fuel of all items from the measured ones that returned a value: per byte if items
 * have bytes, else per item. Null if there are none. Exact if all items are alike.
 */
export function expectedFuel(
  { items: measured, paidItem }: Measured,
  { count, bytes }: Pick<JobItems, 'count' | 'bytes'>,
): bigint | null {
  const sound = measured.filter((item) => item.class === null);
  const fuel = sound.reduce((sum, item) => sum + item.fuel, 0n);
  const seen = sound.reduce((sum, item) => sum + (item.bytes ?? 0), 0);
  if (sound.length === 0) return null;
  if (paidItem !== undefined) return paidItem * BigInt(count);
  return bytes === null || seen === 0
    ? (fuel * BigInt(count)) / BigInt(sound.length)
    : (fuel * BigInt(bytes)) / BigInt(seen);
}

/**
 * Milliseconds to fetch and run the slowest item and to combine its value, including items that run
 * out of fuel. The deadlines of seats depend on it.
 * @param fetchers - Seats that fetch from one node at the same time.
 */
export function slowItemMs({ items, combineMs }: Measured, fetchers = 1): number {
  const each = items.map(({ ms, bytes }) => ms + (fetchers * (bytes ?? 0)) / fetchedBytesPerMs);
  return Math.min(Math.ceil(Math.max(0, ...each) + combineMs), slowItemMsMax);
}
