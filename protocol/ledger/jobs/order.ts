/**
 * Orders one job or one statement, or returns why it is refused.
 *
 * From the block that orders it, a job has a *record* in the state (`../job-record.ts`). Its stages are:
 *
 * 1. *order*: the job is admitted, and its submitter's tokens are held in escrow.
 * 2. *draw*: the beacon of the next block draws the seats of its lanes (`draw.ts`).
 * 3. The *statements* of those seats are ordered into the lanes (`../../lane/`).
 * 4. *end*: once its lanes have closed, the job is settled, failed or expired, and paid (`end.ts`).
 *
 * `jobs.ts` drives steps 2 and 4, and checks only the lanes that the agenda (`agenda.ts`) lists.
 * `within-weight.ts` limits how much of that one block does. The rules are in spec/protocol/ledger.md.
 */

import { code, mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { admitJob, lifeFits } from '../../job/admit.ts';
import { itemCount, type Job, jobId, type SignedJob } from '../../job/job.ts';
import { escrowFuel } from '../../job/paid-fuel.ts';
import { messageHash, type SignedStatement, statementMessage } from '../../job/statement.ts';
import { orderStatement } from '../../lane/order.ts';
import { blockJobCountMax, openJobCountMax } from '../../params.ts';
import type { LedgerRules } from '../chain.ts';
import type { BlockContext } from '../context.ts';
import { entryOf } from '../contract-calls.ts';
import { seatsOf } from '../epochs/epoch-change.ts';
import { type JobRecord, recordedTerms, rulesOfLane } from '../job-record.ts';
import { limitsOf } from '../limits.ts';
import type { StateCursor } from '../state.ts';
import { taskStore } from '../tasks/store.ts';
import { keepLane } from './agenda.ts';
import { orderCertificate } from './certified.ts';
import { laneEntry } from './lane-entry.ts';

/**
 * Orders a job. From then on the job is guaranteed to end without further action. Returns null, or the
 * code of the refusal.
 * @see spec/protocol/ledger.md L14, L21 to L28
 */
export function orderJob(
  cursor: StateCursor,
  signed: SignedJob,
  block: BlockContext,
  rules: LedgerRules,
): string | null {
  const ordered = cursor.ordered();
  if (ordered.length >= blockJobCountMax) return code('L14', 'BLOCK_TOO_MANY_JOBS');
  // The job would be drawn from the next epoch's seats, which it was not created for.
  const epoch = cursor.epoch();
  if (epoch !== null && block.timeMs >= epoch.endMs) return code('G18', 'BLOCK_ENDS_EPOCH');
  const { job } = signed;
  const seats = rules.seats.length;
  const { version } = rules;
  const verdict = admitJob(signed, { network: rules.network, seats, suite: rules.suite, version });
  if (verdict.verdict !== 'accept') return code('L21', verdict.code);
  if (block.timeMs > job.includeByMs) return code('L22', 'JOB_NOT_INCLUDED_IN_TIME');
  const anchor = cursor.recent(job.anchorHeight);
  if (anchor === null || !sameBytes(anchor.hash, job.anchorHash))
    return code('L23', 'JOB_ANCHOR_UNKNOWN');
  if (!lifeFits(job.includeByMs, anchor.timeMs)) return code('L24', 'JOB_LIVES_TOO_LONG');
  if (cursor.usedNonce(job.submitter, job.nonce)) return code('L25', 'JOB_REPLAYED');
  const open = cursor.open();
  if (open.length >= openJobCountMax) return code('L26', 'LEDGER_JOBS_FULL');
  const escrow = jobEscrow(job, rules);
  const tokens = cursor.tokens(job.submitter);
  const entry = entryOf(job, open.length, tokens, rules, limitsOf(cursor, rules).leastFee);
  if (typeof entry === 'string') return entry;
  const needed = escrow + entry.tokens;
  if (tokens < needed) return code('L27', 'JOB_ESCROW');
  mark('L28');
  cursor.setTokens(job.submitter, tokens - needed);
  cursor.useNonce(job.submitter, job.nonce, job.includeByMs);
  openJob(cursor, job, block, anchor, { escrow });
  return null;
}

/** Writes the record of a job, so that the next block draws it. */
export function openJob(
  cursor: StateCursor,
  job: Job,
  block: BlockContext,
  anchor: { readonly height: number; readonly view: number },
  terms: Partial<JobRecord>,
): void {
  const id = jobId(job);
  cursor.setOpen([...cursor.open(), id]);
  cursor.setOrdered([...cursor.ordered(), id]);
  cursor.setJob(id, {
    state: 'ordered',
    reason: 'JOB_AWAITS_DRAW',
    ...recordedTerms(job, block.version),
    escrow: 0n,
    includedHeight: block.height,
    parentView: block.parent.view,
    anchorView: anchor.view,
    anchorHeight: anchor.height,
    plan: null,
    lanes: [],
    ended: null,
    ...terms,
  });
}

/**
 * Orders a seat's statement about its lane. Returns null, or the code of the refusal.
 * @param order - Applies the statement to its lane. Only rules 1 replace it.
 * @see spec/protocol/ledger.md L29 to L32
 */
export function orderSeatStatement(
  cursor: StateCursor,
  signed: SignedStatement,
  block: BlockContext,
  rules: LedgerRules,
  order: OrderStatement = orderInLane,
): string | null {
  const { statement, signature } = signed;
  if (statement.kind === 'vote') return code('CT6', 'BLOCK_ITEM_MALFORMED');
  if (statement.kind === 'certify')
    return orderCertificate(cursor, { statement, signature }, block, rules);
  const record = cursor.job(statement.job);
  if (record === null) return code('L29', 'STATEMENT_JOB_UNKNOWN');
  if (record.plan === null || !cursor.hasLane(statement.job, statement.lane))
    return code('L30', 'STATEMENT_JOB_NOT_RUNNING');
  const seat = seatsOf(cursor, record.plan, rules)[statement.seat];
  const message = statementMessage(statement, rules.network);
  if (seat === undefined || !rules.suite.verify(seat.publicKey, message, signature))
    return code('L31', 'STATEMENT_SIGNATURE');
  const refusal = order(cursor, record, signed, block, rules);
  if (refusal === null) mark('L32');
  return refusal;
}

export type OrderStatement = (
  cursor: StateCursor,
  record: JobRecord,
  signed: SignedStatement,
  block: BlockContext,
  rules: LedgerRules,
) => string | null;

const orderInLane: OrderStatement = (cursor, record, signed, block, rules) => {
  const { statement } = signed;
  const { job, lane } = statement;
  const laneRules = rulesOfLane(job, record, rules.genesis.parameters, lane);
  const before = laneEntry(cursor, job, lane).existing();
  const at = { height: block.height, timeMs: block.runningMs };
  const change = orderStatement(before, laneRules, statement, messageHash(signed), at);
  if (!change.ok) return change.code;
  keepLane(cursor, { job, lane }, before, change.lane);
  if (statement.kind === 'publish' && laneRules.needsValue)
    taskStore(cursor).result(job).set(statement.value);
  return null;
};

/** Tokens that a network's contracts hold for a job. */
export function jobEscrow(job: Job, { contracts, seats }: LedgerRules): bigint {
  const fuelItem = escrowFuel(job, seats.length);
  return contracts.escrow({ items: itemCount(job), fuelItem, fee: job.fee, seats: seats.length });
}
