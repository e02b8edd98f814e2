/** Measures table format 2 against format 1, the checkout in `BENCH_RELEASED` and PBFT replicas. */
import { join } from 'node:path';
import { tableProofCodec } from '../../protocol/receipt/table/proof.ts';
import { anwansi } from '../../test/support/cli/anwansi-process.ts';
import { until } from '../../test/support/until.ts';
import { keepUp, rateOf } from '../network/load.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { memoryMb } from '../support/checkout.ts';
import { formatNumber } from '../support/markdown-table.ts';
import { childrenCpu, paired, spread, take } from '../support/measure.ts';
import { startMirror, withCleanup } from './mirror.ts';
import {
  type SiteName,
  type SitePool,
  sitePool,
  type TableSite,
  validatorsOf,
} from './table-sites.ts';
import {
  type BenchReplicas,
  openBenchReplicas,
  openingCents,
  type TableShape,
  tableRows,
} from './writer-tables.ts';

export const roundMs = Number(process.env.BENCH_ROUND_MS ?? 8_000);
/** Transfers in flight, and in one block of the replicas. */
export const flight = Number(process.env.BENCH_FLIGHT ?? 16_384);
export const seatCounts = (process.env.BENCH_SEATS ?? '4,7,16').split(',').map(Number);

const bank = (rowCount: number): TableShape => ({ name: 'bank', rowCount });
const smallBank = bank(Math.min(10_000, tableRows));
const largeBank = bank(tableRows);
const ledger2: TableShape = {
  name: 'ledger2',
  rowCount: tableRows / 10,
  historyCount: tableRows - tableRows / 10,
};
const rowsText = `${formatNumber(tableRows)} rows`;

type Contender = { readonly name: string; readonly measure: () => Promise<number> };

/** Measures the contenders in turns, and compares the first with each of the others. */
export async function alternate(
  what: string,
  unit: string,
  runs: number,
  contenders: readonly Contender[],
): Promise<Row[]> {
  const all = contenders.map((one) => ({ ...one, values: [] as number[] }));
  for (let run = 1; run <= runs; run++)
    for (const { name, measure, values } of all) {
      values.push(await measure());
      console.error(`${what}, ${name}, run ${run}: ${formatNumber(values.at(-1)!)} ${unit}`);
    }
  const { values } = all.shift()!;
  if (all.length === 0) return [{ what, unit, figure: spread(values) }];
  return all.map((peer) => paired(what, unit, values, peer));
}

const each = (sites: readonly TableSite[], measure: (site: TableSite) => Promise<number>) =>
  sites.map((site): Contender => ({ name: site.name, measure: () => measure(site) }));

async function checkAll(tables: readonly Pick<TableSite, 'check'>[]): Promise<void> {
  for (const { check } of tables) await check();
}

/** Each validator's peak includes the import. */
async function memoryRow(what: string, site: TableSite): Promise<Row> {
  return {
    what: `${what}: memory of each validator, at its peak`,
    unit: 'MB',
    figure: spread(await Promise.all(validatorsOf(site).map((pid) => memoryMb(pid, 'VmHWM')))),
  };
}

async function transferRate(site: TableSite, count = flight, ms = roundMs): Promise<number> {
  const rate = await rateOf(count, ms, site.send);
  await site.synchronized();
  return rate;
}

/** A short run for the compiler, and for the writers to learn the size of an order. */
const warmUp = (site: TableSite): Promise<number> => transferRate(site, flight / 4, roundMs / 2);

const own = sitePool();

const withFlight = (site: TableSite, count: number): Contender => ({
  name: `${site.name}, ${formatNumber(count)} in flight`,
  measure: () => transferRate(site, count),
});

const signedBlocks = ({ block }: BenchReplicas): Contender => ({
  name: 'PBFT, one for a block',
  measure: async () => flight * (await rateOf(1, roundMs / 2, () => block(flight, 'block'))),
});

