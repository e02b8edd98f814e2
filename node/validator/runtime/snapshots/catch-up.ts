/**
 * Downloads a snapshot when the node is too far behind to apply all blocks.
 *
 * The format and its checks are in `protocol/snapshot/`. This folder moves the bytes:
 *
 * 1. When the replica asks for final blocks, this file asks peers for a manifest that is far ahead.
 *    `ancestry.ts` checks that it continues our chain, both before and after the download.
 * 2. `assemble.ts` requests the pieces, `peers.ts` chooses a peer for each, and `staging.ts` stores them.
 *    The node keeps running and its chain is untouched, so a download can be abandoned or resumed.
 * 3. The host restarts the node, and `install.ts` replaces the stored chain before anything reads it.
 *
 * `serve.ts` answers the requests of other nodes, and `file.ts` exports and imports snapshots.
 */

import { sameBytes } from '../../../../protocol/bytes.ts';
import type { LedgerRules } from '../../../../protocol/ledger/chain.ts';
import { type Header, headerHash } from '../../../../protocol/ledger/header.ts';
import type { Trust } from '../../../../protocol/receipt/trust/trust.ts';
import { checkManifest, type ProvedManifest } from '../../../../protocol/snapshot/manifest.ts';
import { poll, withTimeout } from '../../../base/async.ts';
import type { Store } from '../../../base/interfaces.ts';
import { readFinalHeight } from '../../storage/chain/recovery.ts';
import { acceptAncestry, ancestryOf, askAncestry } from './ancestry.ts';
import { type AssembledSnapshot, assemble, downloadManifest } from './assemble.ts';
import { SnapshotError, unavailableSnapshot } from './error.ts';
import {
  askedPeerCountMax,
  askPeer,
  directPeers,
  havePruned,
  peerSource,
  type SnapshotNetwork,
} from './peers.ts';
import { clearStaging, stageComplete, stagedSource, stageRecord, targetKey } from './staging.ts';

/**
 * A snapshot leaves a gap in the node's history. So a node takes one only if it lacks more blocks than it
 * has, within these bounds, or if it has had no block for `stuckMs` and its peers no longer keep the next.
 */
const behindCount = { min: 256, max: 100_000, stuck: 32 };
const stuckMs = 30_000;
/** The pause between two searches. During a download, also between two requests for blocks. */
const pauseMs = 10_000;
/** How long a search may delay the request for blocks that started it. */
const searchWaitMs = 300;
const manifestMsMax = 30_000;
/** A peer must not drag a download out. The limit doubles whenever it is reached, for slow links. */
const firstDownloadMsMax = 15 * 60_000;

export type SnapshotEvent =
  | { readonly kind: 'downloading'; readonly manifest: ProvedManifest; readonly isResumed: boolean }
  | { readonly kind: 'refused'; readonly peer: string; readonly reason: string }
  | { readonly kind: 'forked'; readonly peer: string; readonly reason: SnapshotError }
  | { readonly kind: 'failed'; readonly reason: unknown }
  /** The host must now restart the node. */
  | {
      readonly kind: 'complete';
      readonly snapshot: AssembledSnapshot;
      readonly warning: string | null;
    };

/** What a host provides if its node may start from a snapshot. */
export type SnapshotHost = {
  readonly trust: () => Promise<Trust>;
  readonly report: (event: SnapshotEvent) => void;
  /** Hands over the snapshot of the last `complete` event, once. */
  readonly takeDownloaded: () => AssembledSnapshot | null;
};

export type SnapshotProgress = { readonly height: number; readonly percent: number };

export type SnapshotCatchUp = {
  /** Searches once the first peer has connected, seconds before the replica notices that it is behind. */
  readonly start: (final: () => Header) => Promise<void>;
  /** Call before each request for the final blocks above a header. Resolves when it should be sent. */
  readonly beforeReplay: (final: Header) => Promise<void>;
  /** While true, no blocks may be requested: the snapshot is being checked against our final block. */
  readonly isFinishing: () => boolean;
  /** Call with each new final header. */
  readonly follow: (final: Header) => void;
  readonly progress: () => SnapshotProgress | null;
  readonly stop: () => Promise<void>;
};

