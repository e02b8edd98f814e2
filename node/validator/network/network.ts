/**
 * The network of a node, on libp2p: TCP, Noise, Yamux, gossipsub, and request streams.
 *
 * It implements the interface `Network` of `node/base/interfaces.ts`: publish on a topic, send a request to a
 * peer, and answer requests.
 *
 * - *Gossip* (`gossip/gossip.ts`) has six topics: jobs, proposals, votes, statements, rules, presence. Each
 *   message is validated before it is relayed; a peer that sends invalid ones loses score. The same
 *   streams carry *direct frames*, which go to one peer.
 * - *Requests* (`requests/requests.ts`, `requests/responses.ts`) fetch blocks and blobs over streams that stay open.
 * - *Slow lines*: `requests/line.ts` measures a connection, `requests/pacer.ts` keeps bulk data from delaying votes, and
 *   `requests/silence.ts` times out a transfer. `requests/compression.ts` shrinks the answers.
 * - *Peers*: `peers/dial-peers.ts` redials known peers with backoff, `peers/discovery.ts` finds new ones, and
 *   `gossip/ban-and-repair.ts` bans peers with a low score. `peers/address-book.ts` remembers peers across restarts.
 * - `peers/peer-budget.ts` bounds what any peer can make this node hold or do, and keeps room for the seats.
 * - In a *closed* network, `peers/closed.ts` refuses everyone but members and guests before any protocol starts.
 * - *Blobs* (`fetch/blob-fetch.ts`) come from several peers at once; `fetch/peer-choice.ts` picks the peers.
 * - `peers/directory.ts` stores and finds address records. `peers/name-exchange.ts` spreads the names of validators.
 * - `requests/relay.ts` sends requests to nodes that cannot be dialed, through a common peer. `requests/relay-quota.ts`
 *   limits these requests and reserves capacity for seats.
 * - `patches/` has every change that we make to libp2p, and the order in which gossip is checked.
 *
 * Names of topics and protocols begin with the network's id, so that networks never mix. A peer of
 * another network is a *stranger*, and is disconnected with a reason.
 *
 * All limits are in `limits.ts`. The rules that other implementations need are in
 * spec/protocol/network.md.
 */

import { generateKeyPairFromSeed } from '@libp2p/crypto/keys';
import type { IdentifyResult, PeerId, PrivateKey } from '@libp2p/interface';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import type { Multiaddr } from '@multiformats/multiaddr';
import { assert, mark } from '../../../protocol/assert.ts';
import { hex } from '../../../protocol/bytes.ts';
import { turns } from '../../base/async.ts';
import type { Network, NetworkHandlers, Topic } from '../../base/interfaces.ts';
import { NetworkError } from './error.ts';
import { hangUp, startWatchdog, type Watchdog } from './gossip/ban-and-repair.ts';
import { type Gossip, startGossip } from './gossip/gossip.ts';
import { createHost, type Host, type HostDeps } from './libp2p-host.ts';
import { type NetworkEvent, type NetworkLog, strangerMs, type Unreachable } from './limits.ts';
import { networkNames } from './names.ts';
import { listeningOf, stopHost } from './patches/host-internals.ts';
import { checkLibrary } from './patches/library-check.ts';
import type { SavedAddresses } from './peers/address-book.ts';
import {
  type GateDeps,
  isAdmitted,
  keyOfConnection,
  type NetworkGate,
  type PeerRole,
} from './peers/closed.ts';
import {
  createRedial,
  lostReason,
  type Redial,
  type RefusedPeers,
  readAddress,
  strangers,
  type Wanted,
} from './peers/dial-peers.ts';
import { type AddressDirectory, addressDirectory } from './peers/directory.ts';
import { type ReportedPeer, type Searches, startSearches } from './peers/discovery.ts';
import { banList } from './peers/expiring-peer-list.ts';
import { type NameExchange, nameExchange } from './peers/name-exchange.ts';
import { type PeerBudgets, peerBudgets } from './peers/peer-budget.ts';
import { lineOf } from './requests/line.ts';
import { connectionTo, createAsker, type Requester } from './requests/requests.ts';
import { registerAnswers } from './requests/responses.ts';

/** Bytes of the seed of a peer id. */
const seedBytes = 32;

