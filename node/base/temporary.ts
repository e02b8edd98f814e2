/** Temporary folders that are removed when this process ends, at the latest. */
import { mkdtempSync, rmSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ProtocolError } from '../../protocol/errors.ts';
import { systemReason } from './system-error.ts';

/** The error for an unusable temporary folder. */
class TemporaryError extends ProtocolError<{ readonly code: 'TEMPORARY_FOLDER' }> {
  constructor(path: string, cause: unknown) {
    const message = `cannot create a temporary folder in ${path}: ${systemReason(cause)}`;
    super({ code: 'TEMPORARY_FOLDER' }, message, { cause });
  }
}

const folders = new Set<string>();
const removals = new Set<Promise<void>>();
let isWatched = false;

/**
 * Creates a folder that only its user can access; `name` describes its purpose.
 * @throws TemporaryError
 */
export function temporaryFolder(name: string, parent: string = tmpdir()): string {
  if (!isWatched) process.once('exit', removeTemporaryFolders);
  isWatched = true;
  // Synchronously, so that no signal can interrupt before the folder is registered.
  try {
    const folder = mkdtempSync(join(parent, `anwansi-${name}-`));
    folders.add(folder);
    return folder;
  } catch (cause) {
    throw new TemporaryError(parent, cause);
  }
}

/** Removes a folder that is not needed any more. */
export async function removeTemporaryFolder(folder: string): Promise<void> {
  const removal = rm(folder, { recursive: true, force: true, maxRetries: 3 });
  removals.add(removal);
  await removal.finally(() => removals.delete(removal));
  folders.delete(folder);
}

/** Waits for the removals that are running. Deleting gigabytes can exceed a caller's timeout. */
export async function finishRemovals(): Promise<void> {
  await Promise.allSettled(removals);
}

/** Removes all remaining folders; called last. */
export function removeTemporaryFolders(): void {
  for (const folder of folders)
    try {
      rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
      folders.delete(folder);
    } catch {
      // There is no one left to report the error to.
    }
}
