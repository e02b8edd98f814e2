/** Stores batches of small blobs in shared files, and reads them back. */

import { open, readFile } from 'node:fs/promises';
import { assert } from '../../../../protocol/assert.ts';
import {
  type Cid,
  type FinishedBlob,
  formatCid,
  isCid,
  rawCid,
} from '../../../../protocol/merkle/blob.ts';
import { smallBlobBytesMax } from '../../../../protocol/params.ts';
import { nativeSha256 } from '../../../base/crypto.ts';
import type { BlobStore, FileSource } from '../../../base/interfaces.ts';
import { nameBlob } from '../../../base/name-blob.ts';
import { StorageError } from '../error.ts';
import { pinName } from './blob-files.ts';
import { type BlobEraser, blobEraser, type EraserDeps } from './erase.ts';
import {
  decodePack,
  encodePack,
  type NamedBytes,
  type PackedPlace,
  type PackIndex,
  packName,
  packsOf,
} from './packs.ts';
import type { Quota } from './quota.ts';

/** The blob store, with additional functions for the network. */
export type Blobs = BlobsOfFiles & SmallBlobs & BlobEraser;

/** A store in which each blob has a file of its own. */
export type BlobsOfFiles = BlobStore & {
  /**
   * Stores the bytes of a blob or list with a known id.
   * @param verified - Skips hashing, for a caller that has already checked each block against the id.
   * @throws BLOB_MISMATCH if the bytes do not match the id.
   */
  readonly putAs: (
    cid: Uint8Array,
    bytes: Uint8Array,
    verified?: Pick<FinishedBlob, 'manifest'>,
  ) => Promise<void>;
  /**
   * Stores an upload as a stream, with one block in memory; removes it if the source fails.
   * @throws BlobError `BLOB_TOO_LONG`, {@link StorageError} `BLOB_QUOTA`, the source's own errors
   */
  readonly putStream: (chunks: AsyncIterable<Uint8Array>) => Promise<StoredBlob>;
  /** Stores an uploaded list in its transfer encoding, and returns its content id. */
  readonly putList: (entries: readonly Uint8Array[]) => Promise<Uint8Array>;
  /**
   * Up to 256 KiB of a blob or list, starting at `index * 256 KiB`; null if it is missing or too short.
   * An empty blob has one empty block.
   */
  readonly readBlock: (cid: Uint8Array, index: number) => Promise<Uint8Array | null>;
  /** Bytes of a blob or list; null if it is missing. */
  readonly size: (cid: Uint8Array) => Promise<number | null>;
  /** The bytes of a long blob's manifest; null if it has none or is missing. */
  readonly manifest: (cid: Uint8Array) => Promise<Uint8Array | null>;
  /** Pins a blob for a job that uses it; it does not count as an upload any more. */
  readonly claim: (cid: Uint8Array) => void;
  /** Evicts blobs above the quota. Call it after all needed blobs have been pinned again. */
  readonly trim: () => Promise<void>;
};

/** A streamed blob with its computed content id. */
export type StoredBlob = { readonly cid: Uint8Array; readonly bytes: number };

/** Batch operations on small blobs. */
export type SmallBlobs = {
  /** The size of a blob, in a pack or not, without disk access; null if it is missing. */
  readonly storedBytes: (cid: Uint8Array) => number | null;
  /**
   * Stores blobs of at most {@link smallBlobBytesMax} bytes together, which is much faster than one by
   * one, and returns their content ids. Set `isUpload` if they came from a client.
   */
  readonly putAll: (
    blobs: readonly Uint8Array[],
    options?: { readonly isUpload?: boolean },
  ) => Promise<readonly Cid[]>;
  /**
   * Reads small blobs, with null for each that is missing, damaged or larger than {@link
   * smallBlobBytesMax}. It may stop early to limit memory and disk reads, but always covers at least the
   * first blob.
   */
  readonly readAll: (cids: readonly Uint8Array[]) => Promise<readonly (Uint8Array | null)[]>;
  /**
   * Returns which of these blobs are stored. They count as uploads from now on, as if a client had
   * uploaded them again.
   * @throws BLOB_QUOTA
   */
  readonly renew: (cids: readonly Cid[]) => readonly boolean[];
  /**
   * The verified file location of each blob, for the sandbox; null for a missing blob.
   * @param hold - Gets the blobs that are found.
   */
  readonly places: (
    cids: readonly Uint8Array[],
    hold?: BlobHold,
  ) => Promise<readonly (FileSource | null)[]>;
  /** @param isClaim - Whether a job uses the blobs, so that they no longer count as uploads. */
  readonly hold: (isClaim?: boolean) => BlobHold;
};

