/** A peer's record storage: the interface, an adapter for ordered key-value stores, and an in-memory store. */
import { concatBytes, hex, utf8 } from '../../../protocol/bytes.ts';
import { heapBytesOf } from '../../../protocol/collections/entry.ts';
import {
  codecOfRecord,
  type RecordOf,
  type RecordWork,
  recordKey,
} from '../../../protocol/collections/records.ts';
import { recent } from '../../../protocol/lru.ts';
import type { Store } from '../../base/interfaces.ts';

/** The records of one collection. */
export type Records = {
  readonly get: (keys: readonly string[]) => Promise<unknown[]> | unknown[];
  /** Atomic, and durable once it resolves. */
  readonly commit: (changes: ReadonlyMap<string, unknown>) => Promise<void> | void;
  /** The next batch of records whose keys have a prefix, in order. Empty at the end. */
  readonly scan: (prefix: string, after: string | null) => Promise<unknown[]> | unknown[];
  /** Frees the space of deleted records, for stores that do not do so automatically. */
  readonly compact?: () => Promise<void> | undefined;
};
export type RecordsById = (collection: Uint8Array) => Records;

/**
 * The storage of a peer.
 * Several tabs or processes can share one store, and then act as one author.
 */
export type PeerStore = {
  /** The seed of the store's key, and a string that differs between the store and its copies. */
  readonly identity: () => Promise<{ readonly seed: Uint8Array; readonly location: string }>;
  /** Runs work with exclusive access to the store. */
  readonly exclusive: <T>(work: (records: RecordsById) => Promise<T>) => Promise<T>;
  /**
   * `announce` notifies the store's other users of a change, and `listen` receives their notifications.
   */
  readonly announce?: () => void;
  readonly listen?: (changed: () => void) => void;
  readonly close?: () => Promise<void>;
  /** The memory that it uses, for an in-memory store. */
  readonly heapBytes?: () => number;
  /** The default quota of a collection. */
  readonly bytesMax: number;
};

export const randomBytes = (count: number): Uint8Array =>
  crypto.getRandomValues(new Uint8Array(count));

export async function perform<T>(records: Records, work: RecordWork<T>): Promise<T> {
  for (let step = work.next(); ; ) {
    if (step.done) return step.value;
    const found = records.get(step.value);
    step = work.next(Array.isArray(found) ? found : await found);
  }
}

const scannedCountMax = 512;
/** The cache holds regions, of at most 10 kB each, and each collection's head and charter. */
const cachedCountMax = 2_048;

/** The result caches records, so it is valid only while nobody else writes to the store. */
export function recordsOn(store: Omit<Store, 'close'>): RecordsById {
  const bucket = 'collection';
  const cache = recent<unknown>(cachedCountMax);
  return (id) => {
    const name = hex(id);
    const full = (key: string): Uint8Array => concatBytes(id, utf8(key));
    const remember = (key: string, record: unknown): unknown => {
      if (/^[chr]/.test(key)) cache.set(name + key, record);
      return record;
    };
    const read = async (key: string): Promise<unknown> => {
      const cached = cache.get(name + key);
      if (cached !== undefined) return cached;
      const bytes = await store.get(bucket, full(key));
      return remember(key, bytes && codecOfRecord(key).decode(bytes));
    };
    return {
      get: (keys) => {
        const reads = new Map([...new Set(keys)].map((key) => [key, read(key)]));
        return Promise.all(keys.map((key) => reads.get(key)));
      },
      commit: async (changes) => {
        await store.batch(
          [...changes].map(([key, record]) => ({
            bucket,
            key: full(key),
            value: record === null ? null : codecOfRecord(key).encode(record),
          })),
          { durable: true },
        );
        for (const [key, record] of changes) remember(key, record);
      },
      compact: () => store.compact?.(bucket, id, concatBytes(id, Uint8Array.of(0xff))),
      scan: async (prefix, after) => {
        const from = after === null ? full(prefix) : concatBytes(full(after), Uint8Array.of(0));
        const to = concatBytes(full(prefix), Uint8Array.of(0xff));
        const found = await store.range(bucket, { from, to, limit: scannedCountMax });
        return found.map(([, bytes]) => codecOfRecord(prefix).decode(bytes));
      },
    };
  };
}

/** An in-memory store for one peer at a time. Its data is lost when the program ends. */
export function memoryStore(seed: Uint8Array = randomBytes(32)): PeerStore {
  const all = new Map<string, Map<string, unknown>>();
  const records: RecordsById = (id) => {
    const name = hex(id);
    const held = all.get(name) ?? all.set(name, new Map()).get(name)!;
    return {
      get: (keys) => keys.map((key) => held.get(key) ?? null),
      commit: (changes) => {
        for (const [key, record] of changes)
          if (record === null) held.delete(key);
          else held.set(key, record);
      },
      scan: (prefix, after) =>
        [...held.keys()]
          .filter((key) => key.startsWith(prefix) && (after === null || byUtf8(key, after) > 0))
          .sort(byUtf8)
          .map((key) => held.get(key)),
    };
  };
  return {
    identity: async () => ({ seed, location: '' }),
    exclusive: (work) => work(records),
    heapBytes: () =>
      [...all.values()].reduce((sum, held) => {
        const head = held.get(recordKey('head', '')) as RecordOf<'head'> | undefined;
        return sum + heapBytesOf(head?.root.count ?? 0, head?.bytes ?? 0);
      }, 0),
    bytesMax: 2 ** 28,
  };
}

/** Sorts in UTF-8 byte order, like the other stores. */
function byUtf8(a: string, b: string): number {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1);
}
