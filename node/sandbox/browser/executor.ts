/**
 * Runs the last step of an audit in a web page: folds and renders the result in a web worker.
 *
 * `auditReceipt` of `anwansi/verify` checks a receipt without running anything. It returns the values
 * that remain to be folded, and the program that folds them. `foldAndRender` runs that program in a
 * worker (`worker.ts`), so that the page stays responsive and an endless program can be stopped.
 *
 * The worker's source is passed as one string, which the package exports as
 * `anwansi/browser/worker-source`. The page's content security policy must allow `worker-src blob:` and
 * `script-src 'wasm-unsafe-eval'`.
 *
 * Programs are admitted, rewritten and metered exactly as on a node: the worker uses the same code
 * as the sandboxed processes in `node/sandbox/executor`.
 */
import { openingFuel } from '../../../protocol/execution/fuel.ts';
import { largeRewriterVersion } from '../../../protocol/params.ts';
import type { FoldOutcome, FoldWork } from '../../../protocol/receipt/job/audit.ts';
import type { WorkerAnswer } from './worker.ts';
import { openWorker, type PageSandbox, type PageWorker, workerTimeoutMs } from './worker-call.ts';

export type { PageSandbox, PageWorker };

/**
 * Folds and renders in a new worker, which is terminated before this resolves (the browser may let
 * an endless loop run for some more seconds). Never rejects: if this browser cannot run it, or not
 * in time, the result is `not-run`.
 * @param work - The remaining work of the audit; null if there is none.
 */
export async function foldAndRender(
  work: FoldWork | null,
  sandbox: PageSandbox,
): Promise<FoldOutcome> {
  if (work === null) return { kind: 'not-run', because: 'there is nothing to fold' };
  const { program, rewriter = largeRewriterVersion, parameters, values, fuel } = work;
  const opening = openingFuel(program.length);
  const { guard = workerTimeoutMs } = sandbox;
  const worker = openWorker(sandbox);
  try {
    const toFold = { kind: 'fold', program, rewriter, values, fuel } as const;
    const folded = await worker.ask(toFold, guard(foldFuel(work) + opening));
    if (folded.kind !== 'value') return withoutResult('fold', folded);
    const { value } = folded;
    const toShow = { kind: 'render', program, parameters, value, fuel: fuel.render } as const;
    const shown = await worker.ask(toShow, guard(fuel.render + opening));
    if (shown.kind !== 'value') return withoutResult('render', shown);
    return { kind: 'rendered', result: shown.value };
  } finally {
    worker.close();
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
