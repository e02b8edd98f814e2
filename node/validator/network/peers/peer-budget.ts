/**
 * The budget of each peer, which bounds what it can make this node hold or do under any protocol.
 *
 * libp2p limits little, so the budget is enforced on the sockets, below it. A peer is *preferred* if it
 * is configured or has proved a seat (`preferred-peers.ts`). Any other peer is a *stranger*.
 *
 * - *Time*: a socket is read only while its share has time left (`time-share.ts`). Each preferred peer
 *   has a share. All strangers have one together, because peer ids are free.
 * - *Held bytes* are those that wait to be sent, or to become a whole message (`../patches/socket-meter.ts`).
 * - *Messages* and *new streams* are counted per second. A new connection counts as many streams.
 * - *Connections* and handshakes have slots (`connection-slots.ts`).
 *
 * A stranger that exceeds its own bytes, messages or streams is banned; no honest peer comes near those
 * limits. A preferred peer is only slowed or reconnected. Running out of time or slots bans nobody.
 *
 * @see spec/protocol/network.md W111 to W116
 */
import type { Connection, MultiaddrConnection } from '@libp2p/interface';
import { mark } from '../../../../protocol/assert.ts';
import { recent } from '../../../../protocol/lru.ts';
import { awakeMs } from '../../../base/awake.ts';
import { type TokenBucket, tokenBucket } from '../../../base/token-bucket.ts';
import {
  attackCostFactor,
  type BudgetLimit,
  banCountMax,
  connectionCostInStreams,
  heldBytesMax,
  type NetworkLog,
  peerRates,
  strangersHeldBytesMax,
  timeRates,
} from '../limits.ts';
import { meterSocket, type SocketMeter, socketOf } from '../patches/socket-meter.ts';
import { type SocketSlot, surplusSocket } from './connection-slots.ts';
import type { BanList } from './expiring-peer-list.ts';
import { addressOf, type ConfiguredPeer, preferredPeers } from './preferred-peers.ts';
import { type TimeShare, timeShare } from './time-share.ts';

export type PeerBudgets = {
  /** Takes charge of a new socket, before its first byte is read. */
  readonly addSocket: (raw: MultiaddrConnection) => void;
  /** Records whom the handshake has authenticated. Returns false if the socket was closed instead. */
  readonly admit: (peer: string, raw: MultiaddrConnection) => boolean;
  readonly opened: (connection: Connection) => void;
  /** Counts messages of a peer. Returns false if they must be dropped, because it is banned. */
  readonly spend: (peer: string, count: number) => boolean;
  /** Charges a stranger for work that goes on after its read, and so was not measured. */
  readonly chargeStranger: (peer: string, ms: number) => void;
  /** Counts a message that this node has accepted. Every peer may send one more copy of it for free. */
  readonly accepted: () => void;
  readonly isPreferred: (peer: string) => boolean;
  /** Checks all sockets; call it once a second. @param seats - The seat key of each peer that has one. */
  readonly review: (seats: ReadonlyMap<string, string>) => void;
  /** The bytes held for all peers, and how often each limit was exceeded. */
  readonly usage: () => BudgetUsage;
};

export type BudgetUsage = {
  readonly heldBytes: number;
  readonly exceeded: Readonly<Record<BudgetLimit, number>>;
};

type PeerSocket = { -readonly [K in keyof SocketSlot]: SocketSlot[K] } & {
  readonly raw: MultiaddrConnection;
  readonly meter: SocketMeter;
  share: TimeShare;
  heldBytes: number;
};

/** It outlives the peer's connections, so that reconnecting gains nothing. */
type PeerAccount = Record<keyof typeof peerRates, TokenBucket> & { acceptedCount: number };

