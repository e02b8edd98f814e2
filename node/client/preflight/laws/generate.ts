/** Generates test data for the laws: items, samples and values, with many edge cases. */
import { hash } from 'node:crypto';
import { concatBytes } from '../../../../protocol/bytes.ts';
import { type Stream, stream } from '../../../../protocol/crypto/stream.ts';
import { type InputForm, programForm } from '../../../../protocol/input/form.ts';
import { headerLength } from '../../../../protocol/input/input.ts';
import type { CutRule } from '../../../../protocol/wasm/manifest.ts';
import {
  agrees,
  associates,
  commutes,
  doublingMax,
  keeps,
  type Origin,
  type Statement,
} from '../../../program/laws.ts';
import type { SandboxedProgram } from '../../../program/program.ts';
import type { CheckBounds, PoolGroup } from './report.ts';
import type { ComputedValue, Items, LawRunner } from './runner.ts';

/** The random stream for a seed and a purpose. */
export function seededStream(seed: string, purpose: string): Stream {
  return stream(new Uint8Array(hash('sha256', `anwansi/check ${purpose} ${seed}`, 'buffer')));
}

/** Numbers at the limits of number types, and floats whose sum depends on the order. */
const extremeNumbers = [
  ...['0', '1', '-1', '2', '10', '0.1', '0.2', '0.3', '-0.1', '1e16', '-1e16', '1e-9', '1e308'],
  ...['-1e308', '5e-324', '3.141592653589793', '99.99', '127', '128', '-128', '255', '256'],
  ...['32767', '32768', '65535', '65536', '2147483647', '-2147483648', '4294967295'],
  ...['4294967296', '9007199254740991', '9007199254740993', '9223372036854775807'],
  ...['-9223372036854775808', '18446744073709551615', '-0', '007'],
];

const extremeFloats = [
  0,
  -0,
  1,
  -1,
  0.1,
  0.2,
  0.3,
  -0.1,
  1e16,
  -1e16,
  1e-9,
  1e308,
  -1e308,
  5e-324,
  Math.PI,
  2 ** 53,
];

const extremeIntegers = [
  ...[0n, 1n, 2n, -1n, 127n, 128n, 255n, 256n, 32_767n, 65_535n, 2n ** 31n - 1n, 2n ** 31n],
  ...[2n ** 32n - 1n, 2n ** 32n, 2n ** 53n, 2n ** 61n - 1n, 2n ** 63n - 1n, 2n ** 63n],
];

const pick = <T>(draw: Stream, list: readonly T[]): T => list[draw.below(list.length)]!;

/** A random integer with a random number of bits. */
function drawnInteger(draw: Stream): bigint {
  const value = (BigInt(draw.below(2 ** 32)) << 32n) | BigInt(draw.below(2 ** 32));
  return value >> BigInt(draw.below(64));
}

/** A number as text: an edge case, an integer or a decimal of any magnitude. */
function drawnNumber(draw: Stream): string {
  const sign = draw.below(3) === 0 ? '-' : '';
  switch (draw.below(4)) {
    case 0:
      return pick(draw, extremeNumbers);
    case 1:
      return `${sign}${BigInt.asUintN(63, drawnInteger(draw))}`;
    case 2:
      return `${sign}${draw.below(1_000)}.${String(draw.below(1_000_000)).padStart(6, '0')}`;
    default:
      return `${sign}${1 + draw.below(9)}.${draw.below(1_000_000)}e${draw.below(41) - 20}`;
  }
}

/** Eight little-endian bytes: an edge case, or an integer or float of any magnitude. */
function drawnLane(draw: Stream): Uint8Array {
  const lane = new Uint8Array(8);
  const view = new DataView(lane.buffer);
  switch (draw.below(4)) {
    case 0:
      view.setBigInt64(0, BigInt.asIntN(64, pick(draw, extremeIntegers)), true);
      break;
    case 1:
      view.setFloat64(0, pick(draw, extremeFloats), true);
      break;
    case 2:
      view.setBigUint64(0, drawnInteger(draw), true);
      break;
    default:
      view.setFloat64(0, drawnFloat(draw), true);
  }
  return lane;
}

/** A float of any magnitude, or a decimal fraction that has no exact representation. */
function drawnFloat(draw: Stream): number {
  if (draw.below(2) === 0) return (draw.below(2 ** 32) - 2 ** 31) * 2 ** (draw.below(121) - 60);
  return (draw.below(2_000_001) - 1_000_000) / 10 ** (1 + draw.below(5));
}

