// Goal: under rules 4, a bug in work that a block cannot reject voids one job or suspends one machine,
// and everything else continues. Under rules 3, and for other errors, it stops the node.
// Method: plant throws at the marks in the code, mostly after the work has written to the state. Check
// the tokens and queues of each state, and that no work is left at the end.
import { afterEach, describe, expect, test } from 'vitest';
import { AssertionError, observeMarks } from '../../../protocol/assert.ts';
import { CodecError } from '../../../protocol/codec/error.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { machineStore } from '../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import type { Message } from '../../../protocol/machine/value.ts';
import { allTokens, expectOneQueueEach, waitingWork } from '../../support/ledger/invariants.ts';
import { smallProgram } from '../../support/ledger/world.ts';
import { builtIn, logging, MachineWorld } from '../../support/machines/world.ts';

afterEach(() => observeMarks(null));

/**
 * Throws at the last of `lines` once they have been reached in order.
 * @param isLasting - Throw every time. Otherwise only the first time, in both the draft and the check
 * of that block.
 */
function plant(
  world: MachineWorld,
  lines: readonly string[],
  error: Error,
  isLasting = false,
): void {
  let reached = 0;
  let height: number | null = null;
  let isInBlock = false;
  const inBlock =
    <A extends unknown[], T>(make: (...all: A) => T) =>
    (...all: A): T => {
      isInBlock = true;
      try {
        return make(...all);
      } finally {
        isInBlock = false;
      }
    };
  const { draftBlock, applyBlock } = world.transition;
  world.transition = { draftBlock: inBlock(draftBlock), applyBlock: inBlock(applyBlock) };
  observeMarks((line) => {
    // A block that fails is started a second time.
    if (line === 'L17') reached = 0;
    if (!isInBlock || line !== lines[reached] || ++reached < lines.length) return;
    height ??= world.tip.header.height;
    if (isLasting) reached = 0;
    if (isLasting || height === world.tip.header.height) throw error;
  });
}

function drain(world: MachineWorld): void {
  const tokens = allTokens(world);
  for (let block = 0; block < 40 && waitingWork(world).length > 0; block++) {
    world.step();
    expect(allTokens(world)).toBe(tokens);
    expectOneQueueEach(world);
  }
  expect(waitingWork(world)).toEqual([]);
}

/** Runs two jobs. The first one to reach `lines` hits the bug. */
function twoJobs(version: number, lines: readonly string[], error: Error) {
  const world = new MachineWorld(7, 1, { version });
  // A lane that has one of these seats draws another wave.
  for (const seat of [0, 3]) world.roles.set(seat, 'abstain');
  const jobs = [0, 1].map(() => world.job(smallProgram));
  world.claimOf = world.execute;
  world.block(jobs.map((signed) => ({ kind: 'job', signed })));
  const ids = jobs.map(({ job }) => jobId(job));
  const escrows = ids.map((id) => world.record(id)!.escrow);
  const held = world.store.cursor.tokens(world.address(0));
  plant(world, lines, error);
  drain(world);
  const records = ids.map((id) => world.record(id)!);
  const paid = world.ended.flat().flatMap(({ payments }) => payments);
  const spent = held + escrows[0]! + escrows[1]! - world.store.cursor.tokens(world.address(0));
  expect(spent).toBe(paid.reduce((sum, { tokens }) => sum + tokens, 0n));
  return { world, records };
}

/** Three machines that have had a turn, so that their next ones share a lane. */
function threeMachines(version: number) {
  const world = new MachineWorld(4, 1, { version });
  const machines = [0, 1, 2].map(() => world.create(logging));
  for (const { owner } of machines) world.call(owner, 'add', 0);
  const send = (...messages: readonly Message[]): readonly Message[] => {
    expect(world.step(world.sending(0, ...messages))).toEqual([null]);
    return messages;
  };
  const sendToAll = () => send(...machines.map(({ owner }) => world.message(0, owner, 'add', 1)));
  const suspended = () =>
    machines.map(({ owner }) => world.store.machine(owner.to).get()!.suspended);
  return { world, machines, send, sendToAll, suspended };
}

const jobWork = [
  ['a draw', ['L43', 'H26']],
  ['a further draw', ['L44', 'H26']],
  ['a look', ['L45', 'H26']],
  ['the end of a job', ['L46', 'L40']],
] as const;

const [fault, barred] = ['JOB_FAULT', 'MACHINE_SUSPENDED'];
/** The spec lines under rules 3 and 4, and the outcome of a message to each of three machines. */
const machineWork = [
  ['the beginning of a turn', ['U19', 'U15'], ['F32', 'U15'], [fault, 1, 1]],
  ['the beginning of a lane', ['U19', 'J15'], ['F33', 'J15'], [fault, fault, fault]],
  ['the draw of a lane', ['L43', 'H26'], ['L43', 'H26'], [barred, barred, barred]],
  ['the end of a lane', ['U21', 'U22'], ['F35', 'U22'], [fault, fault, fault]],
  ['one outcome', ['U21', 'U14', 'U16'], ['F35', 'U14', 'U14', 'U16'], [1, fault, 1]],
] as const;

