/**
 * How long a leader gathers items for a block that the rules already allow.
 *
 * A block costs each node about the same however few items it has. So a busy leader batches, while the
 * leader of a quiet network proposes at once.
 */

import type { Transaction } from '../account/transaction.ts';
import { mark, present } from '../assert.ts';
import { unhex } from '../bytes.ts';
import type { ChainState } from '../ledger/chain.ts';
import { StateCursor } from '../ledger/state.ts';
import { tableStore } from '../ledger/tables/store.ts';
import { orderLength } from '../table/encoding/orders.ts';
import { awaitsDraw, isOrderable, openJobs } from './block-content.ts';
import { completesStoring } from './confirmations.ts';
import type { LaneMove } from './lane-handler.ts';
import { laneHandlerOf } from './lane-kinds.ts';
import type { ReplicaState } from './state.ts';
import { eligible } from './transaction-pool.ts';
import { endsTask } from './voting/offer.ts';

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

type BlockWait = 'nothing' | 'items' | 'result';

/**
 * What the next block on a chain waits for: nothing, more items, or the result of a running transition.
 * @see spec/protocol/replica.md R97
 */
export function awaitedByBlock(state: ReplicaState, chain: ChainState): BlockWait {
  const { pool } = state;
  const openCount = openJobs(chain).size;
  if (openCount > quietJobCountMax) return 'items';
  mark('R97');
  const isUrgent =
    openCount === 0
      ? pool.jobs.size + pool.transactions.waiting.size === 1
      : awaitsDraw(chain) || advancesLanes(state, chain);
  return isUrgent ? 'nothing' : awaitedByOrders(state, chain);
}

/**
 * An order for a free table can run at once. Any other order cannot run before its table is free, so it
 * loses nothing in the block that frees the table.
 */
function awaitedByOrders({ pool }: ReplicaState, chain: ChainState): BlockWait {
  const tables = tableStore(new StateCursor(chain.map));
  let hasOthers = pool.jobs.size > 0;
  let count = 0;
  let bytes = 0;
  for (const { signed } of eligible(pool.transactions, chain))
    for (const action of signed.transaction.actions) {
      if (action.kind !== 'table' || action.change.kind !== 'order') hasOthers = true;
      else if (tables.run(action.change.table).get() === null) return 'nothing';
      else bytes += orderLength(action.change);
      count += 1;
      if (count > waitingOrdersMax.count) return 'items';
    }
  return count > 0 && !hasOthers && bytes <= waitingOrdersMax.bytes ? 'result' : 'items';
}

/**
 * Maximum lanes with statements to inspect individually. With more, a block is assumed to advance one.
 */
const inspectedCountMax = 64;

/** Cache of the inspected lanes for each chain, valid while a lane's statement count is unchanged. */
const inspected = new WeakMap<
  ChainState,
  Map<string, { readonly heard: number; readonly move: LaneMove }>
>();

/**
 * Whether a block on a chain would make progress: order a job or a transaction, end a job, let a lane
 * draw more seats, or close a lane's commits despite a silent seat. Statements that have no effect until
 * others follow can wait.
 */
export function makesProgress(state: ReplicaState, chain: ChainState): boolean {
  const { pool } = state;
  for (const { signed } of pool.jobs.values()) if (isOrderable(chain, signed.job)) return true;
  return hasUrgentTransaction(state, chain) || advancesLanes(state, chain);
}

/** Holders confirm a version one by one, and would otherwise cause a block for every few of them. */
function hasUrgentTransaction({ pool, rules }: ReplicaState, chain: ChainState): boolean {
  const confirmations: Transaction[] = [];
  for (const { signed, reservation } of eligible(pool.transactions, chain)) {
    // Under earlier rules, seats of earlier releases would time out a leader that waits.
    const canWait = rules.ledger.features.certificateLanes && reservation?.kind === 'stored';
    if (!canWait) return true;
    confirmations.push(signed.transaction);
  }
  return confirmations.length > 0 && completesStoring(chain, confirmations, rules.ledger);
}

/** Whether our certificates or the statements in the pool alone would let a block make progress. */
function advancesLanes(state: ReplicaState, chain: ChainState): boolean {
  const { pool } = state;
  if (pool.ofLane.size > inspectedCountMax || endsTask(state, chain)) return true;
  let known = inspected.get(chain);
  if (known === undefined) inspected.set(chain, (known = new Map()));
  const accepted = new Set<string>();
  for (const [about, { size: heard }] of pool.ofLane) {
    let seen = known.get(about);
    if (seen?.heard !== heard) {
      seen = { heard, move: moveOf(state, chain, about) };
      known.set(about, seen);
    }
    if (seen.move === 'urgent') return true;
    if (seen.move === 'accepts') accepted.add(about);
  }
  const cursor = new StateCursor(chain.map);
  const jobs = new Set([...accepted].map((about) => about.split('/')[0]!));
  return [...jobs].some((name) => {
    const job = unhex(name)!;
    const record = present(cursor.job(job), 'the record of a job with an open lane');
    const { read } = laneHandlerOf(record);
    for (let lane = 0; lane < record.plan!.lanes; lane++)
      if (!accepted.has(`${name}/${lane}`) && read(cursor, { job, lane })?.outcome === 'open')
        return false;
    return true;
  });
}

function moveOf(state: ReplicaState, chain: ChainState, about: string): LaneMove {
  const { ofLane, statements } = state.pool;
  const [id] = present(ofLane.get(about), 'a lane in the pool');
  const { statement } = present(statements.get(id!), 'a statement of a lane in the pool').signed;
  const record = new StateCursor(chain.map).job(statement.job);
  return record === null ? 'none' : laneHandlerOf(record).move(state, chain, statement, record);
}
