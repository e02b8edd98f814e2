/** Discovers new peers through connected ones (Kademlia). */

import { randomBytes } from 'node:crypto';
import {
  KEEP_ALIVE,
  type PeerId,
  type Startable,
  type Stream,
  start,
  stop,
} from '@libp2p/interface';
import { type KadDHT, type KadDHTComponents, kadDHT, passthroughMapper } from '@libp2p/kad-dht';
import type { Multiaddr } from '@multiformats/multiaddr';
import { mark } from '../../../protocol/assert.ts';
import { awakeTimeout } from '../../base/awake.ts';
import {
  foundAddressCountMax,
  type NetworkNames,
  namedPeerCountMax,
  searchBytesMax,
  searchMs,
  searchMsMax,
  searchPauseFactor,
  searchSoonMs,
} from './limits.ts';

/** A peer that another peer reported. */
export type ReportedPeer = {
  readonly peer: string;
  readonly addresses: readonly Multiaddr[];
  /** The peer that reported it. */
  readonly from: string;
};

/** The part of a host that finds peers. */
export type Discovery = Startable & {
  /** Asks connected peers, and the peers that they report, for peers near a key. */
  readonly search: (key: Uint8Array, signal: AbortSignal) => AsyncIterable<ReportedPeer>;
};

type ConnectionManager = KadDHTComponents['connectionManager'];
type DialTarget = Parameters<ConnectionManager['openStream']>[0];

/** Maximum number of search streams with a peer, in each direction. */
const inboundCountMax = 4;
const outboundCountMax = 8;
/** Number of peers that a search asks at once. */
const askedCountMax = 3;
/** Interval of the library's own searches: never, because we start them. */
const neverMs = 2 ** 31 - 1;
/** Maximum number of found peers that wait for the routing table. */
const updateCountMax = 256;

/**
 * Creates the discovery service for one network.
 *
 * By default the library would store and dial every address that a peer reports, and store records for
 * others. Here it only sends and answers queries over existing connections; we decide whom to dial.
 * @see spec/protocol/network.md W38
 */
export function discovery(names: NetworkNames): (components: KadDHTComponents) => Discovery {
  return (components) => {
    const table = kadDHT({
      protocol: names.discovery,
      clientMode: false,
      // Private and loopback addresses are allowed, because a network may run on one machine.
      peerInfoMapper: passthroughMapper,
      allowQueryWithZeroPeers: true,
      alpha: askedCountMax,
      disjointPaths: askedCountMax,
      querySelfInterval: neverMs,
      initialQuerySelfInterval: neverMs,
      routingTableUpdateMaxQueueSize: updateCountMax,
      maxInboundStreams: inboundCountMax,
      maxOutboundStreams: outboundCountMax,
    })(withoutDials(components)) as Inside;
    restrict(table);
    return {
      start: () => start(table),
      stop: () => stop(table),
      search: (key, signal) => search(table, key, signal),
    };
  };
}

/** The host's components, changed so that searches never dial anyone. */
function withoutDials(components: KadDHTComponents): KadDHTComponents {
  const { connectionManager, peerStore, ping } = components;
  const needHere = (peer: DialTarget): void => {
    const id = peer.toString();
    const isHere = connectionManager.getConnections().some((one) => `${one.remotePeer}` === id);
    if (!isHere) throw new Error('only connected peers can be queried');
  };
  const openStream: ConnectionManager['openStream'] = async (peer, protocol, options) => {
    needHere(peer);
    return connectionManager.openStream(peer, protocol, options);
  };
  const pingHere: typeof ping.ping = async (peer, options) => {
    needHere(peer);
    return ping.ping(peer, options);
  };
  // The host redials a peer with such a tag when it disconnects, even if it was just banned.
  const merge: typeof peerStore.merge = (peer, { tags = {}, ...data }, options) => {
    const kept = Object.entries(tags).filter(([name]) => !name.startsWith(KEEP_ALIVE));
    return peerStore.merge(peer, { ...data, tags: Object.fromEntries(kept) }, options);
  };
  const replaced = new Map<unknown, unknown>([
    ['openStream', openStream],
    // Nothing is dialled here; it is enough that the addresses are valid.
    ['isDialable', async () => true],
  ]);
  const parts = new Map<unknown, unknown>([
    ['connectionManager', instead(connectionManager, (key) => replaced.get(key))],
    ['peerStore', instead(peerStore, (key) => (key === 'merge' ? merge : undefined))],
    ['ping', instead(ping, (key) => (key === 'ping' ? pingHere : undefined))],
  ]);
  return instead(components, (key) => parts.get(key));
}

