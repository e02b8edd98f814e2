/** Measures whole commands, from `--version` to large inputs, against an earlier release. */

import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { removeTemporaryFolder, temporaryFolder } from '../node/base/temporary.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { adder, linesOf } from './items.ts';
import { paired, take } from './measure.ts';
import { queryOf, writeTable } from './sql-job.ts';

const on = (seats: number): string[] => ['--api', 'embedded', '--nodes', `${seats}`];
const query = (file: string): string[] => ['sql', queryOf(`'${file}'`), '--format', 'csv'];

const cases: readonly (readonly [what: string, runs: number, words: readonly string[]])[] = [
  ['`--version`', 5, ['--version']],
  ['`--help`', 5, ['--help']],
  ['a tiny `sql`, 7 seats', 5, [...query('tiny.csv'), ...on(7)]],
  ['a tiny `run`, 7 seats', 5, ['run', 'primes', '--params', '{"from":0,"to":100}', ...on(7)]],
  ['`sql` over 30 MB, 4 seats', 3, [...query('30.csv'), ...on(4)]],
  ['`sql` over 300 MB, 4 seats', 3, [...query('300.csv'), ...on(4)]],
  [
    '100,000 items of one line, 4 seats',
    3,
    ['run', 'adder.wasm', '--input', 'lines.txt', ...on(4)],
  ],
];

async function writeInputs(folder: string): Promise<void> {
  await writeFile(join(folder, 'tiny.csv'), 'g,x\na,1.5\nb,2.5\na,4\n');
  for (const size of [30, 300]) await writeTable(join(folder, `${size}.csv`), size * 1e6);
  await writeFile(join(folder, 'adder.wasm'), adder(null));
  await writeFile(join(folder, 'lines.txt'), linesOf(100_000));
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const released = process.env.BENCH_RELEASED;
  if (released === undefined) throw new Error('set BENCH_RELEASED to a checkout after `npm ci`');
  const folder = temporaryFolder('start');
  const timed = (root: string, words: readonly string[]) =>
    take(() =>
      promisify(execFile)(process.execPath, [join(root, 'node/anwansi.mjs'), ...words], {
        cwd: folder,
        timeout: 600_000,
      }),
    );
  const own = join(import.meta.dirname, '..');
  try {
    await writeInputs(folder);
    const rows: Row[] = [];
    for (const [what, runs, words] of cases) {
      const ours: number[] = [];
      const theirs: number[] = [];
      // The median leaves out the first run, which may have to fill caches.
      for (let left = effort.runs(runs); left > 0; left--) {
        const now = await timed(own, words);
        const before = await timed(released, words);
        if (words.length > 1 && rounded(now.value.stdout) !== rounded(before.value.stdout))
          throw new Error(`${what}: the releases print different results`);
        ours.push(now.cpuMs);
        theirs.push(before.cpuMs);
      }
      rows.push(paired(what, 'ms', ours, { name: 'released', values: theirs }));
    }
    return rows;
  } finally {
    await removeTemporaryFolder(folder);
  }
}

/** Releases may print an average with other last digits. */
function rounded(output: string): string {
  return output.replace(/\d+\.\d+/g, (number) => Number(number).toFixed(6));
}

export const start: Benchmark = {
  name: 'start',
  question: 'How much processor time does a whole command take, against an earlier release?',
  run,
};
