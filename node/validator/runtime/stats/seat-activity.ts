/** Learns from certificates and announcements about the seats whose votes go to collectors. */
import { mark } from '../../../../protocol/assert.ts';
import { type Vote, votesOf } from '../../../../protocol/consensus/message.ts';
import { isCollectorSize, presenceLifeMs } from '../../../../protocol/replica/presence.ts';
import type { ReplicaState } from '../../../../protocol/replica/state.ts';
import type { GossipMessage } from '../../../../protocol/replica/validate-gossip.ts';
import type { SeatClocks } from './clocks.ts';

export type SeatActivity = {
  readonly lastHeard: Map<number, number>;
  readonly clocks: SeatClocks;
  unknownVote: { readonly view: number; readonly atMs: number } | null;
};

/**
 * Records what a valid message shows. Returns our seat's vote if the message is a certificate with one.
 * @see spec/protocol/collectors.md CL17
 */
export function noteActivity(
  activity: SeatActivity,
  state: ReplicaState,
  message: GossipMessage,
  nowMs: number,
): Vote | null {
  const { epoch, seats, self } = state.rules.engine;
  if (!isCollectorSize(seats)) return null;
  mark('CL17');
  if (message.topic === 'presence' && message.presence.epoch === epoch) {
    const { seat, view, startedMs, timeMs } = message.presence;
    activity.lastHeard.set(seat, nowMs);
    activity.clocks.note(message.presence, timeMs);
    // Our own announcements from before a restart are older than our start.
    const ownStartMs = state.presence.startedMs;
    if (seat === self && startedMs !== ownStartMs && timeMs > ownStartMs)
      activity.unknownVote = { view, atMs: nowMs };
  }
  if (message.topic !== 'votes' || message.ballot.kind !== 'certificate') return null;
  const { certificate } = message.ballot;
  // A stalled network repeats old certificates, which say nothing about who is running now.
  if (certificate.epoch !== epoch || certificate.view < state.engine.view) return null;
  for (const seat of certificate.seats) activity.lastHeard.set(seat, nowMs);
  const sinceMs = nowMs - presenceLifeMs(state);
  for (const [seat, { ms }] of state.presence.seats)
    if (ms >= sinceMs) activity.lastHeard.set(seat, nowMs);
  return votesOf(certificate).find(({ seat }) => seat === self) ?? null;
}
