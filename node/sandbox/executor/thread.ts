/** An executor that runs programs in the calling thread, for web pages and short scripts. */
import { assert } from '../../../protocol/assert.ts';
import { hex } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { wholeOf } from '../../base/async.ts';
import type { Executor, Files, OrderOrPart, TransactRun } from '../../base/interfaces.ts';
import { HostFailure } from './instance.ts';
import { nativeVerifier } from './native-verifier.ts';
import {
  callOutcome,
  executorCalls,
  subtaskOutcomes,
  subtaskTask,
  transactOutcome,
} from './outcome.ts';
import { type OpenedProgram, openProgram } from './program.ts';
import { installSignatureVerifier } from './read-import.ts';
import { localFailure, runTask, type TaskHost } from './run-task.ts';
import type { CallTask, TaskItem, TaskResult } from './task.ts';
import { runTransactTask } from './transactions.ts';

/** An executor with the files that it can read. */
export type FiledExecutor = Executor & { readonly files: Files };

let hasVerifier = false;

/** Only a web page needs the portable code, and only once it runs transactions. */
async function installVerifier(): Promise<void> {
  const crypto = globalThis.process?.getBuiltinModule?.('node:crypto');
  if (crypto !== undefined) return installSignatureVerifier(nativeVerifier(crypto));
  const portable = await import('./portable-verifier.ts');
  installSignatureVerifier(portable.portableVerifier);
}

/**
 * Creates an executor without child processes. Fuel limits each call, but the thread is blocked until
 * the call ends, which takes some seconds for an endless loop. A web page should use it in a worker.
 */
export function threadExecutor(): FiledExecutor {
  const kept = new Map<string, Uint8Array>();
  const programs = new WeakMap<Uint8Array, OpenedProgram>();
  let writtenCount = 0;
  const bytesAt = (path: string): Uint8Array => {
    const bytes = kept.get(path);
    if (bytes === undefined) throw new HostFailure('killed', `nothing is kept at ${path}`);
    return bytes;
  };
  const host: TaskHost = {
    programAt: (path) => {
      const bytes = bytesAt(path);
      const program = programs.get(bytes) ?? openProgram(bytes);
      programs.set(bytes, program);
      return program;
    },
    withItem: (item, use) => {
      if (typeof item === 'bigint') return use(item);
      if (typeof item === 'string') return use(bytesAt(item));
      return use(bytesAt(item.path).subarray(item.start, item.start + item.bytes));
    },
    sha256,
    step: () => undefined,
    workedNs: () => BigInt(Math.round(performance.now() * 1e6)),
  };
  const attempt = async (
    signal: AbortSignal,
    run: () => TaskResult | Promise<TaskResult>,
  ): Promise<TaskResult> => {
    // Lets other work run between two calls.
    await new Promise((resolve) => setTimeout(resolve, 0));
    if (signal.aborted) return { kind: 'local', class: 'killed', reason: 'cancelled' };
    try {
      return await run();
    } catch (error) {
      return localFailure(error);
    }
  };
  const noItems = { count: 0, at: () => 0n };
  const call = async (task: CallTask, signal: AbortSignal) =>
    callOutcome(await attempt(signal, () => runTask(task, noItems, host)));
  const transact = async (run: TransactRun<OrderOrPart>): Promise<TaskResult> => {
    const { programPath, rows } = run;
    if (run.task.checksSignatures && !hasVerifier) {
      await installVerifier();
      hasVerifier = true;
    }
    const work = runTransactTask(run, host.programAt(programPath), rows, {
      step: host.step,
      digestOf: (answer) => hex(sha256(answer)),
    });
    for (let next = work.next(); ; next = work.next()) {
      if (next.done) return next.value;
      if (!(await rows.load(next.value)))
        throw new HostFailure('unavailable', 'rows of the table are unavailable');
    }
  };
  return {
    ...executorCalls(call, (path) => path),
    transact: async (run, signal) => transactOutcome(await attempt(signal, () => transact(run))),
    recordPart: async (run, signal) => transactOutcome(await attempt(signal, () => transact(run))),
    runSubtask: async (run, signal) => {
      const task = subtaskTask([run]);
      const at = (place: number): TaskItem => {
        const item = run.items[place]!;
        if (item.kind === 'generated') return BigInt(item.index);
        assert(item.kind === 'file', 'stored items are fetched before they reach a sandbox');
        return item.part === undefined ? item.path : { path: item.path, ...item.part };
      };
      const items = { count: run.items.length, at };
      return subtaskOutcomes(await attempt(signal, () => runTask(task, items, host)))[0]!;
    },
    files: {
      write: async (bytes) => {
        const path = `bytes-${writtenCount++}`;
        kept.set(path, bytes instanceof Uint8Array ? bytes : await wholeOf(bytes));
        return path;
      },
      read: async (path) => bytesAt(path),
      remove: async (path) => void kept.delete(path),
    },
    close: async () => kept.clear(),
  };
}
