/**
 * Sends requests to nodes that are not connected, through a common peer.
 *
 * Two nodes behind routers cannot dial each other. Gossip still reaches them, but blobs and item
 * locations must be requested. So peers exchange lists of their connections and forward requests.
 *
 * A *route* is named `PEER/TARGET`, and is listed and queried like a peer. Its answers are verified like
 * any others and are attributed to the route, so a relay cannot damage the target's reputation. The
 * target sees an ordinary request from the relay, so it can run any version.
 * @see spec/protocol/network.md W70 to W72
 */

import { mark } from '../../../../protocol/assert.ts';
import { concatBytes, utf8 } from '../../../../protocol/bytes.ts';
import { CodecError } from '../../../../protocol/codec/error.ts';
import { type Semaphore, semaphore } from '../../../base/async.ts';
import { awakeTimeout } from '../../../base/awake.ts';
import type { Network, NetworkHandlers, StreamProtocol } from '../../../base/interfaces.ts';
import { NetworkError } from '../error.ts';
import { answerMsMax, connectionCountMax, requestBytesMax } from '../limits.ts';
import { answerBytesMax, forwardCountPerPeerMax, relayQuota } from './relay-quota.ts';
import { isRoute, relayOf, targetOf } from './route.ts';
import { transfer } from './silence.ts';

/** First bytes of requests of the `blob` protocol. */
const listMark = 1;
const forwardMark = 2;
/** The forwarded protocols, by wire index. `sync` is not among them, since any peer has the blocks. */
const forwarded: readonly StreamProtocol[] = ['blob', 'places', 'forget', 'attest'];

/** Milliseconds between checks of the connected peers, and number of checks until routes are redrawn. */
const lookMs = 500;
const redrawLookCount = 20;
/** Timeouts in milliseconds: for exchanging lists, and for a silent target. */
const listMsMax = 5_000;
const targetSilenceMs = 20_000;
/** Maximum routes in total, per target, and through one peer (which may have invented its list). */
const routeCountMax = 64;
const targetRouteCountMax = 2;
const peerRouteCountMax = routeCountMax / 2;
/** Stay below the relay's limit, because a request that we abandoned may still count there. */
const sentCountMax = forwardCountPerPeerMax - 2;

/** The state of a connected peer. */
type RelayPeer = {
  /** The peers that it reports being connected to. */
  list: readonly string[];
  /** The list that we last sent to it. */
  told: string | null;
  readonly sent: Semaphore;
};

/** Wraps a network so that `peers` also lists routes to other nodes, after the direct peers. */
export function withRelays(inner: Network): Network {
  const neighbours = new Map<string, RelayPeer>();
  let routes: readonly string[] = [];
  let isStale = false;
  let looks = 0;
  let timer: NodeJS.Timeout | undefined;

  const neighbourOf = (peer: string): RelayPeer => {
    if (!neighbours.has(peer))
      neighbours.set(peer, { list: [], told: null, sent: semaphore(sentCountMax) });
    return neighbours.get(peer)!;
  };
  const ownList = (): string => inner.peers().slice(0, connectionCountMax).join(' ');
  const learn = (peer: string, bytes: Uint8Array): void => {
    mark('W70');
    neighbourOf(peer).list = readList(bytes);
    isStale = true;
  };
  const sendList = async (peer: string, neighbour: RelayPeer, list: string): Promise<void> => {
    neighbour.told = list;
    try {
      const body = concatBytes(Uint8Array.of(listMark), utf8(list));
      const signal = awakeTimeout(listMsMax);
      learn(peer, await inner.request(peer, 'blob', body, signal, requestBytesMax));
    } catch (error) {
      if (error instanceof NetworkError && error.code !== 'NETWORK_REFUSED') neighbour.told = null;
    }
  };
  const look = (): void => {
    const here = new Set(inner.peers());
    const list = ownList();
    for (const peer of neighbours.keys()) if (!here.has(peer)) isStale = neighbours.delete(peer);
    for (const peer of here) {
      const neighbour = neighbourOf(peer);
      if (neighbour.told !== list) void sendList(peer, neighbour, list);
    }
    if (isStale || ++looks % redrawLookCount === 0) routes = drawRoutes(inner.self, neighbours);
    isStale = false;
  };
  const answering = ({ answer, seatPeers }: NetworkHandlers): NetworkHandlers['answer'] => {
    const forward = forwarder(inner, seatPeers);
    return async (protocol, body, from, sent) => {
      if (!isForRelays(protocol, body)) return answer(protocol, body, from, sent);
      if (body[0] === forwardMark) return forward(body, from, sent);
      learn(from, body.subarray(1));
      return utf8(ownList());
    };
  };
  return {
    ...inner,
    start: async (handlers) => {
      await inner.start({ ...handlers, answer: answering(handlers) });
      timer = setInterval(look, lookMs);
    },
    stop: () => {
      clearInterval(timer);
      neighbours.clear();
      routes = [];
      return inner.stop();
    },
    peers: () => [...inner.peers(), ...routes],
    line: inner.line && ((name) => inner.line!(isRoute(name) ? relayOf(name) : name)),
    request: async (name, protocol, body, signal, bytesMax) => {
      if (!isRoute(name)) return inner.request(name, protocol, body, signal, bytesMax);
      const peer = relayOf(name);
      const target = utf8(targetOf(name));
      const head = Uint8Array.of(forwardMark, forwarded.indexOf(protocol), target.length);
      const release = await neighbourOf(peer)
        .sent.take(signal)
        .catch((cause: unknown) => {
          throw new NetworkError({ code: 'NETWORK_TIMEOUT', peer: name, doing: protocol }, cause);
        });
      return inner
        .request(peer, 'blob', concatBytes(head, target, body), signal, bytesMax)
        .finally(release);
    },
  };
}

