/** Measures free disk space, and sets the limits below which it is reported. */
import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';

/** Below this many free bytes a node is not ready, and `node doctor` fails. */
export const freeBytesMin = 256 * 1024 ** 2;
/** Below this many free bytes a running node warns. */
export const freeBytesLow = 4 * 1024 ** 3;
/** At or below this many free bytes `node doctor` warns, so it does so earlier than the node. */
export const freeBytesAdvised = 5 * 1024 ** 3;

export const diskRemedy =
  'Free some space. In config.toml, set or lower history.keep_days to prune old blocks, or lower blobs.quota_bytes. On an archive, history.keep_days also deletes the history of tables.';

/** The disk of a directory: the bytes that are used, and those that are free for this user. */
export async function diskSpace(
  directory: string,
): Promise<{ readonly usedBytes: number; readonly freeBytes: number }> {
  // Blocks have the size `frsize`, which older versions of Node lack. On shared folders, `bsize` is larger.
  const found: StatsFs & { readonly frsize?: number } = await statfs(directory);
  const { blocks, bfree, bavail } = found;
  const blockBytes = found.frsize || found.bsize;
  return { usedBytes: (blocks - bfree) * blockBytes, freeBytes: bavail * blockBytes };
}

export async function freeBytes(directory: string): Promise<number> {
  return (await diskSpace(directory)).freeBytes;
}
