// Goal: the alerts about blocks, lanes, tables, accounts and mirrors fire when they should, and the dashboard has data.
// Method: give promtool a firing and a quiet history for each alert. Then let Prometheus scrape four
// validator processes and a mirror while a writer works, and run each query of the dashboard.
// Needs: prometheus
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { openTables } from '../../../node/client/index.ts';
import { freePort } from '../../../node/validator/operator/dev-network.ts';
import { hex } from '../../../protocol/bytes.ts';
import { portableKeys } from '../../../protocol/index.ts';
import { newPlace, packageRoot, startAnwansi } from '../../support/cli/anwansi-process.ts';
import { founders, newConsortium } from '../../support/nodes/consortium.ts';

const lacksPrometheus = spawnSync('promtool', ['--version']).status !== 0 && !process.env.CI;
const alertsFile = join(packageRoot, 'packaging/alerts.yml');

/** For each series, its first value and its change per minute, or all values in promtool's notation. */
type History = Readonly<Record<string, string>>;
type AlertCases = { readonly firing: readonly History[]; readonly quiet: readonly History[] };

const space = (days: string, used: string, limit = '100+0'): History => ({
  anwansi_table_space_full_days: days,
  anwansi_table_space_used_bytes: used,
  anwansi_table_space_limit_bytes: limit,
});
const orders = (waiting: number, done: number, failed: number): History => ({
  anwansi_table_orders_waiting: `${waiting}+0`,
  'anwansi_table_orders_finished_total{outcome="done"}': `0+${done}`,
  'anwansi_table_orders_finished_total{outcome="failed"}': `0+${failed}`,
});
const writes = (fast: number, slow: number): History => ({
  'anwansi_table_write_seconds_bucket{le="10"}': `0+${fast}`,
  'anwansi_table_write_seconds_bucket{le="20"}': `0+${fast + slow}`,
  'anwansi_table_write_seconds_bucket{le="+Inf"}': `0+${fast + slow}`,
});
const balance = (values: string): History => ({ 'anwansi_account_tokens{account="a"}': values });
const passedOver = (seat: string, values: string): History => ({
  [`anwansi_validators_passed_over{seat="${seat}"}`]: values,
});
const turns = (seat: string, outcome: string, values: string): History => ({
  [`anwansi_lane_turns_total{seat="${seat}",outcome="${outcome}"}`]: values,
});
const mirrorUp = 'up{job="anwansi-mirror"}';

