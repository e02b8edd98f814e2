/** The blob store on disk, by content id: verified on read, bounded by a quota. */
import { randomUUID } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { assert, mark } from '../../../../protocol/assert.ts';
import type { Digest } from '../../../../protocol/crypto/hash.ts';
import {
  type Cid,
  emptyBlob,
  finishBlob,
  formatCid,
  isCid,
  listBlobStretches,
  parseCid,
  pushBlock,
} from '../../../../protocol/merkle/blob.ts';
import { blobBlockBytes } from '../../../../protocol/params.ts';
import { runInSlices, type Turns, turns } from '../../../base/async.ts';
import { nativeSha256 } from '../../../base/crypto.ts';
import { nameBlob } from '../../../base/name-blob.ts';
import { systemCode } from '../../../base/system-error.ts';
import { StorageError } from '../error.ts';
import {
  type BlobChecks,
  type BlobFolder,
  isList,
  nameAs,
  nameText,
  openChecks,
  openFolder,
  pinName,
  readBlob,
  readFileBlock,
} from './blob-files.ts';
import { openPack, type PackIndex, packCid, packIndex } from './packs.ts';
import { openQuota, type Quota } from './quota.ts';
import {
  type Blobs,
  type BlobsOfFiles,
  type CheckedFile,
  type StoredBlob,
  withPacks,
} from './small-blobs.ts';

export type { BlobHold, Blobs, StoredBlob } from './small-blobs.ts';

export type BlobStoreOptions = {
  /** Created, with its parents, if it does not exist. */
  readonly directory: string;
  readonly quotaBytes: number;
  /** Fraction of the unpinned space that uploads may use. Default: half. */
  readonly uploadShare?: number | undefined;
  /** The directory is deleted when this process ends, so nothing in it is flushed. */
  readonly isTemporary?: boolean | undefined;
  /** The clock for the age of uploads and checks, in milliseconds; by default a monotonic one. */
  readonly now?: () => number;
  /** Called for each file that is removed because it is damaged. */
  readonly damaged?: () => void;
};

/**
 * Opens a directory of blobs and removes partial files. If the quota is smaller than last time, the
 * excess stays until `trim`.
 *
 * `path` verifies a file once and remembers its size and modification time, so that using it again
 * is cheap. A file that was just written counts as verified. Pin a blob while its path is in use.
 *
 * @throws {@link StorageError} `BLOB_FAILED`; from `put` `BLOB_QUOTA`, `BLOB_NO_SPACE`; from reads
 * `BLOB_CORRUPT`, after which the blob is removed.
 */
export async function openBlobStore(options: BlobStoreOptions): Promise<Blobs> {
  const files = await openFolder(options.directory, options.isTemporary);
  const quota = openQuota(options.quotaBytes, options.now, options.uploadShare);
  const packs = packIndex(quota.has);
  const folder: BlobFolder = {
    ...files,
    remove: async (name) => {
      await files.remove(name);
      packs.drop(name);
    },
  };
  for (const { name, bytes } of folder.found) {
    if (packCid(name) !== null) {
      const pack = await openPack(name, folder.pathOf(name), bytes);
      if (pack === null) {
        options.damaged?.();
        await folder.remove(name);
        continue;
      }
      packs.add(pack);
    }
    quota.add(name, bytes);
  }
  return blobs(folder, quota, packs, openChecks(options.now), options.damaged);
}

