/** Refuses a machine whose WebAssembly engine does not give the specified results. */
import { readFile } from 'node:fs/promises';
import { guardPicosecondsPerFuel } from '../../protocol/params.ts';
import type { EngineReport, EngineVectors } from './engine-vectors.ts';
import { ExecutorError, startError } from './process.ts';
import type { Task, TaskResult } from './task.ts';

const vectorsFile = new URL('../../spec/vectors/execution.json', import.meta.url);

/** The public test vectors. */
export async function readVectors(): Promise<EngineVectors> {
  return JSON.parse(await readFile(vectorsFile, 'utf8')) as EngineVectors;
}

/** The fault of an engine; null if there is none. */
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

/** The outcome of the test; null before it. @throws as {@link testEngine} */
export function engineReport(): Promise<EngineReport> | null {
  return tested;
}

/**
 * Tests the engine of this machine once per process; `run` lets a child do it.
 * @throws ExecutorError `EXECUTOR_ENGINE`; `EXECUTOR_START` if no child could run the test.
 */
export function testEngine(run: (task: Task) => Promise<TaskResult>): Promise<EngineReport> {
  tested ??= test(run).catch((error: unknown) => {
    // A lost child says nothing about the engine, so the next executor tests again.
    tested = null;
    throw error;
  });
  return tested;
}

async function test(run: (task: Task) => Promise<TaskResult>): Promise<EngineReport> {
  const result = await run({ kind: 'examine', vectors: await readVectors() });
  if (result.kind !== 'examined')
    throw startError(`no test of its engine: ${'reason' in result ? result.reason : result.kind}`);
  const error = engineError(result.report);
  if (error !== null) throw error;
  return result.report;
}
