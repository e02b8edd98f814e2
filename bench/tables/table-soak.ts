/** Measures whether the memory and the table store of validators level off under steady writes. */
import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { wait } from '../../node/base/async.ts';
import { keepUp } from '../network/load.ts';
import type { Benchmark } from '../support/benchmark.ts';
import { memoryMb } from '../support/checkout.ts';
import { formatNumber } from '../support/markdown-table.ts';
import { paired } from '../support/measure.ts';
import { sitePool, validatorsOf } from './table-sites.ts';
import { tableRows } from './writer-tables.ts';

const thirdMs = 12 * Number(process.env.BENCH_ROUND_MS ?? 8_000);
const sampleMs = 2_000;
const flight = 16_384;
/** With the default of 16 GiB, earlier versions would take hours to reach their quarter of it. */
const quotaBytes = 256 * 1024 * 1024;

async function triesMb(pid: number): Promise<number> {
  const words = (await readFile(`/proc/${pid}/cmdline`, 'utf8')).split('\0');
  const folder = join(words[words.indexOf('--data-dir') + 1]!, 'tables/tries');
  let bytes = 0;
  for (const name of await readdir(folder, { recursive: true }))
    bytes += (await stat(join(folder, name)).catch(() => null))?.size ?? 0;
  return bytes / 1e6;
}

/** The highest values of each validator while some work runs. */
async function peaksDuring(pids: readonly number[], work: Promise<unknown>) {
  const peaks = pids.map(() => ({ memory: 0, tries: 0 }));
  const ended = work.then(() => true);
  while (!(await Promise.race([ended, wait(sampleMs).then(() => false)])))
    for (const [at, peak] of peaks.entries()) {
      peak.memory = Math.max(peak.memory, await memoryMb(pids[at]!, 'VmRSS'));
      peak.tries = Math.max(peak.tries, await triesMb(pids[at]!));
    }
  return peaks;
}

const sites = sitePool();

/**
 * Compares each validator's peaks in the last third of five minutes of full load with those of the
 * third before.
 */
export const writersSteady: Benchmark = {
  name: 'writersSteady',
  question: 'Do memory and disk use level off under steady writes?',
  run: async () => {
    const rowCount = tableRows / 10;
    process.env.ANWANSI_BLOBS_QUOTA_BYTES = `${quotaBytes}`;
    const [site] = await sites.open(['format 2'], { name: 'bank', rowCount }).finally(() => {
      delete process.env.ANWANSI_BLOBS_QUOTA_BYTES;
    });
    const third = () => peaksDuring(validatorsOf(site!), keepUp(flight, thirdMs, site!.send));
    await third();
    const middle = await third();
    const last = await third();
    await site!.check();
    return (['memory', 'tries'] as const).map((field) =>
      paired(
        `${formatNumber(rowCount)} rows: peak ${field === 'tries' ? 'size of the trie files' : 'memory'}`,
        'MB',
        last.map((peak) => peak[field]),
        { name: 'the third before', values: middle.map((peak) => peak[field]) },
      ),
    );
  },
  stopShared: sites.stop,
};
