/** Runs a worker as a process: reads its settings, and opens its cache, its stores and its sandbox. */
import { lstat, readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { makeFolder } from '../../base/files.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../base/temporary.ts';
import { allowedStores, type StoreAccess, storesSchema } from '../../object-store/allowed.ts';
import { withStores } from '../../object-store/stores.ts';
import { createExecutor } from '../../sandbox/executor/pool.ts';
import type { FleetLogin } from '../fleet/connection.ts';
import { runWorker, type WorkerDeps } from '../fleet/worker.ts';
import { installHashes } from '../runtime/hashes.ts';
import { openBlobStore } from '../storage/blobs/blobs.ts';
import { fleetUrl, knownValues, readToml } from './config.ts';
import { OperatorError } from './error.ts';
import { workerNameFault } from './fleet-files.ts';
import { certificateFault } from './fleet-seat.ts';
import { logHostFindings } from './host-checks.ts';
import { lockFile } from './key-lock.ts';
import { checkPrivate } from './keys.ts';
import { sandboxFailures } from './sandbox-failures.ts';

const textWithout = (fault: (text: string) => string | null) =>
  z.string().refine((text) => fault(text) === null, { error: ({ input }) => fault(`${input}`)! });

const workerSchema = z.object({
  url: fleetUrl,
  name: textWithout(workerNameFault),
  password: z.string().min(1).max(1_024),
  ca: textWithout(certificateFault).optional(),
  cache_bytes: z
    .int()
    .min(64 * 1024 * 1024)
    .default(4 * 1024 * 1024 * 1024),
  stores: storesSchema,
});

export type WorkerSettings = {
  readonly login: FleetLogin;
  readonly cacheBytes: number;
  readonly stores: readonly StoreAccess[];
};

/** @throws OperatorError `CONFIG_…`, `KEY_MODE` */
export async function readWorkerSettings(file: string): Promise<WorkerSettings> {
  const tables = await readToml(file);
  if (tables === null)
    throw new OperatorError({ code: 'CONFIG_UNREADABLE', file, reason: 'there is no such file' });
  const values = knownValues(tables, Object.keys(workerSchema.shape), file);
  const read = workerSchema.safeParse(Object.fromEntries(values));
  if (!read.success) {
    const { path, message } = read.error.issues[0]!;
    const reason = values.has(`${String(path[0])}`) ? message : 'it is missing';
    throw new OperatorError({ code: 'CONFIG_VALUE', key: path.join('.'), origin: file, reason });
  }
  await checkPrivate(file);
  const { url, name: user, password, ca = null, cache_bytes: cacheBytes } = read.data;
  const stores = await allowedStores(read.data.stores, dirname(file));
  return { login: { url, user, password, ca }, cacheBytes, stores };
}

/**
 * Runs a worker in a temporary folder until the signal is aborted. The sandbox tests its engine first.
 * @throws ExecutorError, FleetError
 */
export async function startWorker(
  { login, cacheBytes, stores }: WorkerSettings,
  options: Pick<WorkerDeps, 'cores' | 'drainMs' | 'log' | 'joined'>,
  signal: AbortSignal,
  wrap: (executor: WorkerDeps['executor']) => WorkerDeps['executor'] = (executor) => executor,
): Promise<void> {
  await installHashes();
  const folder = temporaryFolder('worker');
  const lock = await lockFile(join(folder, 'lock')).catch(() => null);
  try {
    await removeAbandoned(dirname(folder));
    const directory = join(folder, 'blobs');
    const scratch = join(folder, 'scratch');
    await makeFolder(scratch);
    const cache = await openBlobStore({ directory, quotaBytes: cacheBytes, isTemporary: true });
    await logHostFindings(options.log);
    const pool = await createExecutor({
      children: options.cores,
      readable: [directory, scratch],
      onFailure: sandboxFailures(options.log).report,
    });
    const executor = wrap(withStores(pool, { stores, scratch }));
    await runWorker({ ...options, login, executor, cache, scratch }, signal).finally(async () => {
      await pool.close();
      await cache.close();
    });
  } finally {
    await lock?.release();
    await removeTemporaryFolder(folder);
  }
}

/**
 * Removes the folders of this user's killed workers. A running worker holds a file lock, which unlike
 * a process id is also valid across containers that share the folder.
 */
async function removeAbandoned(parent: string): Promise<void> {
  for (const name of await readdir(parent).catch(() => [])) {
    if (!/^anwansi-worker-\w{6}$/.test(name)) continue;
    const folder = join(parent, name);
    try {
      const found = await lstat(folder);
      if (!found.isDirectory() || found.uid !== (process.getuid?.() ?? found.uid)) continue;
      // A worker that is starting creates `scratch` only after it has taken its lock.
      const entries = await readdir(folder);
      if (!entries.includes('lock') || !entries.includes('scratch')) continue;
      await (await lockFile(join(folder, 'lock'))).release();
      await removeTemporaryFolder(folder);
    } catch {
      // The folder is in use, or another worker has just removed it.
    }
  }
}
