/** A block on a ledger in memory, which has no consensus. */
import { zeroDigest } from '../../protocol/crypto/hash.ts';
import type { BlockContext } from '../../protocol/ledger/context.ts';
import type { MachineLedger } from '../../protocol/ledger/machines/store.ts';

type LocalParent = Pick<BlockContext, 'height' | 'timeMs' | 'beacon'>;

/** Begins an empty block at the ledger's height and time. */
export function beginLocalBlock(
  { cursor, rules, height, timeMs }: MachineLedger,
  beacon: Uint8Array,
  parent: LocalParent,
): BlockContext {
  cursor.load = { weight: 0, transactions: 0, priced: 0, weighed: new Set(), faulted: new Map() };
  cursor.setOrdered([]);
  return {
    height,
    view: height,
    timeMs,
    runningMs: timeMs,
    proposer: height % rules.seats.length,
    parent: { ...parent, hash: zeroDigest, view: parent.height, runningMs: parent.timeMs },
    version: rules.version,
    beacon,
  };
}
