// Goal: no kind of work takes the share of another in a block, or goes unweighed.
// Method: many heavy results that end at once, and a turn that begins with little room.

import { expect, test } from 'vitest';
import { planOf } from '../../protocol/ledger/jobs/draw.ts';
import { planTurn } from '../../protocol/ledger/machines/shared-turns.ts';
import { machineLedger } from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { earlyWeightMax, itemsWeightMax, laneWeight } from '../../protocol/ledger/weight.ts';
import { emptyUpdate, jsonValue, plainMessage } from '../../protocol/machine/value.ts';
import { messagesWeight, turnWeight } from '../../protocol/machine/weight.ts';
import { builtIn, idle, logging, MachineWorld } from '../support/machine-world.ts';

test('results that wait leave room for items', () => {
  const world = new MachineWorld(4, 1, { version: 4 });
  const message = { ...plainMessage(builtIn('null'), 'a', jsonValue(0)), budget: 100n };
  const weighing = (weight: number) =>
    new Array(Math.floor(weight / messagesWeight([message]))).fill(message);
  const room = itemsWeightMax - earlyWeightMax;
  const machines = Array.from({ length: 24 }, () => world.create(logging));
  const update = { ...emptyUpdate, sends: weighing(room / 2) };
  world.captured = () => [{ kind: 'applied', fuel: 1n, update }];
  world.step(world.sending(0, ...machines.map(({ owner }) => world.message(0, owner, 'add'))));
  for (let block = 0; block < 5 && world.store.finished().get() === null; block++) world.step();
  // It is heavier than a result, so it would not fit where results are applied until none does.
  expect(world.step([1, { sends: weighing((3 * room) / 4) }])).toEqual([null]);
  expect(world.store.finished().get()).not.toBe(null);
});

test('the length of an inbox does not use up the room of its turn', () => {
  const world = new MachineWorld(4, 1, { version: 4 });
  const { owner } = world.create(logging);
  world.step(...[0, 1, 2].map(() => world.sending(0, world.message(0, owner, 'add'))));
  const cursor = new StateCursor(world.tip.map);
  cursor.load = { weight: 0, transactions: 0, priced: 0, weighed: new Set(), faulted: new Map() };
  const ledger = machineLedger(cursor, world.tip.header, world.rules);
  expect(planTurn(ledger, owner.to, turnWeight)!.turn.batches.length).toBe(3);
  expect(cursor.load.weight).toBeGreaterThan(turnWeight);
});

test('a capability weighs more for each method that its check has to look for', () => {
  const weightWith = (methods: readonly string[]): number =>
    messagesWeight([plainMessage({ ...builtIn('null'), methods }, 'a', jsonValue(0))]);
  expect(weightWith(['a', 'b'])).toBeGreaterThan(weightWith(['a']));
});

const toNull = { ...plainMessage(builtIn('null'), 'a', jsonValue(0)), budget: 100n };
const sendsOf = (weight: number) =>
  new Array(Math.floor(weight / messagesWeight([toNull]))).fill(toNull);

test('heavy results that wait do not keep a heavy transaction out', () => {
  const world = new MachineWorld(4, 1, { version: 4 });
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
])('under rules %i, in a lane that lies (%s), 64 writes cost %i more', (version, lies, fee) => {
  const world = new MachineWorld(4, 1, { version });
  const keys = Array.from({ length: 64 }, (_, at) => `${at}`);
  const { owner } = world.create(() => ({ ...idle, writes: keys.map((key) => [key, null]) }));
  const update = { ...emptyUpdate, writes: keys.map((key) => ({ key, value: null })) };
  if (lies) world.captured = () => [{ kind: 'applied', fuel: 1n, update }];
  /** What it has burnt, and why it failed. */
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

test('among 100 seats a block begins no more lanes than a few blocks can end', () => {
  const world = new MachineWorld(100, 1, { version: 4 });
  const machines = Array.from({ length: 24 }, () => world.create(logging));
  world.step(world.sending(0, ...machines.map(({ owner }) => world.message(0, owner, 'add'))));
  const { cursor } = world.store;
  const { perLane } = planOf(cursor.job(cursor.ordered()[0]!)!, 100, 0);
  const statements = 2 * perLane * (70 + laneWeight({ slots: new Array(perLane) }));
  expect(24 * statements).toBeGreaterThan(4 * itemsWeightMax);
  expect(cursor.ordered().length * statements).toBeLessThan(3 * itemsWeightMax);
});
