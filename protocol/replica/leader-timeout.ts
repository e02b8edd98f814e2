/** How long a replica waits for the block of another leader. Nothing here affects agreement. */

import { mark } from '../assert.ts';
import { hex } from '../bytes.ts';
import { parentOf } from '../consensus/chain.ts';
import { isClosed } from '../ledger/epochs/epoch-change.ts';
import { isDisconnected } from './connections.ts';
import { busyDueAt } from './propose.ts';
import type { ReplicaState } from './state.ts';
import { chainAt } from './tree.ts';

/** The number of views without a vote from a seat before the seat can count as absent. */
const absentViews = 3;

/**
 * The time from which the current leader has work for a block; null if it has none. A leader that is
 * legitimately waiting for seats to finish their work must not be skipped before then.
 * @see spec/protocol/replica.md R55
 */
export function workDueAt(state: ReplicaState): number | null {
  if (!state.busy) return null;
  const { parameters } = state.rules.ledger.genesis;
  const parent = parentOf(state.engine);
  const chain = parent && chainAt(state, parent.id);
  if (parent === null || chain === null || isClosed(chain)) return state.now;
  return busyDueAt(state, parent) - parameters.stepMinMs;
}

/**
 * Whether the current leader is probably down: its connection has broken, or it has not voted for long.
 * @see spec/protocol/replica.md R80
 */
export function isLeaderAbsent(state: ReplicaState): boolean {
  const {
    engine: { view },
    rules,
    voted,
    now,
  } = state;
  const { leaderOf, self, heartbeatMs, viewTimeoutMs } = rules.engine;
  if (leaderOf(view) === self) return false;
  if (
    state.disconnected.size > 0 &&
    isDisconnected(state, hex(rules.ledger.seats[leaderOf(view)]!.publicKey))
  )
    return true;
  const last = voted.seats.get(leaderOf(view)) ?? voted.since;
  if (
    last === null ||
    view - last.view < absentViews ||
    now - last.ms < heartbeatMs + viewTimeoutMs
  )
    return false;
  mark('R80');
  return true;
}

/** Records that a vote from a seat has arrived. */
export function noteVoter({ voted, engine: { view }, now: ms }: ReplicaState, seat: number): void {
  voted.since ??= { view, ms };
  voted.seats.set(seat, { view, ms });
}

/**
 * Whether a view took so long that its messages were probably lost. If so, they are resent at once,
 * because the next block may already close their window.
 */
export function isOutage({ rules }: ReplicaState, viewMs: number): boolean {
  const { heartbeatMs, viewTimeoutMs } = rules.ledger.genesis.parameters;
  return viewMs > 2 * (heartbeatMs + viewTimeoutMs);
}
