/** Decides which jobs and statements the pool keeps, and which of them a leader offers for a block. */

import { mark } from '../assert.ts';
import { type Hex, hex, sameBytes } from '../bytes.ts';
import { lifeFits } from '../job/admit.ts';
import type { Job, SignedJob } from '../job/job.ts';
import type { SignedStatement, Statement } from '../job/statement.ts';
import type { BlockItem } from '../ledger/block.ts';
import type { ChainState } from '../ledger/chain.ts';
import { entryOf } from '../ledger/contract-calls.ts';
import { refusalOf, unlessFault } from '../ledger/item-fault.ts';
import { certifiedTermsOf } from '../ledger/job-record.ts';
import { jobEscrow } from '../ledger/jobs/order.ts';
import { limitsOf } from '../ledger/limits.ts';
import { machineStore } from '../ledger/machines/store.ts';
import { StateCursor } from '../ledger/state.ts';
import { hasTaskBacklog } from '../ledger/task-scheduler.ts';
import { blockItemCountMax, blockJobCountMax } from '../params.ts';
import { namesItsRules } from '../versions.ts';
import { laneHandlerOf } from './lane-kinds.ts';
import { type Pool, type PooledJob, rankOf } from './mempool.ts';
import type { ReplicaState } from './state.ts';
import { offeredTransactions } from './transaction-pool.ts';

/** Maximum items offered: more than fit, so that the block still fills up if some are rejected. */
const offeredJobCountMax = 2 * blockJobCountMax;
const offeredStatementCountMax = 2 * blockItemCountMax;

/**
 * Why a job cannot enter the pool, or null. Its signature has already been verified. Anyone can sign
 * jobs, so the pool only keeps those the chain could order now, which makes spam cost money.
 * @see spec/protocol/replica.md R35, R36
 */
export function jobFault(state: ReplicaState, { job }: SignedJob, own: boolean): string | null {
  return refusalOf(() => finalFault(state, job, own));
}

function finalFault(state: ReplicaState, job: Job, own: boolean): string | null {
  const { final } = state;
  const cursor = new StateCursor(final.map);
  if (job.includeByMs <= final.header.timeMs) return 'JOB_NOT_INCLUDED_IN_TIME';
  if (cursor.usedNonce(job.submitter, job.nonce)) return 'JOB_REPLAYED';
  const anchorMs = anchorTime(state, cursor, job);
  if (anchorMs === null) return 'JOB_ANCHOR_UNKNOWN';
  if (!lifeFits(job.includeByMs, anchorMs)) return 'JOB_LIVES_TOO_LONG';
  // The submitter's own node keeps the job while its tokens may still be held in another escrow.
  return own ? null : paymentFault(state, job);
}

/** Why the submitter of a job cannot pay for it according to the final state, or null. */
export function paymentFault({ final, rules: { ledger } }: ReplicaState, job: Job): string | null {
  const cursor = new StateCursor(final.map);
  const tokens = cursor.tokens(job.submitter);
  const { leastFee } = limitsOf(cursor, ledger);
  const entry = entryOf(job, openJobs(final).size, tokens, ledger, leastFee);
  if (typeof entry === 'string') return entry;
  return tokens < jobEscrow(job, ledger) + entry.tokens ? 'JOB_ESCROW' : null;
}

/** Chain time of a job's anchor, which is a recent final block or a later block in our tree. */
function anchorTime(state: ReplicaState, cursor: StateCursor, job: Job): number | null {
  const { final, tree } = state;
  if (sameBytes(job.anchorHash, final.hash)) return final.header.timeMs;
  const recent = cursor.recent(job.anchorHeight);
  if (recent !== null && sameBytes(recent.hash, job.anchorHash)) return recent.timeMs;
  return tree.get(hex(job.anchorHash))?.header.timeMs ?? null;
}

/** Whether a statement is already in a chain, or can never be added to it or to any extension of it. */
export function isOrdered(cursor: StateCursor, { statement }: SignedStatement): boolean {
  return unlessFault(
    () => isPast(cursor, statement),
    () => true,
  );
}

