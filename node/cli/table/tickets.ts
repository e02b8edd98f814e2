/**
 * Stores batch tickets in the data directory, so that an interrupted command can be safely rerun.
 *
 * A ticket is the file NAME.json. Release 0.5 used NAME-VERSION.json with `--expect`. A running command
 * holds NAME.lock, which tells its ticket from one that was abandoned.
 *
 * The ticket of an id that was applied moves to the folder `table-ids`, so that a late repeat knows its first time.
 *
 * Equal transactions of `table call` may run together, so each has a ticket call-NAME-RANDOM.json of its own.
 * Its first command also holds NAME.first, which tells that command from a retry. Other commands test that lock
 * by taking it, so they hold NAME.probe meanwhile, or they would mistake each other for the first command.
 */

import { readdir, readFile, rename, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { poll } from '../../base/async.ts';
import { type FileLock, tryLockFile } from '../../base/file-lock.ts';
import { flushFolder, makeFolder } from '../../base/folders.ts';
import { operatorPaths } from '../../base/paths.ts';
import { systemCode } from '../../base/system-error.ts';
import { parseJson } from '../../client/http/transport.ts';
import type { TicketKeeper } from '../../client/tables/batches/tickets.ts';
import type { CallTicket } from '../../client/tables/calls/network.ts';
import type { BatchTicket } from '../../client/tables/write-types.ts';
import { TableError } from '../../verifier/tables/error.ts';

const term = z.string().nullable().exactOptional();
const ticketSchema = z.object({
  network: z.string().optional(),
  table: z.string().regex(/^[0-9a-f]{64}$/),
  tag: z.string().regex(/^\d{1,20}$/),
  since: z.number().int().min(0),
  latestMs: z.number().int(),
  earliestMs: z.number().int().optional(),
  batch: z.string().optional(),
  firstSentMs: z.number().int().optional(),
  piece: z.object({ from: z.number().int().min(0), count: z.number().int().min(1) }).optional(),
  terms: z
    .object({
      id: term,
      expected: term,
      program: term,
      entry: term,
      fuel: term,
      rounds: term,
      budget: term,
      inPieces: term,
    })
    .optional(),
  /** The only term that release 0.5 recorded. */
  expected: z.number().nullable().optional(),
});

export type TicketFolder = TicketKeeper & {
  /** For a transaction without an id. It takes over one abandoned ticket of an equal call, if there is any. */
  readonly ofCall: (call: string) => CallTicket;
  /** The path of such a ticket, or undefined. */
  readonly abandonedCall: (call: string) => Promise<string | undefined>;
  /** Call this once the user has been told the outcome of the batch. */
  readonly forget: (isApplied?: boolean) => Promise<void>;
  /** Whether this command has taken over a ticket that was abandoned too long ago to assume a retry. */
  readonly isOld: () => boolean;
  /** The path of this command's ticket, or '' if there is none. */
  readonly file: () => string;
  /** The path from which a ticket was read. */
  readonly pathOf: (ticket: BatchTicket) => string | undefined;
  /** Whether a write has got as far as looking for its ticket. */
  readonly isOpened: () => boolean;
  /** Whether the folder has no ticket of any command. */
  readonly isEmpty: () => Promise<boolean>;
  /** Lets another process take the ticket over, as the end of this process does. */
  readonly unlock: () => Promise<void>;
};

/** After this time, an equal command is as likely to be a further write as a retry. */
const retryAgeMsMax = 600_000;

const isOfId = (name: string): boolean => name.startsWith('id-');
const isOfCall = (name: string): boolean => name.startsWith('call-');

/** Makes a handler that ignores these errors of the operating system. */
const ignoring =
  (...codes: readonly unknown[]) =>
  (error: unknown): undefined => {
    if (!codes.includes(systemCode(error))) throw error;
  };
const unwritableCodes = ['ENOENT', 'ENOTDIR', 'EEXIST', 'EACCES', 'EPERM', 'EROFS', 'ENOSPC'];
/** Another command holds NAME.probe for a few milliseconds, unless its process is suspended. */
const probeWait = { intervalMs: 10, timeoutMs: 5_000 };

/** @param warn - Called if a write goes on without a ticket. An id still protects it for five minutes. */
export async function ticketFolder(
  directory: string | null,
  warn: (text: string) => void = () => {},
): Promise<TicketFolder> {
  const folder = join((await operatorPaths(directory)).data, 'table-batches');
  const idFolder = join(folder, '..', 'table-ids');
  const paths = new WeakMap<BatchTicket, string>();
  let own = { name: '', file: '' };
  let lock: FileLock | null = null;
  let firstLock: FileLock | null = null;
  let isOpened = false;
  let hasWarned = false;
  let abandonedMs: number | undefined;
  let touching: NodeJS.Timeout | undefined;

  const pathOf = (name: string, extension: string): string => join(folder, `${name}.${extension}`);
  const names = async (): Promise<readonly string[]> => {
    const files = (await readdir(folder).catch(ignoring('ENOENT', 'ENOTDIR', 'EACCES'))) ?? [];
    return files
      .filter((file) => file.endsWith('.json'))
      .map((file) => file.replace(/\.json$/, ''));
  };
  const namesOfBatch = async (batch: string): Promise<readonly string[]> =>
    (await names()).filter((name) => name === batch || name.startsWith(`${batch}-`));
  const read = async (name: string): Promise<BatchTicket | undefined> => {
    const ticket = await readTicket(pathOf(name, 'json'));
    if (ticket !== undefined) paths.set(ticket, pathOf(name, 'json'));
    return ticket;
  };
  /** A long write touches its ticket, so that the file's time is that of the interruption. */
  const take = async (name: string, file: string): Promise<void> => {
    own = { name, file };
    abandonedMs ??= Date.now() - ((await stat(file).catch(() => null))?.mtimeMs ?? Date.now());
    const touch = (): Promise<void> => utimes(own.file, new Date(), new Date()).catch(() => {});
    if (abandonedMs <= retryAgeMsMax) touching ??= setInterval(touch, retryAgeMsMax / 10).unref();
  };
  const isRunningElsewhere = async (name: string, extension = 'lock'): Promise<boolean> => {
    if (name === own.name) return false;
    const trial = await tryLockTicket(pathOf(name, extension));
    await trial?.release();
    return trial === null;
  };
  /** If that cannot be found out, the answer is no, with which no further call is sent. */
  const isFirstRunning = async (name: string): Promise<boolean> => {
    const tryProbe = async () => (await tryLockTicket(pathOf(name, 'probe'))) ?? undefined;
    const probe = await poll(tryProbe, probeWait);
    return probe !== undefined && isRunningElsewhere(name, 'first').finally(probe.release);
  };
  /** An id or a call also works from a read-only container, but a call must not leave an outdated ticket. */
  const ifWritable = (name: string, work: () => Promise<void>): Promise<void> =>
    work().catch((error: unknown) => {
      const isOptional = isOfId(name) || (isOfCall(name) && own.file === '');
      ignoring(...(isOptional ? unwritableCodes : []))(error);
      const risk = isOfId(name)
        ? 'a retry of this id is safe for only five minutes'
        : 'a retry of this call can apply it twice';
      if (!hasWarned) warn(`${folder} cannot be written, so ${risk}`);
      hasWarned = true;
    });
  const open = (name: string): Promise<void> =>
    ifWritable(name, async () => {
      await makeFolder(folder, 0o700);
      lock ??= await tryLockTicket(pathOf(name, 'lock'));
    });
  const set: TicketKeeper['set'] = (name, ticket) =>
    ifWritable(name, async () => {
      const path = pathOf(name, 'json');
      const draft = `${path}.${crypto.randomUUID()}`;
      await writeFile(draft, JSON.stringify(ticket), { flush: true });
      await rename(draft, path);
      if (own.file !== '' && own.file !== path) await rm(own.file, { force: true });
      await flushFolder(folder);
      await take(name, path);
    });
  const unlock = async (): Promise<void> => {
    clearInterval(touching);
    touching = undefined;
    await lock?.release();
    await firstLock?.release();
    lock = null;
    firstLock = null;
  };
  const claimForCall = async (call: string): Promise<void> => {
    let isRetryRunning = false;
    for (const name of await namesOfBatch(`call-${call}`)) {
      lock = await tryLockTicket(pathOf(name, 'lock'));
      const isOfOtherCall = lock === null && (await isFirstRunning(name));
      // Its command may have finished since the folder was listed.
      const isOpen = !isOfOtherCall && (await read(name)) !== undefined;
      if (isOpen && lock !== null) {
        return take(name, pathOf(name, 'json'));
      }
      isRetryRunning ||= isOpen;
      await unlock();
    }
    if (isRetryRunning)
      throw new TableError(
        'TABLE_BATCH_UNDER_WAY',
        'another process is retrying an equal call, so this one was not sent',
      );
    own = { name: `call-${call}-${crypto.randomUUID()}`, file: '' };
    await open(own.name);
    if (lock !== null) firstLock = await tryLockTicket(pathOf(own.name, 'first'));
  };
  return {
    ofCall: (call) => ({
      get: async () => {
        isOpened = true;
        if (own.name === '') await claimForCall(call);
        return own.file === '' ? undefined : read(own.name);
      },
      // A retry with another fuel limit is still a retry.
      set: (ticket) => set(own.name, { ...ticket, terms: {} }),
    }),
    abandonedCall: async (call) => {
      for (const name of await namesOfBatch(`call-${call}`))
        if (!(await isFirstRunning(name))) return pathOf(name, 'json');
      return undefined;
    },
    file: () => own.file,
    pathOf: (ticket) => paths.get(ticket),
    isOpened: () => isOpened,
    isEmpty: async () => (await names()).length === 0,
    unlock,
    get: async (name) => {
      isOpened = true;
      await open(name);
      // The ledger applies an id once, so its calls may run together.
      if (lock === null && !isOfId(name))
        throw new TableError(
          'TABLE_BATCH_UNDER_WAY',
          'another process is applying an equal batch, so this one was not sent',
        );
      const [stored] = await namesOfBatch(name);
      own = { name, file: '' };
      if (stored !== undefined) return take(name, pathOf(stored, 'json')).then(() => read(stored));
      const used = isOfId(name) ? await readTicket(join(idFolder, `${name}.json`)) : undefined;
      // Only the ledger judges whether the id was used for other messages.
      return used && { ...used, batch: undefined };
    },
    abandoned: async (batch) => {
      const found: BatchTicket[] = [];
      for (const name of await namesOfBatch(batch)) {
        const ticket = (await isRunningElsewhere(name)) ? undefined : await read(name);
        if (ticket !== undefined) found.push(ticket);
      }
      // Ids are independent of each other, so only a write without one has to read them all.
      for (const name of isOfId(own.name) ? [] : (await names()).filter(isOfId)) {
        const ticket = await read(name);
        if (ticket?.batch === batch && !(await isRunningElsewhere(name))) found.push(ticket);
      }
      return found;
    },
    set,
    isOld: () => (abandonedMs ?? 0) > retryAgeMsMax,
    forget: async (isApplied = false) => {
      const { name, file } = own;
      if (file !== '' && isApplied && isOfId(name))
        await ifWritable(name, async () => {
          await makeFolder(idFolder, 0o700);
          await rename(file, join(idFolder, `${name}.json`));
          await flushFolder(idFolder);
        });
      if (file !== '') await rm(file, { force: true });
      own = { ...own, file: '' };
    },
  };
}

async function readTicket(path: string): Promise<BatchTicket | undefined> {
  const bytes = await readFile(path).catch(ignoring('ENOENT', 'ENOTDIR'));
  if (bytes === undefined) return undefined;
  const { data } = ticketSchema.safeParse(parseJson(bytes));
  if (data === undefined)
    throw new TableError('TABLE_FATE_UNKNOWN', `the ticket ${path} of an earlier try is damaged`);
  const { expected, ...ticket } = data;
  if (expected === undefined) return ticket;
  return { ...ticket, terms: { expected: expected?.toString() ?? null } };
}

/**
 * Null if another process has the lock. The holder deletes the file at the end, so the lock counts only if
 * its file is still the one at the path.
 */
async function tryLockTicket(path: string): Promise<FileLock | null> {
  const inode = async (): Promise<bigint | undefined> =>
    (await stat(path, { bigint: true }).catch(() => null))?.ino;
  await writeFile(path, '', { flag: 'wx' }).catch(ignoring('EEXIST'));
  const before = await inode();
  const lock = tryLockFile(path);
  if (lock === null || before !== (await inode())) {
    await lock?.release();
    return null;
  }
  // Windows cannot delete an open file, which then simply stays.
  return {
    release: () =>
      rm(path, { force: true })
        .catch(() => undefined)
        .then(lock.release),
  };
}
