/** Runs a project's seed script, which adds the first rows to a new table. */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { catalogued } from '../connection/transaction.ts';
import type { Context } from '../frame/command.ts';

export const seedFile = 'seed.ts';

/**
 * A thread loads the latest version of every module. Unlike a process, it cannot outlive a killed command,
 * and write to the table of the next one.
 * @returns False if the project has no seed script.
 * @throws CliError DEV_SEED_FAILED
 */
export async function runSeed(
  { output, signal }: Context,
  folder: string,
  env: NodeJS.ProcessEnv,
): Promise<boolean> {
  const file = join(folder, seedFile);
  if (!existsSync(file)) return false;
  const worker = new Worker(file, { env, stdout: true });
  // With --json, standard output has only events.
  worker.stdout.setEncoding('utf8').on('data', (text: string) => output.note(text.trimEnd()));
  const failure = await once(worker, 'exit', { signal }).then(
    ([code]) => (code === 0 ? null : `it exited with code ${code}`),
    (error: unknown) => {
      const place = new RegExp(`${seedFile}:\\d+`).exec(Object(error).stack ?? '');
      return `${Object(error).message ?? error}${place === null ? '' : `, at ${place[0]}`}`;
    },
  );
  await worker.terminate();
  signal.throwIfAborted();
  if (failure !== null) throw catalogued('DEV_SEED_FAILED', `${seedFile} has failed: ${failure}`);
  return true;
}
