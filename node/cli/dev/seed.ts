/** Runs a project's seed script, which adds the first rows to a new table. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { catalogued } from '../connection/transaction.ts';
import type { Context } from '../frame/command.ts';
import { printEvent } from './print.ts';

export const seedFile = 'seed.ts';
/** Longer than a usual script takes. */
const quietMs = 15_000;

/**
 * Runs before the script, and reports its error in one line. It also ends the script if the command is killed,
 * because the script could otherwise write to the table that the next command creates.
 */
const preamble = String.raw`
  process.on('disconnect', () => process.exit(1)).channel.unref();
  process.on('uncaughtException', (error) => {
    const place = /seed\.ts:\d+/.exec(error?.stack);
    process.send((error?.message ?? error) + (place ? ', at ' + place : ''), () => process.exit(1));
  });`;

/**
 * @returns False if the project has no seed script.
 * @throws CliError DEV_SEED_FAILED
 */
export async function runSeed(
  context: Context,
  cwd: string,
  env: NodeJS.ProcessEnv,
): Promise<boolean> {
  const { signal } = context;
  const file = join(cwd, seedFile);
  if (!existsSync(file)) return false;
  const execArgv = ['--import', `data:text/javascript,${encodeURIComponent(preamble)}`];
  // With --json, standard output has only events.
  const child = fork(file, { cwd, env, execArgv, signal, stdio: ['ignore', 2, 2, 'ipc'] });
  let reason: string | undefined;
  child.on('message', (text) => (reason = `${text}`));
  const timer = setTimeout(() => {
    printEvent(context, { event: 'waiting', file: seedFile }, [
      `waiting for ${seedFile} to exit; if it has added its rows, it keeps a timer or a connection open, so close those and start again`,
    ]);
  }, quietMs);
  const [code, signalName] = await once(child, 'close').finally(() => clearTimeout(timer));
  if (code === 0) return true;
  reason ??= `it has ended with ${signalName ?? code}`;
  throw catalogued('DEV_SEED_FAILED', `${seedFile} has failed: ${reason}`);
}
