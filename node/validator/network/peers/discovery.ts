/** Discovers new peers through connected ones (Kademlia). */

import { randomBytes } from 'node:crypto';
import { type PeerId, type Startable, start, stop } from '@libp2p/interface';
import { type KadDHT, type KadDHTComponents, kadDHT, passthroughMapper } from '@libp2p/kad-dht';
import type { Multiaddr } from '@multiformats/multiaddr';
import { mark } from '../../../../protocol/assert.ts';
import { awakeTimeout } from '../../../base/awake.ts';
import {
  foundAddressCountMax,
  namedPeerCountMax,
  searchMs,
  searchMsMax,
  searchPauseFactor,
  searchSoonMs,
} from '../limits.ts';
import type { NetworkNames } from '../names.ts';
import { restrictToSearches, withoutDials } from '../patches/kademlia.ts';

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
    })(withoutDials(components));
    restrictToSearches(table);
    return {
      start: () => start(table),
      stop: () => stop(table),
      search: (key, signal) => search(table, key, signal),
    };
  };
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
