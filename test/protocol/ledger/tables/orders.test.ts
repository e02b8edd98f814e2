// Goal: the ledger ends every order once, conserves tokens, and skips `stored` only after K + 1 votes.
// Method: a ledger with scripted seats and writers.

import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { offerSeat } from '../../../../protocol/account/seat.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { emptySize } from '../../../../protocol/ledger/legacy/tables.ts';
import { machineLedger } from '../../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { tableDepositOf } from '../../../../protocol/ledger/tables/deposit.ts';
import { keptOutcomes, orderFeePrices } from '../../../../protocol/ledger/tables/order-outcomes.ts';
import {
  appendOrder,
  inRotation,
  queuedOrders,
  removeOrders,
} from '../../../../protocol/ledger/tables/order-queue.ts';
import { groupWriter, orderStore } from '../../../../protocol/ledger/tables/order-store.ts';
import { changeTable } from '../../../../protocol/ledger/tables/tables.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import type { TableChangeOf } from '../../../../protocol/table/encoding/change.ts';
import { rounds, seedsUpTo } from '../../../support/effort.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { centsOf } from '../../../support/tables/model.ts';
import { bankId, endOf, TableWorld } from '../../../support/tables/world.ts';

reachEveryLine(
  'table',
  linesElsewhere('table', [
    [60, 73],
    [77, 79],
  ]),
);

let world: TableWorld;
let table: Uint8Array;
function begin(seats = 4, genesis = {}, terms = {}): void {
  world = new TableWorld(seats, 1, genesis);
  table = world.create(terms);
}
beforeEach(() => begin());
afterEach(() => expect(world.surplus()).toBe(0n));

const deposit = (key = 'a', cents = 1_000) => [[key, { kind: 'deposit', cents }]];
type Sent = readonly [account: number, order: TableChangeOf<'order'>];
const order = (account: number, lines: unknown[] = deposit(), more = {}): Sent => [
  account,
  world.order(table, lines, more),
];
const many = (count: number, make: (at: number) => Sent) =>
  Array.from({ length: count }, (_, at) => make(at));
const tokens = (account: number) => new StateCursor(world.tip.map).tokens(world.address(account));

function ends(...sent: Sent[]): string[] {
  world.settle(table);
  return sent.map((one) => endOf(world.outcome(...one)!.record));
}

function apply(...sent: Sent[]): string[] {
  expect(world.step(...sent).filter(Boolean)).toEqual([]);
  return ends(...sent);
}

test('one writer gets the records and the head of bulk batches', () => {
  const script = [
    deposit(),
    [['a', { kind: 'throw' }]],
    [['b', { cents: 5, to: 'a' }]],
    [['a', { cents: 5, to: 'b' }]],
  ];
  const history = () => [
    world.head(table),
    ...world.records(table).map((record) => ({ ...record, tag: 0, timeMs: 0, endedHeight: 0 })),
  ];
  for (const lines of script) world.apply(table, lines);
  const expected = history();
  begin();
  for (const lines of script) apply(order(0, lines));
  expect(apply(order(0, new Array(33).fill(['a', {}])))).toEqual(['TABLE_NOT_SMALL']);
  expect(history()).toEqual(expected);
});

test('a group makes one version, serves writers in rotation, and gives each order its own outcome', () => {
  apply(order(0));
  const sent = many(40, (at) => order(at < 38 ? 1 : 2, [['a', { cents: 30, to: 'b' }]]));
  apply(...sent);
  const outcomes = sent.map((one) => world.outcome(...one)!);
  expect([0, 38, 1, 39, 2].map((at) => outcomes[at]!.place)).toEqual([0, 1, 2, 3, 4]);
  for (const { place, count, record } of outcomes)
    expect([count, record.version, record.refused]).toEqual([40, 1, Number(place >= 33)]);
  expect(world.records(table).slice(1)).toMatchObject([
    { writer: groupWriter, batch: outcomes[0]!.log, refused: 7, messages: 73 },
  ]);
  const thrown = many(2, (at) => order(at, [['a', { kind: 'throw' }]]));
  expect(apply(...thrown)).toEqual(['TABLE_STEP_THREW', 'TABLE_STEP_THREW']);
  expect(world.head(table).version).toBe(2);
});

