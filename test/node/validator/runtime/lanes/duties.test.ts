// Goal: however many lanes a seat is drawn for, only a bounded number run at once, and every job gets
// its turn.
// Method: lanes whose program never arrives, so that each runs until the test releases it. The tests
// count events instead of measuring time.
import { describe, expect, test } from 'vitest';
import { immediate, runInSlices } from '../../../../../node/base/async.ts';
import {
  type DutiesDeps,
  startDuties,
} from '../../../../../node/validator/runtime/lanes/duties.ts';
import type { LaneDeps } from '../../../../../node/validator/runtime/lanes/execute.ts';
import { hash } from '../../../../../protocol/crypto/hash.ts';
import type { Duty } from '../../../../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../../../../protocol/replica/input.ts';

const job = (name: string): Uint8Array => hash('dev', name);

/** A lane of a job, with only the fields that the duties and a lane's first step use. */
function dutyOf(name: string, lane: number): Duty {
  const signed = { job: { program: job('program') } };
  return { key: `${name}/${lane}`, job: job(name), lane, signed, fetchTimeoutMs: 60_000 } as never;
}

type Hold = { readonly key: string; readonly letGo: () => void };

/** Duties whose lanes wait for their program until the test releases them, and then abstain. */
function scene(limits: Partial<DutiesDeps>) {
  const began: string[] = [];
  const holds = new Map<string, Hold>();
  const outcomes: [string, LaneOutcome][] = [];
  const failures: unknown[] = [];
  const duties = startDuties({
    lane: ({ key }) => {
      began.push(key);
      const fetch = (_cid: Uint8Array, _max: number, signal: AbortSignal): Promise<void> =>
        new Promise((_, reject) => {
          holds.set(key, { key, letGo: () => reject(new Error('nobody has it')) });
          signal.addEventListener('abort', () => reject(signal.reason), { once: true });
        });
      const blobs: Partial<LaneDeps['blobs']> = { pin: () => undefined, release: () => undefined };
      const lane: Partial<LaneDeps> = { fetch, blobs: blobs as LaneDeps['blobs'] };
      return lane as LaneDeps;
    },
    finished: (key, outcome) => outcomes.push([key, outcome]),
    failed: (reason) => failures.push(reason),
    ...limits,
  });
  const letGo = async (key: string): Promise<void> => {
    const before = outcomes.length;
    holds.get(key)!.letGo();
    while (outcomes.length === before) await immediate();
    await immediate();
  };
  return { duties, began, letGo, outcomes, failures };
}

const unavailable: LaneOutcome = { kind: 'local', class: 'unavailable' };

