/** Four firms' validator processes with a table of a ledger, and what their operators can see. */
import { readdirSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { expect } from 'vitest';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { openTables } from '../../../node/client/index.ts';
import { openDatabase } from '../../../node/mirror/database.ts';
import { hex } from '../../../protocol/bytes.ts';
import { genesisCodec } from '../../../protocol/ledger/genesis.ts';
import { type Started, startAnwansi } from '../cli/anwansi-process.ts';
import { founders, newConsortium, type Start } from '../nodes/consortium.ts';
import { inspect } from '../nodes/process-network.ts';
import { until } from '../until.ts';
import { stepLedger } from './step-ledger.ts';

export const table = 'pay';
export const openingBalance = 1_000;

const memoryProbe = new URL('../network/hostile/memory-probe.ts', import.meta.url).href;

type LogLine = { name: string; msg: string; level?: string; liveBytes?: number };
type MirrorProcess = Pick<Started, 'child'> & { ended: Promise<{ err: string }> };
export type LedgerNetwork = ReturnType<typeof newLedgerNetwork>;

export function newLedgerNetwork(accountCount: number, members: readonly string[] = founders) {
  const consortium = newConsortium(members);
  const { place, firms, path, client } = consortium;
  const lines: LogLine[] = [];
  const mirrors: Started[] = [];
  const text = (...parts: string[]): string => readFileSync(path(...parts), 'utf8').trim();
  const status = (name: string) => client(name).status();

  const start = async (name: string, { nodeOptions = [], ...rest }: Start = {}): Promise<void> => {
    const { child } = await consortium.start(name, {
      ...rest,
      nodeOptions: ['--expose-gc', '--import', memoryProbe, ...nodeOptions],
    });
    createInterface(child.stderr!).on('line', (line) =>
      lines.push({ ...(line.startsWith('{') ? JSON.parse(line) : { msg: line }), name }),
    );
  };
  /** The library's options for the paying account, at one firm's node. */
  const accountAt = (name: string) => ({
    node: client(name),
    keys: nativeKeys(Buffer.from(text('jobs.key'), 'hex')),
    trust: text('trust.json'),
  });
  const tablesAt = (name: string) => openTables(accountAt(name));
  const createTable = async (): Promise<void> => {
    const tables = await tablesAt('a');
    const value = { currency: 'EUR', balance: openingBalance, writer: hex(tables.account) };
    const rows = Array.from({ length: accountCount }, (_, at) => ({
      key: `account/a${at}`,
      value,
    }));
    await tables.create(table, { program: stepLedger(), rows });
  };

  /** Starts a mirror of the whole history, which follows one firm's node. */
  const startMirror = (name: string, target: string, nodeOptions: string[] = []): Started => {
    const options = '--since 0 --key-file jobs.key --trust trust.json'.split(' ');
    const words = ['table', 'mirror', table, target, '--api', client(name).url, ...options];
    const environment = { ANWANSI_DATA_DIR: path(name) };
    mirrors.push(startAnwansi(words, { place, environment, nodeOptions }));
    return mirrors.at(-1)!;
  };
  const awaitMirror = async (mirror: MirrorProcess, target: string): Promise<void> => {
    const { version } = await (await tablesAt('a')).status(table);
    const sql = `select 1 from anwansi_mirrors where version >= ${version}`;
    const hasVersion = async (): Promise<boolean> => {
      if (mirror.child.exitCode !== null) throw new Error((await mirror.ended).err);
      return (await query(target, sql).catch(() => [])).length > 0;
    };
    await until(`the mirror has version ${version}`, hasVersion, 900_000);
  };

  /** The sum of the samples of a metric. */
  const metric = async (name: string, metricName: string): Promise<number> => {
    const response = await fetch(`http://127.0.0.1:${firms[name]!.metricsPort}/metrics`);
    const samples = (await response.text()).split('\n').filter((one) => one.startsWith(metricName));
    if (samples.length === 0) throw new Error(`${name} has no metric ${metricName}`);
    return samples.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
  };
  /** `liveBytes` is what survives a garbage collection. Linux only. */
  const usage = async (name: string) => {
    const { child } = firms[name]!.process!;
    const from = lines.length;
    const answer = () => lines.slice(from).find((one) => one.name === name && one.liveBytes);
    child.kill('SIGUSR2');
    await until(`${name} reports its memory`, () => answer() !== undefined);
    return {
      liveBytes: answer()!.liveBytes!,
      residentBytes: await metric(name, 'process_resident_memory_bytes'),
      openFiles: readdirSync(`/proc/${child.pid}/fd`).length,
    };
  };

  /** Waits until a validator has proposed a new final block. Its API closes while it installs a snapshot. */
  const awaitProposal = async (name: string): Promise<void> => {
    const { child, ended } = firms[name]!.process!;
    const since = Math.max(...(await Promise.all(members.map(consortium.height))));
    const hasProposed = async (): Promise<boolean> => {
      const { seat } = await status(name);
      const { data } = await client(name).blocks({ limit: 20 });
      return data.some(({ header }) => header.height > since && header.proposer === seat);
    };
    await until(`${name} proposes a block`, async () => {
      if ((child.exitCode ?? child.signalCode) !== null) throw new Error((await ended).err);
      return hasProposed().catch(() => false);
    });
  };
  /** Checks the logs of all nodes. Then stops the validators, and compares their databases. */
  const expectAgreement = async (): Promise<void> => {
    expect
      .soft(lines.filter(({ msg }) => /voted twice|banned|within limits/.test(msg)))
      .toEqual([]);
    await Promise.all(members.map((name) => consortium.stop(name)));
    const genesis = genesisCodec.decode(readFileSync(path('genesis.cbor')));
    const machines = members.map((name, seat) => ({ seat, directory: path(name) }));
    const { votes, doubles, forks } = await inspect({ layout: { genesis }, machines });
    expect(votes).toBeGreaterThan(0);
    expect({ doubles, forks }).toEqual({ doubles: [], forks: [] });
  };
  /** Prints how often each warning and error was logged, and removes all processes and files. */
  const remove = async (): Promise<void> => {
    const complaints = lines.filter(({ level }) => level !== 'info' && level !== undefined);
    const groups = Map.groupBy(complaints, ({ level, msg }) => `${level}: ${msg.slice(0, 160)}`);
    console.log([...groups].map(([line, { length }]) => `${length} × ${line}`).join('\n'));
    for (const { child } of mirrors) child.kill('SIGKILL');
    await Promise.all(mirrors.map(({ ended }) => ended));
    await consortium.remove();
  };
  return {
    ...consortium,
    accountCount,
    status,
    start,
    accountAt,
    tablesAt,
    createTable,
    startMirror,
    awaitMirror,
    metric,
    usage,
    awaitProposal,
    expectAgreement,
    remove,
  };
}

export async function query<Row>(target: string, sql: string): Promise<readonly Row[]> {
  const database = await openDatabase(target, 'read');
  return database.query<Row>(sql).finally(database.close);
}

/** Prints how long a step took. */
export async function timed<T>(what: string, step: () => Promise<T>): Promise<T> {
  const beganMs = performance.now();
  const result = await step();
  console.log(`${what}: ${((performance.now() - beganMs) / 1_000).toFixed(1)} s`);
  return result;
}