test('each writer pays what its outcome says, and only growth pays for the deposit', () => {
  const wide = Array.from({ length: 30 }, (_, at) => deposit(`k${at}`)[0]);
  const sent = [order(1, [['none', { kind: 'touch' }]]), order(2, wide)];
  world.step(...sent);
  const before = [0, 1, 2].map(tokens);
  ends(...sent);
  for (const [account, change] of sent) {
    const { work, deposit } = world.outcome(account, change)!.cost;
    expect([work > 0n, deposit > 0n]).toEqual([true, account === 2]);
    expect(tokens(account) - before[account]!).toBe(change.budget - work - deposit);
  }
  const head = world.head(table);
  expect(head.deposit).toBe(tableDepositOf(head, 1n));
  apply(
    order(
      1,
      Array.from({ length: 30 }, (_, at) => deposit(`k${at}`, -1_000)[0]),
    ),
  );
  expect(tokens(0) - before[0]!).toBe(head.deposit - tableDepositOf(emptySize, 1n));
});

test('an order is refused for its writer, program, tag, budget or rules', () => {
  begin(4, {}, { writers: [] });
  const first = order(0);
  const others = [
    order(1),
    order(0, deposit(), { program: blobCid(utf8('other')) }),
    order(0, deposit(), { budget: 10n ** 10n }),
  ];
  expect(world.step(first, first, ...others)).toEqual([
    null,
    'TABLE_TAG_USED',
    'TABLE_NOT_WRITER',
    'TABLE_OTHER_PROGRAM',
    'TRANSACTION_TOKENS',
  ]);
  ends(first);
  expect(world.step(first)).toEqual(['TABLE_TAG_USED']);
  begin(4, { version: 4 });
  expect(world.step(order(0))).toEqual(['TRANSACTION_UNSUPPORTED']);
});

test('a writer must be able to pay the fee in addition to the budget', () => {
  const ledger = machineLedger(new StateCursor(world.tip.map), world.tip.header, world.rules);
  const writer = world.address(1);
  const [, change] = order(1);
  const fee = orderFeePrices * ledger.price;
  const sendWith = (held: bigint) => {
    ledger.cursor.setTokens(writer, held);
    return [changeTable(ledger, writer, change), ledger.cursor.tokens(writer)];
  };
  for (const held of [change.budget, change.budget + fee - 1n])
    expect(sendWith(held)).toEqual(['TRANSACTION_TOKENS', held]);
  expect(sendWith(change.budget + fee)).toEqual([null, 0n]);
});

test('no writer can fill the queue', () => {
  const ledger = machineLedger(new StateCursor(world.tip.map), world.tip.header, world.rules);
  const send = (account: number) => changeTable(ledger, world.address(account), order(account)[1]);
  expect(Array.from({ length: 770 }, () => send(0)).indexOf('TABLE_BUSY')).toBe(768);
  expect(send(1)).toBeNull();
  const store = orderStore(ledger.cursor, table);
  expect(
    Array.from({ length: 1_300 }, (_, at) =>
      appendOrder(store, { writer: hash('dev', at), tag: 0n }, 0),
    ).indexOf(false),
  ).toBe(2_048 - 769);
});

test('groups and bulk batches alternate', () => {
  world.step(order(1));
  world.step(order(1), [2, world.request(table, deposit())], [2, world.request(table, deposit())]);
  ends();
  expect(world.records(table).map(({ writer }) => writer)).toEqual(
    [1, 2, 1, 2].map((at) => world.address(at)),
  );
});

test.each(seedsUpTo(rounds(6)))(
  "a writer's orders and bulk batches run in chain order (seed %i)",
  (seed) => {
    const draw = (...at: (string | number)[]) => hash('dev', seed, ...at)[0]!;
    const sent = Array.from({ length: 12 }, (_, at) => {
      const account = 1 + (draw('writer', at) % 2);
      return draw('kind', at) % 2
        ? order(account)
        : ([account, world.request(table, deposit())] as const);
    });
    const canceled = sent.filter((_, at) => draw('cancel', at) % 4 === 0);
    const cancels = canceled.map(
      ([by, { tag }]) => [by, { kind: 'cancel', table, writer: world.address(by), tag }] as const,
    );
    expect(world.step(...sent, ...cancels).filter(Boolean)).toEqual([]);
    ends();
    for (const writer of [1, 2]) {
      const places = sent
        .filter((one) => one[0] === writer && !canceled.includes(one))
        .map(([, change]) => {
          const { record, place } =
            change.kind === 'order'
              ? world.outcome(writer, change)!
              : { record: world.records(table).find(({ tag }) => tag === change.tag)!, place: 0 };
          expect(endOf(record)).toBe('done');
          return 100 * record.number + place;
        });
      expect(places).toEqual(places.toSorted((a, b) => a - b));
    }
  },
);

