/** Sends requests about tables to seats by their keys. */
import { type Hex, hex } from '../../../protocol/bytes.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import type { Network } from '../../base/interfaces.ts';
import type { PeerKeys } from '../network/peers/seat-peers.ts';
import { isSilentPeer, shortAnswer, transfer } from '../network/requests/silence.ts';
import type { AskSeat } from './keeping.ts';

/** Timeout in milliseconds for a seat to list its pages. */
const holdingMsMax = 5_000;

type SeatRequests = {
  /** The peer id of each connected seat, including our own, by its key. */
  readonly peers: (recheck?: boolean) => Promise<ReadonlyMap<Hex | null, string>>;
  readonly asker: (signal: AbortSignal) => AskSeat;
};

/** @param answer - Answers the requests to our own seat. */
export function seatRequests(
  { network, keys }: { readonly network: Network; readonly keys: SeatKeys | null },
  keysOf: PeerKeys,
  answer: (body: Uint8Array) => Promise<Uint8Array>,
): SeatRequests {
  const peers: SeatRequests['peers'] = async (recheck) => {
    const found = new Map(
      [...(await keysOf(holdingMsMax, recheck))].map(([peer, key]) => [key, peer]),
    );
    return keys === null ? found : found.set(hex(keys.publicKey), network.self);
  };
  return {
    peers,
    asker: (signal) => async (key, body) => {
      const peer = (await peers()).get(key);
      if (peer === undefined || isSilentPeer(network, peer)) return null;
      const limits = shortAnswer(holdingMsMax, signal);
      const sent =
        peer === network.self ? answer(body) : transfer(network, peer, 'blob', body, limits);
      return sent.catch(() => null);
    },
  };
}
