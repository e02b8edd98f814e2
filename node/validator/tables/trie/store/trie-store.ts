/**
 * Stores the tables of format 2, each in a folder of its own.
 *
 * - `segments.ts` has a table's append-only files.
 * - node/sandbox/trie/ writes a trie into them as chunks, and finds and changes rows there.
 * - `kernel-threads.ts` gives large changes to other threads (`kernel-worker.ts`, `round-files.ts`).
 * - `lane-updates.ts` remembers what lanes have written before their version is final.
 * - `versions.ts` finds a version by its root, and knows which segments are still needed.
 *
 * This file deletes the other segments after a day, or earlier if all tables together have too many.
 * @see spec/protocol/storage.md B44
 */

import { existsSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { mark } from '../../../../../protocol/assert.ts';
import { type Hex, hex } from '../../../../../protocol/bytes.ts';
import { turns } from '../../../../base/async.ts';
import { limitKernelCache } from '../../../../sandbox/trie/kernel.ts';
import type { SkippedWithin } from '../../../storage/chain/jump-log.ts';
import { disposableFailure, StorageError } from '../../../storage/error.ts';
import { type Eviction, retiredMs } from '../../page-store/page-store.ts';
import { OpenFiles, Segments } from './segments.ts';
import { TrieVersions } from './versions.ts';

const segmentBytesMin = 4 * 1024 * 1024;
/** Small, because sandboxes read most rows, and other threads make large changes. */
const kernelCacheBytes = 16 * 1024 * 1024;

export type TrieStoreOptions = {
  /** Created with the first version. */
  readonly directory: string;
  /** The limit on the segments that only earlier versions need. */
  readonly retiredBytesMax: number;
  /** Called when a bucket of a table has lost a chunk. */
  readonly damaged: (table: Uint8Array) => void;
  readonly skippedWithin?: SkippedWithin;
  readonly segmentBytes?: number;
};

export type TrieStore = {
  /** The separator must be that of the table's final head: another one deletes what is stored. */
  readonly open: (table: Uint8Array, separator: string | null) => Promise<TrieVersions>;
  /** Whether this node may have any data of the table. */
  readonly has: (table: Uint8Array) => boolean;
  /** Flushes a table, deletes retired segments that are too old or too many, and unloads an idle table. */
  readonly flush: (table: Uint8Array, timeMs: number) => Promise<void>;
  readonly drop: (table: Uint8Array) => Promise<void>;
  readonly retiredBytes: () => number;
  readonly eviction: (table: Uint8Array) => Eviction | null;
  /** The size of the rows that this node keeps, and that of the table's files. */
  readonly bytes: (table: Uint8Array) => { readonly held: number; readonly all: number };
  readonly close: () => Promise<void>;
};

type OpenTable = {
  readonly versions: TrieVersions;
  /** The chain times at which the segments below each offset were retired, oldest first. */
  readonly retired: { readonly end: number; readonly timeMs: number }[];
  eviction: Eviction | null;
};

function retiredBytesOf({ versions, retired }: OpenTable): number {
  return Math.max(0, (retired.at(-1)?.end ?? 0) - versions.segments.start);
}

export async function openTrieStore(options: TrieStoreOptions): Promise<TrieStore> {
  const { directory, segmentBytes = segmentBytesMin } = options;
  limitKernelCache(kernelCacheBytes);
  const failure = (action: 'open' | 'write') => (cause: unknown) =>
    Promise.reject(
      cause instanceof StorageError ? cause : disposableFailure(directory, action, cause),
    );
  const onDisk = new Set(
    existsSync(directory) ? await readdir(directory).catch(failure('open')) : [],
  );
  const files = new OpenFiles();
  const tables = new Map<Hex, OpenTable>();
  /** Those that have retired segments. */
  const retiring = new Set<OpenTable>();
  const { exclusive, settled } = turns();
  const retiredBytes = (): number =>
    [...retiring].reduce((sum, table) => sum + retiredBytesOf(table), 0);

  const remove = async (name: Hex): Promise<void> => {
    tables.get(name)?.versions.segments.drop();
    retiring.delete(tables.get(name)!);
    tables.delete(name);
    onDisk.delete(name);
    files.close(join(directory, name));
    await rm(join(directory, name), { recursive: true, force: true });
  };
  const load = async (table: Uint8Array, separator: string | null): Promise<TrieVersions> => {
    const name = hex(table);
    if (tables.get(name)?.versions.separator === separator) return tables.get(name)!.versions;
    if (tables.has(name)) await remove(name);
    const folder = join(directory, name);
    const segments = new Segments(folder, files, segmentBytes);
    const entries = existsSync(folder) ? await segments.load() : [];
    const versions = new TrieVersions(segments, separator, entries, () => options.damaged(table));
    tables.set(name, { versions, retired: [], eviction: null });
    return versions;
  };
  /** An earlier root can become needed again, so each segment is checked once more. */
  const removeOldest = async (table: OpenTable): Promise<void> => {
    const { versions, retired } = table;
    if (versions.retiredEnd() > versions.segments.start) await versions.segments.removeOldest();
    else retired.length = 0;
    while (retired.length > 0 && retired[0]!.end <= versions.segments.start) retired.shift();
    if (retired.length === 0) retiring.delete(table);
  };
  const collect = async (table: OpenTable, timeMs: number): Promise<void> => {
    mark('B44');
    const { versions, retired } = table;
    const end = versions.retiredEnd();
    if (end > (retired.at(-1)?.end ?? versions.segments.start)) {
      retired.push({ end, timeMs });
      retiring.add(table);
    }
    const keptMs = retiredMs + (options.skippedWithin?.(retiredMs) ?? 0);
    while (retired.length > 0 && retired[0]!.timeMs + keptMs <= timeMs) await removeOldest(table);
    while (retiredBytes() > options.retiredBytesMax) {
      const largest = [...retiring].reduce((a, b) =>
        retiredBytesOf(a) >= retiredBytesOf(b) ? a : b,
      );
      largest.eviction = { timeMs: largest.retired[0]!.timeMs };
      await removeOldest(largest);
    }
  };

  return {
    open: async (table, separator) => {
      const known = tables.get(hex(table))?.versions;
      if (known?.separator === separator) return known;
      return exclusive('', () => load(table, separator)).catch(failure('open'));
    },
    has: (table) =>
      onDisk.has(hex(table)) || (tables.get(hex(table))?.versions.segments.end ?? 0) > 0,
    flush: async (table, timeMs) => {
      const open = tables.get(hex(table));
      if (open === undefined) return;
      const isOpen = (): boolean => tables.get(hex(table)) === open;
      // A full disk must not prevent the deletion that makes room.
      await open.versions
        .flush()
        .finally(() => exclusive('', async () => isOpen() && collect(open, timeMs)))
        .catch(failure('write'));
      open.versions.unloadIfIdle(timeMs);
    },
    drop: async (table) => {
      if (tables.has(hex(table)) || onDisk.has(hex(table)))
        await exclusive('', () => remove(hex(table))).catch(failure('write'));
    },
    retiredBytes,
    eviction: (table) => tables.get(hex(table))?.eviction ?? null,
    bytes: (table) => {
      const { copies = [], segments } = tables.get(hex(table))?.versions ?? {};
      const held = copies.reduce((sum, stub) => sum + (stub?.bytes ?? 0), 0);
      return { held, all: segments === undefined ? 0 : segments.end - segments.start };
    },
    close: async () => {
      await settled(null);
      await Promise.allSettled([...tables.values()].map(({ versions }) => versions.flush()));
      files.close();
    },
  };
}
