// Goal: a lane uses all cores of its executor, yields each outcome once and in order, and buffers few
// outcomes.
// Method: in-process executors that finish their tasks late, out of order, or only in part.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { immediate, wait } from '../../../../../node/base/async.ts';
import type { Executor, SubtaskOutcome, SubtaskRun } from '../../../../../node/base/interfaces.ts';
import {
  outcomeBytesMax,
  runSubtasks,
} from '../../../../../node/validator/runtime/lanes/subtask-runner.ts';

const never = new AbortController().signal;
const none = new Uint8Array(0);

const prepare = async (at: number) => ({ items: [], plan: [at] }) as unknown as SubtaskRun;
const outcomeOf = ({ plan }: SubtaskRun, value = none) =>
  ({
    kind: 'done',
    value,
    hashes: none,
    folds: null,
    mapFuel: BigInt(plan[0]!),
    slowestItemMs: 0,
  }) as SubtaskOutcome;

/** Runs the subtasks, and returns the indices of their outcomes in the order yielded. */
async function places(
  executor: Partial<Executor>,
  count: number,
  first = 0,
  aloneMs = 0,
  prepareOne = prepare,
) {
  const found: number[] = [];
  const lane = { first, count, prepare: prepareOne, aloneMs };
  for await (const { at, outcome } of runSubtasks(executor as Executor, lane, never)) {
    expect(outcome.kind === 'done' && outcome.mapFuel).toBe(BigInt(at));
    found.push(at);
  }
  return found;
}

async function mostAtOnce(width: number | null, aloneMs = 0): Promise<number> {
  let [under, most] = [0, 0];
  const runSubtask: Executor['runSubtask'] = async (run) => {
    most = Math.max(most, ++under);
    await wait(2);
    under -= 1;
    return outcomeOf(run);
  };
  const executor = width === null ? { runSubtask } : { runSubtask, width: () => width };
  expect(await places(executor, 40, 0, aloneMs)).toHaveLength(40);
  return most;
}

test('twice as many subtasks are in flight as the executor has cores', async () => {
  expect(await mostAtOnce(4)).toBe(8);
  expect(await mostAtOnce(null)).toBe(1);
  expect(await mostAtOnce(4, 600_000), 'a short lane keeps to one').toBe(1);
});

test('cores that join later are used', async () => {
  let [under, most] = [0, 0];
  const runSubtask: Executor['runSubtask'] = async (run) => {
    most = Math.max(most, ++under);
    await wait(5);
    under -= 1;
    return outcomeOf(run);
  };
  await places({ runSubtask, width: () => (most < 2 ? 1 : 8) }, 80);
  expect(most).toBe(16);
});

test('each core of a large fleet gets a subtask before the first has ended', async () => {
  const all = Promise.withResolvers<void>();
  let begun = 0;
  const runSubtask: Executor['runSubtask'] = async (run) => {
    if (++begun === 200) all.resolve();
    await all.promise;
    return outcomeOf(run);
  };
  expect(await places({ runSubtask, width: () => 200 }, 300)).toHaveLength(300);
});

test('buffered large values stay within a limit, and dropped ones are recomputed', async () => {
  const large = { length: outcomeBytesMax / 16 } as Uint8Array<ArrayBuffer>;
  const others = Promise.withResolvers<void>();
  const runs = new Map<number, number>();
  const runSubtask: Executor['runSubtask'] = async (run) => {
    runs.set(run.at!, (runs.get(run.at!) ?? 0) + 1);
    if (runs.size === 40) setTimeout(others.resolve, 20);
    while (runs.size < 40) await immediate();
    if (run.at === 0) await others.promise;
    return outcomeOf(run, large);
  };
  expect(await places({ runSubtask, width: () => 64 }, 40)).toHaveLength(40);
  // The first subtask and the 17 that were buffered behind it ran once. None of the others was dropped
  // twice.
  const counts = [...runs.values()].sort();
  expect(counts).toEqual([...Array(18).fill(1), ...Array(22).fill(2)]);
});

test('a slow subtask limits how far the others run ahead if their items are pinned', async () => {
  const furthestBeside = async (item: object): Promise<number> => {
    let [furthest, seen] = [0, 0];
    const runSubtask: Executor['runSubtask'] = async (run) => {
      furthest = Math.max(furthest, run.at!);
      if (run.at === 0) {
        await wait(30);
        seen = furthest;
      }
      return outcomeOf(run);
    };
    const withItem = async (at: number) =>
      ({ ...(await prepare(at)), items: [item] }) as SubtaskRun;
    await places({ runSubtask, width: () => 2 }, 200, 0, 0, withItem);
    return seen;
  };
  expect(await furthestBeside({ kind: 'file' })).toBe(9);
  expect(await furthestBeside({ kind: 'stored' })).toBe(199);
});

test('only quick subtasks are run together', async () => {
  const largestGroup = async (slowestItemMs: number): Promise<number> => {
    let most = 0;
    const runSubtasks: Executor['runSubtasks'] = async (runs) => {
      most = Math.max(most, runs.length);
      return runs.map((run) => ({ ...outcomeOf(run), slowestItemMs }));
    };
    const withItem = async (at: number) => ({ ...(await prepare(at)), items: new Array(1) });
    await places({ runSubtasks }, 300, 0, 0, withItem);
    return most;
  };
  expect(await largestGroup(0)).toBe(64);
  expect(await largestGroup(300)).toBe(1);
});

test('each outcome is yielded once and in order, however the executor finishes them', async () => {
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

test('the items of small subtasks are fetched concurrently', async () => {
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
