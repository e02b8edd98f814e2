/** Monitors connections: restores gossip streams that died, and bans peers with a low score. */
import type { Connection, Libp2p } from '@libp2p/interface';
import { mark } from '../../../../protocol/assert.ts';
import { awakeTimeout } from '../../../base/awake.ts';
import { type NetworkLog, watchGraceMs, watchMissCountMax, watchMs } from '../limits.ts';
import type { BanList } from '../peers/expiring-peer-list.ts';
import { scoreThresholds } from './gossip.ts';

export type WatchdogDeps = {
  readonly host: Libp2p;
  readonly score: (peer: string) => number;
  /** Whether the gossip library considers its streams with a peer open in both directions. */
  readonly gossips: (peer: string) => boolean;
  /** Whether a peer was identified as one of our network; only such peers get requests. */
  readonly isHere: (peer: string) => boolean;
  /** Whether a peer is a configured one. */
  readonly knows: (peer: string) => boolean;
  readonly bans: BanList;
  readonly log: NetworkLog;
  /** Called at each check, for other periodic work. */
  readonly alsoDo: () => void;
};

/**
 * Checks every connection once a second until it is stopped.
 *
 * If a gossip stream was reset while its connection is alive, the library does not open it again:
 * the peer seems connected but gets nothing. Also, a peer that was too busy to identify itself is
 * not asked again. Closing the connection solves both, because it is redialled at once.
 */
export function startWatchdog(deps: WatchdogDeps): Watchdog {
  const misses = new Map<string, number>();
  let lookedMs = performance.now();
  const timer = setInterval(() => {
    const isLate = performance.now() - lookedMs > 1.5 * watchMs;
    lookedMs = performance.now();
    look(deps, misses, isLate);
  }, watchMs);
  return { ban: (peer) => ban(deps, peer), stop: () => clearInterval(timer) };
}

export type Watchdog = {
  /**
   * Bans a peer immediately, unless it is configured. Configured peers stay connected, but are ignored
   * until their score recovers.
   */
  readonly ban: (peer: string) => void;
  readonly stop: () => void;
};

function ban({ host, knows, bans, score, log }: WatchdogDeps, peer: string): void {
  if (knows(peer) || bans.has(peer)) return;
  mark('W25');
  bans.add(peer);
  log({ kind: 'banned', peer, score: score(peer) });
  // Aborts, so that data that was already sent is not read any more.
  const reason = new Error('it sent invalid messages');
  for (const connection of host.getConnections())
    if (connection.remotePeer.toString() === peer) connection.abort(reason);
}

/**
 * @param isLate - Whether this process was too busy to check on time, in which case peers may only
 *   appear to be silent.
 */
function look(deps: WatchdogDeps, misses: Map<string, number>, isLate: boolean): void {
  const { host, bans, log } = deps;
  const peers = new Set<string>();
  for (const id of host.getPeers()) {
    const peer = id.toString();
    peers.add(peer);
    if (deps.score(peer) < scoreThresholds.graylistThreshold) ban(deps, peer);
    if (bans.has(peer)) continue;
    const alive = deps.isHere(peer) && deps.gossips(peer) && flows(host.getConnections(id));
    const isFine = alive || isLate || isYoung(host.getConnections(id));
    const missCount = isFine ? 0 : (misses.get(peer) ?? 0) + 1;
    misses.set(peer, missCount);
    if (missCount < watchMissCountMax) continue;
    mark('W24');
    misses.delete(peer);
    log({ kind: 'zombie', peer });
    void hangUp(host, peer);
  }
  for (const peer of misses.keys()) if (!peers.has(peer)) misses.delete(peer);
  deps.alsoDo();
}

/** Closes all connections to a peer; aborts them if it does not cooperate. */
export async function hangUp(host: Libp2p, peer: string): Promise<void> {
  const connections = host
    .getConnections()
    .filter(({ remotePeer }) => remotePeer.toString() === peer);
  await Promise.all(
    connections.map((connection) =>
      connection
        .close({ signal: awakeTimeout(1_000) })
        .catch((cause: Error) => connection.abort(cause)),
    ),
  );
}

function isYoung(connections: readonly Connection[]): boolean {
  return connections.some(({ timeline }) => Date.now() - timeline.open < watchGraceMs);
}

/**
 * Whether gossip streams are open in both directions; the library does not notice every closed one.
 */
function flows(connections: readonly Connection[]): boolean {
  const streams = connections
    .flatMap((connection) => connection.streams)
    .filter(({ protocol, status }) => protocol.startsWith('/meshsub/') && status === 'open');
  const has = (word: 'inbound' | 'outbound'): boolean =>
    streams.some(({ direction }) => direction === word);
  return has('inbound') && has('outbound');
}
