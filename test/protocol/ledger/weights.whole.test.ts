// Goal: under rules 4, no transaction is both cheap and slow, none fails for free, and no block exceeds
// its weight limit, whatever is pending. Under rules 3 the same floods get through.
// Method: send floods to a bare ledger of real blocks, and check what is ordered, paid and left
// waiting.

import { expect, test } from 'vitest';
import type { Action, Transaction } from '../../../protocol/account/transaction.ts';
import { presentPrice, priceCount } from '../../../protocol/ledger/accounts/transaction-price.ts';
import { itemsRoot } from '../../../protocol/ledger/block.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import {
  behind,
  transactionsWeightMax,
  transactionWeight,
} from '../../../protocol/ledger/weight.ts';
import { publicCapability } from '../../../protocol/machine/capability.ts';
import { emptyUpdate, jsonValue, plainMessage } from '../../../protocol/machine/value.ts';
import { actionFault, tryTransaction } from '../../../protocol/replica/transaction-pool.ts';
import { signedTransfer } from '../../support/ledger/transactions.ts';
import { smallProgram } from '../../support/ledger/world.ts';
import { builtIn, MachineWorld } from '../../support/machines/world.ts';

const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));
const worldOf = (version: number, seats = 4) =>
  new MachineWorld(seats, 1, { version, leastFee: 1n });
const tokensOf = (world: MachineWorld, account = 1): bigint =>
  world.store.cursor.tokens(world.address(account));
const weighed = { priceMax: 10n ** 6n };
let nonce = 1_000n;

function item(world: MachineWorld, actions: readonly Action[], changes: Partial<Transaction> = {}) {
  const all = { nonce: nonce++, price: 1n, actions, ...changes };
  return {
    kind: 'transaction',
    signed: signedTransfer(world.keys.account(1), world.address(0), world.tip, all),
  } as const;
}

/** Messages to `null`, which refunds their budgets. */
function messages(count: number): Action {
  const message = { ...plainMessage(builtIn('null'), 'a', jsonValue(0)), budget: 4n };
  return { kind: 'update', ...emptyUpdate, sends: times(count, () => message) };
}

const transfer = (world: MachineWorld, tokens = 1n): Action => ({
  kind: 'transfer',
  to: world.address(2),
  tokens,
});
const codesOf = (left: readonly { readonly code: string }[]): string[] => [
  ...new Set(left.map(({ code }) => code)),
];

test('256 messages cost one token under rules 3, while rules 4 limit and charge for each', () => {
  const [old, world] = [worldOf(3), worldOf(4)];
  const wide = times(4, () => messages(64));
  const before = tokensOf(old);
  expect(old.block(times(8, () => item(old, wide)))).toEqual([]);
  expect(before - tokensOf(old)).toBe(8n);
  expect(codesOf(world.block([item(world, wide), item(world, wide, weighed)]))).toEqual([
    'TRANSACTION_TOO_HEAVY',
  ]);
  const actions = [messages(16)];
  const left = world.block(times(16, () => item(world, actions, weighed)));
  const ordered = Math.floor(transactionsWeightMax / transactionWeight({ actions }));
  expect([codesOf(left), left.length]).toEqual([['BLOCK_FULL'], 16 - ordered]);
  expect(before - tokensOf(world)).toBe(BigInt(ordered) * priceCount({ actions }));
  expect(priceCount({ actions })).toBeGreaterThan(8n);
});

test('a block above its weight limit is rejected, no matter who drafted it', () => {
  const world = worldOf(4);
  const half = times(2, () => item(world, [messages(40)], weighed));
  const { draftBlock, applyBlock } = world.transition;
  const seal = world.seal(world.rules, 1);
  const [one, other] = half.map((offered) => draftBlock(world.tip, seal, [offered], world.rules));
  const items = [...one!.items, ...other!.items];
  const header = { ...one!.header, itemsRoot: itemsRoot(items) };
  expect(applyBlock(world.tip, header, items, world.rules)).toEqual({
    ok: false,
    code: 'BLOCK_FULL',
  });
  expect(applyBlock(world.tip, one!.header, one!.items, world.rules).ok).toBe(true);
});

test('a transaction that fails at its last action is free under rules 3, but not rules 4', () => {
  const [old, world] = [worldOf(3), worldOf(4)];
  const actions = [transfer(world), messages(8), transfer(world, 2n ** 63n)];
  const [before, received] = [tokensOf(world), tokensOf(world, 2)];
  expect(codesOf(old.block([item(old, actions)]))).toEqual(['TRANSACTION_TOKENS']);
  expect(tokensOf(old)).toBe(before);
  const failing = item(world, actions, weighed);
  expect(
    tryTransaction(world.tip, failing.signed, world.rules).code,
    'nobody runs it to keep it',
  ).toBe(null);
  expect(actionFault(world.tip, failing.signed, world.rules)).toBe('TRANSACTION_TOKENS');
  expect(world.block([failing])).toEqual([]);
  const tokens = priceCount({ actions });
  expect([tokensOf(world), tokensOf(world, 2)]).toEqual([before - tokens, received]);
  const charge = () =>
    world.store.cursor.charge(world.address(1), failing.signed.transaction.nonce).get();
  expect(charge()).toEqual({ tokens, failure: 'TRANSACTION_TOKENS' });
  expect(codesOf(world.block([failing]))).toEqual(['TRANSACTION_REPLAYED']);
  for (let block = 0; block < 10; block++) world.block([], { stepMs: 4_000 });
  expect(charge(), 'it goes with its nonce').toBe(null);
});

