// Goal: the ledger reports exactly the administrative changes that took effect, and its events give
// the exact cost of a batch.
// Method: run scenarios on a bare ledger, and compare the events with what was done and with balances.

import { expect, test } from 'vitest';
import { createTransitionCosts } from '../../../node/validator/runtime/stats/transition-costs.ts';
import { hex } from '../../../protocol/bytes.ts';
import { transactionsIn } from '../../../protocol/ledger/block.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import type { LedgerWorld } from '../../support/ledger/world.ts';
import { logging, MachineWorld } from '../../support/machines/world.ts';
import { bankId, TableWorld } from '../../support/tables/world.ts';

/** The actions and their details. All must be by account 0, on `subject`. */
function changesOf(world: LedgerWorld, subject: Uint8Array) {
  const events = world.events.flat().filter((event) => event.kind === 'admin');
  const actor = world.keys.account(0).publicKey;
  for (const event of events)
    expect([event.subject, event.actor].map(hex)).toEqual([subject, actor].map(hex));
  return events.map(({ action, details }) => [action, details]);
}

test.each([3, 4])(
  'reports only the changes to a machine that took effect, in rules %i',
  (version) => {
    const world = new MachineWorld(4, 1, { version });
    const { owner, admin } = world.create(logging);
    const program = world.program(logging);
    world.step(
      world.sending(0, world.message(0, admin, 'suspend'), world.message(0, admin, 'nonsense')),
    );
    world.call(admin, 'upgrade', { program: world.program(() => 'trap') });
    world.call(admin, 'upgrade', { program });
    world.call(admin, 'withdraw', { tokens: '1001' });
    world.call(admin, 'withdraw', { tokens: '5', key: 'ignored' });
    world.call(admin, 'edit', { key: 'log', text: '[]' });
    world.call(admin, 'suspend');
    world.call(admin, 'delete');
    world.call(admin, 'delete');
    expect(changesOf(world, owner.to)).toEqual([
      ['create', { program: expect.any(String) }],
      ['upgrade', { program }],
      ['withdraw', { tokens: '5' }],
      ['edit', { key: 'log' }],
      ['suspend', {}],
      ...(version === 4 ? [['delete', {}]] : []),
    ]);
  },
);

test('reports changes to a table that are undone in the same block, but no failed or empty ones', () => {
  const world = new TableWorld();
  const table = world.create();
  const same = { kind: 'configure', table, program: bankId, writers: null } as const;
  world.step([1, { ...same, writers: [] }], [0, same], [0, world.creation()]);
  world.step([0, { ...same, program: null }], [0, same]);
  world.step([0, { ...same, writers: [world.address(1)] }], [0, { kind: 'delete', table }]);
  expect(changesOf(world, table)).toEqual([
    ['create', { program: formatCid(bankId), writers: 'anybody' }],
    ['configure', { program: null }],
    ['configure', { program: formatCid(bankId) }],
    ['configure', { writers: [hex(world.address(1))] }],
    ['delete', { version: 1 }],
  ]);
});

test("the costs of concurrent, failed and shrinking batches equal their writers' losses", () => {
  const world = new TableWorld();
  const table = world.create();
  const tokens = (account: number) => new StateCursor(world.tip.map).tokens(world.address(account));
  const before = [0, 1].map(tokens);
  world.step(
    [0, world.request(table, [['a', { cents: 70 }]], { isEdit: true })],
    [1, world.request(table, [['a', { kind: 'throw' }]])],
    [0, world.request(table, [['a', null]], { isEdit: true })],
  );
  const { height } = world.tip.header;
  world.settle(table);
  const costsFrom = (first: number) => {
    const costs = createTransitionCosts();
    costs.follow(world.events.slice(first).flat(), world.ended.slice(first).flat());
    return [0, 1, 2].map((number) => costs.of(table, number));
  };
  const costs = costsFrom(height);
  expect(costs.map((cost) => Math.sign(Number(cost!.deposit)))).toEqual([1, 0, -1]);
  const cursor = new StateCursor(world.chains[height]!.map);
  const [grown, failed, shrunk] = transactionsIn(world.bodies[height]!).map(
    ({ transaction }, index) => {
      const price =
        cursor.charge(transaction.account, transaction.nonce).get()?.tokens ?? transaction.price;
      return Object.values(costs[index]!).reduce((sum, part) => sum + BigInt(part), price);
    },
  );
  expect([before[0]! - tokens(0), before[1]! - tokens(1)]).toEqual([grown! + shrunk!, failed]);
  // A node that started after the transactions must not report a partial sum.
  expect(costsFrom(height + 1)).toEqual([null, null, null]);
});