test('an order that runs alone can be canceled, and pays for its work', () => {
  const running = order(1);
  const cancel = [
    1,
    { kind: 'cancel', table, writer: world.address(1), tag: running[1].tag },
  ] as const;
  world.step(running);
  expect(world.step(cancel, cancel)).toEqual([null, 'TABLE_NOT_WAITING']);
  expect([ends(running), world.head(table).rows]).toEqual([['TABLE_CANCELLED'], 0]);
  expect(world.outcome(...running)!.cost.work).toBeGreaterThan(0n);
});

test('an order cannot be canceled while it runs with others, or by a stranger', () => {
  const running = order(1);
  const waiting = order(1);
  const cancel = (by: number, tag: bigint, writer = world.address(1)) =>
    [by, { kind: 'cancel', table, writer, tag }] as const;
  world.step(running, order(2));
  const { tag } = waiting[1];
  expect(
    world.step(
      waiting,
      cancel(1, running[1].tag),
      cancel(0, 0n, groupWriter),
      cancel(2, tag),
      cancel(1, tag),
    ),
  ).toEqual([null, 'TABLE_NOT_WAITING', 'TABLE_NOT_WAITING', 'TABLE_NOT_OWNER', null]);
  expect(ends(running, waiting)).toEqual(['done', 'TABLE_CANCELLED']);
});

const otherId = blobCid(utf8('other'));

test.each([
  [{ kind: 'delete' }, ['TABLE_DELETED', 'TABLE_DELETED'], 0],
  [{ kind: 'configure', program: bankId, writers: [] }, ['done', 'TABLE_NOT_WRITER'], 1],
  [{ kind: 'configure', program: otherId, writers: null }, ['done', 'TABLE_OTHER_PROGRAM'], 1],
] as const)('the owner changes the table with a group in flight (%#)', (change, expected, rows) => {
  const running = order(1);
  const waiting = order(1);
  world.step(running);
  world.step(waiting, [0, { ...change, table }]);
  expect([ends(running, waiting), world.head(table).rows]).toEqual([expected, rows]);
});

test('an order never runs with the program that its group began with, if that has changed', () => {
  const later = order(1, deposit(), { program: otherId });
  world.step(order(1), [0, { kind: 'configure', table, program: otherId, writers: null }], later);
  expect(world.store.run(table).get()!.program).toEqual(otherId);
  expect(ends(later)).toEqual(['done']);
});

test('a liar changes nothing, and a captured lane takes no more than the budget', () => {
  world.roles.set(0, 'lie');
  for (let at = 0; at < 6; at++) apply(order(1));
  expect(centsOf(world.host.rows(world.head(table).root))).toBe(6_000);
  for (const seat of [1, 2, 3]) world.roles.set(seat, 'lie');
  const sent = order(1);
  apply(sent);
  expect(world.outcome(...sent)!.cost.work).toBe(sent[1].budget);
});

test('twin: three expiring jobs do not settle in the time that two take', () => {
  begin(4, { version: 6 });
  for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'silent');
  world.step(order(1), order(2));
  expect(() => world.settle(table, null, 2)).toThrow('does not end');
});

test('under rules 6, orders without a result pay for no work', () => {
  begin(4, { version: 6 });
  for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'silent');
  const sent = [order(1), order(2)];
  expect(world.step(...sent)).toEqual([null, null]);
  // Three jobs expire: that of the group, and then one for each half.
  world.settle(table, null, 3);
  expect(ends(...sent)).toEqual(['TABLE_JOB_FAILED', 'TABLE_JOB_FAILED']);
  expect(sent.map((one) => world.outcome(...one)!.cost.work)).toEqual([0n, 0n]);
});

test.each([
  [7, false, 'done'],
  [40, false, 'TABLE_NOT_STORED'],
  [40, true, 'done'],
])(
  'with %i seats, of which a lane needs few (holders confirm: %s), a group ends as %s',
  (seats, confirms, end) => {
    begin(seats, {}, { lossExponent: 1 });
    for (let seat = 0; seat < seats && !confirms; seat++) world.full.add(seat);
    expect(apply(order(1), order(2))).toEqual([end, end]);
    expect(world.head(table).version).toBe(Number(end === 'done'));
  },
);