async function againstPeers(pool: SitePool, shape: TableShape, effort: Effort): Promise<Row[]> {
  const what = `\`${shape.name}\`, ${formatNumber(shape.rowCount + (shape.historyCount ?? 0))} rows`;
  const sites = await pool.open(['format 2', 'the release'], shape);
  const [ours, release] = sites;
  const replicas = await openBenchReplicas(shape);
  try {
    for (const site of sites) await warmUp(site);
    await replicas.block(flight, 'block');
    const signedCount = Math.min(flight, 1_024);
    const signedBlock = () => replicas.block(signedCount, 'each');
    const rates = await alternate(`${what}: transfers`, '/s', effort.runs(5), [
      withFlight(ours!, flight),
      ...(release ? [withFlight(release, flight)] : []),
      {
        name: 'PBFT, a signature each',
        measure: async () => signedCount * (await rateOf(1, roundMs / 2, signedBlock)),
      },
      signedBlocks(replicas),
    ]);
    const memory = await memoryRow(what, ours!);
    await checkAll([...sites, replicas]);
    return [...rates, memory];
  } finally {
    await replicas.stop();
  }
}

/** The network and the replicas run one after the other, so that neither is charged for the other. */
async function processorRow(seats: number, effort: Effort): Promise<Row> {
  const repeat = async (msPerTransfer: () => Promise<number>): Promise<number[]> => {
    const values: number[] = [];
    while (values.length <= effort.runs(3)) values.push((await msPerTransfer()) / seats);
    console.error(`n = ${seats}: ${values.slice(1).map(formatNumber).join(', ')} ms`);
    return values.slice(1);
  };
  const onNetwork = async (): Promise<number[]> => {
    const site = (await own.open(['format 2'], smallBank, seats))[0]!;
    const values = await repeat(async () => {
      const before = childrenCpu(site.pid).allMs;
      const count = await keepUp(flight, roundMs, site.send);
      await site.synchronized();
      return (childrenCpu(site.pid).allMs - before) / count;
    });
    await site.check();
    return values;
  };
  const ours = await onNetwork().finally(own.stop);
  const { block, check, stop } = await openBenchReplicas(smallBank, seats);
  try {
    const values = await repeat(async () => {
      const { value, cpuMs } = await take(() =>
        keepUp(1, roundMs / 2, () => block(flight, 'block')),
      );
      return cpuMs / (value * flight);
    });
    await check();
    return paired(`n = ${seats}: per transfer and node`, 'ms', ours, { name: 'PBFT', values });
  } finally {
    await stop();
  }
}

const ledgers = sitePool();

/** PBFT runs the transactions in the same sandbox, and answers their reads from memory. */
export const writersPayments: Benchmark = {
  name: 'writersPayments',
  question: 'How many transactions does a large ledger complete?',
  run: (effort) => againstPeers(ledgers, ledger2, effort),
  stopShared: ledgers.stop,
};

/** The comparison of `writersPayments`, with only the faster kind of PBFT. */
export async function paymentsAgainstBlocks(runs: number): Promise<Row[]> {
  return withCleanup(async (cleanup) => {
    cleanup.push(own.stop);
    const site = (await own.open(['format 2'], ledger2))[0]!;
    const replicas = await openBenchReplicas(ledger2);
    cleanup.push(replicas.stop);
    await warmUp(site);
    await replicas.block(flight, 'block');
    const contenders = [withFlight(site, flight), signedBlocks(replicas)];
    const rows = await alternate(`\`ledger2\`, ${rowsText}`, '/s', runs, contenders);
    await checkAll([site, replicas]);
    return rows;
  });
}

/** The goal is a ratio of at least 0.9 against both lower loads. */
export const writersOverload: Benchmark = {
  name: 'writersOverload',
  question: 'Do more transfers in flight lower the rate?',
  run: async (effort) => {
    const site = (await ledgers.open(['format 2'], ledger2))[0]!;
    await warmUp(site);
    const loads = [4 * flight, flight, flight / 4].map((count) => withFlight(site, count));
    const what = `\`ledger2\`, ${rowsText}: ${formatNumber(4 * flight)} in flight`;
    const rows = await alternate(what, '/s', effort.runs(5), loads);
    await site.check();
    return rows;
  },
  stopShared: ledgers.stop,
};

/** With a hot account, every transfer pays the same account. The goal is a ratio of at most 1.25. */
export const writersTransact: Benchmark = {
  name: 'writersTransact',
  question: 'What does one hot account cost?',
  run: async (effort) => {
    const site = (await ledgers.open(['format 2'], ledger2))[0]!;
    await warmUp(site);
    const rows = await alternate(`\`ledger2\`, ${rowsText}: transfers`, '/s', effort.runs(5), [
      { name: '`ledger2`', measure: () => transferRate(site) },
      { name: 'one hot account', measure: () => transferRate({ ...site, send: site.sendHot }) },
    ]);
    await site.check();
    return rows;
  },
  stopShared: ledgers.stop,
};

