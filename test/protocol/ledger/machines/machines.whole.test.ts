// Goal: each rule of spec/protocol/machine.md holds. A misbehaving machine harms nobody and can be
// repaired.
// Method: run scenarios on a bare ledger of real blocks, and count all tokens in each.

import { expect, test } from 'vitest';
import { signedTransactionCodec } from '../../../../protocol/account/transaction.ts';
import { signedStatementCodec } from '../../../../protocol/job/statement.ts';
import { laneEntry } from '../../../../protocol/ledger/jobs/lane-entry.ts';
import { turnLossExponent } from '../../../../protocol/ledger/tasks/task.ts';
import { madeBy, narrowed, publicCapability } from '../../../../protocol/machine/capability.ts';
import { type Capability, emptyUpdate, jsonValue } from '../../../../protocol/machine/value.ts';
import { judgeGossip } from '../../../../protocol/replica/validate-gossip.ts';
import { signedTransfer } from '../../../support/ledger/transactions.ts';
import { hiddenWorld, smallProgram } from '../../../support/ledger/world.ts';
import {
  builtIn,
  idle,
  logging,
  MachineWorld,
  type Step,
} from '../../../support/machines/world.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine('machine');

test('a message takes three blocks, and its seats are paid', () => {
  const world = new MachineWorld();
  const { owner } = world.create(logging);
  const { height } = world.tip.header;
  expect(world.call(owner, 'add', 5)).toBe(5);
  expect(world.tip.header.height - height).toBe(3);
  const earned = world.genesis.seats.map(({ publicKey }) => world.store.cursor.tokens(publicKey));
  expect(earned.sort()).toEqual([0n, 0n, 1n, 1n]);
});

test('rules 2 reject updates and long transactions', () => {
  const write = (length: number) =>
    [0, { writes: [{ key: 'a', value: jsonValue('x'.repeat(length)) }] }] as const;
  expect(new MachineWorld(4, 1, { version: 2 }).step(write(1), write(5_000))).toEqual([
    'MACHINES_UNSUPPORTED',
    'TRANSACTION_TOO_LONG',
  ]);
  expect(new MachineWorld().step(write(5_000))).toEqual([null]);
});

test.each([
  // The sender may have seen a switch, which is now possible without epochs (F44).
  [2, 'ignore'],
  [3, 'accept'],
])('gossip under rules %i must %s messages that only machines need', (version, verdict) => {
  const world = hiddenWorld(4, 1, { version });
  const [first, keys] = [new Uint8Array(1_200), world.keys.account(0)];
  const accuse = { kind: 'accuse', about: 'votes', first, second: first } as const;
  for (const actions of [[{ kind: 'update', ...emptyUpdate } as const], [accuse, accuse]]) {
    const bytes = signedTransactionCodec.encode(
      signedTransfer(keys, keys.publicKey, world.tip, { actions }),
    );
    expect(judgeGossip('jobs', bytes, world.rules).verdict).toBe(verdict);
  }
  const value = new Uint8Array(1_025);
  const signed = world.job(
    { ...smallProgram, bend: (made) => ({ ...made, value }) },
    { subtasks: 1 },
  );
  world.block([{ kind: 'job', signed }]);
  world.block();
  const said = world
    .due()
    .map(({ statement }) =>
      world.sign(statement.kind === 'publish' ? { ...statement, value } : statement),
    );
  expect(
    judgeGossip('statements', signedStatementCodec.encode(said.at(-1)!), world.rules).verdict,
  ).toBe(verdict);
  const left = world.block(said.map((one) => ({ kind: 'statement', signed: one })));
  expect(left[0]?.code, 'no signed job publishes so much').toBe('LANE_VALUE_MISMATCH');
});

test('an update that breaks a rule is rejected', () => {
  const world = new MachineWorld();
  const many = jsonValue(0, Array(32).fill(builtIn('null')));
  const send = (changes: object) => ({
    sends: [world.message(0, builtIn('null'), 'a', 0, changes)],
  });
  const updates = {
    UPDATE_KEY: { writes: [{ key: 'inbox/1', value: many }] },
    UPDATE_ENTRY_MISSING: { uses: ['none'] },
    UPDATE_TOO_LARGE: { writes: [...'abcdefghi'].map((key) => ({ key, value: many })) },
    CAPABILITY_NOT_HELD: send({ to: madeBy(world.address(1), 'owner', 'owner') }),
    UPDATE_TOKENS: send({ tokens: 2n ** 64n - 1n }),
    MESSAGE_BUDGET: send({ budget: 1n }),
  };
  expect(world.step(...Object.values(updates).map((update) => [0, update] as const))).toEqual(
    Object.keys(updates),
  );
});

