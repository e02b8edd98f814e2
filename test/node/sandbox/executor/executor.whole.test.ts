// Goal: whatever a program does, its seat gets an outcome and the next program can run.
// Method: real child processes and hostile programs assembled byte by byte, followed by a harmless
// subtask.
import { type ChildProcess, spawn } from 'node:child_process';
import { on, once } from 'node:events';
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test, vi } from 'vitest';
import { wait } from '../../../../node/base/async.ts';
import type { SubtaskOutcome } from '../../../../node/base/interfaces.ts';
import { createExecutor, defaultHaltedBytesMax } from '../../../../node/sandbox/executor/pool.ts';
import {
  type ChildCommand,
  childCommand,
  childFolders,
  childPath,
  isWrappedBy,
  probeHardening,
} from '../../../../node/sandbox/executor/sandbox.ts';
import { placeStates } from '../../../../protocol/execution/evaluate.ts';
import { fuelCallMax, fuelFoldMax } from '../../../../protocol/params.ts';
import { i32, i64, op, program } from '../../../fixtures/programs/assemble.ts';
import { leftPlan } from '../../../fixtures/programs/plan.ts';
import {
  bytes,
  hashed,
  never,
  openSandbox,
  parameters,
  plenty,
} from '../../../support/execution/sandbox.ts';

const { directory, pool: executor, file, run, expectHealthy } = openSandbox();

/** Fuel limits for a fold. */
const ample = { combine: plenty, fold: plenty };

/** A program that fails on items that start with `t` (trap) or `b` (bad value). */
const picky = program({
  anw_map: [
    ...op.ifItemStartsWith(0x74, op.unreachable),
    ...op.ifItemStartsWith(0x62, [...op.i64(-1n), ...op.return]),
    ...op.pack(2, 3),
  ],
});

describe('subtasks', () => {
  const kinds = (outcome: SubtaskOutcome): string[] => {
    if (outcome.kind !== 'done') throw new Error(outcome.reason);
    return [...outcome.states].map((state) => placeStates[state]!);
  };

  test('all items below the lowest failing one are mapped, in any order', async () => {
    const items = ['a', 'x', 'bad', 'trap', 'y', 'trap'];
    const forth = await run(picky, items);
    expect(forth).toMatchObject({ folds: null, value: null, combineFailed: false });
    expect(kinds(forth)).toEqual(['ok', 'ok', 'bad-value', 'skipped', 'skipped', 'skipped']);
    const back = await run(picky, items, { plan: [5, 4, -1, 3, -1, 2, -1, 1, -1, 0, -1] });
    expect(kinds(back)).toEqual(['ok', 'ok', 'bad-value', 'trap', 'ok', 'trap']);
  });

  test('a failing combine is reported if no item fails', async () => {
    const stubborn = program({ anw_combine: op.unreachable });
    expect(await run(stubborn, ['a', 'b', 'c'])).toMatchObject({
      hashes: hashed('a', 'b', 'c'),
      folds: null,
      value: null,
      combineFailed: true,
    });
    expect(await run(stubborn, ['a', '', ''])).toMatchObject({ value: bytes('a') });
  });

  test('generated items come from a separate instance', async () => {
    // anw_item writes nothing. It returns the first `index` bytes of its parameters.
    const item = [0x20, 0, 0xad, 0x42, 32, 0x86, 0x20, 2, 0x84];
    const generator = program({}, [
      { name: 'anw_item', params: [i32, i32, i64], results: [i64], body: item },
      { name: 'anw_count', params: [i32, i32], results: [i64], body: op.i64(3n) },
    ]);
    const programPath = file(generator);
    const items = [2, 1, 0].map((index) => ({ kind: 'generated', index }) as const);
    const outcome = await executor().runSubtask(
      {
        programPath,
        parameters,
        items,
        plan: leftPlan(3),
        fuel: { item: plenty, combine: plenty },
      },
      never,
    );
    expect(outcome).toMatchObject({ hashes: hashed('{}', '{', ''), value: bytes('{}') });
    expect(await executor().count(programPath, parameters, never)).toMatchObject({
      kind: 'ok',
      value: Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 3),
    });
    expect(await executor().count(file(program()), parameters, never)).toMatchObject({
      kind: 'failed',
      class: 'bad-value',
    });
  });
});

