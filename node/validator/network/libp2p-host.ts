/** Builds the libp2p host, and connects it to the budgets of its peers. */

import { gossipsub } from '@chainsafe/libp2p-gossipsub';
import { identify } from '@libp2p/identify';
import type { MultiaddrConnection, PeerId, PrivateKey } from '@libp2p/interface';
import type { KadDHTComponents } from '@libp2p/kad-dht';
import { noise } from '@libp2p/noise';
import { ping } from '@libp2p/ping';
import { tcp } from '@libp2p/tcp';
import { yamux } from '@libp2p/yamux';
import { createLibp2p } from 'libp2p';
import { protocolName } from '../../../protocol/params.ts';
import { gossipOptions } from './gossip/gossip.ts';
import {
  addressBytesMax,
  advertisedCountMax,
  dialMsMax,
  foundAddressCountMax,
  gossipQueueBytesMax,
  handshakesPerSecondMax,
  inboundStreamCountMax,
  loopbackHandshakesPerSecondMax,
} from './limits.ts';
import { type NetworkNames, streamProtocols } from './names.ts';
import { ignoreObservedAddresses } from './patches/host-internals.ts';
import { withSodiumCipher } from './patches/noise-cipher.ts';
import { batching, thrifty } from './patches/packets.ts';
import { boundPeerRecords } from './patches/peer-records.ts';
import { type GateDeps, withGate } from './peers/closed.ts';
import { type Discovery, discovery } from './peers/discovery.ts';
import type { BanList } from './peers/expiring-peer-list.ts';
import type { PeerBudgets } from './peers/peer-budget.ts';

/**
 * Maximum number of streams on one connection: our protocols in both directions, gossip, identify,
 * and a reserve.
 */
const muxedStreamCountMax = inboundStreamCountMax * streamProtocols.length + 32;

/** A host that has not been started. */
export type Host = Awaited<ReturnType<typeof createHost>>['host'];

/** The parts that a host needs. */
export type HostDeps = {
  readonly names: NetworkNames;
  readonly bans: BanList;
  /** Whether it finds peers through connected ones. */
  readonly discover: boolean;
  /** Multiaddrs to advertise instead of the listen addresses. If empty, those are advertised. */
  readonly announce?: readonly string[];
  /** Set in a closed network. */
  readonly closed?: GateDeps | undefined;
  readonly budgets: PeerBudgets;
};

/**
 * @param listen - Multiaddrs to listen on; empty for a host that only dials.
 * @returns The host, its peer discovery (null if it is disabled), and the sweep of its peer store.
 */
export async function createHost(
  privateKey: PrivateKey,
  listen: readonly string[],
  { names, bans, discover, announce = [], closed, budgets }: HostDeps,
) {
  const isLocal = listen.every((address) => /^\/(ip4\/127\.|ip6\/::1\/)/.test(address));
  const isBanned = (peer: PeerId): boolean => bans.has(peer.toString());
  const isDenied = (peer: PeerId, raw: MultiaddrConnection): boolean =>
    isBanned(peer) || !budgets.admit(peer.toString(), raw);
  let found: Discovery | null = null;
  const services = {
    identify: identify({ maxListenAddresses: advertisedCountMax }),
    pubsub: gossipsub(gossipOptions(names)),
  };
  // The search pings the peers that it asks.
  const finding = {
    ping: ping({ protocolPrefix: names.ping }),
    discovery: (components: KadDHTComponents) => {
      found = discovery(names)(components);
      return found;
    },
  };
  const encrypter = batching(withSodiumCipher(noise()));
  const host = await createLibp2p({
    start: false,
    privateKey,
    nodeInfo: { name: protocolName, version: '1', userAgent: protocolName },
    addresses: { listen: [...listen], announce: [...announce] },
    transports: [tcp()],
    // The only hook that gets every socket before its handshake. It adds no encryption.
    connectionProtector: () => ({
      protect: async (raw) => {
        budgets.addSocket(raw as MultiaddrConnection);
        return raw;
      },
    }),
    connectionEncrypters: [closed === undefined ? encrypter : withGate(encrypter, closed)],
    streamMuxers: [
      thrifty(
        yamux({
          maxInboundStreams: muxedStreamCountMax,
          maxOutboundStreams: muxedStreamCountMax,
          // A dialling peer may send requests before we are ready; by default the eleventh stream
          // would close the connection.
          maxEarlyStreams: muxedStreamCountMax,
          streamOptions: { maxWriteBufferLength: gossipQueueBytesMax + 65_536 },
        }),
      ),
    ],
    connectionManager: {
      // The library would refuse a seat before it knows who calls. `peers/connection-slots.ts` replaces these.
      maxConnections: Infinity,
      maxIncomingPendingConnections: Infinity,
      // Dials of silent addresses that strangers have reported must not delay a seat's. `peers/dial-peers.ts`
      // limits their number.
      maxParallelDials: Infinity,
      maxDialQueueLength: Infinity,
      // Hosts on one machine share an address and start at the same time.
      inboundConnectionThreshold: isLocal ? loopbackHandshakesPerSecondMax : handshakesPerSecondMax,
      dialTimeout: dialMsMax,
      addressDialTimeout: dialMsMax,
      inboundUpgradeTimeout: dialMsMax,
    },
    // It closes a connection whose ping is late, even while data arrives. `requests/line.ts` replaces it.
    connectionMonitor: { enabled: false },
    peerStore: {
      maxAddresses: foundAddressCountMax,
      addressFilter: (_peer, { bytes }) => bytes.length <= addressBytesMax,
    },
    connectionGater: {
      denyDialMultiaddr: () => false,
      denyDialPeer: isBanned,
      // If an address without a peer id was dialled, the id becomes known here.
      denyOutboundEncryptedConnection: isDenied,
      denyInboundEncryptedConnection: isDenied,
    },
    services: (discover ? { ...services, ...finding } : services) as typeof services,
  });
  ignoreObservedAddresses(host);
  host.addEventListener('connection:open', ({ detail }) => budgets.opened(detail));
  return { host, discovery: found as Discovery | null, forgetPeers: boundPeerRecords(host) };
}
