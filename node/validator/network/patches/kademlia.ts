/** Reduces Kademlia to searches among the connected peers. */
import { KEEP_ALIVE, type Stream } from '@libp2p/interface';
import type { KadDHT, KadDHTComponents } from '@libp2p/kad-dht';
import { searchBytesMax } from '../limits.ts';
import { patch } from './patches.ts';

type ConnectionManager = KadDHTComponents['connectionManager'];
type DialTarget = Parameters<ConnectionManager['openStream']>[0];

/** Members of the library that are missing in its public types. */
type KademliaInternals = KadDHT & {
  readonly rpc: {
    readonly handlers: Record<string, unknown>;
    onIncomingStream: (stream: Stream, connection: unknown) => Promise<void>;
  };
  readonly network: {
    _writeReadMessage: (stream: Stream, message: unknown, options: unknown) => Promise<unknown>;
  };
};

/** The host's components, changed so that searches never dial anyone. */
export function withoutDials(components: KadDHTComponents): KadDHTComponents {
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
  return instead(components, {
    // Nothing is dialled here; it is enough that the addresses are valid.
    connectionManager: instead(connectionManager, { openStream, isDialable: async () => true }),
    peerStore: instead(peerStore, { merge }),
    ping: instead(ping, { ping: pingHere }),
  });
}

/** The same object with some members replaced. */
function instead<T extends object>(object: T, members: object): T {
  return new Proxy(object, {
    get: (target, key) => {
      const value: unknown = Reflect.get(Object.hasOwn(members, key) ? members : target, key);
      return typeof value === 'function' ? (value.bind(target) as unknown) : value;
    },
  });
}

/** Reduces the library's protocol to the query for near peers, and limits its answers. */
export function restrictToSearches(table: KadDHT): void {
  const { rpc, network } = table as KademliaInternals;
  for (const kind of Object.keys(rpc.handlers))
    if (kind !== 'FIND_NODE' && kind !== 'PING') delete rpc.handlers[kind];
  patch(rpc, 'onIncomingStream', (answer) => async (stream, connection) => {
    bound(stream);
    // An aborted stream reports that itself.
    await answer(stream, connection).catch((cause: Error) => stream.abort(cause));
  });
  patch(network, '_writeReadMessage', (exchange) => (stream, message, options) => {
    bound(stream);
    return exchange(stream, message, options);
  });
}

/** Aborts a stream that delivers more bytes than a few answers need. */
function bound(stream: Stream): void {
  let bytes = 0;
  stream.addEventListener('message', ({ data }) => {
    bytes += data.byteLength;
    if (bytes > searchBytesMax) stream.abort(new Error('its answer is too long'));
  });
}
