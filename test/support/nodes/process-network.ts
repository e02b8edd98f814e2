/** Runs a network of real processes that tests can kill, restart and query. */

import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { operatorPaths } from '../../../node/base/paths.ts';
import { type Client, createClient } from '../../../node/client/http/http.ts';
import { createExecutor } from '../../../node/sandbox/executor/pool.ts';
import {
  type DevLayout,
  type DevSeat,
  freePort,
  layDevNetwork,
  listenAddress,
} from '../../../node/validator/operator/dev-network.ts';
import { storeDirectoryOf } from '../../../node/validator/runtime/resources.ts';
import { openLevelStore } from '../../../node/validator/storage/level.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { type NetworkParameters, networkId } from '../../../protocol/ledger/genesis.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { script } from '../cli/anwansi-process.ts';
import { primesItems, primesProgram, signPrimes } from './in-process.ts';

/** Machines with one process each. A machine's disk survives when its process is killed. */
export type Fleet = {
  readonly layout: DevLayout;
  readonly client: (seat: number) => Client;
  /** All machines: the genesis machines in seat order, followed by the added machines. */
  readonly machines: readonly DevSeat[];
  /**
   * Adds a machine and returns its index. `init` creates its keys in a directory, and `words` are the
   * arguments that start its process.
   */
  readonly add: (
    init: (directory: string) => Promise<void>,
    words: readonly string[],
  ) => Promise<number>;
  /** Starts the process of a seat and waits until it is ready. */
  readonly start: (seat: number) => Promise<void>;
  /** The same with another command line. */
  readonly startWith: (seat: number, words: readonly string[]) => Promise<void>;
  /** Sends SIGKILL and waits until the process has exited. */
  readonly kill: (seat: number) => Promise<void>;
  readonly running: () => readonly number[];
  readonly pid: (seat: number) => number;
  /** Memory of a seat's process, in bytes. */
  readonly memory: (seat: number) => Promise<number>;
  /** Signs a small job and submits it to a seat. Returns its id once the node has acknowledged it. */
  readonly submit: (seat: number, account: number) => Promise<string>;
  /** Sends SIGTERM to all processes and waits until they have exited. */
  readonly stop: () => Promise<void>;
  readonly log: (seat: number) => string;
  readonly remove: () => Promise<void>;
};

export type FleetSetup = {
  /** Jobs count the primes below this number. */
  readonly to?: number;
  /** Overrides for the parameters of a development network. */
  readonly parameters?: Partial<NetworkParameters>;
  /** The version of the network's rules. Default: the default rules. */
  readonly rules?: number;
  /** The epoch length. Set it so that seats can change. */
  readonly epochMs?: number;
  /** The timeout for a process to become ready. Default: one minute. */
  readonly readyMsMax?: number;
  /** The seats to start. Default: all. */
  readonly started?: readonly number[];
  /** The API token that the clients send. */
  readonly token?: string;
  /** Web origins whose pages may read from the genesis machines. */
  readonly origins?: readonly string[];
  /** Options for Node in every process. */
  readonly nodeOptions?: readonly string[];
  /** Gets every line of every log, whereas `log` keeps only the end. */
  readonly onLog?: (seat: number, line: string) => void;
};