function blobs(
  folder: BlobFolder,
  quota: Quota,
  packs: PackIndex,
  checks: BlobChecks,
  damaged?: () => void,
): Blobs {
  const changes = turns();
  const store = storing(folder, quota, changes, checks);
  const reading = readingFrom(folder, quota, changes, damaged);

  /** Runs `work` on a verified file. */
  const checked: CheckedFile = (name, work) =>
    reading(name, async (named, path, corrupt) => {
      quota.touch(name);
      if (!(await checks.holds(named, path))) return corrupt();
      return work(path, named);
    });
  const checkedBlob = async <T>(cid: Uint8Array, work: (path: string, named: Cid) => Promise<T>) =>
    isCid(cid) ? checked(formatCid(cid), work) : null;
  const files: BlobsOfFiles = {
    has: async (cid) => isCid(cid) && ((await reading(formatCid(cid), async () => true)) ?? false),
    put: async (bytes) => {
      const { cid, manifest } = nameBlob(bytes);
      await store(formatCid(cid), bytes, manifest);
      return cid;
    },
    putAs: async (cid, bytes, verified) => {
      const name = nameText(cid);
      const named = name === null ? null : (verified ?? (await nameAs(cid as Cid, bytes)));
      if (name === null || named === null)
        throw new StorageError({ code: 'BLOB_MISMATCH', cid: name ?? 'without a name' });
      await store(name, bytes, named.manifest);
    },
    putStream: (chunks) => storeStream(folder, quota, changes, checks, chunks),
    putList: async (entries) => {
      const { cid, bytes } = await runInSlices(listBlobStretches(entries));
      await store(formatCid(cid), bytes, null, true);
      return cid;
    },
    read: async (cid) =>
      isCid(cid)
        ? reading(formatCid(cid), async (named, path, corrupt) => {
            quota.touch(formatCid(cid));
            return (await readBlob(named, path)) ?? corrupt();
          })
        : null,
    readBlock: (cid, index) => {
      assert(Number.isSafeInteger(index) && index >= 0, 'a block has an index');
      return checkedBlob(cid, (path) => readFileBlock(path, index));
    },
    size: (cid) => checkedBlob(cid, async (path) => (await stat(path)).size),
    manifest: (cid) =>
      checkedBlob(cid, async (path, named) =>
        isList(named) ? null : checks.manifest(named, path),
      ),
    path: (cid) => checkedBlob(cid, async (path) => path),
    pin: (cid) => quota.pin(pinName(cid)),
    release: (cid) => quota.release(pinName(cid)),
    claim: (cid) => {
      quota.pin(pinName(cid));
      quota.named(pinName(cid));
    },
    trim: async () => {
      for (const victim of quota.makeRoom(0))
        await changes.exclusive(victim, () => folder.remove(victim));
    },
    bytes: quota.bytes,
    close: () => changes.settled(null),
  };
  return withPacks(files, {
    quota,
    packs,
    store,
    checked,
    writtenMs: async (name) =>
      (await stat(folder.pathOf(name)).catch(() => null))?.mtimeMs ?? Infinity,
    remove: async (name) => {
      const bytes = quota.size(name) ?? 0;
      quota.drop(name);
      await changes
        .exclusive(name, () => folder.remove(name))
        .catch((error: unknown) => {
          // Otherwise a second attempt would report the file as deleted.
          quota.add(name, bytes);
          throw error;
        });
    },
  });
}

/** Writes a new blob whose bytes match its name, after making room for it. */
function storing(
  folder: BlobFolder,
  quota: Quota,
  { exclusive, settled }: Turns,
  checks: BlobChecks,
) {
  return async (
    name: string,
    bytes: Uint8Array,
    manifest: Uint8Array | null,
    isUpload = false,
    isRewrite = false,
  ): Promise<void> => {
    if (quota.has(name)) {
      await settled(name);
      return isUpload ? quota.upload(name, false) : quota.touch(name);
    }
    // A rewritten pack replaces a larger one, and a full store must be able to delete.
    const victims = isRewrite
      ? []
      : (isUpload ? quota.makeRoomForUpload : quota.makeRoom)(bytes.length);
    const evictions = victims.map((victim) => exclusive(victim, () => folder.remove(victim)));
    quota.add(name, bytes.length);
    if (isUpload) quota.upload(name, false);
    // A blob that is not written yet must not be evicted.
    quota.pin(name);
    try {
      await exclusive(name, async () => {
        await Promise.all(evictions);
        checks.written(folder.pathOf(name), await folder.write(name, bytes), manifest);
      });
    } catch (error) {
      quota.drop(name);
      throw error;
    } finally {
      quota.release(name);
    }
  };
}

