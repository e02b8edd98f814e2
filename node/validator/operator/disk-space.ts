/** Measures free disk space, and sets the limits below which it is reported. */
import { statfs } from 'node:fs/promises';

/** Below this many free bytes a node is not ready, and `node doctor` fails. */
export const freeBytesMin = 256 * 1024 ** 2;
/** Below this many free bytes a running node warns. */
export const freeBytesLow = 4 * 1024 ** 3;
/** At or below this many free bytes `node doctor` warns, so it does so earlier than the node. */
export const freeBytesAdvised = 5 * 1024 ** 3;

export const diskRemedy =
  'Free some space. In config.toml, set or lower history.keep_days to prune old blocks, or lower blobs.quota_bytes.';

/** The bytes that are free for this user on the disk of a directory. */
export async function freeBytes(directory: string): Promise<number> {
  const { bavail, bsize } = await statfs(directory);
  return bavail * bsize;
}
