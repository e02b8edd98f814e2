/**
 * Chooses which peers to ask for a blob, by past latency and failures, with retries in parallel.
 */

import { mark } from '../../../../protocol/assert.ts';
import { ProtocolError } from '../../../../protocol/errors.ts';
import { backoffMs, wait, withTimeout } from '../../../base/async.ts';
import { awakeMs } from '../../../base/awake.ts';
import type { Network } from '../../../base/interfaces.ts';
import type { PeerStatistics } from './peer-statistics.ts';

/** The result of asking one peer: the data, `absent` if it has none, or `lie` for invalid data. */
export type Attempt<T> = { readonly got: T } | 'absent' | 'lie';

/** The context of a request to one peer. */
export type AttemptContext = {
  /** Aborted when another peer was faster, or nobody waits any more. */
  readonly signal: AbortSignal;
  /** Called for each part of a long response, so that the peer does not count as silent. */
  readonly alive: () => void;
  /**
   * How many times all peers were asked before: timeouts grow with it. For a peer that has timed out on
   * any block of the blob, it is above the round of that request.
   */
  readonly round: number;
};

/** Sends the request to one peer. */
export type AskPeer<T> = (peer: string, asking: AttemptContext) => Promise<Attempt<T>>;

/** The peers that are asked for the blocks of one blob. */
export type BlobPeers = {
  /**
   * Does `work` with one peer after another until one succeeds, in rounds, until the signal is
   * aborted. If a peer does not respond for a while, the next one is asked in parallel.
   */
  readonly seek: <T>(work: AskPeer<T>, signal: AbortSignal) => Promise<T>;
  /** Why the request failed, one reason per peer. */
  readonly reasons: () => readonly string[];
};

export type CrowdOptions = {
  /** Content id of the blob. Peers that never answer requests for it are remembered. */
  readonly blob: string;
  /** Called once for each peer that sent invalid data; it is not asked again. */
  readonly blame: (peer: string) => void;
  /** Statistics about peers from other blobs. */
  readonly standing: PeerStatistics;
  /** Milliseconds without a response after which a second peer is asked; Infinity for never. */
  readonly hedgeMs: number;
  /**
   * Called with how long no responding peer has had the blob. Each wait counts for at most its planned
   * duration, so time in which this machine slept or was busy does not count.
   */
  readonly absent?: (ms: number) => void;
  /** A peer that will soon have the blob. While this returns a connected peer, no other is asked. */
  readonly awaited?: (() => string | null) | undefined;
  /** The bytes of all responses that have arrived from a peer. */
  readonly received?: (peer: string) => number;
};

/** Default for the milliseconds after which a second peer is asked for the same block. */
export const defaultHedgeMs = 400;
/** A peer may take three times its average latency, but at most `hedgeMsMax` milliseconds. */
const hedgeFactor = 3;
const hedgeMsMax = 2_000;
/** Arriving bytes postpone a second request, but only this long after the peer's last valid block. */
const unverifiedMsMax = 10_000;
/** Milliseconds between two requests to a peer that will soon have the blob. */
export const awaitedPollMs = 200;
/** Maximum parallel retries for one blob, which limits the extra traffic. */
const hedgeCountMax = 2;
/** Milliseconds between two rounds in which no peer had it: first and maximum. */
const roundMsMin = 100;
const roundMsMax = 2_000;
/** Peers whose failure reasons are kept. */
const reasonCountMax = 64;
/** Penalties for a timeout or failure, and for invalid data. */
const silenceWeight = 1;
const lieWeight = 4;
/** Penalty at which a peer is asked only after all others. */
const faultAsked = 0.5;
/** How many positions in the caller's order affect the choice, and the weight of each open request. */
const placeCountMax = 4;
const busyWeight = 2;

type Members = {
  readonly peers: () => readonly string[];
  readonly options: CrowdOptions;
  readonly liars: Set<string>;
  readonly busy: Map<string, number>;
  readonly failures: Map<string, number>;
  readonly reasons: Map<string, string>;
  /** The lowest round for each peer that has timed out. Otherwise it would time out on every block. */
  readonly firstRounds: Map<string, number>;
  hedges: number;
};

/** All connected peers, starting with the preferred ones. */
export function peersFrom(
  network: Pick<Network, 'peers'>,
  ...preferred: readonly (string | null)[]
): readonly string[] {
  const all = network.peers();
  return [...new Set([...preferred.flatMap((one) => all.filter((peer) => peer === one)), ...all])];
}

/** @param peers - The connected peers, best first. */
export function peerSelector(peers: () => readonly string[], options: CrowdOptions): BlobPeers {
  const members: Members = {
    peers,
    options,
    liars: new Set(),
    busy: new Map(),
    failures: new Map(),
    reasons: new Map(),
    firstRounds: new Map(),
    hedges: 0,
  };
  const seek: BlobPeers['seek'] = async (work, signal) => {
    const search: Search = { signal, round: 0, soughtMs: 0, aloneMs: 0, failedMs: new Map() };
    for (;;) {
      const found = await askAll(members, work, search);
      if (found !== null) return found.got;
      if (awaitedPeer(members) !== null) {
        await wait(awaitedPollMs, signal);
        continue;
      }
      mark('W32');
      search.round += 1;
      const pauseMs = backoffMs(search.round, roundMsMin, roundMsMax);
      await wait(pauseMs, signal);
      search.soughtMs += pauseMs;
    }
  };
  return { seek, reasons: () => [...members.reasons.values()] };
}

