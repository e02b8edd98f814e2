/** Checks that this computer's WebAssembly engine gives the specified results. */
import { readFile } from 'node:fs/promises';
import { guardPicosecondsPerFuel } from '../../../protocol/params.ts';
import { rememberedJson } from '../../base/cache/memo.ts';
import type { EngineReport, EngineVectors } from './engine-vectors.ts';
import { ExecutorError, startError } from './process.ts';
import { engineIdentity } from './sandbox.ts';
import type { Task, TaskResult } from './task.ts';

const vectorsFile = new URL('../../../spec/vectors/execution.json', import.meta.url);

/** The public test vectors. */
export async function readVectors(): Promise<EngineVectors> {
  return JSON.parse(await readFile(vectorsFile, 'utf8')) as EngineVectors;
}

/** The error for a faulty engine; null if the engine passed. */
export function engineError({
  fault,
  picosecondsPerFuel,
  dearest,
}: EngineReport): ExecutorError | null {
  if (fault !== null) return new ExecutorError({ code: 'EXECUTOR_ENGINE', ...fault });
  if (picosecondsPerFuel <= guardPicosecondsPerFuel) return null;
  const expected = `at most ${guardPicosecondsPerFuel} ps a unit of fuel`;
  const found = `${picosecondsPerFuel} ps`;
  return new ExecutorError({ code: 'EXECUTOR_ENGINE', vector: dearest, expected, found });
}

let tested: Promise<EngineReport> | null = null;

/**
 * The outcome of the test; null if it has not run.
 * @throws the same errors as {@link testEngine}
 */
export function engineReport(): Promise<EngineReport> | null {
  return tested;
}

/**
 * Tests this computer's engine once per process, unless a command's cache says that it has passed.
 * `run` executes the test in a child.
 * @throws ExecutorError `EXECUTOR_ENGINE`; `EXECUTOR_START` if no child could run the test.
 */
export function testEngine(run: (task: Task) => Promise<TaskResult>): Promise<EngineReport> {
  tested ??= rememberedJson('self-test', engineIdentity(), () => test(run)).catch(
    (error: unknown) => {
      // A lost child says nothing about the engine, so the next executor tests again.
      tested = null;
      throw error;
    },
  );
  return tested;
}

async function test(run: (task: Task) => Promise<TaskResult>): Promise<EngineReport> {
  const result = await run({ kind: 'examine', vectors: await readVectors() });
  if (result.kind !== 'examined')
    throw startError(
      `the engine's self-test could not run: ${'reason' in result ? result.reason : result.kind}`,
    );
  const error = engineError(result.report);
  if (error !== null) throw error;
  return result.report;
}
