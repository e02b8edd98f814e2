/** The mempool: a bounded set of jobs, transactions and statements that no final block has ordered yet. */

import { mark } from '../assert.ts';
import { type Hex, hex } from '../bytes.ts';
import { jobId, type SignedJob } from '../job/job.ts';
import { messageHash, type SignedStatement, type StatementKind } from '../job/statement.ts';
import { emptyTransactions, type TransactionPool } from './transaction-pool.ts';

/** Pool limits: jobs in total, jobs per submitter, and statements per seat. */
export const pooledJobCountMax = 4_096;
export const pooledJobsOfSubmitterMax = 512;
export const pooledStatementsOfSeatMax = 2_048;
/** Maximum bytes of our jobs, and of our statements, that are rebroadcast in one round. */
export const repeatedBytesMax = 256 * 1024;
/** Limit per seat and subject: two statements prove a contradiction, and more add nothing. */
export const pooledStatementsOfSubjectMax = 2;

export type PooledJob = { readonly signed: SignedJob; readonly id: Hex };
export type PooledStatement = {
  readonly signed: SignedStatement;
  readonly seat: number;
  readonly subject: string;
};

/** Items that wait to be ordered. The oldest are offered first. */
export type Pool = {
  readonly jobs: Map<Hex, PooledJob>;
  /** The jobs that were submitted to this node, least recently announced first. */
  readonly own: Set<Hex>;
  readonly statements: Map<Hex, PooledStatement>;
  readonly transactions: TransactionPool;
  readonly ofSubmitter: Map<Hex, number>;
  readonly ofSeat: Map<number, number>;
  readonly ofSubject: Map<string, number>;
  /** Ids of the statements about each lane. */
  readonly ofLane: Map<string, Set<Hex>>;
};

export type InsertOutcome = 'new' | 'known' | 'full';

export function emptyPool(): Pool {
  return {
    jobs: new Map(),
    own: new Set(),
    statements: new Map(),
    transactions: emptyTransactions(),
    ofSubmitter: new Map(),
    ofSeat: new Map(),
    ofSubject: new Map(),
    ofLane: new Map(),
  };
}

function count<K>(counts: Map<K, number>, key: K, change: number): void {
  const next = (counts.get(key) ?? 0) + change;
  if (next === 0) counts.delete(key);
  else counts.set(key, next);
}

export function insertJob(pool: Pool, signed: SignedJob, own: boolean): InsertOutcome {
  const id = hex(jobId(signed.job));
  if (pool.jobs.has(id)) {
    // A job received by gossip becomes our own when it is submitted here, so we rebroadcast it.
    if (own) pool.own.add(id);
    return 'known';
  }
  const submitter = hex(signed.job.submitter);
  if ((pool.ofSubmitter.get(submitter) ?? 0) >= pooledJobsOfSubmitterMax) return 'full';
  if (pool.jobs.size >= pooledJobCountMax) {
    const worst = worstPaid(pool, signed);
    if (worst === null) return 'full';
    mark('R79');
    removeJob(pool, worst);
  }
  pool.jobs.set(id, { signed, id });
  if (own) pool.own.add(id);
  count(pool.ofSubmitter, submitter, 1);
  return 'new';
}

/** The lowest-fee job that was not submitted here, if its fee is below that of the given job. */
function worstPaid({ jobs, own }: Pool, { job }: SignedJob): Hex | null {
  let worst: PooledJob | null = null;
  for (const one of jobs.values())
    if (!own.has(one.id) && one.signed.job.fee < (worst?.signed.job.fee ?? job.fee)) worst = one;
  return worst?.id ?? null;
}

export function insertStatement(pool: Pool, signed: SignedStatement): InsertOutcome {
  const id = hex(messageHash(signed));
  if (pool.statements.has(id)) return 'known';
  const { seat, kind, drawId, job, lane } = signed.statement;
  const subject = `${seat}/${kind}/${lane}/${hex(job)}/${hex(drawId)}`;
  if (
    (pool.ofSeat.get(seat) ?? 0) >= pooledStatementsOfSeatMax ||
    (pool.ofSubject.get(subject) ?? 0) >= pooledStatementsOfSubjectMax
  )
    return 'full';
  pool.statements.set(id, { signed, seat, subject });
  count(pool.ofSeat, seat, 1);
  count(pool.ofSubject, subject, 1);
  const about = `${hex(job)}/${lane}`;
  const others = pool.ofLane.get(about);
  if (others === undefined) pool.ofLane.set(about, new Set([id]));
  else others.add(id);
  return 'new';
}

export function removeJob(pool: Pool, id: Hex): void {
  const found = pool.jobs.get(id);
  if (found === undefined) return;
  pool.jobs.delete(id);
  pool.own.delete(id);
  count(pool.ofSubmitter, hex(found.signed.job.submitter), -1);
}

export function removeStatement(pool: Pool, id: Hex): void {
  const found = pool.statements.get(id);
  if (found === undefined) return;
  pool.statements.delete(id);
  count(pool.ofSeat, found.seat, -1);
  count(pool.ofSubject, found.subject, -1);
  const { job, lane } = found.signed.statement;
  const about = `${hex(job)}/${lane}`;
  const others = pool.ofLane.get(about)!;
  others.delete(id);
  if (others.size === 0) pool.ofLane.delete(about);
}

/**
 * Rebroadcasts items round-robin: the longest-waiting item goes first, and each published item moves to
 * the back. Stops once {@link repeatedBytesMax} is reached, so that a long queue costs no more per round
 * than a short one, and every item is eventually sent.
 * @param resend - Publishes one item and returns its size in bytes; null if it need not be sent.
 */
export function rebroadcastInTurn<K>(
  waiting: Iterable<K>,
  resend: (key: K) => number | null,
  toEnd: (key: K) => void,
): void {
  let bytes = 0;
  for (const key of [...waiting]) {
    const sentBytes = resend(key);
    if (sentBytes === null) continue;
    toEnd(key);
    bytes += sentBytes;
    if (bytes < repeatedBytesMax) continue;
    mark('R71');
    return;
  }
}

const ranks: Partial<Record<StatementKind, number>> = { name: 1, publish: 2 };

/** Statements that depend on others in the same block have a higher rank and come after them. */
export function rankOf({ statement }: SignedStatement): number {
  return ranks[statement.kind] ?? 0;
}