/**
 * Writes a blob whose content id is not known until it is complete. Its bytes count toward the quota
 * from the start.
 */
async function storeStream(
  folder: BlobFolder,
  quota: Quota,
  { exclusive, settled }: Turns,
  checks: BlobChecks,
  chunks: AsyncIterable<Uint8Array>,
): Promise<StoredBlob> {
  const file = await folder.begin();
  const tempName = `stream ${randomUUID()}`;
  quota.upload(tempName, true);
  let named = emptyBlob;
  try {
    for await (const blocks of blocksOf(chunks)) {
      for (let at = 0; at < blocks.length; at += blobBlockBytes) {
        const block = blocks.subarray(at, at + blobBlockBytes);
        named = pushBlock(named, nativeSha256(block) as Digest, block.length);
      }
      const victims = quota.makeRoomForUpload(blocks.length);
      quota.add(tempName, named.size);
      for (const victim of victims) await exclusive(victim, () => folder.remove(victim));
      await file.append(blocks);
    }
    const { cid, size: bytes, manifest } = finishBlob(named);
    const name = nameText(cid)!;
    quota.drop(tempName);
    if (quota.has(name)) {
      await settled(name);
      quota.upload(name, false);
    } else {
      quota.add(name, bytes);
      quota.upload(name, true);
      const keep = async () => checks.written(folder.pathOf(name), await file.keep(name), manifest);
      await exclusive(name, keep).catch((error: unknown) => {
        quota.drop(name);
        throw error;
      });
      quota.upload(name, false);
    }
    return { cid, bytes };
  } finally {
    quota.drop(tempName);
    await file.discard();
  }
}

/** Maximum bytes that are hashed without yielding. */
const stretchBytesMax = 8 * blobBlockBytes;

/**
 * Regroups a stream into pieces of one or more full blocks; only the last piece may be shorter. Only
 * blocks that span chunks are copied. Each piece is valid until the next one is requested.
 */
async function* blocksOf(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  let block: Uint8Array | undefined;
  let filled = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; ) {
      const left = chunk.length - at;
      if (filled === 0 && left >= blobBlockBytes) {
        const bytes = Math.min(left - (left % blobBlockBytes), stretchBytesMax);
        yield chunk.subarray(at, at + bytes);
        at += bytes;
        continue;
      }
      const piece = chunk.subarray(at, at + blobBlockBytes - filled);
      block ??= new Uint8Array(blobBlockBytes);
      block.set(piece, filled);
      filled += piece.length;
      at += piece.length;
      if (filled < blobBlockBytes) continue;
      yield block;
      filled = 0;
    }
  }
  if (filled > 0) yield block!.subarray(0, filled);
}

type ReadBlobFile = <T>(
  name: string,
  work: (named: Cid, path: string, corrupt: () => Promise<never>) => Promise<T | null>,
) => Promise<T | null>;

/** Runs work on the file of a blob; returns null if it is missing. */
function readingFrom(
  folder: BlobFolder,
  quota: Quota,
  { exclusive, settled }: Turns,
  damaged?: () => void,
): ReadBlobFile {
  return async (name, work) => {
    await settled(name).catch(() => {});
    if (!quota.has(name)) return null;
    const path = folder.pathOf(name);
    const corrupt = async (): Promise<never> => {
      mark('B12');
      if (quota.has(name)) damaged?.();
      quota.drop(name);
      await exclusive(name, () => folder.remove(name));
      throw new StorageError({ code: 'BLOB_CORRUPT', cid: name, path });
    };
    try {
      return await work(packCid(name) ?? parseCid(name)!, path, corrupt);
    } catch (error) {
      if (error instanceof StorageError || systemCode(error) === '') throw error;
      if (systemCode(error) !== 'ENOENT')
        throw new StorageError({ code: 'BLOB_FAILED', path, action: 'read' }, { cause: error });
      quota.drop(name);
      return null;
    }
  };
}
