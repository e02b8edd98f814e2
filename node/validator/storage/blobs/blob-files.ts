/** Blob files: their names, and atomic writes. */
import { randomUUID } from 'node:crypto';
import { type BigIntStats, statSync } from 'node:fs';
import {
  type FileHandle,
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rm,
  stat,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { assert } from '../../../../protocol/assert.ts';
import { hex, plainBytes, sameBytes } from '../../../../protocol/bytes.ts';
import type { Digest } from '../../../../protocol/crypto/hash.ts';
import { recent } from '../../../../protocol/lru.ts';
import {
  blobBlockCountMax,
  type Cid,
  emptyBlob,
  type FinishedBlob,
  finishBlob,
  formatCid,
  isCid,
  parseCid,
  pushBlock,
  readListStretches,
} from '../../../../protocol/merkle/blob.ts';
import { cidCodec, listCodec } from '../../../../protocol/merkle/cid.ts';
import { blobBlockBytes } from '../../../../protocol/params.ts';
import { runInSlices } from '../../../base/async.ts';
import { nativeSha256 } from '../../../base/crypto.ts';
import { checkFlushes, trackFlush } from '../../../base/flushes.ts';
import { flushFolder, makeFolder } from '../../../base/folders.ts';
import { nameBlobPaced } from '../../../base/name-blob.ts';
import { systemCode } from '../../../base/system-error.ts';
import { isFull, StorageError } from '../error.ts';
import { packCid } from './packs.ts';

/** Folder, next to the blobs, for files that are being written. */
const draftFolder = 'draft';

/**
 * Seconds by which a new file is backdated. Any later write then changes its modification time, even on
 * file systems with a resolution of two seconds.
 */
const backdatedSeconds = 2;

/** A fingerprint of a file that changes whenever the file does. */
export type FileState = string;

/** Files stored in two levels of subfolders, with at most 65,536 leaf folders. */
export type BlobFolder = {
  /** The files that existed at startup, least recently changed first. */
  readonly found: readonly { readonly name: string; readonly bytes: number }[];
  readonly pathOf: (name: string) => string;
  /** Resolves once the file would survive a power failure. @throws BLOB_NO_SPACE, BLOB_FAILED */
  readonly write: (name: string, bytes: Uint8Array) => Promise<FileState>;
  /**
   * Starts a file whose content id is not known until it is complete.
   * @throws BLOB_NO_SPACE, BLOB_FAILED
   */
  readonly begin: () => Promise<DraftFile>;
  /** Removes a file, if it exists. */
  readonly remove: (name: string) => Promise<void>;
};

/**
 * A file that is being written. It is invisible until `keep`; leftovers are removed at the next
 * start.
 */
export type DraftFile = {
  readonly append: (bytes: Uint8Array) => Promise<void>;
  /** Gives the file its final name; resolves once it would survive a power failure. */
  readonly keep: (name: string) => Promise<FileState>;
  /** Removes the file; does nothing after `keep`. */
  readonly discard: () => Promise<void>;
};

/**
 * Opens or creates a folder, and removes partial files.
 * @param isTemporary - The folder is deleted when this process ends, so nothing in it is flushed.
 */
export async function openFolder(directory: string, isTemporary = false): Promise<BlobFolder> {
  try {
    await rm(join(directory, draftFolder), { recursive: true, force: true });
    await makeFolder(join(directory, draftFolder), 0o700);
    const found = await survey(directory);
    return folder(directory, found, isTemporary);
  } catch (cause) {
    throw new StorageError({ code: 'BLOB_FAILED', path: directory, action: 'open' }, { cause });
  }
}

function folder(directory: string, found: BlobFolder['found'], isTemporary: boolean): BlobFolder {
  const pathOf = (name: string): string => {
    // Uses the last bytes of the digest, because the first bytes of a content id are always the
    // same.
    const digest = hex(packCid(name) ?? parseCid(name)!).slice(-4);
    return join(directory, digest.slice(0, 2), digest.slice(2), name);
  };
  const begin = async (): Promise<DraftFile> => {
    const draft = join(directory, draftFolder, randomUUID());
    let bytes = 0;
    let done = false;
    const failed = (cause: unknown): StorageError =>
      isFull(cause)
        ? new StorageError({ code: 'BLOB_NO_SPACE', directory, bytes }, { cause })
        : new StorageError({ code: 'BLOB_FAILED', path: draft, action: 'write' }, { cause });
    const guarded = async <T>(work: () => Promise<T>): Promise<T> => {
      try {
        return await work();
      } catch (cause) {
        throw failed(cause);
      }
    };
    const file = await guarded(() => {
      checkFlushes(directory);
      return open(draft, 'wx', 0o600);
    });
    return {
      append: (piece) =>
        guarded(async () => {
          bytes += piece.length;
          await file.writeFile(piece);
        }),
      keep: (name) =>
        guarded(async () => {
          const path = pathOf(name);
          if (isTemporary) await mkdir(dirname(path), { recursive: true, mode: 0o700 });
          else await makeFolder(dirname(path), 0o700);
          const dated = Date.now() / 1_000 - backdatedSeconds;
          // If backdating fails, use a state that never matches, so that the file is verified again.
          const state = await file.utimes(dated, dated).then(
            async () => identity(await file.stat({ bigint: true })),
            () => '',
          );
          if (!isTemporary) await trackFlush(draft, file.sync());
          await file.close();
          await rename(draft, path);
          done = true;
          if (!isTemporary) await flushFolder(dirname(path));
          return state;
        }),
      discard: async () => {
        if (done) return;
        await file.close().catch(() => {});
        await rm(draft, { force: true }).catch(() => {});
      },
    };
  };
  const write: BlobFolder['write'] = async (name, bytes) => {
    const draft = await begin();
    try {
      await draft.append(bytes);
      return await draft.keep(name);
    } finally {
      await draft.discard();
    }
  };
  const remove = async (name: string): Promise<void> => {
    const path = pathOf(name);
    try {
      await rm(path, { force: true });
    } catch (cause) {
      throw new StorageError({ code: 'BLOB_FAILED', path, action: 'write' }, { cause });
    }
  };
  return { found, pathOf, write, begin, remove };
}

async function survey(directory: string): Promise<BlobFolder['found']> {
  const found: { name: string; bytes: number; changedMs: number }[] = [];
  for (const first of await folders(directory)) {
    for (const second of await folders(join(directory, first))) {
      const within = join(directory, first, second);
      for (const name of await readdir(within)) {
        if (parseCid(name) === null && packCid(name) === null) continue;
        const { size, mtimeMs } = await stat(join(within, name));
        found.push({ name, bytes: size, changedMs: mtimeMs });
      }
    }
  }
  return found.sort((a, b) => a.changedMs - b.changedMs || (a.name < b.name ? -1 : 1));
}

async function folders(directory: string): Promise<string[]> {
  try {
    const entries = await readdir(directory, { withFileTypes: true });
    return entries
      .filter((entry) => entry.isDirectory() && /^[0-9a-f]{2}$/.test(entry.name))
      .map(({ name }) => name);
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return [];
    throw error;
  }
}

// Reads the files of blobs and verifies them, once after each change.

/** Cache sizes: verified files, and manifests. */
const checkedCountMax = 65_536;
const manifestCountMax = 256;
/** Maximum size of a manifest that is cached with its verified file: enough for a 2 MiB item. */
const shortManifestBytesMax = 320;
/**
 * Milliseconds for which a file that was hashed while being written is not verified again. A read this
 * soon would come from the page cache and prove nothing about the disk.
 */
export const writtenMsMax = 60_000;

/**
 * The system still caches the state of a file that was checked this recently, such as the program of a busy
 * table. Reading it at once takes microseconds, while an asynchronous call waits behind the node's messages.
 */
const warmMs = 10_000;
const warmCountMax = 64;

type CheckedState = {
  readonly state: FileState;
  readonly untilMs: number;
  /** Undefined if the manifest is too large to be cached here. */
  readonly manifest: Uint8Array | null | undefined;
};

/** Cached knowledge about files. A missing file is an error with the code ENOENT. */
export type BlobChecks = {
  /**
   * Whether a file matches `cid`. The result is cached while its size and modification time stay
   * the same.
   */
  readonly holds: (cid: Cid, path: string) => Promise<boolean>;
  /** The manifest of a file that matches `cid`; null if it needs none. */
  readonly manifest: (cid: Cid, path: string) => Promise<Uint8Array | null>;
  /** Records a file that was just written from bytes that match its name. */
  readonly written: (path: string, state: FileState, manifest: Uint8Array | null) => void;
};

/** Creates an empty cache. @param now - A monotonic clock, in milliseconds. */
export function openChecks(now: () => number = () => performance.now()): BlobChecks {
  const checked = recent<CheckedState>(checkedCountMax);
  const warmUntil = recent<number>(warmCountMax);
  const manifests = recent<Uint8Array>(manifestCountMax);
  const note = (path: string, state: FileState, manifest: Uint8Array | null, untilMs: number) => {
    const isLong = manifest !== null && manifest.length > shortManifestBytesMax;
    if (isLong) manifests.set(path, manifest);
    // A copy, because an encoding may be a view of a larger buffer.
    const short = isLong ? undefined : manifest && new Uint8Array(manifest);
    checked.set(path, { state, untilMs, manifest: short });
  };

  const naming = new Map<string, Promise<FinishedBlob | null>>();

  // A long blob may be requested many times at once; it is read only once for all.
  const remember = (cid: Cid, path: string, state: string): Promise<FinishedBlob | null> => {
    const key = `${path} ${state}`;
    const begun = naming.get(key);
    if (begun !== undefined) return begun;
    const named = nameFile(cid, path)
      .then((finished) => {
        if (finished !== null) note(path, state, finished.manifest, Infinity);
        return finished;
      })
      .finally(() => naming.delete(key));
    naming.set(key, named);
    return named;
  };
  const stateOf = async (path: string): Promise<string> =>
    identity(await stat(path, { bigint: true }));
  return {
    holds: async (cid, path) => {
      const isWarm = now() < (warmUntil.get(path) ?? -Infinity);
      const state = isWarm ? identity(statSync(path, { bigint: true })) : await stateOf(path);
      warmUntil.set(path, now() + warmMs);
      const known = checked.get(path);
      if (known?.state === state && now() < known.untilMs) return true;
      return (await remember(cid, path, state)) !== null;
    },
    manifest: async (cid, path) => {
      const short = checked.get(path)?.manifest;
      if (short !== undefined) return short;
      return (
        manifests.get(path) ?? (await remember(cid, path, await stateOf(path)))?.manifest ?? null
      );
    },
    written: (path, state, manifest) => note(path, state, manifest, now() + writtenMsMax),
  };
}

/** The bytes of a file, or null if they do not match `cid`. */
export async function readBlob(cid: Cid, path: string): Promise<Uint8Array | null> {
  const bytes = plainBytes(await readFile(path));
  return (await nameAs(cid, bytes)) === null ? null : bytes;
}

/** Block `index` of a file; null beyond its end. An empty file has one empty block. */
export async function readFileBlock(path: string, index: number): Promise<Uint8Array | null> {
  const file = await open(path, 'r');
  try {
    const block = await blockAt(file, index);
    return block.length === 0 && index > 0 ? null : block;
  } finally {
    await file.close();
  }
}

function identity({ ino, size, mtimeNs }: BigIntStats): FileState {
  return `${ino} ${size} ${mtimeNs}`;
}

/** Computes the content id of a file block by block; null if it is not `cid`. */
async function nameFile(cid: Cid, path: string): Promise<FinishedBlob | null> {
  if (isList(cid)) return nameAs(cid, plainBytes(await readFile(path)));
  const file = await open(path, 'r');
  try {
    let draft = emptyBlob;
    const buffer = new Uint8Array(blobBlockBytes);
    for (let index = 0; ; index++) {
      const block = await blockAt(file, index, buffer);
      if (block.length === 0) break;
      if (index === blobBlockCountMax) return null;
      draft = pushBlock(draft, nativeSha256(block) as Digest, block.length);
      if (block.length < blobBlockBytes) break;
    }
    const finished = finishBlob(draft);
    return sameBytes(finished.cid, cid) ? finished : null;
  } finally {
    await file.close();
  }
}

/** Reads one block of a file. Only the last block can be shorter than the block size. */
async function blockAt(
  file: FileHandle,
  index: number,
  block = new Uint8Array(blobBlockBytes),
): Promise<Uint8Array> {
  let filled = 0;
  while (filled < blobBlockBytes) {
    const position = index * blobBlockBytes + filled;
    const { bytesRead } = await file.read(block, filled, blobBlockBytes - filled, position);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return block.subarray(0, filled);
}

// Content ids of blobs, computed with the native hash.

/** Whether a content id belongs to a list, whose id is not the hash of its bytes. */
export function isList(cid: Cid): boolean {
  return cidCodec(cid) === listCodec;
}

/** Verifies that `bytes` are the complete blob or list `cid`, and returns its metadata; null if not. */
export async function nameAs(cid: Cid, bytes: Uint8Array): Promise<FinishedBlob | null> {
  if (isList(cid)) {
    const list = await runInSlices(readListStretches(cid, bytes));
    return list === null ? null : { cid, size: bytes.length, manifest: null };
  }
  const finished = await runInSlices(nameBlobPaced(bytes));
  return sameBytes(finished.cid, cid) ? finished : null;
}

/** The string form of a content id, or null if it is invalid. */
export function nameText(cid: Uint8Array): string | null {
  return isCid(cid) ? formatCid(cid) : null;
}

/** The string form of a content id that is to be pinned. Asserts that the id is valid. */
export function pinName(cid: Uint8Array): string {
  assert(isCid(cid), 'what is pinned has a content id');
  return formatCid(cid);
}