type CatchUpDeps = {
  readonly store: Store;
  readonly rules: LedgerRules;
  readonly network: SnapshotNetwork;
};

export function snapshotCatchUp(
  deps: CatchUpDeps,
  host: SnapshotHost,
  now: () => number = () => performance.now(),
): SnapshotCatchUp {
  const { store, rules, network } = deps;
  const stopping = new AbortController();
  const { signal } = stopping;
  let progress: SnapshotProgress | null = null;
  let attempt = Promise.resolve();
  let nextSearchMs = 0;
  let waiting = { height: -1, sinceMs: 0 };
  // A snapshot that could not be completed is not asked for by name again.
  let mayResume = true;
  let isFinishing = false;
  let downloadMsMax = firstDownloadMsMax;
  let abandon = new AbortController();

  const download = async (final: Header): Promise<void> => {
    const target = await store.get('snapshot', targetKey);
    const { min, max, stuck } = behindCount;
    const far = target === null ? Math.max(min, Math.min(final.height, max)) : min;
    const isStuck =
      now() - waiting.sinceMs >= stuckMs && (await havePruned(network, final.height + 1, signal));
    const height = final.height + (isStuck ? stuck : far);
    const preferred = mayResume ? target : null;
    const offer = await findManifest(deps, host, { final, height, preferred, signal });
    if (offer === null) {
      // A node that has caught up block by block no longer needs the pieces.
      if (target !== null && Date.now() - final.timeMs < stuckMs) await clearStaging(store);
      return;
    }
    const { manifest, peer } = offer;
    const note = (share: number): void => {
      progress = { height: manifest.header.height, percent: Math.floor(100 * share) };
    };
    note(0);
    mayResume = false;
    await stageRecord(store, targetKey, headerHash(manifest.header));
    host.report({ kind: 'downloading', manifest, isResumed: target !== null });
    const lied = (liar: string): void =>
      host.report({ kind: 'refused', peer: liar, reason: 'it sent an invalid piece' });
    abandon = new AbortController();
    const timer = setTimeout(() => {
      downloadMsMax *= 2;
      abandon.abort(unavailableSnapshot('the download took too long'));
    }, downloadMsMax);
    const remote = peerSource(network, { signal: AbortSignal.any([signal, abandon.signal]), lied });
    const snapshot = await assemble(manifest, rules, stagedSource(store, remote), note).finally(
      () => clearTimeout(timer),
    );
    isFinishing = true;
    const { finalHeight, warning } = await checkAncestry(deps, manifest, peer, signal, snapshot);
    await stageComplete(store, manifest.bytes, finalHeight);
    stopping.abort();
    host.report({ kind: 'complete', snapshot, warning });
  };

  const beforeReplay = async (final: Header): Promise<void> => {
    const hasPeers = directPeers(network).length > 0;
    if (waiting.height !== final.height || !hasPeers)
      waiting = { height: final.height, sinceMs: now() };
    if (now() >= nextSearchMs && hasPeers && !signal.aborted) {
      nextSearchMs = Infinity;
      attempt = download(final)
        .catch((reason: unknown) => {
          progress = null;
          isFinishing = false;
          if (!signal.aborted) host.report({ kind: 'failed', reason });
        })
        .finally(() => (nextSearchMs = now() + pauseMs));
      await withTimeout(attempt, searchWaitMs, () => undefined);
    }
    // Blocks are still applied, but slowly, in case the download never ends.
    if (progress !== null) await withTimeout(attempt, pauseMs, () => undefined);
  };
  return {
    beforeReplay,
    isFinishing: () => isFinishing,
    start: async (final) => {
      const isOver = (): true | undefined =>
        signal.aborted || directPeers(network).length > 0 || undefined;
      await poll(isOver, { intervalMs: 50, timeoutMs: pauseMs });
      await beforeReplay(final());
    },
    follow: ({ height }) => {
      if (progress !== null && height >= progress.height)
        abandon.abort(unavailableSnapshot('the node has reached its height block by block'));
    },
    progress: () => progress,
    stop: () => {
      stopping.abort();
      return attempt;
    },
  };
}

