/** Dials wanted peers with backoff, and records why each missing peer is not connected. */

import { generateKeyPairFromSeed } from '@libp2p/crypto/keys';
import type { Libp2p } from '@libp2p/interface';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import { mark } from '../../../../protocol/assert.ts';
import { awakeMs, awakeTimeout } from '../../../base/awake.ts';
import { NetworkError } from '../error.ts';
import {
  closedPrefix,
  closedReason,
  dialMsMax,
  foundMsMax,
  foundPeerCountMax,
  foundPoliteMs,
  foundRedialMsMax,
  knownPeerCountMax,
  type NetworkLog,
  notClosedReason,
  politeMs,
  redialMsMax,
  redialMsMin,
  strangerCountMax,
  type Unreachable,
  wantedPeerCountMax,
} from '../limits.ts';
import { setNewest } from '../set-newest.ts';
import {
  type AddressBook,
  addressBook,
  distinctAddresses,
  type SavedAddresses,
} from './address-book.ts';
import type { PeerRole } from './closed.ts';
import type { ConfiguredPeer } from './preferred-peers.ts';

/** Milliseconds after which a connection counts as stable. */
const steadyMs = 5_000;
/** Maximum number of doublings of the delay. */
const failureCountMax = 16;

/** A peer that is dialled while it is not connected. */
type Known = {
  /** The configured address; for a discovered peer, its id as an address. */
  readonly address: string;
  targets: readonly Multiaddr[];
  /** Whether it was discovered; otherwise it was configured. */
  readonly isFound: boolean;
  /** Peer id, from the address or from the peer that answered there; null until then. */
  peer: string | null;
  failureCount: number;
  /** When it was last reached, in milliseconds since the start of the process. */
  reachedMs: number;
  /**
   * When it was last connected as our peer; for a discovered peer that never was, when it was
   * discovered.
   */
  goodMs: number;
  /** Why it is not connected; null if there is no known reason. */
  reason: string | null;
  timer: NodeJS.Timeout | null;
  dialling: Promise<void> | null;
};

/** The public view of a wanted peer. */
export type Wanted = {
  readonly id: string | null;
  readonly addresses: readonly string[];
  /** Why it is not connected; null if there is no known reason. */
  readonly reason: string | null;
  readonly role?: PeerRole | undefined;
};

/** The known peers of one host. */
export type Redial = {
  /** Adds an address and waits for the end of the first dial, whether or not it succeeds. */
  readonly add: (address: string) => Promise<void>;
  /** Adds a discovered peer with checked addresses. */
  readonly found: (peer: string, addresses: readonly Multiaddr[]) => void;
  /** Remembers the checked addresses that a connected peer has given for itself. */
  readonly remember: (peer: string, addresses: readonly Multiaddr[]) => void;
  /** Starts dialling all known peers. */
  readonly start: () => void;
  /** A peer of our network has connected. */
  readonly welcome: (peer: string) => void;
  /** A peer has disconnected; if it is known, it is dialled again soon. */
  readonly lost: (peer: string) => void;
  /** Records why a peer that answers is refused. */
  readonly blame: (peer: string, reason: string) => void;
  /** Whether a peer was configured; such peers are never banned. */
  readonly knows: (peer: string) => boolean;
  readonly configured: () => readonly ConfiguredPeer[];
  /** Configured addresses whose peers are not connected. */
  readonly unreachable: () => readonly Unreachable[];
  /** All wanted peers: configured or discovered, connected or not. */
  readonly wanted: () => readonly Wanted[];
  /** Stops all timers and dials. The addresses are kept. */
  readonly stop: () => Promise<void>;
};

/** Shared state of all known peers. */
type Dialler = {
  /** The running host, or null while there is none. */
  readonly host: () => Libp2p | null;
  readonly self: string;
  /** Whether a peer is connected and belongs to our network. */
  readonly isHere: (peer: string) => boolean;
  readonly log: NetworkLog;
  readonly known: Map<string, Known>;
  readonly book: AddressBook;
  readonly isClosed: boolean;
  readonly isPreferred: (peer: string) => boolean;
  stopping: AbortController;
};

