/** Node processes of any checkout on a wide-area network, set up with its own commands. */

import { randomBytes } from 'node:crypto';
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { type Client, createClient } from '../../../node/client/http/http.ts';
import { hex } from '../../../protocol/bytes.ts';
import { newPlace, type Place, type Started, startAnwansi } from '../cli/anwansi-process.ts';
import { rewriteGenesis } from '../nodes/old-rules.ts';
import { until } from '../until.ts';
import { wrongClock } from '../wrong-clock.ts';
import { openWideArea, type WideArea } from './wide-area.ts';

const seatCount = 4;

export type DeploymentOptions = {
  /** The checkout of each node. The first four are validators. A fifth has no seat, and is not started. */
  readonly checkouts: readonly string[];
  /** Puts all nodes on the loopback interface of the first host. */
  readonly isLoopback?: boolean;
  /** The age of the genesis. */
  readonly ageMs?: number;
  /** The protocol version. Default: that of the first checkout. */
  readonly rules?: number;
  /** A folder in which the logs are kept. */
  readonly logs?: string | undefined;
};

export type DeployedNode = {
  readonly directory: string;
  readonly client: Client;
  /** The keys of this node's user, who has tokens. */
  readonly user: ReturnType<typeof nativeKeys>;
  /** Starts a command of the node's checkout, on its host. */
  readonly command: (...words: readonly string[]) => Started;
  /** The same for a command that the user sends to this node, and pays for. */
  readonly submit: (...words: readonly string[]) => Started;
  /** Runs `node start` and waits for the API. Every node is told only the address of the first. */
  readonly start: (options?: { readonly clockAheadMs?: number }) => Promise<void>;
  readonly kill: () => Promise<void>;
  readonly signal: (signal: 'SIGSTOP' | 'SIGCONT') => void;
  /** The log lines that contain a text, from all starts. */
  readonly logged: (text: string) => readonly string[];
};

export type Deployment = {
  readonly area: WideArea;
  readonly nodes: readonly DeployedNode[];
  /** The working directory of all commands, with `genesis.cbor` and `trust.json`. */
  readonly directory: string;
};

/** Calls `use` once the validators are connected and make blocks, and then removes everything. */
export async function withDeployment<T>(
  options: DeploymentOptions,
  use: (deployment: Deployment) => Promise<T>,
): Promise<T> {
  const place = newPlace();
  const processes: Started[] = [];
  let area: WideArea | undefined;
  try {
    area = await openWideArea(options.checkouts.length, place.temporary);
    const nodes: DeployedNode[] = [];
    for (const index of options.checkouts.keys())
      nodes.push(await createNode(index, { ...options, area, place, processes }));
    await Promise.all(
      nodes.map((node) => outputOf(node.command('node', 'init', '--data-dir', node.directory))),
    );
    await startNetwork(nodes.slice(0, seatCount), options, place.directory);
    return await use({ area, nodes, directory: place.directory });
  } finally {
    await Promise.allSettled(processes.map(kill));
    area?.close();
    place.remove();
  }
}

/** The standard output of a command. Throws if the command fails. */
export async function outputOf({ child, ended, out }: Started): Promise<string> {
  const { exitCode, err } = await ended;
  if (exitCode !== 0)
    throw new Error(`${child.spawnargs.join(' ')} exited with ${exitCode}:\n${err}`);
  return out();
}

export async function heightOf({ client }: DeployedNode): Promise<number> {
  return (await client.status()).final.height;
}

async function kill({ child, ended }: Started): Promise<void> {
  child.kill('SIGKILL');
  await ended;
}

async function startNetwork(
  validators: readonly DeployedNode[],
  { ageMs = 0, rules }: DeploymentOptions,
  folder: string,
): Promise<void> {
  const files = validators.map(({ directory }) => join(directory, 'validator.json'));
  const accounts = validators.map(({ user }) => `${hex(user.publicKey)}=1000000000`);
  const begin = new Date(Date.now() - ageMs).toISOString().replace(/\.\d+/, '');
  const words = ['--validator', ...files, '--account', ...accounts, '--begin', begin];
  await outputOf(validators[0]!.command('genesis', 'new', '--open', ...words));
  if (rules !== undefined) rewriteGenesis(folder, rules);
  await Promise.all(validators.map((node) => node.start()));
  for (const { client } of validators)
    await until('the validators are connected', async () => {
      const { peers, sync, final } = await client.status();
      return peers === seatCount - 1 && sync === 'synced' && final.height > seatCount;
    });
}

type Setting = DeploymentOptions & {
  readonly area: WideArea;
  readonly place: Place;
  readonly processes: Started[];
};

async function createNode(index: number, setting: Setting): Promise<DeployedNode> {
  const { area, place, isLoopback, logs = place.temporary } = setting;
  const { wrapper, forward } = area.hosts[isLoopback ? 0 : index]!;
  const portOf = (node: number): number => 26_920 + 10 * node;
  const endpointOf = (node: number): string =>
    `${isLoopback ? '127.0.0.1' : area.hosts[node]!.address}:${portOf(node)}`;
  const apiPort = portOf(index) + 2;
  const client = createClient({ url: await forward(apiPort) });
  const directory = join(place.directory, `node${index}`);
  const script = join(setting.checkouts[index]!, 'node/anwansi.mjs');
  const environment = { XDG_DATA_HOME: `${directory}-user`, XDG_STATE_HOME: `${directory}-user` };
  const nodeLog = join(logs, `node${index}.log`);
  const commandLog = join(logs, `user${index}.log`);
  mkdirSync(logs, { recursive: true });
  for (const log of [nodeLog, commandLog]) writeFileSync(log, '');
  const launch = (log: string, words: readonly string[], nodeOptions: string[] = []): Started => {
    const started = startAnwansi(words, { place, wrapper, script, environment, nodeOptions });
    for (const stream of [started.child.stdout!, started.child.stderr!])
      stream.on('data', (chunk) => appendFileSync(log, chunk));
    setting.processes.push(started);
    return started;
  };
  const command: DeployedNode['command'] = (...words) => launch(commandLog, words);

  const seed = new Uint8Array(randomBytes(32));
  const keyFile = `user${index}.key`;
  writeFileSync(join(place.directory, keyFile), `${hex(seed)}\n`, { mode: 0o600 });
  const api = `http://127.0.0.1:${apiPort}`;
  const startWords = [
    `node start --data-dir node${index} --genesis genesis.cbor --listen ${endpointOf(index)}`,
    `--api-port ${apiPort} --metrics-port ${apiPort + 1}`,
    ...(index === 0 ? [] : [`--peer ${endpointOf(0)}`]),
  ].flatMap((text) => text.split(' '));
  let running: Started;
  return {
    directory,
    client,
    user: nativeKeys(seed),
    command,
    submit: (...words) =>
      command(...words, '--api', api, '--key-file', keyFile, '--trust', 'trust.json'),
    start: async ({ clockAheadMs } = {}) => {
      running = launch(nodeLog, startWords, clockAheadMs ? wrongClock(clockAheadMs) : []);
      await until(`node ${index} answers`, async () => {
        if (running.child.exitCode !== null) await outputOf(running);
        return client.status().then(Boolean, () => false);
      });
    },
    kill: () => kill(running),
    signal: (signal) => running.child.kill(signal),
    logged: (text) =>
      readFileSync(nodeLog, 'utf8')
        .split('\n')
        .filter((line) => line.includes(text)),
  };
}
