/** Sends our statements to their lane and the next leaders, and decides when gossip has to take over. */

import { mark, present } from '../assert.ts';
import { hex, sameBytes } from '../bytes.ts';
import { parentOf } from '../consensus/chain.ts';
import { type SignedStatement, type Statement, signedStatementCodec } from '../job/statement.ts';
import type { BlockItem } from '../ledger/block.ts';
import type { ChainState } from '../ledger/chain.ts';
import { rulesOfLane } from '../ledger/job-record.ts';
import { laneEntry } from '../ledger/jobs/lane-entry.ts';
import { StateCursor } from '../ledger/state.ts';
import { isOrdered } from './block-content.ts';
import { fallbackMs, otherThanSelf } from './collectors.ts';
import { laneHandlerOf } from './lane-kinds.ts';
import { withPendingStatements } from './pending-lanes.ts';
import { isCollectorSize, usesCollectors } from './presence.ts';
import { recipientCountMax } from './routes.ts';
import type { ReplicaState, SentStatement } from './state.ts';
import { chainAt } from './tree.ts';

/** The views that may pass without a statement. The first leader may have proposed before it arrived. */
export const waitViews = 2;
/** A block with this many items may have had no room for our statement, so it does not indicate a loss. */
const fullBlockItemCount = 128;

/**
 * Sends a new statement of ours to the seats that need it. Returns false if it has to be gossiped instead.
 * @see spec/protocol/collectors.md CL11
 */
export function sendStatement(state: ReplicaState, signed: SignedStatement): boolean {
  const lane = usesCollectors(state) ? laneSeats(state, signed.statement) : null;
  if (lane === null) return false;
  const { view } = state.engine;
  const { leaderOf, epoch } = state.rules.engine;
  const leaders = Array.from({ length: waitViews + 1 }, (_, ahead) => leaderOf(view + ahead));
  const to = otherThanSelf(state, [...leaders, ...lane]);
  if (to.length > recipientCountMax) return false;
  mark('CL11');
  const bytes = signedStatementCodec.encode(signed);
  state.effects.push({ kind: 'send', topic: 'statements', to, bytes });
  state.sentStatements.set(signed, { epoch, view, ms: state.now, tip: null, deadlineAt: null });
  return true;
}

/** The seats of a statement's lane, or null if it needs gossip, as after a failed wave. */
function laneSeats({ final, rules }: ReplicaState, statement: Statement): readonly number[] | null {
  const cursor = new StateCursor(final.map);
  const record = present(cursor.job(statement.job), 'the record of a job with a duty');
  if (!sameBytes(record.plan!.seatSetHash, rules.ledger.seatSet)) return null;
  return laneHandlerOf(record).routing?.seats(cursor, statement) ?? null;
}

/**
 * Passes each sent statement that is overdue to `gossip`. Returns when the next one is due, if any.
 * @see spec/protocol/collectors.md CL12
 */
export function gossipOverdueStatements(
  state: ReplicaState,
  gossip: (signed: SignedStatement) => void,
): number | null {
  const { sentStatements, now } = state;
  if (sentStatements.size === 0) return null;
  const parent = parentOf(state.engine);
  const tip = parent && chainAt(state, parent.id);
  const itemCount = (parent && state.tree.get(parent.id)?.items?.length) ?? state.finalItemCount;
  let nextAt: number | null = null;
  for (const [signed, sent] of sentStatements) {
    const chain = tip ?? sent.tip ?? state.final;
    if (chain !== sent.tip) {
      // If this chain loses, the regular rebroadcast (R56) gossips the statement.
      if (isOrdered(new StateCursor(chain.map), signed)) {
        sentStatements.delete(signed);
        continue;
      }
      sent.tip = chain;
      sent.deadlineAt = deadlineAt(state, chain, signed.statement);
    }
    if (tip !== null && itemCount >= fullBlockItemCount) sendToLaterLeaders(state, signed, sent);
    const at = gossipAt(state, sent, tip !== null);
    if (at > now) nextAt = Math.min(nextAt ?? at, at);
    else {
      mark('CL12');
      sentStatements.delete(signed);
      gossip(signed);
    }
  }
  return nextAt;
}

