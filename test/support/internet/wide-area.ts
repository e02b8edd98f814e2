/**
 * Hosts in network namespaces, connected by an emulated wide-area network.
 * The namespaces have no names and no route to the outside. They vanish with this process, even if it is killed.
 */
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Wrapper } from '../network/routers.ts';

const addDevice = 'ip tuntap add wan mode tun';
/** The emulator needs iproute2, a C compiler, and permission to create namespaces and TUN devices. */
export const lacksWideArea: boolean =
  spawnSync('unshare', ['--net', 'sh', '-c', `${addDevice} && cc --version`]).status !== 0;

/** The round trips between each host and the hosts before it. */
const roundTripsMs = [[], [80], [150, 110], [120, 140, 100], [90, 130, 100, 150]];
const lossProbability = 0.0001;

export type WideHost = {
  readonly address: string;
  /** Runs a command on the host, and kills it if this process exits first. */
  readonly wrapper: Wrapper;
  /** Returns a URL at which this process reaches a loopback port of the host, bypassing the emulator. */
  readonly forward: (port: number) => Promise<string>;
};

export type WideArea = {
  readonly hosts: readonly WideHost[];
  /** Gives all paths their delay and loss, which ends any partition, and all hosts this rate. */
  readonly shape: (mbitPerSecond: number, roundTripMs?: number) => Promise<void>;
  /** Limits each direction of one host's line. */
  readonly limit: (host: number, mbitPerSecond: number) => Promise<void>;
  /** Silently drops all packets between two groups of hosts. */
  readonly partition: (one: readonly number[], other: readonly number[]) => Promise<void>;
  /** The bytes that have crossed a host's line, including IP headers and retransmissions. */
  readonly traffic: (host: number) => Promise<{ sent: number; received: number }>;
  readonly close: () => void;
};

/** Opens up to five hosts, at first without delays or limits. The emulator is compiled into `folder`. */
export async function openWideArea(count: number, folder: string): Promise<WideArea> {
  const program = join(folder, 'emulator');
  execFileSync('cc', ['-O2', '-o', program, join(import.meta.dirname, 'emulator.c'), '-lm']);
  const indexes = [...Array(count).keys()];
  const holders = indexes.map(startHolder);
  const children = [...holders];
  const close = (): void => {
    for (const child of children) child.kill('SIGKILL');
  };
  try {
    await Promise.all(holders.map(answerOf));
    // With a higher priority, busy nodes do not add to the delays.
    const emulator = spawn('nice', ['-n', '-10', program, ...holders.map(namespaceOf)], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    children.push(emulator);
    const answers = createInterface(emulator.stdout)[Symbol.asyncIterator]();
    const ask = async (command: string): ReturnType<WideArea['traffic']> => {
      emulator.stdin.write(`${command}\n`);
      const { done, value } = await answers.next();
      if (done) throw new Error(`the emulator exited before it answered "${command}"`);
      const [sent, received] = value.split(' ').map(Number);
      return { sent: sent!, received: received! };
    };
    const setPaths = async (a: number, b: number, loss: number, ms?: number): Promise<void> => {
      const seconds = (ms ?? roundTripsMs[Math.max(a, b)]![Math.min(a, b)]!) / 2_000;
      for (const ends of [`${a} ${b}`, `${b} ${a}`]) await ask(`path ${ends} ${seconds} ${loss}`);
    };
    const limit: WideArea['limit'] = async (host, mbitPerSecond) => {
      await ask(`rate ${host} ${mbitPerSecond * 1e6}`);
    };
    return {
      hosts: holders.map(hostOf),
      shape: async (mbitPerSecond, roundTripMs) => {
        for (const a of indexes) {
          await limit(a, mbitPerSecond);
          for (const b of indexes.slice(0, a)) await setPaths(a, b, lossProbability, roundTripMs);
        }
      },
      limit,
      partition: async (one, other) => {
        for (const a of one) for (const b of other) await setPaths(a, b, 1);
      },
      traffic: (host) => ask(`count ${host}`),
      close,
    };
  } catch (error) {
    close();
    throw error;
  }
}

const addressOf = (index: number): string => `192.0.2.${index + 1}`;
const namespaceOf = ({ pid }: ChildProcess): string => `/proc/${pid}/ns/net`;
const answerOf = (holder: ChildProcess): Promise<unknown> =>
  once(holder, 'message', { signal: AbortSignal.timeout(60_000) });

function startHolder(index: number): ChildProcess {
  const setup = [
    'ip link set lo up',
    addDevice,
    `ip address add ${addressOf(index)}/24 dev wan`,
    'ip link set wan txqueuelen 10000 up',
    'exec "$0" "$1"',
  ].join('\n');
  const script = join(import.meta.dirname, 'host-process.ts');
  return spawn('unshare', ['--net', 'sh', '-ec', setup, process.execPath, script], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
}

function hostOf(holder: ChildProcess, index: number): WideHost {
  return {
    address: addressOf(index),
    wrapper: ['nsenter', `--net=${namespaceOf(holder)}`, 'setpriv', '--pdeathsig', 'KILL'],
    forward: async (port) => {
      const server = createServer().listen(0, '127.0.0.1');
      await once(server, 'listening');
      const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
      holder.send(port, server);
      await answerOf(holder).finally(() => server.close());
      return url;
    },
  };
}
