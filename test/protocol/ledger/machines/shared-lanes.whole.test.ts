// Goal: under rules 4, turns share a lane and stay independent of each other. An inbox has room for
// every sender, a machine can be deleted, and a failure identifies who is responsible.
// Method: run scenarios on a bare ledger of real blocks, and count all tokens in each.

import { expect, test } from 'vitest';
import { hex } from '../../../../protocol/bytes.ts';
import { laneEntry } from '../../../../protocol/ledger/jobs/lane-entry.ts';
import { waitingAt } from '../../../../protocol/ledger/machines/inbox.ts';
import { turnsOf } from '../../../../protocol/ledger/machines/turns.ts';
import type { SharedTask } from '../../../../protocol/ledger/tasks/store.ts';
import { turnLossExponent } from '../../../../protocol/ledger/tasks/task.ts';
import { madeBy, narrowed, publicCapability } from '../../../../protocol/machine/capability.ts';
import { type Capability, emptyUpdate, jsonValue } from '../../../../protocol/machine/value.ts';
import { idle, logging, MachineWorld, type Step } from '../../../support/machines/world.ts';

const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));
const four = (seats = 4) => new MachineWorld(seats, 1, { version: 4 });
const echo: Step = ({ reply, value }) => ({
  ...idle,
  sends: reply ? [{ to: reply, method: 'answer', value }] : [],
});

/** Machines of one program, each of which has had a turn. */
function proven(world: MachineWorld, count: number, step: Step = logging, fields: object = {}) {
  const program = world.program(step);
  return times(count, () => {
    const made = world.create(step, { program, ...fields }, 10n ** 5n);
    world.call(made.owner, 'add', 0);
    return made;
  });
}

/** Sends each machine a message in one block. Returns them, and the number of turns of each new lane. */
function sendAll(
  world: MachineWorld,
  machines: readonly { readonly owner: Capability }[],
  method = 'add',
) {
  const sent = machines.map(({ owner }, at) => world.message(0, owner, method, at + 1));
  expect(world.step(world.sending(0, ...sent))).toEqual([null]);
  return { sent, lanes: lanesOf(world) };
}

function lanesOf({ store }: MachineWorld): number[] {
  return store.cursor.ordered().map((id) => turnsOf(store.task(id).get() as SharedTask).length);
}

test.each([
  [3, [1, 1, 1, 1, 1]],
  [4, [5]],
])('under rules %i the turns of five machines have the lanes %j', (version, expected) => {
  const world = new MachineWorld(4, 1, { version });
  const { sent, lanes } = sendAll(world, proven(world, 5));
  const { height } = world.tip.header;
  world.settle();
  expect([lanes, world.tip.header.height - height]).toEqual([expected, 2]);
  expect(sent.map((one) => world.fate(one))).toEqual([1, 2, 3, 4, 5]);
});

test('new machines, upgrades and machines that opt out run in their own lanes', () => {
  const world = four();
  const [alone, upgraded, ...others] = proven(world, 4);
  expect(world.call(alone!.admin, 'alone', { alone: 1 })).toBe('MESSAGE_INVALID');
  world.call(alone!.admin, 'alone', { alone: true });
  const fresh = world.create(logging);
  const upgrade = world.message(0, upgraded!.admin, 'upgrade', { program: world.program(echo) });
  world.step(
    world.sending(
      0,
      upgrade,
      ...[alone!, fresh, ...others].map(({ owner }) => world.message(0, owner, 'add', 1)),
    ),
  );
  expect(lanesOf(world)).toEqual([1, 1, 1, 2]);
  world.settle();
});

test('only turns with the same K and l share a lane, which uses their smallest loss', () => {
  const world = four(16);
  const [lax, strict] = [3, 12].map(
    (lossExponent) => proven(world, 1, logging, { lossExponent })[0]!,
  );
  const [other] = proven(world, 1, logging, { adversary: '1/10' });
  expect(sendAll(world, [lax!, other!, strict!]).lanes).toEqual([2, 1]);
  const { cursor, machine } = world.store;
  const least = turnLossExponent(machine(strict!.owner.to).get()!, world.tip.header.height);
  expect(cursor.job(cursor.ordered()[0]!)!.lossExponent).toBe(least);
});

