/** The two ways in which a verifier runs programs: with an executor, or in web workers. */
import { portableSuite } from '../../protocol/crypto/signature.ts';
import { foldWork } from '../program/audit-result.ts';
import { type LinkedModules, readLinkedModules } from '../program/linked-modules.ts';
import { foldAndRender } from '../sandbox/browser/executor.ts';
import { type PageSandbox, workerSteps } from '../sandbox/browser/worker-call.ts';
import type { FiledExecutor } from '../sandbox/executor/thread.ts';
import type { VerifyHost } from './request.ts';

/** @param executor - Called only if a program has to run. */
export function executorHost(
  executor: () => Promise<FiledExecutor>,
  signal: AbortSignal,
): VerifyHost {
  return {
    suite: portableSuite,
    signal,
    nowMs: Date.now(),
    fold: async (work) => {
      const sandbox = await executor();
      return foldWork({ work }, { executor: sandbox, files: sandbox.files, signal });
    },
    stepExecutor: executor,
    executor,
    linkedModules: readLinkedModules,
    parquetOf: async (result) =>
      (await import('../engines/sql/format-parquet.ts')).parquetOf(result, () => {}),
  };
}

export type WorkerHost = VerifyHost & { readonly close: () => void };

/** Runs programs in web workers, so that an endless one can be stopped. */
export function workerHost(sandbox: PageSandbox, modules: LinkedModules): WorkerHost {
  const steps = workerSteps(sandbox);
  return {
    suite: portableSuite,
    signal: new AbortController().signal,
    nowMs: Date.now(),
    fold: (work) => foldAndRender(work, sandbox),
    stepExecutor: async () => steps,
    linkedModules: async () => modules,
    close: steps.close,
  };
}
