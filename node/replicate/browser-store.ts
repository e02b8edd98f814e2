/** A peer's store in IndexedDB. Tabs take turns by a Web Lock and hear of changes by a BroadcastChannel. */
import { openDB } from 'idb';
import { CollectionError } from '../../protocol/replication/error.ts';
import type { Store } from '../ports.ts';
import { type PeerStore, randomBytes, recordsOn } from './store.ts';

/** What Node's types lack. */
type PageGlobals = {
  readonly navigator?: {
    readonly locks?: { request<T>(name: string, work: () => Promise<T>): Promise<T> };
  };
  readonly IDBKeyRange?: { bound(from: unknown, to: unknown): never };
};

export function browserStore(name: string): PeerStore {
  const { navigator, IDBKeyRange: ranges } = globalThis as PageGlobals;
  const locks = navigator?.locks;
  if (locks === undefined || ranges === undefined)
    throw new CollectionError(
      'COLLECTION_CLOSED',
      'browserStore needs a page from https: or localhost; use memoryStore elsewhere',
    );
  const full = `anwansi/${name}`;
  const opening = openDB(full, 1, {
    upgrade: (database) => void database.createObjectStore('records'),
  });
  const channel = new BroadcastChannel(full);
  const store: Omit<Store, 'close'> = {
    get: async (_bucket, key) => (await (await opening).get('records', key as never)) ?? null,
    batch: async (changes) => {
      const { store: records, done } = (await opening).transaction('records', 'readwrite', {
        durability: 'strict',
      });
      // A copy, because IndexedDB would keep the whole buffer behind a view.
      await Promise.all([
        done,
        ...changes.map(({ key, value }) =>
          value === null ? records.delete(key as never) : records.put(value.slice(), key as never),
        ),
      ]);
    },
    range: async (_bucket, { from, to, limit }) => {
      const { store: records } = (await opening).transaction('records');
      const range = ranges.bound(from, to);
      const [keys, values] = await Promise.all([
        records.getAllKeys(range, limit),
        records.getAll(range, limit),
      ]);
      return values.map((value, at) => [new Uint8Array(keys[at] as ArrayBuffer), value]);
    },
  };
  return {
    identity: () =>
      locks.request(full, async () => {
        const database = await opening;
        const seed: Uint8Array = (await database.get('records', 'seed')) ?? randomBytes(32);
        await database.put('records', seed, 'seed');
        return { seed, location: '' };
      }),
    exclusive: (work) => locks.request(full, () => work(recordsOn(store))),
    announce: () => channel.postMessage(null),
    listen: (changed) => channel.addEventListener('message', changed),
    close: async () => {
      channel.close();
      (await opening).close();
    },
    bytesMax: 2 ** 30,
  };
}
