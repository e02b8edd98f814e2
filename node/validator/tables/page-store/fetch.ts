/** Fetches table pages from their holders, as deltas where possible. */
import { recent } from '../../../../protocol/lru.ts';
import { awakeMs } from '../../../base/awake.ts';
import { NetworkError } from '../../network/error.ts';
import type { AskedHolder, AskingLimits, HolderAsker } from '../ask-holders.ts';
import {
  encodeDeltaRequest,
  encodePageRequest,
  type PageBases,
  readDeltaAnswer,
  readPageAnswer,
} from './requests.ts';

/** Milliseconds for which a peer that refused to send deltas is only asked for whole pages. */
const wholePagesMs = 60_000;
const peerCountMax = 1_024;

export type PageFetch = AskingLimits & {
  readonly table: Uint8Array;
  /** At most as many pages as fit in one request. */
  readonly cids: readonly Uint8Array[];
  readonly bases?: PageBases;
};

/** Returns the verified pages, with null for each that no peer provided. @throws the signal's reason */
export type PageFetcher = (fetch: PageFetch) => Promise<readonly (Uint8Array | null)[]>;

export function pageFetcher(askHolders: HolderAsker): PageFetcher {
  const deltasFromMs = recent<number>(peerCountMax);

  /** Asks for deltas where possible. Older peers refuse that, and are then asked for whole pages. */
  const requestPages = async (
    send: (body: Uint8Array) => Promise<Uint8Array>,
    { peer, signal }: AskedHolder,
    { table, cids, bases }: Required<Pick<PageFetch, 'table' | 'cids' | 'bases'>>,
  ): Promise<readonly (Uint8Array | null)[] | null> => {
    if (bases.some((base) => base !== null) && awakeMs() >= (deltasFromMs.get(peer) ?? 0)) {
      try {
        return readDeltaAnswer(cids, bases, await send(encodeDeltaRequest(table, cids, bases)));
      } catch (error) {
        if (signal.aborted || (error instanceof NetworkError && error.code === 'NETWORK_TIMEOUT'))
          return null;
      }
      deltasFromMs.set(peer, awakeMs() + wholePagesMs);
    }
    return readPageAnswer(cids, await send(encodePageRequest('pages', table, cids)));
  };

  return async ({ table, cids, bases, ...limits }) => {
    const pages: (Uint8Array | null)[] = cids.map(() => null);
    await askHolders({
      ...limits,
      size: cids.length,
      isDone: () => !pages.includes(null),
      ask: async (send, asked) => {
        const indexes = [...pages.keys()].filter((at) => pages[at] === null);
        const found = await requestPages(send, asked, {
          table,
          cids: indexes.map((at) => cids[at]!),
          bases: indexes.map((at) => bases?.[at] ?? null),
        });
        if (found === null) return null;
        for (const [at, bytes] of found.entries()) pages[indexes[at]!] ??= bytes;
        return found.some((bytes) => bytes !== null) ? indexes.length : 0;
      },
    });
    return pages;
  };
}