/** Reads an address. @throws {@link NetworkError} `NETWORK_ADDRESS` */
export function readAddress(address: string): { target: Multiaddr; peer: string | null } {
  try {
    const target = multiaddr(address);
    const parts = target.getComponents();
    const peer = parts.findLast(({ name }) => name === 'p2p')?.value ?? null;
    if (!parts.some(({ name }) => name === 'tcp')) throw new Error('it has no TCP port');
    return { target, peer };
  } catch (cause) {
    const reason = (cause as Error).message;
    throw new NetworkError({ code: 'NETWORK_ADDRESS', address, reason }, cause);
  }
}

/**
 * @param host - The running host, or null while there is none.
 * @param isHere - Whether a peer is connected and belongs to our network.
 */
export function createRedial(
  host: () => Libp2p | null,
  self: string,
  isHere: (peer: string) => boolean,
  log: NetworkLog,
  saved?: SavedAddresses,
  isClosed = false,
  isPreferred: (peer: string) => boolean = () => false,
): Redial {
  const book = addressBook(isHere, saved);
  const known = new Map<string, Known>();
  const dialler: Dialler = {
    host,
    self,
    isHere,
    log,
    known,
    book,
    isClosed,
    isPreferred,
    stopping: new AbortController(),
  };
  const entries = (): Known[] => [...known.values()];
  const of = (peer: string): Known[] => entries().filter((entry) => entry.peer === peer);
  const here = ({ peer }: Known): boolean => peer !== null && (peer === self || isHere(peer));
  const add: Redial['add'] = async (address) => {
    const { target, peer } = readAddress(address);
    const entry = known.get(address) ?? unknown(address, [target], peer, false);
    const given = entries().filter(({ isFound }) => !isFound).length;
    if (!known.has(address) && given >= knownPeerCountMax) {
      const reason = `the limit of ${knownPeerCountMax} known addresses is reached`;
      throw new NetworkError({ code: 'NETWORK_ADDRESS', address, reason });
    }
    known.set(address, entry);
    await dial(dialler, entry);
  };
  return {
    add,
    found: (peer, addresses) => found(dialler, peer, addresses),
    remember: (peer, addresses) => {
      book.remember(peer, addresses);
      found(dialler, peer, book.of(peer));
    },
    start: () => {
      dialler.stopping = new AbortController();
      for (const entry of known.values()) first(dialler, entry);
      for (const peer of book.peers()) found(dialler, peer, book.of(peer));
    },
    welcome: (peer) => {
      for (const entry of of(peer)) Object.assign(entry, { reason: null, goodMs: awakeMs() });
    },
    lost: (peer) => {
      book.disconnected(peer);
      for (const entry of of(peer)) lost(dialler, entry);
    },
    blame: (peer, reason) => {
      book.remove(peer);
      for (const entry of of(peer)) entry.reason = reason;
    },
    knows: (peer) => of(peer).some(({ isFound }) => !isFound),
    configured: () =>
      entries().flatMap(({ isFound, peer, targets }) =>
        isFound ? [] : { peer, target: targets[0]! },
      ),
    unreachable: () =>
      entries()
        .filter((entry) => !entry.isFound && !here(entry))
        .map(({ address, reason }) => ({ address, reason: reason ?? lostReason })),
    wanted: () =>
      entries()
        .filter(({ peer }) => peer !== self)
        .map(({ peer, targets, reason }) => ({ id: peer, addresses: targets.map(String), reason })),
    stop: async () => {
      dialler.stopping.abort();
      for (const entry of known.values()) {
        if (entry.timer !== null) clearTimeout(entry.timer);
        entry.timer = null;
      }
      await Promise.all(entries().map(({ dialling }) => dialling));
    },
  };
}

/** The default reason. */
export const lostReason = 'the connection was lost';
const silentReason = 'it responds, but has not identified itself';
const shutOutReason =
  'it is temporarily banned, because it sent invalid messages or exceeded its budget';

function unknown(
  address: string,
  targets: readonly Multiaddr[],
  peer: string | null,
  isFound: boolean,
): Known {
  return {
    address,
    targets,
    isFound,
    peer,
    failureCount: 0,
    reachedMs: 0,
    goodMs: awakeMs(),
    reason: 'not dialed yet',
    timer: null,
    dialling: null,
  };
}

