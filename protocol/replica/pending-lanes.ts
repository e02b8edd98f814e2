/** Lanes as they will be once the statements in the mempool are ordered. */

import { hex, unhex } from '../bytes.ts';
import type { SignedStatement } from '../job/statement.ts';
import type { LaneRules, LaneState } from '../lane/lane.ts';
import { type OrderedAt, orderStatement } from '../lane/order.ts';
import { awaitsDraw, endBlock, isComplete } from '../lane/phases.ts';
import type { ChainState } from '../ledger/chain.ts';
import { unlessFault } from '../ledger/item-fault.ts';
import { type JobRecord, rulesOfLane } from '../ledger/job-record.ts';
import { laneEntry } from '../ledger/jobs/lane-entry.ts';
import { type LaneRef, StateCursor } from '../ledger/state.ts';
import type { LaneMove } from './lane-handler.ts';
import { type Pool, rankOf } from './mempool.ts';
import type { ReplicaState } from './state.ts';

/** The lane after one more statement; null if it is refused. */
export function withOne(
  lane: LaneState,
  rules: LaneRules,
  { statement }: Pick<SignedStatement, 'statement'>,
  message: Uint8Array,
  at: OrderedAt,
): LaneState | null {
  const change = unlessFault(
    () => orderStatement(lane, rules, statement, message, at),
    () => null,
  );
  return change?.ok ? change.lane : null;
}

/** The lane after all statements about it that wait in the pool. */
export function withPendingStatements(
  { statements, ofLane }: Pool,
  lane: LaneState,
  rules: LaneRules,
  at: OrderedAt,
): LaneState {
  const ids = ofLane.get(`${hex(rules.job)}/${rules.lane}`) ?? [];
  const waiting = [...ids].map((id) => ({ id, signed: statements.get(id)!.signed }));
  waiting.sort((a, b) => rankOf(a.signed) - rankOf(b.signed));
  return waiting.reduce(
    (heard, { id, signed }) => withOne(heard, rules, signed, unhex(id)!, at) ?? heard,
    lane,
  );
}

/** What the next block on a chain would do to a lane with the statements in the pool. */
export function pendingMove(
  { pool, rules: { ledger } }: ReplicaState,
  chain: ChainState,
  { job, lane: number }: LaneRef,
  record: JobRecord,
): LaneMove {
  const cursor = new StateCursor(chain.map);
  const lane = laneEntry(cursor, job, number).get();
  if (lane === null || lane.outcome !== 'open') return 'none';
  const rules = rulesOfLane(job, record, ledger.genesis.parameters, number);
  const timeMs = cursor.runningMs(chain.header.timeMs);
  const at = { height: chain.header.height + 1, timeMs };
  const heard = withPendingStatements(pool, lane, rules, at);
  // Future deadlines are handled by the agenda.
  const after = endBlock(heard, rules, { ...at, isOver: ({ dueMs }) => timeMs >= dueMs });
  if (after.outcome === 'accepted') return 'accepts';
  if (after.outcome !== 'open' || awaitsDraw(after)) return 'urgent';
  // If a seat is silent, no seat sends its name until a block has closed the commits.
  return after !== heard && !isComplete(heard, rules) ? 'urgent' : 'none';
}
