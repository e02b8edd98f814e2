/**
 * Measures one faulty validator against none, and this checkout against the release in `BENCH_RELEASED`, if set.
 *
 * Each round starts a network of this checkout and then one of the release, and only one runs at a time. Both
 * get the same warm-up. The last validator of this checkout then lies, is stalled, and is killed, in that
 * order. Writers use only the other three. Bulk operations have their own networks, which take turns.
 */
import { resolve } from 'node:path';
import { wait } from '../../node/base/async.ts';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { keepUp, rateOf } from '../network/load.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import { formatNumber } from '../support/markdown-table.ts';
import { childrenCpu, paired, spread } from '../support/measure.ts';
import { alternate } from './large-tables.ts';
import { withCleanup } from './mirror.ts';
import { alone, atRate } from './quiet.ts';
import { openQuietSite, type QuietSite } from './quiet-site.ts';
import { sitePool, type TableSite } from './table-sites.ts';

const phaseMs = Number(process.env.BENCH_ROUND_MS ?? 3_000);
const rowCount = Number(process.env.BENCH_ROWS ?? 100_000);
const flight = Number(process.env.BENCH_FLIGHT ?? 4_096);
const bulkSeats = Number(process.env.BENCH_SEATS ?? 16);
const firstMs = 4_000;

/** The figures of one network, by their names in the table. */
type RoundFigures = Map<string, number>;

const names = {
  lone: 'a lone write: median',
  loneCpu: 'a lone write: processor time',
  ten: 'ten writes a second: median',
  rate: 'packed rate',
  first: 'first four seconds: median',
} as const;

/** The faults, in an order in which the validator can recover from all but the last. */
const faults = ['lying', 'stalled', 'killed'] as const;

const unitOf = (what: string): string => (what.endsWith(names.rate) ? '/s' : 'ms');

async function measureRound(name: string, root: string): Promise<RoundFigures> {
  const figures: RoundFigures = new Map();
  const note = (what: string, value: number): void => {
    figures.set(what, value);
    console.error(`${name}, ${what}: ${formatNumber(value)} ${unitOf(what)}`);
  };
  const tenMs = async ({ sendSigned }: QuietSite, ms: number): Promise<number> =>
    (await atRate(10, ms, sendSigned)).median;
  const measureLoads = async (site: QuietSite, prefix: string): Promise<void> => {
    note(prefix + names.ten, await tenMs(site, phaseMs));
    note(prefix + names.rate, await rateOf(flight, phaseMs, site.sendPacked));
    await site.stored();
  };
  await withCleanup(async (cleanup) => {
    const hasFaults = root === packageRoot;
    const site = await openQuietSite(root, cleanup, { mayLie: hasFaults });
    // For the compilers of the validators and of their sandboxes.
    await keepUp(flight / 4, phaseMs, site.sendPacked);
    for (const act of [site.sendSigned, site.send]) await keepUp(1, phaseMs, act);
    const lone = await alone(site, (5 * phaseMs) / 3);
    note(names.lone, lone.median);
    note(names.loneCpu, lone['processor time']);
    await measureLoads(site, '');
    for (const fault of hasFaults ? faults : []) {
      const end = await site.beginFault(fault);
      if (fault !== 'lying') note(`one ${fault}, ${names.first}`, await tenMs(site, firstMs));
      await measureLoads(site, `one ${fault}, `);
      await end();
    }
    await site.check();
  });
  return figures;
}

function rowsOf(own: readonly RoundFigures[], released: readonly RoundFigures[]): Row[] {
  const column = (rounds: readonly RoundFigures[], what: string): number[] =>
    rounds.map((figures) => figures.get(what)!);
  return [...own[0]!.keys()].map((what) => {
    const healthy = what.endsWith(names.rate) ? names.rate : names.ten;
    const isFaulty = faults.some((fault) => what.startsWith(`one ${fault}`));
    if (!isFaulty && released.length === 0)
      return { what, unit: unitOf(what), figure: spread(column(own, what)) };
    const peer = isFaulty
      ? { name: 'no fault', values: column(own, healthy) }
      : { name: 'the release', values: column(released, what) };
    return paired(what, unitOf(what), column(own, what), peer);
  });
}

async function bulkCpuMs({ bulk, stored, pid }: TableSite): Promise<number> {
  const before = childrenCpu(pid).allMs;
  await bulk(rowCount / 10);
  // Asking all holders has a cost of its own, so it comes after the measurement.
  await wait(phaseMs / 3);
  const usedMs = childrenCpu(pid).allMs - before;
  await stored();
  return usedMs;
}

async function bulkRows(runs: number): Promise<Row[]> {
  const what = `a bulk operation of ${formatNumber(rowCount / 10)} transfers on ${bulkSeats} validators: processor time`;
  const shape = { name: 'bank', rowCount: rowCount / 10 } as const;
  const pool = sitePool();
  try {
    const sites = await pool.open(['format 2', 'the release'], shape, bulkSeats);
    for (const site of sites) await bulkCpuMs(site);
    const contenders = sites.map((site) => ({ name: site.name, measure: () => bulkCpuMs(site) }));
    const rows = await alternate(what, 'ms', runs, contenders);
    for (const { check } of sites) await check();
    return rows;
  } finally {
    await pool.stop();
  }
}

export const faultyValidator: Benchmark = {
  name: 'faults',
  question: 'What does a faulty validator cost?',
  details: /^(?!one )/,
  run: async (effort) => {
    const release = process.env.BENCH_RELEASED;
    const own: RoundFigures[] = [];
    const released: RoundFigures[] = [];
    for (let round = 1; round <= effort.runs(5); round++) {
      own.push(await measureRound(`round ${round}, this checkout`, packageRoot));
      if (release)
        released.push(await measureRound(`round ${round}, the release`, resolve(release)));
    }
    const rows = rowsOf(own, released);
    // A failure here must not lose the rounds above.
    try {
      rows.push(...(await bulkRows(effort.runs(5))));
    } catch (error) {
      console.error('the bulk operation failed:', error);
      process.exitCode = 1;
    }
    return rows;
  },
};
