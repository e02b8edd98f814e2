/** Hidden lanes as they will be once the statements in the mempool are ordered. */

import { hex, unhex } from '../bytes.ts';
import type { SignedStatement } from '../job/statement.ts';
import type { LaneRules, LaneState } from '../lane/lane.ts';
import { type OrderedAt, orderStatement } from '../lane/order.ts';
import { awaitsDraw, endBlock, isComplete } from '../lane/phases.ts';
import type { ChainState } from '../ledger/chain.ts';
import type { NetworkParameters } from '../ledger/genesis.ts';
import { unlessFault } from '../ledger/item-fault.ts';
import { rulesOfLane } from '../ledger/job-record.ts';
import { laneEntry } from '../ledger/jobs/lane-entry.ts';
import { StateCursor } from '../ledger/state.ts';
import { isOrderable, rankOf } from './block-content.ts';
import type { Pool } from './mempool.ts';
import type { ReplicaState } from './state.ts';
import { hasOffer } from './transaction-pool.ts';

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

/**
 * Maximum lanes with statements to inspect individually. With more, a block is assumed to advance one.
 */
const inspectedCountMax = 64;

/** A block's effect on a lane: none yet, acceptance, or a change that others are waiting for. */
type LaneMove = 'none' | 'accepts' | 'urgent';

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
  return hasOffer(pool.transactions, chain) || advancesLanes(state, chain);
}

/** Whether the statements in the pool alone would let a block make progress. */
export function advancesLanes({ pool, rules }: ReplicaState, chain: ChainState): boolean {
  if (pool.ofLane.size > inspectedCountMax) return true;
  let known = inspected.get(chain);
  if (known === undefined) inspected.set(chain, (known = new Map()));
  const accepted = new Set<string>();
  for (const [about, { size: heard }] of pool.ofLane) {
    let seen = known.get(about);
    if (seen?.heard !== heard) {
      seen = { heard, move: moveOf(pool, about, chain, rules.ledger.genesis.parameters) };
      known.set(about, seen);
    }
    if (seen.move === 'urgent') return true;
    if (seen.move === 'accepts') accepted.add(about);
  }
  const cursor = new StateCursor(chain.map);
  const jobs = new Set([...accepted].map((about) => about.split('/')[0]!));
  return [...jobs].some((name) => {
    const job = unhex(name)!;
    for (let lane = 0; lane < cursor.job(job)!.plan!.lanes; lane++)
      if (
        !accepted.has(`${name}/${lane}`) &&
        laneEntry(cursor, job, lane).existing().outcome === 'open'
      )
        return false;
    return true;
  });
}

function moveOf(
  pool: Pool,
  about: string,
  chain: ChainState,
  parameters: NetworkParameters,
): LaneMove {
  const [id] = pool.ofLane.get(about)!;
  const { job, lane: number } = pool.statements.get(id!)!.signed.statement;
  const cursor = new StateCursor(chain.map);
  const record = cursor.job(job);
  const lane = record === null ? null : laneEntry(cursor, job, number).get();
  if (lane === null || lane.outcome !== 'open') return 'none';
  const rules = rulesOfLane(job, record!, parameters, number);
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
