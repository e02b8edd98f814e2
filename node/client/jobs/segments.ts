/** Divides the items of a data set into segments, and finds the earlier segments that can be reused. */

import { countsOf, groupBy } from '../../../protocol/group-by.ts';
import { segmentCountMax } from '../../../protocol/receipt/job/bundle.ts';

/** Target number of segments. One change invalidates about one segment's share of the items. */
const targetSegmentCount = 16;
/** Fewer items are not worth a separate job. */
const segmentItemsMin = 64;
/** How many earlier segments are kept when there are too many, which leaves room for later runs. */
const mergedCount = 75;

export type SegmentPlan<Item> = {
  /** Indexes of the earlier segments that are reused. */
  readonly kept: readonly number[];
  /** All other items. */
  readonly fresh: readonly (readonly Item[])[];
};

/**
 * Assigns each item to exactly one segment. An earlier segment is reused if the data still has all its
 * items, in any position, because a program's result does not depend on their order.
 * @param earlier - The content ids of the items of each earlier segment.
 */
export function planSegments<Item extends { readonly cid: string; readonly isLast: boolean }>(
  items: readonly Item[],
  earlier: readonly (readonly string[])[],
): SegmentPlan<Item> {
  const size = Math.max(segmentItemsMin, Math.ceil(items.length / targetSegmentCount));
  const largestFirst = [...earlier.keys()].sort((a, b) => earlier[b]!.length - earlier[a]!.length);
  const planWith = (keptMax: number): SegmentPlan<Item> => {
    const free = countsOf(items.map(({ cid }) => cid));
    const kept: number[] = [];
    for (const at of largestFirst) {
      const needed = [...countsOf(earlier[at]!)];
      if (kept.length === keptMax || needed.some(([cid, count]) => count > (free.get(cid) ?? 0)))
        continue;
      for (const [cid, count] of needed) free.set(cid, free.get(cid)! - count);
      kept.push(at);
    }
    const rest = items.filter(({ cid }) => free.set(cid, free.get(cid)! - 1).get(cid)! >= 0);
    // Group last items separately: a file's last item changes when the file grows, and the last file is
    // the most likely to grow.
    const kinds = groupBy(rest, (item) => (item === items.at(-1) ? 'end' : item.isLast));
    const fresh = [...kinds.values()].flatMap((some) =>
      Array.from({ length: Math.ceil(some.length / size) }, (_, at) =>
        some.slice(at * size, (at + 1) * size),
      ),
    );
    return { kept: kept.sort((a, b) => a - b), fresh };
  };
  const plan = planWith(segmentCountMax);
  return plan.kept.length + plan.fresh.length <= segmentCountMax ? plan : planWith(mergedCount);
}
