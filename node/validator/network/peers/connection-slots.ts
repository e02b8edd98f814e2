/**
 * Chooses the socket to close when there are too many.
 *
 * A full node cannot refuse newcomers, because it learns only later which of them is a seat. It makes
 * room instead, at the expense of the address that has the most sockets.
 */
import { mark } from '../../../../protocol/assert.ts';
import {
  addressConnectionCountMax,
  connectionCountMax,
  handshakeCountMax,
  peerConnectionCountMax,
  watchGraceMs,
} from '../limits.ts';

export type SocketSlot = {
  readonly address: string;
  readonly isInbound: boolean;
  readonly openedMs: number;
  /** Null during the handshake. */
  readonly peer: string | null;
  /** During the handshake, whether the address is known. Afterward, whether the peer is preferred. */
  readonly isPreferred: boolean;
};

/**
 * The socket that must close now that `added` has been accepted or has completed its handshake.
 * @param all - From the oldest to the newest, including `added`.
 */
export function surplusSocket<S extends SocketSlot>(
  all: readonly S[],
  added: S,
  nowMs: number,
): S | undefined {
  const ofPeer = all.filter(({ peer }) => peer !== null && peer === added.peer);
  if (ofPeer.length > peerConnectionCountMax) return ofPeer[0];
  if (!added.isInbound) return undefined;
  const inbound = all.filter(({ isInbound }) => isInbound);
  if (added.peer === null) {
    const pool = inbound.filter(
      (one) => one.peer === null && one.isPreferred === added.isPreferred,
    );
    if (pool.length <= handshakeCountMax) return undefined;
    mark('W115');
    return ofFullestAddress(pool)[0];
  }
  const connections = inbound.filter(({ peer }) => peer !== null);
  const crowd = ofFullestAddress(connections.filter(({ isPreferred }) => !isPreferred));
  if (connections.length <= connectionCountMax && crowd.length <= addressConnectionCountMax)
    return undefined;
  mark('W116');
  // Old connections stay, and a new one gets the time to prove a seat.
  const newer = crowd.slice(crowd.length >> 1);
  return newer.findLast(({ openedMs }) => nowMs - openedMs > watchGraceMs) ?? newer[0] ?? added;
}

function ofFullestAddress<S extends SocketSlot>(sockets: readonly S[]): readonly S[] {
  const groups = [...Map.groupBy(sockets, ({ address }) => address).values()];
  return groups.reduce<S[]>((most, one) => (one.length > most.length ? one : most), []);
}