describe('the lanes of a node', () => {
  test("run a few at a time, with jobs taking turns and each job's lanes in order", async () => {
    const { duties, began, letGo, outcomes } = scene({ countMax: 2 });
    for (let lane = 0; lane < 50; lane++) duties.execute(dutyOf('large', lane));
    duties.execute(dutyOf('small', 0));
    duties.execute(dutyOf('other', 0));
    expect(began).toEqual(['large/0', 'large/1']);
    expect(duties.waiting()).toHaveLength(50);
    await letGo('large/0');
    await letGo('large/1');
    await letGo('large/2');
    // The large job was queued before the others arrived. After its turn, each of them gets one.
    expect(began).toEqual(['large/0', 'large/1', 'large/2', 'small/0', 'other/0']);
    expect(outcomes).toContainEqual(['large/1', unavailable]);
    await duties.stop();
    expect(duties.waiting()).toEqual([]);
  });

  test('leave half of their places to other work than scans', async () => {
    const { duties, began, letGo } = scene({ countMax: 4 });
    for (const name of 'abcd') duties.execute({ ...dutyOf(name, 0), isScan: true });
    for (const name of 'xy') duties.execute(dutyOf(name, 0));
    expect(began).toEqual(['a/0', 'b/0', 'x/0', 'y/0']);
    await letGo('x/0');
    expect(began).toHaveLength(4);
    duties.forget('c/0');
    await letGo('a/0');
    expect([began.slice(4), duties.waiting()]).toEqual([['d/0'], []]);
    await duties.stop();
  });

  test('report why they are waiting', async () => {
    const { duties } = scene({ countMax: 1 });
    for (let lane = 0; lane < 3; lane++) duties.execute(dutyOf('a', lane));
    expect(duties.waiting()[1]).toEqual({
      key: 'a/2',
      job: expect.stringMatching(/^[0-9a-f]{64}$/),
      lane: 2,
      reason: 'waits for one of 1 places: 1 lanes run, 1 came before it; jobs take turns',
    });
    await duties.stop();
  });

  test('are dropped without an outcome if they are forgotten while waiting', async () => {
    const { duties, began, letGo, outcomes } = scene({ countMax: 1 });
    for (let lane = 0; lane < 3; lane++) duties.execute(dutyOf('a', lane));
    duties.forget('a/1');
    expect(duties.waiting().map(({ key }) => key)).toEqual(['a/2']);
    await letGo('a/0');
    expect(began).toEqual(['a/0', 'a/2']);
    duties.forget('a/2');
    duties.execute(dutyOf('a', 3));
    while (began.length < 3) await immediate();
    expect(outcomes).toEqual([['a/0', unavailable]]);
    await duties.stop();
    expect(outcomes).toHaveLength(1);
  });

  test('report LANES_FULL when too many are waiting, but still run in turn', async () => {
    const { duties, began, outcomes, failures } = scene({ countMax: 1, waitingCountMax: 2 });
    for (let lane = 0; lane < 5; lane++) duties.execute(dutyOf('a', lane));
    expect(outcomes, 'a seat that is late says nothing').toEqual([]);
    expect(failures).toMatchObject([{ detail: { code: 'LANES_FULL' } }, { detail: { lane: 4 } }]);
    duties.execute(dutyOf('a', 1));
    expect(duties.waiting(), 'one that waits already does not count twice').toHaveLength(4);
    for (let lane = 0; lane < 4; lane++) duties.forget(`a/${lane}`);
    for (let turn = 0; turn < 10; turn++) await immediate();
    expect(began).toEqual(['a/0', 'a/4']);
    await duties.stop();
    duties.execute(dutyOf('late', 0));
    expect(duties.waiting()).toEqual([]);
  });
});

describe('runInSlices', () => {
  function* work(stretches: number): Generator<void, string> {
    for (let at = 0; at < stretches; at++) {
      const untilMs = performance.now() + 4;
      while (performance.now() < untilMs);
      yield;
    }
    return 'done';
  }

  test.each(['at once', 'in turn'])('short tasks that run %s share their slices', async (how) => {
    let started = 0;
    let startedMax = 0;
    const beat = (): void => {
      started = 0;
      timer = setImmediate(beat);
    };
    let timer = setImmediate(beat);
    function* task(): Generator<void, void> {
      startedMax = Math.max(startedMax, ++started);
      yield* work(1);
    }
    const tasks = Array.from({ length: 24 }, task);
    if (how === 'at once') await Promise.all(tasks.map((one) => runInSlices(one)));
    else for (const one of tasks) await runInSlices(one);
    clearImmediate(timer);
    // A slower computer only fits fewer tasks into a slice.
    expect(startedMax).toBeLessThan(12);
  });

  test('yields to other tasks, and stops when aborted', async () => {
    let others = 0;
    const beat = (): void => {
      others += 1;
      timer = setImmediate(beat);
    };
    let timer = setImmediate(beat);
    expect(await runInSlices(work(12))).toBe('done');
    expect(others).toBeGreaterThan(3);
    const stop = new AbortController();
    const broken = runInSlices(work(1_000), stop.signal);
    stop.abort(new Error('enough'));
    await expect(broken).rejects.toThrow('enough');
    clearImmediate(timer);
  });
});
