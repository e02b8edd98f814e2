/** Compares the processor time of table transitions with the checkout in `BENCH_RELEASED`. */
import { execFile } from 'node:child_process';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Benchmark, Row } from './benchmark.ts';
import { paired, spread } from './measure.ts';
import { formatNumber } from './table.ts';
import type { TransitionCost } from './table-speed-process.ts';

const rows = Number(process.env.BENCH_ROWS ?? 1_000_000);
const cases = [
  { transfers: 1, runs: 9 },
  { transfers: Math.ceil(rows / 1_000), runs: 5 },
  { transfers: Math.ceil(rows / 10), runs: 3 },
];
const transitions = cases.flatMap((one) => Array.from({ length: one.runs }, () => one));

async function measure(checkout: string): Promise<readonly TransitionCost[]> {
  const script = fileURLToPath(new URL('./table-speed-process.ts', import.meta.url));
  const args = [script, checkout, rows, ...transitions.map(({ transfers }) => transfers)];
  const { stdout } = await promisify(execFile)(process.execPath, args.map(String));
  return JSON.parse(stdout);
}

async function run(): Promise<readonly Row[]> {
  const released = process.env.BENCH_RELEASED;
  const ours = await measure(resolve(import.meta.dirname, '..'));
  const theirs = released ? await measure(resolve(released)) : null;
  if (theirs?.some(({ root }, at) => root !== ours[at]!.root))
    throw new Error('the two checkouts computed different roots');
  return cases.flatMap((one) => {
    const row = (name: string, unit: string, field: 'cpuMs' | 'megabytes'): Row => {
      const what = `${formatNumber(rows)} rows, a batch of ${formatNumber(one.transfers)}: ${name}`;
      const valuesOf = (costs: readonly TransitionCost[]): number[] =>
        costs.filter((_, at) => transitions[at] === one).map((cost) => cost[field]);
      return theirs === null
        ? { what, unit, figure: spread(valuesOf(ours)) }
        : paired(what, unit, valuesOf(ours), { name: 'released', values: valuesOf(theirs) });
    };
    return [row('processor time', 'ms', 'cpuMs'), row('fetched', 'MB', 'megabytes')];
  });
}

export const tableSpeed: Benchmark = {
  name: 'tableSpeed',
  question: 'What do transfers in a large table cost four validators that are connected by libp2p?',
  run,
};
