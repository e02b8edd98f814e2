/** Issues certificates from a day's readings on four validator processes, idle and beside other work. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { buildExample } from '../../node/authoring/load-program.ts';
import { nativeKeys } from '../../node/base/crypto.ts';
import { createClient, openTables, type TableAccount } from '../../node/client/index.ts';
import { stageText } from '../../node/client/tables/text.ts';
import { hex } from '../../protocol/bytes.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import { startBusy } from '../support/busy.ts';
import { startValidators } from '../support/checkout.ts';
import { importFrom } from '../support/import-from.ts';
import { formatNumber } from '../support/markdown-table.ts';
import { childrenCpu, exactly, take } from '../support/measure.ts';

const readingCount = Number(process.env.BENCH_READINGS ?? 20_000);
const busyShare = 3 / 4;
const lossPercent = 3;
const table = 'certificates';
const example = join(packageRoot, 'programs/tables/certificates');

type Generated<Message> = { readonly key: string; readonly message: Message };
type SolarMeter = { readonly holder: string; readonly latitude: number; readonly watts: number };
type DayOfReadings = { readonly day: string; readonly readings: number[] };

function generate<Message>(kind: 'meters' | 'readings', last: string): Generated<Message>[] {
  const words = [join(example, 'generate.mjs'), kind, `${readingCount}`, last];
  const text = execFileSync(process.execPath, words, { encoding: 'utf8', maxBuffer: 2 ** 27 });
  return JSON.parse(`[${text.trim().replaceAll('\n', ',')}]`);
}

/** Applies the readings, and counts the waves that its jobs drew after the first. */
async function issue(tables: TableAccount, messages: readonly Generated<DayOfReadings>[]) {
  const redraws = new Map<unknown, number>();
  const startedAt = performance.now();
  let shown = '';
  const { refused } = await tables.apply(table, {
    messages,
    entry: 'step',
    onProgress: (progress) => {
      if (!('round' in progress)) return;
      if (progress.progress) redraws.set(progress.job, progress.progress.redraws);
      const text = stageText(progress);
      if (text !== shown)
        console.error(`${Math.round((performance.now() - startedAt) / 1_000)} s: ${text}`);
      shown = text;
    },
  });
  if (refused > 0) throw new Error(`${refused} readings were refused`);
  return [...redraws.values()].reduce((sum, count) => sum + count, 0);
}

/** @throws unless the table has exactly these certificates */
async function check(tables: TableAccount, expected: ReadonlyMap<string, unknown>): Promise<void> {
  let count = 0;
  for await (const { key, value } of await tables.rows(table)) {
    if (!key.startsWith('holder:')) continue;
    if (!isDeepStrictEqual(value, expected.get(key))) throw new Error(`the row ${key} is wrong`);
    count += 1;
  }
  if (count !== expected.size)
    throw new Error(`there are ${count} certificates, not ${expected.size}`);
}

async function measure(url: string, pid: number): Promise<Row[]> {
  const { plausibleWh } = await importFrom(example, 'source/energy.ts');
  const { settingKeys, certificateKey } = await importFrom(example, 'source/rows.ts');
  const keys = nativeKeys(devAccountSeed(0));
  const tables = await openTables({ node: createClient({ url }), keys });
  const meters = generate<SolarMeter>('meters', hex(keys.publicKey));
  await tables.create(table, {
    program: await buildExample('certificates'),
    separator: '/',
    rows: [
      ...meters.map(({ key, message }) => ({ key, value: { ...message, lastDay: '' } })),
      ...settingKeys.map((key: string) => ({ key, value: { lossPercent } })),
    ],
  });
  const expected = new Map<string, { wh: number }>();
  const rows: Row[] = [];
  for (const [day, isBusy] of [
    ['2024-06-20', false],
    ['2024-06-21', true],
  ] as const) {
    const messages = generate<DayOfReadings>('readings', day);
    for (const [at, { key, message: meter }] of meters.entries()) {
      const gross = plausibleWh(messages[at]!.message.readings, day, meter);
      const wh = Math.floor((gross * (100 - lossPercent)) / 100);
      expected.set(certificateKey(meter.holder, `${day}.${key.slice('meter:'.length)}`), { wh });
    }
    const busy = isBusy ? await startBusy(busyShare) : null;
    try {
      const cpuBeforeMs = childrenCpu(pid).allMs;
      const { ms, value: redraws } = await take(() => issue(tables, messages));
      const cpuMs = childrenCpu(pid).allMs - cpuBeforeMs;
      const others = busy && `${Math.round(100 * (await busy.share()))}% of the cores taken`;
      rows.push({
        what: `${formatNumber(readingCount)} readings, ${others ?? 'idle'}`,
        unit: 's',
        figure: exactly(ms / 1_000),
        cpuMs: exactly(cpuMs),
        note: `further waves: ${redraws}`,
      });
    } finally {
      await busy?.stop();
    }
    await check(tables, expected);
  }
  return rows;
}

export const issuance: Benchmark = {
  name: 'issuance',
  question: 'How long does a heavy bulk batch take, on idle and on overloaded validators?',
  run: async () => {
    const { urls, pid, stop } = await startValidators(packageRoot);
    return measure(urls[0]!, pid).finally(stop);
  },
};