test('a lane has at most eight programs', () => {
  const world = four();
  expect(
    sendAll(
      world,
      times(10, () => proven(world, 1)[0]!),
    ).lanes,
  ).toEqual([8, 2]);
});

test('a trap fails only its own turn', () => {
  const world = four();
  const [bad] = proven(world, 1, (input) => (input.method === 'go' ? 'trap' : echo(input)));
  const [before, after] = proven(world, 2);
  const { sent, lanes } = sendAll(world, [before!, bad!, after!], 'go');
  world.settle();
  expect([lanes, ...sent.map((one) => world.fate(one))]).toEqual([[3], 1, 'STEP_TRAPPED', 3]);
});

test.each<readonly [string, number, Step, bigint]>([
  [
    'bytes',
    3,
    (input) => ({ ...(echo(input) as object), writes: [['a', jsonValue('x'.repeat(16_000))]] }),
    1n,
  ],
  ['fuel', 5, echo, 2n ** 27n - 1n],
])("turns over a lane's limit on %s return to the head of the queue", (_, done, step, fuel) => {
  const world = four();
  const machines = proven(world, 7, step);
  world.stepFuel = fuel;
  const { sent, lanes } = sendAll(world, machines);
  world.step();
  world.step();
  const answered = sent.map((one) => world.answers(one).length);
  const count = answered.indexOf(0);
  expect([lanes, answered.lastIndexOf(1) + 1]).toEqual([[7], count]);
  expect([done - 1, done]).toContain(count);
  const [next] = turnsOf(world.store.task(world.store.cursor.ordered()[0]!).get() as SharedTask);
  expect(next!.machine).toEqual(machines[count]!.owner.to);
  world.settle();
  expect(sent.map((one) => world.fate(one))).toEqual([1, 2, 3, 4, 5, 6, 7]);
});

test('turns of a lane without a result are rerun separately and pay once', () => {
  const world = four();
  const { sent } = sendAll(world, proven(world, 3));
  const [id] = world.store.cursor.ordered();
  for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'abstain');
  for (let block = 0; block < 40 && world.record(id!)!.ended === null; block++) world.step();
  world.roles.clear();
  expect([lanesOf(world), sent.flatMap((one) => world.answers(one))]).toEqual([[1, 1, 1], []]);
  world.settle();
  expect(sent.map((one) => world.fate(one))).toEqual([1, 2, 3]);
});

test('a contradiction suspends all machines of the lane', () => {
  const world = four();
  const machines = proven(world, 2);
  for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'silent');
  const { sent } = sendAll(world, machines);
  const [id] = world.store.cursor.ordered();
  const drawn = () => laneEntry(world.store.cursor, id!, 0).get()?.slots.length ?? 0;
  for (let blocks = 0; blocks < 40 && drawn() < 4; blocks++) world.step();
  world.roles.clear();
  world.roles.set(0, 'lie').set(1, 'lie');
  world.settle();
  expect(sent.map((one) => world.fate(one))).toEqual(['MACHINE_SUSPENDED', 'MACHINE_SUSPENDED']);
});

test('a result that is heavier than an honest seat would produce fails the turn', () => {
  const world = four();
  const [{ owner }] = proven(world, 1) as [ReturnType<MachineWorld['create']>];
  const writes = times(64, (at) => ({ key: `${at}`, value: null }));
  world.captured = ({ batches }) =>
    batches.map(() => ({ kind: 'applied', fuel: 1n, update: { ...emptyUpdate, writes } }));
  const sent = times(40, () => world.message(0, owner, 'add', 1));
  world.step(...sent.map((one) => world.sending(0, one)));
  world.settle();
  expect(world.fate(sent[0]!)).toBe('TURN_FAILED');
});