test('items may be ranges of one file, in any order, mixed with whole-file items', async () => {
  const path = file(bytes('onetwothree'));
  const part = (start: number, length: number) =>
    ({ kind: 'file', path, part: { start, bytes: length } }) as const;
  const items = [part(6, 5), part(0, 3), { kind: 'file', path } as const, part(3, 3), part(11, 0)];
  const fuel = { item: plenty, combine: plenty };
  const run = (those: typeof items) =>
    executor().runSubtask(
      {
        programPath: file(program()),
        parameters,
        items: those,
        plan: leftPlan(those.length),
        fuel,
      },
      never,
    );
  expect(await run(items)).toMatchObject({
    hashes: hashed('three', 'one', 'onetwothree', 'two', ''),
  });
  expect(await run([part(9, 3)])).toMatchObject({ kind: 'local', class: 'killed' });
});

describe('single calls', () => {
  test('a fold skips empty values, and the default render returns the value unchanged', async () => {
    const values = ['', 'left', '', 'right'].map(bytes);
    const folded = await executor().fold(file(program()), values, ample, never);
    expect(folded).toMatchObject({ kind: 'ok', value: bytes('left') });
    const nothing = await executor().fold(file(program()), [], ample, never);
    expect(nothing).toMatchObject({ kind: 'ok', value: bytes('') });
    const rendered = await executor().render(
      file(program()),
      parameters,
      values[1]!,
      plenty,
      never,
    );
    expect(rendered).toMatchObject({
      kind: 'ok',
      value: bytes('left'),
      wallMs: expect.any(Number),
    });
  });

  test('a resumed fold uses the same total fuel as an uninterrupted one', async () => {
    const path = file(program());
    const values = ['a', 'b', 'c', 'd'].map(bytes);
    const all = await executor().fold(path, values, ample, never);
    const first = await executor().fold(path, values.slice(0, 2), ample, never);
    if (all.kind !== 'ok' || first.kind !== 'ok') throw new Error('it did not fold');
    const rest = [first.value, ...values.slice(2)];
    const then = (fold: bigint) => executor().fold(path, rest, { ...ample, fold }, never);
    expect(await then(all.fuel - first.fuel)).toMatchObject({
      ...{ kind: 'ok', value: all.value, fuel: all.fuel - first.fuel },
    });
    expect(await then(all.fuel - first.fuel - 1n)).toMatchObject({ class: 'out-of-fuel' });
  });

  test('a program can sample a value from a seed, and check a value', async () => {
    const value = [...op.get(0), 0xad, ...op.i64(32n), 0x86, ...op.i64(4n), 0x84];
    const params = [i32, i32, i32, i32, i32, i32, i32];
    const path = file(
      program({}, [
        { name: 'anw_sample', params: [i32], results: [i64], body: value },
        { name: 'anw_check', params, results: [i32], body: [0x20, 3, 0x20, 5, 0x46] },
      ]),
    );
    const seed = Uint8Array.from({ length: 32 }, (_, at) => at);
    expect(await executor().sample(path, seed, never)).toMatchObject({
      ...{ kind: 'ok', value: Uint8Array.of(0, 1, 2, 3) },
    });
    const item = { kind: 'file', path: file(bytes('four')) } as const;
    const asked = (value: string) =>
      executor().check(path, { parameters, item, value: bytes(value), seed }, never);
    expect(await asked('true')).toMatchObject({ kind: 'ok', value: Uint8Array.of(1) });
    expect(await asked('false')).toMatchObject({ kind: 'ok', value: Uint8Array.of(0) });
    expect(await executor().sample(file(program()), seed, never)).toMatchObject({
      ...{ kind: 'failed', class: 'bad-value' },
    });
  });

  test('traps and fuel limits apply to fold, render and count', async () => {
    const traps = program({ anw_combine: op.unreachable }, [
      {
        name: 'anw_render',
        params: [i32, i32, i32, i32],
        results: [i64],
        body: [...op.loopForever, 0],
      },
    ]);
    const path = file(traps);
    const two = [bytes('a'), bytes('b')];
    expect(await executor().fold(path, two, ample, never)).toMatchObject({ class: 'trap' });
    const stuck = file(program({ anw_combine: [...op.loopForever, ...op.unreachable] }));
    const spent = { kind: 'failed', class: 'out-of-fuel', fuel: plenty };
    expect(await executor().fold(stuck, two, ample, never)).toMatchObject(spent);
    // An endless combine fails at the lower of the combine and fold limits.
    for (const fuel of [
      { combine: plenty, fold: fuelFoldMax },
      { combine: fuelCallMax, fold: plenty },
    ])
      expect(await executor().fold(stuck, two, fuel, never)).toMatchObject(spent);
    expect(await executor().render(path, parameters, two[0]!, plenty, never)).toMatchObject(spent);
    const count = { name: 'anw_count', params: [i32, i32], results: [i64], body: op.i64(1n) };
    const item = { ...count, name: 'anw_item', params: [i32, i32, i64], body: op.i64(0n) };
    const counts = file(program({}, [count, item]));
    expect(await executor().count(counts, parameters, never, 100n)).toMatchObject({
      ...{ kind: 'failed', class: 'out-of-fuel', fuel: 100n },
    });
    await expectHealthy();
  });
});