function awaitedPeer({ peers, options, liars }: Members): string | null {
  const peer = options.awaited?.() ?? null;
  return peer !== null && !liars.has(peer) && peers().includes(peer) ? peer : null;
}

/** The best peer that has not been tried; null if there is none. */
function choose(members: Members, tried: ReadonlySet<string>): string | null {
  const { peers, options, liars, busy, failures } = members;
  const awaited = awaitedPeer(members);
  if (awaited !== null) return tried.has(awaited) ? null : awaited;
  const now = awakeMs();
  let best: string | null = null;
  let bestWeight = Infinity;
  for (const [index, peer] of peers().entries()) {
    if (liars.has(peer) || tried.has(peer)) continue;
    const requests = busy.get(peer) ?? 0;
    const fault = options.standing.fault(peer, now);
    // Peers with failures come last, however busy the others are. An unknown peer gets one request
    // at a time while there are others.
    const weight =
      (failures.get(peer) ?? 0) * 1_000 +
      (fault >= faultAsked ? 500 * fault : 0) +
      (requests > 0 && !options.standing.isProven(peer) ? 100 : 0) +
      requests * busyWeight +
      Math.min(index, placeCountMax);
    if (weight < bestWeight) [best, bestWeight] = [peer, weight];
  }
  return best;
}

function failed(members: Members, peer: string, reason: string): void {
  const { failures, reasons } = members;
  failures.set(peer, (failures.get(peer) ?? 0) + 1);
  if (reasons.size < reasonCountMax || reasons.has(peer)) reasons.set(peer, reason);
}

/** A request to one peer. */
type Asked<T> = {
  readonly peer: string;
  /** When it was sent, and when the peer last sent something. */
  readonly askedMs: number;
  aliveMs: number;
  /** The peer's count of response bytes at that time. */
  receivedBytes: number;
  /** When a timeout was last counted; 0 for never. */
  silentMs: number;
  /** Resolves to the request and its result. Does not reject if the peer fails. */
  done: Promise<{ readonly asked: Asked<T>; readonly found: Outcome<T> }>;
};

/** The data; `absent` if the peer does not have it; `failed` if it did not answer. */
type Outcome<T> = { readonly got: T } | 'absent' | 'failed';

/** The search for one block. Its times are milliseconds spent on the search. */
type Search = {
  readonly signal: AbortSignal;
  round: number;
  soughtMs: number;
  /** The last time that no responding peer was connected, and when each peer last failed. */
  aloneMs: number;
  readonly failedMs: Map<string, number>;
};

/** One round: asks peers until one succeeds. Null if none did. */
async function askAll<T>(
  members: Members,
  work: AskPeer<T>,
  search: Search,
): Promise<{ readonly got: T } | null> {
  const { signal, round } = search;
  const over = new AbortController();
  const either = AbortSignal.any([signal, over.signal]);
  const tried = new Set<string>();
  const running = new Set<Asked<T>>();
  const isRunning = (peer: string): boolean => [...running].some((one) => one.peer === peer);
  let hedges = 0;
  const askNext = (): boolean => {
    const peer = choose(members, tried);
    if (peer === null) return false;
    tried.add(peer);
    running.add(ask(members, peer, work, { signal: either, round }));
    return true;
  };
  try {
    for (;;) {
      signal.throwIfAborted();
      reportAbsent(members, search, (peer) => tried.has(peer) && !isRunning(peer));
      if (running.size === 0 && !askNext()) return null;
      const ms = silenceLeftMs(members, running);
      const sinceMs = awakeMs();
      const first = await firstOf(running, ms);
      search.soughtMs += Math.min(awakeMs() - sinceMs, Math.max(0, ms), hedgeMsMax);
      if (first !== null) {
        running.delete(first.asked);
        if (typeof first.found === 'object') return first.found;
        if (first.found === 'failed') search.failedMs.set(first.asked.peer, search.soughtMs);
        continue;
      }
      for (const asked of running) noteArrivals(members, asked);
      if (silenceLeftMs(members, running) > 0) continue;
      for (const asked of running) silent(members, asked);
      if ([...running].every((asked) => isOverdue(members, asked))) {
        // A peer that sends very slowly must not keep the others from being asked again.
        if (!askNext()) for (const peer of tried) if (!isRunning(peer)) tried.delete(peer);
        continue;
      }
      if (members.hedges >= hedgeCountMax || !askNext()) continue;
      mark('W36');
      hedges += 1;
      members.hedges += 1;
    }
  } finally {
    members.hedges -= hedges;
    over.abort(new Error('another peer provided it'));
  }
}