/** Pins many stored blobs, with one pin for each file. */
export type BlobHold = {
  /** Does nothing if the blob is missing, or after `release`. */
  readonly add: (cid: Uint8Array) => void;
  readonly release: () => void;
};

/** Runs work on a verified file; null if it is missing. */
export type CheckedFile = <T>(
  name: string,
  work: (path: string, named: Cid) => Promise<T | null>,
) => Promise<T | null>;

type FileDeps = Omit<EraserDeps, 'checked'> & {
  readonly store: (
    name: string,
    bytes: Uint8Array,
    manifest: Uint8Array | null,
    isUpload?: boolean,
    isRewrite?: boolean,
  ) => Promise<void>;
  readonly checked: CheckedFile;
};

/**
 * Limits on the bytes that one {@link SmallBlobs.readAll} reads and returns, and the minimum that is
 * counted for each file.
 */
const readBytesMax = 16 * 1024 * 1024;
const returnedBytesMax = 1024 * 1024;
const readBytesMin = 64 * 1024;

/** Wraps a store so that small blobs can share files. */
export function withPacks(files: BlobsOfFiles, deps: FileDeps): Blobs {
  const { quota, packs, store, checked } = deps;
  const packed = (cid: Uint8Array): PackedPlace | null => (isCid(cid) ? packs.find(cid) : null);
  /** The pack location of a blob that has no file of its own. */
  const find = (cid: Uint8Array): PackedPlace | null => {
    const place = packed(cid);
    return place === null || quota.has(formatCid(cid as Cid)) ? null : place;
  };
  const readPacked = ({ name, start, bytes }: PackedPlace): Promise<Uint8Array | null> =>
    checked(name, async (path) => {
      const file = await open(path, 'r');
      try {
        const target = new Uint8Array(bytes);
        const { bytesRead } = await file.read(target, 0, bytes, start);
        return bytesRead === bytes ? target : null;
      } finally {
        await file.close();
      }
    });

  const { keepFile, ...pinning } = packPins(quota, packs);

  const putPack = async (
    blobs: readonly NamedBytes[],
    isUpload: boolean,
    isRewrite = false,
  ): Promise<void> => {
    const bytes = encodePack(blobs);
    const { cid, manifest } = nameBlob(bytes);
    const name = packName(cid);
    await store(name, bytes, manifest, isUpload, isRewrite);
    packs.add(decodePack(name, bytes, bytes.length)!);
    for (const { digest } of blobs) {
      const blob = formatCid(rawCid(digest));
      if (quota.isPinned(blob)) keepFile(blob, name);
    }
  };
  const used = (name: string, isUpload: boolean): void =>
    isUpload ? quota.upload(name, false) : quota.touch(name);

  return {
    ...files,
    putAll: async (blobs, { isUpload = false } = {}) => {
      const missing = new Map<string, NamedBytes>();
      const known = new Set<string>();
      const cids = blobs.map((bytes) => {
        assert(bytes.length <= smallBlobBytesMax, 'a blob in a shared file is small');
        const digest = nativeSha256(bytes);
        const cid = rawCid(digest);
        const name = formatCid(cid);
        const file = quota.has(name) ? name : packs.find(cid)?.name;
        if (file === undefined) missing.set(name, { digest, bytes });
        else known.add(file);
        return cid;
      });
      for (const name of known) used(name, isUpload);
      for (const pack of packsOf(missing.values())) await putPack(pack, isUpload);
      return cids;
    },
    renew: (cids) =>
      cids.map((cid) => {
        const name = formatCid(cid);
        const file = quota.has(name) ? name : packed(cid)?.name;
        if (file !== undefined) used(file, true);
        return file !== undefined;
      }),
    readAll: (cids) => readSmallBlobs(cids, files, find, checked),
    hold: (isClaim = false) => fileHold(quota, (cid) => packed(cid)?.name ?? pinName(cid), isClaim),
    places: async (cids, hold) => {
      const paths = new Map<string, string | null>();
      const found: (FileSource | null)[] = [];
      for (const cid of cids) {
        hold?.add(cid);
        const place = packed(cid);
        if (place === null) {
          const path = quota.has(pinName(cid)) ? await files.path(cid) : null;
          found.push(path === null ? null : { kind: 'file', path });
          continue;
        }
        const { name, start, bytes } = place;
        if (!paths.has(name)) paths.set(name, await checked(name, async (path) => path));
        const path = paths.get(name) ?? null;
        found.push(path === null ? null : { kind: 'file', path, part: { start, bytes } });
      }
      return found;
    },
    storedBytes: (cid) => (isCid(cid) ? (packed(cid)?.bytes ?? quota.size(formatCid(cid))) : null),
    has: async (cid) => packed(cid) !== null || files.has(cid),
    read: async (cid) => {
      const place = find(cid);
      return place === null ? files.read(cid) : readPacked(place);
    },
    readBlock: async (cid, index) => {
      const place = find(cid);
      if (place === null) return files.readBlock(cid, index);
      return index === 0 ? readPacked(place) : null;
    },
    size: async (cid) => find(cid)?.bytes ?? files.size(cid),
    manifest: async (cid) => (find(cid) === null ? files.manifest(cid) : null),
    path: async (cid) => {
      const place = find(cid);
      const bytes = place === null ? null : await readPacked(place);
      // The path must lead to exactly this blob, so copy it into a file of its own.
      if (bytes !== null) await files.put(bytes);
      return files.path(cid);
    },
    ...pinning,
    ...blobEraser(deps, (blobs) => putPack(blobs, false, true)),
  };
}

