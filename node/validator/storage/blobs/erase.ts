/** Removes every copy of some blobs: their own files, and their parts of packs. */
import { readFile } from 'node:fs/promises';
import { mark } from '../../../../protocol/assert.ts';
import { nullIfError } from '../../../../protocol/errors.ts';
import { formatCid, rawCid } from '../../../../protocol/merkle/blob.ts';
import { digestBytes } from '../../../../protocol/params.ts';
import { immediate } from '../../../base/async.ts';
import { StorageError } from '../error.ts';
import type { NamedBytes, Pack, PackIndex } from './packs.ts';
import type { Quota } from './quota.ts';

/** Why a blob cannot be removed yet: it is pinned, or it was uploaded for a job that may still come. */
export type BusyReason = 'in-use' | 'upload';

/** Blobs are named by their content ids as text. */
export type BlobEraser = {
  /** All blobs, or those in files that were written before a time. */
  readonly storedNames: (beforeMs?: number) => Promise<Set<string>>;
  /**
   * Returns the blobs that remain.
   * @param names - Read again before each removal, so the caller can still take a blob out.
   */
  readonly erase: (names: ReadonlySet<string>) => Promise<ReadonlyMap<string, BusyReason>>;
};

export type EraserDeps = {
  readonly quota: Quota;
  readonly packs: PackIndex;
  readonly writtenMs: (file: string) => Promise<number>;
  readonly remove: (file: string) => Promise<void>;
  /** Runs work on a verified file; null if it is missing. */
  readonly checked: <T>(file: string, work: (path: string) => Promise<T>) => Promise<T | null>;
};

/** @see spec/protocol/storage.md B35 */
export function blobEraser(
  { quota, packs, writtenMs, remove, checked }: EraserDeps,
  putPack: (blobs: readonly NamedBytes[]) => Promise<void>,
): BlobEraser {
  const busyReason = (name: string): BusyReason | null =>
    quota.isPinned(name) ? 'in-use' : quota.isUpload(name) ? 'upload' : null;

  /** Writes the other blobs first, so that a crash leaves two copies of them instead of none. */
  const erasePack = async (
    pack: Pack,
    isDoomed: (name: string) => boolean,
  ): Promise<BusyReason | null> => {
    if (quota.isUpload(pack.name)) return 'upload';
    const entries = entriesOf(pack);
    const { doomed = [], kept = [] } = Object.groupBy(entries, ({ name }) =>
      isDoomed(name) ? 'doomed' : 'kept',
    );
    if (kept.length > 0) {
      const file = await checked(pack.name, (path) => readFile(path)).catch(
        nullIfError(StorageError, 'BLOB_CORRUPT'),
      );
      if (file === null) return null;
      mark('B35');
      await putPack(
        kept.map(({ digest, start, end }) => ({ digest, bytes: file.subarray(start, end) })),
      );
    }
    const reason = doomed.every(({ name }) => isDoomed(name)) ? busyReason(pack.name) : 'in-use';
    if (reason === null) await remove(pack.name);
    return reason;
  };
  return {
    storedNames: async (beforeMs) => {
      const names = new Set<string>();
      const byName = new Map(packs.all().map((pack) => [pack.name, pack]));
      for (const file of quota.files()) {
        if (beforeMs !== undefined && (await writtenMs(file)) >= beforeMs) continue;
        const pack = byName.get(file);
        for (const { name } of pack ? entriesOf(pack) : [{ name: file }]) names.add(name);
      }
      return names;
    },
    erase: async (names) => {
      const busy = new Map<string, BusyReason>();
      for (const name of names) {
        const reason = busyReason(name);
        if (reason !== null) busy.set(name, reason);
        else if (quota.has(name)) await remove(name);
      }
      const isDoomed = (name: string): boolean => names.has(name) && busyReason(name) === null;
      // Several packs can hold one blob.
      for (const pack of names.size > busy.size ? packs.all() : []) {
        await immediate();
        const doomed = entriesOf(pack).filter(({ name }) => isDoomed(name));
        const reason = doomed.length === 0 ? null : await erasePack(pack, isDoomed);
        if (reason !== null) for (const { name } of doomed) busy.set(name, reason);
      }
      return busy;
    },
  };
}

type PackEntry = {
  readonly name: string;
  readonly digest: Uint8Array;
  readonly start: number;
  readonly end: number;
};

function entriesOf({ digests, starts }: Pack): readonly PackEntry[] {
  return Array.from({ length: starts.length - 1 }, (_, at) => {
    const digest = digests.subarray(at * digestBytes, (at + 1) * digestBytes);
    return { name: formatCid(rawCid(digest)), digest, start: starts[at]!, end: starts[at + 1]! };
  });
}