/** Adds a discovered peer, unless it is known or there is no room. */
function found(dialler: Dialler, peer: string, targets: readonly Multiaddr[]): void {
  const { known, self, stopping } = dialler;
  if (peer === self || targets.length === 0 || stopping.signal.aborted) return;
  const address = `/p2p/${peer}`;
  const entry = known.get(address);
  if (entry !== undefined) {
    entry.targets = distinctAddresses([...dialler.book.of(peer), ...targets]);
    return;
  }
  const all = [...known.values()];
  if (all.some((other) => other.peer === peer)) return;
  const others = all.filter((other) => other.isFound && !isRemembered(dialler, other));
  const fresh = unknown(address, targets, peer, true);
  if (others.length >= foundPeerCountMax && !isRemembered(dialler, fresh)) {
    // A dial that is in progress would continue, and be repeated, outside the limit.
    const idle = others.filter((other) => !dialler.isHere(other.peer!) && other.dialling === null);
    const worst = idle.sort((a, b) => a.goodMs - b.goodMs)[0];
    // A peer that was not dialled yet is not replaced by the next reported one.
    if (worst === undefined || worst.failureCount === 0) return;
    forget(dialler, worst);
  }
  mark('W40');
  known.set(address, fresh);
  first(dialler, fresh);
}

function isRemembered({ book }: Dialler, { isFound, peer }: Known): boolean {
  return isFound && book.of(peer!).length > 0;
}

function forget({ known }: Dialler, entry: Known): void {
  if (entry.timer !== null) clearTimeout(entry.timer);
  known.delete(entry.address);
}

function isConnected({ host }: Dialler, peer: string | null): boolean {
  const peers = host()?.getPeers() ?? [];
  return peers.some((id) => id.toString() === peer);
}

/** Makes or schedules the first dial to a peer. */
function first(dialler: Dialler, entry: Known): void {
  // If both know each other, the one with the larger id dials, to avoid two connections. The other
  // one cannot know that, so it waits a little and then dials too.
  const isFirst = entry.peer === null || dialler.self > entry.peer;
  // A remembered peer waits too, because it may be the one at a configured address that has no id.
  if (isFirst && isRemembered(dialler, entry)) dialIn(dialler, entry, politeMs);
  else if (isFirst) void dial(dialler, entry);
  else {
    mark('W20');
    const ms = entry.isFound ? foundPoliteMs : politeMs;
    dialIn(dialler, entry, ms * (1 + Math.random() / 2));
  }
}

function lost(dialler: Dialler, entry: Known): void {
  if (entry.timer !== null || dialler.stopping.signal.aborted) return;
  mark('W23');
  entry.reason ??= lostReason;
  // A peer that connects only to disconnect again is not redialled faster than one that does not
  // answer.
  if (performance.now() - entry.reachedMs < steadyMs) dialLater(dialler, entry);
  else {
    entry.failureCount = 0;
    const polite = dialler.self > (entry.peer ?? '') ? 0 : politeMs;
    dialIn(dialler, entry, polite + redialMsMin * Math.random());
  }
}

/** Dials after a delay that doubles with each failure, with random jitter. */
function dialLater(dialler: Dialler, entry: Known): void {
  const isOld = awakeMs() - entry.goodMs > foundMsMax && !isRemembered(dialler, entry);
  if (entry.isFound && isOld && !isConnected(dialler, entry.peer)) {
    mark('W41');
    forget(dialler, entry);
    return;
  }
  const longest = entry.isFound ? foundRedialMsMax : redialMsMax;
  const wait = Math.min(longest, redialMsMin * 2 ** entry.failureCount);
  entry.failureCount = Math.min(entry.failureCount + 1, failureCountMax);
  dialIn(dialler, entry, wait * (0.5 + Math.random() / 2));
}

function dialIn(dialler: Dialler, entry: Known, ms: number): void {
  if (entry.timer !== null) clearTimeout(entry.timer);
  entry.timer = setTimeout(() => {
    entry.timer = null;
    void dial(dialler, entry);
  }, ms);
}

/** Dials a peer, unless a dial is already in progress. Never rejects. */
function dial(dialler: Dialler, entry: Known): Promise<void> {
  entry.dialling ??= dialOnce(dialler, entry).finally(() => {
    entry.dialling = null;
  });
  return entry.dialling;
}

