// Goal: operators and writers learn of the limit on tables before a write fails.
// Method: make genesis files with the command. Then fill a small limit on four validator processes, and
// read every report before and after.
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { openTables } from '../../../node/client/index.ts';
import { readGenesis } from '../../../node/validator/operator/genesis.ts';
import { portableKeys } from '../../../protocol/index.ts';
import { founders, newConsortium } from '../../support/nodes/consortium.ts';

test('genesis new names the limit, and raises it only for a closed network', async () => {
  const { found, cli, path, remove } = newConsortium();
  onTestFinished(remove);
  const limit = async () => (await readGenesis(path('genesis.cbor'))).genesis.tableBytes;
  expect((await found('--open')).err).toMatch(/can hold 64 GiB, .* 29 days .* raises? it/);
  expect(await limit()).toBeUndefined();
  const again = `genesis new --force --validator ${founders.map((name) => `${name}/validator.json`).join(' ')}`;
  for (const [flags, bytes, note] of [
    ['--closed', 2 ** 50, /can hold 1 PiB, .* 1,312 years/],
    ['--closed --epoch none', 2 ** 50, /can hold 1 PiB/],
    ['--closed --table-bytes 10TB', 1e13, /can hold 9.1 TiB, .* 11 years/],
  ] as const) {
    expect((await cli('a', `${again} ${flags}`)).err, flags).toMatch(note);
    expect(await limit(), flags).toBe(bytes);
  }
});

test('every report warns before the tables are full', { timeout: 480_000 }, async () => {
  const { firms, found, start, stop, advances, cli, client, path, remove } = newConsortium();
  onTestFinished(remove);
  await found('--closed --table-bytes 20000');
  await Promise.all(founders.map((name) => start(name)));
  await advances(...founders);
  const asOwner = (line: string, exitCode: number | 'any' = 0) =>
    cli('a', `${line} --key-file jobs.key`, exitCode);
  const opening = (number: number) => ({ key: `account/a${number}`, message: { currency: 'EUR' } });
  const open = async (from: number, count: number, exitCode: number | 'any' = 0) => {
    const lines = Array.from({ length: count }, (_, at) => JSON.stringify(opening(from + at)));
    writeFileSync(path('rows.jsonl'), lines.join('\n'));
    return (await asOwner('table apply pay rows.jsonl', exitCode)).err;
  };
  const metric = async (series: string): Promise<number> => {
    const text = await (await fetch(`http://127.0.0.1:${firms.a!.metricsPort}/metrics`)).text();
    const line = text.split('\n').find((one) => one.startsWith(`anwansi_table_${series} `));
    return Number(line!.split(' ')[1]);
  };
  const warningsIn = async (): Promise<number[]> => {
    const reports = [
      await cli('a', 'node status'),
      await cli('a', 'node doctor', 'any'),
      await asOwner('table status pay'),
    ];
    return reports.map(({ out, err }) => `${out}${err}`.split('is running out').length - 1);
  };

  await asOwner('table create pay --program ledger2');
  expect(await open(1, 60)).not.toContain('running out');
  expect(await warningsIn()).toEqual([0, 0, 0]);
  expect((await client('a').status()).tableSpace).toMatchObject({ daysLeft: null, warning: null });
  expect(await metric('space_full_days')).toBeNaN();

  await open(61, 60);
  expect(await warningsIn()).toEqual([1, 1, 1]);
  expect((await open(121, 1)).match(/^warning .*running out: 9\d%/gm)).toHaveLength(1);

  const advice: string[] = [];
  const tables = await openTables({
    node: client('a'),
    keys: portableKeys(Buffer.from(readFileSync(path('jobs.key'), 'utf8').trim(), 'hex')),
    onAdvice: (text) => advice.push(text),
  });
  const writer = tables.writer('pay');
  for (const number of [122, 123]) expect((await writer.send(opening(number))).refusal).toBeNull();
  await writer.close();
  expect(advice).toEqual([expect.stringContaining('TABLES_NEARLY_FULL')]);

  expect(await metric('orders_finished_total{outcome="failed"}')).toBe(0);
  const done = await metric('orders_finished_total{outcome="done"}');
  expect(done).toBeGreaterThanOrEqual(5);
  expect(await metric('write_seconds_count')).toBe(
    done + (await metric('orders_finished_total{outcome="too_large"}')),
  );
  expect(await open(124, 20, 'any')).toContain('TABLES_FULL');
  expect(await metric('orders_finished_total{outcome="failed"}')).toBeGreaterThan(0);
  expect(await metric('orders_waiting')).toBe(0);

  // Two days in which the tables grew by about a tenth of their free space each.
  const { final, tableSpace } = await client('a').status();
  const { usedBytes, limitBytes } = tableSpace!;
  expect(await metric('space_used_bytes')).toBe(usedBytes);
  const perDay = Math.floor((limitBytes - usedBytes) / 10.5);
  const samples = [2, 1, 0].map((days) => ({
    atMs: final.timeMs - days * 86_400_000,
    bytes: usedBytes - days * perDay,
  }));
  await stop('a');
  writeFileSync(path('a', 'table-usage.json'), JSON.stringify(samples));
  await start('a');
  expect(await metric('space_full_days')).toBe(10);
  expect((await cli('a', 'node status')).out).toMatch(/^warning .*the rest lasts 10 days/m);
});
