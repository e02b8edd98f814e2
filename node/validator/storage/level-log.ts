/** Keeps the writes of a LevelDB database in order on disk, across the start of a new log. */

/** An upper bound on what an entry costs in memory beyond twice its bytes, and the size of one block. */
const entryBytesMax = 256;
const blockBytes = 4_096;

/** LevelDB reports its cache and its write buffer only as a sum, so the database must have no cache. */
export const withoutCache = { cacheSize: 0 } as const;

/**
 * Whether a batch must be flushed because it may be the last one in its log.
 *
 * LevelDB starts a new log at the first write after its write buffer has filled, and does not flush
 * the old one. A power failure could then lose the end of the old log, but keep later batches.
 */
export function mayEndLog(
  database: { readonly getProperty: (name: string) => string },
  writeBufferSize: number,
  entryBytes: readonly number[],
): boolean {
  const usedBytes = Number(database.getProperty('leveldb.approximate-memory-usage'));
  const addedBytes = entryBytes.reduce((sum, bytes) => sum + 2 * bytes + entryBytesMax, blockBytes);
  return usedBytes + addedBytes > writeBufferSize;
}
