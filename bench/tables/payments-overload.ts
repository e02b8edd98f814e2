/** Offers a table four times the payments that it can run, and counts those whose callers get an answer. */
import { wait } from '../../node/base/async.ts';
import { nativeKeys } from '../../node/base/crypto.ts';
import { createClient, openTable, openTables, type WriteError } from '../../node/client/index.ts';
import { hex } from '../../protocol/bytes.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { until } from '../../test/support/until.ts';
import { rateOf } from '../network/load.ts';
import type { Benchmark } from '../support/benchmark.ts';
import { startValidators } from '../support/checkout.ts';
import { exactly, spread } from '../support/measure.ts';
import { buildTransfers } from './definitions.ts';
import { withCleanup } from './mirror.ts';
import definition from './transfers/valibot.ts';

const loadFactor = 4;
const timeoutMs = 30_000;
const loadMs = Number(process.env.BENCH_ROUND_MS ?? 3 * timeoutMs);
/** More calls than the table’s queue holds, so that they show its capacity. */
const flight = 16_384;
const capacityMs = 10_000;

/** Each payment moves one cent, so the payee's balance counts the applied ones. */
async function openPayments(url: string) {
  const options = { node: createClient({ url }), keys: nativeKeys(devAccountSeed(0)) };
  const writer = hex(options.keys.publicKey);
  const rows = [
    { key: 'accounts:payer', value: { writer, cents: 1_000_000_000 } },
    { key: 'accounts:payee', value: { writer, cents: 0 } },
  ];
  const tables = await openTables({ ...options, onAdvice: () => undefined });
  const program = await buildTransfers('valibot.ts');
  const { address } = await tables.create('payments', { program, rows, separator: '/' });
  const shop = await openTable(definition, { ...options, table: address, trust: 'dev' });
  let serial = 0;
  return {
    pay: (timeoutMs?: number): Promise<unknown> =>
      shop.pay(
        { from: 'payer', to: 'payee', cents: 1 },
        { id: `t${serial++}`, createdMs: Date.now(), timeoutMs },
      ),
    appliedCount: async (): Promise<number> => {
      const isIdle = async (): Promise<boolean> => {
        const { run, queue } = await tables.status(address);
        return run === null && queue.length === 0;
      };
      await until('the table is idle', isIdle, 10 * timeoutMs);
      return (await tables.get<{ cents: number }>(address, 'accounts:payee')).value!.cents;
    },
  };
}

/** The goal is that at least 95% of the applied payments are answered. */
export const paymentsOverload: Benchmark = {
  name: 'paymentsOverload',
  question: 'Under overload, how many of the applied payments get their answer?',
  run: () =>
    withCleanup(async (cleanup) => {
      const { urls, stop } = await startValidators(packageRoot);
      cleanup.push(stop);
      const { pay, appliedCount } = await openPayments(urls[0]!);
      await rateOf(flight, capacityMs, () => pay());
      const capacity = await rateOf(flight, capacityMs, () => pay());
      const before = await appliedCount();
      const refusedAfterMs: number[] = [];
      const counts = { sent: 0, answered: 0, failed: 0 };
      const call = (): void => {
        const sentMs = performance.now();
        pay(timeoutMs).then(
          () => counts.answered++,
          (error: WriteError) =>
            error.overloaded ? refusedAfterMs.push(performance.now() - sentMs) : counts.failed++,
        );
      };
      const startMs = performance.now();
      for (let ms = 0; ms < loadMs; ms = performance.now() - startMs) {
        for (; counts.sent < (loadFactor * capacity * ms) / 1_000; counts.sent++) call();
        await wait(20);
      }
      const hasEnded = (): boolean =>
        counts.answered + counts.failed + refusedAfterMs.length === counts.sent;
      await until('every call has ended', hasEnded, 2 * timeoutMs);
      const applied = (await appliedCount()) - before;
      const share = (100 * counts.answered) / applied;
      return [
        { what: 'capacity', unit: '/s', figure: exactly(capacity) },
        { what: 'offered', unit: 'payments', figure: exactly(counts.sent) },
        { what: 'applied', unit: 'payments', figure: exactly(applied) },
        { what: 'applied and answered in time', unit: '%', figure: exactly(share) },
        { what: 'timed out or failed', unit: 'payments', figure: exactly(counts.failed) },
        { what: 'time until a refusal', unit: 'ms', figure: spread(refusedAfterMs) },
      ];
    }),
};
