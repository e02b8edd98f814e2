/** Starts the web worker of `worker.ts`, and sends it tasks. */
import { itemFailureClasses } from '../../../protocol/algebra/result.ts';
import type { StepFailureClass } from '../../../protocol/execution/evaluate.ts';
import { openingFuel, wallGuardMs } from '../../../protocol/execution/fuel.ts';
import { fuelCallMax, valueBytesMax } from '../../../protocol/params.ts';
import { withTimeout } from '../../base/async.ts';
import type { CallOutcome, Executor } from '../../base/interfaces.ts';
import type { WorkerAnswer, WorkerTask } from './worker.ts';

/** The settings for running a program in a web worker. */
export type PageSandbox = {
  /**
   * `worker.ts` with its imports as one classic script. The page includes it as a string; its
   * policy must allow `worker-src blob:` and `script-src 'wasm-unsafe-eval'`.
   */
  readonly workerSource: string;
  /** The timeout in milliseconds for a fold or render with the given fuel. Default: a minute more than on a node. */
  readonly guard?: (fuel: bigint) => number;
  /** Starts `workerSource` where web workers do not exist, for example in a thread of Node. */
  readonly startWorker?: (workerSource: string) => PageWorker;
};

/** The part of the Web Worker API that is needed, declared without the DOM types. */
export type PageWorker = {
  onmessage: ((event: { readonly data: unknown }) => void) | null;
  onmessageerror: (() => void) | null;
  onerror: ((event: { readonly message?: string; preventDefault(): void }) => void) | null;
  readonly postMessage: (task: WorkerTask) => void;
  readonly terminate: () => void;
};
declare const Worker: new (url: string) => PageWorker;

export type StartedWorker = {
  /** Do not call this again after an answer of kind `local`. */
  readonly ask: (task: WorkerTask, wallMs: number) => Promise<WorkerAnswer>;
  readonly close: () => void;
};

/**
 * A node's timeout counts processor time. A page can only count elapsed time, which includes starting
 * the worker and waiting for a core, perhaps on a phone. Fuel still stops an endless program sooner.
 */
export function workerTimeoutMs(fuel: bigint): number {
  return wallGuardMs(fuel) + 60_000;
}

/** The worker starts with its first task. */
export function openWorker({ workerSource, startWorker }: PageSandbox): StartedWorker {
  let url: string | undefined;
  let worker: PageWorker | undefined;
  return {
    ask: async (task, wallMs) => {
      try {
        url ??= URL.createObjectURL(new Blob([workerSource], { type: 'text/javascript' }));
        worker ??= startWorker === undefined ? new Worker(url) : startWorker(workerSource);
        return await ask(worker, task, wallMs);
      } catch (error) {
        // Workers are missing or forbidden by the policy, or there is too little memory.
        return { kind: 'local', reason: error instanceof Error ? error.message : String(error) };
      }
    },
    close: () => {
      worker?.terminate();
      if (url !== undefined) URL.revokeObjectURL(url);
    },
  };
}

/** Runs single calls, such as the steps of a machine, in a worker. It holds a single program, so paths are ignored. */
export function workerSteps(sandbox: PageSandbox) {
  const { guard = workerTimeoutMs } = sandbox;
  const worker = openWorker(sandbox);
  let program: Uint8Array = new Uint8Array();
  const call = async (task: Exclude<WorkerTask, { kind: 'fold' }>): Promise<CallOutcome> => {
    const answer = await worker.ask(task, guard(task.fuel + openingFuel(program.length)));
    if (answer.kind === 'value')
      return { kind: 'ok', value: answer.value, fuel: answer.fuel, wallMs: 0 };
    if (answer.kind === 'local') return { kind: 'local', class: 'killed', reason: answer.reason };
    return { kind: 'failed', class: answer.class, reason: answer.class, fuel: answer.limit };
  };
  const render: Executor['render'] = (_path, parameters, value, fuel) =>
    call({ kind: 'render', program, parameters, value, fuel });
  const count: Executor['count'] = (_path, parameters, _signal, fuel = fuelCallMax) =>
    call({ kind: 'count', program, parameters, fuel });
  const write = async (bytes: Uint8Array): Promise<string> => {
    program = bytes;
    return 'program';
  };
  return { render, count, files: { write, remove: async () => {} }, close: worker.close };
}

function ask(worker: PageWorker, task: WorkerTask, wallMs: number): Promise<WorkerAnswer> {
  const local = (reason: string): WorkerAnswer => ({ kind: 'local', reason });
  const answer = new Promise<WorkerAnswer>((resolve) => {
    worker.onmessage = ({ data }) =>
      resolve(isAnswer(data) ? data : local('invalid reply from the worker'));
    worker.onmessageerror = () => resolve(local("the worker's reply could not be read"));
    worker.onerror = (event) => {
      event.preventDefault();
      resolve(local(event.message ?? 'the worker did not start'));
    };
    worker.postMessage(task);
  });
  return withTimeout(answer, wallMs, () => local(`no response within ${wallMs} ms`));
}

/**
 * Whether a message is a valid answer. A program that escaped from its instance could send
 * anything.
 */
function isAnswer(data: unknown): data is WorkerAnswer {
  const answer = data as Partial<
    Record<'kind' | 'value' | 'class' | 'fuel' | 'limit' | 'reason', unknown>
  > | null;
  switch (answer?.kind) {
    case 'value':
      return (
        answer.value instanceof Uint8Array &&
        answer.value.length <= valueBytesMax &&
        typeof answer.fuel === 'bigint'
      );
    case 'failed':
      return (
        itemFailureClasses.includes(answer.class as StepFailureClass) &&
        typeof answer.limit === 'bigint'
      );
    case 'local':
      return typeof answer.reason === 'string';
    default:
      return false;
  }
}
