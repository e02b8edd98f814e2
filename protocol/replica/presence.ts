/** In a large network, seats announce that they are running and that they support collectors. */
import { mark } from '../assert.ts';
import { concatBytes, hex } from '../bytes.ts';
import { type Codec, codec } from '../codec/codec.ts';
import { fixedBytes, type ShapeOf, struct, uint } from '../codec/schema.ts';
import { quorum } from '../consensus/seats.ts';
import { type Digest, uint64 } from '../crypto/hash.ts';
import { signedMessage } from '../crypto/signature.ts';
import type { Seat } from '../ledger/genesis.ts';
import { epochMax, gossipBytesMax, seatCountMax, signatureBytes, viewMax } from '../params.ts';
import type { ReplicaState } from './state.ts';
import { certificateBytes } from './wire.ts';

/** Up to this many seats, gossip reaches each node in one hop, and a collector would only add another. */
const gossipSeatCountMax = 17;
/** Milliseconds between announcements in the whole network, so that their cost does not grow with it. */
const spacingMs = 250;
/** How many views an announcement may be away from ours. This stops replays without relying on clocks. */
const nearViews = 64;

const presenceShape = struct({
  epoch: uint(epochMax),
  seat: uint(seatCountMax - 1),
  view: uint(viewMax),
  /** When the node started, which distinguishes two nodes that use one key. */
  startedMs: uint(Number.MAX_SAFE_INTEGER),
  timeMs: uint(Number.MAX_SAFE_INTEGER),
  signature: fixedBytes(signatureBytes),
});
export type Presence = ShapeOf<typeof presenceShape>;
export const presenceCodec: Codec<Presence> = codec('presence', 256, presenceShape);

/** The bytes that a seat signs to announce itself. */
export function presenceMessage(
  network: Digest,
  presence: Omit<Presence, 'signature'>,
): Uint8Array {
  const { epoch, seat, view, startedMs, timeMs } = presence;
  const fields = [epoch, seat, view, startedMs, timeMs].map((field) => uint64(field));
  return signedMessage('presence', network, concatBytes(...fields));
}

/** Whether a network is large enough for collectors, and its certificates still fit in gossip. */
export function isCollectorSize(seats: number): boolean {
  return (
    seats > gossipSeatCountMax &&
    certificateBytes({ seats: { length: quorum(seats) } }) <= gossipBytesMax
  );
}

/** Milliseconds between two announcements of a seat that has been running for a while. */
export function presenceMs(seats: number): number {
  return spacingMs * seats;
}

/** Milliseconds for which an announcement is recent. The next one may be lost, or wait for a new view. */
export function presenceLifeMs({ rules: { engine } }: ReplicaState): number {
  return 3 * Math.max(presenceMs(engine.seats), engine.heartbeatMs + engine.viewTimeoutMs);
}

/** @see spec/protocol/collectors.md CL3 */
export function usesCollectors({ presence, rules: { engine } }: ReplicaState): boolean {
  return presence.seats.size === engine.seats;
}

/** Whether an announcement is current, and later than the last one of its seat. */
export function isNewPresence(state: ReplicaState, { epoch, seat, view }: Presence): boolean {
  const { engine } = state.rules;
  if (epoch !== engine.epoch || !isCollectorSize(engine.seats)) return false;
  const isNear = Math.abs(view - state.engine.view) <= nearViews;
  return isNear && view > (state.presence.seats.get(seat)?.view ?? 0);
}

/** Records an announcement whose signature has been verified. */
export function receivePresence(state: ReplicaState, presence: Presence): void {
  if (!isNewPresence(state, presence)) return;
  mark('CL3');
  state.presence.seats.set(presence.seat, { view: presence.view, ms: state.now });
}

/** @see spec/protocol/collectors.md CL1 */
export function announcePresence(state: ReplicaState): void {
  const { presence: own, now, rules } = state;
  const { epoch, seats, self: seat, network, sign } = rules.engine;
  const { view } = state.engine;
  if (seat === null || !isCollectorSize(seats)) return;
  // A new view shows that we have peers. The absolute value allows for a clock that was set back.
  if (view <= own.sent.view || Math.abs(now - own.sent.ms) < own.pauseMs) return;
  mark('CL1');
  own.sent = { view, ms: now };
  own.pauseMs = Math.min(Math.max(2 * own.pauseMs, rules.repeatMs), presenceMs(seats));
  const fields = { epoch, seat, view, startedMs: own.startedMs, timeMs: now };
  const presence = { ...fields, signature: sign(presenceMessage(network, fields)) };
  receivePresence(state, presence);
  state.effects.push({ kind: 'publish', topic: 'presence', bytes: presenceCodec.encode(presence) });
}

/** Carries the support of the remaining seats into a new epoch, under their new numbers. */
export function renumberPresence({ presence, rules }: ReplicaState, before: readonly Seat[]): void {
  const { seats } = rules.ledger;
  const known = [...presence.seats];
  presence.seats.clear();
  if (!isCollectorSize(seats.length)) return;
  mark('CL5');
  const byKey = new Map(known.map(([seat, last]) => [hex(before[seat]!.publicKey), last]));
  for (const [seat, { publicKey }] of seats.entries()) {
    const last = byKey.get(hex(publicKey));
    if (last !== undefined) presence.seats.set(seat, last);
  }
}