/** The options of a network. */
export type Libp2pNetworkOptions = {
  /** The 32-byte genesis hash: part of every topic and protocol name. */
  readonly network: Uint8Array;
  /** The 32 secret bytes from which the peer id is derived. */
  readonly privateKeySeed: Uint8Array;
  /** Multiaddrs to listen on. By default a free port on loopback. */
  readonly listen?: readonly string[];
  /** Multiaddrs to advertise instead, such as a port that a router forwards. */
  readonly announce?: readonly string[];
  /** Multiaddrs of known peers, preferably ending in `/p2p/…`. */
  readonly peers?: readonly string[];
  /** Whether to discover other peers through known ones. Off by default. */
  readonly discover?: boolean;
  /** The addresses of earlier peers. They are used only with `discover`. */
  readonly saved?: SavedAddresses;
  /** Closes the network. */
  readonly gate?: NetworkGate | null;
  readonly log?: (event: NetworkEvent) => void;
};

/** A peer that is connected, wanted, or was recently refused. */
export type KnownPeer = {
  /** Its peer id as text; null for a configured address where no one has answered yet. */
  readonly id: string | null;
  readonly addresses: readonly string[];
  /** Whether it is connected as a peer of our network. */
  readonly connected: boolean;
  /** Why it is not connected, in one sentence. */
  readonly reason: string | null;
  readonly score: number;
  /** These are known only in a closed network. `servedBy` has peers that are connected to it. */
  readonly role?: PeerRole | undefined;
  readonly key?: string | null;
  readonly servedBy?: string[];
};

export type Libp2pNetwork = Network & {
  readonly directory: AddressDirectory;
  readonly validatorNames: NameExchange;
  /** Our multiaddrs, announced ones first, with our peer id; empty while stopped. */
  readonly addresses: () => readonly string[];
  /**
   * Adds an address, which is redialled forever. Resolves after the first dial, whether or not it
   * succeeded; see {@link unreachable}.
   * @throws {@link NetworkError} `NETWORK_ADDRESS`
   */
  readonly dial: (address: string) => Promise<void>;
  /** Known peers that are not connected, each with the current reason. */
  readonly unreachable: () => readonly Unreachable[];
  /** All peers that are connected, wanted, or were recently refused, each once. */
  readonly known: () => readonly KnownPeer[];
  /** Score of a peer: 0 for an unknown one; below -400 it is ignored. */
  readonly score: (peer: string) => number;
  readonly usage: PeerBudgets['usage'];
  /** Peers that get our messages on a topic directly. */
  readonly mesh: (topic: Topic) => readonly string[];
};

/**
 * Creates a network, which is not started yet.
 * @throws {@link NetworkError} `NETWORK_ADDRESS`, `NETWORK_LIBRARY_CHANGED`
 */
