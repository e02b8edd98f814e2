/** Measure `anwansi sql` on a large CSV file, as a process, against the `sqlite3` shell. */
import { spawnSync } from 'node:child_process';
import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import {
  growthRow,
  paired,
  processor,
  spread,
  type Taken,
  take,
  wall,
} from '../support/measure.ts';
import { command, type Ended } from '../support/watched-command.ts';

const megabyte = 1_000_000;
const sizesMb = [30, 300];
const groupCount = 50;
const main = fileURLToPath(new URL('../../node/anwansi.mjs', import.meta.url));
/** An installed checkout of an earlier release, to compare with. */
const released = process.env.BENCH_RELEASED;

export const queryOf = (table: string): string =>
  `select g, count(*), avg(x) from ${table} group by g order by g`;

async function run(effort: Effort): Promise<readonly Row[]> {
  if (spawnSync('sqlite3', ['-version']).status !== 0)
    throw new Error('the sqlite3 shell is needed: apt-get install sqlite3');
  const folder = await mkdtemp(join(tmpdir(), 'anwansi-bench-'));
  try {
    const rows: Row[] = [];
    const costs: [number, number][] = [];
    for (const size of sizesMb) {
      await writeTable(join(folder, 'big.csv'), size * megabyte);
      const ours: Taken<Ended>[] = [];
      const theirs: Taken<Ended>[] = [];
      const before: Taken<Ended>[] = [];
      for (let left = effort.runs(3); left > 0; left--) {
        const shell = ['-csv', ':memory:', '.import big.csv big', queryOf('big')];
        theirs.push(await take(() => command('sqlite3', shell, folder)));
        const words = [main, 'sql', queryOf("'big.csv'"), '--nodes', '4', '--format', 'csv'];
        ours.push(await take(() => command(process.execPath, words, folder)));
        checkSame(ours.at(-1)!.value.output, theirs.at(-1)!.value.output);
        if (released === undefined) continue;
        const old = words.with(0, join(released, 'node/anwansi.mjs'));
        before.push(await take(() => command(process.execPath, old, folder)));
        checkSame(before.at(-1)!.value.output, theirs.at(-1)!.value.output);
      }
      const row = (what: string, unit: string, of: (taken: typeof ours) => number[]): Row =>
        paired(`${size} MB, ${what}`, unit, of(ours), { name: 'sqlite3', values: of(theirs) });
      rows.push(
        row('wall time', 'ms', wall),
        row('processor time', 'ms', processor),
        row('peak memory of all processes', 'MB', (taken) =>
          taken.map(({ value }) => value.peakMb),
        ),
      );
      if (released !== undefined)
        rows.push(
          paired(`${size} MB, processor time`, 'ms', processor(ours), {
            name: 'released',
            values: processor(before),
          }),
        );
      costs.push([size, spread(wall(ours)).median]);
    }
    return [...rows, growthRow('wall time, as the file grows', costs)];
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Rows of about 48 bytes: a number, a group, an amount, a date and a text. */
export async function writeTable(path: string, bytes: number, seed = 1): Promise<void> {
  const file = await open(path, 'w');
  try {
    let state = seed;
    const below = (end: number): number => {
      state = (state * 48_271) % 2_147_483_647;
      return state % end;
    };
    let written = (await file.write('id,g,x,day,note\n')).bytesWritten;
    for (let id = 0; written < bytes; ) {
      const lines = Array.from({ length: 10_000 }, () => {
        const [group, amount] = [`g${below(groupCount)}`, (below(100_000) / 100).toFixed(2)];
        return `${id++},${group},${amount},2024-01-${10 + below(19)},note number ${below(100_000)}\n`;
      });
      written += (await file.write(lines.join(''))).bytesWritten;
    }
  } finally {
    await file.close();
  }
}

/** The shell adds floats, so its averages may differ in their last digits. */
export function checkSame(ours: string, theirs: string): void {
  const [found, expected] = [ours, theirs].map((text) =>
    text
      .split(/\r?\n/)
      .filter((line) => /^g\d/.test(line))
      .map((line) => line.split(',')),
  ) as [string[][], string[][]];
  const isSame = ([group, count, mean]: string[], at: number): boolean => {
    const other = found[at] ?? [];
    return (
      group === other[0] && count === other[1] && Math.abs(Number(mean) - Number(other[2])) < 1e-6
    );
  };
  if (found.length !== groupCount || expected.length !== groupCount || !expected.every(isSame))
    throw new Error(`the results differ:\n${ours}\n${theirs}`);
}

export const sqlJob: Benchmark = {
  name: 'sqlJob',
  question:
    'How long does SQL take from a CSV file to a verified result on four seats, against the sqlite3 shell that imports the file into memory and queries it?',
  details: /as the file grows|^30 MB, p/,
  run,
};
