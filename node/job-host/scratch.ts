/** Scratch space in one temporary file. */
import { readSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assert } from '../../protocol/assert.ts';
import { systemReason } from '../base/system-error.ts';
import { removeTemporaryFolder, temporaryFolder } from '../base/temporary.ts';
import type { Scratch } from '../client/jobs/host.ts';
import { JobError } from '../program/job-error.ts';

/** Scratch space whose reads are synchronous. */
export type FileScratch = Pick<Scratch, 'close'> & {
  readonly store: (bytes: Uint8Array) => Promise<{
    readonly read: (target: Uint8Array, offset: number) => void;
  }>;
};

/** @throws TEMPORARY_FOLDER, also from `store` if the disk is full */
export async function openScratch(parent: string = tmpdir()): Promise<FileScratch> {
  const unwritable = (cause: unknown): never => {
    const message = `intermediate rows cannot be written to ${parent}: ${systemReason(cause)}`;
    throw new JobError({ code: 'TEMPORARY_FOLDER', message }, { cause });
  };
  const folder = temporaryFolder('rows', parent);
  const file = await open(join(folder, 'rows'), 'wx+').catch(unwritable);
  // An open file outlives its name, so the system frees it even if this process is killed.
  // Where it cannot be removed while it is open, `close` removes it.
  await removeTemporaryFolder(folder).catch(() => undefined);
  let end = 0;
  return {
    store: async (bytes) => {
      const start = end;
      end += bytes.length;
      for (let at = 0; at < bytes.length; )
        at += (await file.write(bytes, at, bytes.length - at, start + at).catch(unwritable))
          .bytesWritten;
      return {
        // Reads are small and mostly cached, so a trip to the thread pool would cost more than they do.
        read: (target, offset) => {
          const length = readSync(file.fd, target, 0, target.length, start + offset);
          assert(length === target.length, 'a read stays within the scratch file');
        },
      };
    },
    close: async () => {
      await file.close();
      await removeTemporaryFolder(folder);
    },
  };
}
