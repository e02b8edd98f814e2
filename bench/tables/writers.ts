/** Measures many small writes to one table, against PBFT and, if set, the checkout in `BENCH_RELEASED`. */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { nativeKeys } from '../../node/base/crypto.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { descendants, packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { withDeployment } from '../../test/support/internet/deployment.ts';
import { lacksWideArea } from '../../test/support/internet/wide-area.ts';
import { keepUp, rateOf } from '../network/load.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { startValidators } from '../support/checkout.ts';
import { paired, spread, take } from '../support/measure.ts';
import { keptVersions } from './kept-versions.ts';
import {
  type BenchReplicas,
  type BenchTable,
  openAccounts,
  openBenchReplicas,
  openBenchTable,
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
  const small = await openBenchTable(accounts, { name: 'bank', rowCount: rowCounts.small });
  const large = await openBenchTable(accounts, { name: 'bank', rowCount: rowCounts.large });
  return { accounts, pid, small, large };
}

/** The bytes that the validators have caused to be written to the disk. */
function writtenBytes(parent: number): number {
  const of = (pid: number): number =>
    Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))![1]);
  return descendants(parent).reduce((sum, pid) => sum + of(pid), 0);
}

/** The best rate of the replicas. */
async function pbftRate({ block }: BenchReplicas): Promise<number> {
  const rate = async (length: number): Promise<number> =>
    length * (await rateOf(1, roundMs / 2, () => block(length, 'each')));
  return Math.max(await rate(1_024), await rate(flight));
}

const latencyMs = async (act: (turn: number) => Promise<unknown>): Promise<number> =>
  1_000 / (await rateOf(1, roundMs / 2, act));

const applyRate = async ({ apply }: BenchTable): Promise<number> =>
  Math.max(await rateOf(128, roundMs, apply), await rateOf(256, roundMs, apply));

async function onLoopback(released: string | undefined, runs: number, cleanup: Cleanup) {
  const ours = await startSite(packageRoot, cleanup);
  const theirs = released ? await startSite(resolve(released), cleanup) : null;
  const ledger = await openBenchTable(ours.accounts, { name: 'ledger', rowCount: rowCounts.small });
  const pbft = await openBenchReplicas({ name: 'bank', rowCount: rowCounts.small });
  cleanup.push(pbft.stop);
  const oneRun = async () => {
    const small = await rateOf(flight, roundMs, ours.small.send);
    const before = writtenBytes(ours.pid);
    const { value: count, ms } = await take(() => keepUp(flight, roundMs, ours.large.send));
    return {
      small,
      large: (1_000 * count) / ms,
      kilobytes: (writtenBytes(ours.pid) - before) / count / 1_000,
      applyRate: await applyRate(ours.small),
      oldRate: theirs ? await applyRate(theirs.small) : NaN,
      pbft: await pbftRate(pbft),
      readMs: await latencyMs(ours.large.read),
      oldReadMs: theirs ? await latencyMs(theirs.large.read) : NaN,
      ledger: await rateOf(flight / 4, roundMs, ledger.send),
      sendMs: await latencyMs(ours.small.send),
      applyMs: await latencyMs(ours.small.apply),
      bulkMs: (await take(() => ours.large.bulk(bulkCount))).ms,
      oldBulkMs: theirs ? (await take(() => theirs.large.bulk(bulkCount))).ms : NaN,
    };
  };
  // The first run is for the compiler.
  await oneRun();
  const all: Awaited<ReturnType<typeof oneRun>>[] = [];
  while (all.length < runs) all.push(await oneRun());
  for (const table of [ours.small, ours.large, ledger, pbft, theirs?.small]) await table?.check();
  return (name: keyof (typeof all)[number]): number[] => all.map((figures) => figures[name]);
}

function wideAreaRates(runs: number): Promise<number[]> {
  return withDeployment({ checkouts: new Array(4).fill(packageRoot) }, async ({ area, nodes }) => {
    const urls = nodes.map(({ client }) => client.url);
    const accounts = await openAccounts({ root: packageRoot, urls, owner: nodes[0]!.user });
    const table = await openBenchTable(accounts, { name: 'bank', rowCount: rowCounts.small });
    await area.shape(wideArea.mbitPerSecond, wideArea.roundTripMs);
    const rates: number[] = [];
    while (rates.length <= runs) rates.push(await rateOf(flight, roundMs, table.send));
    await table.check();
    return rates.slice(1);
  });
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const released = process.env.BENCH_RELEASED;
  const runs = effort.runs(5);
  const cleanup: Cleanup = [];
  const of = await onLoopback(released, runs, cleanup).finally(() =>
    Promise.all(cleanup.map((stop) => stop())),
  );
  type Name = Parameters<typeof of>[0];
  const row = (what: string, unit: string, own: Name, name: string, other: Name): Row =>
    paired(what, unit, of(own), { name, values: of(other) });
  const large = (what: string, unit: string, values: readonly number[]): Row => ({
    what: `a million rows: ${what}`,
    unit,
    figure: spread(values),
  });
  const versions = [await keptVersions(packageRoot)];
  const rows: Row[] = [
    row('10,000 rows: transfers', '/s', 'small', 'one `apply` each', 'applyRate'),
    row('10,000 rows: transfers', '/s', 'small', 'PBFT', 'pbft'),
    row('a million rows: transfers', '/s', 'large', '10,000 rows', 'small'),
    large('written per transfer', 'kB', of('kilobytes')),
    large('earlier versions in 256 MiB', 'versions', versions),
    large(`a batch of ${bulkCount.toLocaleString('en')}`, 'ms', of('bulkMs')),
    large('one read', 'ms', of('readMs')),
    row('idle: one `send`', 'ms', 'sendMs', 'one `apply`', 'applyMs'),
    row('`ledger`, 5% overdrafts: transfers', '/s', 'ledger', '`bank`', 'small'),
  ];
  if (released) {
    const values = [await keptVersions(resolve(released))];
    rows.push(
      row('10,000 rows: transfers', '/s', 'small', 'released, one `apply` each', 'oldRate'),
      paired('earlier versions', 'versions', versions, { name: 'released', values }),
      row('a large batch', 'ms', 'bulkMs', 'released', 'oldBulkMs'),
      row('one read', 'ms', 'readMs', 'released', 'oldReadMs'),
    );
  }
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

/**
 * Uses table format 1. One `apply` for each transfer gets the better of 128 and 256 in flight, and
 * PBFT the better of 1,024 and 4,096 in a block. PBFT checks a signature for each transfer, so
 * `writersBank` has the closer comparison. Written bytes are those of all validators, as the kernel
 * counts them. `bank` gets 4,096 transfers in flight, and `ledger` 1,024.
 */
export const writers: Benchmark = {
  name: 'writers',
  question: 'How many small transfers does one table complete?',
  run,
};
