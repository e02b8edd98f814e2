/**
 * Measures scans and scheduled calls on validator processes.
 *
 * Each section has its own network. The program is test/support/tables/coupons/program.ts, and every coupon
 * is checked afterward. The capped validators are those of `parts/parts.ts`.
 */
import { wait } from '../../node/base/async.ts';
import { createClient } from '../../node/client/index.ts';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import {
  type CouponTable,
  type CouponTableShape,
  isin,
  openCouponTable,
} from '../../test/support/tables/coupon-table.ts';
import { until } from '../../test/support/until.ts';
import { keepUp, rateOf } from '../network/load.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { startValidators } from '../support/checkout.ts';
import { formatNumber } from '../support/markdown-table.ts';
import { interleave, paired, processor, take, wall } from '../support/measure.ts';
import { runSections } from '../support/sections.ts';
import { alternate, roundMs } from './large-tables.ts';
import { withCleanup } from './mirror.ts';
import { cappedSix, openProbedNetwork } from './parts/probed-network.ts';

const holdings = Number(process.env.BENCH_HOLDINGS ?? 50_000);
const largeRowCount = Number(process.env.BENCH_ROWS ?? 1_000_000);
const backlogCount = Number(process.env.BENCH_CALLS ?? 100_000);
const flight = Number(process.env.BENCH_FLIGHT ?? 1_024);
/** As in the program. */
const pageRowCount = 150;
const batchCallCount = 50;
const paymentPauseMs = 100;
const accountCount = 10_000;
const limitMs = 1_000;

type ScanCleanup = (() => unknown)[];
type CouponOpener = (shape: CouponTableShape) => Promise<CouponTable>;
type PaidCoupon = Awaited<ReturnType<typeof openCoupon>>;
type ScanSection = (effort: Effort, cleanup: ScanCleanup) => Promise<Row[]>;

function openerAt(url: string, cleanup: ScanCleanup): CouponOpener {
  return async (shape) => {
    const opened = await openCouponTable(createClient({ url }), shape);
    cleanup.push(() => opened.table.$close());
    return opened;
  };
}

async function fourValidators(cleanup: ScanCleanup): Promise<CouponOpener> {
  const { urls, stop } = await startValidators(packageRoot);
  cleanup.push(stop);
  return openerAt(urls[0]!, cleanup);
}

/** Makes calls in batches of `batchCallCount`, as a script would. */
async function inBatches(count: number, call: (at: number) => Promise<unknown>): Promise<void> {
  for (let first = 0; first < count; first += batchCallCount) {
    const length = Math.min(count - first, batchCallCount);
    await Promise.all(Array.from({ length }, (_, at) => call(first + at)));
  }
}

/** The two ways to pay a coupon. Both count it for `check`. */
async function openCoupon(open: CouponOpener, shape: CouponTableShape) {
  const opened = await open(shape);
  const { table } = opened;
  let count = 0;
  const scan = async (): Promise<void> => {
    await table.payCoupon({ isin, turns: 0 });
    count += 1;
  };
  const pages = async (): Promise<void> => {
    await inBatches(Math.ceil(shape.holdings / pageRowCount), () => table.payPage(isin));
    count += 1;
  };
  await opened.fund();
  // For the compilers of the validators and of their sandboxes.
  await scan();
  return { ...opened, scan, pages, check: () => opened.check(count) };
}

const againstLimit = (what: string, values: readonly number[]): Row =>
  paired(what, 'ms', values, { name: 'the limit', values: values.map(() => limitMs) });

let paymentCount = 0;

function pay({ table }: Pick<CouponTable, 'table'>): Promise<unknown> {
  const from = paymentCount++ % accountCount;
  return table.pay({ from: `${from}`, to: `${(from + accountCount / 2) % accountCount}` });
}

/** Starts ten payments a second until some work has ended. Returns their latencies in ascending order. */
async function latenciesBeside(table: Pick<CouponTable, 'table'>, work: Promise<unknown>) {
  const latencyMs = async (): Promise<number> => {
    const startMs = performance.now();
    await pay(table);
    return performance.now() - startMs;
  };
  const payments = [latencyMs()];
  const timer = setInterval(() => payments.push(latencyMs()), paymentPauseMs);
  await work.finally(() => clearInterval(timer));
  return (await Promise.all(payments)).sort((a, b) => a - b);
}

async function paymentRows(coupon: PaidCoupon, runs: number) {
  await keepUp(16, roundMs / 4, () => pay(coupon));
  // Each validator starts a second sandbox, which compiles the program once.
  await latenciesBeside(coupon, coupon.scan());
  const usual: number[][] = [];
  const beside: number[][] = [];
  for (let run = 0; run < runs; run++) {
    usual.push(await latenciesBeside(coupon, wait(roundMs / 2)));
    beside.push(await latenciesBeside(coupon, coupon.scan()));
  }
  const medians = (all: number[][]): number[] => all.map((one) => one[one.length >> 1]!);
  const what = 'ten payments a second beside it';
  return [
    paired(`${what}: median`, 'ms', medians(beside), { name: 'no scan', values: medians(usual) }),
    againstLimit(
      `${what}: slowest`,
      beside.map((one) => one.at(-1)!),
    ),
  ];
}

async function couponRows(what: string, { scan, pages }: PaidCoupon, runs: number): Promise<Row[]> {
  const taken = await interleave(runs, { scan, pages });
  const against = (figuresOf: typeof wall) => ({ name: 'pages', values: figuresOf(taken.pages) });
  return [
    paired(what, 'ms', wall(taken.scan), against(wall)),
    paired(`${what}: processor time`, 'ms', processor(taken.scan), against(processor)),
  ];
}

