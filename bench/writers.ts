/** Measures many small writes to one table, against the checkout in `BENCH_RELEASED` and PBFT. */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { nativeKeys } from '../node/base/crypto.ts';
import { fastestSuite } from '../node/job-host/host.ts';
import { installHashes } from '../node/validator/runtime/hashes.ts';
import { devAccountSeed } from '../protocol/receipt/trust/dev-keys.ts';
import { bytesOfLines } from '../protocol/table/row.ts';
import { descendants, packageRoot } from '../test/support/cli/anwansi-process.ts';
import { withDeployment } from '../test/support/internet/deployment.ts';
import { lacksWideArea } from '../test/support/internet/wide-area.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { startValidators } from './checkout.ts';
import { keptVersions } from './kept-versions.ts';
import { keepUp, rateOf } from './load.ts';
import { paired, spread, take } from './measure.ts';
import { bankProgram } from './table-network.ts';
import { startReplicas } from './table-replicas.ts';
import {
  type BenchTable,
  openAccounts,
  openBenchTable,
  openingCents,
  partiesOf,
} from './writer-tables.ts';

const roundMs = 5_000;
const rowCounts = { small: 10_000, large: 1_000_000 };
const flight = 4_096;
const bulkCount = 100_000;
const wideArea = { roundTripMs: 120, mbitPerSecond: 100 };

type Cleanup = (() => Promise<void>)[];

async function startSite(root: string, cleanup: Cleanup) {
  const { urls, pid, stop } = await startValidators(root);
  cleanup.push(stop);
  const accounts = await openAccounts({ root, urls, owner: nativeKeys(devAccountSeed(0)) });
  const small = await openBenchTable(accounts, 'bank', rowCounts.small);
  const large = await openBenchTable(accounts, 'bank', rowCounts.large);
  return { accounts, pid, small, large };
}

/** The bytes that the validators have caused to be written to the disk. */
function writtenBytes(parent: number): number {
  const of = (pid: number): number =>
    Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))![1]);
  return descendants(parent).reduce((sum, pid) => sum + of(pid), 0);
}

/** Returns a function that measures the best rate of the replicas. They get the validators' addons. */
async function startPbft(cleanup: Cleanup): Promise<() => Promise<number>> {
  fastestSuite();
  await installHashes();
  const { small } = rowCounts;
  const rows = Array.from({ length: small }, (_, at) => `["a${at}",{"cents":${openingCents}}]`);
  const { applySigned, stop } = await startReplicas(4, await bankProgram(), bytesOfLines(rows));
  cleanup.push(stop);
  let serial = 0;
  const line = (): string => {
    const [from, to] = partiesOf(serial++, small);
    return `["a${from}",{"cents":1,"to":"a${to}"}]`;
  };
  const rate = async (length: number): Promise<number> =>
    length * (await rateOf(1, roundMs / 2, () => applySigned(Array.from({ length }, line))));
  return async () => Math.max(await rate(1_024), await rate(flight));
}

const latencyMs = async (act: BenchTable['read']): Promise<number> =>
  1_000 / (await rateOf(1, roundMs / 2, act));

async function onLoopback(released: string, runs: number, cleanup: Cleanup) {
  const ours = await startSite(packageRoot, cleanup);
  const theirs = await startSite(released, cleanup);
  const ledger = await openBenchTable(ours.accounts, 'ledger', rowCounts.small);
  const pbft = await startPbft(cleanup);
  const oneRun = async () => {
    const small = await rateOf(flight, roundMs, ours.small.send);
    const applyRates = [
      await rateOf(128, roundMs, theirs.small.apply),
      await rateOf(256, roundMs, theirs.small.apply),
    ];
    const before = writtenBytes(ours.pid);
    const { value: count, ms } = await take(() => keepUp(flight, roundMs, ours.large.send));
    return {
      small,
      large: (1_000 * count) / ms,
      kilobytes: (writtenBytes(ours.pid) - before) / count / 1_000,
      oldRate: Math.max(...applyRates),
      pbft: await pbft(),
      readMs: await latencyMs(ours.large.read),
      oldReadMs: await latencyMs(theirs.large.read),
      ledger: await rateOf(flight / 4, roundMs, ledger.send),
      sendMs: await latencyMs(ours.small.send),
      applyMs: await latencyMs(ours.small.apply),
      bulkMs: (await take(() => ours.large.bulk(bulkCount))).ms,
      oldBulkMs: (await take(() => theirs.large.bulk(bulkCount))).ms,
    };
  };
  // The first run is for the compiler.
  await oneRun();
  const all: Awaited<ReturnType<typeof oneRun>>[] = [];
  while (all.length < runs) all.push(await oneRun());
  for (const table of [ours.small, ours.large, ledger, theirs.small]) await table.check();
  return (name: keyof (typeof all)[number]): number[] => all.map((figures) => figures[name]);
}

