// Goal: a large or hostile job never starves a small one of a child process, and harms only itself.
// Method: real children, endless and long programs, and short time slices, which are counted and never
// timed. One child runs at a time, so first-come, first-served scheduling would hang the test.
import { subscribe } from 'node:diagnostics_channel';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, describe, expect, test } from 'vitest';
import { wait } from '../../../../node/base/async.ts';
import {
  type ChildPool,
  createExecutor,
  type ExecutorOptions,
  type SliceEvent,
} from '../../../../node/sandbox/executor/pool.ts';
import { fuelCallMax } from '../../../../protocol/params.ts';
import { op, program } from '../../../fixtures/programs/assemble.ts';
import { leftPlan } from '../../../fixtures/programs/plan.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-turns-'));
const never = new AbortController().signal;
const pools: ChildPool[] = [];
let fileCount = 0;
let events: SliceEvent[] = [];

afterEach(async () => {
  await Promise.all(pools.splice(0).map((pool) => pool.close()));
});
afterAll(() => rmSync(directory, { recursive: true }));

function file(bytes: Uint8Array): string {
  const path = join(directory, `file-${fileCount++}`);
  writeFileSync(path, bytes);
  return path;
}

const item = file(new TextEncoder().encode('item'));
const endless = file(program({ anw_map: [...op.loopForever, ...op.unreachable] }));
const plain = file(program());

async function pool(options: Partial<ExecutorOptions> = {}): Promise<ChildPool> {
  events = [];
  const opened = await createExecutor({
    ...{ children: 1, readable: [directory], sliceMs: 30 },
    watch: (event) => events.push(event),
    ...options,
  });
  pools.push(opened);
  return opened;
}

type Requests = {
  turn: string;
  signal?: AbortSignal;
  items?: number;
  fuel?: { item: bigint; combine: bigint };
};

/** The maximum fuel, so that no endless program runs out during a test. */
const plenty = { item: fuelCallMax, combine: fuelCallMax };

function run(executor: ChildPool, programPath: string, requests: Requests) {
  const { turn, signal = never, items = 1, fuel = plenty } = requests;
  const source = { kind: 'file', path: item } as const;
  const run = {
    ...{ programPath, parameters: new Uint8Array(0), plan: leftPlan(items), fuel, turn },
    items: Array.from({ length: items }, () => source),
  };
  return executor.runSubtask(run, signal);
}

const done = { kind: 'done' };
const cancelled = { kind: 'local', class: 'killed', reason: 'cancelled' };
const count = (kind: SliceEvent['kind'], turn: string): number =>
  events.filter((event) => event.kind === kind && event.turn === turn).length;
const until = async (holds: () => boolean): Promise<void> => {
  while (!holds()) await wait(5);
};