export async function createLibp2pNetwork(options: Libp2pNetworkOptions): Promise<Libp2pNetwork> {
  const { privateKeySeed, listen = ['/ip4/127.0.0.1/tcp/0'], peers = [], announce = [] } = options;
  assert(privateKeySeed.length === seedBytes, 'a peer id comes from 32 bytes');
  await checkLibrary();
  const { gate = null } = options;
  const log: NetworkLog = options.log ?? (() => undefined);
  const privateKey = await generateKeyPairFromSeed('Ed25519', privateKeySeed);
  const self = peerIdFromPrivateKey(privateKey).toString();
  let running: RunningNetwork | null = null;
  const here = new Set<string>();
  const bans = banList();
  const budgets: PeerBudgets = peerBudgets(() => redial.configured(), bans, log);
  const redial = createRedial(
    () => running?.host ?? null,
    self,
    (peer) => here.has(peer),
    log,
    options.discover ? options.saved : undefined,
    gate !== null,
    budgets.isPreferred,
  );
  const refused: GateDeps['refused'] = (peer, address, reason, role) => {
    log({ kind: 'stranger', peer, reason });
    setup.strangers.add(peer, address, reason, role);
  };
  const setup: Setup = {
    privateKey,
    names: networkNames(options.network),
    bans,
    budgets,
    redial,
    strangers: strangers(),
    discover: options.discover ?? false,
    announce,
    closed: gate ? { gate, network: options.network, refused } : undefined,
    here,
    log,
  };
  for (const address of [...listen, ...announce, ...peers]) readAddress(address);
  for (const address of peers) await redial.add(address);
  // Starts and stops run one after the other, in the order of the calls.
  const { exclusive } = turns();
  let bound: readonly string[] = listen;

  const addresses = (): readonly string[] => {
    if (running === null) return [];
    const advertised = running.host.getMultiaddrs().map((address) => address.toString());
    return announce.length === 0
      ? advertised
      : [...new Set([...advertised, ...listeningOf(running.host)])];
  };
  const start = async (handlers: NetworkHandlers): Promise<void> => {
    assert(running === null, 'a network is started once until it is stopped');
    const answer: NetworkHandlers['answer'] = (protocol, body, from, sent) => {
      if (protocol === 'address') return directory.answer(body, from);
      if (protocol === 'names') return validatorNames.answer(body);
      return handlers.answer(protocol, body, from, sent);
    };
    running = await startAny(setup, [bound, listen], { ...handlers, answer });
    bound = boundAgain(listen, listeningOf(running.host));
    redial.start();
    log({ kind: 'listening', addresses: addresses() });
  };
  const stop = async (): Promise<void> => {
    const was = running;
    running = null;
    await was?.stop();
  };
  const request: Network['request'] = async (peer, protocol, body, signal, bytesMax) => {
    if (running === null) throw new NetworkError({ code: 'NETWORK_STOPPED' });
    return running.asker.ask(peer, protocol, body, signal, bytesMax);
  };
  const directory = addressDirectory({ self, peers: () => [...here], request }, options.network);
  const validatorNames = nameExchange({ peers: () => [...here], request }, options.network);
  return {
    self,
    directory,
    validatorNames,
    start: (handlers) => exclusive('host', () => start(handlers)),
    stop: () => exclusive('host', stop),
    publish: (topic, bytes) => running?.gossip.publish(topic, bytes),
    send: (peer, bytes) => running?.gossip.send(peer, bytes) ?? false,
    peers: () => [...here],
    line: (peer) => {
      const connection = running && connectionTo(running.host, peer);
      return connection && lineOf(connection);
    },
    isGuest: (peer) => {
      if (gate === null) return false;
      if (peer === self)
        return gate.roleOf(self, gate.keys && hex(gate.keys.publicKey)) !== 'member';
      return standingOf(gate, running, peer).role !== 'member';
    },
    isPreferred: budgets.isPreferred,
    request,
    addresses,
    dial: redial.add,
    unreachable: redial.unreachable,
    known: () => knownPeers(setup, running),
    score: (peer) => running?.gossip.score(peer) ?? 0,
    usage: budgets.usage,
    mesh: (topic) => running?.gossip.mesh(topic) ?? [],
  };
}

/** The role and the key of a connected peer. */
function standingOf(
  gate: NetworkGate,
  running: RunningNetwork | null,
  peer: string,
): Pick<KnownPeer, 'role' | 'key'> {
  const connection = running && connectionTo(running.host, peer);
  const key = connection && keyOfConnection(connection);
  return { role: gate.roleOf(peer, key), key };
}

/** What is known about each peer, merged by id. */
function knownPeers(
  { redial, strangers, here, closed }: Setup,
  running: RunningNetwork | null,
): KnownPeer[] {
  const connections = running?.host.getConnections() ?? [];
  const present: Wanted[] = connections.map(({ remotePeer, remoteAddr }) => ({
    id: remotePeer.toString(),
    addresses: [remoteAddr.toString()],
    reason: null,
  }));
  const merged = new Map<string, Wanted>();
  const arrived = present.filter(({ id }) => id !== null && here.has(id));
  for (const one of [...redial.wanted(), ...strangers.all(), ...arrived]) {
    // A dial that is refused does not learn the peer id of its address.
    const refused = strangers.all().find(({ addresses }) => addresses[0] === one.addresses[0]);
    const key = one.id ?? refused?.id ?? one.addresses.join();
    const before = merged.get(key);
    // The port of an inbound connection is not one that the peer listens on, but better than no
    // address.
    if (before !== undefined && arrived.includes(one)) continue;
    const addresses = [...new Set([...(before?.addresses ?? []), ...one.addresses])];
    merged.set(key, { ...one, addresses, reason: before?.reason ?? one.reason });
  }
  return [...merged.values()].map(({ id, addresses, reason, role }) => {
    const connected = id !== null && here.has(id);
    const score = id === null ? 0 : (running?.gossip.score(id) ?? 0);
    const standing = closed && (connected ? standingOf(closed.gate, running, id) : { role });
    return {
      id,
      addresses,
      connected,
      reason: connected ? null : (reason ?? lostReason),
      score,
      ...standing,
    };
  });
}

