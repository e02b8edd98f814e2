/** Closes the files that a sandboxed child inherits, such as those of the node's database. */
import { closeSync, fstatSync, readdirSync } from 'node:fs';

/**
 * The folder in which the system lists the open files of this process. On Windows, children inherit
 * none.
 */
export const openFilesFolder: string | null =
  { linux: '/proc/self/fd', win32: null }[process.platform as string] ?? '/dev/fd';

/** Standard input, output and error, and the channel to the parent. */
const ownCount = 4;
/**
 * How many file descriptors to try if the system does not list them. Descriptors are allocated lowest
 * first.
 */
const triedCount = 1_024;

/**
 * Closes all files and folders that this process has open. Node itself only needs pipes, sockets
 * and events. Called before any untrusted data is read.
 */
export function closeInheritedFiles(): void {
  if (openFilesFolder === null) return;
  for (const number of openFiles(openFilesFolder)) {
    if (number < ownCount) continue;
    try {
      const found = fstatSync(number);
      if (found.isFile() || found.isDirectory()) closeSync(number);
    } catch {
      // Not open, like the descriptor of the list itself.
    }
  }
}

function openFiles(folder: string): readonly number[] {
  try {
    return readdirSync(folder).map(Number);
  } catch {
    return Array.from({ length: triedCount }, (_, number) => number);
  }
}
