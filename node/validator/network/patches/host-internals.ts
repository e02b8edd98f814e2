/** What a node needs from the private components of a libp2p host. */
import type { Libp2p } from '@libp2p/interface';
import type { Multiaddr } from '@multiformats/multiaddr';
import { patch } from './patches.ts';

type HostComponents = {
  readonly transportManager: { readonly getAddrs: () => readonly Multiaddr[] };
  readonly addressManager: {
    addObservedAddr: () => void;
    readonly _updatePeerStoreAddresses: { readonly stop: () => void };
  };
};

const componentsOf = (host: Libp2p): HostComponents =>
  (host as unknown as { readonly components: HostComponents }).components;

/** The library would remember, forever, every address at which a peer claims to see us. */
export function ignoreObservedAddresses(host: Libp2p): void {
  patch(componentsOf(host).addressManager, 'addObservedAddr', () => () => undefined);
}

/** The addresses that a host actually listens on, with its peer id, regardless of what it announces. */
export function listeningOf(host: Libp2p): readonly string[] {
  const addresses = componentsOf(host).transportManager.getAddrs();
  return addresses.map((address) => `${address}/p2p/${host.peerId}`);
}

/** Stops a host, including a timer that the library would leave running. */
export async function stopHost(host: Libp2p): Promise<void> {
  await host.stop();
  componentsOf(host).addressManager._updatePeerStoreAddresses.stop();
}
