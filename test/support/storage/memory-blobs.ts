/** An in-memory blob store for tests and simulations, with the quota and checks of the disk store. */

import { nameBlob } from '../../../node/base/name-blob.ts';
import {
  isList,
  nameAs,
  nameText,
  pinName,
} from '../../../node/validator/storage/blobs/blob-files.ts';
import type { Blobs } from '../../../node/validator/storage/blobs/blobs.ts';
import { openQuota } from '../../../node/validator/storage/blobs/quota.ts';
import { fileHold } from '../../../node/validator/storage/blobs/small-blobs.ts';
import { StorageError } from '../../../node/validator/storage/error.ts';
import { assert } from '../../../protocol/assert.ts';
import { concatBytes } from '../../../protocol/bytes.ts';
import { type Cid, listBlob } from '../../../protocol/merkle/blob.ts';
import { blobBlockBytes, smallBlobBytesMax } from '../../../protocol/params.ts';

/** A blob store without files, with a method that simulates disk corruption. */
export type MemoryBlobs = Blobs & {
  /** Silently replaces the bytes of a blob, as a bad disk would. */
  readonly damage: (cid: Uint8Array, bytes: Uint8Array) => void;
};

export type MemoryBlobOptions = {
  readonly quotaBytes: number;
  /** The clock, in milliseconds, that determines the age of uploads. */
  readonly now?: () => number;
};

/** Opens an empty blob store. Its `path` always returns null, because there are no files. */
export function openMemoryBlobs({ quotaBytes, now }: MemoryBlobOptions): MemoryBlobs {
  const held = new Map<string, Uint8Array>();
  const quota = openQuota(quotaBytes, now);

  const store = (cid: Cid, bytes: Uint8Array, isUpload = false): void => {
    const name = nameText(cid)!;
    if (quota.has(name)) quota.touch(name);
    else {
      const makeRoom = isUpload ? quota.makeRoomForUpload : quota.makeRoom;
      for (const victim of makeRoom(bytes.length)) held.delete(victim);
      held.set(name, bytes.slice());
      quota.add(name, bytes.length);
    }
    if (isUpload) quota.upload(name, false);
  };
  const read: Blobs['read'] = async (cid) => {
    const name = nameText(cid);
    const bytes = name === null ? undefined : held.get(name);
    if (name === null || bytes === undefined) return null;
    if ((await nameAs(cid as Cid, bytes)) === null) {
      held.delete(name);
      quota.drop(name);
      throw new StorageError({ code: 'BLOB_CORRUPT', cid: name, path: 'memory' });
    }
    quota.touch(name);
    return bytes.slice();
  };
  return {
    has: async (cid) => held.has(nameText(cid) ?? ''),
    storedNames: async () => new Set(held.keys()),
    erase: () => Promise.reject(new Error('tests of deletion use real files')),
    storedBytes: (cid) => held.get(nameText(cid) ?? '')?.length ?? null,
    put: async (bytes) => {
      const { cid } = nameBlob(bytes);
      store(cid, bytes);
      return cid;
    },
    putStream: async (chunks) => {
      const parts: Uint8Array[] = [];
      for await (const chunk of chunks) parts.push(chunk.slice());
      const bytes = concatBytes(...parts);
      const { cid } = nameBlob(bytes);
      store(cid, bytes, true);
      return { cid, bytes: bytes.length };
    },
    putAs: async (cid, bytes) => {
      const name = nameText(cid);
      if (name === null || (await nameAs(cid as Cid, bytes)) === null)
        throw new StorageError({ code: 'BLOB_MISMATCH', cid: name ?? 'without a name' });
      store(cid as Cid, bytes);
    },
    putAll: async (blobs, { isUpload = false } = {}) =>
      blobs.map((bytes) => {
        const { cid } = nameBlob(bytes);
        store(cid, bytes, isUpload);
        return cid;
      }),
    readAll: (cids) =>
      Promise.all(
        cids.map(async (cid) => {
          const bytes = await read(cid).catch(() => null);
          return bytes === null || bytes.length > smallBlobBytesMax ? null : bytes;
        }),
      ),
    renew: (cids) =>
      cids.map((cid) => {
        const bytes = held.get(nameText(cid)!);
        if (bytes !== undefined) store(cid, bytes, true);
        return bytes !== undefined;
      }),
    hold: (isClaim = false) => fileHold(quota, pinName, isClaim),
    places: async (cids) => cids.map(() => null),
    putList: async (entries) => {
      const { cid, bytes } = listBlob(entries);
      store(cid, bytes, true);
      return cid;
    },
    read,
    readBlock: async (cid, index) => {
      assert(Number.isSafeInteger(index) && index >= 0, 'a block has an index');
      const bytes = await read(cid);
      const at = index * blobBlockBytes;
      if (bytes === null || (index > 0 && at >= bytes.length)) return null;
      return bytes.slice(at, at + blobBlockBytes);
    },
    size: async (cid) => (await read(cid))?.length ?? null,
    manifest: async (cid) => {
      const bytes = await read(cid);
      return bytes === null || isList(cid as Cid) ? null : nameBlob(bytes).manifest;
    },
    path: async () => null,
    pin: (cid) => quota.pin(pinName(cid)),
    release: (cid) => quota.release(pinName(cid)),
    claim: (cid) => {
      quota.pin(pinName(cid));
      quota.named(pinName(cid));
    },
    trim: async () => {
      for (const victim of quota.makeRoom(0)) held.delete(victim);
    },
    bytes: quota.bytes,
    close: async () => {},
    damage: (cid, bytes) => void held.set(nameText(cid)!, bytes.slice()),
  };
}