/** Where to listen after a restart: on the same port as before, because peers know it. */
function boundAgain(listen: readonly string[], addresses: readonly string[]): readonly string[] {
  const port = /\/tcp\/(\d+)/.exec(addresses[0] ?? '')?.[1];
  if (listen.length !== 1 || port === undefined) return listen;
  return listen.map((address) => address.replace(/\/tcp\/0\b/, `/tcp/${port}`));
}

// Starts everything that exists only while the network runs, and stops it in reverse order.

/** The state that persists while the network is stopped. */
export type Setup = HostDeps & {
  readonly privateKey: PrivateKey;
  readonly redial: Redial;
  readonly strangers: RefusedPeers;
  /** Peers of our network that are connected now. */
  readonly here: Set<string>;
  readonly log: NetworkLog;
};

/** A running network. */
export type RunningNetwork = {
  readonly host: Host;
  readonly gossip: Gossip;
  readonly asker: Requester;
  readonly stop: () => Promise<void>;
};

/** Starts on the first of several sets of addresses that works. */
export async function startAny(
  setup: Setup,
  choices: readonly (readonly string[])[],
  handlers: NetworkHandlers,
): Promise<RunningNetwork> {
  let failure: unknown = null;
  for (const addresses of choices) {
    try {
      return await startOn(setup, addresses, handlers);
    } catch (cause) {
      failure = cause;
    }
  }
  const reason = listenReason(failure as Error);
  const addresses = choices.at(-1)!;
  throw new NetworkError({ code: 'NETWORK_LISTEN', addresses, reason }, failure);
}

/** The library lists all attempts with stack traces; the line with the reason is enough. */
function listenReason({ message }: Error): string {
  return /\bE[A-Z]+: [^\n]*/.exec(message)?.[0] ?? message.split('\n')[0]!;
}

async function startOn(
  setup: Setup,
  addresses: readonly string[],
  handlers: NetworkHandlers,
): Promise<RunningNetwork> {
  const { names, bans, budgets, redial, here, log } = setup;
  budgets.review(new Map());
  const { host, discovery, forgetPeers } = await createHost(setup.privateKey, addresses, setup);
  // Before the start, because the first peer may connect during it.
  const endAnswers = await registerAnswers(host, names, handlers.answer, budgets);
  let searches: Searches | null = null;
  const endPeers = followPeers(host, setup, (isAdded) => {
    if (isAdded) searches?.soon();
    handlers.reviewPeers?.();
  });
  try {
    await host.start();
  } catch (cause) {
    endPeers();
    await stopHost(host);
    throw cause;
  }
  let watchdog: Watchdog | null = null;
  const banPeer = (peer: string): void => watchdog?.ban(peer);
  const gossip = startGossip(host.services.pubsub, names, handlers, log, banPeer, budgets);
  const asker = createAsker(host, names);
  const { score, gossips } = gossip;
  const alsoDo = (): void => {
    asker.sweep();
    forgetPeers();
    void (handlers.seatPeers?.() ?? Promise.resolve(new Map())).then(budgets.review);
    // A connected peer can prove its seat late, or get one with a new epoch.
    handlers.reviewPeers?.();
    for (const connection of host.getConnections()) {
      const role = setup.closed?.gate.roleOf(
        connection.remotePeer.toString(),
        keyOfConnection(connection),
      );
      if (role === undefined || isAdmitted(role)) lineOf(connection).check();
      else connection.abort(new Error('it is no longer a member'));
    }
    gossip.fit(here.size);
  };
  const isHere = (peer: string): boolean => here.has(peer);
  const { knows } = redial;
  watchdog = startWatchdog({ host, score, gossips, isHere, knows, bans, log, alsoDo });
  if (discovery !== null)
    searches = startSearches(discovery, host.peerId, (named) => found(host, setup, named));
  const stop = async (): Promise<void> => {
    watchdog.stop();
    searches?.stop();
    endPeers();
    asker.stop();
    endAnswers();
    gossip.stop();
    await redial.stop();
    here.clear();
    await stopHost(host);
  };
  return { host, gossip, asker, stop };
}