test('the votes of an earlier set of seats do not replace the confirmations', () => {
  begin(4, { version: 6, epochMs: 5_000, leastBond: 10n });
  world.step([
    1,
    {
      kind: 'join',
      ...offerSeat(world.keys.seat(4), world.address(1), world.rules.network),
      bond: 10n,
    },
  ]);
  const storing = new Set<number>();
  for (let block = 0; block < 30; block++) {
    world.step(order(1));
    if (world.store.run(table).get()!.stage.kind === 'storing')
      storing.add(world.head(table).version);
  }
  ends();
  expect([storing.size, centsOf(world.host.rows(world.head(table).root))]).toEqual([1, 30_000]);
});

test("only old outcomes beyond a writer's last 64 are removed", () => {
  const other = order(2);
  const sent = many(66, () => order(1));
  const kept = () => sent.filter((one) => world.outcome(...one) !== null).length;
  apply(other, ...sent);
  const { timeMs } = world.tip.header;
  apply(order(1));
  expect(kept()).toBe(66);
  while (world.tip.header.timeMs < timeMs + keptOutcomes.ms) world.step();
  apply(...many(6, () => order(1)));
  expect([kept(), world.outcome(...other)?.place]).toEqual([57, 0]);
  expect(world.orders(table).kept(world.address(1)).get()!.removedMs).toBe(timeMs);
});

test('writers whose orders fill every group do not keep a newcomer out', () => {
  const store = orderStore(new StateCursor(world.tip.map), table);
  for (let at = 0; at < 41; at++)
    appendOrder(store, { writer: hash('dev', at < 40 ? at % 4 : 9), tag: BigInt(at) }, 0);
  const next = () => inRotation(queuedOrders(store)).slice(0, 4);
  removeOrders(store, next());
  expect(next().map(({ tag }) => tag)).toEqual([40n, 4n, 5n, 6n]);
});

test('canceling an order that waits for the holders ends it at once', () => {
  begin(40, {}, { lossExponent: 1 });
  for (let seat = 0; seat < 40; seat++) world.full.add(seat);
  const sent = order(1);
  const stage = () => world.store.run(table).get()?.stage.kind;
  world.step(sent);
  for (let block = 0; block < 10 && stage() !== 'storing'; block++) world.step();
  expect(stage()).toBe('storing');
  world.step([1, { kind: 'cancel', table, writer: world.address(1), tag: sent[1].tag }]);
  expect([stage(), ...ends(sent)]).toEqual([undefined, 'TABLE_CANCELLED']);
});

test('the example of the specification has the numbers of the ledger', () => {
  const page = readFileSync(
    new URL('../../../../spec/protocol/orders.md', import.meta.url),
    'utf8',
  );
  const rows = [...page.matchAll(/^\| \d \| `[AB]\d` \|.*/gm)].map(([line]) =>
    line.replaceAll('`', '').slice(2, -2).split(' | '),
  );
  const sent = new Map(
    rows
      .toSorted((a, b) => a[1]!.localeCompare(b[1]!))
      .map(([, name, message, budget]) => {
        const lines = message === 'a deposit' ? deposit() : [['a', { kind: 'throw' }]];
        return [name!, order(name![0] === 'A' ? 1 : 2, lines, { budget: BigInt(budget!) })];
      }),
  );
  const seatTokens = () =>
    world.rules.seats.reduce(
      (sum, { publicKey }) => sum + new StateCursor(world.tip.map).tokens(publicKey),
      0n,
    );
  const before = seatTokens();
  world.step(...sent.values());
  expect(world.orders(table).group().get()!.terms).toMatchObject({ price: 1n, rate: 2n });
  ends();
  const found = rows.map(([, name, message]) => {
    const [account, change] = sent.get(name!)!;
    const { place, record, cost } = world.outcome(account, change)!;
    expect(cost.fee).toBe(4n);
    const refund = change.budget - cost.work - cost.deposit;
    return [
      place,
      name,
      message,
      change.budget,
      endOf(record),
      cost.work,
      cost.deposit,
      refund,
    ].map(String);
  });
  expect([found.length, found]).toEqual([3, rows]);
  expect(world.head(table)).toMatchObject({ version: 1, rows: 1, transitions: 1 });
  expect(page).toContain(`The seats share ${seatTokens() - before} tokens.`);
});
