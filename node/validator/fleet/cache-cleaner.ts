/** Clears a worker's whole cache when its seat deletes a job, because a worker knows tasks but no jobs. */
import type { Blobs } from '../storage/blobs/blobs.ts';
import type { FleetLog } from './connection.ts';

export type CacheCleaner = {
  readonly track: <T>(task: Promise<T>) => Promise<T>;
  /** Starts clearing if the seat's cache id has changed. */
  readonly clear: (cacheId: string | undefined) => void;
  /** The last cache id for which the cache was cleared. */
  readonly cleared: () => string | undefined;
};

export function cacheCleaner(cache: Blobs, log: FleetLog): CacheCleaner {
  const tasks = new Set<Promise<unknown>>();
  let cleared: string | undefined;
  let isClearing = false;
  const clear = async (cacheId: string | undefined): Promise<void> => {
    isClearing = true;
    try {
      // These may belong to the deleted job. What later tasks pin is needed by an open job.
      await Promise.allSettled(tasks);
      await cache.erase(await cache.storedNames());
      cleared = cacheId;
    } catch (reason) {
      log.warn({ reason }, 'the cache was not cleared');
    }
    isClearing = false;
  };
  return {
    track: (task) => {
      tasks.add(task);
      return task.finally(() => tasks.delete(task));
    },
    clear: (cacheId) => {
      if (cacheId !== cleared && !isClearing) void clear(cacheId);
    },
    cleared: () => cleared,
  };
}