export function fileHold(
  quota: Quota,
  fileOf: (cid: Uint8Array) => string,
  isClaim: boolean,
): BlobHold {
  let pinned: Set<string> | null = new Set();
  return {
    add: (cid) => {
      const name = fileOf(cid);
      if (pinned === null || pinned.has(name) || !quota.has(name)) return;
      pinned.add(name);
      quota.pin(name);
      if (isClaim) quota.named(name);
    },
    release: () => {
      for (const name of pinned ?? []) quota.release(name);
      pinned = null;
    },
  };
}

/** Pins blobs together with the shared files that contain them. */
function packPins(quota: Quota, packs: PackIndex) {
  /** The name of the shared file for each pinned blob. */
  const kept = new Map<string, string>();
  const keepFile = (blob: string, file: string): void => {
    const before = kept.get(blob);
    if (before === file) return;
    quota.pin(file);
    kept.set(blob, file);
    if (before !== undefined) quota.release(before);
  };
  const pin = (cid: Uint8Array): void => {
    const name = pinName(cid);
    quota.pin(name);
    if (kept.has(name)) return;
    const place = packs.find(cid);
    if (place !== null) keepFile(name, place.name);
  };

  return {
    keepFile,
    pin,
    release: (cid: Uint8Array): void => {
      const name = pinName(cid);
      quota.release(name);
      const file = kept.get(name);
      if (file === undefined || quota.isPinned(name)) return;
      kept.delete(name);
      quota.release(file);
    },
    claim: (cid: Uint8Array): void => {
      pin(cid);
      quota.named(pinName(cid));
      const file = kept.get(pinName(cid));
      if (file !== undefined) quota.named(file);
    },
  };
}

/** Implements {@link SmallBlobs.readAll}. Consecutive blobs of one shared file take one read. */
async function readSmallBlobs(
  cids: readonly Uint8Array[],
  files: BlobsOfFiles,
  find: (cid: Uint8Array) => PackedPlace | null,
  checked: CheckedFile,
): Promise<readonly (Uint8Array | null)[]> {
  const found: (Uint8Array | null)[] = [];
  let lastName: string = '';
  let lastBytes: Uint8Array | null = null;
  let read = 0;
  let returned = 0;
  for (const cid of cids) {
    if (found.length > 0 && (read > readBytesMax || returned > returnedBytesMax)) break;
    const place = find(cid);
    let bytes: Uint8Array | null = null;
    try {
      if (place === null) {
        const size = await files.size(cid);
        if (size !== null) read += readBytesMin;
        if (size !== null && size <= smallBlobBytesMax) bytes = await files.read(cid);
      } else {
        const { name, start } = place;
        if (lastName !== name) {
          lastBytes = await checked(name, async (path) => new Uint8Array(await readFile(path)));
          lastName = name;
          read += Math.max(lastBytes?.length ?? 0, readBytesMin);
        }
        bytes = lastBytes?.subarray(start, start + place.bytes) ?? null;
      }
    } catch (error) {
      // The damaged file has been removed and reported.
      if (!(error instanceof StorageError)) throw error;
    }
    returned += bytes?.length ?? 0;
    found.push(bytes);
  }
  return found;
}