const alertCases: Readonly<Record<string, AlertCases>> = {
  AnwansiDiskFilling: {
    firing: [{ anwansi_disk_full_days: '13+0' }],
    // A new node has no forecast, and a short dip is not a trend.
    quiet: ['14+0', 'NaN', 'Inf', '100x29 5x30'].map((days) => ({ anwansi_disk_full_days: days })),
  },
  AnwansiValidatorPassedOver: {
    firing: [passedOver('own', '1+0'), passedOver('other', '0x29 2x30')],
    // A validator that was restarted votes again within minutes.
    quiet: [passedOver('own', '0+0'), passedOver('other', '0x49 1x10')],
  },
  AnwansiValidatorOutvoted: {
    firing: [turns('other', 'outvoted', '0x29 1x30')],
    quiet: [turns('other', 'outvoted', '3+0'), turns('other', 'passed_over', '0+100')],
  },
  AnwansiResultDiffers: {
    firing: [{ anwansi_results_differing_total: '0x29 1x30' }],
    // A restart sets the counter back.
    quiet: ['0+0', '5x29 0x30'].map((values) => ({ anwansi_results_differing_total: values })),
  },
  AnwansiTableSpaceLow: {
    firing: [space('89+0', '10+0'), space('NaN', '91+0')],
    quiet: [space('90+0', '90+0'), space('Inf', '10+0'), space('NaN', '0+0', '0+0')],
  },
  AnwansiOrdersWaiting: {
    firing: [orders(1_001, 50, 0), orders(1, 0, 0)],
    quiet: [orders(1_000, 50, 0), orders(0, 0, 0)],
  },
  AnwansiOrdersFailing: {
    firing: [orders(0, 88, 12), orders(0, 0, 1)],
    quiet: [orders(0, 92, 8), orders(0, 0, 0)],
  },
  AnwansiScheduleStalled: {
    firing: [{ 'anwansi_table_schedules_stalled{cause="tokens"}': '0x49 1x10' }],
    quiet: [{ 'anwansi_table_schedules_stalled{cause="tokens"}': '0x57 1x2' }],
  },
  AnwansiWritesSlow: { firing: [writes(93, 7)], quiet: [writes(97, 3), writes(0, 0)] },
  AnwansiBalanceLow: {
    firing: [
      balance('209999+0'),
      balance('9000000-1000'),
      // A transfer does not hide a drain.
      balance('90000000-1000x9 9000000-1000x50'),
    ],
    quiet: [
      balance('210000+0'),
      balance('11000000-1000'),
      // One transfer, at the start or later, and with or without fees.
      ...[0, 9, 24].flatMap((minute) =>
        [0, 1_000].map((fees) =>
          balance(`100000000-${fees}x${minute} 20000000-${fees}x${59 - minute}`),
        ),
      ),
    ],
  },
  AnwansiMirrorBehind: {
    firing: [{ anwansi_mirror_lag_seconds: '0+60', [mirrorUp]: '1+0' }, { [mirrorUp]: '0+0' }],
    quiet: [{ anwansi_mirror_lag_seconds: '4+0', [mirrorUp]: '1+0' }],
  },
};

function hourOf(values: string): string {
  if (values.includes('x')) return values;
  return /\d/.test(values) ? `${values}x60` : `${values} `.repeat(61).trim();
}

/** Asks promtool whether the alert is in the expected state after an hour of each history. */
function promtool(
  alert: string,
  histories: readonly History[],
  isFiring: boolean,
  interval = '1m',
) {
  const place = newPlace();
  onTestFinished(place.remove);
  const tests = histories.map((history) => ({
    interval,
    input_series: Object.entries(history).map(([series, values]) => ({
      series,
      values: hourOf(values),
    })),
    promql_expr_test: [
      {
        expr: `count(ALERTS{alertname="${alert}", alertstate="firing"})`,
        eval_time: '1h',
        exp_samples: isFiring ? [{ labels: '{}', value: 1 }] : [],
      },
    ],
  }));
  const file = join(place.directory, 'tests.yml');
  writeFileSync(file, JSON.stringify({ rule_files: [alertsFile], tests }));
  return spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' });
}

