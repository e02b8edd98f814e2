/** Measures the latency of reading rows that other nodes hold, with each node in its own process. */
import { fees } from '../../contracts-sim/fees.ts';
import { poll, wait } from '../../node/base/async.ts';
import { nativeSuite } from '../../node/base/crypto.ts';
import { tableEndpoints } from '../../node/client/tables/endpoints.ts';
import { openVersion } from '../../node/client/tables/read/read.ts';
import { openTables } from '../../node/client/tables/tables.ts';
import { ledgerRules } from '../../protocol/ledger/chain.ts';
import { tableHolders } from '../../protocol/ledger/tables/storing.ts';
import { parseCid } from '../../protocol/merkle/cid.ts';
import { bucketOf, pathOf } from '../../protocol/table/holders.ts';
import { type Fleet, startFleet } from '../../test/support/nodes/process-network.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { paired, spread } from '../support/measure.ts';

const seatCount = 7;
/** Enough for a nearly full page in every bucket. */
const rowCount = 56_000;
const readCount = 2_000;
/** The slow holder's process is repeatedly suspended, and then runs for a moment. */
const slowMs = { suspended: 500, running: 50 };

type RemoteRow = { readonly url: URL; readonly cents: number; readonly holders: readonly number[] };

/** Creates a table, and returns the rows that seat 0 has to fetch from other seats. */
async function remoteRows(fleet: Fleet): Promise<readonly RemoteRow[]> {
  const node = fleet.client(0);
  const tables = await openTables({ node });
  const rows = Array.from({ length: rowCount }, (_, at) => ({
    key: `a${at}`,
    value: { cents: at },
  }));
  const head = await tables.create('bank', { rows, adversary: 'max' });
  const isHeld = async () =>
    (await tables.holdings('bank')).every(({ due, held }) => held === due) || undefined;
  if (!(await poll(isHeld, { intervalMs: 200, timeoutMs: 60_000 })))
    throw new Error('some holders lack their pages');
  const table = tables.address('bank');
  const version = { version: head.version, root: parseCid(head.root)! };
  const { pages, find } = await openVersion({ ask: tableEndpoints(node) }, table, version);
  const buckets = tableHolders(head, ledgerRules(fleet.layout.genesis, nativeSuite, fees));
  return rows
    .map(({ key, value }) => ({
      url: new URL(`/v1/tables/${head.address}/row?key=${key}`, node.url),
      cents: value.cents,
      holders: buckets[bucketOf(table, pages[find(pathOf(key))]!.prefix)]!,
    }))
    .filter(({ holders }) => !holders.includes(0))
    .slice(0, readCount);
}

type ReadLatency = { readonly median: number; readonly p99: number };

async function readAll(rows: readonly RemoteRow[]): Promise<ReadLatency> {
  const times: number[] = [];
  for (const { url, cents } of rows) {
    const startMs = performance.now();
    const { value } = (await (await fetch(url)).json()) as { value?: { cents: number } };
    times.push(performance.now() - startMs);
    if (value?.cents !== cents) throw new Error(`${url} returned a wrong row`);
  }
  times.sort((a, b) => a - b);
  return { median: spread(times).median, p99: times[Math.floor(0.99 * times.length)]! };
}

async function readWhileSlow(rows: readonly RemoteRow[], pid: number): Promise<ReadLatency> {
  let isReading = true;
  const suspend = async (): Promise<void> => {
    while (isReading) {
      process.kill(pid, 'SIGSTOP');
      await wait(slowMs.suspended);
      process.kill(pid, 'SIGCONT');
      await wait(slowMs.running);
    }
  };
  const suspending = suspend();
  return readAll(rows).finally(() => {
    isReading = false;
    return suspending;
  });
}

function latencyRow(what: string, runs: readonly ReadLatency[]): Row {
  const medians = { name: 'the median', values: runs.map(({ median }) => median) };
  const tails = runs.map(({ p99 }) => p99);
  return paired(
    `n = ${seatCount}: 99th percentile of reading a row, ${what}`,
    'ms',
    tails,
    medians,
  );
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const fleet = await startFleet(seatCount, { readyMsMax: 180_000 });
  try {
    const rows = await remoteRows(fleet);
    const shares = fleet.machines.map(
      ({ seat }) => rows.filter(({ holders }) => holders.includes(seat)).length,
    );
    const slowPid = fleet.pid(shares.indexOf(Math.max(...shares)));
    // The first pass only warms up the processes.
    await readAll(rows);
    const plain: ReadLatency[] = [];
    const slowed: ReadLatency[] = [];
    for (let left = effort.runs(3); left > 0; left--) {
      plain.push(await readAll(rows));
      slowed.push(await readWhileSlow(rows, slowPid));
    }
    const note = `the holder of the most rows stops for ${slowMs.suspended} ms at a time`;
    return [{ ...latencyRow('one slow holder', slowed), note }, latencyRow('none slow', plain)];
  } finally {
    await fleet.remove();
  }
}

/** The slow holder is repeatedly suspended for 500 ms, and runs for 50 ms in between. */
export const tableReads: Benchmark = {
  name: 'tableReads',
  question: 'How much does a slow holder delay the slowest reads of a table?',
  run,
};
