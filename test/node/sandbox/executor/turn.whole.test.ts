// Goal: a turn that runs entirely in the sandbox gives the same claim as one that is run step by step.
// Method: seeded turns of a machine that executes the commands in its messages, counting requests and
// reads.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import fc from 'fast-check';
import { beforeAll, expect, test, vi } from 'vitest';
import { immediate } from '../../../../node/base/async.ts';
import type { Executor } from '../../../../node/base/interfaces.ts';
import { replyTo } from '../../../../node/program/machine.ts';
import { serveQuestions } from '../../../../node/sandbox/executor/channel.ts';
import { entryAnswerer } from '../../../../node/sandbox/executor/entry-channel.ts';
import { answers } from '../../../../node/sandbox/executor/outcome.ts';
import { createExecutor } from '../../../../node/sandbox/executor/pool.ts';
import type { Task } from '../../../../node/sandbox/executor/task.ts';
import { turnOutcome } from '../../../../node/validator/runtime/machines/turns.ts';
import { madeBy } from '../../../../protocol/machine/capability.ts';
import { type TurnInput, turnResultCodec } from '../../../../protocol/machine/turn.ts';
import { jsonValue, type OwnedEntry, plainMessage } from '../../../../protocol/machine/value.ts';
import { ledgerValueBytesMax } from '../../../../protocol/params.ts';
import { never, openSandbox } from '../../../support/execution/sandbox.ts';
import { buildMachine } from '../../../support/machines/programs.ts';

const { directory, pool, file } = openSandbox();
const source = `
export function step(state, { value }) {
  let seen = 0;
  for (const [verb, key] of value) {
    if (verb === 'get') seen += JSON.stringify(state.get(key) ?? null).length;
    if (verb === 'set') state.set(key, seen);
    if (verb === 'fill') state.set(key, 'x'.repeat(16000));
    if (verb === 'delete') state.delete(key);
    if (verb === 'send') state.capabilitiesIn(key)[0]?.send('note', seen);
    if (verb === 'revoke') state.revoke(key);
    if (verb === 'throw') throw new Error(key);
    if (verb === 'work') for (let at = 0; at < 10000; at++) seen += at;
    if (verb === 'loop') for (;;);
  }
  return seen;
}`;
let programPath: string;
beforeAll(async () => {
  const folder = join(directory, 'source');
  mkdirSync(folder);
  writeFileSync(join(folder, 'program.ts'), source);
  programPath = file(await buildMachine(folder));
});

const sender = new Uint8Array(32).fill(255);
type Order = readonly [verb: string, key: string];
type Sent = { readonly budget: bigint; readonly messages: readonly (readonly Order[])[] };

/** Keys of odd length have no entry. Other keys have a small or a large entry with a capability. */
function stored(key: string): OwnedEntry | null {
  if (key.length % 2 === 1) return null;
  const value = jsonValue(key.repeat(key.length === 4 ? 3_000 : 1), [madeBy(sender, key, '')]);
  return { value, deposit: 100n, envelope: null };
}

function turnOf(machine: number, batches: readonly Sent[], entry = stored): TurnInput {
  const address = new Uint8Array(32).fill(machine);
  return {
    owner: { address, isAccount: false, tokens: 10_000n, entry, price: 1n },
    batches: batches.map(({ budget, messages }) => ({
      ...{ from: sender, payer: sender, budget, upgrade: null },
      messages: messages.map((orders, at) => ({
        ...plainMessage(madeBy(address, 'owner', ''), 'do', jsonValue(orders)),
        reply: at === 0 ? replyTo(sender, 'call') : null,
      })),
    })),
    timeMs: 1,
    rate: 1n,
  };
}

const run = (executor: Executor, turn: TurnInput, signal = never) =>
  turnOutcome(turn, 'job', { executor, programPath, signal });
const refusingSteps = (executor: Executor): Executor => ({
  ...executor,
  render: () => Promise.reject(new Error('a single step was asked for')),
});
const whole = (turn: TurnInput) => run(refusingSteps(pool()), turn);
const stepwise = (turn: TurnInput) => {
  const { runTurn: _, ...executor } = pool();
  return run(executor, turn);
};
const each = (orders: readonly Order[]): Sent[] =>
  orders.map((order) => ({ budget: 1_000n, messages: [[order]] }));

test('a whole turn gives the same claim and fuel as running it step by step', async () => {
  const usual = fc.constantFrom('get', 'get', 'set', 'fill', 'delete', 'send', 'work');
  const verb = fc.oneof(
    { arbitrary: usual, weight: 12 },
    fc.constantFrom('revoke', 'throw', 'loop'),
  );
  const key = fc.constantFrom('a', 'bb', 'cc', 'long', '\ufeff\n', 'é€😀"', 'inbox/1');
  const batch = fc.record({
    budget: fc.constantFrom(0n, 30n, 60n, 60n, 60n, 1_000n),
    messages: fc.array(fc.array(fc.tuple(verb, key), { maxLength: 4 }), {
      minLength: 1,
      maxLength: 3,
    }),
  });
  const ends = new Set<string>();
  const property = fc.asyncProperty(fc.array(batch, { minLength: 1 }), async (batches) => {
    const outcome = await whole(turnOf(1, batches));
    expect(outcome).toEqual(await stepwise(turnOf(1, batches)));
    if (outcome.kind !== 'done') throw new Error(outcome.class);
    for (const one of turnResultCodec.decode(outcome.inlineValue!))
      ends.add(one.kind === 'failed' ? one.code : one.kind);
  });
  await fc.assert(property, { numRuns: 40, seed: 27 });
  expect([...ends]).toEqual(
    expect.arrayContaining(['applied', 'STEP_REFUSED', 'MESSAGE_BUDGET', 'UPDATE_KEY']),
  );
  const reading = each([['get', 'bb']]);
  expect(await whole(turnOf(1, reading, () => null)), 'the twin').not.toEqual(
    await stepwise(turnOf(1, reading)),
  );
});