/** Strangers that have dialed us do not count, and no stranger counts against dialing a seat. */
function hasEnoughPeers({ isPreferred }: Dialler, host: Libp2p, wanted: string): boolean {
  const counted = host
    .getConnections()
    .filter(
      ({ remotePeer, direction }) =>
        isPreferred(`${remotePeer}`) || (direction === 'outbound' && !isPreferred(wanted)),
    );
  return new Set(counted.map(({ remotePeer }) => `${remotePeer}`)).size >= wantedPeerCountMax;
}

async function dialOnce(dialler: Dialler, entry: Known): Promise<void> {
  const { self, log, stopping } = dialler;
  const host = dialler.host();
  if (host === null || entry.peer === self || stopping.signal.aborted) return;
  if (isConnected(dialler, entry.peer)) {
    if (entry.peer !== null && dialler.isHere(entry.peer)) entry.reason = null;
    return;
  }
  if (entry.isFound && hasEnoughPeers(dialler, host, entry.peer!)) {
    entry.reason = `not needed, because ${wantedPeerCountMax} other peers are connected`;
    dialLater(dialler, entry);
    return;
  }
  try {
    // The host tries one address after the other, each with the full timeout.
    const ms = dialMsMax * entry.targets.length;
    const signal = AbortSignal.any([awakeTimeout(ms), stopping.signal]);
    const connection = await host.dial([...entry.targets], { signal });
    entry.peer = connection.remotePeer.toString();
    if (dialler.isHere(entry.peer)) entry.reason = null;
    // For a refused peer, the reason remains until it connects as a valid one.
    else if (entry.reachedMs === 0) entry.reason = silentReason;
    entry.reachedMs = performance.now();
    mark('W21');
  } catch (cause) {
    if (stopping.signal.aborted) return;
    const reason = reasonOf(cause, dialler.isClosed);
    // Logged once for each reason, because it is redialled forever.
    if (reason !== entry.reason) log({ kind: 'unreachable', address: entry.address, reason });
    entry.reason = reason;
    dialLater(dialler, entry);
    mark('W22');
  }
}

/** A readable reason: the library wraps the socket error several times. */
function reasonOf(error: unknown, isClosed: boolean): string {
  const all: Error[] = [];
  const walk = (one: unknown): void => {
    if (!(one instanceof Error) || all.length > 16) return;
    all.push(one);
    walk(one.cause);
    if (one instanceof AggregateError) for (const inner of one.errors) walk(inner);
  };
  walk(error);
  const text = all.map(({ name, message }) => `${name} ${message}`).join('; ');
  const refusal = all.find(({ message }) => message.startsWith(closedPrefix));
  if (refusal !== undefined) return refusal.message;
  if (/EncryptionFailedError protocol selection failed/i.test(text))
    return isClosed ? notClosedReason : closedReason;
  if (text.includes('ECONNREFUSED')) return 'nothing is listening there (connection refused)';
  if (text.includes('EHOSTUNREACH') || text.includes('ENETUNREACH')) return 'no route to the host';
  if (/DialDenied|ConnectionIntercepted/.test(text)) return shutOutReason;
  if (/UnexpectedPeer|does not match|peer id/i.test(text))
    return 'a different peer is at that address';
  if (/Timeout|Abort/.test(text)) return `no answer within ${dialMsMax} ms`;
  return all.at(-1)?.message ?? String(error);
}

// Remembers refused peers and the reasons, for status output.

/** Recently refused peers; the oldest are dropped first. */
export type RefusedPeers = {
  readonly add: (peer: string, address: string, reason: string, role?: PeerRole) => void;
  /** Removes a peer that has since connected as a member of our network. */
  readonly remove: (peer: string) => void;
  readonly all: () => readonly Wanted[];
};

export function strangers(): RefusedPeers {
  const refused = new Map<string, Wanted>();
  return {
    add: (peer, address, reason, role) =>
      setNewest(refused, peer, { id: peer, addresses: [address], reason, role }, strangerCountMax),
    remove: (peer) => void refused.delete(peer),
    all: () => [...refused.values()],
  };
}

// The peer id of a node that is not running.

/** The peer id, as text, that is derived from 32 secret bytes. */
export async function peerIdOf(seed: Uint8Array): Promise<string> {
  return peerIdFromPrivateKey(await generateKeyPairFromSeed('Ed25519', seed)).toString();
}
