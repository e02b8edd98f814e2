/** Measures the rate of payments with and without a hundred clients that each watch another row. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { nativeKeys } from '../../node/base/crypto.ts';
import { createClient, openTable, openTables } from '../../node/client/index.ts';
import { hex } from '../../protocol/bytes.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { rateOf } from '../network/load.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import { startValidators } from '../support/checkout.ts';
import { paired, spread } from '../support/measure.ts';
import { buildTransfers } from './definitions.ts';
import { withCleanup } from './mirror.ts';
import definition from './transfers/valibot.ts';
import type { PagesCommand, PagesReport } from './watching-pages.ts';

const pageCount = 100;
const rowCount = 10_000;
const flight = 2_048;
/** Long enough for one regular proof of each client. */
const roundMs = Number(process.env.BENCH_ROUND_MS ?? 10_000);
/** How often a payment goes to a watched row. At 100, those are as busy as all other rows. */
const cases = [
  { name: 'unchanged rows', oneIn: Infinity },
  { name: 'rows that get 1 payment in 500', oneIn: 500 },
  { name: 'rows that get 1 payment in 100', oneIn: 100 },
];

async function openPayments(url: string) {
  const options = { node: createClient({ url }), keys: nativeKeys(devAccountSeed(0)) };
  const writer = hex(options.keys.publicKey);
  const balances = Array.from({ length: pageCount }, () => 0);
  const rows = Array.from({ length: rowCount + pageCount }, (_, at) => ({
    key: at < pageCount ? `accounts:w${at}` : `accounts:a${at - pageCount}`,
    value: { writer, cents: at < pageCount ? 0 : 1_000_000 },
  }));
  const tables = await openTables({ ...options, onAdvice: () => undefined });
  const program = await buildTransfers('valibot.ts');
  const { address } = await tables.create('watched', { program, rows, separator: '/' });
  const shop = await openTable(definition, { ...options, table: address, trust: 'dev' });
  let serial = 0;
  let watchedCount = 0;
  const pay = (oneIn: number): Promise<unknown> => {
    const from = (++serial * 7_919) % rowCount;
    const watched = serial % oneIn === 0 ? watchedCount++ % pageCount : null;
    if (watched !== null) balances[watched]!++;
    const to = watched === null ? `a${(from + 1) % rowCount}` : `w${watched}`;
    return shop.pay({ from: `a${from}`, to, cents: 1 });
  };
  return { address, balances, pay };
}

/** The goal is that the watchers lower the rate by less than a fifth. */
export const watchers: Benchmark = {
  name: 'watchers',
  question: 'How much do a hundred watching clients slow a writer down?',
  details: /stale/,
  run: (effort) =>
    withCleanup(async (cleanup) => {
      const { urls, stop } = await startValidators(packageRoot);
      cleanup.push(stop);
      const { address, balances, pay } = await openPayments(urls[0]!);
      const script = new URL('watching-pages.ts', import.meta.url);
      const pages = fork(script, [urls[0]!, address, `${pageCount}`]);
      cleanup.push(() => pages.kill());
      const exited = once(pages, 'exit').then(() =>
        Promise.reject(new Error('the pages have ended')),
      );
      const reply = async (): Promise<PagesReport> =>
        (await Promise.race([once(pages, 'message'), exited]))[0];
      const tell = (command: PagesCommand): Promise<PagesReport> => {
        pages.send(command);
        return reply();
      };
      const rate = (oneIn: number) => rateOf(flight, roundMs, () => pay(oneIn));
      await Promise.all([reply(), rate(Infinity)]);
      const alone: number[] = [];
      const taken = cases.map((): (PagesReport & { rate: number; ms: number })[] => []);
      for (let run = 0; run < effort.runs(3); run++)
        for (const [at, { oneIn }] of cases.entries()) {
          if (at === 1) alone.push(await rate(Infinity));
          await tell({ balances: null });
          const startMs = performance.now();
          const watched = await rate(oneIn);
          const report = await tell({ balances });
          taken[at]!.push({ ...report, rate: watched, ms: performance.now() - startMs });
        }
      return cases.flatMap(({ name, oneIn }, at): Row[] => {
        const all = taken[at]!;
        const figure = (of: (one: (typeof all)[number]) => number) => spread(all.map(of));
        const rates = all.map((one) => one.rate);
        return [
          paired(`payments, watching ${name}`, '/s', rates, { name: 'no watchers', values: alone }),
          {
            what: '… changes of each watched row',
            unit: '/s',
            figure: figure((one) => one.rate / oneIn / pageCount),
          },
          {
            what: '… new answers of all clients',
            unit: '/s',
            figure: figure((one) => (1_000 * one.answers) / one.ms),
          },
          {
            what: '… processor time of all clients',
            unit: '% of a core',
            figure: figure((one) => (100 * one.cpuMs) / one.ms),
          },
          { what: '… stale answers', unit: 'answers', figure: figure((one) => one.stale) },
        ];
      });
    }),
};