/** An item of the job with small changes to some of its 8-byte numbers. */
function nearItem(item: Uint8Array, draw: Stream): Uint8Array {
  const near = item.slice();
  const view = new DataView(near.buffer);
  const lanes = near.length >> 3;
  const isFloat = draw.below(2) === 0;
  const tenths = (draw.below(199) - 99) / 10;
  for (let at = 0; at < lanes * 8; at += 8) {
    if (lanes > 1 && draw.below(2) === 0) continue;
    const float = view.getFloat64(at, true);
    const few = BigInt(draw.below(33) - 16);
    if (isFloat && Number.isFinite(float)) view.setFloat64(at, float * tenths + 0.1, true);
    else view.setBigInt64(at, BigInt.asIntN(64, view.getBigInt64(at, true) + few), true);
  }
  return near;
}

const words = ['a', 'b', 'the', 'The', 'word', 'Word', 'é', '漢字', 'x1', 'zebra', '-', '""'];

function drawnText(draw: Stream): string {
  const field = (): string => (draw.below(3) === 0 ? pick(draw, words) : drawnNumber(draw));
  const many = <T>(most: number, make: () => T): T[] =>
    Array.from({ length: 1 + draw.below(most) }, make);
  switch (draw.below(5)) {
    case 0:
      return `${drawnNumber(draw)}\n`;
    case 1:
      return many(6, () => `${drawnNumber(draw)}\n`).join('');
    case 2:
      return many(4, () => `${many(5, field).join(',')}\n`).join('');
    case 3:
      return `${many(12, () => pick(draw, words)).join(' ')}\n`;
    default:
      return `${many(6, field).join(' ')}${draw.below(2) === 0 ? '' : '\n'}`;
  }
}

/** A line of the job's input with one number or word replaced. */
function changedLine(line: Uint8Array, draw: Stream): string {
  const text = Buffer.from(line).toString('latin1');
  const found = [...text.matchAll(/-?\d+(?:\.\d+)?|[A-Za-z]+/g)];
  if (found.length === 0) return text;
  const { 0: old, index } = pick(draw, found);
  const put = draw.below(4) === 0 ? pick(draw, words) : drawnNumber(draw);
  return `${text.slice(0, index)}${put}${text.slice(index + old.length)}`;
}

/** A line of the job's input with one letter or digit replaced, so that its length stays the same. */
function twinLine(line: Uint8Array, draw: Stream): string {
  const text = Buffer.from(line).toString('latin1');
  const places = [...text.matchAll(/[A-Za-z0-9]/g)].map(({ index }) => index);
  if (places.length === 0) return text;
  const at = pick(draw, places);
  const put = /\d/.test(text[at]!) ? String(draw.below(10)) : pick(draw, [...'abcxyz']);
  return text.slice(0, at) + put + text.slice(at + 1);
}

/**
 * Generates items that other inputs could contain.
 * @param lines - Lines of the job's items, or whole fixed-size items, from which to derive new items.
 */
export function madeItems(
  cut: CutRule,
  lines: readonly Uint8Array[],
  count: number,
  draw: Stream,
): Uint8Array[] {
  const lanes = (bytes: number): Uint8Array => {
    const item = new Uint8Array(Math.ceil(bytes / 8) * 8);
    for (let at = 0; at < item.length; at += 8) item.set(drawnLane(draw), at);
    return item.subarray(0, bytes);
  };
  return Array.from({ length: count }, () => {
    if (cut.kind === 'fixed')
      return lines.length > 0 && draw.below(2) === 0
        ? nearItem(pick(draw, lines), draw)
        : lanes(cut.bytes);
    const kind = draw.below(6);
    // Mostly text if the job has text, so that examples are readable.
    if (kind === 0 && (lines.length === 0 || draw.below(4) === 0))
      return lanes(8 * (1 + draw.below(4)));
    const own = kind <= 3 && lines.length > 0;
    const change = kind === 3 ? twinLine : changedLine;
    const text = own ? change(pick(draw, lines), draw) : drawnText(draw);
    return Uint8Array.from(Buffer.from(text, own ? 'latin1' : 'utf8'));
  });
}