/** Creates the files for a network with `seats` seats, and starts its processes. */
export async function startFleet(seats: number, options: FleetSetup = {}): Promise<Fleet> {
  const {
    to = 100_000,
    parameters = {},
    rules = defaultRules,
    epochMs,
    readyMsMax = 60_000,
    token,
    nodeOptions = [],
    onLog,
  } = options;
  const root = await mkdtemp(join(tmpdir(), 'anwansi-fleet-'));
  const nonce = randomBytes(32);
  const layout = await layDevNetwork({
    root,
    seats,
    nonce,
    apiPort: 0,
    parameters,
    rules,
    origins: options.origins ?? [],
    ...(epochMs === undefined ? {} : { epochMs }),
  });
  const network = networkId(layout.genesis);
  const program = await readFile(primesProgram);
  const sandbox = await createExecutor({ readable: [join(primesProgram, '..')] });
  const items = await primesItems(sandbox, primesProgram, to).finally(() => sandbox.close());
  const children = new Map<number, ChildProcess>();
  const machines = [...layout.seats];
  const added = new Map<number, readonly string[]>();
  const logs = layout.seats.map(() => '');

  const start = (seat: number, given?: readonly string[]): Promise<void> => {
    const { directory } = machines[seat]!;
    const first = ['node', 'start', '--validator', '--genesis', layout.genesisFile];
    const words = given ?? added.get(seat) ?? first;
    const child = spawn(
      process.execPath,
      [...nodeOptions, script, ...words, '--data-dir', directory],
      {
        cwd: root,
        stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      },
    );
    children.set(seat, child);
    const keep = (text: string): void => {
      logs[seat] = (logs[seat]! + text).slice(-200_000);
    };
    child.stderr!.setEncoding('utf8').on('data', keep);
    if (onLog) createInterface(child.stderr!).on('line', (line) => onLog(seat, line));
    return new Promise((resolve, reject) => {
      const timer = setTimeout(
        () => reject(new Error(`seat ${seat} is not ready:\n${logs[seat]}`)),
        readyMsMax,
      );
      child.stdout!.setEncoding('utf8').on('data', (text: string) => {
        keep(text);
        if (!text.includes('ready network')) return;
        clearTimeout(timer);
        resolve();
      });
      child.once('exit', (code, signal) => {
        clearTimeout(timer);
        if (children.get(seat) === child) children.delete(seat);
        reject(new Error(`seat ${seat} ended (${code ?? signal}):\n${logs[seat]!.slice(-2_000)}`));
      });
    });
  };
  const end = (seat: number, how: 'SIGKILL' | 'SIGTERM'): Promise<void> => {
    const child = children.get(seat);
    if (child === undefined) return Promise.resolve();
    const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    child.kill(how);
    return gone;
  };
  const client = (seat: number): Client =>
    createClient({ url: `http://127.0.0.1:${machines[seat]!.ports.api}`, ...(token && { token }) });
  const add: Fleet['add'] = async (init, words) => {
    const seat = machines.length;
    const directory = join(root, `added-${seat}`);
    const paths = await operatorPaths(directory);
    await init(directory);
    const ports = { network: await freePort(), api: await freePort(), metrics: await freePort() };
    const listen = listenAddress(ports);
    const lines = [
      `network = { listen = ["${listen}"] }`,
      `api = { port = ${ports.api} }`,
      `metrics = { port = ${ports.metrics} }`,
    ];
    await writeFile(paths.config, `${lines.join('\n')}\n`);
    machines.push({ seat, directory, paths, ports, address: listen });
    logs.push('');
    added.set(seat, words);
    await start(seat);
    return seat;
  };
  const stop = async (): Promise<void> => {
    await Promise.all([...children.keys()].map((seat) => end(seat, 'SIGTERM')));
  };
  const fleet: Fleet = {
    layout,
    client,
    machines,
    add,
    start: (seat) => start(seat),
    startWith: start,
    kill: (seat) => end(seat, 'SIGKILL'),
    running: () => [...children.keys()],
    pid: (seat) => children.get(seat)!.pid!,
    memory: async (seat) => {
      const text = await readFile(`/proc/${children.get(seat)!.pid}/status`, 'utf8');
      return Number(/VmRSS:\s+(\d+)/.exec(text)![1]) * 1024;
    },
    submit: async (seat, account) => {
      const one = client(seat);
      await one.putBlob(program);
      const { final } = await one.status();
      const { height, timeMs } = final;
      const anchor = { height, timeMs, hash: unhex(final.hash)! };
      const signed = signPrimes({ network, program: blobCid(program), items, to, anchor, account });
      const { id } = await one.submit(signed);
      if (id !== hex(jobId(signed.job))) throw new Error('another id than the job has');
      return id;
    },
    stop,
    log: (seat) => logs[seat]!,
    remove: async () => {
      await stop();
      await rm(root, { recursive: true, force: true });
    },
  };
  try {
    const started = options.started ?? layout.seats.map(({ seat }) => seat);
    await Promise.all(started.map((seat) => start(seat)));
    return fleet;
  } catch (error) {
    await fleet.remove();
    throw error;
  }
}

/** The result of comparing the stores of stopped machines. */
export type Inspection = {
  readonly votes: number;
  /** Descriptions of the cases in which a seat signed two conflicting votes. */
  readonly doubles: readonly string[];
  /** Heights at which two machines have different blocks. */
  readonly forks: readonly number[];
  /** The last final height of each machine. */
  readonly heights: readonly number[];
};

/** Reads all stores of a fleet whose processes have ended. */
export async function inspect({
  layout,
  machines,
}: {
  readonly layout: Pick<DevLayout, 'genesis'>;
  readonly machines: readonly Pick<DevSeat, 'seat' | 'directory'>[];
}): Promise<Inspection> {
  const network = networkId(layout.genesis);
  const doubles: string[] = [];
  const forks = new Set<number>();
  const heights: number[] = [];
  const blocks = new Map<number, string>();
  let votes = 0;
  for (const { seat, directory } of machines) {
    const store = await openLevelStore({ directory: storeDirectoryOf(directory), network });
    const places = new Set<string>();
    for (const [key] of await store.range('vote', {})) {
      const place = hex(key.subarray(0, 17));
      if (places.has(place)) doubles.push(`seat ${seat} at ${place}`);
      places.add(place);
      votes += 1;
    }
    let last = 0;
    for (const [hash, value] of await store.range('height', {})) {
      const height = Number(new DataView(value.buffer, value.byteOffset, 8).getBigUint64(0));
      last = Math.max(last, height);
      const other = blocks.get(height);
      if (other !== undefined && other !== hex(hash)) forks.add(height);
      blocks.set(height, hex(hash));
    }
    heights.push(last);
    await store.close();
  }
  return { votes, doubles, forks: [...forks], heights };
}