function wideAreaRates(runs: number): Promise<number[]> {
  return withDeployment({ checkouts: new Array(4).fill(packageRoot) }, async ({ area, nodes }) => {
    const urls = nodes.map(({ client }) => client.url);
    const accounts = await openAccounts({ root: packageRoot, urls, owner: nodes[0]!.user });
    const table = await openBenchTable(accounts, 'bank', rowCounts.small);
    await area.shape(wideArea.mbitPerSecond, wideArea.roundTripMs);
    const rates: number[] = [];
    while (rates.length <= runs) rates.push(await rateOf(flight, roundMs, table.send));
    await table.check();
    return rates.slice(1);
  });
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const released = process.env.BENCH_RELEASED;
  if (released === undefined) throw new Error('set BENCH_RELEASED to a checkout after `npm ci`');
  const runs = effort.runs(5);
  const cleanup: Cleanup = [];
  const of = await onLoopback(resolve(released), runs, cleanup).finally(() =>
    Promise.all(cleanup.map((stop) => stop())),
  );
  type Name = Parameters<typeof of>[0];
  const row = (
    what: string,
    unit: string,
    own: Name,
    name: string,
    other: Name,
    goal: string,
  ): Row => ({
    ...paired(what, unit, of(own), { name, values: of(other) }),
    note: `goal: ${goal}`,
  });
  const versions = { name: 'released', values: [await keptVersions(resolve(released))] };
  const rows: Row[] = [
    row(
      '10,000 rows: transfers',
      '/s',
      'small',
      'released, one `apply` each',
      'oldRate',
      'at least 10',
    ),
    row('10,000 rows: transfers', '/s', 'small', 'PBFT', 'pbft', 'at least 0.8'),
    row('a million rows: transfers', '/s', 'large', '10,000 rows', 'small', 'at least 0.5'),
    {
      what: 'a million rows: written per transfer',
      unit: 'kB',
      figure: spread(of('kilobytes')),
      note: 'goal: at most 35',
    },
    {
      ...paired(
        'a million rows: earlier versions in 256 MiB',
        'versions',
        [await keptVersions(packageRoot)],
        versions,
      ),
      note: 'goal: at least 5',
    },
    row(
      `a million rows: a batch of ${bulkCount}`,
      'ms',
      'bulkMs',
      'released',
      'oldBulkMs',
      'at most 1.1',
    ),
    row('a million rows: one read', 'ms', 'readMs', 'released', 'oldReadMs', 'at most 1.1'),
    row('idle: one `send`', 'ms', 'sendMs', 'one `apply`', 'applyMs', 'at most 1.1'),
    row('`ledger`, 5% overdrafts: transfers', '/s', 'ledger', '`bank`', 'small', 'at least 0.25'),
  ];
  if (lacksWideArea) {
    console.error('The wide-area figure is skipped: it needs root, iproute2 and a C compiler.');
    return rows;
  }
  const what = `round trips of ${wideArea.roundTripMs} ms: transfers`;
  return [
    ...rows,
    paired(what, '/s', await wideAreaRates(runs), { name: 'loopback', values: of('small') }),
  ];
}

export const writers: Benchmark = {
  name: 'writers',
  question: 'How many small transfers does one table complete?',
  run,
};