// Outside CI, Prometheus may not be installed.
describe.skipIf(lacksPrometheus)('Prometheus', () => {
  test.each(Object.entries(alertCases))('%s', (alert, { firing, quiet }) => {
    for (const ran of [promtool(alert, firing, true), promtool(alert, quiet, false)])
      expect(ran.status, ran.stdout + ran.stderr).toBe(0);
    expect(promtool(alert, quiet, true).status).toBe(1);
  });

  test('the age of a block does not include the time since the scrape', () => {
    /** Each scrape is 59 s before an evaluation, and sees a block of this age. */
    const scraped = (ageSeconds: number): History => ({
      anwansi_chain_head_timestamp_seconds: Array.from(
        { length: 60 },
        (_, minute) => `_ ${60 * minute + 1 - ageSeconds} _x58`,
      ).join(' '),
    });
    for (const age of [2, 60, 61]) {
      const ran = promtool('AnwansiNoFinalBlock', [scraped(age)], age > 60, '1s');
      expect(ran.status, ran.stdout + ran.stderr).toBe(0);
    }
  });

  test('has data for every query of the dashboard', { timeout: 600_000 }, async () => {
    const { place, firms, found, start, advances, cli, client, path, remove } = newConsortium();
    onTestFinished(remove);
    await found('--closed');
    const keys = portableKeys(Buffer.from(readFileSync(path('jobs.key'), 'utf8').trim(), 'hex'));
    // A forecast needs a day of measurements.
    const samples = [2, 1, 0].map((days) => ({
      atMs: Date.now() - days * 86_400_000,
      bytes: (2 - days) * 1e9,
    }));
    writeFileSync(path('a', 'table-usage.json'), JSON.stringify(samples));
    const metrics = { accounts: [`shop=${hex(keys.publicKey)}`, `empty=${'0'.repeat(64)}`] };
    await Promise.all(founders.map((name) => start(name, { metrics })));
    await advances(...founders);
    await cli('a', 'table create pay --program ledger2 --key-file jobs.key');

    const mirrorPort = await freePort();
    const port = await freePort();
    const mirror = startAnwansi(
      `table mirror pay pay.db --key-file jobs.key --metrics-port ${mirrorPort}`.split(' '),
      { place, environment: { ANWANSI_DATA_DIR: path('a'), ANWANSI_API: client('a').url } },
    );
    const job = (name: string, ports: readonly number[]) => ({
      job_name: name,
      static_configs: [{ targets: ports.map((one) => `127.0.0.1:${one}`) }],
    });
    const nodePorts = founders.map((name) => firms[name]!.metricsPort);
    const config = {
      global: { scrape_interval: '2s', evaluation_interval: '2s' },
      rule_files: [alertsFile],
      scrape_configs: [job('anwansi', nodePorts), job('anwansi-mirror', [mirrorPort])],
    };
    writeFileSync(path('prometheus.yml'), JSON.stringify(config));
    const server = spawn(
      'prometheus',
      [
        `--config.file=${path('prometheus.yml')}`,
        `--storage.tsdb.path=${path('series')}`,
        `--web.listen-address=127.0.0.1:${port}`,
      ],
      { stdio: 'ignore' },
    );
    const closed = once(server, 'close');
    onTestFinished(async () => {
      for (const child of [server, mirror.child]) child.kill('SIGKILL');
      await Promise.all([closed, mirror.ended]);
    });

    /** The finite values of a query. */
    const valuesOf = async (query: string): Promise<number[]> => {
      const search = new URLSearchParams({ query: query.replaceAll('$__rate_interval', '1m') });
      const answer = await fetch(`http://127.0.0.1:${port}/api/v1/query?${search}`);
      const { data } = (await answer.json()) as { data: { result: { value: [number, string] }[] } };
      return data.result.map(({ value }) => Number(value[1])).filter(Number.isFinite);
    };
    const { panels } = JSON.parse(
      readFileSync(join(packageRoot, 'packaging/dashboard.json'), 'utf8'),
    ) as { panels: { targets: { expr: string }[] }[] };
    const queries = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));
    const misspelled = 'anwansi_table_orders_wanting';
    const conditions = [
      'sum(up) == 5',
      'anwansi_account_tokens{account="shop"} > 1e8 < 1e9',
      'anwansi_table_space_used_bytes > 0',
      'max_over_time(anwansi_table_orders_waiting[10m]) > 0',
      'anwansi_table_write_seconds_sum > 0',
      'ALERTS{alertname="AnwansiBalanceLow", account="empty"}',
    ];

    const writer = (await openTables({ node: client('a'), keys })).writer('pay');
    let opened = 0;
    const emptyAfterWrites = async (): Promise<string[]> => {
      const message = { currency: 'EUR' };
      await Promise.all(
        Array.from({ length: 50 }, () => writer.send({ key: `account/a${opened++}`, message })),
      );
      const all = [...queries, ...conditions, misspelled];
      const values = await Promise.all(all.map(valuesOf));
      return all.filter((_, at) => values[at]!.length === 0);
    };
    await expect.poll(emptyAfterWrites, { timeout: 240_000 }).toEqual([misspelled]);
    await writer.close();
    expect(queries.length).toBeGreaterThan(10);
  });
});