describe.each([
  ['an assertion', new AssertionError('planted')],
  ['a codec error', new CodecError({ code: 'CODEC_NOT_CANONICAL' })],
])('%s', (_, error) => {
  test.each(jobWork)('in %s voids and refunds that job', (work, lines) => {
    expect(() => twoJobs(3, lines, error)).toThrow(error);
    const { world, records } = twoJobs(4, lines, error);
    expect(records.map(({ reason }) => reason).sort()).toEqual([fault, 'JOB_SETTLED']);
    const voided = world.ended.flat().find(({ record }) => record.reason === fault)!;
    expect(voided).toMatchObject({ payments: [], record: { state: 'voided', lanes: [] } });
    expect(voided.record.plan === null).toBe(work === 'a draw');
  });

  test.each(machineWork)('in %s suspends its machines', (_work, old, lines, fates) => {
    const run = (version: number) => {
      const scene = threeMachines(version);
      plant(scene.world, version === 3 ? old : lines, error);
      const sent = scene.sendToAll();
      drain(scene.world);
      return { ...scene, sent };
    };
    expect(() => run(3)).toThrow(error);
    const { world, machines, sent, suspended } = run(4);
    expect(sent.map((message) => world.fate(message))).toEqual(fates);
    expect(suspended()).toEqual(fates.map((fate) => fate !== 1));
    // The failed work leaves no trace, and an administrator can resume the machine.
    const { owner, admin } = machines[1]!;
    const log = () => world.store.entry(owner.to, 'log').get()!.value.text;
    expect(log()).toBe(fates[1] === 1 ? '[0,1]' : '[0]');
    world.call(admin, 'resume');
    expect(world.call(owner, 'add', 2)).toBe(2);
  });
});

test.each([new RangeError('Maximum call stack size exceeded'), new TypeError('planted')])(
  '%s is not caught',
  (error) => {
    for (const [, lines] of jobWork) expect(() => twoJobs(4, lines, error)).toThrow(error);
    for (const [, , lines] of machineWork) {
      const { world, sendToAll } = threeMachines(4);
      plant(world, lines, error);
      expect(() => [sendToAll(), drain(world)]).toThrow(error);
    }
  },
);

test('an entry that cannot be written is blamed on its lane', () => {
  const run = (version: number) => {
    const { world, machines, send, suspended } = threeMachines(version);
    const cursor = new StateCursor(world.tip.map);
    const place = machineStore(cursor).machine(machines[0]!.owner.to);
    place.set({ ...place.get()!, revision: 2 ** 52 });
    world.chains[world.tip.header.height] = { ...world.tip, map: cursor.finish() };
    observeMarks(null);
    const [message] = send(world.message(0, machines[0]!.owner, 'add', 1));
    drain(world);
    return [world.fate(message!), suspended()];
  };
  expect(() => run(3)).toThrow(CodecError);
  expect(run(4)).toEqual([fault, [true, false, false]]);
});

describe('a bug that recurs every time', () => {
  const error = new AssertionError('planted');

  test.each(['F32', 'F33', 'F35', 'U14'])('at %s fails an upgrade', (line) => {
    const { world, machines, send } = threeMachines(4);
    plant(world, line === 'U14' ? ['F35', line] : [line], error, true);
    const program = world.program(logging);
    const [upgrade] = send(world.message(0, machines[0]!.admin, 'upgrade', { program }));
    drain(world);
    expect(world.fate(upgrade!)).toBe(fault);
  });

  test('in bouncing a batch drops the batch and refunds its tokens', () => {
    const { world, machines, send } = threeMachines(4);
    const { cursor } = world.store;
    const [message] = send(world.message(0, machines[0]!.owner, 'bad', 1, { tokens: 500n }));
    const sent = world.store.cursor.tokens(world.address(0));
    plant(world, ['U23'], error, true);
    drain(world);
    expect(world.answers(message!)).toEqual([]);
    expect(world.store.cursor.tokens(world.address(0)) - sent).toBe(500n + message!.budget);
    expect(cursor.tokens(machines[0]!.owner.to)).toBe(
      world.store.cursor.tokens(machines[0]!.owner.to),
    );
  });

  test.each([
    ['random', 'draw'],
    ['clock', 'wake'],
    ['compute', 'run'],
  ] as const)('in an answer of %s drops that answer without blocking others', (name, method) => {
    const { world, machines, send } = threeMachines(4);
    const data = {
      timeMs: world.tip.header.timeMs + 3_000,
      program: world.program(logging),
      items: 1,
    };
    const ask = (changes = {}) => world.message(0, builtIn(name), method, data, changes);
    const [, other] = send(ask({ reply: machines[0]!.owner }), ask());
    // Only an answer to a machine reaches this line.
    plant(world, ['F30'], error, true);
    drain(world);
    expect(world.answers(other!).map(({ envelope }) => envelope!.method)).toEqual(['answer']);
  });
});
