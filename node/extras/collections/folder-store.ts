/** A peer's store in a folder. Processes that share it take turns holding its database open. */
import { existsSync, unwatchFile, watchFile } from 'node:fs';
import { readdir, realpath, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { hex } from '../../../protocol/bytes.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { poll, semaphore, wait } from '../../base/async.ts';
import { makeFolder, writeSecretOnce } from '../../base/files.ts';
import type { Store } from '../../base/interfaces.ts';
import { readKey } from '../../validator/operator/keys.ts';
import { StorageError } from '../../validator/storage/error.ts';
import { openLevelStore } from '../../validator/storage/level.ts';
import { type PeerStore, type RecordsById, randomBytes, recordsOn } from './store.ts';

/** The interval for polling the `wanted` and `changed` files, and for retrying the database lock. */
const pollMs = 40;
/** A process holds the database at least this long, so that two busy processes both make progress. */
const tenureMs = 200;
const lockTimeoutMs = 30_000;

/** LevelDB loses its lock if its own process tries to open it again. */
const openHere = new Set<string>();

const damagedStore = (folder: string, cause?: unknown): CollectionError =>
  new CollectionError(
    'COLLECTION_STORE_DAMAGED',
    `${folder} is damaged; keep it, since it may be the only copy of what was written here`,
    { cause },
  );

/**
 * Creates a store that keeps a peer's data in a folder on disk.
 * @param keyFile - Created if it is missing.
 */
export function folderStore(
  folder: string,
  keyFile: string = join(folder, 'keys', 'author.key'),
): PeerStore {
  const directory = join(folder, 'store');
  const turn = semaphore(1);
  const stops: (() => void)[] = [];
  let held: { store: Store; records: RecordsById; path: string; sinceMs: number } | null = null;
  let announcing: Promise<void> | null = null;
  /**
   * After one call times out, the calls queued after it try only once, so that `close` gets its turn.
   */
  let hasGivenUp = false;

  const touch = (name: string): Promise<void> => writeFile(join(folder, name), '.').catch(() => {});
  const watch = (name: string, listener: () => void): void => {
    watchFile(join(folder, name), { interval: pollMs, persistent: false }, listener);
    stops.push(() => unwatchFile(join(folder, name), listener));
  };
  const inTurn = async <T>(work: () => Promise<T>): Promise<T> => {
    const give = await turn.take();
    return work().finally(give);
  };
  const acquire = async (): Promise<RecordsById> => {
    const untilMs = hasGivenUp ? 0 : performance.now() + lockTimeoutMs;
    await makeFolder(directory);
    const path = await realpath(directory);
    // Without this file, LevelDB would create a new database and delete the tables of the old one.
    const hasTables = (await readdir(directory)).some((name) => /^\d+\.(ldb|sst|log)$/.test(name));
    if (hasTables && !existsSync(join(directory, 'CURRENT'))) throw damagedStore(folder);
    const tryOpen = async (): Promise<RecordsById | undefined> => {
      let locked: unknown;
      if (!openHere.has(path)) {
        openHere.add(path);
        try {
          const store = await openLevelStore({
            directory,
            network: hash('collection', 'store', 1),
            // Processes take turns, and open the store far too often to verify its files each time.
            checkedBytesMax: 0,
          });
          held = { store, records: recordsOn(store), path, sinceMs: performance.now() };
          return held.records;
        } catch (error) {
          openHere.delete(path);
          if ((error as StorageError).code !== 'STORE_LOCKED') throw error;
          locked = error;
        }
      }
      await touch('wanted');
      if (performance.now() > untilMs) {
        hasGivenUp = true;
        setImmediate(() => (hasGivenUp = false));
        throw (
          locked ?? new StorageError({ code: 'STORE_LOCKED', directory, processId: process.pid })
        );
      }
      return undefined;
    };
    return poll(tryOpen, { intervalMs: pollMs });
  };
  const release = async (): Promise<void> => {
    const was = held;
    held = null;
    await was?.store.close().finally(() => openHere.delete(was.path));
  };
  watch('wanted', () => {
    const asked = held;
    if (asked === null || performance.now() - asked.sinceMs < tenureMs) return;
    void inTurn(async () => {
      if (held !== asked) return;
      // Any problem with the database is reported when it is reopened.
      await release().catch(() => {});
      await wait(2 * pollMs);
    });
  });

  return {
    identity: async () => {
      const keys = dirname(keyFile);
      for (const path of [directory, keys]) await makeFolder(path);
      await writeSecretOnce(keyFile, `${hex(randomBytes(32))}\n`);
      const { ino } = await stat(directory, { bigint: true });
      // A file's ctime identifies the store, because no copy or restored backup can preserve it.
      const mark = join(folder, 'created');
      await writeFile(mark, '', { flag: 'a' });
      const { ctimeNs } = await stat(mark, { bigint: true });
      return { seed: await readKey({ keys }, keyFile), location: `${ino} ${ctimeNs}` };
    },
    exclusive: (work) =>
      inTurn(async () => work(held?.records ?? (await acquire()))).catch((error: unknown) => {
        const isCorrupt = error instanceof StorageError && error.code === 'STORE_CORRUPT';
        throw isCorrupt ? damagedStore(folder, error) : error;
      }),
    announce: () => {
      announcing ??= wait(pollMs).then(async () => {
        await touch('changed');
        announcing = null;
      });
    },
    listen: (changed) => watch('changed', changed),
    close: async () => {
      for (const stop of stops) stop();
      await inTurn(release);
      await announcing;
    },
    bytesMax: 2 ** 34,
  };
}
