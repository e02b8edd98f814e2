/** Compares the memory of mirrors of a small and a large table in format 2, and checks that both keep up. */
import { join } from 'node:path';
import { startAnwansi } from '../../test/support/cli/anwansi-process.ts';
import { keepUp } from '../network/load.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { memoryMb } from '../support/checkout.ts';
import { formatNumber } from '../support/markdown-table.ts';
import { exactly, paired, take } from '../support/measure.ts';
import { flight } from './large-tables.ts';
import { startMirror, withCleanup } from './mirror.ts';
import { sitePool } from './table-sites.ts';
import { tableRows } from './writer-tables.ts';

const roundMs = 8_000;

/** The peak memory of one process, and the time until it was first up to date. */
type MirrorRun = { readonly mb: number; readonly ms: number };
type MirrorFigures = { readonly first: MirrorRun; readonly restart: MirrorRun; readonly rate: Row };

function measureMirror(rowCount: number, effort: Effort): Promise<MirrorFigures> {
  return withCleanup(async (cleanup, place) => {
    const pool = sitePool();
    cleanup.push(pool.stop);
    const [site] = await pool.open(['format 2'], { name: 'bank', rowCount });
    const { urls, address, owner, send, synchronized } = site!;
    const target = join(place.directory, 'bank.db');
    const mirror = await startMirror(urls[0]!, address, target, place, cleanup);
    const catchUp = async (): Promise<number> => {
      await synchronized();
      return (await mirror.catchUp((await owner.status(address)).version)).ms;
    };
    const copyMs = await catchUp();
    const mirrored: number[] = [];
    const values: number[] = [];
    while (values.length < effort.runs(3)) {
      const { value: count, ms } = await take(() => keepUp(flight, roundMs, send));
      values.push((1_000 * count) / ms);
      mirrored.push((1_000 * count) / (await catchUp()));
    }
    const first = { mb: await memoryMb(mirror.child.pid!, 'VmHWM'), ms: copyMs };
    mirror.child.kill('SIGKILL');

    const words = ['table', 'mirror', address, target, '--api', urls[0]!];
    const { child, says } = startAnwansi(words, { place });
    cleanup.push(() => child.kill('SIGKILL'));
    const { ms } = await take(() => says('complete up to'));
    const restart = { mb: await memoryMb(child.pid!, 'VmHWM'), ms };
    console.error(JSON.stringify({ rowCount, first, restart, mirrored, written: values }));
    const what = `${formatNumber(rowCount)} rows: transfers`;
    return { first, restart, rate: paired(what, '/s', mirrored, { name: 'written', values }) };
  });
}

async function memoryRows(effort: Effort): Promise<readonly Row[]> {
  const largeCount = (effort.runs(3) < 3 ? 2 : 10) * tableRows;
  const small = await measureMirror(tableRows, effort);
  const large = await measureMirror(largeCount, effort);
  const row = (what: string, run: 'first' | 'restart'): Row => ({
    ...paired(`${formatNumber(largeCount)} rows: ${what}`, 'MB', [large[run].mb], {
      name: `${formatNumber(tableRows)} rows`,
      values: [small[run].mb],
    }),
    wallMs: exactly(large[run].ms),
  });
  return [
    row('first copy and transfers', 'first'),
    row('restart', 'restart'),
    small.rate,
    large.rate,
  ];
}

/** The time to catch up includes the flush of SQLite's log. */
export const mirrorMemory: Benchmark = {
  name: 'mirrorMemory',
  question: 'How much memory does a mirror need?',
  run: memoryRows,
};
