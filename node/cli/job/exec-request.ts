/** Converts the options of `exec` to a request for the engine of WASI commands, and runs it. */
import type { EngineContext } from '../../client/jobs/engine.ts';
import { commandWork } from '../../client/jobs/exec/work.ts';
import { memoryMiBRange } from '../../wasi/origin.ts';
import type { Context, Values } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import type { execOptions } from './exec-options.ts';
import { runJobCommand } from './job-command.ts';
import type { JobNetworks } from './job-options.ts';

type ExecValues = Values<object, typeof execOptions> & {
  readonly module: string;
  readonly args: readonly string[];
};

/** Runs the command as a job; returns the exit code. */
export async function runCommandJob(
  context: Context,
  given: ExecValues,
  networks: JobNetworks,
): Promise<number> {
  const values = withModuleFirst(given);
  const request = {
    ...values,
    memoryMiB: memoryOf(values.memory),
    okStatuses: statusesOf(values.okStatus),
  };
  const named = { program: values.module, input: [], params: undefined };
  const prepare = (engine: EngineContext) => commandWork(request, engine);
  return runJobCommand(context, values, { named, prepare }, networks);
}

/**
 * Fixes `exec --input a tool.wasm -- -x`, where the parser treats the module as an input and `-x` as
 * the module.
 */
function withModuleFirst(values: ExecValues): ExecValues {
  if (values.module.endsWith('.wasm')) return values;
  for (const name of ['input', 'each', 'file', 'env'] as const) {
    const last = values[name].at(-1);
    const others = values[name].slice(0, -1);
    if (others.length > 0 && last!.endsWith('.wasm'))
      return { ...values, [name]: others, module: last!, args: [values.module, ...values.args] };
  }
  return values;
}

function memoryOf(text: string): number {
  const { min, max } = memoryMiBRange;
  const size = Number(/^(\d{1,4})(?:M|MB|MiB)$/i.exec(text)?.[1]);
  if (size >= min && size <= max) return size;
  throw usageError(`--memory ${text} is not possible`, `Expected ${min}M to ${max}M.`);
}

function statusesOf(text: string): number[] {
  const statuses = text.split(',').map((word) => (/^ *\d{1,3} *$/.test(word) ? Number(word) : 256));
  if (statuses.every((status) => status < 256)) return statuses;
  throw usageError(
    `--ok-status ${text} is not a list of statuses`,
    'Write it like 0,1; at most 255.',
  );
}
