/** Keeps page files and their leases consistent: recovery, migration and garbage collection. */
import { mark } from '../../../../protocol/assert.ts';
import { isIntact, type PageDisk, removeLeases } from './disk.ts';
import { extentEnd } from './files.ts';
import type { Lease } from './leases.ts';

/** Files may contain this much garbage: a share of the leased bytes, plus a number of full files. */
const garbageMax = { share: 0.5, fileCount: 2 };
/** The number of files that a migration fills before it frees their pages in the database. */
const migratedFileCount = 4;

/**
 * Removes the leases of pages that a crash has torn, and the bytes after the last leased page.
 * @see spec/protocol/storage.md B27
 */
export async function recoverPages({ files, leases }: PageDisk): Promise<void> {
  if (files.last === 0 && leases.files.size === 0) return;
  mark('B27');
  for (const file of [...leases.files.keys()].filter((file) => file !== 0)) {
    const size = files.sizes.get(file) ?? -1;
    await leases.remove(leases.inFile(file).filter((lease) => extentEnd(lease) > size));
  }
  const newest = files.last === 0 ? [] : leases.inFile(files.last);
  const pages = await files.read(newest);
  // Flushed, because new pages are about to reuse the offsets of the lost ones.
  await leases.remove(
    newest.filter((lease, at) => !isIntact(lease, pages[at])),
    true,
  );
  await leases.remove(
    leases.differences((base) => !base?.isPage),
    true,
  );
  if (files.last === 0) return;
  await files.truncate(
    leases.inFile(files.last).reduce((end, lease) => Math.max(end, extentEnd(lease)), 0),
  );
}

/** Durably copies pages to the last file. Returns the leases of damaged pages, which it removes. */
async function movePages(
  disk: PageDisk,
  moved: readonly Lease[],
  pages: readonly (Uint8Array | null | undefined)[],
): Promise<readonly Lease[]> {
  const { files, leases } = disk;
  const isGood = moved.map((lease, at) => isIntact(lease, pages[at]));
  const extents = await files.append(pages.filter((_, at): _ is Uint8Array => isGood[at]!));
  if (extents.length > 0) await files.flush();
  await leases.relocate(
    moved.filter((_, at) => isGood[at]),
    extents,
  );
  const lost = moved.filter((_, at) => !isGood[at]);
  return [...lost, ...(await removeLeases(disk, lost))];
}

/**
 * Moves the pages that an older release stored in the database into files. It can be interrupted at
 * any point, because one atomic write both updates a lease and deletes the old copy.
 * @see spec/protocol/storage.md B29
 */
export async function migratePages(disk: PageDisk): Promise<void> {
  const { leases, fileBytes } = disk;
  const waiting = leases
    .inFile(0)
    .sort((a, b) => ((a.table === b.table ? a.name < b.name : a.table < b.table) ? 1 : -1));
  while (waiting.length > 0) {
    mark('B29');
    const batch: Lease[] = [];
    for (let bytes = 0; waiting.length > 0 && bytes < migratedFileCount * fileBytes; ) {
      bytes += waiting.at(-1)!.bytes;
      batch.push(waiting.pop()!);
    }
    await movePages(disk, batch, await leases.readLegacy(batch));
    await leases.compactLegacy(batch.at(-1));
  }
  await leases.compactLegacy();
}

/** A file without leased pages; else, if there is too much garbage, the file that has the most. */
function fileToCollect({ files, leases, fileBytes }: PageDisk): number | null {
  let excess = -garbageMax.fileCount * fileBytes;
  let worst = { file: 0, garbage: 0 };
  for (const [file, size] of files.sizes) {
    const leased = leases.files.get(file)?.bytes;
    if (leased === undefined && (file !== files.last || size > 0)) return file;
    const garbage = size - (leased ?? 0);
    excess += garbage - garbageMax.share * (leased ?? 0);
    if (garbage > worst.garbage) worst = { file, garbage };
  }
  return excess > 0 ? worst.file : null;
}

/**
 * Frees one file. Returns the leases of the damaged pages in it, or null if there is nothing to free.
 * @see spec/protocol/storage.md B28
 */
export async function collectFile(disk: PageDisk): Promise<readonly Lease[] | null> {
  const { files, leases } = disk;
  const file = fileToCollect(disk);
  if (file === null) return null;
  mark('B28');
  if (file === files.last) await files.rotate();
  const moved = leases.inFile(file).sort((a, b) => a.offset - b.offset);
  // A file without leased pages is deleted without any write, which also works on a full disk.
  const lost = moved.length === 0 ? [] : await movePages(disk, moved, await files.read(moved));
  await files.remove(file);
  return lost;
}
