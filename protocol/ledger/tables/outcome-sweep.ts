/**
 * Removes old outcomes of orders, which a writer that has stopped never displaces.
 *
 * The state has no list of writers, so each block visits the next few keys of the whole state. That also
 * finds the outcomes of deleted tables, and those from before the network switched to these rules.
 */

import { mark } from '../../assert.ts';
import { utf8 } from '../../bytes.ts';
import { codec } from '../../codec/codec.ts';
import { fixedBytes } from '../../codec/schema.ts';
import { zeroDigest } from '../../crypto/hash.ts';
import { digestBytes } from '../../params.ts';
import type { StateCursor } from '../state.ts';
import { removeOutcomes } from './order-outcomes.ts';
import { keptTag, orderStore, readKeptKey } from './order-store.ts';

/** Thirty days, so that a writer still finds its last outcomes after a long outage. */
export const outcomeLifeMs = 30 * 86_400_000;
/** The most keys that one block visits, and the most outcomes that it removes. */
export const sweepLimits = { keys: 256, outcomes: 128 } as const;

const pathCodec = /* @__PURE__ */ codec('outcome sweep', 64, fixedBytes(digestBytes));

/** The path at which the next block continues; null at the start of a pass. */
export function sweepPlace(cursor: StateCursor) {
  return cursor.place(pathCodec, utf8('outcome-sweep'));
}

/** @see spec/protocol/orders.md Z167 */
export function sweepOutcomes(cursor: StateCursor, timeMs: number): void {
  mark('Z167');
  const place = sweepPlace(cursor);
  const untilMs = timeMs - outcomeLifeMs;
  let count: number = sweepLimits.outcomes;
  const visit = (key: Uint8Array): boolean => {
    count -= removeUnder(cursor, key, { count, untilMs });
    return count === 0;
  };
  const from = place.get() ?? zeroDigest;
  place.set(cursor.scanBase({ from, count: sweepLimits.keys, tag: keptTag, visit }));
}

/** Returns how many outcomes it has removed. */
function removeUnder(
  cursor: StateCursor,
  key: Uint8Array,
  limit: Parameters<typeof removeOutcomes>[3],
): number {
  const name = readKeptKey(key);
  const store = orderStore(cursor, name.table);
  const before = store.kept(name.writer).existing();
  const after = removeOutcomes(store, name.writer, before, limit);
  // The entry stays even without outcomes, because its absence tells a client that none was ever removed.
  if (after.first > before.first) store.kept(name.writer).set(after);
  return after.first - before.first;
}
