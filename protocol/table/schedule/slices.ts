/** Cuts the rows of a scan into slices, and deals the slices to lanes. A slice depends only on the rows. */
import { mark } from '../../assert.ts';
import { unlessThrown } from '../../errors.ts';
import { sliceCountMax } from '../encoding/schedule.ts';
import { InvalidRow, isKey } from '../row.ts';
import { rangeQueryOf } from '../transact/message.ts';
import { allPaths, type PathSpan, rangeSpan, triePathOf } from '../trie/path.ts';
import type { StoredCall } from './own-call.ts';

/** A slice has at most 256 rows, and about 128 KiB. */
const sliceWeight = 2 ** 17;
const sliceRowWeight = 512;
/** Enough for the shards of an index without groups. */
const rangeCountMax = 16;
/** Fewer slices would not repay a lane's certificate. Most lane counts divide the limit on items. */
const itemSliceCount = 4;
const scanItemCountMax = 24;

const separator = '/';

export const quotientUp = (a: number, b: number): number => Math.floor((a + b - 1) / b);

function spanOfRange(range: unknown): PathSpan {
  if (!Array.isArray(range) || range.length !== 3) throw new InvalidRow('it is not a range');
  const { prefix, from } = rangeQueryOf([range[0], range[1], 1], separator);
  const span = rangeSpan(prefix, from, separator);
  const end: unknown = range[2];
  if (end === null) return span;
  if (!isKey(end) || !end.startsWith(prefix)) throw new InvalidRow('it is not the end of a range');
  return { from: span.from, to: triePathOf(end, separator) };
}

/** The spans of a request's rows; null if it is malformed. @see spec/protocol/schedule.md SC3 */
export function spansOfScan(request: StoredCall | null): readonly PathSpan[] | null {
  mark('SC3');
  const ranges = request?.ranges;
  if (ranges === null) return [allPaths];
  if (!Array.isArray(ranges) || ranges.length > rangeCountMax) return null;
  const spans = unlessThrown(InvalidRow, () => ranges.map(spanOfRange));
  return spans?.filter(({ from, to }) => to === null || from < to) ?? null;
}

type RowCounts = { readonly rows: number; readonly bytes: number };

export function scanWeightOf({ rows, bytes }: RowCounts): number {
  return bytes + sliceRowWeight * rows;
}

/** The slice of a row, given the weight of the rows before it. */
export function sliceAt(weight: number): number {
  return Math.floor(weight / sliceWeight);
}

/** Null if a scan of these subtrees is too large. */
export function sliceCountOf(pieces: readonly RowCounts[]): number | null {
  const weight = pieces.reduce((sum, piece) => sum + scanWeightOf(piece), 0);
  const count = Math.max(1, quotientUp(weight, sliceWeight));
  return count > sliceCountMax ? null : count;
}

/** The items of a scan's job. Each is a run of slices. */
export function scanItemCount(slices: number): number {
  return Math.min(scanItemCountMax, quotientUp(slices, itemSliceCount));
}

export function laneOfSlice(slice: number, slices: number, lanes: number): number {
  return Math.floor(((slice + 1) * scanItemCount(slices) - 1) / slices) % lanes;
}