type ManifestSearch = {
  readonly final: Header;
  readonly height: number;
  readonly preferred: Uint8Array | null;
  readonly signal: AbortSignal;
};

/** Asks one peer after another for a proved manifest of at least a given height. */
async function findManifest(
  deps: CatchUpDeps,
  host: SnapshotHost,
  { final, height, preferred, signal }: ManifestSearch,
): Promise<{ readonly manifest: ProvedManifest; readonly peer: string } | null> {
  const { network, rules } = deps;
  for (const peer of directPeers(network).slice(0, askedPeerCountMax)) {
    const bytes = await downloadManifest(
      askPeer(network, peer, signal, manifestMsMax),
      height,
      preferred,
    );
    if (bytes === null) continue;
    const manifest = checkSuccessor(bytes, rules, await host.trust(), final);
    if (typeof manifest === 'string') host.report({ kind: 'refused', peer, reason: manifest });
    if (typeof manifest === 'string' || manifest.header.height < height) continue;
    try {
      await checkAncestry(deps, manifest, peer, signal);
      return { manifest, peer };
    } catch (reason) {
      if (!(reason instanceof SnapshotError)) throw reason;
      if (reason.code === 'SNAPSHOT_OTHER_CHAIN') host.report({ kind: 'forked', peer, reason });
      else host.report({ kind: 'refused', peer, reason: reason.message });
    }
  }
  return null;
}

/**
 * Checks a manifest against the stored final block, starting with the peer that offered it.
 * @throws SnapshotError
 */
async function checkAncestry(
  deps: CatchUpDeps,
  manifest: ProvedManifest,
  first: string,
  signal: AbortSignal,
  downloaded?: AssembledSnapshot,
): Promise<{ readonly finalHeight: number; readonly warning: string | null }> {
  const { network, store } = deps;
  const finalHeight = await readFinalHeight(store);
  if (finalHeight === 0) return { finalHeight, warning: null };
  if (finalHeight >= manifest.header.height)
    throw unavailableSnapshot('the node has reached its height block by block');
  let ancestry = downloaded ? await ancestryOf(downloaded, store, finalHeight) : 'unknown';
  for (const peer of new Set([first, ...directPeers(network).slice(0, askedPeerCountMax)])) {
    if (ancestry !== 'unknown') break;
    const ask = askPeer(network, peer, signal, manifestMsMax);
    ancestry = await askAncestry(ask, deps, finalHeight, manifest.header);
  }
  // As long as peers have our next block, applying blocks is the safe way to catch up.
  if (ancestry === 'unknown' && !(await havePruned(network, finalHeight + 1, signal)))
    throw unavailableSnapshot(`no peer has linked it to this node's final block ${finalHeight}`);
  return { finalHeight, warning: acceptAncestry(ancestry, manifest, finalHeight, 'peer') };
}

/** Checks a manifest. If it is ahead of our final header, its signers must succeed the seats of ours. */
export function checkSuccessor(
  bytes: Uint8Array,
  rules: LedgerRules,
  trust: Trust,
  final: Header,
): ProvedManifest | string {
  const manifest = checkManifest(bytes, rules, trust, Date.now());
  if (typeof manifest === 'string' || manifest.header.height <= final.height) return manifest;
  // A receipt may be old, but a chain that former validators have signed may be made up.
  if (manifest.signers.lastEpoch !== null)
    return 'according to the trust file, the validators have changed since it was signed';
  return manifest.sets.some(({ digest }) => sameBytes(digest, final.seatSetHash))
    ? manifest
    : 'its signers do not succeed the validators of the chain that this node has';
}
