/** Carries votes and statements to particular seats, through peers where there is no connection. */
import { mark } from '../../../protocol/assert.ts';
import { type Hex, hex, sameBytes } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { accept, ignore, reject, type Verdict } from '../../../protocol/errors.ts';
import type { Effect } from '../../../protocol/replica/effect.ts';
import { isCollectorSize } from '../../../protocol/replica/presence.ts';
import {
  type DirectFrame,
  directCodec,
  forward,
  type RouteTable,
  routeHopCountMax,
  routeTable,
} from '../../../protocol/replica/routes.ts';
import type { ReplicaRules } from '../../../protocol/replica/state.ts';
import { readGossip } from '../../../protocol/replica/validate-gossip.ts';
import type { Network, NetworkHandlers } from '../../base/interfaces.ts';
import { provedKey, seatProof } from '../network/peers/seat-peers.ts';
import { isRoute } from '../network/requests/route.ts';
import { budgetOfPeers } from './gossip-admission.ts';

/** Milliseconds after which unchanged distances are sent again, for a peer that restarted unnoticed. */
const resendMs = 20_000;
/**
 * What a peer may cause, in copies of up to `copyBytes` (rate and burst). The burst holds both votes of
 * every seat, for a collector that has only one peer.
 */
const copiesPerSecondMax = 4_096;
export const copiesAtOnceMax = 8_192;
const copyBytes = 1_024;

type RoutesFrame = Extract<DirectFrame, { kind: 'routes' }>;
type MessageFrame = Extract<DirectFrame, { kind: 'message' }>;

export type SeatRouter = {
  /** Sends a message of our seat, or gossips it if routes are missing. */
  readonly send: (effect: Extract<Effect, { kind: 'send' }>) => void;
  readonly received: (bytes: Uint8Array, from: string) => Verdict;
  /** Updates the routes, and sends changed distances to peers. */
  readonly review: () => void;
};

/** @see spec/protocol/collectors.md CL13, CL16 */
export function seatRouter(
  network: Pick<Network, 'self' | 'peers' | 'send' | 'publish'>,
  rules: () => Pick<ReplicaRules, 'ledger' | 'seat' | 'keys'>,
  { judge, heard }: Pick<NetworkHandlers, 'judge' | 'heard'>,
  now: () => number = () => performance.now(),
): SeatRouter {
  const claims = new Map<string, RoutesFrame & { key?: Hex | null }>();
  const toldAt = new Map<string, number>();
  // Separate, so that nobody can use up a peer's own budget by sending messages through it.
  const ownBudget = budgetOfPeers(copiesPerSecondMax, copiesAtOnceMax, now);
  const forwardedBudget = budgetOfPeers(copiesPerSecondMax, copiesAtOnceMax, now);
  let current: { table: RouteTable; seatSet: Uint8Array; frame: Uint8Array } | null = null;
  let isChanged = false;

  const routes = () =>
    current !== null && sameBytes(current.seatSet, rules().ledger.seatSet) ? current : null;

  const rebuild = (): void => {
    const { ledger, seat, keys } = rules();
    const { seats, seatSet } = ledger;
    const numbers = new Map(seats.map(({ publicKey }, index) => [hex(publicKey), index]));
    const peers = [...claims].flatMap(([peer, claim]) => {
      if (!sameBytes(claim.seatSet, seatSet)) return [];
      if (claim.key === undefined) claim.key = provedKey(ledger, peer, claim.proof);
      const proved = claim.key === null ? undefined : numbers.get(claim.key);
      return [{ peer, seat: proved ?? null, distances: claim.distances }];
    });
    const table = routeTable(seats.length, seat, peers);
    const proof = seatProof(ledger.network, network.self, keys);
    const frame = directCodec.encode({
      kind: 'routes',
      seatSet,
      proof,
      distances: table.distances,
    });
    if (current === null || !sameBytes(frame, current.frame)) toldAt.clear();
    current = { table, seatSet, frame };
    isChanged = false;
  };

  const review = (): void => {
    const isLarge = isCollectorSize(rules().ledger.seats.length);
    if (!isLarge && claims.size === 0) return;
    const peers = new Set(network.peers().filter((peer) => !isRoute(peer)));
    for (const known of [claims, toldAt])
      for (const peer of known.keys()) if (!peers.has(peer)) isChanged = known.delete(peer);
    if (!isLarge) return;
    if (isChanged || routes() === null) rebuild();
    mark('CL13');
    for (const peer of peers) {
      const isDue = now() - (toldAt.get(peer) ?? -Infinity) >= resendMs;
      if (isDue && network.send?.(peer, current!.frame)) toldAt.set(peer, now());
    }
  };

  const pass = (frame: MessageFrame): boolean => {
    const table = routes()?.table;
    const send = (peer: string, to: readonly number[]): boolean =>
      network.send?.(peer, directCodec.encode({ ...frame, to })) ?? false;
    return table !== undefined && forward(table, frame, send);
  };

  const takeMessage = (frame: MessageFrame, from: string): Verdict => {
    const { topic, bytes, to, hops } = frame;
    mark('CL16');
    const message = readGossip(topic, bytes);
    // The replica relies on gossip to have relayed each certificate that it receives (CL9).
    if (message?.topic === 'votes' && message.ballot.kind !== 'vote')
      return reject('GOSSIP_MALFORMED');
    const verdict = judge(topic, bytes, from);
    if (verdict.verdict !== 'accept') return verdict;
    if (hops < routeHopCountMax) pass({ ...frame, hops: hops + 1 });
    // Votes that only pass through are counted too, so that double votes are noticed.
    if (topic === 'votes' || to.includes(rules().seat ?? -1)) heard(topic, bytes, from);
    return accept;
  };

  return {
    review,
    send: ({ topic, to, bytes }) => {
      if (!pass({ kind: 'message', topic, to, hops: 1, bytes })) network.publish(topic, bytes);
    },
    received: (bytes, from) => {
      const frame = tryDecode(directCodec, bytes);
      if (frame === null) return reject('GOSSIP_MALFORMED');
      const { to = [0], hops = 1 } = frame.kind === 'message' ? frame : {};
      if (new Set(to).size < to.length) return reject('GOSSIP_MALFORMED');
      const budget = hops === 1 ? ownBudget : forwardedBudget;
      if (!budget(from, 0)) return ignore('PEER_TOO_MANY_FRAMES');
      budget(from, to.length * Math.ceil(bytes.length / copyBytes));
      if (frame.kind === 'message')
        return routes() === null ? ignore('GOSSIP_OTHER_EPOCH') : takeMessage(frame, from);
      const known = claims.get(from);
      const fields = ['seatSet', 'proof', 'distances'] as const;
      if (known && fields.every((field) => sameBytes(known[field], frame[field]))) return accept;
      claims.set(from, { ...frame });
      isChanged = true;
      return accept;
    },
  };
}
