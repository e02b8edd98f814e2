/** Reads the parts of a step and their pages in large batches, because a part has only a few pages. */
import type { Hex } from '../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import { roundPartCodec } from '../../../../protocol/table/legacy/rounds.ts';
import { leaseName } from '../page-store/leases.ts';
import { askedPageCountMax } from '../page-store/requests.ts';
import type { PageReader, WantedPage } from '../supply.ts';

/** The maximum number of pages to read ahead, which is 16 MiB if all are full. */
const aheadPageCountMax = 256;

/**
 * Returns a reader with the same results as `read`.
 * @param parts - The parts that the lane will read, in order.
 * @param tryRead - Like `read`, but does not wait for missing data, which the lane may never need.
 */
export function readingAhead(
  parts: readonly Uint8Array[],
  read: PageReader,
  tryRead: PageReader,
): PageReader {
  const partWindow = readWindow(askedPageCountMax.pages, tryRead);
  const pageWindow = readWindow(aheadPageCountMax, tryRead);
  partWindow.plan(parts.map((cid) => ({ cid, prefix: null })));
  const planPages = (blobs: readonly (Uint8Array | null)[]): void => {
    const entries = blobs.flatMap((blob) => (blob && tryDecode(roundPartCodec, blob)) ?? []);
    pageWindow.plan(entries.map(({ page }) => page).filter(({ rows }) => rows > 0));
  };
  return async (wanted) => {
    const found: (Uint8Array | null)[] = [];
    for (const { cid, prefix } of wanted)
      found.push(await (prefix === null ? partWindow.get(cid, planPages) : pageWindow.get(cid)));
    const missing = wanted.filter((_, at) => found[at] === null);
    const late = missing.length === 0 ? [] : await read(missing);
    let at = 0;
    return found.map((bytes) => bytes ?? late[at++] ?? null);
  };
}

/** Keeps up to `count` consecutive blobs of a planned sequence in memory. */
function readWindow(count: number, read: PageReader) {
  let planned: readonly WantedPage[] = [];
  let indexes = new Map<Hex, number>();
  let first = 0;
  let blobs: readonly (Uint8Array | null)[] = [];
  return {
    plan: (wanted: readonly WantedPage[]): void => {
      planned = wanted;
      indexes = new Map(wanted.map(({ cid }, at) => [leaseName(cid), at]));
      blobs = [];
    },
    /** Null for a blob that is unavailable, is not planned, or precedes the window. */
    get: async (
      cid: Uint8Array,
      loaded?: (all: typeof blobs) => void,
    ): Promise<Uint8Array | null> => {
      const at = indexes.get(leaseName(cid));
      if (at === undefined) return null;
      if (blobs.length === 0 || at >= first + blobs.length) {
        first = at;
        blobs = await read(planned.slice(at, at + count));
        loaded?.(blobs);
      }
      return blobs[at - first] ?? null;
    },
  };
}
