/**
 * How long a leader gathers items for a block that the rules already allow.
 *
 * A block costs each node about the same however few items it has. So a busy leader batches, while the
 * leader of a quiet network proposes at once.
 */
import { mark } from '../assert.ts';
import type { ChainState } from '../ledger/chain.ts';
import { StateCursor } from '../ledger/state.ts';
import { tableStore } from '../ledger/tables/store.ts';
import { awaitsDraw, openJobs } from './block-content.ts';
import { advancesLanes } from './pending-lanes.ts';
import type { ReplicaState } from './state.ts';
import { eligible } from './transaction-pool.ts';

/** A busy leader waits for this multiple of the processor time of a block, and for at least a minimum. */
const paceFactor = 2;
const paceMsMin = 40;
/** Keeps every delay well below both the view timeout and the commit window. */
const paceParts = 5;
/** A network with more open jobs is busy. */
const quietJobCountMax = 2;
/** Orders wait only while they fit into one pushed block with a lane's result. */
const waitingOrdersMax = { count: 32, bytes: 16_384 };

export function paceMsMax({ rules }: ReplicaState): number {
  const { viewTimeoutMs, commitWindowMs } = rules.ledger.genesis.parameters;
  return Math.floor(Math.min(viewTimeoutMs, commitWindowMs) / paceParts);
}

/** @see spec/protocol/replica.md R81 */
export function paceOf(state: ReplicaState, blockMs: number): number {
  mark('R81');
  return Math.min(Math.max(paceFactor * blockMs, paceMsMin), paceMsMax(state));
}

/**
 * What the next block on a chain waits for: nothing, more items, or the result of a running transition.
 * @see spec/protocol/replica.md R97
 */
export function awaitedByBlock(
  state: ReplicaState,
  chain: ChainState,
): 'nothing' | 'items' | 'result' {
  const { pool, rules } = state;
  const openCount = openJobs(chain).size;
  if (!rules.ledger.features.shortWindows || openCount > quietJobCountMax) return 'items';
  mark('R97');
  if (openCount === 0)
    return pool.jobs.size + pool.transactions.waiting.size === 1 ? 'nothing' : 'items';
  if (awaitsDraw(chain) || advancesLanes(state, chain)) return 'nothing';
  return hasOnlyBlockedOrders(state, chain) ? 'result' : 'items';
}

/** An order cannot run before its table is free, so it loses nothing in the block that frees the table. */
function hasOnlyBlockedOrders({ pool }: ReplicaState, chain: ChainState): boolean {
  const tables = tableStore(new StateCursor(chain.map));
  let count = 0;
  let bytes = 0;
  for (const { signed } of eligible(pool.transactions, chain))
    for (const action of signed.transaction.actions) {
      if (action.kind !== 'table' || action.change.kind !== 'order') return false;
      if (tables.run(action.change.table).get() === null) return false;
      count += 1;
      bytes += action.change.lines.length;
      if (count > waitingOrdersMax.count || bytes > waitingOrdersMax.bytes) return false;
    }
  return count > 0 && pool.jobs.size === 0;
}