test('a copy of a capability is never stronger than the original', () => {
  const world = new MachineWorld();
  const { owner } = world.create(logging);
  const expiresMs = world.tip.header.timeMs + 3_000;
  const given = narrowed({ ...owner, priority: 0 }, world.address(0), {
    tag: 't',
    methods: ['add'],
    expiresMs,
  });
  world.step(
    world.sending(
      0,
      world.message(0, publicCapability(world.address(1)), 'give', 0, {
        value: jsonValue(0, [given]),
      }),
    ),
  );
  const changes: readonly Partial<Capability>[] = [
    { methods: null },
    { methods: ['bad'] },
    { expiresMs: null },
    { expiresMs: expiresMs + 1 },
    { priority: 1 },
    { use: 'once' },
    { links: owner.links },
    { links: [...given.links, ...owner.links] },
    { links: [...owner.links, { maker: world.address(0), tag: 'u' }] },
  ];
  const codes = world.step(
    ...[{}, ...changes].map((change) =>
      world.sending(1, world.message(1, { ...given, ...change }, 'add')),
    ),
  );
  expect(codes).toEqual([null, ...changes.map(() => 'CAPABILITY_NOT_HELD')]);
  expect(world.call(given, 'other')).toBe('MESSAGE_METHOD');
  expect(world.call(given, 'add')).toBe('CAPABILITY_EXPIRED');
  expect(world.call(owner, 'add', 0, { value: jsonValue(0, [given]) })).toBe('CAPABILITY_EXPIRED');
});

test('a failed batch is returned to its sender, and only null destroys a linear capability', () => {
  const world = new MachineWorld();
  const { owner } = world.create(() => idle);
  const value = jsonValue(0, [{ ...madeBy(world.address(0), 'note', ''), use: 'linear' }]);
  const places = () =>
    world
      .entries(world.address(0))
      .filter((entry) => entry.value.capabilities[0]?.context === 'note');
  expect(world.call(owner, 'pay', 0, { value, tokens: 9n })).toBe('CAPABILITY_DROPPED');
  expect(places()).toMatchObject([
    { key: expect.stringMatching(/^returned/), envelope: { tokens: 9n } },
  ]);
  expect(world.call(builtIn('null'), 'drop', 0, { value })).toBe(null);
  expect(places()).toHaveLength(1);
});

const large = jsonValue('x'.repeat(16_000));
const toSelf = { to: { context: '' }, method: 'again', value: jsonValue(0) };

test.each<readonly [string, Step]>([
  ['STEP_TRAPPED', () => 'trap'],
  ['STEP_OUT_OF_FUEL', () => 'out-of-fuel'],
  ['STEP_OUTPUT', () => ({ need: [] })],
  ['STEP_OUTPUT', () => ({ ...idle, sends: [{ ...toSelf, to: { handle: 9 } }] })],
  ['UPDATE_TOKENS', () => ({ ...idle, writes: [['a', large]] })],
  ['UPDATE_TOO_LARGE', () => ({ ...idle, writes: [...'abcd'].map((key) => [key, large]) })],
])('a program that fails with %s can be replaced, but cannot be upgraded to', (code, step) => {
  const world = new MachineWorld();
  const { owner, admin } = world.create(step, {}, 20n);
  expect(world.call(owner, 'add', 1)).toBe(code);
  expect(world.call(admin, 'upgrade', { program: world.program(logging) })).toBe(null);
  expect(world.call(admin, 'upgrade', { program: world.program(step) })).toBe(code);
  expect(world.call(owner, 'add', 2)).toBe(2);
});

test('a machine that floods itself stops when its budget runs out', () => {
  const world = new MachineWorld();
  const { owner } = world.create(() => ({ ...idle, sends: [toSelf] }));
  world.step(world.sending(0, world.message(0, owner, 'go', 0, { budget: 40n })));
  world.settle();
  expect(world.store.machine(owner.to).get()).toMatchObject({
    revision: 18,
    lastFailure: { code: 'MESSAGE_BUDGET' },
  });
});