const loops = program({ anw_map: [...op.loopForever, ...op.unreachable] });

/** Whether a process is running. A zombie does not count. */
function runs(pid: number): boolean {
  try {
    return !readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z ');
  } catch {
    return false;
  }
}

async function gone(pids: readonly number[]): Promise<void> {
  while (pids.some(runs)) await wait(10);
}

describe('the pool', () => {
  test('cancels queued work immediately, and kills running work that does not end', async () => {
    const running = new AbortController();
    const waiting = new AbortController();
    const first = run(loops, ['a'], { signal: running.signal, fuel: fuelCallMax });
    const second = run(program(), ['b'], { signal: waiting.signal });
    const [pid] = executor().pids();
    waiting.abort();
    expect(await second).toEqual({ kind: 'local', class: 'killed', reason: 'cancelled' });
    running.abort();
    expect(await first).toEqual({ kind: 'local', class: 'killed', reason: 'cancelled' });
    expect(await run(program(), ['c'], { signal: running.signal })).toMatchObject({
      reason: 'cancelled',
    });
    await expectHealthy();
    await gone([pid!]);
  });

  test('runs tasks in the order of submission', async () => {
    const order: number[] = [];
    const asked = [0, 1, 2, 3, 4].map(async (place) => {
      await run(program(), [`${place}`]);
      order.push(place);
    });
    await Promise.all(asked);
    expect(order).toEqual([0, 1, 2, 3, 4]);
  });

  test('replaces a child after a set number of tasks', async () => {
    const pool = await createExecutor({ children: 1, readable: [directory], recycleTaskCount: 2 });
    const seen = new Set<number>();
    for (let i = 0; i < 6; i++) {
      for (const pid of pool.pids()) seen.add(pid);
      await expectHealthy(pool);
    }
    await pool.close();
    expect(seen.size).toBeGreaterThan(1);
  });

  test('leaves nothing running when it is closed, busy or not', async () => {
    const pool = await createExecutor({ children: 2, readable: [directory] });
    await Promise.all([expectHealthy(pool), expectHealthy(pool)]);
    const pids = pool.pids();
    expect(pids.length).toBeGreaterThan(0);
    expect(pids.every(runs)).toBe(true);
    const busy = run(loops, ['a'], { pool, fuel: fuelCallMax });
    const more = [1, 2, 3].map(() => run(loops, ['a'], { pool, fuel: fuelCallMax }));
    await pool.close();
    for (const outcome of await Promise.all([busy, ...more]))
      expect(outcome).toMatchObject({ kind: 'local', class: 'killed' });
    expect(pids.filter(runs)).toEqual([]);
    expect(pool.pids()).toEqual([]);
    expect(await run(program(), ['a'], { pool })).toMatchObject({ kind: 'local' });
  });

  test('fails with EXECUTOR_START if a readable folder is missing', async () => {
    const options = { children: 1, readable: [join(directory, 'missing')] };
    await expect(createExecutor(options)).rejects.toMatchObject({ code: 'EXECUTOR_START' });
  });

  test("lets halted tasks use at most half of a small container's memory", () => {
    const limited = vi.spyOn(process, 'constrainedMemory');
    const bound = (bytes: number): number => {
      limited.mockReturnValue(bytes);
      return defaultHaltedBytesMax() / 1024 ** 2;
    };
    expect([2 ** 29, 2 ** 30].map(bound)).toEqual([256, 512]);
    // Systems report "no limit" in different ways.
    expect(bound(0)).toBe(bound(2 ** 64));
    limited.mockRestore();
  });

  test('marks its children to be killed before the node if memory runs out', (context) => {
    const weight = (pid: number | 'self'): number =>
      Number(readFileSync(`/proc/${pid}/oom_score_adj`, 'utf8'));
    if (process.platform !== 'linux') context.skip('only Linux can be told whom to end first');
    if (weight('self') === 1_000) context.skip('this process is to go first itself');
    expect(executor().pids().map(weight)).toEqual([1_000]);
  });

  test('dies with its parent, even in an endless loop', async (context) => {
    const diesWithParent = isWrappedBy(await probeHardening(), 'setpriv');
    if (!diesWithParent) context.skip('setpriv is missing: a busy child ends with its guard only');
    const script = fileURLToPath(new URL('../../../fixtures/programs/parent.ts', import.meta.url));
    const args = [script, directory, file(loops), file(bytes('item'))];
    const parent = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    const [line] = (await once(parent.stdout, 'data')) as [Buffer];
    const pids = line.toString().trim().split(',').map(Number);
    expect(pids.every(runs)).toBe(true);
    parent.kill('SIGKILL');
    await gone(pids);
  });
});

