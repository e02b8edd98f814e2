/** The honest side of a campaign: four validator processes, an observer, and their workload. */
import { createCipheriv, hash } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { wait } from '../../../../node/base/async.ts';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import { operatorPaths } from '../../../../node/base/paths.ts';
import { transact } from '../../../../node/client/accounts/transaction.ts';
import { openTables, type TableAccount } from '../../../../node/client/index.ts';
import { peerIdOf } from '../../../../node/validator/network/peers/dial-peers.ts';
import { markUnused } from '../../../../node/validator/operator/keys.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { devAccountSeed } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { type Fleet, startFleet } from '../../nodes/process-network.ts';
import { bank } from '../../tables/seats.ts';
import { until } from '../../until.ts';

export const seats = [0, 1, 2, 3];
/** The index of the observer in the fleet. No validator has it as a configured peer. */
export const observer = seats.length;
/** The validator that is killed. The workload uses the others. */
export const victim = 3;

export const token = hash('sha256', 'API token');
const observerSeed = hash('sha256', 'observer', 'buffer');
const operationMsMax = 120_000;
const tableName = 'workload';

export type LogLine = {
  readonly machine: number;
  readonly msg: string;
  readonly level?: string;
  readonly peer?: string;
  readonly liveBytes?: number;
  readonly wallMs?: number;
  readonly cpuMs?: number;
};

export type TargetNetwork = {
  readonly fleet: Fleet;
  /** The peer id of each machine. */
  readonly ids: readonly string[];
  readonly lines: readonly LogLine[];
  /** The content id of 1 MiB of random data that every validator has. */
  readonly blob: string;
  /** The account that owns the table of the workload, at each validator but the victim. */
  readonly writers: readonly TableAccount[];
  readonly start: (seat: number) => Promise<void>;
  /** The honest machines that a machine reports as connected. */
  readonly honestPeersOf: (machine: number) => Promise<number[]>;
  /** The sum of the samples of a metric whose line starts with `name`. */
  readonly metric: (seat: number, name: string) => Promise<number>;
  /** The heap and the buffers that survive a garbage collection. */
  readonly liveBytes: (seat: number) => Promise<number>;
};

/**
 * @param guests - The hostile guests of a closed network, or null for an open network.
 * @param measured - Measuring memory collects garbage, which would count as a pause.
 */
export async function startTargetNetwork(
  rules: number,
  guests: readonly string[] | null,
  measured: 'memory' | 'pause' = 'memory',
): Promise<TargetNetwork> {
  const lines: LogLine[] = [];
  const probe = new URL(
    measured === 'memory' ? './memory-probe.ts' : './pause-probe.ts',
    import.meta.url,
  ).href;
  const fleet = await startFleet(seats.length, {
    rules,
    started: [],
    to: 20_000,
    readyMsMax: operationMsMax,
    token,
    nodeOptions: ['--expose-gc', '--import', probe],
    onLog: (machine, text) =>
      lines.push({ machine, ...(text.startsWith('{') ? JSON.parse(text) : { msg: text }) }),
  });
  const { genesisFile, seats: machines } = fleet.layout;
  const observerId = await peerIdOf(observerSeed);
  const ids = [...machines.map(({ address }) => address.split('/').at(-1)!), observerId];
  const words = ['node', 'start', '--genesis', genesisFile, ...(guests ? ['--closed'] : [])];
  const start = (seat: number) => fleet.startWith(seat, [...words, '--validator']);
  const headers = { authorization: `Bearer ${token}` };

  const honestPeersOf: TargetNetwork['honestPeersOf'] = async (machine) => {
    const connected = new Set<string | null>();
    let cursor: string | undefined;
    for (let pages = 0; pages === 0 || (cursor !== undefined && pages < 100); pages++) {
      const { data, next } = await fleet.client(machine).peers({ cursor });
      for (const peer of data) if (peer.connected) connected.add(peer.id);
      cursor = next ?? undefined;
    }
    return ids.flatMap((id, other) => (connected.has(id) ? [other] : []));
  };
  const metric: TargetNetwork['metric'] = async (seat, name) => {
    const url = `http://127.0.0.1:${machines[seat]!.ports.metrics}/metrics`;
    const text = await (await fetch(url, { headers })).text();
    const samples = text.split('\n').filter((line) => line.startsWith(name));
    if (samples.length === 0) throw new Error(`seat ${seat} has no metric ${name}`);
    return samples.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
  };
  const liveBytes: TargetNetwork['liveBytes'] = async (seat) => {
    const from = lines.length;
    const answer = () => lines.slice(from).find((one) => one.machine === seat && one.liveBytes);
    process.kill(fleet.pid(seat), 'SIGUSR2');
    await until(`seat ${seat} reports its memory`, () => answer() !== undefined);
    return answer()!.liveBytes!;
  };

  try {
    for (const { paths } of guests ? machines : []) {
      const listed = `[network]\nguests = ${JSON.stringify([observerId, ...guests!])}`;
      const config = await readFile(paths.config, 'utf8');
      await writeFile(paths.config, config.replace('[network]', listed));
      await writeSecret(paths.apiToken, token);
    }
    await Promise.all(seats.map(start));
    const peers = machines.flatMap(({ address }) => ['--peer', address]);
    const init = async (directory: string): Promise<void> => {
      const paths = await operatorPaths(directory);
      const seatSeed = hash('sha256', 'key without a seat', 'buffer');
      await writeSecret(paths.seatKey, hex(seatSeed));
      await markUnused(paths, seatSeed);
      await writeSecret(paths.peerKey, hex(observerSeed));
      if (guests) await writeSecret(paths.apiToken, token);
    };
    await fleet.add(init, [...words, ...peers]);
    for (const machine of ids.keys())
      await until(
        `machine ${machine} is connected`,
        async () => (await honestPeersOf(machine)).length === seats.length,
      );
    const cipher = createCipheriv('aes-256-ctr', observerSeed, Buffer.alloc(16));
    const data = new Uint8Array(cipher.update(Buffer.alloc(1 << 20)));
    const [cid] = await Promise.all(seats.map((seat) => fleet.client(seat).putBlob(data)));
    const keys = nativeKeys(devAccountSeed(6));
    const writers = await Promise.all(
      seats
        .slice(0, victim)
        .map((seat) => openTables({ node: fleet.client(seat), keys, trust: 'dev' })),
    );
    await writers[0]!.create(tableName, { program: bank });
    return { fleet, ids, lines, blob: hex(cid!), writers, start, honestPeersOf, metric, liveBytes };
  } catch (error) {
    await fleet.remove();
    throw error;
  }
}