test('a machine that floods another delays other senders by one turn, and can be suspended', () => {
  const world = new MachineWorld(4, 1, { version: 3 });
  const victim = world.create(({ reply, value }) => ({
    ...idle,
    sends: reply ? [{ to: reply, method: 'answer', value }] : [],
  }));
  const { owner, admin } = world.create(
    ({ value }) => {
      const spam = { ...toSelf, to: value.capabilities[0], budget: '10' };
      return { ...idle, sends: [{ ...toSelf, value }, ...Array(63).fill(spam)] };
    },
    {},
    10n ** 8n,
  );
  const go = () =>
    world.message(0, owner, 'go', 0, { value: jsonValue(0, [victim.owner]), reply: null });
  world.step(...Array.from({ length: 16 }, () => world.sending(0, go())));
  for (let blocks = 0; blocks < 16; blocks++) world.step();
  expect(world.store.machine(victim.owner.to).get()!.inbox.length).toBeGreaterThan(8);
  const other = world.message(0, victim.owner, 'add', 2);
  world.step(world.sending(0, other));
  for (let blocks = 0; blocks < 4; blocks++) world.step();
  expect(world.fate(other)).toBe(2);
  world.call(admin, 'suspend');
  expect(world.store.machine(owner.to).get()!.lastFailure).toMatchObject({
    code: 'MACHINE_SUSPENDED',
  });
});

test("a full inbox bounces the flood and serves another sender's message first", () => {
  const world = new MachineWorld(4, 1, { version: 3 });
  const { owner, admin } = world.create(({ reply, value }) => ({
    ...idle,
    sends: [{ to: reply, method: 'answer', value }],
  }));
  const door = publicCapability(owner.to);
  expect(world.call(door, 'add')).toBe('MESSAGE_METHOD');
  world.call(admin, 'publish', { methods: ['add', 'failed'] });
  for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'silent');
  const flood = Array.from({ length: 256 }, () => world.message(1, door, 'add', 1));
  for (let at = 0; at < 256; at += 64)
    world.step(...flood.slice(at, at + 64).map((one) => [1, { sends: [one] }] as const));
  const other = world.message(2, door, 'add', 2);
  world.step([2, { sends: [other] }]);
  expect(world.fate(flood[255]!)).toBe('MACHINE_INBOX_FULL');
  world.step([3, { sends: [world.message(3, builtIn('clock'), 'nonsense', 0, { reply: door })] }]);
  expect(world.answers(flood[254]!), 'the notice of a failure evicts nothing').toEqual([]);
  world.roles.clear();
  for (let blocks = 0; blocks < 20 && world.answers(other).length === 0; blocks++) world.step();
  expect([world.fate(other), world.answers(flood[200]!)]).toEqual([2, []]);
  world.settle();
});

test('a turn that no seat can run fails, and the machine continues', () => {
  const world = new MachineWorld();
  const { owner } = world.create(logging);
  for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'abstain');
  expect(world.call(owner, 'add', 1, { tokens: 5n })).toBe('TURN_FAILED');
  const earned = world.genesis.seats.map(({ publicKey }) => world.store.cursor.tokens(publicKey));
  expect(earned, 'abstaining does not pay').toEqual([0n, 0n, 0n, 0n]);
  expect(world.call(builtIn('compute'), 'run', { program: world.program(logging), items: 4 })).toBe(
    'COMPUTE_FAILED',
  );
  world.roles.clear();
  expect(world.call(owner, 'add', 2)).toBe(2);
});

test('two accepted results suspend a machine, and neither is applied', () => {
  const world = new MachineWorld();
  const { owner, admin } = world.create(logging);
  const message = world.message(0, owner, 'add', 1);
  for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'silent');
  world.step(world.sending(0, message));
  const turn = world.store.machine(owner.to).get()!.turn!;
  const drawn = () => laneEntry(world.store.cursor, turn, 0).get()?.slots.length ?? 0;
  for (let blocks = 0; blocks < 40 && drawn() < 4; blocks++) world.step();
  // One liar more than K, in one round with the honest seats.
  world.roles.clear();
  world.roles.set(0, 'lie').set(1, 'lie');
  world.settle();
  world.roles.clear();
  expect([world.record(turn)!.reason, world.fate(message)]).toEqual([
    'LANE_CONTRADICTION',
    'TURN_FAILED',
  ]);
  expect(world.entries(owner.to)).toEqual([]);
  expect(world.call(owner, 'add', 2)).toBe('MACHINE_SUSPENDED');
  world.call(admin, 'resume');
  expect(world.call(owner, 'add', 3)).toBe(3);
});

