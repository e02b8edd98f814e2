// Goal: an explicit check that passed skips the preflight check of a job with the same program and
// parameters. A check that was shorter or had no input does not.
// Method: the real commands in the real sandbox, each case with its own cache folder; the executor calls
// of the preflight check are counted.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Executor } from '../../../../node/base/interfaces.ts';
import { programCheck } from '../../../../node/cli/program/check.ts';
import { standsForQuick } from '../../../../node/client/preflight/laws/cache.ts';
import {
  fullBounds,
  quickBounds,
  quickRunCount,
} from '../../../../node/client/preflight/laws/check.ts';
import { type ChildPool, createExecutor } from '../../../../node/sandbox/executor/pool.ts';
import { eightByteProgram } from '../../../fixtures/programs/lawless.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { inputAt } from '../../../support/programs/inputs.ts';
import { lawSubject } from '../../../support/programs/law-subject.ts';
import { passLaws } from '../../../support/programs/pass-laws.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-laws-spared-'));
const sound = eightByteProgram('sum');
let executor: ChildPool;
let folderCount = 0;
beforeAll(async () => {
  executor = await createExecutor({ children: 1, readable: [directory] });
  writeFileSync(join(directory, 'numbers'), new Uint8Array(Float64Array.of(1, 2, 3).buffer));
  writeFileSync(join(directory, 'sum.wasm'), sound);
});
afterAll(async () => {
  await executor.close();
  rmSync(directory, { recursive: true });
});

const newEnvironment = () => ({ ANWANSI_DATA_DIR: join(directory, `data-${folderCount++}`) });
type Environment = Readonly<Record<string, string>>;

async function check(environment: Environment, ...options: string[]): Promise<void> {
  const words = ['program', 'check', './sum.wasm', '--seed', '7', ...options];
  const { exitCode, err } = await runWords([programCheck], words, { directory, environment });
  expect(exitCode, err).toBe(0);
}

/**
 * Runs the preflight check. Returns whether it called the executor, and whether it reported a cached
 * result.
 */
async function look(environment: Environment, parameters = '') {
  const details: string[] = [];
  let calls = 0;
  const counting = new Proxy<Executor>(executor, {
    get: (target, name) => {
      const value: unknown = Reflect.get(target, name);
      if (typeof value !== 'function') return value;
      return (...given: unknown[]) => {
        calls++;
        return value.apply(target, given);
      };
    },
  });
  const { program, scratch } = lawSubject(sound, directory, executor);
  const request = { program: { ...program, name: 'sum', bundled: false }, parameters };
  const inputPath = join(directory, 'numbers');
  const job = { program: 'sum', input: [inputPath], params: parameters };
  const output = { note: () => {}, detail: (line: string) => details.push(line) };
  const { signal } = new AbortController();
  const context = { ...{ output, signal, environment }, resolvePath: (path: string) => path };
  const ground = { executor: counting, scratch };
  const untested = await passLaws(
    { ...request, input: await inputAt(inputPath) } as never,
    ground,
    job,
    context as never,
  );
  expect(untested).toEqual([]);
  return { looked: calls > 0, before: details.some((line) => line.endsWith('(checked before)')) };
}

const input = ['--input', 'numbers'];
const isNew = { looked: true, before: false };

test('a passed check skips the preflight check, unless the parameters differ', async () => {
  const environment = newEnvironment();
  await check(environment, ...input, '--runs', String(quickRunCount));
  expect(await look(environment)).toEqual({ looked: false, before: true });
  expect(await look(environment, '{}')).toEqual(isNew);
  expect(await look(newEnvironment())).toEqual(isNew);
});

test('a shorter check does not skip the preflight check', async () => {
  // In an environment without a home folder, nothing is cached.
  await check({}, ...input, '--runs', String(quickRunCount));
  expect(await look({})).toEqual(isNew);
  const environment = newEnvironment();
  await check(environment, ...input, '--runs', String(quickRunCount - 1));
  expect(await look(environment)).toEqual(isNew);
});

test('a report replaces the preflight check only if it passed and is at least as thorough', () => {
  const places = { kind: 'list', places: [0] };
  const passed = { verdict: 'none-found', runs: quickRunCount, bounds: fullBounds, input: places };
  const stands = (changes: object): boolean => standsForQuick({ ...passed, ...changes } as never);
  expect([stands({}), stands({ bounds: quickBounds })]).toEqual([true, true]);
  for (const name of Object.keys(quickBounds) as (keyof typeof quickBounds)[]) {
    const [bound] = [quickBounds[name]];
    const less = typeof bound === 'bigint' ? bound - 1n : bound - 1;
    expect(stands({ bounds: { ...fullBounds, [name]: less } }), name).toBe(name === 'shrunk');
  }
  for (const verdict of ['refuted', 'untested']) expect(stands({ verdict })).toBe(false);
  expect(stands({ runs: quickRunCount - 1 })).toBe(false);
  expect(stands({ input: { kind: 'none' } })).toBe(false);
});