/** Seeds for `anw_sample`: equal bytes, edge cases, and random ones. */
export function sampleSeeds(count: number, draw: Stream): Uint8Array[] {
  return Array.from({ length: count }, (_, at) => {
    if (at < 2) return new Uint8Array(32).fill(at === 0 ? 0 : 255);
    const seed = new Uint8Array(32);
    for (let lane = 0; lane < 32; lane += 8) {
      const bytes =
        at % 3 === 0 ? Uint8Array.from({ length: 8 }, () => draw.below(256)) : drawnLane(draw);
      if (at % 3 !== 1 || lane === 0) seed.set(bytes, lane);
    }
    return seed;
  });
}

/** Groups of origins by kind. Picking a group first gives each kind the same weight. */
export type OriginGroups = readonly (readonly Origin[])[];

function pickOrigin(pool: OriginGroups, draw: Stream): Origin {
  return pick(draw, pick(draw, pool));
}

/** Generates the statement of a run. There must be at least one group, and none may be empty. */
export function drawStatement(run: number, groups: OriginGroups, draw: Stream): Statement {
  // Values of the same kind are similar in magnitude, which reveals rounding errors of sums.
  const pool = draw.below(2) === 0 ? groups : [pick(draw, groups)];
  const a = pickOrigin(pool, draw);
  // The same value twice tests duplicates.
  const b = draw.below(4) === 0 ? a : pickOrigin(pool, draw);
  const place = run % 10;
  if (place === 9) return keeps(a, draw.below(2) === 0 ? 'left' : 'right');
  if (place === 3 || place === 7) {
    const more = Array.from({ length: 1 + draw.below(6) }, () => pickOrigin(pool, draw));
    return agrees('canonical', [a, b, ...more], draw);
  }
  return place % 4 === 0 ? commutes(a, b) : associates(a, b, pickOrigin(pool, draw));
}

/**
 * Statements over copies of an item's first lines that differ only in their decimal places. Such values
 * have the same keys and magnitudes, so a sum of floats is found with far fewer calls than at random.
 */
export function roundingStatements(item: Uint8Array, form: InputForm, draw: Stream): Statement[] {
  const header = item.subarray(0, headerLength(item, form));
  const text = Buffer.from(piecesOf(item.subarray(header.length))[0] ?? []).toString('latin1');
  // Integers are often keys, so without decimals only the last number of each line changes.
  const numbers = /\d\.\d/.test(text) ? /(?<=\d)\.\d+/g : /(?<=\d)(?=[^\d\n]*$)/gm;
  if (text.search(numbers) < 0) return [];
  const copies = Array.from({ length: 24 }, (): Origin => {
    const copy = text.replace(numbers, () => `.${draw.below(10)}${1 + draw.below(9)}`);
    return { kind: 'made', bytes: concatBytes(header, Buffer.from(copy, 'latin1')) };
  });
  return Array.from({ length: 48 }, () => {
    const [a, b, c] = draw.shuffled(copies.length).map((at) => copies[at]!);
    return associates(a!, b!, c!);
  });
}

/** Selects items: the first, the last, and random ones in between. */
export function drawnIndices(count: number, most: number, draw: Stream): number[] {
  if (count <= most) return Array.from({ length: count }, (_, index) => index);
  const chosen = new Set([0, 1, count - 1]);
  while (chosen.size < most) chosen.add(draw.below(count));
  return [...chosen].sort((a, b) => a - b);
}

// Collects the pool of values on which the laws are tested.

/** Maximum size of a value that is combined individually. */
export const lightBytesMax = 65_536;
/** Maximum size of a piece that is cut from the beginning of a large item. */
const pieceBytesMax = 2_048;
/** Number of origins that are evaluated concurrently. */
const batchCount = 16;
/** Maximum number of lines of the job's items from which new items are derived. */
const lineCountMax = 256;

/** Origins with small values by kind, and how many failed or were too large. */
export type OriginPool = {
  readonly groups: Map<PoolGroup, readonly Origin[]>;
  refusedItems: number;
  heavy: number;
  /** The first origin that failed, for display. */
  refused: FailedOrigin | null;
};

/** An origin that failed, and why. */
export type FailedOrigin = {
  readonly origin: Origin;
  readonly made: Extract<ComputedValue, { readonly kind: 'failed' }>;
};

/** A pool without values. */
export function emptyPool(): OriginPool {
  return { groups: new Map(), refusedItems: 0, heavy: 0, refused: null };
}

/** The context of filling a pool; `enough` returns true when the fuel limit is reached. */
export type PoolContext = {
  readonly subject: SandboxedProgram;
  readonly items: Items;
  readonly bench: LawRunner;
  readonly bounds: CheckBounds;
  readonly enough: () => boolean;
};

