/** Divides the items of a data set into segments, and finds the earlier ones that it still has. */
import { segmentCountMax } from '../../protocol/receipt/bundle.ts';

/** Into so many segments the items are cut, so that one change spoils about that share of them. */
const targetSegmentCount = 16;
/** Fewer items are not worth a job of their own. */
const segmentItemsMin = 64;
/** What is left when there are too many, so that the next runs have room again. */
const mergedCount = 75;

export type SegmentPlan<Item> = {
  /** The earlier segments that count again, by their places. */
  readonly kept: readonly number[];
  /** All other items. */
  readonly fresh: readonly (readonly Item[])[];
};

/**
 * Each item is in exactly one segment. An earlier one is kept if the data has all its items, wherever
 * they are now: their order means nothing to a program.
 * @param earlier - The content ids of the items of each.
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
    // The last item of a file changes when the file grows, and the last file is the likeliest to.
    const kinds = Map.groupBy(rest, (item) => (item === items.at(-1) ? 'end' : item.isLast));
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

function countsOf(cids: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const cid of cids) counts.set(cid, (counts.get(cid) ?? 0) + 1);
  return counts;
}
