/**
 * Remembers the failed flushes of this process.
 *
 * After a failed flush, the system may discard the unwritten data and report the next flush as a success.
 * A failure therefore lasts until the process ends. A failure to open a file loses nothing, and is not kept.
 */
import { join, resolve, sep } from 'node:path';

export type FailedFlush = { readonly path: string; readonly error: unknown };

/** For each path, its last flush, unless that has succeeded. */
const flushes = new Map<string, Promise<unknown>>();
const failures = new Map<string, FailedFlush>();

const prefixOf = (path: string): string => join(resolve(path), sep);

/** Resolves only if this flush of a file or folder succeeds, and all earlier ones do too. */
export async function trackFlush(path: string, flush: Promise<unknown>): Promise<void> {
  const name = prefixOf(path);
  const all = Promise.all([flushes.get(name), flush]);
  flushes.set(name, all);
  try {
    await all;
  } catch (error) {
    if (!failures.has(name)) failures.set(name, { path, error });
    throw error;
  }
  if (flushes.get(name) === all) flushes.delete(name);
}

/** The first failed flush of a folder, of anything in it, or of a folder that contains it. */
export function failedFlush(folder: string): FailedFlush | null {
  for (const [name, failure] of failures)
    if (name.startsWith(prefixOf(folder)) || prefixOf(folder).startsWith(name)) return failure;
  return null;
}

/** @throws the system's error of {@link failedFlush} */
export function checkFlushes(folder: string): void {
  const failure = failedFlush(folder);
  if (failure !== null) throw failure.error;
}