/**
 * Maintains the set of connected peers of our network. Returns a function that stops it.
 * @param onChange - Called when a peer was added or removed.
 */
function followPeers(host: Host, setup: Setup, onChange: (isAdded: boolean) => void): () => void {
  const { names, redial, here, log, strangers } = setup;
  const leaving = new Set<NodeJS.Timeout>();
  const refuse = (peer: string, address: string, reason: string): void => {
    mark('W19');
    log({ kind: 'stranger', peer, reason });
    redial.blame(peer, reason);
    strangers.add(peer, address, reason);
    // Waits a moment, so that the other node can learn the reason too.
    const timer = setTimeout(() => {
      leaving.delete(timer);
      void hangUp(host, peer);
    }, strangerMs);
    leaving.add(timer);
  };
  const identified = ({ detail }: CustomEvent<IdentifyResult>): void => {
    const peer = detail.peerId.toString();
    const reason = names.strangerReason(detail.protocols);
    if (reason !== null) {
      refuse(peer, detail.connection.remoteAddr.toString(), reason);
      return;
    }
    if (here.has(peer) || host.getConnections(detail.peerId).length === 0) return;
    here.add(peer);
    lineOf(detail.connection).check();
    redial.welcome(peer);
    strangers.remove(peer);
    if (setup.discover) redial.remember(peer, ownAddresses(detail));
    log({ kind: 'connected', peer });
    onChange(true);
  };
  const gone = ({ detail }: CustomEvent<PeerId>): void => {
    const peer = detail.toString();
    if (here.delete(peer)) {
      log({ kind: 'disconnected', peer });
      onChange(false);
    }
    redial.lost(peer);
  };
  host.addEventListener('peer:identify', identified);
  host.addEventListener('peer:disconnect', gone);
  return () => {
    host.removeEventListener('peer:identify', identified);
    host.removeEventListener('peer:disconnect', gone);
    for (const timer of leaving) clearTimeout(timer);
  };
}

/** Adds a reported peer, with the addresses that may be dialled. */
function found(host: Host, { redial }: Setup, { peer, addresses, from }: ReportedPeer): void {
  const connection = host.getConnections().find((one) => one.remotePeer.toString() === from);
  if (connection !== undefined)
    redial.found(peer, dialable(peer, addresses, connection.remoteAddr));
}

/** The address at which we have reached a peer, and those that it advertises. */
function ownAddresses({ peerId, connection, listenAddrs }: IdentifyResult): readonly Multiaddr[] {
  const { direction, remoteAddr } = connection;
  const reached = direction === 'outbound' ? [remoteAddr] : [];
  return dialable(peerId.toString(), [...reached, ...listenAddrs], remoteAddr);
}

/** @param source - The address of the peer that has reported the addresses. */
function dialable(
  peer: string,
  addresses: readonly Multiaddr[],
  source: Multiaddr,
): readonly Multiaddr[] {
  // A remote peer cannot know our loopback addresses; it could make us connect to local services.
  const isNear = isLoopback(source);
  const targets = addresses
    .filter((address) => isDialable(address) && (isNear || !isLoopback(address)))
    .map((address) => (hasId(address) ? address : address.encapsulate(`/p2p/${peer}`)));
  return targets.filter((target) => target.toString().endsWith(`/p2p/${peer}`));
}

/** Whether it is an IP address with a TCP port and nothing else except a peer id. */
function isDialable(address: Multiaddr): boolean {
  return /^\/ip[46]\/[0-9a-f.:]+\/tcp\/[1-9]\d*(\/p2p\/\w+)?$/i.test(address.toString());
}

function isLoopback(address: Multiaddr): boolean {
  const { name = '', value = '' } = address.getComponents()[0] ?? {};
  return name === 'ip4' ? value.startsWith('127.') : name === 'ip6' && value === '::1';
}

const hasId = (address: Multiaddr): boolean =>
  address.getComponents().some(({ name }) => name === 'p2p');