describe('the sandbox', () => {
  const probe = fileURLToPath(new URL('../../../fixtures/programs/probe.ts', import.meta.url));
  const scribbler = fileURLToPath(
    new URL('../../../fixtures/programs/scribbler.ts', import.meta.url),
  );

  async function ask(child: ChildProcess, port: number): Promise<Record<string, string>> {
    await once(child, 'message');
    child.send({ readable: directory, port });
    const [answers] = (await once(child, 'message')) as [Record<string, string>];
    child.kill('SIGKILL');
    return answers;
  }

  test('may read the folders of its imports, which contain nothing but source files', () => {
    const found = new Set<string>();
    const visit = (path: string): void => {
      if (found.has(path)) return;
      found.add(path);
      const text = readFileSync(path, 'utf8').replace(/^import type [\s\S]*?;$/gm, '');
      for (const [, imported] of text.matchAll(/\bfrom '([^']+)'/g)) {
        if (imported!.startsWith('node:')) continue;
        expect(imported, `${path} needs no package`).toMatch(/^\.\.?\//);
        visit(join(path, '..', imported!));
      }
    };
    visit(childPath);
    expect(found.size).toBeGreaterThan(20);
    const isWithin = (path: string) => childFolders.some((folder) => path.startsWith(`${folder}/`));
    expect([...found].filter((path) => !isWithin(path))).toEqual([]);
    for (const folder of childFolders)
      for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true }))
        if (!entry.isDirectory()) expect(entry.name).toMatch(/\.(ts|sol)$|^README\.md$/);
  });

  test('may read only the permitted folders, and cannot write, spawn or evaluate code', async () => {
    writeFileSync(join(directory, 'inside'), 'x');
    writeFileSync(join(directory, 'addon.node'), 'x');
    const server = createServer((socket) => socket.end());
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as { port: number };
    const stdio: ('ignore' | 'inherit' | 'ipc')[] = ['ignore', 'ignore', 'inherit', 'ipc'];
    const hardening = await probeHardening();
    const { command, args } = childCommand(hardening, [directory], probe);
    const inside = await ask(spawn(command, args, { stdio, env: {} }), port);
    const free = await ask(spawn(process.execPath, [probe], { stdio, env: { A: '1' } }), port);
    server.close();

    expect(free, 'the probe can tell').toMatchObject({
      readOutside: 'done',
      write: 'done',
      spawn: 'done',
      worker: 'done',
      code: 'done',
      network: 'done',
      environment: 'A',
    });
    expect(inside).toMatchObject({
      readInside: 'done',
      readOutside: 'ERR_ACCESS_DENIED',
      readPackage: 'ERR_ACCESS_DENIED',
      write: 'ERR_ACCESS_DENIED',
      spawn: 'ERR_ACCESS_DENIED',
      worker: 'ERR_ACCESS_DENIED',
      code: 'EvalError',
      proto: 'ERR_PROTO_ACCESS',
      addon: 'ERR_DLOPEN_DISABLED',
      environment: '',
    });
    if (isWrappedBy(hardening, 'unshare')) expect(inside.network).not.toBe('done');
    expect(existsSync(join(directory, 'written')), 'written by the free probe only').toBe(true);
  });

  test('cannot write through the modules that the permission model does not cover', async () => {
    const script = join(probe, '../module-writer.ts');
    /** For each file that the script creates, whether it has any bytes. */
    const written = async ({ command, args }: ChildCommand, ...words: string[]) => {
      const cwd = mkdtempSync(join(directory, 'modules-'));
      const stdio = ['ignore', 'ignore', 'ignore', 'ipc'] as const;
      const child = spawn(command, [...args, ...words], { cwd, stdio: [...stdio], env: {} });
      expect(await once(child, 'exit')).toEqual([0, null]);
      return Object.fromEntries(
        readdirSync(cwd).map((name) => [name, readFileSync(join(cwd, name)).length > 0]),
      );
    };
    const hardening = await probeHardening();
    const unwrapped = childCommand({ ...hardening, wrapper: [] }, [], script);
    expect(await written(unwrapped, 'guarded')).toEqual({});
    expect(await written(unwrapped)).not.toHaveProperty('rows');
    if (isWrappedBy(hardening, 'prlimit'))
      expect(Object.values(await written(childCommand(hardening, [], script)))).not.toContain(true);
    const free = await written({ command: process.execPath, args: [script] });
    expect(free, 'the twin').toEqual({ rows: true, trace: true });
  });

  test("cannot use its parent's open files, such as a database", async () => {
    const path = join(directory, 'of-the-parent');
    const parentsFile = openSync(path, 'w');
    const hardening = await probeHardening();
    // The wrapper would stop the twin's write too.
    const { command, args } = childCommand({ ...hardening, wrapper: [] }, [directory], scribbler);
    const written = async (...requests: string[]): Promise<unknown> => {
      const stdio = ['ignore', 'ignore', 'inherit', 'ipc', parentsFile] as const;
      const child = spawn(command, [...args, ...requests], { stdio: [...stdio], env: {} });
      for await (const [message] of on(child, 'message'))
        if ('written' in message) {
          child.kill('SIGKILL');
          return message.written;
        }
    };
    expect(await written()).toEqual([]);
    expect(readFileSync(path, 'utf8')).toBe('');
    expect(await written('unguarded'), 'the twin').toEqual([4]);
    closeSync(parentsFile);
  });
});
