// Goal: from rules 7, an order of transactions can have hints. They reach the group's log, and their bytes count
// like those of the lines.
// Method: a ledger with scripted seats, and orders at the boundaries of each count, with and without hints.

import { expect, test } from 'vitest';
import { utf8 } from '../../../../protocol/bytes.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { groupLogOf } from '../../../../protocol/ledger/tables/order-store.ts';
import { transactionWeight } from '../../../../protocol/ledger/weight.ts';
import { groupLogCodec } from '../../../../protocol/table/encoding/orders.ts';
import { TableWorld } from '../../../support/tables/world.ts';

function begin(version = 7) {
  const world = new TableWorld(4, 1, { version });
  const table = world.create({ separator: null });
  const order = (lineBytes: number, hintBytes: number) =>
    world.order(table, [], {
      entry: 'transact',
      fuelMax: 2n ** 28n,
      lines: utf8(`${'["a",1]'.padEnd(lineBytes - 1)}\n`),
      ...(hintBytes > 0 && { hints: new Uint8Array(hintBytes).fill(9) }),
    });
  const running = () => {
    for (let block = 0; block < 20 && world.orders(table).group().get() === null; block++)
      world.step();
    return groupLogOf(new StateCursor(world.tip.map), table);
  };
  const silence = () => {
    for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'silent');
  };
  return { world, table, order, running, silence };
}

test('rules 6 take an order only without hints', () => {
  const { world, order } = begin(6);
  expect(world.step([1, order(100, 1)], [1, order(100, 0)])).toEqual([
    'TRANSACTION_UNSUPPORTED',
    null,
  ]);
});

test('the log of a group has the hints of each order, or null', () => {
  const { world, order, running, silence } = begin();
  silence();
  world.step([1, order(100, 2)], [1, order(100, 0)]);
  const { orders } = groupLogCodec.decode(groupLogCodec.encode(running()));
  expect(orders).toMatchObject([{ hints: Uint8Array.of(9, 9) }, { hints: null }]);
});

test.each([
  [2_047, 0, 5n, null, 457],
  [2_047, 1, 6n, null, 458],
  [2_047, 2, 6n, 1, 458],
  [40_448, 8_192, 51n, 23, 3_370],
])('%i bytes of lines and %i of hints count together', (lines, hints, fee, room, weight) => {
  const { world, table, order } = begin();
  const change = order(lines, hints);
  expect(transactionWeight({ actions: [{ kind: 'table', change }] })).toBe(weight);
  expect(world.step([1, change])).toEqual([null]);
  expect(world.orders(table).room().get()).toBe(room);
  world.settle(table);
  expect(world.outcome(1, change)).toMatchObject({ cost: { fee } });
  expect(world.surplus()).toBe(0n);
});

test.each([
  [0, 24],
  [8_192, 20],
])('with %i bytes of hints in each, a group takes %i long orders', (hints, count) => {
  const { world, table, order, running, silence } = begin();
  silence();
  world.step([1, order(100, 0)]);
  for (let block = 0; block < 5; block++)
    world.step(...Array.from({ length: 5 }, () => [1, order(40_448, hints)] as const));
  world.roles.clear();
  for (let block = 0; block < 100 && world.orders(table).count().get() === 26; block++)
    world.step();
  expect(running().orders).toHaveLength(count);
});