/**
 * Reports how long no peer has had the blob, after all responding peers have answered in this
 * round.
 * @see spec/protocol/network.md W46, W47
 */
function reportAbsent(
  { peers, options, liars }: Members,
  search: Search,
  isHeard: (peer: string) => boolean,
): void {
  const { standing: known, blob, absent } = options;
  const answering = peers().filter((peer) => !known.isMute(peer, blob));
  if (answering.length === 0) search.aloneMs = search.soughtMs;
  if (!answering.every((peer) => liars.has(peer) || isHeard(peer))) return;
  let sinceMs = search.aloneMs;
  for (const [peer, ms] of search.failedMs)
    if (!known.isMute(peer, blob)) sinceMs = Math.max(sinceMs, ms);
  absent?.(search.soughtMs - sinceMs);
}

/** Milliseconds until all open requests have timed out. */
function silenceLeftMs<T>({ options }: Members, running: ReadonlySet<Asked<T>>): number {
  const now = awakeMs();
  const left = [...running].map(({ peer, aliveMs, silentMs }) => {
    const averageMs = hedgeFactor * (options.standing.typicalMs(peer) ?? 0);
    const timeoutMs = Math.max(options.hedgeMs, Math.min(averageMs, hedgeMsMax));
    // After a timeout was counted, the same time must pass before the next check.
    return Math.max(aliveMs, silentMs) + timeoutMs - now;
  });
  return Math.max(...left);
}

function isOverdue<T>({ options }: Members, { peer, askedMs }: Asked<T>): boolean {
  const verifiedMs = Math.max(askedMs, options.standing.succeededMs(peer));
  return awakeMs() - verifiedMs >= unverifiedMsMax;
}

function noteArrivals<T>(members: Members, asked: Asked<T>): void {
  const bytes = members.options.received?.(asked.peer) ?? 0;
  if (bytes > asked.receivedBytes && !isOverdue(members, asked)) asked.aliveMs = awakeMs();
  asked.receivedBytes = bytes;
}

/** Counts a timeout, once per request. */
function silent<T>({ options }: Members, asked: Asked<T>): void {
  const now = awakeMs();
  if (asked.silentMs === 0) options.standing.failed(asked.peer, silenceWeight, now);
  asked.silentMs = now;
}

/** The first request that ends; null after `ms`. */
function firstOf<T>(
  running: ReadonlySet<Asked<T>>,
  ms: number,
): Promise<Awaited<Asked<T>['done']> | null> {
  const first = Promise.race([...running].map(({ done }) => done));
  return ms === Infinity ? first : withTimeout(first, Math.max(1, ms), () => null);
}

/** Sends a request to one peer, and records its result. */
function ask<T>(
  members: Members,
  peer: string,
  work: AskPeer<T>,
  { signal, round: searchRound }: Omit<AttemptContext, 'alive'>,
): Asked<T> {
  const { busy, firstRounds, options } = members;
  const roundFrom = (least: number): number => Math.max(least, firstRounds.get(peer) ?? 0);
  const round = roundFrom(searchRound);
  const now = awakeMs();
  const receivedBytes = options.received?.(peer) ?? 0;
  const asked = { peer, askedMs: now, aliveMs: now, receivedBytes, silentMs: 0 } as Asked<T>;
  const alive = (): void => {
    asked.aliveMs = awakeMs();
  };
  const attempt = async (): Promise<Outcome<T>> => {
    busy.set(peer, (busy.get(peer) ?? 0) + 1);
    try {
      return judge(members, asked, await work(peer, { signal, alive, round }));
    } catch (error) {
      // Aborted because another peer was faster, or nobody waits any more: not the peer's fault.
      if (signal.aborted) return 'failed';
      if (!(error instanceof ProtocolError)) throw error;
      failed(members, peer, error.message);
      silent(members, asked);
      // The peer answered, but with a blob that is too long.
      if (error.code === 'NETWORK_BLOB_TOO_LONG') return 'absent';
      if (error.code === 'NETWORK_TIMEOUT') firstRounds.set(peer, roundFrom(round + 1));
      options.standing.missed(peer, options.blob, awakeMs());
      return 'failed';
    } finally {
      busy.set(peer, busy.get(peer)! - 1);
    }
  };
  asked.done = attempt().then((found) => ({ asked, found }));
  // Rejections are handled by the round; if another peer was faster, nobody waits for this one.
  asked.done.catch(() => undefined);
  return asked;
}

function judge<T>(members: Members, { peer, askedMs }: Asked<T>, attempt: Attempt<T>): Outcome<T> {
  const { options, liars } = members;
  const now = awakeMs();
  if (attempt === 'absent') {
    failed(members, peer, `${peer} does not have it`);
    return 'absent';
  }
  if (attempt === 'lie') {
    mark('W31');
    failed(members, peer, `${peer} sent the wrong bytes`);
    options.standing.failed(peer, lieWeight, now);
    if (!liars.has(peer)) options.blame(peer);
    liars.add(peer);
    return 'absent';
  }
  options.standing.succeeded(peer, now - askedMs, now);
  options.standing.served(peer, options.blob);
  return attempt;
}
