/** Measures how long the reader takes for a workbook of a million cells. */

import { readFile } from '../node/engines/reader/read-file.ts';
import { memoryFile } from '../node/program/input.ts';
import { joinBytes, sameBytes } from '../protocol/bytes.ts';
import { arrayOf, workbook } from '../test/support/formats/workbook.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { importFrom } from './import-from.ts';
import { paired, spread, take } from './measure.ts';

/** Ten columns of integers, fractions, dates and shared strings, as Excel stores them. */
function orders(): Uint8Array {
  const strings = Array.from({ length: 20_000 }, (_, at) => `Customer ${at}`);
  const rows = Array.from({ length: 100_000 }, (_, at) => {
    const random = Math.imul(at + 1, 0x9e37_79b1) >>> 0;
    const numbers = [at, random % 50, (random % 99_999) / 100, (random % 30) / 100, random / 7e5];
    const dates = [900, 2_000].map((days) => ({ day: 44_000 + (random % days) }));
    const names = [7, 300, strings.length].map((count) => ({ shared: random % count }));
    return [...numbers, ...dates, ...names];
  });
  return workbook({ Orders: [[...'abcdefghij'], ...rows] }, undefined, strings);
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const file = memoryFile('orders.xlsx', orders());
  const timed = (read: typeof readFile) =>
    take(() =>
      arrayOf(read(file, { names: [], spellings: [] }, { options: {}, receiver: 'query' }).rows),
    );
  const root = process.env.BENCH_RELEASED;
  const released = root && (await importFrom(root, 'node/engines/reader/read-file.ts')).readFile;
  const times: number[] = [];
  const peer = { name: 'released', values: [] as number[] };
  for (let left = effort.runs(5); left > 0; left--) {
    const own = await timed(readFile);
    times.push(own.cpuMs);
    if (!released) continue;
    const other = await timed(released);
    peer.values.push(other.cpuMs);
    if (!sameBytes(joinBytes(own.value), joinBytes(other.value)))
      throw new Error('the rows differ');
  }
  const what = 'a million cells: processor time';
  return [released ? paired(what, 'ms', times, peer) : { what, unit: 'ms', figure: spread(times) }];
}

export const workbookReading: Benchmark = {
  name: 'workbook',
  question: 'How long does it take to read a large Excel workbook?',
  run,
};