/** The same object with some members replaced. */
function instead<T extends object>(object: T, other: (key: string | symbol) => unknown): T {
  return new Proxy(object, {
    get: (target, key) => {
      const value: unknown = other(key) ?? Reflect.get(target, key);
      return typeof value === 'function' ? (value.bind(target) as unknown) : value;
    },
  });
}

/** Reduces the library's protocol to the query for near peers, and limits its answers. */
function restrict({ rpc, network }: Inside): void {
  for (const kind of Object.keys(rpc.handlers))
    if (kind !== 'FIND_NODE' && kind !== 'PING') delete rpc.handlers[kind];
  const answer = rpc.onIncomingStream.bind(rpc);
  rpc.onIncomingStream = async (stream, connection) => {
    bound(stream);
    // An aborted stream reports that itself.
    await answer(stream, connection).catch((cause: Error) => stream.abort(cause));
  };
  const exchange = network._writeReadMessage.bind(network);
  network._writeReadMessage = (stream, message, options) => {
    bound(stream);
    return exchange(stream, message, options);
  };
}

/** Aborts a stream that delivers more bytes than a few answers need. */
function bound(stream: Stream): void {
  let bytes = 0;
  stream.addEventListener('message', ({ data }) => {
    bytes += data.byteLength;
    if (bytes > searchBytesMax) stream.abort(new Error('its answer is too long'));
  });
}

async function* search(
  table: KadDHT,
  key: Uint8Array,
  signal: AbortSignal,
): AsyncIterable<ReportedPeer> {
  for await (const event of table.getClosestPeers(key, { signal })) {
    if (event.name !== 'PEER_RESPONSE') continue;
    const from = event.from.toString();
    mark('W38');
    for (const { id, multiaddrs } of event.closer.slice(0, namedPeerCountMax)) {
      const addresses = multiaddrs.slice(0, foundAddressCountMax);
      yield { peer: id.toString(), addresses, from };
    }
  }
}

/** Periodic searches, until they are stopped. */
export type Searches = {
  /** Searches soon, because there is a new peer to ask. */
  readonly soon: () => void;
  readonly stop: () => void;
};

/**
 * Searches near our own id and near a random key. A search runs soon after each new connection, and the
 * interval then grows to about half a minute.
 * @param named - Called for each reported peer.
 */
export function startSearches(
  { search }: Discovery,
  self: PeerId,
  named: (one: ReportedPeer) => void,
): Searches {
  const stopping = new AbortController();
  let timer: NodeJS.Timeout | null = null;
  let dueMs = Infinity;
  let pauseMs = searchSoonMs;
  const wait = (): void => {
    const ms = pauseMs * (0.5 + Math.random());
    if (stopping.signal.aborted || performance.now() + ms >= dueMs) return;
    if (timer !== null) clearTimeout(timer);
    dueMs = performance.now() + ms;
    timer = setTimeout(() => void once(), ms);
  };
  const once = async (): Promise<void> => {
    dueMs = Infinity;
    timer = null;
    mark('W39');
    const signal = AbortSignal.any([stopping.signal, awakeTimeout(searchMsMax)]);
    try {
      for (const key of [self.toMultihash().bytes, new Uint8Array(randomBytes(32))])
        for await (const one of search(key, signal)) named(one);
    } catch {
      // No peers, or too slow; the next search asks others.
    }
    // A busy peer may not know others yet.
    pauseMs = Math.min(searchMs, searchPauseFactor * pauseMs);
    wait();
  };
  wait();
  return {
    soon: () => {
      pauseMs = searchSoonMs;
      wait();
    },
    stop: () => {
      stopping.abort();
      if (timer !== null) clearTimeout(timer);
    },
  };
}

/** Members of the library that are missing in its public types. */
type Inside = KadDHT & {
  readonly rpc: {
    readonly handlers: Record<string, unknown>;
    onIncomingStream: (stream: Stream, connection: unknown) => Promise<void>;
  };
  readonly network: {
    _writeReadMessage: (stream: Stream, message: unknown, options: unknown) => Promise<unknown>;
  };
};