export const writersBank: Benchmark = {
  name: 'writersBank',
  question: 'How many transfers does a small table complete?',
  run: (effort) => againstPeers(own, smallBank, effort).finally(own.stop),
  stopShared: own.stop,
};

/**
 * Divides the processor time of validators and sandboxes, without the clients, by the transfers and
 * the seats. `BENCH_SEATS` replaces the network sizes.
 */
export const writersSeats: Benchmark = {
  name: 'writersSeats',
  question: 'How much processor time does a transfer take as validators are added?',
  run: async (effort) => {
    const rows: Row[] = [];
    for (const seats of seatCounts) rows.push(await processorRow(seats, effort));
    return rows;
  },
};

/** Imports rows in the order of their account numbers into a new network, until every holder has them. */
export const writersImport: Benchmark = {
  name: 'writersImport',
  question: 'How long does an import take?',
  run: (effort) => {
    const names: SiteName[] = process.env.BENCH_RELEASED
      ? ['format 2', 'the release']
      : ['format 2'];
    const contenders = names.map((name) => ({
      name,
      measure: async () => (await own.open([name], largeBank).finally(own.stop))[0]!.importMs,
    }));
    return alternate(`${rowsText}: an import`, 'ms', effort.runs(5), contenders);
  },
};

const shared = sitePool();

export const writersLargeBank: Benchmark = {
  name: 'writersLargeBank',
  question: 'How many transfers does a large table complete with a cheap program?',
  details: /memory/,
  run: (effort) => againstPeers(shared, largeBank, effort),
  stopShared: shared.stop,
};

/**
 * A benchmark on the large `bank`. Its networks stay for the next such benchmark, so name them in one
 * command to import the table only once.
 */
function onLargeBank(
  name: string,
  question: string,
  peers: readonly TableSite['name'][],
  measure: (sites: readonly TableSite[], effort: Effort) => Promise<readonly Row[]>,
): Benchmark {
  const run: Benchmark['run'] = async (effort) =>
    measure(await shared.open(['format 2', ...peers], largeBank), effort);
  return { name, question, run, stopShared: shared.stop };
}

export const writersIdle = onLargeBank(
  'writersIdle',
  'How long do one write and one read take on an idle network?',
  ['the release'],
  async (sites, effort) => {
    const rows: Row[] = [];
    for (const act of ['send', 'read'] as const) {
      const latencyMs = async (site: TableSite) =>
        1_000 / (await rateOf(1, roundMs / 4, site[act]));
      for (const site of sites) await latencyMs(site);
      const what = `${rowsText}: one ${act === 'send' ? 'write' : act}`;
      rows.push(...(await alternate(what, 'ms', effort.runs(5), each(sites, latencyMs))));
    }
    return rows;
  },
);

export const writersProof = onLargeBank(
  'writersProof',
  'How large is the proof of a row, without its state proof?',
  [],
  async ([site]) => {
    const sizes: number[] = [];
    while (sizes.length < 200) {
      const { proof } = await site!.read(sizes.length);
      sizes.push(proof.length - tableProofCodec.decode(proof).state.length);
    }
    return [{ what: `${rowsText}: a row proof`, unit: 'bytes', figure: spread(sizes) }];
  },
);

export const writersBulk = onLargeBank(
  'writersBulk',
  'How long does a bulk batch take in each format?',
  ['format 1', 'the release'],
  async (sites, effort) => {
    const count = tableRows / 10;
    const bulkMs = async ({ bulk, stored }: TableSite): Promise<number> => {
      const { ms } = await take(() => bulk(count));
      await stored();
      return ms;
    };
    const what = `${rowsText}: a batch of ${formatNumber(count)}`;
    const rows = await alternate(what, 'ms', effort.runs(5), each(sites, bulkMs));
    await checkAll(sites);
    return rows;
  },
);

