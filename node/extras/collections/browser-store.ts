/** A peer's store in IndexedDB, which tabs share through a Web Lock and a BroadcastChannel. */
import { type IDBPDatabase, openDB } from 'idb';
import { CollectionError } from '../../../protocol/collections/error.ts';
import type { Store } from '../../base/interfaces.ts';
import { type PeerStore, randomBytes, recordsOn } from './store.ts';

/** Browser globals that Node's type definitions lack. */
type PageGlobals = {
  readonly navigator?: {
    readonly locks?: { request<T>(name: string, work: () => Promise<T>): Promise<T> };
    readonly storage?: { persist?(): Promise<boolean> };
  };
  readonly IDBKeyRange?: KeyRanges;
};
type KeyRanges = { bound(from: unknown, to: unknown): never };

/** Creates a store that keeps a peer's data in the browser's IndexedDB. */
export function browserStore(name: string): PeerStore {
  const { navigator, IDBKeyRange: ranges } = globalThis as PageGlobals;
  const locks = navigator?.locks;
  if (locks === undefined || ranges === undefined)
    throw new CollectionError(
      'COLLECTION_CLOSED',
      'browserStore needs a page from https: or localhost; use memoryStore elsewhere',
    );
  const full = `anwansi/${name}`;
  const channel = new BroadcastChannel(full);
  let connection: IDBPDatabase | undefined;
  let seed: Uint8Array | undefined;

  /**
   * Reconnects if needed: the user can clear the site's data, or another tab can delete the database.
   */
  const connect = async (): Promise<IDBPDatabase> => {
    if (connection !== undefined && isOpen(connection)) return connection;
    const database: IDBPDatabase = await openDB(full, 1, {
      upgrade: (created) => void created.createObjectStore('records'),
      blocking: () => database.close(),
    });
    connection = database;
    // If the store was cleared, keep the key that this page has been writing with.
    seed = (await database.get('records', 'seed')) ?? seed ?? randomBytes(32);
    if ((await database.count('records', 'seed')) === 0)
      await database.put('records', seed, 'seed');
    // Otherwise the browser may evict what could be the only copy. It may prompt the user, or refuse.
    navigator?.storage?.persist?.().catch(() => {});
    return database;
  };
  /**
   * Runs work on a single connection, so that it never reads from one database and writes to another.
   */
  const locked = <T>(work: (database: IDBPDatabase) => Promise<T>): Promise<T> =>
    locks.request(full, () =>
      connect()
        .then(work)
        .catch((error: unknown) => {
          if (!(error instanceof DOMException)) throw error;
          if (error.name !== 'QuotaExceededError') connection?.close();
          throw browserFailure(error);
        }),
    );
  return {
    identity: () => locked(async () => ({ seed: seed!, location: '' })),
    exclusive: (work) => locked((database) => work(recordsOn(storeOn(database, ranges)))),
    announce: () => channel.postMessage(null),
    listen: (changed) => channel.addEventListener('message', changed),
    close: async () => {
      channel.close();
      connection?.close();
    },
    bytesMax: 2 ** 30,
  };
}

/** False after `close`, and after the browser has terminated the connection. */
function isOpen(database: IDBPDatabase): boolean {
  try {
    database.transaction('records').done.catch(() => {});
    return true;
  } catch {
    return false;
  }
}

function browserFailure(cause: DOMException): CollectionError {
  if (cause.name === 'QuotaExceededError')
    return new CollectionError(
      'COLLECTION_FULL',
      "the browser's storage quota for this site is full",
      {
        cause,
      },
    );
  const reason = `the browser has closed or refused the store: ${cause.message}`;
  return new CollectionError('COLLECTION_CLOSED', reason, { cause });
}

function storeOn(database: IDBPDatabase, ranges: KeyRanges): Omit<Store, 'close'> {
  return {
    get: async (_bucket, key) => (await database.get('records', key as never)) ?? null,
    batch: async (changes) => {
      const { store: records, done } = database.transaction('records', 'readwrite', {
        durability: 'strict',
      });
      // Copy the value, because IndexedDB would store the view's whole underlying buffer.
      await Promise.all([
        done,
        ...changes.map(({ key, value }) =>
          value === null ? records.delete(key as never) : records.put(value.slice(), key as never),
        ),
      ]);
    },
    range: async (_bucket, { from, to, limit }) => {
      const { store: records, done } = database.transaction('records');
      const range = ranges.bound(from, to);
      const [keys, values] = await Promise.all([
        records.getAllKeys(range, limit),
        records.getAll(range, limit),
        done,
      ]);
      return values.map((value, at) => [new Uint8Array(keys[at] as ArrayBuffer), value]);
    },
  };
}