test('a turn may use up its fuel, and read more entries than a sandbox holds', async () => {
  const keys = Array.from({ length: 320 }, (_, at) => `${at}`.padStart(6, '0'));
  const messages = [0, 1, 2, 3, 4, 0].map((at) =>
    keys.slice(64 * at, 64 * at + 64).map((key): Order => ['delete', key]),
  );
  const batches = messages.map((orders) => ({ budget: 1_000n, messages: [orders] }));
  const turn = turnOf(2, [
    ...batches,
    ...each([
      ['loop', ''],
      ['get', 'a'],
    ]),
  ]);
  const outcome = await whole(turn);
  expect(outcome).toEqual(await stepwise(turn));
  const outcomes = outcome.kind === 'done' ? turnResultCodec.decode(outcome.inlineValue!) : [];
  expect(outcomes.slice(5)).toMatchObject([{ kind: 'applied' }, { code: 'STEP_OUT_OF_FUEL' }]);
});

test('entries are fetched in one request, and prefetched on the next turn', async () => {
  const orders: Order[] = ['a', 'bb', 'cc'].map((key) => ['set', key]);
  /** Counts the prefetched reads, and the later requests, where reads in one tick are one request. */
  const reads = async (): Promise<{ ahead: number; questions: number }> => {
    const ticks: number[] = [];
    let tick = 0;
    const entry = (key: string) => {
      ticks.push(tick);
      queueMicrotask(() => tick++);
      return stored(key);
    };
    const running = whole(turnOf(3, [{ budget: 1_000n, messages: [orders, orders] }], entry));
    const ahead = ticks.length;
    tick += 1;
    expect(await running).toMatchObject({ kind: 'done' });
    return { ahead, questions: new Set(ticks.slice(ahead)).size };
  };
  expect(await reads()).toEqual({ ahead: 0, questions: 1 });
  expect(await reads()).toEqual({ ahead: 3, questions: 0 });
});

test('falls back to single steps if the sandbox cannot run whole turns', async () => {
  const turn = turnOf(4, each([['get', 'bb']]));
  const runTurn = async () => ({ kind: 'local', class: 'unavailable', reason: '' }) as const;
  expect(await run({ ...pool(), runTurn }, turn)).toEqual(await whole(turn));
});

test('the time guard applies per step, and cancelling ends a turn', async () => {
  const guard = vi.fn(() => 60_000);
  const executor = await createExecutor({ children: 1, readable: [directory], guard });
  try {
    const endless = turnOf(5, each([['loop', '']]));
    expect(await run(executor, turnOf(5, each([['get', 'a']])))).toMatchObject({ kind: 'done' });
    // In total, the 4,096 steps take many times longer than the guard allows for one.
    const messages = Array.from({ length: 64 }, (): Order[] => []);
    const many = Array.from({ length: 64 }, () => ({ budget: 10_000n, messages }));
    // The guard also counts the time of the compiler's threads, so a first run lets them finish.
    expect(await run(executor, turnOf(5, many))).toMatchObject({ kind: 'done' });
    guard.mockReturnValue(200);
    expect(await run(executor, turnOf(5, many))).toMatchObject({ kind: 'done' });
    const stop = new AbortController();
    const cancelled = run(executor, turnOf(6, each([['get', 'a']])), stop.signal);
    stop.abort();
    expect(await cancelled).toMatchObject({ kind: 'local', reason: 'cancelled' });
    // The loop can use up its fuel between two ticks of the processor's clock, so it gets no time at all.
    guard.mockReturnValue(0);
    expect(await run(executor, endless)).toMatchObject({ kind: 'local', class: 'timeout' });
  } finally {
    await executor.close();
  }
});

test.each([
  ['[0,"a"]\n', false],
  ['["a"]\n', true],
  ['a\n', true],
  ['[0,""]\n', true],
  [`[0,"${'k'.repeat(81)}"]\n`, true],
  [`${JSON.stringify([0, ...Array(65).fill('a')])}\n`, true],
  ['['.repeat(100_000), true],
])(
  'sandbox request %# is answered only if it names a limited number of valid keys',
  async (text, isRefused) => {
    const [questions, replies, refused] = [new PassThrough(), new PassThrough(), vi.fn()];
    serveQuestions(questions, replies, () => entryAnswerer((_, key) => stored(key)), refused);
    questions.write(text);
    await immediate();
    expect([refused.mock.calls.length > 0, replies.read() === null]).toEqual([
      isRefused,
      isRefused,
    ]);
  },
);

test("a turn's result is accepted only within its size and fuel limits", () => {
  const task = { kind: 'machine', fuel: 10n } as Task;
  const believed = (bytes: number, fuel: bigint): boolean =>
    answers(task, { kind: 'value', value: new Uint8Array(bytes), fuel, wallMs: 0 });
  expect(believed(ledgerValueBytesMax, 10n)).toBe(true);
  expect([believed(ledgerValueBytesMax + 1, 10n), believed(1, 11n)]).toEqual([false, false]);
});
