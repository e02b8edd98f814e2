// Goal: fewer owners than the threshold can neither make nor block a change, and a seal is final.
// Method: send decisions to a bare ledger in the sequences that a dishonest or late owner would choose.
import { expect, test } from 'vitest';
import { sortedAccounts } from '../../../../node/client/tables/admin/owners.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { approvalLifeMs, approvalsOf } from '../../../../protocol/ledger/tables/owners.ts';
import type { TableChange, TableChangeOf } from '../../../../protocol/table/encoding/change.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { bankId, endOf, type RequestChanges, TableWorld } from '../../../support/tables/world.ts';

reachEveryLine('table', linesElsewhere('table', [[84, 88]]));

const deposit = [['a', { kind: 'deposit', cents: 1 }]];

function setUp(version = 5) {
  const world = new TableWorld(4, 1, { version });
  const table = world.create();
  const settings: TableChangeOf<'configure'> = {
    kind: 'configure',
    table,
    program: bankId,
    writers: null,
  };
  return {
    world,
    table,
    settings,
    remove: { kind: 'delete', table } as const,
    send: (account: number, change: TableChange) => world.step([account, change])[0],
    terms: (threshold: number | null, accounts = [0, 1, 2], reservesBulk = false) => {
      const owners = sortedAccounts(accounts.map((at) => world.address(at)));
      return { ...settings, control: { owners, threshold, reservesBulk } };
    },
    edit: (cents = 1, more: RequestChanges = {}) =>
      world.request(table, [['a', { cents }]], { isEdit: true, ...more }),
    ends: (): readonly string[] => {
      world.settle(table);
      expect(world.surplus()).toBe(0n);
      return world.records(table).map(endOf);
    },
  };
}

test('rules 4 do not support terms, and rules 5 reject malformed ones', () => {
  const old = setUp(4);
  expect(old.send(0, old.terms(2))).toBe('TRANSACTION_UNSUPPORTED');
  const { send, terms } = setUp();
  const { control } = terms(2);
  const [a, b] = control.owners;
  for (const owners of [[a!], [a!, a!], [b!, a!]])
    expect(send(0, { ...terms(2), control: { ...control, owners } })).toBe('TABLE_MALFORMED');
  expect([send(1, terms(2)), send(0, terms(2))]).toEqual(['TABLE_NOT_OWNER', null]);
});

test('a deletion needs two current approvals, and the address is not used again', () => {
  const { world, table, send, terms, settings, remove } = setUp();
  send(0, terms(2));
  const deletes = (account: number): boolean =>
    send(account, remove) === null && world.head(table).isDeleted;
  expect([deletes(0), deletes(0)]).toEqual([false, false]);
  // This replaces the first approval.
  send(0, { ...settings, writers: [] });
  expect([deletes(1), world.head(table).writers]).toEqual([false, null]);
  // This takes effect, so the second approval lapses.
  send(2, { ...settings, writers: [] });
  expect(world.head(table)).toMatchObject({ writers: [], control: { threshold: 2 } });
  expect([deletes(2), deletes(1)]).toEqual([false, true]);
  expect(send(0, world.creation())).toBe('TABLE_EXISTS');
});

test('a creator who was the only owner can create the table again', () => {
  const { world, table, send, terms, remove } = setUp();
  for (const change of [terms(1, [0], true), remove, world.creation()])
    expect(send(0, change)).toBe(null);
  expect(world.head(table)).not.toHaveProperty('control');
});

test('an approval expires', () => {
  const { world, table, send, terms, remove } = setUp();
  send(0, terms(2));
  send(0, remove);
  const { map, header } = world.tip;
  const countAfter = (ms: number): number =>
    approvalsOf({ cursor: new StateCursor(map), timeMs: header.timeMs + ms }, table).pending.length;
  expect([approvalLifeMs - 1, approvalLifeMs].map(countAfter)).toEqual([1, 0]);
});

test('an edit needs approvals of the same rows, and a late approval does not repeat it', () => {
  const { send, terms, edit, ends } = setUp();
  send(0, terms(2));
  send(0, edit());
  for (const other of [edit(2), edit(1, { expected: 0 }), edit(1, { each: '0' })]) send(1, other);
  expect(ends()).toEqual([]);
  send(1, edit(1, { budget: 2_000_000n }));
  expect(ends()).toEqual(['done']);
  expect([send(2, edit()), send(0, edit())]).toEqual(['TABLE_ALREADY_DECIDED', null]);
  expect(ends()).toEqual(['done']);
  send(2, edit());
  expect(ends()).toEqual(['done', 'done']);
});

test('one owner can neither waste the approvals of an edit nor use them twice', () => {
  const { world, send, terms, edit, ends, remove } = setUp();
  send(0, terms(2));
  send(0, edit());
  send(2, edit(1, { budget: 0n }));
  send(2, remove);
  world.step([1, edit()], [1, edit()]);
  expect(ends()).toEqual(['TABLE_BUDGET', 'done', 'TABLE_NOT_APPROVED']);
});

test.each([
  [2, [0, 1], 'TABLE_NOT_APPROVED'],
  [null, [0], 'TABLE_SEALED'],
  [1, [1], 'TABLE_NOT_WRITER'],
  [1, [0, 1], 'done'],
])('an edit that was queued before the terms %s of %j ends with %s', (threshold, owners, end) => {
  const { world, table, terms, edit, ends } = setUp();
  world.step([0, world.request(table, deposit)], [0, edit()], [0, terms(threshold, owners)]);
  expect(ends()).toEqual(['done', end]);
});

test('a seal waits for a running edit or an earlier program, and then forbids every decision', () => {
  const { world, table, send, terms, edit, ends, settings, remove } = setUp();
  send(0, edit());
  expect(send(0, terms(null))).toBe('TABLE_STILL_RUNNING');
  ends();
  const batch = world.request(table, deposit);
  send(1, batch);
  expect(send(0, { ...terms(null), program: batch.batch!.cid })).toBe('TABLE_STILL_RUNNING');
  expect(send(0, terms(null))).toBe(null);
  const cancel = { kind: 'cancel', table, writer: world.address(1), tag: batch.tag } as const;
  for (const change of [cancel, edit(), settings, terms(1), remove])
    expect(send(0, change)).toBe('TABLE_SEALED');
  expect(ends()).toEqual(['done', 'done']);
  expect(world.records(table).map(({ control }) => control?.since)).toEqual([undefined, 1]);
});

test("canceling another writer's batch is a decision", () => {
  const { world, table, send, terms, ends } = setUp();
  send(0, terms(2, [1, 2]));
  for (const senders of [[1], [1, 2], [0]]) {
    const batch = world.request(table, deposit);
    const cancel = { kind: 'cancel', table, writer: world.address(0), tag: batch.tag } as const;
    world.step([0, batch], ...senders.map((at) => [at, cancel] as const));
    ends();
  }
  expect(ends()).toEqual(['done', 'TABLE_CANCELLED', 'TABLE_CANCELLED']);
});

test('with bulk batches reserved, a creator who is no longer an owner can send only orders', () => {
  const { world, table, send, terms, ends, remove } = setUp();
  const bulk = () => world.request(table, deposit);
  world.step([1, bulk()], [0, bulk()], [0, terms(1, [1], true)]);
  expect(ends()).toEqual(['done', 'TABLE_BULK_RESERVED']);
  expect([bulk(), remove, world.order(table, deposit)].map((change) => send(0, change))).toEqual([
    'TABLE_BULK_RESERVED',
    'TABLE_NOT_OWNER',
    null,
  ]);
  expect(ends().at(-1)).toBe('done');
});
