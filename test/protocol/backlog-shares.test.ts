// Goal: no kind of work takes the share of another in a block, or goes unweighed.
// Method: many heavy results that end at once, and a turn that begins with little room.
import { expect, test } from 'vitest';
import { planTurn } from '../../protocol/ledger/machines/shared-turns.ts';
import { machineLedger } from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { earlyWeightMax, itemsWeightMax } from '../../protocol/ledger/weight.ts';
import { emptyUpdate, jsonValue, plainMessage } from '../../protocol/machine/value.ts';
import { messagesWeight, turnWeight } from '../../protocol/machine/weight.ts';
import { builtIn, logging, MachineWorld } from '../support/machine-world.ts';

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
  cursor.load = { weight: 0, transactions: 0, weighed: new Set(), faulted: new Map() };
  const ledger = machineLedger(cursor, world.tip.header, world.rules);
  expect(planTurn(ledger, owner.to, turnWeight)!.turn.batches.length).toBe(3);
  expect(cursor.load.weight).toBeGreaterThan(turnWeight);
});

test('a capability weighs more for each method that its check has to look for', () => {
  const weightWith = (methods: readonly string[]): number =>
    messagesWeight([plainMessage({ ...builtIn('null'), methods }, 'a', jsonValue(0))]);
  expect(weightWith(['a', 'b'])).toBeGreaterThan(weightWith(['a']));
});