test.each([
  [3, 2],
  [4, 1],
])(
  'under rules %i a later turn needs %i calls for a key that the last one needed',
  (version, calls) => {
    const world = new MachineWorld(4, 1, { version });
    let count = 0;
    const [machine] = proven(world, 1, (input) => {
      count++;
      return logging(input);
    });
    count = 0;
    world.call(machine!.owner, 'add', 1);
    expect(count).toBe(calls);
  },
);

test('a flood leaves inbox space for other senders, who are served first', () => {
  const world = four();
  const { owner, admin } = world.create(echo);
  world.call(admin, 'publish', { methods: ['add'] });
  const door = publicCapability(owner.to);
  for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'silent');
  const flood = times(800, () => world.message(1, door, 'add', 1));
  for (let at = 0; at < flood.length; at += 80)
    world.step(...flood.slice(at, at + 80).map((one) => [1, { sends: [one] }] as const));
  expect(waitingAt(world.store, owner.to)).toHaveLength(768);
  expect(world.fate(flood[768]!)).toBe('MACHINE_INBOX_FULL');
  const other = world.message(2, door, 'add', 2);
  world.step([2, { sends: [other] }]);
  world.roles.clear();
  for (let blocks = 0; blocks < 20 && world.answers(other).length === 0; blocks++) world.step();
  expect([world.fate(other), world.answers(flood[400]!)]).toEqual([2, []]);
  world.settle();
  expect(world.fate(flood[767]!)).toBe(1);
});

test('delete fails the inbox, and returns deposits and non-copyable capabilities', () => {
  const world = four();
  const { owner, admin } = world.create(({ value, method }) => ({
    ...idle,
    writes: [[method === 'keep' ? 'kept' : 'other', value]],
  }));
  const note: Capability = { ...madeBy(world.address(0), 'note', ''), use: 'linear' };
  world.step(
    world.sending(
      0,
      world.message(0, owner, 'keep', 0, { value: jsonValue(0, [note]), reply: null }),
    ),
  );
  world.settle();
  const [waiting, early] = [
    world.message(0, owner, 'add'),
    world.message(0, admin, 'delete', { keys: ['kept'] }),
  ];
  world.step(world.sending(0, waiting));
  world.step(world.sending(0, early));
  world.settle();
  expect([world.fate(early), world.fate(waiting)]).toEqual([{ done: false }, 'MACHINE_DELETED']);
  expect(world.call(admin, 'delete', { keys: times(17, String) })).toBe('MESSAGE_INVALID');
  const last = world.message(0, admin, 'delete', { keys: ['kept', 'kept', 'none'] });
  world.step(world.sending(0, last));
  world.settle();
  expect(world.answers(last)).toMatchObject([
    { value: { capabilities: [note] }, envelope: { tokens: 1_000n + 1_024n - 16n } },
  ]);
  expect(world.entries(owner.to)).toEqual([]);
  expect([world.call(owner, 'add'), world.call(admin, 'resume')]).toEqual([
    'MACHINE_DELETED',
    'MACHINE_DELETED',
  ]);
  const old = new MachineWorld(4, 1, { version: 3 });
  expect(old.call(old.create(echo).admin, 'delete')).toBe('MESSAGE_INVALID');
});

test('a failure names the program and the links that the message came through', () => {
  const world = four();
  const program = world.program(logging);
  const { owner } = world.create(logging, { program });
  const copy = narrowed(owner, world.address(0), { tag: 'guest', methods: null, expiresMs: null });
  const message = world.message(0, copy, 'bad');
  world.step(world.sending(0, message));
  world.settle();
  expect(JSON.parse(world.answers(message)[0]!.value.text)).toMatchObject({
    ...{ code: 'STEP_REFUSED', program },
    links: [
      { maker: hex(owner.to), tag: 'owner' },
      { maker: hex(world.address(0)), tag: 'guest' },
    ],
  });
});
