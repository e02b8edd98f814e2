// Goal: the ledger example conserves money, settles a transfer wholly or not at all, counts an id once,
// and never fails a batch.
// Method: seeded batches with hostile messages and rows, delivered to the step function in rounds. The
// balances must follow from the transfers' rows alone. The built program runs in payments-guide.whole.test.ts.
import { expect, test } from 'vitest';
import { chance } from '../simulation/random.ts';

const source = '../../programs/tables/ledger/source/program.ts';
const { step } = await import(source);

type Row = ReturnType<typeof JSON.parse>;
type Mail = { key: string; from: string | null; message: unknown };
const copy = (value: unknown): Row => JSON.parse(JSON.stringify(value));

/** Returns the number of messages in all rounds. @throws if the network would fail the batch */
function applyBatch(rows: Map<string, Row>, writer: string, batch: Mail[], run = step): number {
  let count = 0;
  for (let mail = batch, round = 1; mail.length > 0; round++) {
    expect(round).toBeLessThanOrEqual(8);
    const sent: Mail[] = [];
    for (const { key, from, message } of mail) {
      const own: Mail[] = [];
      const refusal = new Error('refused');
      const context = {
        key,
        from: { key: from, writer },
        timeMs: 0,
        round,
        send: (to: string, one: unknown) => own.push({ key: to, from: key, message: copy(one) }),
        refuse: () => {
          throw refusal;
        },
      };
      try {
        const next = copy(run(copy(rows.get(key) ?? null), message, context));
        if (next === null) rows.delete(key);
        else rows.set(key, next);
        sent.push(...own);
      } catch (error) {
        if (error !== refusal || round > 1) throw error;
      }
    }
    count += mail.length;
    mail = sent.sort((a, b) => Number(a.from! > b.from!) - Number(a.from! < b.from!));
  }
  return count;
}

function live(seed: number, run = step) {
  const { below } = chance(seed, 'ledger');
  const pick = <T>(all: readonly T[]): T => all[below(all.length)]!;
  const accounts = {
    a: { currency: 'EUR', balance: 100, writer: 'one' },
    b: { currency: 'EUR', balance: 100, writer: 'one' },
    c: { currency: 'EUR', balance: 100, writer: 'two' },
    d: { currency: 'EUR', balance: 0, writer: 'one', overdraft: 200 },
    full: { currency: 'EUR', balance: 1e15 - 50, writer: 'two' },
    usd: { currency: 'USD', balance: 100, writer: 'one' },
    text: { currency: 'EUR', balance: '20', writer: 'one' },
    odd: 7,
  };
  const rows = new Map<string, Row>(
    Object.entries(accounts).map(([name, row]) => [`account/${name}`, row]),
  );
  rows.set('transfer/0', 'junk');
  const balances = copy(accounts);
  const name = () => pick(below(8) > 0 ? ['a', 'b', 'c', 'd'] : [...Object.keys(accounts), 'none']);
  const junk = [null, '5', -1, 0.5, 2e15, {}, [], { kind: 'adjust', amount: 5 }, { kind: 'undo' }];
  const orJunk = (value: unknown) => (below(60) === 0 ? pick(junk) : value);
  const leg = () =>
    orJunk({ from: name(), to: orJunk(name()), amount: orJunk(1 + below(60)), currency: 'EUR' });
  const earlier: Mail[] = [];
  for (let turn = 0; turn < 400; turn++) {
    const batch = Array.from({ length: 1 + below(4) }, (): Mail => {
      if (earlier.length > 0 && below(5) === 0) return pick(earlier);
      const legs = Array.from({ length: pick([1, 1, 2, 3, 6]) }, leg);
      const key = below(20) === 0 ? `account/${name()}` : `transfer/${below(3_000)}`;
      return { key, from: null, message: orJunk({ createdMs: 0, legs }) };
    });
    earlier.push(...batch);
    const count = applyBatch(rows, pick(['one', 'one', 'two']), batch, run);
    expect(count).toBeLessThanOrEqual(32 * batch.length);
    for (const { balance, overdraft = 0 } of ['a', 'b', 'c', 'd'].map((one) =>
      rows.get(`account/${one}`),
    ))
      expect(balance).toBeGreaterThanOrEqual(-overdraft);
  }
  const settled = [...rows.values()].filter(({ state }) => state === 'settled');
  for (const { legs, writer } of settled)
    for (const { from, to, amount } of legs) {
      expect(balances[from].writer).toBe(writer);
      balances[from].balance -= amount;
      balances[to].balance += amount;
    }
  for (const [one, row] of Object.entries(balances))
    expect(rows.get(`account/${one}`)).toEqual(row);
  expect([balances.usd, balances.text]).toEqual([accounts.usd, accounts.text]);
  expect(settled.filter(({ legs }) => legs.length > 1).length).toBeGreaterThan(3);
}

test.each([1, 2, 3, 4])('seed %i: the balances are those of the settled transfers', (seed) =>
  live(seed),
);

test('a transfer to a wrong name does not take the money that the next one needs', () => {
  const account = (balance: number) => ({ currency: 'EUR', balance, writer: 'one' });
  const rows = new Map<string, Row>([
    ['account/a', account(100)],
    ['account/b', account(0)],
  ]);
  const batch = ['typo', 'b'].map((to, at) => ({
    key: `transfer/${at}`,
    from: null,
    message: { createdMs: 0, legs: [{ from: 'a', to, amount: 100, currency: 'EUR' }] },
  }));
  applyBatch(rows, 'one', batch);
  expect([rows.get('transfer/0').state, rows.get('account/b').balance]).toEqual(['rejected', 100]);
});

test('the check notices a ledger that does not take legs back', () => {
  const forgetful = (row: Row, message: Row, context: unknown) =>
    message?.kind === 'adjust' ? row : step(row, message, context);
  expect(() => live(1, forgetful)).toThrow('to deeply equal');
});

test.each([
  [0, false],
  [undefined, true],
])('with createdMs %s, a retry after a year and a retirement pays nothing', (createdMs, isKept) => {
  const account = { currency: 'EUR', balance: 100, writer: 'one' };
  const rows = new Map<string, Row>(['a', 'b'].map((name) => [`account/${name}`, account]));
  const legs = [{ from: 'a', to: 'b', amount: 1, currency: 'EUR' }];
  const payment = { key: 'transfer/1', from: null, message: copy({ createdMs, legs }) };
  applyBatch(rows, 'one', [payment]);
  const later = (row: Row, message: Row, context: object) =>
    step(row, message, { ...context, timeMs: 365 * 86_400_000 });
  applyBatch(rows, 'one', [{ ...payment, message: { kind: 'retire' } }, payment], later);
  expect([rows.has('transfer/1'), rows.get('account/b').balance]).toEqual([isKept, 101]);
});
