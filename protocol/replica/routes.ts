/** Distance-vector routes to seats over existing connections, and the frames that peers exchange. */
import { mark } from '../assert.ts';
import { type Codec, codec } from '../codec/codec.ts';
import {
  bytesUpTo,
  fixedBytes,
  list,
  oneOf,
  type ShapeOf,
  struct,
  uint,
  union,
} from '../codec/schema.ts';
import {
  digestBytes,
  gossipBytesMax,
  publicKeyBytes,
  seatCountMax,
  signatureBytes,
} from '../params.ts';

/** Milliseconds between two updates of a node's routes. */
export const routeReviewMs = 500;
/** Maximum connections that a message crosses, which ends loops while routes change. */
export const routeHopCountMax = 6;
/** Maximum recipients of one message. For more, gossip is about as cheap. */
export const recipientCountMax = 128;
/** The distance of a seat without a route. It is small, so that stale routes soon count up to it. */
export const noRoute = 12;
/** The cost of a hop to a peer without a seat. Anyone can run such a peer, so seats are preferred. */
const unseatedCost = 3;

const directShape = union({
  routes: struct({
    seatSet: fixedBytes(digestBytes),
    /** The sender's proof of its seat (W74), or empty. */
    proof: bytesUpTo(publicKeyBytes + signatureBytes),
    distances: bytesUpTo(seatCountMax),
  }),
  message: struct({
    topic: oneOf(['votes', 'statements'] as const),
    to: list(uint(seatCountMax - 1), recipientCountMax, 1),
    /** The connections that the message has crossed when it arrives. */
    hops: uint(routeHopCountMax, 1),
    bytes: bytesUpTo(gossipBytesMax),
  }),
});
export type DirectFrame = ShapeOf<typeof directShape>;
export const directCodec: Codec<DirectFrame> = codec(
  'direct frame',
  gossipBytesMax + 1_024,
  directShape,
);

/** A connected peer, the seat that it has proved it holds, and the distances that it claims. */
export type PeerRoutes = {
  readonly peer: string;
  readonly seat: number | null;
  readonly distances: Uint8Array;
};

/** For each seat, our distance to it and the peer that leads there. */
export type RouteTable = {
  readonly distances: Uint8Array;
  readonly next: readonly (string | null)[];
};

/** @see spec/protocol/collectors.md CL14 */
export function routeTable(
  seats: number,
  self: number | null,
  peers: readonly PeerRoutes[],
): RouteTable {
  mark('CL14');
  const distances = new Uint8Array(seats).fill(noRoute);
  const next = new Array<string | null>(seats).fill(null);
  if (self !== null) distances[self] = 0;
  for (let seat = 0; seat < seats; seat++)
    for (let turn = 0; turn < peers.length; turn++) {
      // Each seat starts with another peer, which spreads routes of equal length over all peers.
      const via = peers[(seat + turn) % peers.length]!;
      const claimed = via.seat === seat ? 0 : Math.max(via.distances[seat] ?? noRoute, 1);
      const distance = claimed + (via.seat === null ? unseatedCost : 1);
      if (distance >= distances[seat]!) continue;
      distances[seat] = distance;
      next[seat] = via.peer;
    }
  return { distances, next };
}

/**
 * Passes a message on, with one copy for each peer that leads to some of its recipients. Returns whether
 * enough copies left: one collector is enough for a vote, but every recipient needs a statement.
 * @param send - Sends one copy, and returns whether the peer is connected.
 * @see spec/protocol/collectors.md CL15
 */
export function forward(
  { next }: RouteTable,
  { topic, to }: { readonly topic: 'votes' | 'statements'; readonly to: readonly number[] },
  send: (peer: string, to: readonly number[]) => boolean,
): boolean {
  mark('CL15');
  const byPeer = new Map<string, number[]>();
  for (const seat of to) {
    const peer = next[seat] ?? null;
    if (peer !== null) byPeer.set(peer, [...(byPeer.get(peer) ?? []), seat]);
  }
  let routed = 0;
  for (const [peer, seats] of byPeer) if (send(peer, seats)) routed += seats.length;
  return topic === 'votes' ? routed > 0 : routed === to.length;
}
