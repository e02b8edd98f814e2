/**
 * Stores a page as its difference from a full copy of an earlier version of that page, its *base*.
 *
 * A base is never a difference itself, so a page takes at most two reads. Each difference contains all
 * changes since the base. Once that is too much, the page is stored in full and becomes the next base.
 */
import { hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { mark } from '../../../../protocol/assert.ts';
import type { Hex } from '../../../../protocol/bytes.ts';
import type { PageFiles } from '../shelf/files.ts';
import type { Lease, PageDifference, PageLeases } from '../shelf/leases.ts';
import { applyPageDelta, isDeltaOf, pageDelta } from './page-delta.ts';

/** The largest difference, as a share of its page. Near this value, the fewest bytes are written. */
const differenceShareMax = 0.08;
/** A table with fewer pages gains little, because each group changes much of every page. */
export const differencePageCountMin = 32;
/** The number of pages that are rebuilt in memory at once. */
const rewrittenCountMax = 256;

export type PageDisk = {
  readonly files: PageFiles;
  readonly leases: PageLeases;
  /** The size at which a file is full. */
  readonly fileBytes: number;
};

type NewPage = {
  readonly name: Hex;
  readonly bytes: Uint8Array;
  readonly prefix?: string | null | undefined;
};
/** The bytes to append to a file. */
type StoredForm = { readonly bytes: Uint8Array; readonly difference: PageDifference | null };

const hasId = ({ name }: Lease, page: Uint8Array): boolean => name.endsWith(hash('sha256', page));

/**
 * Checks SHA-256 once, and CRC-32 on later reads. On a large table, hashing every read would take a fifth
 * of a validator's time.
 */
function isLeasedPage(lease: Lease, page: Uint8Array): boolean {
  if (lease.pageChecksum === null && hasId(lease, page)) lease.pageChecksum = crc32(page);
  return lease.pageChecksum === crc32(page);
}

/** Checks the bytes that a file has for a lease, without reading a base. */
export function isIntact(lease: Lease, stored: Uint8Array | null | undefined): boolean {
  if (stored == null) return false;
  return lease.difference ? crc32(stored) === lease.difference.checksum : hasId(lease, stored);
}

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

/** Returns verified pages, with null for damaged ones. The leases may be relocated during the read. */
export async function readLeasedPages(
  { files, leases }: PageDisk,
  wanted: readonly Lease[],
): Promise<readonly (Uint8Array | null)[]> {
  const bases = wanted.map(
    ({ table, difference }) => difference && (leases.find(table, difference.base) ?? null),
  );
  const extents = [...wanted, ...bases.filter((base) => base !== null)];
  const found = await files.read(
    extents.map(({ file, offset, bytes }) => ({ file, offset, bytes })),
  );
  let next = wanted.length;
  return wanted.map((lease, at) => {
    let page = found[at] ?? null;
    if (bases[at]) {
      const base = found[next++];
      page = page && base ? applyPageDelta(base, page) : null;
    }
    return page && isLeasedPage(lease, page) ? page : null;
  });
}

/**
 * Removes leases. Differences that outlive their base are first stored in full.
 * @returns The leases of those differences that were damaged, which are removed too.
 * @see spec/protocol/storage.md B38
 */
export async function removeLeases(
  disk: PageDisk,
  ended: readonly Lease[],
): Promise<readonly Lease[]> {
  const { files, leases } = disk;
  const gone = new Set(ended);
  const survivorsOf = (base: Lease): readonly Lease[] =>
    leases.differencesFrom(base).filter((lease) => !gone.has(lease));
  const { needed = [], free = [] } = Object.groupBy(ended, (lease) =>
    survivorsOf(lease).length > 0 ? 'needed' : 'free',
  );
  // These come first, because the rest may need the space.
  await leases.remove(free);
  const survivors = needed.flatMap(survivorsOf);
  const lost: Lease[] = [];
  while (survivors.length > 0) {
    mark('B38');
    const batch = survivors.splice(-rewrittenCountMax);
    const pages = await readLeasedPages(disk, batch);
    const extents = await files.append(pages.filter((page) => page !== null));
    await files.flush();
    await leases.relocate(
      batch.filter((_, at) => pages[at] !== null),
      extents.map((extent) => ({ ...extent, difference: null })),
    );
    lost.push(...batch.filter((_, at) => pages[at] === null));
  }
  await leases.remove([...lost, ...needed]);
  return lost;
}