test('the result of a turn cannot be published without its bytes', () => {
  const world = new MachineWorld();
  world.step(world.sending(0, world.message(0, world.create(logging).owner, 'add')));
  world.step();
  const bare = world
    .due()
    .map(({ statement }) =>
      world.sign(statement.kind === 'publish' ? { ...statement, value: null } : statement),
    );
  expect(world.block(bare.map((signed) => ({ kind: 'statement', signed })))[0]?.code).toBe(
    'LANE_VALUE_MISMATCH',
  );
});

test('an administrator can suspend, edit, withdraw and revoke, in atomic batches', () => {
  const world = new MachineWorld();
  const { owner, admin } = world.create(logging);
  world.step(
    world.sending(0, world.message(0, admin, 'suspend'), world.message(0, admin, 'nonsense')),
  );
  expect(world.call(owner, 'add', 1)).toBe(1);
  world.step(world.sending(0, world.message(0, owner, 'add', 2)));
  expect(world.call(admin, 'edit', { key: 'log', text: '[]' })).toBe('MACHINE_BUSY');
  world.call(admin, 'suspend');
  expect(world.call(owner, 'add')).toBe('MACHINE_SUSPENDED');
  expect(world.call(admin, 'edit', { key: 'log', text: null })).toEqual([1, 2]);
  expect(world.call(admin, 'withdraw', { tokens: '1001' })).toBe('UPDATE_TOKENS');
  expect(world.call(admin, 'withdraw', { tokens: '990' })).toBe(null);
  world.call(admin, 'resume');
  expect(world.call(owner, 'add', 3)).toBe(3);
  world.call(admin, 'revoke', { tag: 'owner' });
  expect(world.call(owner, 'add')).toBe('CAPABILITY_REVOKED');
  expect(world.call(builtIn('admin'), 'suspend')).toBe('MESSAGE_METHOD');
});

test('the built-in clock, random and compute machines answer', () => {
  const world = new MachineWorld();
  const timeMs = world.tip.header.timeMs + 5_000;
  expect(world.call(builtIn('clock'), 'wake', { timeMs })).toBe(timeMs + 1_000);
  expect(world.call(builtIn('clock'), 'wake', { timeMs: 1.5 })).toBe('MESSAGE_INVALID');
  const { height } = world.tip.header;
  const drawn = world.call(builtIn('random'), 'draw');
  expect(world.tip.header.height - height).toBeGreaterThan(2);
  expect(drawn).toMatch(/^[0-9a-f]{64}$/);
  expect(world.call(builtIn('random'), 'draw')).not.toBe(drawn);
  const job = { program: world.program(logging), items: 4, parameters: '42' };
  expect(world.call(builtIn('compute'), 'run', job)).toBe(42);
  expect(world.call(builtIn('compute'), 'run', job, { budget: 100n })).toBe('MESSAGE_BUDGET');
});

test("under rules 4 the loss of a computation's jobs depends on their height", () => {
  const jobsOf = (version: number) => {
    const world = new MachineWorld(4, 1, { version });
    for (let blocks = 0; blocks < 16; blocks++) world.step();
    const job = { program: world.program(logging), items: 4, parameters: '42', lossExponent: 5 };
    expect(world.call(builtIn('compute'), 'run', job)).toBe(42);
    return world.ended.flat().map(({ record }) => record.lossExponent);
  };
  // Heights 15 to 30 each have a share of 1 / (16 x 5 x 6).
  expect(jobsOf(4)).toEqual([8, 8]);
  expect(jobsOf(3)).toEqual([6, 6]);
});

test('the losses of turns at all heights sum to less than that of the machine', () => {
  const machine = { lossExponent: 15, createdHeight: 0 };
  const exponents = Array.from({ length: 49 }, (_, k) => turnLossExponent(machine, 2 ** k - 1));
  expect(exponents.reduce((sum, exponent, k) => sum + 2 ** k / 10 ** exponent, 0)).toBeLessThan(
    1e-15,
  );
  expect(exponents.at(-1), 'a record can hold it').toBe(33);
});