/** Times the whole command `anwansi sql`, which sums all balances of a new version. */
export const writersQuery = onLargeBank(
  'writersQuery',
  'How long does a query over a table take in each format?',
  ['format 1', 'the release'],
  (sites, effort) =>
    withCleanup((_, place) => {
      const queryMs = async ({ root, urls, send }: TableSite): Promise<number> => {
        // Each query reads a new version.
        await send();
        const query = `select sum(cents) from "bank-${tableRows}"`;
        const words = ['sql', query, '--table', `bank-${tableRows}`, '--api', urls[0]!];
        const script = join(root, 'node/anwansi.mjs');
        const { exitCode, out, err, elapsedMs } = await anwansi(words, { place, script });
        if (exitCode !== 0 || !Buffer.from(out).includes(`${tableRows * openingCents}`))
          throw new Error(`the query did not return the sum of all balances: ${err}`);
        return elapsedMs;
      };
      return alternate(`${rowsText}: a sum`, 'ms', effort.runs(3), each(sites, queryMs));
    }),
);

/** The mirror is paused during each run, and then catches up, including the flush of SQLite's log. */
export const writersMirror = onLargeBank(
  'writersMirror',
  'Does a mirror keep up with the full rate of format 2?',
  [],
  (sites, effort) =>
    withCleanup(async (cleanup, place) => {
      const { urls, address, owner, send, synchronized } = sites[0]!;
      const target = join(place.directory, 'bank.db');
      const mirror = await startMirror(urls[0]!, address, target, place, cleanup);
      const catchUp = async (): Promise<number> => {
        await synchronized();
        return (await mirror.catchUp((await owner.status(address)).version)).ms;
      };
      await catchUp();
      const [mirrored, values]: [number[], number[]] = [[], []];
      while (values.length < effort.runs(3)) {
        const { value: count, ms } = await take(() => keepUp(flight, roundMs, send));
        values.push((1_000 * count) / ms);
        mirrored.push((1_000 * count) / (await catchUp()));
      }
      return [paired(`${rowsText}: SQLite`, '/s', mirrored, { name: 'written', values })];
    }),
);

/** Kills a validator right after writes. The time runs from its next process until every node serves a row. */
async function restartMs(site: TableSite): Promise<number> {
  const before = validatorsOf(site);
  await keepUp(flight / 32, roundMs / 8, site.send);
  process.kill(before[0]!, 'SIGKILL');
  await until('a new process', () => validatorsOf(site).some((pid) => !before.includes(pid)));
  const serves = async (): Promise<boolean> => {
    // The client would wait between its retries, so it is used only once every node answers.
    for (const url of site.urls) await (await fetch(`${url}/v1/status`)).bytes();
    const rows = await Promise.all(site.accounts.map((one) => one.get(site.address, 'a0')));
    return rows.every(({ version }) => version === rows[0]!.version);
  };
  const isBack = () => serves().catch(() => false);
  return (await take(() => until('every node serves the same version', isBack))).ms;
}

/**
 * Kills one validator right after writes. The time runs from the start of its next process until all
 * four nodes serve a verified row of the same version.
 */
export const writersRestart = onLargeBank(
  'writersRestart',
  'How soon does a validator serve rows again after a kill?',
  ['the release'],
  async (sites, effort) => {
    const rows = await alternate(
      `${rowsText}: a restart`,
      'ms',
      effort.runs(3),
      each(sites, restartMs),
    );
    await checkAll(sites);
    return rows;
  },
);

/**
 * Each table is imported once, and the import is timed until every holder has the last version. Of the
 * larger table, 500 balances are checked.
 */
export const writersHuge = onLargeBank(
  'writersHuge',
  'How do ten times as many rows change the rate, the import and the memory?',
  [],
  async (large, effort) => {
    const sites = [...(await shared.open(['format 2'], bank(10 * tableRows))), ...large];
    const names = [`${formatNumber(10 * tableRows)} rows`, rowsText];
    for (const site of sites) await warmUp(site);
    const contenders = each(sites, transferRate).map((one, at) => ({ ...one, name: names[at]! }));
    const rows = await alternate(`${names[0]}: transfers`, '/s', effort.runs(5), contenders);
    const smaller = { name: rowsText, values: [sites[1]!.importMs] };
    rows.push(paired(`${names[0]}: the import`, 'ms', [sites[0]!.importMs], smaller));
    for (const [at, site] of sites.entries()) rows.push(await memoryRow(names[at]!, site));
    await checkAll(sites);
    return rows;
  },
);
