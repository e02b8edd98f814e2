// Goal: a lane uses all cores of its executor, yields each outcome once and in order, and holds few.
// Method: executors in this process that end their tasks late, out of order, or only in part.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { immediate, wait } from '../../../node/async.ts';
import type { Executor, SubtaskOutcome, SubtaskRun } from '../../../node/ports.ts';
import { outcomeBytesMax, runSubtasks } from '../../../node/runtime/subtask-runner.ts';

const never = new AbortController().signal;
const none = new Uint8Array(0);

const prepare = async (at: number) => ({ items: [], plan: [at] }) as unknown as SubtaskRun;
const outcomeOf = ({ plan }: SubtaskRun, value = none) =>
  ({ kind: 'done', value, hashes: none, folds: null, mapFuel: BigInt(plan[0]!) }) as SubtaskOutcome;

/** The places of the outcomes that come. */
async function places(executor: Partial<Executor>, count: number, first = 0, aloneMs = 0) {
  const found: number[] = [];
  const lane = { first, count, prepare, aloneMs };
  for await (const { at, plan, outcome } of runSubtasks(executor as Executor, lane, never)) {
    expect([plan[0], outcome.kind === 'done' && outcome.mapFuel]).toEqual([at, BigInt(at)]);
    found.push(at);
  }
  return found;
}

async function mostAtOnce(width: number | null, value = none, aloneMs = 0): Promise<number> {
  let [under, most] = [0, 0];
  const runSubtask: Executor['runSubtask'] = async (run) => {
    most = Math.max(most, ++under);
    await wait(2);
    under -= 1;
    return outcomeOf(run, value);
  };
  const executor = width === null ? { runSubtask } : { runSubtask, width: () => width };
  expect(await places(executor, 40, 0, aloneMs)).toHaveLength(40);
  return most;
}

test('twice as many subtasks are under way as the executor has cores', async () => {
  expect(await mostAtOnce(4)).toBe(8);
  expect(await mostAtOnce(null)).toBe(1);
  expect(await mostAtOnce(4, none, 600_000), 'a short lane keeps to one').toBe(1);
});

test('fewer are under way where their values are large', async () => {
  expect(await mostAtOnce(64)).toBeGreaterThan(16);
  const large = { length: outcomeBytesMax / 16 } as Uint8Array<ArrayBuffer>;
  expect(await mostAtOnce(64, large)).toBeLessThanOrEqual(17);
});

test('a slow subtask keeps the others near', async () => {
  let furthest = 0;
  let seen = 0;
  const runSubtask: Executor['runSubtask'] = async (run) => {
    furthest = Math.max(furthest, run.plan[0]!);
    if (run.plan[0] === 0) {
      await wait(30);
      seen = furthest;
    }
    return outcomeOf(run);
  };
  await places({ runSubtask, width: () => 2 }, 200);
  expect(seen).toBeGreaterThan(0);
  expect(seen).toBeLessThan(10);
});

test('each subtask comes once and in order, however the executor ends them', async () => {
  const turns = fc.array(fc.nat(9), { minLength: 1, maxLength: 20 });
  const law = fc.asyncProperty(turns, fc.nat(150), fc.nat(5), async (turns, count, first) => {
    let calls = 0;
    const executor: Partial<Executor> = {
      width: () => 3,
      runSubtasks: async (runs) => {
        const turn = turns[calls++ % turns.length]!;
        if (calls === 1) await wait(2);
        for (let left = turn; left > 0; left--) await immediate();
        return runs.slice(0, turn % 3 === 0 ? 1 + turn : runs.length).map((run) => outcomeOf(run));
      },
    };
    const expected = Array.from({ length: count }, (_, at) => first + at);
    expect(await places(executor, first + count, first)).toEqual(expected);
  });
  await fc.assert(law, { seed: 25, numRuns: 30 });
});

test('the items of small subtasks are brought side by side', async () => {
  const mostPrepared = async (items: number): Promise<number> => {
    let [under, most] = [0, 0];
    const slowly = async (at: number): Promise<SubtaskRun> => {
      most = Math.max(most, ++under);
      await wait(at % 3);
      under -= 1;
      return { ...(await prepare(at)), items: new Array(items) };
    };
    const executor: Partial<Executor> = { runSubtask: async (run) => outcomeOf(run) };
    const lane = { first: 0, count: 12, prepare: slowly };
    let next = 0;
    for await (const { at } of runSubtasks(executor as Executor, lane, never))
      expect(at).toBe(next++);
    expect(next).toBe(12);
    return most;
  };
  expect(await mostPrepared(1)).toBe(4);
  expect(await mostPrepared(100)).toBe(1);
});

test('a subtask that cannot be prepared ends the lane', async () => {
  const executor: Partial<Executor> = { runSubtask: async (run) => outcomeOf(run), width: () => 2 };
  const failing = (at: number) => (at === 5 ? Promise.reject(new Error('gone')) : prepare(at));
  const ran = runSubtasks(executor as Executor, { first: 0, count: 9, prepare: failing }, never);
  const found: number[] = [];
  const all = async () => {
    for await (const { at } of ran) found.push(at);
  };
  await expect(all()).rejects.toThrow('gone');
  expect(found).not.toContain(5);
});
