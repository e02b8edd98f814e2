/** The addresses of peers that have been connected, kept across restarts and long partitions. */
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import { foundAddressCountMax } from '../limits.ts';

/** Twice the number of connections that a node seeks. */
export const rememberedPeerCountMax = 64;
/** A peer keeps its place for this long after it disconnects, so that a flood of new ids evicts nobody. */
export const protectedMs = 24 * 3_600_000;

/** Multiaddrs that end in a peer id. */
export type SavedAddresses = {
  readonly initial: readonly string[];
  readonly save: (addresses: readonly string[]) => void;
};

export type AddressBook = {
  readonly peers: () => readonly string[];
  /** Empty for a peer that is not remembered. */
  readonly of: (peer: string) => readonly Multiaddr[];
  /** The addresses must come from the peer itself, so that no other peer can replace them. */
  readonly remember: (peer: string, addresses: readonly Multiaddr[]) => void;
  readonly disconnected: (peer: string) => void;
  readonly remove: (peer: string) => void;
};

type RememberedPeer = { readonly addresses: readonly Multiaddr[]; readonly seenMs: number };

export function addressBook(
  isConnected: (peer: string) => boolean,
  saved?: SavedAddresses,
): AddressBook {
  const entries = new Map<string, RememberedPeer>();
  const of: AddressBook['of'] = (peer) => entries.get(peer)?.addresses ?? [];
  const save = (): void => saved?.save([...entries.keys()].flatMap(of).map(String));
  const makeRoom = (): boolean => {
    if (entries.size < rememberedPeerCountMax) return true;
    const [oldest] = [...entries]
      .filter(
        ([peer, { seenMs }]) => !isConnected(peer) && performance.now() - seenMs > protectedMs,
      )
      .sort(([, a], [, b]) => a.seenMs - b.seenMs);
    return oldest !== undefined && entries.delete(oldest[0]);
  };
  const put: AddressBook['remember'] = (peer, all) => {
    const addresses = distinctAddresses(all).slice(0, foundAddressCountMax);
    if (addresses.length > 0 && (entries.has(peer) || makeRoom()))
      entries.set(peer, { addresses, seenMs: performance.now() });
  };
  for (const text of saved?.initial ?? []) {
    const peer = /\/tcp\/\d+\/p2p\/(\w+)$/.exec(text)?.[1];
    try {
      if (peer !== undefined) put(peer, [...of(peer), multiaddr(text)]);
    } catch {
      // A damaged address must not keep the node from starting.
    }
  }
  return {
    peers: () => [...entries.keys()],
    of,
    remember: (peer, addresses) => {
      const before = of(peer).join();
      put(peer, addresses);
      if (of(peer).join() !== before) save();
    },
    disconnected: (peer) => put(peer, of(peer)),
    remove: (peer) => {
      if (entries.delete(peer)) save();
    },
  };
}

export function distinctAddresses(addresses: readonly Multiaddr[]): readonly Multiaddr[] {
  return [...new Map(addresses.map((address) => [address.toString(), address])).values()];
}