function isPast(cursor: StateCursor, statement: Statement): boolean {
  const record = cursor.job(statement.job);
  if (record === null) return false;
  if (record.ended !== null) return true;
  if (!cursor.hasLane(statement.job, statement.lane)) return record.plan !== null;
  return laneHandlerOf(record).isPast(cursor, statement);
}

/** A quick check of whether the next block on a chain might be able to include a statement. */
function isPlaceable(cursor: StateCursor, signed: SignedStatement): boolean {
  const { statement } = signed;
  const record = isOrdered(cursor, signed) ? null : cursor.job(statement.job);
  const lane = record && laneHandlerOf(record).read(cursor, statement);
  return lane?.waves[statement.wave] !== undefined;
}

/** The pending jobs, highest fee first; among equal fees, oldest first. */
function byFee({ jobs }: Pool): readonly PooledJob[] {
  const waiting = [...jobs.values()];
  const { fee } = waiting[0]?.signed.job ?? { fee: 0n };
  if (waiting.every(({ signed }) => signed.job.fee === fee)) return waiting;
  return waiting.sort((a, b) =>
    a.signed.job.fee < b.signed.job.fee ? 1 : a.signed.job.fee > b.signed.job.fee ? -1 : 0,
  );
}

/** Whether the next block on a chain draws lanes, or continues work that did not fit in this block. */
export function awaitsDraw(chain: ChainState): boolean {
  let awaits = drawing.get(chain);
  if (awaits === undefined) {
    const cursor = new StateCursor(chain.map);
    const needsBeacon = (id: Uint8Array): boolean =>
      !certifiedTermsOf(cursor.job(id)!)?.isDrawnEarly;
    awaits = cursor.ordered().some(needsBeacon) || cursor.undrawn().length > 0 || hasBacklog(chain);
    drawing.set(chain, awaits);
  }
  return awaits;
}

export function hasBacklog(chain: ChainState): boolean {
  if (!namesItsRules(chain.header)) return false;
  const has = backlogs.get(chain) ?? hasTaskBacklog(machineStore(new StateCursor(chain.map)));
  backlogs.set(chain, has);
  return has;
}

// Cached, because every step needs these values.
const backlogs = new WeakMap<ChainState, boolean>();
const drawing = new WeakMap<ChainState, boolean>();

/** Whether the next block on a chain could order a job. */
export function isOrderable(
  { header, map }: Pick<ChainState, 'header' | 'map'>,
  job: Job,
): boolean {
  return (
    job.includeByMs > header.timeMs && !new StateCursor(map).usedNonce(job.submitter, job.nonce)
  );
}

/**
 * The items that a leader offers for a block on `parent`. Statements come first, so that running jobs
 * finish before new ones start. Transactions come next, because they may fund a job. Items that would be
 * rejected are left out before any signature is checked.
 * @see spec/protocol/replica.md R39, account.md Q18
 */
export function offeredItems(pool: Pool, parent: ChainState): readonly BlockItem[] {
  mark('R39');
  const cursor = new StateCursor(parent.map);
  const statements: SignedStatement[] = [];
  for (const { signed } of pool.statements.values()) {
    if (statements.length >= offeredStatementCountMax) break;
    if (isPlaceable(cursor, signed)) statements.push(signed);
  }
  const items: BlockItem[] = statements
    .sort((a, b) => rankOf(a) - rankOf(b))
    .map((signed) => ({ kind: 'statement', signed }));
  items.push(...offeredTransactions(pool.transactions, parent));
  const end = items.length + offeredJobCountMax;
  for (const { signed } of byFee(pool)) {
    if (items.length >= end) break;
    if (isOrderable(parent, signed.job)) items.push({ kind: 'job', signed });
  }
  return items;
}

// A chain state is immutable, so its open jobs are looked up only once.
const known = new WeakMap<ChainState, ReadonlySet<Hex>>();

/** Jobs that are open at a block of a chain, by id. */
export function openJobs(chain: ChainState): ReadonlySet<Hex> {
  let open = known.get(chain);
  if (open === undefined) {
    open = new Set(new StateCursor(chain.map).open().map(hex));
    known.set(chain, open);
  }
  return open;
}