/** Keeps a statement with the next leaders while blocks are full. @see spec/protocol/collectors.md CL19 */
function sendToLaterLeaders(
  state: ReplicaState,
  signed: SignedStatement,
  sent: SentStatement,
): void {
  const { view } = state.engine;
  const { leaderOf, epoch } = state.rules.engine;
  if (view !== sent.view + waitViews || epoch !== sent.epoch) return;
  mark('CL19');
  sent.view = view;
  const leaders = Array.from({ length: waitViews }, (_, ahead) => leaderOf(view + 1 + ahead));
  const to = otherThanSelf(state, leaders);
  const bytes = signedStatementCodec.encode(signed);
  if (to.length > 0) state.effects.push({ kind: 'send', topic: 'statements', to, bytes });
}

/** A statement is due at once if the chain does not have its job. */
function deadlineAt(state: ReplicaState, chain: ChainState, statement: Statement): number | null {
  const record = new StateCursor(chain.map).job(statement.job);
  const routing = record && laneHandlerOf(record).routing;
  return routing === null ? state.now : routing.deadlineAt(state, chain, statement);
}

/** A leader may hold statements until they make progress (R77), so a short wait alone proves no loss. */
function gossipAt(state: ReplicaState, sent: SentStatement, hasTip: boolean): number {
  const { now, engine, rules } = state;
  const { heartbeatMs } = rules.ledger.genesis.parameters;
  const isPassedOver = hasTip && engine.view >= sent.view + waitViews;
  if (isPassedOver || sent.epoch !== rules.engine.epoch || now < sent.ms) return now;
  const times = [sent.ms + heartbeatMs + fallbackMs(state)];
  if (sent.deadlineAt !== null) times.push(sent.deadlineAt);
  if (engine.busySince !== null)
    times.push(Math.max(sent.ms, engine.busySince, engine.enteredAt) + fallbackMs(state));
  return Math.min(...times);
}

/**
 * Removes the published claims of lanes that still wait for a name from a leader's offer. A lane with
 * spare seats would be accepted without that name, so one lost message would cost a seat its payment.
 * @param timeMs - The running time of the new block.
 * @param items - The result of `offeredItems`, whose statements are all about drawn, open lanes.
 * @see spec/protocol/collectors.md CL18
 */
export function withoutEarlyClaims(
  state: ReplicaState,
  parent: ChainState,
  timeMs: number,
  items: readonly BlockItem[],
): readonly BlockItem[] {
  if (!isCollectorSize(state.rules.engine.seats)) return items;
  const { parameters } = state.rules.ledger.genesis;
  const cursor = new StateCursor(parent.map);
  const awaitsName = ({ job, lane }: Statement): boolean => {
    const record = present(cursor.job(job), 'the record of a job with an open lane');
    const rules = rulesOfLane(job, record, parameters, lane);
    const at = { height: parent.header.height + 1, timeMs };
    const { waves, slots } = withPendingStatements(
      state.pool,
      laneEntry(cursor, job, lane).existing(),
      rules,
      at,
    );
    const untilMs = waves[0]!.dueMs - Math.floor(parameters.revealWindowMs / 4);
    if (waves[0]!.commitClose === null || timeMs >= untilMs) return false;
    return slots.some((slot) => slot.commit !== null && !slot.equivocated && slot.name === null);
  };
  const waiting = new Map<string, boolean>();
  return items.filter((item) => {
    if (item.kind !== 'statement' || item.signed.statement.kind !== 'publish') return true;
    const { statement } = item.signed;
    const key = `${hex(statement.job)}/${statement.lane}`;
    const waits = waiting.get(key) ?? awaitsName(statement);
    waiting.set(key, waits);
    if (waits) mark('CL18');
    return !waits;
  });
}
