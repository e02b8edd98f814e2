/** Stores files in a folder that an executor can read. */
import { randomUUID } from 'node:crypto';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Files } from '../base/interfaces.ts';

/** Files in a folder that an executor can read; the caller removes the folder. */
export function folderFiles(folder: string): Files {
  return {
    write: async (bytes) => {
      const path = join(folder, randomUUID());
      await writeFile(path, bytes);
      return path;
    },
    read: async (path) => new Uint8Array(await readFile(path)),
    remove: (path) => rm(path, { force: true }),
  };
}