describe('time slicing', () => {
  test('a short task finishes despite a thousand endless tasks of another job', async () => {
    // Long enough for a child to load a program that it has not seen before.
    const executor = await pool({ sliceMs: 200 });
    const stop = new AbortController();
    const hostile = Array.from({ length: 1_000 }, () =>
      run(executor, endless, { turn: 'hostile', signal: stop.signal }),
    );
    for (let round = 0; round < 2; round++) {
      const before = count('begun', 'hostile') + count('resumed', 'hostile');
      expect(await run(executor, plain, { turn: `short ${round}`, items: 3 })).toMatchObject(done);
      const slices = count('begun', 'hostile') + count('resumed', 'hostile') - before;
      expect(slices).toBeLessThanOrEqual(2);
    }
    expect(count('begun', 'hostile'), 'one at a time').toBe(1);
    stop.abort();
    for (const outcome of await Promise.all(hostile)) expect(outcome).toEqual(cancelled);
    expect(await run(executor, plain, { turn: 'after' })).toMatchObject(done);
  });

  test('two long jobs alternate mid-task, and both resume where they were halted', async () => {
    const executor = await pool({ sliceMs: 10 });
    const outcomes = [
      run(executor, plain, { turn: 'a', items: 30_000 }),
      run(executor, plain, { turn: 'b', items: 30_000 }),
    ];
    const [a, b] = await Promise.all(outcomes);
    expect(a).toMatchObject(done);
    expect(b).toEqual({ ...a, slowestItemMs: expect.any(Number) });
    expect(count('halted', 'a')).toBeGreaterThan(0);
    expect(count('resumed', 'a')).toBe(count('halted', 'a'));
  });

  test('a job without competition is never halted', async () => {
    const executor = await pool({ sliceMs: 1 });
    expect(await run(executor, plain, { turn: 'a', items: 1_000 })).toMatchObject(done);
    const tasks = [1, 2, 3].map(() => run(executor, plain, { turn: 'a', items: 50 }));
    for (const outcome of await Promise.all(tasks)) expect(outcome).toMatchObject(done);
    expect(count('halted', 'a')).toBe(0);
    expect(executor.pids()).toHaveLength(1);
  });

  test("time spent halted does not count toward a task's timeout", async () => {
    const executor = await pool({ sliceMs: 1_000_000, guard: () => 150 });
    const guarded = run(executor, endless, { turn: 'guarded' });
    expect(await guarded).toMatchObject({ class: 'timeout' });
    // The rivals have a different fuel limit, for which the guard gives a long timeout.
    const guard = (most: bigint) => (most === fuelCallMax ? 60_000 : 150);
    const shared = await pool({ sliceMs: 15, guard });
    const stop = new AbortController();
    const rivals = ['x', 'y', 'z'].map((turn) =>
      run(shared, endless, { turn, signal: stop.signal }),
    );
    const less = { item: fuelCallMax - 1n, combine: 1n };
    const timed = run(shared, endless, { turn: 'timed', fuel: less });
    expect(await timed, 'it ends, although no slice is as long').toMatchObject({
      class: 'timeout',
    });
    expect(count('resumed', 'timed'), 'after its own time, in slices').toBeGreaterThan(3);
    stop.abort();
    for (const outcome of await Promise.all(rivals)) expect(outcome).toEqual(cancelled);
  });

  // Only Linux reports how long a process has run.
  test.skipIf(process.platform !== 'linux')(
    "time spent suspended does not count toward a task's timeout, but running time does",
    async () => {
      const executor = await pool({ guard: () => 150 });
      const [pid] = executor.pids();
      process.kill(pid!, 'SIGSTOP');
      const asleep = run(executor, plain, { turn: 'asleep', items: 3 });
      await wait(500);
      process.kill(pid!, 'SIGCONT');
      expect(await asleep).toMatchObject(done);
      expect(await run(executor, endless, { turn: 'busy' })).toMatchObject({ class: 'timeout' });
    },
  );
});

describe('a new process is started', () => {
  let starts = 0;
  subscribe('child_process', () => starts++);
  async function counted(options: Partial<ExecutorOptions>): Promise<ChildPool> {
    const executor = await pool(options);
    starts = 0;
    return executor;
  }
  const shortJobs = async (executor: ChildPool, name: string): Promise<void> => {
    const jobs = Array.from({ length: 50 }, (_, at) => run(executor, plain, { turn: name + at }));
    for (const outcome of await Promise.all(jobs)) expect(outcome).toMatchObject(done);
  };

  test('for each core, but not for jobs that are only waiting', async () => {
    const executor = await counted({ children: 2, sliceMs: 1_000_000 });
    for (const round of ['a', 'b', 'c']) await shortJobs(executor, round);
    expect(starts).toBe(1);
  });

  test('once for all short jobs that are queued behind alternating long ones', async () => {
    const executor = await counted({ sliceMs: 500 });
    const stop = new AbortController();
    const long = ['x', 'y'].map((turn) => run(executor, endless, { turn, signal: stop.signal }));
    await until(() => count('halted', 'x') > 0);
    for (const round of ['a', 'b']) await shortJobs(executor, round);
    // One for the second long job; a busy machine may stretch the first short task beyond a slice.
    expect([2, 3]).toContain(starts);
    expect(count('ended', 'x') + count('ended', 'y')).toBe(0);
    stop.abort();
    for (const outcome of await Promise.all(long)) expect(outcome).toEqual(cancelled);
  });

  test.each([
    ['not for a cancelled task that ends soon', plain, 60_000, 0],
    ['for one that does not', endless, 10, 1],
  ])('%s', async (_, path, graceMs, expected) => {
    const executor = await counted({ sliceMs: 1_000_000, graceMs });
    const stop = new AbortController();
    const task = run(executor, path, { turn: 'a', signal: stop.signal });
    expect(count('begun', 'a')).toBe(1);
    stop.abort();
    expect(await task).toEqual(cancelled);
    expect(await run(executor, plain, { turn: 'b' })).toMatchObject(done);
    expect(starts).toBe(expected);
  });
});

