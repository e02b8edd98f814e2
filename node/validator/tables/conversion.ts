/** Holds the trie that a conversion makes, while the table's head still has format 1. */
import { type Hex, hex } from '../../../protocol/bytes.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import { type FormatKeeping, type HoldRequest, storingOf } from './keeping.ts';
import type { TrieKeeping } from './trie/tries.ts';

/** Returns a function to call before each `hold` of a table. */
export function conversionFollower(
  pages: FormatKeeping,
  tries: TrieKeeping,
): (request: HoldRequest) => Promise<void> {
  /**
   * A conversion that fails leaves a trie behind. Only one that this process has seen is removed, because
   * after a restart the state can be older than a conversion that the seat has confirmed.
   */
  const converting = new Set<Hex>();
  return async (request) => {
    const { table, head, final } = request;
    const name = hex(table);
    if (formatOf(head) === 2) {
      converting.delete(name);
      return pages.drop(table);
    }
    const next = storingOf(final, table);
    if (next !== null && formatOf(next) === 2) {
      converting.add(name);
      await tries.holdNext(request);
    } else if (converting.delete(name)) await tries.drop(table);
  };
}