export function peerBudgets(
  configured: () => readonly ConfiguredPeer[],
  bans: BanList,
  log: NetworkLog,
): PeerBudgets {
  const preferred = preferredPeers(configured);
  const sockets = new Map<MultiaddrConnection, PeerSocket>();
  const accounts = recent<PeerAccount>(banCountMax);
  const shares = recent<TimeShare>(banCountMax);
  const costFactor = (): number => (bans.isEmpty() ? 1 : attackCostFactor);
  const strangersShare = timeShare(timeRates.strangers, costFactor);
  const knownHandshakesShare = timeShare(timeRates.knownHandshakes, costFactor);
  const exceeded = { bytes: 0, messages: 0, streams: 0, connections: 0 };
  let acceptedCount = 0;
  let heldBytes = 0;

  const isPreferred = (peer: string): boolean => preferred.nameOf(peer) !== null;
  const socketsOf = (peer: string): PeerSocket[] =>
    [...sockets.values()].filter((socket) => socket.peer === peer);
  const shareOf = (peer: string): TimeShare => {
    const name = preferred.nameOf(peer);
    if (name === null) return strangersShare;
    const share = shares.get(name) ?? timeShare(timeRates.preferred);
    shares.set(name, share);
    return share;
  };
  const classify = (socket: PeerSocket, peer: string): void => {
    Object.assign(socket, { peer, isPreferred: isPreferred(peer), share: shareOf(peer) });
  };

  const close = (closing: readonly PeerSocket[], limit: BudgetLimit, isBanned = false): void => {
    const { peer, address } = closing[0]!;
    exceeded[limit] += 1;
    if (isBanned) bans.add(peer!);
    log({ kind: 'over-budget', peer, address, limit, isBanned });
    for (const { raw } of closing) raw.abort(new Error(`it exceeds the limit on ${limit}`));
  };

  const spend = (peer: string, limit: keyof typeof peerRates, count: number): boolean => {
    // A long read of many messages is the peer's doing, and must not look like a pause.
    awakeMs();
    const account = accounts.get(peer) ?? {
      messages: tokenBucket(peerRates.messages),
      streams: tokenBucket(peerRates.streams),
      acceptedCount,
    };
    accounts.set(peer, account);
    account.messages.spend(account.acceptedCount - acceptedCount);
    account.acceptedCount = acceptedCount;
    account[limit].spend(count);
    const excess = -account[limit].left();
    if (excess <= 0 || bans.has(peer)) return !bans.has(peer);
    mark('W114');
    if (isPreferred(peer)) {
      // Paying in time pauses the peer until its rate is within the limit.
      account[limit].spend(-excess);
      shareOf(peer).charge((excess * timeRates.preferred.perSecond) / peerRates[limit].perSecond);
      return true;
    }
    const open = socketsOf(peer);
    if (open.length > 0) close(open, limit, true);
    return false;
  };

  const checkBytes = (socket: PeerSocket): void => {
    if (!sockets.has(socket.raw)) return;
    heldBytes -= socket.heldBytes;
    socket.heldBytes = socket.meter.heldBytes();
    heldBytes += socket.heldBytes;
    if (heldBytes <= heldBytesMax) return;
    const own = socket.peer === null ? [socket] : socketsOf(socket.peer);
    const ofStrangers = [...sockets.values()].filter((one) => !one.isPreferred || !one.peer);
    if (heldBy(own) > heldBytesMax) {
      mark('W113');
      close(own, 'bytes', socket.peer !== null && !socket.isPreferred);
    } else if (heldBy(ofStrangers) > strangersHeldBytesMax)
      close([ofStrangers.reduce((a, b) => (b.heldBytes > a.heldBytes ? b : a))], 'bytes');
  };

  const makeRoom = (added: PeerSocket): void => {
    const surplus = surplusSocket([...sockets.values()], added, awakeMs());
    if (surplus !== undefined) close([surplus], 'connections');
  };

  const addSocket = (raw: MultiaddrConnection): void => {
    if (raw.status !== 'open') return;
    const address = addressOf(raw.remoteAddr);
    const isInbound = raw.direction === 'inbound';
    const isKnown = !isInbound || preferred.isKnownAddress(address);
    const socket: PeerSocket = {
      raw,
      address,
      isInbound,
      openedMs: awakeMs(),
      peer: null,
      isPreferred: isKnown,
      share: isKnown ? knownHandshakesShare : strangersShare,
      heldBytes: 0,
      meter: meterSocket(raw, {
        share: () => socket.share,
        afterRead: () => checkBytes(socket),
        onStream: () => spend(socket.peer!, 'streams', 1),
      }),
    };
    sockets.set(raw, socket);
    raw.addEventListener('close', () => {
      if (sockets.delete(raw)) heldBytes -= socket.heldBytes;
    });
    makeRoom(socket);
  };

  return {
    addSocket,
    admit: (peer, raw) => {
      const socket = sockets.get(raw);
      if (socket === undefined) return false;
      classify(socket, peer);
      if (spend(peer, 'streams', connectionCostInStreams)) makeRoom(socket);
      return sockets.has(raw);
    },
    opened: (connection) => sockets.get(socketOf(connection))?.meter.follow(connection),
    spend: (peer, count) => spend(peer, 'messages', count),
    chargeStranger: (peer, ms) => {
      if (!isPreferred(peer)) strangersShare.charge(ms);
    },
    accepted: () => {
      acceptedCount += 1;
    },
    isPreferred,
    review: (seats) => {
      const named = [...sockets.values()].filter(({ peer }) => peer !== null);
      mark('W111');
      preferred.review(new Map(named.map(({ peer, address }) => [peer!, address])), seats);
      for (const socket of named) classify(socket, socket.peer!);
      for (const socket of sockets.values()) checkBytes(socket);
    },
    usage: () => ({ heldBytes, exceeded }),
  };
}

function heldBy(sockets: readonly PeerSocket[]): number {
  return sockets.reduce((sum, { heldBytes }) => sum + heldBytes, 0);
}
