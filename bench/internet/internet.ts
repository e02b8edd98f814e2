/** Compares queries and catching up over slow lines with the checkout in `BENCH_RELEASED`. */
import { resolve } from 'node:path';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { lacksWideArea } from '../../test/support/internet/wide-area.ts';
import type { Benchmark, Effort, Row } from '../benchmark.ts';
import { paired } from '../measure.ts';
import { type Measured, scenarios } from './scenarios.ts';

async function run(effort: Effort): Promise<readonly Row[]> {
  const released = process.env.BENCH_RELEASED;
  if (released === undefined) throw new Error('set BENCH_RELEASED to a checkout after `npm ci`');
  if (lacksWideArea) throw new Error('run this as root, with iproute2 and a C compiler installed');
  const rows: Row[] = [];
  for (const { title, runs, measure } of Object.values(scenarios)) {
    const ours: Measured[] = [];
    const theirs: Measured[] = [];
    for (let left = effort.runs(runs); left > 0; left--) {
      ours.push(await measure(packageRoot));
      theirs.push(await measure(resolve(released)));
    }
    rows.push(...rowsOf(title, ours, theirs));
  }
  return rows;
}

function rowsOf(title: string, ours: readonly Measured[], theirs: readonly Measured[]): Row[] {
  const note = Object.entries({ 'this version': ours, 'the release': theirs })
    .filter(([, runs]) => runs.some(({ isFinished }) => !isFinished))
    .map(([name]) => `${name} did not finish`)
    .join('; ');
  return ours[0]!.figures.map(([what, , unit], at) => {
    const values = (runs: readonly Measured[]): number[] =>
      runs.map(({ figures }) => figures[at]![1]);
    const peer = { name: 'released', values: values(theirs) };
    return { ...paired(`${title}: ${what}`, unit, values(ours), peer), note };
  });
}

export const internet: Benchmark = {
  name: 'internet',
  question: 'How do queries and catching up fare over slow lines between continents?',
  run,
};
