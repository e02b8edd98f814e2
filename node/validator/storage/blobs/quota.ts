/** Accounts for the disk space of blobs: which must stay, and which are evicted first. */
import { assert, mark } from '../../../../protocol/assert.ts';
import { StorageError } from '../error.ts';

/** Milliseconds for which an upload that no job uses is not evicted for another upload. */
export const uploadMsMax = 3_600_000;

/** The blobs of a store by content id, and their pins. */
export type Quota = {
  readonly bytes: () => number;
  readonly has: (name: string) => boolean;
  readonly size: (name: string) => number | null;
  readonly add: (name: string, bytes: number) => void;
  /** Records that a blob was used, if it exists. */
  readonly touch: (name: string) => void;
  readonly drop: (name: string) => void;
  /** Pins are counted; a blob may be pinned before it exists. */
  readonly pin: (name: string) => void;
  readonly release: (name: string) => void;
  readonly isPinned: (name: string) => boolean;
  readonly isUpload: (name: string) => boolean;
  /** The names of all files, without uploads that are still arriving. */
  readonly files: () => readonly string[];
  /**
   * Which blobs to evict so that `bytes` more fit: least recently used first, uploads last. They
   * are removed from the account.
   * @throws {@link StorageError} `BLOB_QUOTA` if even all unpinned ones do not make room.
   */
  readonly makeRoom: (bytes: number) => readonly string[];
  /**
   * Which blobs to evict for `bytes` of an upload: never other uploads, and only within the share
   * of uploads.
   * @throws {@link StorageError} `BLOB_QUOTA`
   */
  readonly makeRoomForUpload: (bytes: number) => readonly string[];
  /**
   * Marks a blob as an upload. While it is `open`, it is never evicted.
   * @throws {@link StorageError} `BLOB_QUOTA` if it was not already an upload, and the share for uploads
   *   is used up.
   */
  readonly upload: (name: string, open: boolean) => void;
  /** Records that a job uses a blob, so that it no longer counts as an upload. */
  readonly named: (name: string) => void;
};

/**
 * Creates an empty account with a limit of `quotaBytes`. There are three kinds of blobs: pinned blobs,
 * uploads from the last hour that no job uses, and all others. Uploads may use half of the unpinned
 * space, so that clients can neither evict what jobs need nor leave the node's own lanes without space.
 * @param now - A monotonic clock, in milliseconds.
 * @param uploadShare - Overrides that half, for a node with a single client.
 * @see spec/protocol/storage.md B15
 */
export function openQuota(
  quotaBytes: number,
  now: () => number = () => performance.now(),
  uploadShare = 1 / 2,
): Quota {
  const sizes = new Map<string, number>();
  const pins = new Map<string, number>();
  // The time of each upload, oldest first.
  const uploads = new Map<string, number>();
  const open = new Set<string>();
  // All other blobs. A Set iterates in insertion order, so the first is the least recently used.
  const stale = new Set<string>();
  let total = 0;
  let pinned = 0;
  let uploaded = 0;

  const addToTotals = (name: string, sign: 1 | -1): void => {
    const bytes = sign * (sizes.get(name) ?? 0);
    total += bytes;
    if (pins.has(name)) pinned += bytes;
    else if (uploads.has(name)) uploaded += bytes;
  };
  /** Updates one blob and all sums. */
  const change = (name: string, mutate: () => void): void => {
    addToTotals(name, -1);
    mutate();
    addToTotals(name, 1);
    if (!sizes.has(name) || pins.has(name) || uploads.has(name)) stale.delete(name);
    else stale.add(name);
  };
  const forgetOldUploads = (): void => {
    for (const [name, since] of uploads) {
      if (open.has(name)) continue;
      if (now() - since < uploadMsMax) return;
      change(name, () => uploads.delete(name));
    }
  };
  const drop = (name: string): void =>
    change(name, () => {
      sizes.delete(name);
      uploads.delete(name);
      open.delete(name);
    });
  const refuse = (bytes: number): never => {
    const detail = { bytes, pinnedBytes: pinned, uploadedBytes: uploaded, quotaBytes };
    throw new StorageError({ code: 'BLOB_QUOTA', ...detail });
  };
  const checkShare = (bytes: number): void => {
    if (uploaded + bytes <= Math.floor((quotaBytes - pinned) * uploadShare)) return;
    mark('B15');
    refuse(bytes);
  };
  const victimsAmong = (bytes: number, kinds: readonly Iterable<string>[]): readonly string[] => {
    const victims: string[] = [];
    let freed = 0;
    for (const kind of kinds)
      for (const name of kind) {
        if (total - freed + bytes <= quotaBytes) break;
        if (pins.has(name) || open.has(name) || !sizes.has(name)) continue;
        victims.push(name);
        freed += sizes.get(name)!;
      }
    if (total - freed + bytes > quotaBytes) refuse(bytes);
    victims.forEach(drop);
    return victims;
  };
  return {
    bytes: () => total,
    has: (name) => sizes.has(name),
    size: (name) => sizes.get(name) ?? null,
    add: (name, bytes) => {
      stale.delete(name);
      change(name, () => sizes.set(name, bytes));
    },
    touch: (name) => {
      if (stale.delete(name)) stale.add(name);
    },
    drop,
    pin: (name) => change(name, () => pins.set(name, (pins.get(name) ?? 0) + 1)),
    release: (name) =>
      change(name, () => {
        const count = pins.get(name);
        assert(count !== undefined, 'what is released was pinned');
        if (count === 1) pins.delete(name);
        else pins.set(name, count - 1);
      }),
    isPinned: (name) => pins.has(name),
    isUpload: (name) => {
      forgetOldUploads();
      return uploads.has(name);
    },
    files: () => [...sizes.keys()].filter((name) => !open.has(name)),
    makeRoom: (bytes) => {
      forgetOldUploads();
      return victimsAmong(bytes, [stale, uploads.keys()]);
    },
    makeRoomForUpload: (bytes) => {
      forgetOldUploads();
      checkShare(bytes);
      return victimsAmong(bytes, [stale]);
    },
    upload: (name, isOpen) => {
      if (stale.has(name)) checkShare(sizes.get(name)!);
      change(name, () => {
        uploads.delete(name);
        uploads.set(name, now());
      });
      if (isOpen) open.add(name);
      else open.delete(name);
    },
    named: (name) => change(name, () => uploads.delete(name)),
  };
}
