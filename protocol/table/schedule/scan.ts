/** Runs the slices of a scan that belong to one lane, and merges their totals. */

import { mark } from '../../assert.ts';
import { isDue, pause } from '../../pace.ts';
import { type ScanInput, sliceCountMax } from '../encoding/schedule.ts';
import { type TableWork, unlessFailed } from '../host.ts';
import { canonicalText, utf8Length } from '../row.ts';
import { rangeCost } from '../transact/message.ts';
import type { TrieNode } from '../trie/node.ts';
import { TrieOverlay } from '../trie/overlay.ts';
import { type PathSpan, spanOf } from '../trie/path.ts';
import { grains, spanQuery, type TrieGrain } from '../trie/view.ts';
import { type OwnCallLimits, runOwnCall, type StoredCall, storedCallOf } from './own-call.ts';
import { laneOfSlice, scanWeightOf, sliceAt, sliceCountOf, spansOfScan } from './slices.ts';
import {
  emptyScanValue,
  invalidSlice,
  mergeScanValues,
  type ScanValue,
  scanResultOf,
  sliceValueOf,
} from './totals.ts';

/** A million units of fuel and 16 keys for each row of a full slice. */
export const sliceLimits = {
  fuel: 2n ** 28n,
  limit: 2n ** 29n,
  keyCountMax: 4_096,
} as const satisfies OwnCallLimits;
/** A view keeps all that it has opened, so it is replaced after this many slices, or bytes that they have read. */
const viewSliceCount = 32;
const viewBytesMax = 16 * 1024 * 1024;

/** This reason is part of consensus. */
const invalidScan = `a scan needs valid ranges, with rows for at most ${sliceCountMax} slices`;

export type ScanLane = { readonly lane: number; readonly lanes: number };
export type ScannedLane = { readonly value: ScanValue; readonly fuel: bigint };

function* piecesOf(rows: TrieOverlay, grain: TrieGrain, span: PathSpan): TableWork<TrieNode[]> {
  const query = spanQuery(grain, span);
  yield* rows.open([query]);
  return yield* rows.view.pacedPieces(query);
}

function* linesOf(rows: TrieOverlay, page: TrieNode): TableWork<readonly string[]> {
  const known = rows.view.shortcuts?.lines?.(page);
  return known ?? (yield* piecesOf(rows, grains.rows, spanOf(page))).map(({ line }) => line!);
}

/** The slices that a lane has run so far. */
class SliceRunner {
  value = emptyScanValue;
  fuel = 0n;
  /** A value that is too large is not yet a failure of the lane, because that of a later slice comes first. */
  hasFailed = false;
  rows: TrieOverlay;
  #viewed = { slices: 0, bytes: 0 };
  readonly #input: ScanInput;
  readonly #key: string;
  /** The message as JSON, up to its rows. */
  readonly #start: string;

  constructor(input: ScanInput, { key, message }: StoredCall, rows: TrieOverlay) {
    const { rows: _, ...fields } = message;
    const text = canonicalText(fields).slice(1, -1);
    this.#input = input;
    this.#key = key;
    this.#start = `{${text}${text === '' ? '' : ','}"rows":[`;
    this.rows = rows;
  }

  *run(slice: number, lines: readonly string[]): TableWork<void> {
    const terms = { ...this.#input, owners: [], isSealed: false };
    const message = `${this.#start}${lines.join()}]}`;
    const call = { ...sliceLimits, key: this.#key, message, place: 0 };
    const ran = yield* unlessFailed(runOwnCall(terms, this.rows, call));
    const value =
      'failure' in ran ? invalidSlice(slice, ran.failure.code) : sliceValueOf(ran.outcome, slice);
    // The rows cost what a range of them would.
    this.fuel += rangeCost({ limit: lines.length }, { lines, depth: 0 }).fuel;
    this.fuel += 'failure' in ran ? 0n : ran.used.fuel;
    this.hasFailed = 'slice' in value;
    this.value = mergeScanValues(this.value, value);
    this.#viewed.bytes += 'failure' in ran ? 0 : ran.used.bytes;
    if (++this.#viewed.slices < viewSliceCount && this.#viewed.bytes < viewBytesMax) return;
    this.#viewed = { slices: 0, bytes: 0 };
    this.rows = yield* TrieOverlay.open(this.#input.root, null);
  }
}

/** Opens only those pages that have rows of a slice for which `isOwn` holds. */
function* runSlices(
  runner: SliceRunner,
  pages: readonly TrieNode[],
  isOwn: (slice: number) => boolean,
): TableWork<void> {
  let weight = 0;
  let slice = 0;
  let lines: string[] = [];
  for (const page of pages) {
    const end = weight + scanWeightOf(page);
    let isNeeded = false;
    for (let at = sliceAt(weight); at <= sliceAt(end - 1); at++) isNeeded ||= isOwn(at);
    for (const line of isNeeded ? yield* linesOf(runner.rows, page) : []) {
      if (sliceAt(weight) !== slice) {
        if (lines.length > 0) yield* runner.run(slice, lines);
        if (runner.hasFailed) return;
        slice = sliceAt(weight);
        lines = [];
      }
      if (isOwn(slice)) lines.push(line);
      weight += scanWeightOf({ rows: 1, bytes: utf8Length(line) + 1 });
    }
    weight = end;
    if (isDue(isNeeded ? page.bytes : 0)) yield pause;
  }
  // The program can refuse a scan without rows, for example because its index is incomplete.
  if (lines.length > 0 || (weight === 0 && isOwn(0))) yield* runner.run(slice, lines);
}

/** @see spec/protocol/schedule.md SC16 */
export function* runScanLane(input: ScanInput, { lane, lanes }: ScanLane): TableWork<ScannedLane> {
  mark('SC16');
  const rows = yield* TrieOverlay.open(input.root, null);
  yield* rows.load([input.key]);
  const request = storedCallOf(rows.rowAtHand(input.key)!.value);
  const spans = spansOfScan(request);
  const invalid = { value: invalidSlice(0, invalidScan), fuel: 0n };
  if (request === null || spans === null) return invalid;
  const measured: TrieNode[][] = [];
  for (const span of spans) measured.push(yield* piecesOf(rows, grains.whole, span));
  const slices = sliceCountOf(measured.flat());
  if (slices === null) return invalid;
  const pages: TrieNode[][] = [];
  for (const span of spans) pages.push(yield* piecesOf(rows, grains.pages, span));
  const runner = new SliceRunner(input, request, rows);
  yield* runSlices(runner, pages.flat(), (slice) => laneOfSlice(slice, slices, lanes) === lane);
  return { value: runner.value, fuel: runner.fuel };
}

/** Runs a whole scan locally. Returns the result that its finish gets from honest lanes. */
export function* runScan(input: ScanInput): TableWork<string> {
  return scanResultOf((yield* runScanLane(input, { lane: 0, lanes: 1 })).value);
}
