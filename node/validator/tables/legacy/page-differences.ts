/**
 * Stores a page as its difference from a full copy of an earlier version of that page, its *base*.
 *
 * A base is never a difference itself, so a page takes at most two reads. Each difference contains all
 * changes since the base. Once that is too much, the page is stored in full and becomes the next base.
 */
import { crc32 } from 'node:zlib';
import { mark } from '../../../../protocol/assert.ts';
import type { Hex } from '../../../../protocol/bytes.ts';
import type { PageDisk } from '../page-store/disk.ts';
import type { PageDifference } from '../page-store/leases.ts';
import { isDeltaOf, pageDelta } from './page-delta.ts';

/** The largest difference, as a share of its page. Near this value, the fewest bytes are written. */
const differenceShareMax = 0.08;
/** A table with fewer pages gains little, because each group changes much of every page. */
export const differencePageCountMin = 32;

type NewPage = {
  readonly name: Hex;
  readonly bytes: Uint8Array;
  readonly prefix?: string | null | undefined;
};
/** The bytes to append to a file. */
type StoredForm = { readonly bytes: Uint8Array; readonly difference: PageDifference | null };

/**
 * Chooses the form of each new page. The result is right even if a base is damaged, because a difference
 * refers to the bytes that are on disk.
 * @param copies - The name of the table's last full copy for each prefix. It is updated.
 * @see spec/protocol/storage.md B37
 */
export async function storedForms(
  { files, leases }: PageDisk,
  table: Hex,
  copies: Map<string, Hex>,
  pages: readonly NewPage[],
): Promise<readonly StoredForm[]> {
  const bases = pages.map(({ prefix }) => {
    const name = prefix != null && copies.size >= differencePageCountMin && copies.get(prefix);
    const lease = name ? leases.find(table, name) : undefined;
    // A page that only its run needs will be gone in a moment.
    const isLasting = lease?.isPage && (lease.isHeld || lease.untilMs > 0);
    return isLasting && lease.difference === null ? lease : null;
  });
  const found = await files.read(bases.filter((base) => base !== null));
  let next = 0;
  return pages.map(({ name, bytes, prefix }, at) => {
    const base = bases[at] ? found[next++] : null;
    const delta = base && pageDelta(base, bytes, differenceShareMax * bytes.length);
    // A vote rests on this page, so the difference is tried first.
    if (!delta || !isDeltaOf(bytes, base, delta)) {
      if (prefix != null) copies.set(prefix, name);
      return { bytes, difference: null };
    }
    mark('B37');
    const difference = { base: bases[at]!.name, pageBytes: bytes.length, checksum: crc32(delta) };
    return { bytes: delta, difference };
  });
}
