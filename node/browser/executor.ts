/**
 * Runs the last step of an audit in a web page: folds and renders the result in a web worker.
 *
 * `auditReceipt` of `anwansi/verify` checks a receipt without running anything. It returns the
 * values that are left to fold, and the program that does it. `foldAndRender` runs that program in
 * a worker (`worker.ts`), so that the page stays responsive and a program that never ends can be
 * stopped.
 *
 * The worker is given as one text. The package has it as `anwansi/browser/worker-source`; the
 * page's content security policy must allow `worker-src blob:` and `script-src 'wasm-unsafe-eval'`.
 *
 * Programs are admitted, rewritten and metered exactly as on a node: the worker uses the same code
 * as the sandboxed processes in `node/executor`.
 */
import { itemFailureClasses } from '../../protocol/algebra/result.ts';
import type { StepFailureClass } from '../../protocol/execution/evaluate.ts';
import { openingFuel, wallGuardMs } from '../../protocol/execution/fuel.ts';
import { largeRewriterVersion, valueBytesMax } from '../../protocol/params.ts';
import type { FoldOutcome, FoldWork } from '../../protocol/receipt/audit.ts';
import { withTimeout } from '../async.ts';
import type { WorkerAnswer, WorkerTask } from './worker.ts';

export type PageSandbox = {
  /**
   * `worker.ts` with its imports as one classic script. The page includes it as a string; its
   * policy must allow `worker-src blob:` and `script-src 'wasm-unsafe-eval'`.
   */
  readonly workerSource: string;
  /** Milliseconds that a fold or a render with that much fuel may take, as on a node. */
  readonly guard?: (fuel: bigint) => number;
  /** Starts `workerSource` where web workers do not exist, for example in a thread of Node. */
  readonly startWorker?: (workerSource: string) => PageWorker;
};

/** The part of the worker API that we use; its types only come with the DOM types. */
export type PageWorker = {
  onmessage: ((event: { readonly data: unknown }) => void) | null;
  onmessageerror: (() => void) | null;
  onerror: ((event: { readonly message?: string; preventDefault(): void }) => void) | null;
  readonly postMessage: (task: WorkerTask) => void;
  readonly terminate: () => void;
};
declare const Worker: new (url: string) => PageWorker;

/**
 * Folds and renders in a new worker, which is terminated before this resolves (the browser may let
 * an endless loop run for some more seconds). Never rejects: if this browser cannot run it, or not
 * in time, the result is `not-run`.
 * @param work - The remaining work of the audit; null if there is none.
 */
export async function foldAndRender(
  work: FoldWork | null,
  { workerSource, guard = wallGuardMs, startWorker }: PageSandbox,
): Promise<FoldOutcome> {
  if (work === null) return { kind: 'not-run', because: 'there is nothing to fold' };
  const { program, rewriter = largeRewriterVersion, parameters, values, fuel } = work;
  const opening = openingFuel(program.length);
  const url = URL.createObjectURL(new Blob([workerSource], { type: 'text/javascript' }));
  let worker: PageWorker | null = null;
  try {
    worker = startWorker === undefined ? new Worker(url) : startWorker(workerSource);
    const toFold = { kind: 'fold', program, rewriter, values, fuel } as const;
    const folded = await ask(worker, toFold, guard(foldFuel(work) + opening));
    if (folded.kind !== 'value') return withoutResult('fold', folded);
    const { value } = folded;
    const toShow = { kind: 'render', program, parameters, value, fuel: fuel.render } as const;
    const shown = await ask(worker, toShow, guard(fuel.render + opening));
    if (shown.kind !== 'value') return withoutResult('render', shown);
    return { kind: 'rendered', result: shown.value };
  } catch (error) {
    // Workers are missing or forbidden by the policy, or there is too little memory.
    return { kind: 'not-run', because: error instanceof Error ? error.message : String(error) };
  } finally {
    worker?.terminate();
    URL.revokeObjectURL(url);
  }
}

/** The maximum fuel of all combines together, because a worker does not report each one. */
function foldFuel({ values, fuel: { combine, fold } }: FoldWork): bigint {
  const all = combine * BigInt(values.length);
  return all < fold ? all : fold;
}

function withoutResult(
  step: 'fold' | 'render',
  answer: Exclude<WorkerAnswer, { readonly kind: 'value' }>,
): FoldOutcome {
  return answer.kind === 'failed'
    ? { kind: 'unrenderable', step, class: answer.class, limit: answer.limit }
    : { kind: 'not-run', because: answer.reason };
}

/** Sends one task to a worker. Do not use the worker again unless it returned a value. */
function ask(worker: PageWorker, task: WorkerTask, wallMs: number): Promise<WorkerAnswer> {
  const local = (reason: string): WorkerAnswer => ({ kind: 'local', reason });
  const answer = new Promise<WorkerAnswer>((resolve) => {
    worker.onmessage = ({ data }) =>
      resolve(isAnswer(data) ? data : local('invalid reply from the worker'));
    worker.onmessageerror = () => resolve(local('what the worker said could not be read'));
    worker.onerror = (event) => {
      event.preventDefault();
      resolve(local(event.message ?? 'the worker did not start'));
    };
    worker.postMessage(task);
  });
  return withTimeout(answer, wallMs, () => local(`nothing came back within ${wallMs} ms`));
}

/**
 * Whether a message is a valid answer. A program that escaped from its instance could send
 * anything.
 */
function isAnswer(data: unknown): data is WorkerAnswer {
  const answer = data as Partial<
    Record<'kind' | 'value' | 'class' | 'limit' | 'reason', unknown>
  > | null;
  switch (answer?.kind) {
    case 'value':
      return answer.value instanceof Uint8Array && answer.value.length <= valueBytesMax;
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