test('a transaction without priceMax pays up to 16 times its price and is dropped on failure', () => {
  const world = worldOf(4);
  const before = tokensOf(world);
  expect(world.block([item(world, [transfer(world)])])).toEqual([]);
  expect(before - tokensOf(world), 'a transfer costs what it did').toBe(2n);
  const actions = [messages(10)];
  expect(world.block([item(world, actions)])).toEqual([]);
  expect(before - 2n - tokensOf(world)).toBe(priceCount({ actions }));
  const refused = [
    item(world, actions, { price: 0n }),
    item(world, actions, { priceMax: 2n }),
    item(world, [transfer(world, 2n ** 63n)]),
  ];
  expect(world.block(refused).map(({ code }) => code)).toEqual([
    'TRANSACTION_PRICE',
    'TRANSACTION_PRICE',
    'TRANSACTION_TOKENS',
  ]);
});

test('the price doubles while blocks are full, and falls again', () => {
  const world = worldOf(4);
  const price = () => presentPrice(world.store.cursor, world.rules);
  const prices = times(44, () => {
    world.block([item(world, [messages(64)], weighed)], { stepMs: 250 });
    return price();
  });
  expect([...new Set(prices)]).toEqual([1n, 2n, 4n]);
  expect(
    codesOf(world.block([item(world, [transfer(world)], { priceMax: 3n })], { stepMs: 250 })),
  ).toEqual(['TRANSACTION_PRICE']);
  for (let block = 0; block < 2; block++) world.block([], { stepMs: 4_000 });
  expect(price()).toBe(1n);
});

test.each([
  [3, 1],
  [4, 3],
])('under rules %i, the 600 nonces of one second are forgotten in %i blocks', (version, blocks) => {
  const world = worldOf(version);
  const latestMs = world.tip.header.timeMs + 12_000;
  for (let block = 0; block < 10; block++)
    expect(world.block(times(60, () => item(world, [transfer(world)], { latestMs })))).toEqual([]);
  const counts = times(8, () => {
    world.block();
    return world.store.cursor.noncesUntil(latestMs);
  });
  expect([new Set(counts).size - 1, counts.at(-1)]).toEqual([blocks, 0]);
});

test('lanes that are due together are spread over several blocks, and all are handled', () => {
  const mostOf = (version: number): number => {
    const world = worldOf(version, 16);
    for (let seat = 0; seat < 16; seat++) world.roles.set(seat, 'silent');
    // Each group is ordered one second later and waits one second less.
    for (let block = 0; block < 6; block++) {
      const job = () =>
        world.job(smallProgram, { tier: 'none', subtasks: 16, slowItemMs: 3_000 - 500 * block });
      expect(world.block(times(10, () => ({ kind: 'job', signed: job() })))).toEqual([]);
    }
    const followed = times(12, () => {
      world.block();
      return world.store.cursor.undrawn().length;
    });
    const { cursor } = world.store;
    for (const id of cursor.open())
      for (let lane = 0; lane < 16; lane++)
        expect(laneEntry(cursor, id, lane).existing().waves.length).toBeGreaterThan(1);
    return Math.max(...followed);
  };
  expect(mostOf(3)).toBe(960);
  expect(mostOf(4)).toBeLessThan(600);
});

test('clock answers that are due together wait for room, and all arrive', () => {
  const world = worldOf(4);
  const timeMs = world.tip.header.timeMs + 20_000;
  const reply = publicCapability(world.address(3));
  const wake = (second: number) => ({
    ...plainMessage(builtIn('clock'), 'wake', jsonValue({ timeMs: timeMs + 1_000 * second })),
    budget: 1_000n,
    reply,
  });
  for (let block = 0; block < 12; block++)
    expect(world.step([1, { sends: times(64, () => wake(block % 3)) }])).toEqual([null]);
  while (world.tip.header.timeMs < timeMs) world.block();
  world.block([], { stepMs: 4_000 });
  const answers = () => world.entries(world.address(3)).length;
  expect(answers()).toBeLessThan(768);
  expect(behind(world.store.cursor, 'wakes').get()).not.toBe(null);
  world.settle();
  expect([answers(), behind(world.store.cursor, 'wakes').get()]).toEqual([768, null]);
});
