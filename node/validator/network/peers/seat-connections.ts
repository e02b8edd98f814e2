/** Tells the replica when the last connection to a seat has broken, and when there is one again. */
import { type Hex, unhex } from '../../../../protocol/bytes.ts';
import { isRoute } from '../requests/route.ts';

/** Milliseconds for a new peer to prove its seat. A slower one is noticed by a later review. */
const introductionMs = 2_000;

/**
 * Returns a function to call whenever the peers may have changed. A seat that was never connected is not
 * reported, because it may be reachable through others.
 * @param seatPeers - The peers that have proved a seat, after waiting this long for new ones.
 * @see spec/protocol/replica.md R98
 */
export function seatConnections(
  seatPeers: (waitMs: number) => Promise<ReadonlyMap<string, Hex>>,
  report: (key: Uint8Array, isOpen: boolean) => void,
): () => Promise<void> {
  let connected: ReadonlySet<Hex> = new Set();
  const compare = async (): Promise<void> => {
    const peers = [...(await seatPeers(0))];
    const before = connected;
    // A route outlasts its target for a moment, so it shows nothing.
    connected = new Set(peers.flatMap(([peer, key]) => (isRoute(peer) ? [] : [key])));
    for (const key of before) if (!connected.has(key)) report(unhex(key)!, false);
    for (const key of connected) if (!before.has(key)) report(unhex(key)!, true);
  };
  return async () => {
    // A break must not wait for the proof of another peer.
    await compare();
    await seatPeers(introductionMs);
    await compare();
  };
}
