/** A real NATS server on loopback, configured with the files of `fleet init`, and worker processes. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { appendFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import type { FleetLogin } from '../../../node/validator/fleet/connection.ts';
import { freePort } from '../../../node/validator/operator/dev-network.ts';
import {
  addWorker,
  createFleet,
  type FleetSettings,
} from '../../../node/validator/operator/fleet-files.ts';
import { script } from '../cli/anwansi-process.ts';

const readyMsMax = 60_000;

const isInstalled = (process.env.PATH ?? '')
  .split(delimiter)
  .some((folder) => existsSync(join(folder, 'nats-server')));

/** Whether to skip the tests that need nats-server. In CI they run, and fail without it. */
export const lacksNats = !isInstalled && !process.env.CI;

export type TestProcess = {
  readonly child: ChildProcess;
  /** Its standard output and error so far. */
  readonly log: () => string;
  /** Resolves when its log contains `text` at least `times` times. */
  readonly says: (text: string, times?: number) => Promise<void>;
  /** Resolves to its exit code when it has exited. */
  readonly ended: Promise<number | null>;
  /** Sends SIGKILL and waits until the process has exited. */
  readonly kill: () => Promise<void>;
};

export type TestFleet = {
  readonly directory: string;
  readonly settings: FleetSettings;
  readonly seatLogin: FleetLogin;
  /** Connects a node to this fleet by adding `[fleet]` and any extra `lines` to its config.toml. */
  readonly configure: (configFile: string, lines?: string) => Promise<void>;
  /** The path of a worker's settings file. */
  readonly fileOf: (name: string) => string;
  /**
   * Runs `anwansi worker start`. The worker is ready once it `says('ready worker')`, which requires the
   * seat to be running.
   * @param entry - Node arguments that replace the command. `--config` and `--cores` are appended.
   */
  readonly startWorker: (name: string, cores?: number, entry?: readonly string[]) => TestProcess;
  /** The server that was started last. */
  readonly server: () => TestProcess;
  /** Starts the server again after `server().kill()`. */
  readonly startServer: () => Promise<void>;
  /** Kills all its processes, and removes its files. */
  readonly remove: () => Promise<void>;
};

/**
 * Creates a fleet with a user for each worker name, and starts its server.
 * @param lines - Appended to the settings of each worker, for example `[[stores]]`.
 */
export async function startNats(names: readonly string[], lines = ''): Promise<TestFleet> {
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-nats-'));
  const settings = await createFleet(directory, '127.0.0.1', await freePort());
  for (const name of names) await appendFile(await addWorker(directory, name), lines);
  const started: TestProcess[] = [];
  const start = (command: string, words: readonly string[]): TestProcess => {
    started.push(startProcess(command, words, directory));
    return started.at(-1)!;
  };
  const killAll = (): void => {
    for (const { child } of started) child.kill('SIGKILL');
  };
  process.once('exit', killAll);
  let server: TestProcess;
  const startServer = async (): Promise<void> => {
    server = start('nats-server', ['-c', 'nats.conf']);
    await server.says('Server is ready');
  };
  await startServer();
  const fileOf = (name: string): string => join(directory, `${name}.toml`);
  const password = (await readFile(settings.credentials_file, 'utf8')).trim();
  const ca = await readFile(settings.ca_file, 'utf8');
  return {
    ...{ directory, settings, fileOf, startServer, server: () => server },
    seatLogin: { url: settings.url, user: 'seat', password, ca },
    configure: async (configFile, more = '') => {
      const table = `${await readFile(join(directory, 'seat.toml'), 'utf8')}${more}\n`;
      const before = await readFile(configFile, 'utf8').catch(() => '');
      const hasHeading = /^\[fleet\]$/m.test(before);
      const after = hasHeading
        ? before.replace(/^\[fleet\]$/m, () => table)
        : `${before}\n${table}`;
      await writeFile(configFile, after);
    },
    startWorker: (name, cores = 1, entry = [script, 'worker', 'start']) =>
      start(process.execPath, [...entry, '--config', fileOf(name), '--cores', `${cores}`]),
    remove: async () => {
      process.off('exit', killAll);
      await Promise.all(started.map(({ kill }) => kill()));
      await rm(directory, { recursive: true, force: true, maxRetries: 3 });
    },
  };
}

export function startProcess(command: string, words: readonly string[], cwd: string): TestProcess {
  // Anything that a killed worker leaves behind is removed with the folder.
  const env = { ...process.env, TMPDIR: cwd };
  const child = spawn(command, words, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] });
  let log = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      log += text;
      child.emit('log');
    });
  child.on('error', (error) => {
    log += error.message;
  });
  const ended = new Promise<number | null>((resolve) => child.once('close', resolve));
  const says = async (text: string, times = 1): Promise<void> => {
    const signal = AbortSignal.timeout(readyMsMax);
    const gone = ended.then(() => false);
    while (log.split(text).length <= times) {
      const grew = once(child, 'log', { signal }).catch(() => false);
      if (!(await Promise.race([grew, gone])))
        throw new Error(`${command} did not say "${text}":\n${log.slice(-4_000)}`);
    }
  };
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL');
    await ended;
  };
  return { child, log: () => log, says, ended, kill };
}
