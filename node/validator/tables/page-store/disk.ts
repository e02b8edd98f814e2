/** Reads, verifies and removes the leased pages in the page store's files, in whichever form they are stored. */
import { hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { mark } from '../../../../protocol/assert.ts';
import { applyPageDelta } from '../legacy/page-delta.ts';
import type { PageFiles } from './files.ts';
import type { Lease, PageLeases } from './leases.ts';

/** The number of pages that are rebuilt in memory at once. */
const rewrittenCountMax = 256;

export type PageDisk = {
  readonly files: PageFiles;
  readonly leases: PageLeases;
  /** The size at which a file is full. */
  readonly fileBytes: number;
};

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
