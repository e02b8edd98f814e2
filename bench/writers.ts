/** Measures many independent writers on one table, against the checkout in `BENCH_RELEASED` and PBFT. */
import { randomBytes } from 'node:crypto';
import { resolve } from 'node:path';
import { mapLimit } from '../node/base/async.ts';
import { nativeKeys } from '../node/base/crypto.ts';
import type { TableAccount } from '../node/client/index.ts';
import { devAccountSeed } from '../protocol/receipt/trust/dev-keys.ts';
import { bytesOfLines } from '../protocol/table/row.ts';
import { packageRoot } from '../test/support/cli/anwansi-process.ts';
import { withDeployment } from '../test/support/internet/deployment.ts';
import { lacksWideArea } from '../test/support/internet/wide-area.ts';
import { until } from '../test/support/until.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { clientEntryOf, startValidators } from './checkout.ts';
import { keepUp, rateOf } from './load.ts';
import { childrenCpu, paired, take } from './measure.ts';
import { bankProgram } from './table-network.ts';
import { startReplicas } from './table-replicas.ts';

const roundMs = 10_000;
const openingCents = 1_000_000;
const rows = Array.from({ length: 10_000 }, (_, at) => ({
  key: `a${at}`,
  value: { cents: openingCents },
}));
const bulkCount = 100_000;
const wideArea = { writers: 64, roundTripMs: 120, mbitPerSecond: 100 };

/** Even rows pay odd rows, so no state ever repeats. */
function transferOf(serial: number): { key: string; message: { to: string; cents: number } } {
  const to = `a${(serial * 7_918 + 1) % rows.length}`;
  return { key: `a${(2 * serial) % rows.length}`, message: { to, cents: 1 } };
}

type Round = Readonly<Record<'done' | 'refused' | 'blocks' | 'ms' | 'cpuMs', number>>;
type Bank = {
  /** Each writer keeps one transfer in flight. */
  readonly round: (writerCount: number) => Promise<Round>;
  readonly bulkMs: () => Promise<number>;
  readonly checkBalances: () => Promise<void>;
};
type Site = {
  readonly root: string;
  readonly urls: readonly string[];
  readonly owner: ReturnType<typeof nativeKeys>;
  /** The process whose descendants are the validators. */
  readonly pid: number;
};

/** Creates the table. Each writer has its own account and its own client, from the site's checkout. */
async function openWriters({ root, urls, owner: keys }: Site, count: number) {
  const { createClient, openTables, transact } = await clientEntryOf(root);
  const nodes = urls.map((url) => createClient({ url }));
  const node = nodes[0]!;
  const owner = await openTables({ node, keys });
  const program = await bankProgram();
  const { address } = await owner.create('bank', { program, rows, writers: 'anybody' });
  const tokens = BigInt((await node.account(keys.publicKey)).tokens) / BigInt(2 * count);
  const writers: TableAccount[] = [];
  await mapLimit([...Array(count).keys()], 16, async (at) => {
    const own = nativeKeys(new Uint8Array(randomBytes(32)));
    await transact({ node, keys, actions: [{ kind: 'transfer', to: own.publicKey, tokens }] });
    writers[at] = await openTables({
      node: createClient({ url: urls[at % urls.length]! }),
      keys: own,
    });
  });
  const height = async (of = node): Promise<number> => (await of.status()).final.height;
  const funded = await height();
  for (const other of nodes)
    await until('the writers have tokens', async () => (await height(other)) >= funded);
  return { owner, address, writers, height };
}

async function openBank(site: Site, count: number): Promise<Bank> {
  const { owner, address, writers, height } = await openWriters(site, count);
  const balances = new Map(rows.map(({ key }) => [key, openingCents]));
  let serial = 0;
  const apply = async (
    writer: TableAccount,
    length: number,
    options: Parameters<TableAccount['apply']>[1],
  ): Promise<void> => {
    const messages = Array.from({ length }, () => transferOf(serial++));
    await writer.apply(address, { ...options, messages });
    for (const {
      key,
      message: { to, cents },
    } of messages)
      balances.set(key, balances.get(key)! - cents).set(to, balances.get(to)! + cents);
  };
  // All transfers get the limits of the first, or the release would spend the round on sampling.
  let limits = {};
  await apply(writers[0]!, 1, {
    onProgress: (progress) => {
      if (progress.stage === 'sending') limits = { fuel: progress.fuel, budget: progress.budget };
    },
  });
  return {
    round: async (writerCount) => {
      const counts = { done: 0, refused: 0 };
      const write = async (writer: TableAccount): Promise<void> => {
        try {
          await keepUp(1, roundMs, () => apply(writer, 1, limits).then(() => counts.done++));
        } catch (error) {
          if (!/^TABLE_BUSY$|_NOT_INCLUDED_IN_TIME$/.test(Object(error).code)) throw error;
          // The writer gives up, because retries would inflate the processor time of the release.
          counts.refused++;
        }
      };
      const before = { height: await height(), cpuMs: childrenCpu(site.pid).allMs };
      const { ms } = await take(() => Promise.all(writers.slice(0, writerCount).map(write)));
      const blocks = (await height()) - before.height;
      return { ...counts, ms, blocks, cpuMs: childrenCpu(site.pid).allMs - before.cpuMs };
    },
    bulkMs: async () => (await take(() => apply(owner, bulkCount, {}))).ms,
    checkBalances: async () => {
      // After this transfer, the owner's node has all earlier ones.
      await apply(owner, 1, limits);
      for await (const { key, value } of await owner.rows<{ cents: number }>(address))
        if (value.cents !== balances.get(key)) throw new Error(`the balance of ${key} is wrong`);
    },
  };
}