function isForRelays(protocol: StreamProtocol, body: Uint8Array): boolean {
  return protocol === 'blob' && (body[0] === listMark || body[0] === forwardMark);
}

const decoder = new TextDecoder();

/** @throws {@link CodecError} */
function readList(bytes: Uint8Array): readonly string[] {
  const peers = bytes.length === 0 ? [] : decoder.decode(bytes).split(' ', connectionCountMax + 1);
  if (peers.length > connectionCountMax || !peers.every((peer) => /^\w{1,128}$/.test(peer)))
    throw malformed(`up to ${connectionCountMax} peer ids`);
  return [...new Set(peers)];
}

function malformed(expected: string): CodecError {
  return new CodecError({ code: 'CODEC_SHAPE', at: '', expected });
}

/** Forwards requests to connected peers; never dials. */
function forwarder(
  network: Network,
  seatPeers: NetworkHandlers['seatPeers'],
): (body: Uint8Array, from: string, sent?: Promise<void>) => Promise<Uint8Array> {
  const reserve = relayQuota();
  return async (body, from, sent) => {
    mark('W71');
    const protocol = forwarded[body[1] ?? -1];
    const end = 3 + (body[2] ?? 0);
    const request = body.subarray(end);
    if (protocol === undefined || request.length === 0 || isForRelays(protocol, request))
      throw malformed('a request that relays forward');
    const bytes = answerBytesMax(protocol, request);
    const free = reserve({ peer: from, seat: (await seatPeers?.())?.get(from) ?? null, bytes });
    try {
      const target = decoder.decode(body.subarray(3, end));
      const limits = {
        silenceMs: targetSilenceMs,
        bytesMax: bytes,
        signal: awakeTimeout(answerMsMax),
      };
      return await transfer(network, target, protocol, request, limits);
    } finally {
      // The answer stays in memory until the requester has read it.
      void Promise.resolve(sent).then(free);
    }
  };
}

/** Picks one route to each target, then a second. Targets listed by more peers come first. */
function drawRoutes(self: string, neighbours: ReadonlyMap<string, RelayPeer>): readonly string[] {
  const named = new Map<string, string[]>();
  for (const [peer, { list }] of neighbours)
    for (const target of list)
      if (target !== self && !neighbours.has(target))
        (named.get(target) ?? named.set(target, []).get(target)!).push(peer);
  const targets = shuffled([...named]).sort(([, a], [, b]) => b.length - a.length);
  const routes = new Set<string>();
  const counts = new Map<string, number>();
  for (let round = 0; round < targetRouteCountMax; round++)
    for (const [target, peers] of targets) {
      if (routes.size === routeCountMax) break;
      const peer = shuffled(peers).find(
        (one) => (counts.get(one) ?? 0) < peerRouteCountMax && !routes.has(`${one}/${target}`),
      );
      if (peer === undefined) continue;
      mark('W72');
      counts.set(peer, (counts.get(peer) ?? 0) + 1);
      routes.add(`${peer}/${target}`);
    }
  return [...routes];
}

/** Random order distributes the requests of many nodes over many peers. */
export function shuffled<T>(values: readonly T[]): T[] {
  const order = values.map((value) => ({ value, rank: Math.random() }));
  return order.sort((a, b) => a.rank - b.rank).map(({ value }) => value);
}
