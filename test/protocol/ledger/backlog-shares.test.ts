// Goal: no kind of work uses another kind's share of a block, and all work is weighed.
// Method: finish many heavy results at once, and begin a turn with little room left.

import { expect, test } from 'vitest';
import { planOf } from '../../../protocol/ledger/jobs/draw.ts';
import { machineLedger } from '../../../protocol/ledger/machines/store.ts';
import { planTurn } from '../../../protocol/ledger/machines/turns.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { earlyWeightMax, itemsWeightMax, laneWeight } from '../../../protocol/ledger/weight.ts';
import { emptyUpdate, jsonValue, plainMessage } from '../../../protocol/machine/value.ts';
import { messagesWeight, turnWeight } from '../../../protocol/machine/weight.ts';
import { builtIn, idle, logging, MachineWorld } from '../../support/machines/world.ts';

test('pending results leave room for block items', () => {
  const world = new MachineWorld(4, 1);
  const message = { ...plainMessage(builtIn('null'), 'a', jsonValue(0)), budget: 100n };
  const weighing = (weight: number) =>
    new Array(Math.floor(weight / messagesWeight([message]))).fill(message);
  const room = itemsWeightMax - earlyWeightMax;
  const machines = Array.from({ length: 24 }, () => world.create(logging));
  const update = { ...emptyUpdate, sends: weighing(room / 2) };
  world.captured = () => [{ kind: 'applied', fuel: 1n, update }];
  world.step(world.sending(0, ...machines.map(({ owner }) => world.message(0, owner, 'add'))));
  for (let block = 0; block < 5 && world.store.finished().get() === null; block++) world.step();
  // This is heavier than a result, so it would not fit if results were applied until the block is full.
  expect(world.step([1, { sends: weighing((3 * room) / 4) }])).toEqual([null]);
  expect(world.store.finished().get()).not.toBe(null);
});

test('the length of an inbox does not use up the room of its turn', () => {
  const world = new MachineWorld(4, 1);
  const { owner } = world.create(logging);
  world.step(...[0, 1, 2].map(() => world.sending(0, world.message(0, owner, 'add'))));
  const cursor = new StateCursor(world.tip.map);
  cursor.load = { weight: 0, transactions: 0, priced: 0, weighed: new Set(), faulted: new Map() };
  const ledger = machineLedger(cursor, world.tip.header, world.rules);
  expect(planTurn(ledger, owner.to, turnWeight)!.turn.batches.length).toBe(3);
  expect(cursor.load.weight).toBeGreaterThan(turnWeight);
});

test('a capability weighs more for each method that has to be checked', () => {
  const weightWith = (methods: readonly string[]): number =>
    messagesWeight([plainMessage({ ...builtIn('null'), methods }, 'a', jsonValue(0))]);
  expect(weightWith(['a', 'b'])).toBeGreaterThan(weightWith(['a']));
});

const toNull = { ...plainMessage(builtIn('null'), 'a', jsonValue(0)), budget: 100n };
const sendsOf = (weight: number) =>
  new Array(Math.floor(weight / messagesWeight([toNull]))).fill(toNull);

test('heavy pending results do not block a heavy transaction', () => {
  const world = new MachineWorld(4, 1);
  const machines = Array.from({ length: 12 }, () => world.create(logging, {}, 10n ** 5n));
  const update = { ...emptyUpdate, sends: sendsOf(24_000) };
  world.captured = () => [{ kind: 'applied', fuel: 1n, update }];
  world.step(world.sending(0, ...machines.map(({ owner }) => world.message(0, owner, 'add'))));
  for (let block = 0; block < 5 && world.store.finished().get() === null; block++) world.step();
  const refusals = [0, 1].flatMap(() => world.step([1, { sends: sendsOf(24_000) }]));
  expect(refusals).toContain(null);
  expect(world.store.finished().get()).not.toBe(null);
  world.settle();
});

test.each([
  [3, false, 0n],
  [4, false, 2n],
  [4, true, 2n],
])('under rules %i (lying lane: %s), 64 writes cost %i more', (version, lies, fee) => {
  const world = new MachineWorld(4, 1, { version });
  const keys = Array.from({ length: 64 }, (_, at) => `${at}`);
  const { owner } = world.create(() => ({ ...idle, writes: keys.map((key) => [key, null]) }));
  const update = { ...emptyUpdate, writes: keys.map((key) => ({ key, value: null })) };
  if (lies) world.captured = () => [{ kind: 'applied', fuel: 1n, update }];
  /** Sends a message. Returns the tokens burned and the failure code. */
  const send = (budget: bigint) => {
    const burnt = () => world.store.cursor.tokens(builtIn('null').to);
    const before = burnt();
    world.step(world.sending(0, world.message(0, owner, 'add', 0, { budget, reply: null })));
    world.settle();
    return [burnt() - before, world.store.machine(owner.to).get()!.lastFailure?.code];
  };
  // The reserve is 4, and the rate 2.
  expect(send(6n + fee)).toEqual([fee, undefined]);
  expect(send(5n + fee)).toEqual([0n, 'MESSAGE_BUDGET']);
});

test('with 100 seats, a block starts no more lanes than a few blocks can finish', () => {
  const world = new MachineWorld(100, 1);
  const machines = Array.from({ length: 24 }, () => world.create(logging));
  world.step(world.sending(0, ...machines.map(({ owner }) => world.message(0, owner, 'add'))));
  const { cursor } = world.store;
  const { perLane } = planOf(cursor.job(cursor.ordered()[0]!)!, 100, 0);
  const statements = 2 * perLane * (70 + laneWeight({ slots: new Array(perLane) }));
  expect(24 * statements).toBeGreaterThan(4 * itemsWeightMax);
  expect(cursor.ordered().length * statements).toBeLessThan(3 * itemsWeightMax);
});