async function writeSecret(path: string, text: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await writeFile(path, `${text}\n`, { mode: 0o600 });
}

export type WorkloadResult = {
  /** The milliseconds from the submission of each operation until it was final. */
  readonly transfers: readonly number[];
  readonly jobs: readonly number[];
  readonly orders: readonly number[];
  readonly failures: readonly string[];
  /** The processor time of seat 0, in percent of one core. */
  readonly busyPercent: number;
};

/** Runs up to six transfers and two orders a second, and a job every two seconds, and waits for the last of them. */
export async function runWorkload(
  { fleet, metric, writers }: TargetNetwork,
  durationMs: number,
  stop?: AbortSignal,
): Promise<WorkloadResult> {
  const busySeconds = () => metric(0, 'process_cpu_seconds_total');
  const before = { seconds: await busySeconds(), ms: performance.now() };
  const endMs = before.ms + durationMs;
  const result = {
    transfers: [] as number[],
    jobs: [] as number[],
    orders: [] as number[],
    failures: [] as string[],
  };
  const repeat = async (times: number[], everyMs: number, operation: () => Promise<void>) => {
    while (performance.now() < endMs && !stop?.aborted) {
      const startMs = performance.now();
      await operation().then(
        () => times.push(performance.now() - startMs),
        (error: unknown) => result.failures.push(String(error)),
      );
      await wait(Math.max(0, startMs + everyMs - performance.now()));
    }
  };
  const transfer = async (account: number): Promise<void> => {
    const { state, reason } = await transact({
      node: fleet.client(account % victim),
      keys: nativeKeys(devAccountSeed(account)),
      actions: [{ kind: 'transfer', to: nativeKeys(devAccountSeed(9)).publicKey, tokens: 1n }],
      signal: AbortSignal.timeout(operationMsMax),
    });
    if (state !== 'ordered') throw new Error(`a transfer is ${state}: ${reason}`);
  };
  const job = async (): Promise<void> => {
    const seat = result.jobs.length % victim;
    const id = await fleet.submit(seat, 8);
    const signal = AbortSignal.timeout(operationMsMax);
    for (;;) {
      const { state, reason } = await fleet.client(seat).job(id, { signal });
      if (state === 'settled') return;
      if (['failed', 'expired', 'voided'].includes(state))
        throw new Error(`a job is ${state}: ${reason?.code}`);
      await wait(50);
    }
  };
  const order = async (): Promise<void> => {
    await writers[result.orders.length % victim]!.apply(tableName, {
      messages: [{ key: 'a', message: { kind: 'work', turns: 1 } }],
      signal: AbortSignal.timeout(operationMsMax),
    });
  };
  await Promise.all([
    repeat(result.orders, 500, order),
    ...[0, 1, 2, 3, 4, 5].map(async (account) => {
      await wait((1_000 * account) / 6);
      await repeat(result.transfers, 1_000, () => transfer(account));
    }),
    repeat(result.jobs, 2_000, job),
  ]);
  const busyMs = 1_000 * ((await busySeconds()) - before.seconds);
  return { ...result, busyPercent: Math.round((100 * busyMs) / (performance.now() - before.ms)) };
}
