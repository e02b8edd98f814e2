/** Sends our votes to the collectors of their view, and gossips them if no certificate follows. */
import { mark } from '../assert.ts';
import type { Vote } from '../consensus/message.ts';
import { certificateOf, ownVotes } from '../consensus/state.ts';
import { usesCollectors } from './presence.ts';
import type { ReplicaState } from './state.ts';
import { ballotCodec } from './wire.ts';

/**
 * A seat gossips a vote this many views before it leads, so that no node takes it for absent (R80). The
 * longer distances cover a seat that lags while views are short.
 */
export const leadDistances: readonly number[] = [1, 2, 4, 16];

/** Milliseconds for which a directed message may remain without effect before it is gossiped. */
export function fallbackMs({ rules }: ReplicaState): number {
  return Math.floor(rules.engine.viewTimeoutMs / 4);
}

/** The distinct seats of a list, without our own. */
export function otherThanSelf({ rules }: ReplicaState, seats: readonly number[]): number[] {
  return [...new Set(seats)].filter((seat) => seat !== rules.seat);
}

/**
 * Sends a new vote of ours to its collectors. Returns false if it has to be gossiped instead.
 * @see spec/protocol/collectors.md CL6, CL7
 */
export function sendVote(state: ReplicaState, vote: Vote): boolean {
  if (!usesCollectors(state)) return false;
  const { leaderOf } = state.rules.engine;
  const { kind, view, seat } = vote;
  const isFirst = kind === 'notar' || ownVotes(state.engine, view).notar === null;
  const leadsSoon = leadDistances.some((distance) => leaderOf(view + distance) === seat);
  if (kind === 'skip' || (isFirst && leadsSoon)) {
    mark('CL7');
    return false;
  }
  mark('CL6');
  const to = otherThanSelf(state, [leaderOf(view), leaderOf(view + 1)]);
  const bytes = ballotCodec.encode({ kind: 'vote', vote });
  if (to.length > 0) state.effects.push({ kind: 'send', topic: 'votes', to, bytes });
  state.sentVotes.set(vote, state.now);
  return true;
}

/**
 * Gossips the votes whose certificate is overdue. Returns when the next certificate is due, if any.
 * @see spec/protocol/collectors.md CL8
 */
export function gossipOverdueVotes(state: ReplicaState): number | null {
  const { engine, now, sentVotes } = state;
  let nextAt: number | null = null;
  for (const [vote, sentMs] of sentVotes) {
    const isOpen = vote.epoch === state.rules.engine.epoch && vote.view > engine.root.view;
    const dueAt = sentMs + fallbackMs(state);
    if (!isOpen || certificateOf(engine, vote.kind, vote.view) !== null) sentVotes.delete(vote);
    else if (sentMs <= now && now < dueAt) nextAt ??= dueAt;
    else {
      mark('CL8');
      sentVotes.delete(vote);
      const bytes = ballotCodec.encode({ kind: 'vote', vote });
      state.effects.push({ kind: 'publish', topic: 'votes', bytes });
    }
  }
  return nextAt;
}
