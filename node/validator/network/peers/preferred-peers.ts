/** Knows the preferred peers, which are the seats and the configured peers, and their addresses. */
import type { Multiaddr } from '@multiformats/multiaddr';
import { seatCountMax } from '../../../../protocol/params.ts';
import { hostPrefix } from '../../../base/socket-slots.ts';
import { knownPeerCountMax } from '../limits.ts';

/** Reviews after which a connected peer that no longer proves a seat becomes a stranger. */
const doubtCountMax = 60;
const rememberedCountMax = 2 * seatCountMax + knownPeerCountMax;

/** A configured address. Its peer id is null until somebody has answered there. */
export type ConfiguredPeer = { readonly peer: string | null; readonly target: Multiaddr };

export type PreferredPeers = {
  /** The key of the peer's seat, or its own id if it is only configured. Null for a stranger. */
  readonly nameOf: (peer: string) => string | null;
  readonly isKnownAddress: (address: string) => boolean;
  /**
   * @param connected - The address of each connected peer.
   * @param seats - The seat key that each peer has proved.
   */
  readonly review: (
    connected: ReadonlyMap<string, string>,
    seats: ReadonlyMap<string, string>,
  ) => void;
};

/** Peers stay preferred while they are away, so that a validator that restarts is recognized at once. */
export function preferredPeers(configured: () => readonly ConfiguredPeer[]): PreferredPeers {
  const byName = new Map<
    string,
    { readonly peer: string; readonly address: string; doubts: number }
  >();
  let names = new Map<string, string>();
  let addresses = new Set<string>();
  const review: PreferredPeers['review'] = (connected, seats) => {
    const given = configured();
    const givenIds = new Set(given.flatMap(({ peer }) => peer ?? []));
    for (const [name, entry] of byName) {
      const isDoubted = connected.has(entry.peer) && ++entry.doubts > doubtCountMax;
      if (isDoubted || byName.size > rememberedCountMax) byName.delete(name);
    }
    for (const [peer, address] of connected) {
      const name = givenIds.has(peer) ? peer : seats.get(peer);
      const holder = name && byName.get(name)?.peer;
      // A seat can sign any number of peer ids, but only one of them is preferred.
      if (name === undefined || (holder && holder !== peer && seats.get(holder) === name)) continue;
      byName.delete(name);
      byName.set(name, { peer, address, doubts: 0 });
    }
    names = new Map([...byName].map(([name, { peer }]) => [peer, name]));
    for (const peer of givenIds) names.set(peer, peer);
    addresses = new Set([...byName.values()].map(({ address }) => address));
    for (const { target } of given) addresses.add(addressOf(target));
  };
  return {
    nameOf: (peer) => names.get(peer) ?? null,
    isKnownAddress: (address) => addresses.has(address),
    review,
  };
}

export function addressOf(multiaddr: Multiaddr): string {
  return hostPrefix(multiaddr.getComponents().find(({ name }) => name !== 'ip6zone')!.value ?? '');
}
