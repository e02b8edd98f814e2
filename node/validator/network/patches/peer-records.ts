/** Bounds libp2p's peer store, which keeps whatever a peer says about itself, and never forgets a peer. */
import type { Libp2p, PeerData, PeerId } from '@libp2p/interface';
import { mark } from '../../../../protocol/assert.ts';
import { patch } from './patches.ts';

/**
 * The options in `libp2p-host.ts` limit the addresses of a record.
 * @returns A function that deletes the records of peers that are not connected.
 * @see spec/protocol/network.md W118
 */
export function boundPeerRecords(host: Libp2p): () => void {
  const { peerStore } = host;
  const written = new Map<string, PeerId>();
  for (const method of ['patch', 'merge'] as const)
    patch(peerStore, method, (write) => (peer, data, options) => {
      if (peer.equals(host.peerId)) return write(peer, data, options);
      written.set(peer.toString(), peer);
      return write(peer, neededPart(data, host.getProtocols()), options);
    });
  return () => {
    for (const [name, peer] of written) {
      if (host.getConnections(peer).length > 0) continue;
      written.delete(name);
      peerStore.delete(peer).catch(() => undefined);
    }
  };
}

function neededPart(data: PeerData, ownProtocols: readonly string[]): PeerData {
  const { metadata: _metadata, peerRecordEnvelope: _envelope, ...kept } = data;
  mark('W118');
  if (data.protocols) kept.protocols = ownProtocols.filter((one) => data.protocols!.includes(one));
  return kept;
}
