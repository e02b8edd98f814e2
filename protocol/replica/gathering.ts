/**
 * Decides whether the orders in the pool should wait for more, so that a busy table forms larger groups.
 *
 * A group leaves about 3 kB in every archive, however few orders it has. Waiting helps only if writes
 * overlap, and a recent group of several orders shows that they do. A writer that waits for each outcome
 * never causes such a group, so it is not delayed.
 */

import { mark } from '../assert.ts';
import type { ChainState } from '../ledger/chain.ts';
import { StateCursor } from '../ledger/state.ts';
import { isGroup, orderStore } from '../ledger/tables/order-store.ts';
import { tableStore } from '../ledger/tables/store.ts';
import { orderLength } from '../table/encoding/orders.ts';
import type { Pool } from './mempool.ts';
import { eligible } from './transaction-pool.ts';

/** This many orders or bytes are worth a group. Waiting for more would limit a table's throughput. */
const enough = { count: 3, bytes: 4_096 };
/** Writes arrive at random, so a table stays busy through a few groups of one order. */
const recentRecordCount = 4;

/**
 * If the pool has only a few orders, all for busy tables, returns the earliest chain time at which one of
 * those tables began its latest group. Otherwise returns null.
 * @see spec/protocol/replica.md R99
 */
export function gatheringSinceMs(pool: Pool, chain: ChainState): number | null {
  if (pool.jobs.size > 0) return null;
  const cursor = new StateCursor(chain.map);
  const times: number[] = [];
  let bytes = 0;
  for (const { signed } of eligible(pool.transactions, chain))
    for (const action of signed.transaction.actions) {
      if (action.kind !== 'table' || action.change.kind !== 'order') return null;
      bytes += orderLength(action.change);
      if (times.length + 1 >= enough.count || bytes >= enough.bytes) return null;
      const sinceMs = busySinceMs(cursor, action.change.table);
      if (sinceMs === null) return null;
      times.push(sinceMs);
    }
  if (times.length === 0) return null;
  mark('R99');
  return Math.min(...times);
}

/** The time at which a busy table began its latest group; null if waiting would not enlarge the next one. */
function busySinceMs(cursor: StateCursor, table: Uint8Array): number | null {
  const tables = tableStore(cursor);
  const orders = orderStore(cursor, table);
  const runningCount = orders.group().get()?.orders.length ?? 0;
  // Orders that are already in the chain begin the next group at once.
  if ((orders.count().get() ?? 0) > runningCount) return null;
  const count = tables.head(table).get()?.transitions ?? 0;
  const records = Array.from({ length: Math.min(count, recentRecordCount) }, (_, age) =>
    tables.transition(table, count - 1 - age).get(),
  );
  if (runningCount < 2 && !records.some((record) => record !== null && isGroup(record)))
    return null;
  return (tables.run(table).get() ?? records[0])?.timeMs ?? null;
}
