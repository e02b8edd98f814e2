/** The commands `fleet init`, `fleet add`, `fleet status` and `worker start`. */

import { availableParallelism } from 'node:os';
import { FileError } from '../../base/files.ts';
import { operatorPaths } from '../../base/paths.ts';
import { plainText, shellWord } from '../../base/text.ts';
import type { FleetStatus } from '../../validator/fleet/messages.ts';
import { dataDirectory, dataDirOption } from '../connection/data-directory.ts';
import { defineCommand } from '../frame/command.ts';
import { CliError, exitCodes, usageError } from '../frame/error.ts';
import { orphaned } from '../frame/orphaned.ts';
import { table } from '../frame/output.ts';

/** Milliseconds that tasks may keep running after SIGTERM. Kubernetes kills a pod after 30 s. */
const drainMs = 20_000;

const defaultFolder = 'fleet';

const dir = {
  kind: 'path',
  placeholder: 'DIR',
  describe: `Folder of the fleet. Default: ${defaultFolder}.`,
} as const;

/**
 * Replaces the default hint for an unusable folder, which mentions --data-dir. These commands do not
 * have that option.
 */
function withHint(hint: string): (error: unknown) => never {
  return (cause) => {
    if (!(cause instanceof FileError) || cause.detail.code !== 'DIRECTORY_UNUSABLE') throw cause;
    const { detail, message } = cause;
    throw new CliError({ code: detail.code, message, hint, exitCode: exitCodes.usage }, { cause });
  };
}

const fleetInit = defineCommand({
  name: 'fleet init',
  summary: 'Create the settings, the certificate and the seat’s password for a NATS server.',
  examples: [['anwansi fleet init --host queue.example.org', 'Writes the folder `fleet`.']],
  options: {
    host: {
      kind: 'text',
      placeholder: 'HOST',
      describe: 'Name or address under which the seat and the workers reach the server.',
    },
    port: {
      kind: 'integer',
      placeholder: 'PORT',
      describe: 'Port of the server.',
      min: 1,
      max: 65_535,
      default: 4_222,
    },
    dir,
  },
  run: async ({ output, resolvePath }, values) => {
    const { createFleet, hostFault, tomlLines } = await import(
      '../../validator/operator/fleet-files.ts'
    );
    const host = values.host?.replace(/^\[(.*)\]$/, '$1');
    const fault = host === undefined ? 'it is missing' : hostFault(host);
    if (host === undefined || fault !== null)
      throw usageError(
        `--host: ${fault}`,
        'Give the NATS server’s host as the workers see it. Set the port separately with --port.',
      );
    const directory = values.dir ?? resolvePath(defaultFolder);
    const settings = await createFleet(directory, host, values.port).catch(
      withHint('Fix the problem above, or choose another folder with --dir.'),
    );
    const place = values.dir === undefined ? '' : ` --dir ${shellWord(directory)}`;
    output.note(`made ${directory}`);
    output.note(`add workers: anwansi fleet add NAME${place}`);
    output.note(`start the server: cd ${shellWord(directory)} && nats-server -c nats.conf`);
    output.note('put these lines under [fleet] in config.toml of the node, and restart it:');
    output.result({ directory, settings }, tomlLines(settings), true);
  },
});

const fleetAdd = defineCommand({
  name: 'fleet add',
  summary: 'Create credentials and a configuration file for a worker.',
  examples: [['anwansi fleet add rack1', 'Writes fleet/rack1.toml; then reload the server.']],
  arguments: { name: { kind: 'text', describe: 'Name of the worker.' } },
  options: { dir },
  run: async ({ output, resolvePath }, { name, dir: given }) => {
    const { addWorker, workerNameFault } = await import('../../validator/operator/fleet-files.ts');
    const fault = workerNameFault(name);
    if (fault !== null) throw usageError(`name of the worker: ${fault}`, 'Choose another name.');
    const directory = given ?? resolvePath(defaultFolder);
    const file = await addWorker(directory, name).catch(
      withHint(
        'Fix the problem above. A name is free once its file and its line in users.conf are gone.',
      ),
    );
    const reload = `nats-server --signal reload=${shellWord(`${directory}/nats.pid`)}`;
    output.note(`if the server is running, reload its users: ${reload}`);
    output.note(
      `copy this file to the worker, and run: anwansi worker start --config ${name}.toml`,
    );
    output.result({ name, file }, file, true);
  },
});

const fleetStatus = defineCommand({
  name: 'fleet status',
  summary: 'Show the workers of a running node, its tasks, retries and wrong answers.',
  examples: [['anwansi fleet status', 'Query the local node.']],
  options: { dataDir: dataDirOption },
  run: async (context, { dataDir }) => {
    const { askFleet } = await import('../../validator/operator/fleet-seat.ts');
    const { settingsOf } = await import('../../validator/operator/local-settings.ts');
    const directory = dataDirectory(context, dataDir);
    const config = await settingsOf(directory, context.environment);
    const { cores, tasks, workers } = await askFleet({
      config,
      paths: await operatorPaths(directory),
    });
    const counts = Object.entries(tasks).map(([what, count]) => `${count} ${what}`);
    const list = workers.length === 0 ? 'no worker has connected' : workerTable(workers);
    const lines = [`cores  ${cores}`, `tasks  ${counts.join(', ')}`, '', list];
    context.output.result({ cores, tasks, workers }, lines.join('\n'), true);
  },
});

function workerTable(workers: FleetStatus['workers']): string {
  const noteOf = ({ ignored, lastFailure }: FleetStatus['workers'][number]): string =>
    ignored === null ? (lastFailure ?? '') : `ignored: wrong answer for ${ignored}`;
  return table([
    ['worker', 'processes', 'cores', 'done', 'failed', 'note'],
    ...workers.map((worker) => [
      plainText(worker.name, 48),
      ...[worker.processes, worker.cores, worker.done, worker.failed].map(String),
      plainText(noteOf(worker), 240),
    ]),
  ]);
}

export const workerStart = defineCommand({
  name: 'worker start',
  summary: 'Run a validator’s subtasks on this computer until stopped.',
  examples: [['anwansi worker start --config rack1.toml', 'With the file of `fleet add`.']],
  options: {
    config: { kind: 'path', placeholder: 'FILE', describe: 'Settings of the worker.' },
    cores: {
      kind: 'integer',
      placeholder: 'N',
      describe: 'Number of concurrent tasks. Default: the number of cores.',
      min: 1,
      max: 4_096,
    },
  },
  stopMsMax: drainMs + 5_000,
  isServer: true,
  run: async ({ output, signal }, { config, cores = availableParallelism() }) => {
    if (config === undefined)
      throw usageError('--config is missing', 'Name the file that `anwansi fleet add` has made.');
    const { readWorkerSettings, startWorker } = await import(
      '../../validator/operator/fleet-worker.ts'
    );
    const { openLog } = await import('../../validator/operator/log.ts');
    const settings = await readWorkerSettings(config);
    const { user: name, url } = settings.login;
    const alone = new AbortController();
    void orphaned().then(() => alone.abort());
    let isReady = false;
    const joined = (): void => {
      if (!isReady)
        output.event({ event: 'ready', name, cores, url }, `ready worker ${name} at ${url}`);
      isReady = true;
    };
    const options = { cores, drainMs, joined, log: openLog('info', process.stderr) };
    await startWorker(settings, options, AbortSignal.any([signal, alone.signal]));
  },
});

export const fleetCommands = [fleetInit, fleetAdd, fleetStatus];