const couponText = `a coupon of ${formatNumber(holdings)} holdings`;

/** The goals are ratios of a third for the coupon, and of 1.5 for the median payment. */
const coupon: ScanSection = async (effort, cleanup) => {
  const one = await openCoupon(await fourValidators(cleanup), { name: 'default', holdings });
  const rows = await couponRows(couponText, one, effort.runs(5));
  rows.push(...(await paymentRows(one, effort.runs(5))));
  await one.check();
  return rows;
};

const quorum: ScanSection = async (effort, cleanup) => {
  const shape = { name: 'quorum', holdings, adversary: 'quorum' } as const;
  const one = await openCoupon(await fourValidators(cleanup), shape);
  const rows = await couponRows(`${couponText}, adversary quorum`, one, effort.runs(5));
  await one.check();
  return rows;
};

/** The goal is a ratio of 2.5. With the adversary `quorum`, a scan has one lane. */
const capped: ScanSection = async (effort, cleanup) => {
  const network = await openProbedNetwork(cappedSix, cleanup);
  const open = openerAt(network.site.url, cleanup);
  const tables = {
    'three lanes': await openCoupon(open, { name: 'default', holdings }),
    'one lane': await openCoupon(open, { name: 'quorum', holdings, adversary: 'quorum' }),
  };
  const contenders = Object.entries(tables).map(([name, { scan }]) => ({
    name,
    measure: async (): Promise<number> =>
      (1_000 * holdings) / (await network.run('on', { call: scan, flight: 1, ms: 0 })).ms,
  }));
  const rows = await alternate('six capped validators: holdings', '/s', effort.runs(3), contenders);
  for (const { check } of Object.values(tables)) await check();
  return rows;
};

/** The goal is a ratio of at most 2. */
const small: ScanSection = async (effort, cleanup) => {
  const open = await fourValidators(cleanup);
  const openAmong = (rowCount: number) =>
    openCoupon(open, { name: `among-${rowCount}`, holdings: 100, otherHoldings: rowCount - 100 });
  const large = await openAmong(largeRowCount);
  const smaller = await openAmong(1_000);
  // A table pauses its schedule after each finish, which must not count toward the next scan.
  const rested = (name: string, scan: () => Promise<void>) => ({
    name,
    measure: async (): Promise<number> => {
      await wait(limitMs);
      return (await take(scan)).ms;
    },
  });
  const what = `a scan of 100 rows among ${formatNumber(largeRowCount)}`;
  const contenders = [rested('large', large.scan), rested('among 1,000', smaller.scan)];
  const rows = await alternate(what, 'ms', effort.runs(9), contenders);
  for (const { check } of [large, smaller]) await check();
  return rows;
};

/** The time includes the block that makes the call final, and the client's proof of its row. */
const due: ScanSection = async (effort, cleanup) => {
  const { table, fund } = await (await fourValidators(cleanup))({ name: 'due', holdings: 0 });
  await fund();
  const delays: number[] = [];
  // The first run compiles the program. The times differ, so that they do not follow the heartbeat.
  for (let run = 0; run <= effort.runs(9); run++) {
    const name = `${run}`;
    const atMs = Date.now() + 2_000 + 317 * run;
    await table.setAlarm({ name, atMs, count: 1 });
    for await (const { value } of table.$rows.alarms.watch(name)) if (value !== null) break;
    delays.push(Date.now() - atMs);
  }
  return [againstLimit('from a due time until a client sees its call', delays.slice(1))];
};

/** The goal is a ratio of at least a half. The calls wait for the table's balance, and then are all due at once. */
const backlog: ScanSection = async (effort, cleanup) => {
  const opened = await (await fourValidators(cleanup))({ name: 'backlog', holdings: 0 });
  const alarm = { name: 'backlog', count: 100 };
  const orderCount = Math.ceil(backlogCount / alarm.count);
  // The times differ, because equal calls in one group would have to search for free ids.
  await inBatches(orderCount, (at) => opened.table.setAlarm({ ...alarm, atMs: at }));
  const rates = async (): Promise<number[]> => {
    const values: number[] = [];
    while (values.length < effort.runs(3))
      values.push(await rateOf(flight, roundMs, () => pay(opened)));
    return values;
  };
  await keepUp(flight, roundMs / 2, () => pay(opened));
  const usual = await rates();
  if ((await opened.rings(alarm.name)) > 0) throw new Error('calls have run without a balance');
  await opened.fund();
  await until('the backlog begins', async () => (await opened.rings(alarm.name)) > 0);
  const { value: during, ms } = await take(rates);
  const ran = await opened.rings(alarm.name);
  if (ran >= orderCount * alarm.count)
    throw new Error('the backlog has ended too early; raise BENCH_CALLS');
  const what = `payments during a backlog of ${formatNumber(backlogCount)} calls`;
  const row = paired(what, '/s', during, { name: 'before it', values: usual });
  return [{ ...row, note: `${formatNumber(Math.round((1_000 * ran) / ms))} calls a second` }];
};

export const scans: Benchmark = {
  name: 'scans',
  question: 'How fast are scans and scheduled calls, and what do they cost the writers?',
  run: async (effort) => {
    const sections = { coupon, quorum, capped, small, due, backlog };
    const found = await runSections(sections, (section) =>
      withCleanup((cleanup) => section(effort, cleanup)),
    );
    return found.flat();
  },
};
