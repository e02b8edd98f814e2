/**
 * Parts: the transactions of a group run in parallel, with the results that they would have one after another.
 *
 * A call is a function of its input and of the answers to its reads. So a group is run in two steps:
 *
 * 1. Its calls are divided into *parts*, by this file. Each part runs on the group's starting version, and
 *    makes a *record* of each call's reads and output (`part.ts`, `record.ts`).
 * 2. The usual serial run *merges* them. It repeats a record's reads, and takes its output if all answers are
 *    equal. Otherwise it runs the call again. A missing record therefore costs only time.
 *
 * A seat runs parts on its own sandboxes. From rules 7, the other lanes of the group's draw run some of them.
 *
 * - `group-parts.ts` makes the parts of a group for its host.
 * - `profile.ts` counts, during the serial run, the calls that a split would run twice.
 * - `policy.ts` decides from that count whether the table's next group is split.
 *
 * The rules are in spec/protocol/parts.md.
 */

import { mark } from '../../assert.ts';
import { lineFeed } from '../../bytes.ts';
import type { TableOrder } from '../encoding/orders.ts';
import { isDueOrder } from '../encoding/schedule.ts';

/** The merge and the hashing are not divided, so more parts would gain little. Most lane counts divide it. */
export const partCountMax = 24;
/** Calls without a hint are dealt in runs of this length, so that every prefix of a group is spread evenly. */
const runLength = 8;
const noHint = 0;

type CallCounts = { readonly counts: readonly number[]; readonly calls: number };

export type CallDivision = {
  /** For each order, the part of each of its lines. Empty for an order that is not divided. */
  readonly partsOfLines: readonly Uint8Array[];
  /** The number of calls in each part. There are at least two parts, and none is empty. */
  readonly sizes: readonly number[];
  readonly calls: number;
};

/** Line feeds are counted before any line is validated, so this bounds the time that a block spends on them. */
const callCountMax = 2 ** 16;

/** An order that expects a version is left out, because it may fail without paying for work. A due order has no calls yet. */
function callCountOf(order: TableOrder, countMax: number): number {
  const { entry, expected, lines } = order;
  if (entry !== 'transact' || expected !== null || isDueOrder(order)) return 0;
  let count = 0;
  for (let at = lines.indexOf(lineFeed); at >= 0 && count < countMax; count++)
    at = lines.indexOf(lineFeed, at + 1);
  return count;
}

/** The number of calls in each order, and in all. The count stops at one more than a division allows. */
export function countCalls(orders: readonly TableOrder[]): CallCounts {
  let calls = 0;
  const counts = orders.map((order) => {
    const count = callCountOf(order, callCountMax + 1 - calls);
    calls += count;
    return count;
  });
  return { counts, calls };
}

/** The hint of each of an order's calls. */
function hintsOf(order: TableOrder, count: number): Uint8Array {
  const all = new Uint8Array(count);
  if (order.entry === 'transact' && order.hints !== null) all.set(order.hints.subarray(0, count));
  return all;
}

/** Each hint's place among the hints in use: the most frequent first, and of equally frequent ones the smallest. */
function ranksOf(hintsOfOrders: readonly Uint8Array[]): ReadonlyMap<number, number> {
  const counts = new Uint32Array(256);
  for (const hints of hintsOfOrders) for (const hint of hints) counts[hint]!++;
  const used = [...counts.keys()].filter((hint) => hint !== noHint && counts[hint]! > 0);
  used.sort((a, b) => counts[b]! - counts[a]! || a - b);
  return new Map(used.map((hint, rank) => [hint, rank]));
}

/** Null if the calls make fewer than two parts, or are too many. @see spec/protocol/parts.md PT1 */
export function divide(
  orders: readonly TableOrder[],
  { counts, calls }: CallCounts = countCalls(orders),
): CallDivision | null {
  const count = Math.min(partCountMax, Math.floor(calls / runLength));
  if (count < 2 || calls > callCountMax) return null;
  mark('PT1');
  const hintsOfOrders = orders.map((order, place) => hintsOf(order, counts[place]!));
  const ranks = ranksOf(hintsOfOrders);
  const sizes: number[] = [];
  let unhinted = 0;
  const partsOfLines = hintsOfOrders.map((hints) =>
    hints.map((hint) => {
      const part = (ranks.get(hint) ?? Math.floor(unhinted++ / runLength)) % count;
      sizes[part] = (sizes[part] ?? 0) + 1;
      return part;
    }),
  );
  return sizes.length < 2 ? null : { partsOfLines, sizes, calls };
}

/**
 * The parts of a lane. Lane 0 also merges, so it is the last to get one.
 * @see spec/protocol/parts.md PT8
 */
export function partsOfLane(count: number, lanes: number, lane: number): readonly number[] {
  mark('PT8');
  return Array.from({ length: count }, (_, part) => part).filter(
    (part) => part % lanes === lanes - 1 - lane,
  );
}