/**
 * Collects origins whose values can be computed and are small. Deterministic for the same stream.
 */
export async function fillPool(
  gathering: PoolContext,
  places: readonly number[],
  draw: Stream,
): Promise<OriginPool> {
  const { subject, items, bounds } = gathering;
  const { exports, manifest } = subject.program;
  const pool = emptyPool();
  const keep = (group: PoolGroup, origins: readonly Origin[]): Promise<void> =>
    keepLight(gathering, pool, group, origins);
  await keep(
    'items',
    places.map((index) => ({ kind: 'item', index })),
  );
  if (!exports.generates) {
    const pieces: Uint8Array[] = [];
    let header: Uint8Array = new Uint8Array(0);
    for (const index of places) {
      const item = await items.bytes(index);
      if (item === null) continue;
      header = item.subarray(0, headerLength(item, programForm(subject.program.bytes)));
      pieces.push(...piecesOf(item.subarray(header.length)));
    }
    const isFixed = manifest.cut.kind === 'fixed';
    const lines = (isFixed ? pieces : pieces.flatMap(linesOf)).slice(0, lineCountMax);
    const made = madeItems(manifest.cut, lines, bounds.made, draw);
    if (!isFixed) made.unshift(...pieces.filter(({ length }) => length > 0));
    await keep(
      'made',
      made.map((bytes) => ({ kind: 'made', bytes: concatBytes(header, bytes) })),
    );
  }
  if (exports.sample) {
    const seeds = sampleSeeds(bounds.samples, draw);
    await keep(
      'samples',
      seeds.map((seed) => ({ kind: 'sample', seed })),
    );
  }
  await fillFolds(pool, bounds, draw, keep);
  return pool;
}

/** Adds partial folds, and values that are repeatedly combined with themselves. */
async function fillFolds(
  { groups }: OriginPool,
  bounds: CheckBounds,
  draw: Stream,
  keep: (group: PoolGroup, origins: readonly Origin[]) => Promise<void>,
): Promise<void> {
  const all = [...groups.values()].flat();
  const own = groups.get('items') ?? [];
  const base = own.length > 1 ? own : all;
  if (base.length === 0) return;
  const folds = Array.from({ length: bounds.folds }, (_, at): Origin => {
    // Half of them only use items of the job, as a lane would.
    const from = at % 2 === 0 ? base : all;
    const parts = Array.from({ length: 2 + draw.below(23) }, () => from[draw.below(from.length)]!);
    return { kind: 'fold', parts };
  });
  await keep('folds', folds);
  const doubled = Array.from({ length: bounds.doubled }, (): Origin => {
    const part = all[draw.below(all.length)]!;
    return { kind: 'doubled', part, times: 1 + draw.below(doublingMax) };
  });
  await keep('doubled', doubled);
}

/** Adds the origins that have a small value. */
async function keepLight(
  { bench, enough }: PoolContext,
  pool: OriginPool,
  group: PoolGroup,
  origins: readonly Origin[],
): Promise<void> {
  const kept: Origin[] = [];
  for (let at = 0; at < origins.length && !enough(); at += batchCount) {
    const batch = origins.slice(at, at + batchCount);
    const made = await Promise.all(batch.map(bench.make));
    made.forEach((one, place) => {
      if (one.kind === 'failed') {
        pool.refusedItems += 1;
        pool.refused ??= { origin: batch[place]!, made: one };
      } else if (one.kind === 'value' && one.value.length > lightBytesMax) pool.heavy += 1;
      else if (one.kind === 'value') kept.push(batch[place]!);
    });
  }
  if (kept.length > 0) pool.groups.set(group, kept);
}

function linesOf(bytes: Uint8Array): Uint8Array[] {
  const text = Buffer.from(bytes).toString('latin1');
  const lines = text.split(/(?<=\n)/).filter((line) => line.length <= 512);
  return lines.map((line) => Uint8Array.from(Buffer.from(line, 'latin1')));
}

/** The beginning of a large item, up to a line end. */
function piecesOf(bytes: Uint8Array): Uint8Array[] {
  if (bytes.length <= pieceBytesMax) return [bytes];
  const end = bytes.subarray(0, pieceBytesMax).lastIndexOf(10) + 1;
  return end === 0 ? [] : [bytes.slice(0, end)];
}
