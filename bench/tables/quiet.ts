/** Measures how soon a quiet network answers, against the checkout in `BENCH_RELEASED`. */
import { resolve } from 'node:path';
import { wait } from '../../node/base/async.ts';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { keepUp, rateOf } from '../network/load.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import { paired, spread } from '../support/measure.ts';
import { withCleanup } from './mirror.ts';
import { openQuietSite, type QuietSite } from './quiet-site.ts';

const roundMs = Number(process.env.BENCH_ROUND_MS ?? 5_000);
const orderFlight = 192;
/** After a lone transfer, the validators get this long to finish their background work. */
const pauseMs = 150;

type Scenario = {
  readonly what: string;
  readonly unit: string;
  readonly measure: (site: QuietSite) => Promise<Readonly<Record<string, number>>>;
};

/** Starts calls on a fixed schedule. A latency counts from when its call was due. */
export async function atRate(perSecond: number, ms: number, act: () => Promise<unknown>) {
  const startMs = performance.now();
  const calls = Array.from({ length: Math.ceil((perSecond * ms) / 1_000) }, async (_, at) => {
    const dueMs = (1_000 * at) / perSecond;
    await wait(dueMs).then(act);
    return performance.now() - startMs - dueMs;
  });
  const sorted = (await Promise.all(calls)).sort((a, b) => a - b);
  return {
    median: spread(sorted).median,
    '99th percentile': sorted[Math.ceil(0.99 * sorted.length) - 1]!,
  };
}

export async function alone({ send, cpuMs }: QuietSite, ms = roundMs) {
  const before = cpuMs();
  const latencies: number[] = [];
  const count = await keepUp(1, ms, async () => {
    const startMs = performance.now();
    await send();
    latencies.push(performance.now() - startMs);
    await wait(pauseMs);
  });
  return { median: spread(latencies).median, 'processor time': (cpuMs() - before) / count };
}

const healthy: readonly Scenario[] = [
  {
    what: 'one order for each transfer',
    unit: '/s',
    measure: async ({ apply }) => ({ rate: await rateOf(orderFlight, roundMs, apply) }),
  },
  { what: '50 transfers a second', unit: 'ms', measure: ({ send }) => atRate(50, roundMs, send) },
  {
    what: 'ten signed requests a second',
    unit: 'ms',
    measure: ({ sendSigned }) => atRate(10, roundMs, sendSigned),
  },
  { what: 'a lone transfer', unit: 'ms', measure: (site) => alone(site) },
  {
    what: 'two transfers a second',
    unit: 'ms',
    measure: ({ send }) => atRate(2, roundMs / 2, send),
  },
];

const degraded: Scenario = {
  what: 'two a second, one validator killed',
  unit: 'ms',
  measure: ({ send }) => atRate(2, 3 * roundMs, send),
};

async function compare(
  { what, unit, measure }: Scenario,
  sites: readonly QuietSite[],
  runs: number,
): Promise<Row[]> {
  const figures = sites.map((): Readonly<Record<string, number>>[] => []);
  for (let run = 0; run < runs; run++)
    for (const [at, site] of sites.entries()) figures[at]!.push(await measure(site));
  return Object.keys(figures[0]![0]!).map((name) => {
    const [own, values] = figures.map((all) => all.map((one) => one[name]!));
    if (values === undefined) return { what: `${what}: ${name}`, unit, figure: spread(own!) };
    return paired(`${what}: ${name}`, unit, own!, { name: 'the release', values });
  });
}

/**
 * A run lasts 5 s. At two transfers a second, it lasts 2.5 s, or 15 s with a killed validator. A release
 * gets the same source code, with its own tools, client and default genesis.
 */
export const quiet: Benchmark = {
  name: 'quiet',
  question: 'How soon does a quiet network answer, also with a validator down?',
  run: (effort) =>
    withCleanup(async (cleanup) => {
      const released = process.env.BENCH_RELEASED;
      const sites: QuietSite[] = [];
      for (const root of [packageRoot, ...(released ? [resolve(released)] : [])]) {
        const site = await openQuietSite(root, cleanup);
        // For the compilers of the validators and of their sandboxes.
        for (const act of [site.apply, site.sendSigned]) await keepUp(16, roundMs, act);
        sites.push(site);
      }
      const rows: Row[] = [];
      for (const scenario of healthy)
        rows.push(...(await compare(scenario, sites, effort.runs(5))));
      await Promise.all(sites.map(({ killOne }) => killOne()));
      rows.push(...(await compare(degraded, sites, effort.runs(5))));
      for (const { check } of sites) await check();
      return rows;
    }),
};
