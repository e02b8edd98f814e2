// Goal: a machine never sees a revoked capability of its own, and takes priority batches first.
// Method: run scenarios on a bare ledger of real blocks, each with a control that lacks the cause.
import { expect, test } from 'vitest';
import { inTurnOrder } from '../../../../protocol/ledger/machines/inbox.ts';
import { narrowed, publicCapability } from '../../../../protocol/machine/capability.ts';
import { turnBatchCountMax } from '../../../../protocol/machine/turn.ts';
import { type Capability, jsonValue } from '../../../../protocol/machine/value.ts';
import { logging, MachineWorld } from '../../../support/machines/world.ts';

/** A value with a copy of a capability, which account 0 can revoke by the tag `lent`. */
function lent(world: MachineWorld, from: Capability) {
  const copy = narrowed(from, world.address(0), { tag: 'lent', methods: null, expiresMs: null });
  return { value: jsonValue(1, [copy]) };
}

function logOf(world: MachineWorld, { to }: Capability): unknown {
  return JSON.parse(world.entries(to).find(({ key }) => key === 'log')?.value.text ?? '[]');
}

test('a revoked capability inside a value does not reach its machine', () => {
  const world = new MachineWorld();
  const [{ owner }, other] = [world.create(logging), world.create(logging)];
  expect(world.call(owner, 'add', 1, lent(world, owner))).toBe(1);
  expect(world.step([0, { revokes: ['lent'] }])).toEqual([null]);
  expect(world.call(owner, 'add', 1, lent(world, owner))).toBe('CAPABILITY_REVOKED');
  expect(logOf(world, owner)).toEqual([1]);
  expect(world.call(other.owner, 'add', 1, lent(world, owner)), 'others only carry it').toBe(1);
});

test('a capability inside a value is checked again when its turn ends', () => {
  const world = new MachineWorld();
  const { owner } = world.create(logging);
  const message = world.message(0, owner, 'add', 1, lent(world, owner));
  world.step(world.sending(0, message));
  expect(world.store.machine(owner.to).get()!.turn).not.toBe(null);
  world.step([0, { revokes: ['lent'] }]);
  world.settle();
  expect([world.fate(message), logOf(world, owner)]).toEqual(['CAPABILITY_REVOKED', []]);
});

test.each([
  [0, ['early', 'late']],
  [1, ['late', 'early']],
])('a later batch with priority %i: the machine takes %j', (priority, log) => {
  const world = new MachineWorld();
  const { owner, admin } = world.create(logging);
  world.call(admin, 'publish', { methods: ['add'] });
  world.step(
    [1, { sends: [world.message(1, publicCapability(owner.to), 'add', 'early')] }],
    world.sending(0, world.message(0, { ...owner, priority }, 'add', 'late')),
  );
  world.settle();
  expect(logOf(world, owner)).toEqual(log);
});

/** The order in which batches are taken, as indices into the inbox. */
function orderOf(...inbox: readonly (readonly [sender: number, priority: number])[]): number[] {
  const waiting = inbox.map(([sender, priority], batch) => ({
    batch,
    from: Uint8Array.of(sender),
    priority,
    isUpgrade: false,
  }));
  return inTurnOrder(waiting).map(({ batch }) => batch);
}

test('higher priority goes first, but never overtakes an earlier batch of the same sender', () => {
  expect(orderOf([0, 0], [1, 1], [2, 2], [3, 1])).toEqual([2, 1, 3, 0]);
  expect(orderOf([0, 0], [1, 0], [1, 2], [2, 1])).toEqual([3, 0, 1, 2]);
});

test('priority batches take at most half of a turn', () => {
  const urgent = Array.from({ length: turnBatchCountMax }, () => [1, 1] as const);
  expect(orderOf([0, 0], ...urgent).indexOf(0)).toBe(turnBatchCountMax / 2);
});