/** The first repetition is for the compiler. */
async function repeated<T>(runs: number, act: () => Promise<T>): Promise<T[]> {
  const values: T[] = [];
  for (let run = 0; run <= runs; run++) values.push(await act());
  return values.slice(1);
}

async function onLoopback(root: string, runs: number) {
  const { urls, pid, stop } = await startValidators(root);
  try {
    const bank = await openBank({ root, urls, pid, owner: nativeKeys(devAccountSeed(0)) }, 256);
    const figures = {
      bulkMs: await repeated(runs, bank.bulkMs),
      1: await repeated(runs, () => bank.round(1)),
      64: await repeated(runs, () => bank.round(64)),
      256: await repeated(runs, () => bank.round(256)),
    };
    await bank.checkBalances();
    return figures;
  } finally {
    await stop();
  }
}

const perSecond = ({ done, ms }: Round): number => (1_000 * done) / ms;
const perBlock = ({ done, blocks }: Round): number => done / blocks;

function wideAreaRates(root: string, runs: number): Promise<number[]> {
  return withDeployment({ checkouts: [root, root, root, root] }, async ({ area, nodes }) => {
    const urls = nodes.map(({ client }) => client.url);
    const bank = await openBank(
      { root, urls, pid: process.pid, owner: nodes[0]!.user },
      wideArea.writers,
    );
    await area.shape(wideArea.mbitPerSecond, wideArea.roundTripMs);
    const rounds = await repeated(runs, () => bank.round(wideArea.writers));
    await bank.checkBalances();
    return rounds.map(perSecond);
  });
}

async function pbftRates(length: number, runs: number): Promise<number[]> {
  const edit = bytesOfLines(rows.map(({ key, value }) => JSON.stringify([key, value])));
  const { applySigned, stop } = await startReplicas(4, await bankProgram(), edit);
  let serial = 0;
  const line = (): string => JSON.stringify(Object.values(transferOf(serial++)));
  const block = (): Promise<void> => applySigned(Array.from({ length }, line));
  return repeated(runs, async () => length * (await rateOf(1, roundMs / 2, block))).finally(stop);
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const released = process.env.BENCH_RELEASED;
  if (released === undefined) throw new Error('set BENCH_RELEASED to a checkout after `npm ci`');
  const runs = effort.runs(3);
  const ours = await onLoopback(packageRoot, runs);
  const theirs = await onLoopback(resolve(released), runs);
  const against = (
    what: string,
    unit: string,
    own: number[],
    values: number[],
    goal?: string,
  ): Row => ({
    ...paired(what, unit, own, { name: 'released', values }),
    ...(goal && { note: `goal: ${goal}` }),
  });
  const row = (
    count: 1 | 64 | 256,
    what: string,
    unit: string,
    of: (round: Round) => number,
    goal?: string,
  ): Row =>
    against(
      `${count === 1 ? 'one writer' : `${count} writers`}: ${what}`,
      unit,
      ours[count].map(of),
      theirs[count].map(of),
      goal,
    );
  const pbft = { name: 'PBFT', values: await pbftRates(256, runs) };
  const found = [
    row(1, 'one transfer', 'blocks', (round) => 1 / perBlock(round), 'at most 4'),
    row(64, 'transfers', '/block', perBlock, 'at least 5'),
    row(64, 'refused', 'transfers', ({ refused }) => refused, 'none'),
    row(256, 'transfers', '/block', perBlock, 'at least 12'),
    row(
      256,
      'processor time per transfer',
      'ms',
      ({ cpuMs, done }) => cpuMs / done,
      'at most 1/60 of a4aa3fdc',
    ),
    row(256, 'transfers', '/s', perSecond),
    paired('256 writers: transfers', '/s', ours[256].map(perSecond), pbft),
    against(
      `a batch of ${bulkCount} transfers`,
      'ms',
      ours.bulkMs,
      theirs.bulkMs,
      'at most 1.1 of a4aa3fdc',
    ),
  ];
  if (lacksWideArea) {
    console.error('The wide-area figure is skipped: it needs root, iproute2 and a C compiler.');
    return found;
  }
  const what = `${wideArea.writers} writers, round trips of ${wideArea.roundTripMs} ms: transfers`;
  const own = await wideAreaRates(packageRoot, runs);
  const other = await wideAreaRates(resolve(released), runs);
  return [...found, against(what, '/s', own, other, 'at least 50 times a4aa3fdc')];
}

export const writers: Benchmark = {
  name: 'writers',
  question: 'How many transfers does one table complete for many independent writers?',
  run,
};
