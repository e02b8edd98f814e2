/** Fetches table pages from their holders, as deltas where possible. */
import type { AskingLimits, HolderAsker } from '../ask-holders.ts';
import {
  encodeDeltaRequest,
  encodePageRequest,
  type PageBases,
  readDeltaAnswer,
  readPageAnswer,
} from './requests.ts';

export type PageFetch = AskingLimits & {
  readonly table: Uint8Array;
  /** At most as many pages as fit in one request. */
  readonly cids: readonly Uint8Array[];
  readonly bases?: PageBases;
};

/** Returns the verified pages, with null for each that no peer provided. @throws the signal's reason */
export type PageFetcher = (fetch: PageFetch) => Promise<readonly (Uint8Array | null)[]>;

export function pageFetcher(askHolders: HolderAsker): PageFetcher {
  return async ({ table, cids, bases, ...limits }) => {
    const pages: (Uint8Array | null)[] = cids.map(() => null);
    await askHolders({
      ...limits,
      size: cids.length,
      isDone: () => !pages.includes(null),
      ask: async (send) => {
        const indexes = [...pages.keys()].filter((at) => pages[at] === null);
        const wanted = indexes.map((at) => cids[at]!);
        const known = indexes.map((at) => bases?.[at] ?? null);
        const found = known.some((base) => base !== null)
          ? readDeltaAnswer(wanted, known, await send(encodeDeltaRequest(table, wanted, known)))
          : readPageAnswer(wanted, await send(encodePageRequest('pages', table, wanted)));
        if (found === null) return null;
        for (const [at, bytes] of found.entries()) pages[indexes[at]!] ??= bytes;
        return found.some((bytes) => bytes !== null) ? indexes.length : 0;
      },
    });
    return pages;
  };
}
