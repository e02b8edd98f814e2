/** Measure what `--since` pays after a data set has grown by 1 %, against the run over all of it. */
import { execFile } from 'node:child_process';
import { appendFile, mkdir, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { paired, take } from '../support/measure.ts';
import { queryOf, writeTable } from './sql-job.ts';

const main = fileURLToPath(new URL('../../node/anwansi.mjs', import.meta.url));

async function run(effort: Effort): Promise<readonly Row[]> {
  const bytes = 100_000_000 * effort.runs(5);
  const cwd = await mkdtemp(join(tmpdir(), 'anwansi-bench-'));
  const env = { ...process.env, ANWANSI_DATA_DIR: join(cwd, 'home') };
  const anwansi = async (...words: string[]) => {
    const options = { cwd, env, timeout: 1_800_000 };
    const { stdout } = await promisify(execFile)(
      process.execPath,
      [main, ...words, '--json'],
      options,
    );
    return JSON.parse(stdout).data;
  };
  const query = (...more: string[]) =>
    anwansi('sql', queryOf('t'), '--data', 't', '--nodes', '4', ...more);
  const again = async () => {
    await anwansi('data', 'update', 't');
    return take(() => query('--since', 't.receipts'));
  };
  try {
    const [first, second] = [join(cwd, 't', 'a.csv'), join(cwd, 't', 'b.csv')];
    await mkdir(join(cwd, 't'));
    await writeTable(first, bytes);
    await anwansi('data', 'add', 't', 't');
    const all = await again();
    await writeTable(second, bytes / 100, 2);
    const rows = await readFile(second);
    await appendFile(first, rows.subarray(rows.indexOf('\n') + 1));
    await rm(second);
    const appended = await again();
    await writeTable(second, bytes / 100, 3);
    const added = await again();
    if (JSON.stringify(added.value.rows) !== JSON.stringify((await query()).rows))
      throw new Error('the folded result is not that of one job');
    return Object.entries({ 'appended to the file': appended, 'in a new file': added }).flatMap(
      ([how, later]) => {
        const row = (what: string, unit: string, of: (taken: typeof all) => number): Row =>
          paired(`1 % ${how}, ${what}`, unit, [of(later)], {
            name: `all ${bytes / 1e6} MB`,
            values: [of(all)],
          });
        return [
          row('fuel', 'M units', ({ value }) => Number(value.fuel.mapFuel) / 1e6),
          row('wall time', 'ms', ({ ms }) => ms),
        ];
      },
    );
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}

export const since: Benchmark = {
  name: 'since',
  question:
    'What does a query with --since cost after its data set has grown by 1 %, against the first run?',
  run,
};