describe('a halted task', () => {
  /** Starts two endless tasks, and waits until the first one has been halted for the second. */
  async function scene(options: Partial<ExecutorOptions> = {}) {
    const executor = await pool({ sliceMs: 30, ...options });
    const stops = { a: new AbortController(), b: new AbortController() };
    const a = run(executor, endless, { turn: 'a', signal: stops.a.signal });
    const [pid] = executor.pids();
    const b = run(executor, endless, { turn: 'b', signal: stops.b.signal });
    await until(() => count('halted', 'a') > 0);
    return { executor, stops, a, b, pid: pid! };
  }

  test('can be cancelled, as can the task that runs in its place', async () => {
    const { executor, stops, a, b } = await scene();
    stops.a.abort();
    expect(await a).toEqual(cancelled);
    expect(await run(executor, plain, { turn: 'c' })).toMatchObject(done);
    stops.b.abort();
    expect(await b).toEqual(cancelled);
    expect(await run(executor, plain, { turn: 'c' })).toMatchObject(done);
  });

  test('fails without affecting other jobs if its child is killed', async () => {
    const { executor, stops, a, b, pid } = await scene();
    process.kill(pid, 'SIGKILL');
    expect(await a).toMatchObject({ class: 'killed', reason: expect.stringContaining('SIGKILL') });
    const before = count('begun', 'b');
    expect(await run(executor, plain, { turn: 'c' })).toMatchObject(done);
    expect(count('ended', 'b'), 'the other job goes on').toBe(0);
    expect(count('begun', 'b')).toBe(before);
    stops.b.abort();
    expect(await b).toEqual(cancelled);
  });

  test('is killed if halted tasks use too much memory', async () => {
    const { executor, stops, a, b } = await scene({ haltedBytesMax: 1 });
    expect(await a).toMatchObject({ class: 'host-oom', reason: expect.stringContaining('halted') });
    expect(count('ended', 'b')).toBe(0);
    stops.b.abort();
    expect(await b).toEqual(cancelled);
    expect(await run(executor, plain, { turn: 'c' })).toMatchObject(done);
  });

  test('counts toward a limit, beyond which further jobs wait', async () => {
    const executor = await pool({ haltedCountMax: 2, sliceMs: 10 });
    const stop = new AbortController();
    const turns = ['a', 'b', 'c', 'd', 'e'];
    const all = turns.map((turn) => run(executor, endless, { turn, signal: stop.signal }));
    await until(() => ['a', 'b', 'c'].every((turn) => count('resumed', turn) > 1));
    expect(executor.pids()).toHaveLength(3);
    expect(count('begun', 'd') + count('begun', 'e')).toBe(0);
    const gone = new AbortController();
    const waits = run(executor, plain, { turn: 'f', signal: gone.signal });
    gone.abort();
    expect(await waits).toEqual(cancelled);
    stop.abort();
    for (const outcome of await Promise.all(all)) expect(outcome).toEqual(cancelled);
    expect(await run(executor, plain, { turn: 'g' })).toMatchObject(done);
  });

  test('is killed with the pool', async () => {
    const { executor, a, b } = await scene();
    await executor.close();
    expect(await a).toMatchObject({ kind: 'local', class: 'killed' });
    expect(await b).toMatchObject({ kind: 'local', class: 'killed' });
    expect(executor.pids()).toEqual([]);
  });
});
