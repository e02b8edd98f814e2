/** The web worker that folds and renders results, one task at a time. */

import { sameBytes } from '../../../protocol/bytes.ts';
import type { Folded, FoldFuel, StepFailureClass } from '../../../protocol/execution/evaluate.ts';
import { largeRewriterVersion } from '../../../protocol/params.ts';
import type { FoldWork } from '../../../protocol/receipt/job/audit.ts';
import type { CallResult } from '../executor/instance.ts';
import {
  count,
  fold,
  type OpenedProgram,
  openProgram,
  render,
  requireRewriter,
} from '../executor/program.ts';

/** The tasks of a worker: the two halves of {@link FoldWork} and `anw_count`, with the fuel of each. */
export type WorkerTask =
  | ({ readonly kind: 'count'; readonly fuel: bigint } & Pick<FoldWork, 'program' | 'parameters'>)
  | ({ readonly kind: 'fold'; readonly fuel: FoldFuel } & Pick<
      FoldWork,
      'program' | 'rewriter' | 'values'
    >)
  | ({
      readonly kind: 'render';
      readonly value: Uint8Array;
      readonly fuel: bigint;
    } & Pick<FoldWork, 'program' | 'parameters'>);

/** The answers of a worker. `local` means that this computer failed, not the program. */
export type WorkerAnswer =
  | { readonly kind: 'value'; readonly value: Uint8Array; readonly fuel: bigint }
  | { readonly kind: 'failed'; readonly class: StepFailureClass; readonly limit: bigint }
  | { readonly kind: 'local'; readonly reason: string };

/** The most recent program, cached because the steps of a machine call it many times. */
let opened: { readonly bytes: Uint8Array; readonly program: OpenedProgram } | undefined;

function run(task: WorkerTask): Folded<CallResult> {
  // A receipt does not prove that its program was admitted.
  if (opened === undefined || !sameBytes(opened.bytes, task.program))
    opened = { bytes: task.program, program: openProgram(task.program) };
  const { program } = opened;
  if (task.kind === 'fold')
    return fold(
      requireRewriter(program, task.rewriter ?? largeRewriterVersion),
      task.values,
      task.fuel,
    );
  const shown =
    task.kind === 'count'
      ? count(program, task.parameters, task.fuel)
      : render(program, task.parameters, task.value, task.fuel);
  return shown.ok ? shown : { ...shown, limit: task.fuel };
}

function answer(task: WorkerTask): WorkerAnswer {
  try {
    const result = run(task);
    return result.ok
      ? { kind: 'value', value: result.value, fuel: result.fuel }
      : { kind: 'failed', class: result.class, limit: result.limit };
  } catch (error) {
    return { kind: 'local', reason: error instanceof Error ? error.message : String(error) };
  }
}

/** The part of the worker's global scope that we use; its types only come with the DOM types. */
type Scope = {
  onmessage: (event: { readonly data: WorkerTask }) => void;
  readonly postMessage: (answer: WorkerAnswer) => void;
};

const scope = globalThis as unknown as Scope;
scope.onmessage = ({ data }) => scope.postMessage(answer(data));
