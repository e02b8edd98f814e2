/** Chooses the peers from which a lane fetches its program and its items. */
import { hex } from '../../../../protocol/bytes.ts';
import { itemCount } from '../../../../protocol/job/job.ts';
import { type Cid, cidCodec, rawCodec } from '../../../../protocol/merkle/cid.ts';
import { itemBytesMax } from '../../../../protocol/params.ts';
import type { Duty } from '../../../../protocol/replica/effect.ts';
import { limit, wait } from '../../../base/async.ts';
import type { Network } from '../../../base/interfaces.ts';
import { fetchBatch } from '../../network/fetch/blob-batch.ts';
import { fetchBlob } from '../../network/fetch/blob-fetch.ts';
import { awaitedPollMs, peersFrom } from '../../network/fetch/peer-choice.ts';
import type { PeerSeats } from '../../network/peers/seat-peers.ts';
import type { Blobs } from '../../storage/blobs/blobs.ts';
import { type LanePartners, lanePartners } from './partners.ts';
import type { SupplyDeps } from './supply.ts';

/** Maximum retries of a batch fetch per lane after peers have failed. */
const batchRetryCountMax = 2;
/** Milliseconds that a peer may take to prove that it is a partner. */
const introductionMs = 2_000;
/** For fewer single-block items, the detour through a partner costs more time than it saves. */
const sharedItemCountMin = 4;
const prefetchCountMax = 3;

export type FetchDeps = {
  readonly network: Network;
  readonly blobs: Blobs;
  readonly peerSeats: PeerSeats;
  readonly ownKey: Uint8Array | undefined;
  /** The peer that first announced the job. */
  readonly origin: string | null;
};

export function laneFetches(
  { network, blobs: store, peerSeats, ownKey, origin }: FetchDeps,
  { signed: { job }, lanes, partners: keys = [] }: Duty,
): Required<Pick<SupplyDeps, 'fetch' | 'fetchAll' | 'prefetch'>> {
  const items = Math.ceil(itemCount(job) / lanes);
  const laneMs = job.slowItemMs * items;
  const unfit = new Set<string>();
  let retries = 0;

  const findPartners = async (): Promise<LanePartners | null> => {
    if (origin === null || ownKey === undefined || !network.line?.(origin)?.isDistant())
      return null;
    const seats = keys.map((publicKey) => ({ publicKey }));
    const partners = await peerSeats(seats, introductionMs);
    return lanePartners({ network, origin, ownKey, partners, itemMs: job.slowItemMs, laneMs });
  };
  let found: Promise<LanePartners | null> | undefined;
  const partnersOnce = (): Promise<LanePartners | null> => (found ??= findPartners());

  const batch = (cids: readonly Cid[], peers: readonly string[], signal: AbortSignal) =>
    fetchBatch({ network, store, cids, unfit, signal, peers, extraMs: laneMs });
  const missing = (cids: readonly Cid[]): readonly Cid[] =>
    cids.filter((cid) => store.storedBytes(cid) === null);

  /** Fetches our share from the origin, and then the share of each partner. */
  const batchShares = async (partners: LanePartners, cids: readonly Cid[], signal: AbortSignal) => {
    const shares = Map.groupBy(cids, partners.sourceOf);
    const own = shares.get(origin!) ?? [];
    shares.delete(origin!);
    await batch(own, [origin!], signal);
    // Items that are too large for a batch would never arrive.
    if (missing(own).length > 0) return;
    for (const [partner, share] of shares) {
      const isAwaited = partners.waitFor(partner);
      const late = new AbortController();
      const either = AbortSignal.any([signal, late.signal]);
      const timer = setInterval(() => isAwaited() || late.abort(), awaitedPollMs);
      try {
        while (isAwaited() && !unfit.has(partner)) {
          await batch(missing(share), [partner], either);
          if (missing(share).length === 0) break;
          await wait(awaitedPollMs, either);
        }
      } catch (error) {
        if (!late.signal.aborted) throw error;
      } finally {
        clearInterval(timer);
      }
    }
  };

  const prefetches = limit(prefetchCountMax);
  const prefetching = new Set<string>();
  /** Fetches our share early, so that neither the line nor a partner waits for our computation. */
  const prefetch = async (cids: readonly Cid[], signal: AbortSignal): Promise<void> => {
    const partners = await partnersOnce();
    if (partners === null) return;
    const peers = (): readonly string[] => peersFrom(network, origin);
    const limits = { bytesMax: itemBytesMax, absentMsMax: 0, signal };
    for (const cid of missing(cids)) {
      if (prefetching.has(hex(cid)) || partners.sourceOf(cid) !== origin) continue;
      prefetching.add(hex(cid));
      // After a failure, the item is fetched when its subtask needs it.
      prefetches(signal, () => fetchBlob({ network, store, cid, peers, ...limits })).then(
        () => prefetching.delete(hex(cid)),
        () => undefined,
      );
    }
  };
  return {
    prefetch: (cids, signal) => void prefetch(cids, signal),
    fetch: async (cid, bytesMax, signal, absentMsMax, isItem = false) => {
      const isShared = isItem && (items >= sharedItemCountMin || cidCodec(cid as Cid) !== rawCodec);
      const partners = isShared ? await partnersOnce() : null;
      const source = partners?.sourceOf(cid) ?? origin;
      const isAwaited = partners?.waitFor(source!);
      const peers = (): readonly string[] => peersFrom(network, source, origin);
      const awaited = (): string | null => (isAwaited?.() ? source : null);
      return fetchBlob({ network, store, cid, bytesMax, signal, absentMsMax, peers, awaited });
    },
    fetchAll: async (cids, signal, isRetry) => {
      if (isRetry && unfit.size > 0 && retries++ < batchRetryCountMax) unfit.clear();
      const partners = isRetry ? null : await partnersOnce();
      if (partners !== null) await batchShares(partners, cids, signal);
      return batch(partners === null ? cids : missing(cids), peersFrom(network, origin), signal);
    },
  };
}
