/** Stores batch tickets in the data directory, so that an interrupted command can be safely rerun. */
import { readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { type FileLock, tryLockFile } from '../../base/file-lock.ts';
import { flushFolder, makeFolder } from '../../base/folders.ts';
import { operatorPaths } from '../../base/paths.ts';
import { systemCode } from '../../base/system-error.ts';
import { parseJson } from '../../client/http/transport.ts';
import type { TicketKeeper } from '../../client/tables/apply.ts';
import { TableError } from '../../verifier/tables/error.ts';

const ticketSchema = z.object({
  network: z.string().optional(),
  table: z.string().regex(/^[0-9a-f]{64}$/),
  tag: z.string().regex(/^\d{1,20}$/),
  since: z.number().int().min(0),
  latestMs: z.number().int(),
  earliestMs: z.number().int().optional(),
  /** Missing in the tickets of 0.4, whose names do not show it. */
  expected: z.number().nullable().optional(),
});

type TicketFolder = TicketKeeper & {
  /** Call this once the user has been told the outcome of the batch. */
  readonly forget: () => Promise<void>;
  /** The ticket's path, or '' if there is none. */
  readonly file: () => string;
  /** Lets another process take the ticket over, as the end of this process does. */
  readonly unlock: () => Promise<void>;
};

/** @param expected - A request for another version is a different request, even with the same batch. */
export async function ticketFolder(
  directory: string | null,
  expected?: number,
): Promise<TicketFolder> {
  const folder = join((await operatorPaths(directory)).data, 'table-batches');
  const pathOf = (name: string, extension: string): string =>
    join(folder, `${name}${expected === undefined ? '' : `-${expected}`}.${extension}`);
  let file = '';
  let lock: FileLock | undefined;
  return {
    file: () => file,
    unlock: async () => {
      await lock?.release();
      lock = undefined;
    },
    get: async (name) => {
      await makeFolder(folder, 0o700);
      lock ??= await lockTicket(pathOf(name, 'lock'));
      for (const path of new Set([pathOf(name, 'json'), join(folder, `${name}.json`)])) {
        const bytes = await readFile(path).catch((error: unknown) => {
          if (systemCode(error) !== 'ENOENT') throw error;
        });
        if (bytes === undefined) continue;
        const { data } = ticketSchema.safeParse(parseJson(bytes));
        if (data?.expected === null && expected !== undefined) continue;
        file = path;
        if (data !== undefined) return data;
        throw new TableError('TABLE_FATE_UNKNOWN', 'the ticket of an earlier try is damaged');
      }
      return undefined;
    },
    set: async (name, ticket) => {
      const path = pathOf(name, 'json');
      const text = JSON.stringify({ ...ticket, expected: expected ?? null });
      await writeFile(`${path}.${ticket.tag}`, text, { flush: true });
      await rename(`${path}.${ticket.tag}`, path);
      if (file !== '' && file !== path) await rm(file, { force: true });
      await flushFolder(folder);
      file = path;
    },
    forget: async () => {
      if (file !== '') await rm(file, { force: true });
    },
  };
}

/** The holder deletes the file at the end, so the lock counts only if its file is still the one at the path. */
async function lockTicket(path: string): Promise<FileLock> {
  const inode = async (): Promise<bigint | undefined> =>
    (await stat(path, { bigint: true }).catch(() => null))?.ino;
  await writeFile(path, '', { flag: 'wx' }).catch((error: unknown) => {
    if (systemCode(error) !== 'EEXIST') throw error;
  });
  const before = await inode();
  const lock = tryLockFile(path);
  if (lock === null || before !== (await inode())) {
    await lock?.release();
    throw new TableError(
      'TABLE_BATCH_UNDER_WAY',
      'another process is applying an equal batch, so this one was not sent',
    );
  }
  // Windows cannot delete an open file, which then simply stays.
  return {
    release: () =>
      rm(path, { force: true })
        .catch(() => undefined)
        .then(lock.release),
  };
}
