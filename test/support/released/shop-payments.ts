/**
 * Pays through the table of the template `table`, as back ends of any release would, and checks the outcome.
 * Each payment has an amount of its own, so the table's events show how often it ran.
 */
import { expect, onTestFinished } from 'vitest';
import { wait } from '../../../node/base/async.ts';
import type { TableClient } from '../../../node/client/index.ts';
import type definition from '../../../programs/templates/table/source/program.ts';
import type { ProtocolError } from '../../../protocol/errors.ts';
import { query, table } from '../tables/ledger-network.ts';
import { until } from '../until.ts';

export type Shop = TableClient<typeof definition>;
export type ShopPayment = {
  readonly input: { readonly from: string; readonly to: string; readonly cents: number };
  readonly key: { readonly id: string; readonly createdMs: number };
};
export type Payer = (payment: ShopPayment) => Promise<unknown>;

export const accountNames: readonly string[] = ['ama', 'jonas', 'mei', 'omar', 'rosa'];
export const openingCents = 10 ** 12;
const paymentCountMax = 20_000;
const tryCountMax = 60;
const pauseMs = 200;

export const payerOf =
  (shop: Shop): Payer =>
  ({ input, key }) =>
    shop.pay(input, key);

export function newShopPayments() {
  /** The payments that must have run once by the end. */
  const due = new Map<number, ShopPayment['input']>();
  let count = 0;
  const next = (): ShopPayment => {
    const cents = ++count;
    const nameAt = (at: number): string => accountNames[at % accountNames.length]!;
    const input = { from: nameAt(cents), to: nameAt(cents + 1 + (cents % 3)), cents };
    due.set(cents, input);
    return { input, key: { id: `p${cents}`, createdMs: Date.now() } };
  };

  /** Each back end pays in a loop, and repeats a failed payment with its id. */
  const keepPaying = (payers: Readonly<Record<string, Payer>>) => {
    let isOver = false;
    const backEnds = Object.entries(payers).map(([name, pay]) => ({
      name,
      pay,
      paidCount: 0,
      failures: [] as ProtocolError[],
    }));
    const loop = async (backEnd: (typeof backEnds)[number]): Promise<void> => {
      const deliver = async (payment: ShopPayment): Promise<unknown> => {
        for (let tries = 0; tries < tryCountMax; tries++)
          try {
            return await backEnd.pay(payment);
          } catch (error) {
            backEnd.failures.push(error as ProtocolError);
            await wait(1_000);
          }
        throw new Error(`${backEnd.name} cannot pay`, { cause: backEnd.failures.at(-1) });
      };
      for (; !isOver && count < paymentCountMax; backEnd.paidCount++)
        await deliver(next()).then(() => wait(pauseMs));
    };
    const ended = Promise.all(backEnds.map(loop));
    ended.catch(() => undefined);
    onTestFinished(() => {
      isOver = true;
      for (const { name, paidCount, failures } of backEnds)
        console.log(name, paidCount, new Set(failures.map((one) => `${one.code} ${one.message}`)));
    });
    const progressOf = async (which: 'every' | 'some'): Promise<void> => {
      const goals = backEnds.map(({ paidCount }) => paidCount + 2);
      const isMet = () => isOver || backEnds[which]((one, at) => one.paidCount >= goals[at]!);
      await Promise.race([ended, until(`${which} back end pays`, isMet, 600_000)]);
    };
    return {
      /** Each waits for a payment that begins after the call: of every back end, or of any. */
      progress: (): Promise<void> => progressOf('every'),
      anyProgress: (): Promise<void> => progressOf('some'),
      finish: async (): Promise<void> => {
        isOver = true;
        await ended;
      },
    };
  };

  const byAmount = (inputs: Iterable<ShopPayment['input']>) =>
    [...inputs].sort((one, other) => one.cents - other.cents);

  /** Compares the table's events and balances, and a mirror's calls and balances, with what is due. */
  const expectEachOnce = async (shop: Shop, mirror: string): Promise<void> => {
    let page = await shop.$events.paid.read();
    const events = [...page.events];
    while (page.hasMore) {
      page = await shop.$events.paid.read({ after: page.cursor });
      events.push(...page.events);
    }
    const expected = byAmount(due.values());
    expect(byAmount(events.map(({ value }) => value))).toEqual(expected);
    const calls = await query<{ message: string; reply: string }>(
      mirror,
      `select message, reply from ${table}_messages where key = 'pay' and reply is not null`,
    );
    const firsts = calls.filter(({ reply }) => !JSON.parse(reply).repeated);
    expect(byAmount(firsts.map(({ message }) => JSON.parse(message).input))).toEqual(expected);
    for (const name of accountNames) {
      const cents = expected.reduce(
        (sum, one) => sum + one.cents * (Number(one.to === name) - Number(one.from === name)),
        openingCents,
      );
      expect((await shop.$rows.accounts.get(name)).value).toMatchObject({ cents });
      const sql = `select value from ${table}_rows where key = 'accounts:${name}'`;
      const [copy] = await query<{ value: string }>(mirror, sql);
      expect(JSON.parse(copy!.value)).toMatchObject({ cents });
    }
    console.log(
      `${expected.length} payments ran once; ${calls.length - firsts.length} calls were repeats`,
    );
  };
  return { next, keepPaying, expectEachOnce };
}
