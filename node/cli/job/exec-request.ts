/** Converts the options of `exec` and `python` to requests for their engines, and runs them. */
import { existsSync } from 'node:fs';
import { commandWork, type InvocationRequest, scriptWork } from '../../client/engines/engines.ts';
import type { EngineContext } from '../../client/jobs/engine.ts';
import { memoryMiBRange } from '../../engines/wasi/origin.ts';
import type { Context, Values } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { checkApart } from '../frame/files.ts';
import type { execOptions } from './exec-options.ts';
import { runJobCommand } from './job-command.ts';
import type { JobNetworks } from './job-options.ts';

type ExecValues = Values<object, typeof execOptions> & {
  readonly args: readonly string[];
  readonly with?: readonly string[];
};

/** Runs the command as a job. */
export async function runCommandJob(
  context: Context,
  given: ExecValues & { readonly module: string },
  networks: JobNetworks,
): Promise<void> {
  const [module, values] = withProgramFirst(given.module, '.wasm', given);
  const request = { ...requestOf(values), module };
  const named = { program: module, input: [], params: undefined };
  const prepare = (engine: EngineContext) => commandWork(request, engine);
  return runJobCommand(context, values, { named, prepare }, networks);
}

/** Runs the script as a job. */
export async function runScriptJob(
  context: Context,
  given: ExecValues & { readonly script: string },
  networks: JobNetworks,
): Promise<void> {
  // A script need not end in .py, while its inputs and modules may.
  const [program, values] = existsSync(context.resolvePath(given.script))
    ? [given.script, given]
    : withProgramFirst(given.script, '.py', given);
  const script = context.resolvePath(program);
  for (const [what, path] of [
    ['--out', values.out],
    ['--receipt', values.receipt],
  ] as const)
    if (path !== undefined)
      await checkApart([{ what, path }], [{ what: 'the script', path: script }]);
  const request = { ...requestOf(values), script, with: values.with ?? [] };
  const named = { program, input: [], params: undefined };
  const prepare = (engine: EngineContext) => scriptWork(request, engine);
  return runJobCommand(context, values, { named, prepare }, networks);
}

function requestOf(values: ExecValues): InvocationRequest {
  return { ...values, memoryMiB: memoryOf(values.memory), okStatuses: statusesOf(values.okStatus) };
}

/**
 * Fixes `exec --input a tool.wasm -- -x`, where the parser treats the module as an input and `-x` as
 * the module.
 */
function withProgramFirst(
  program: string,
  extension: string,
  values: ExecValues,
): readonly [string, ExecValues] {
  if (program.endsWith(extension)) return [program, values];
  for (const name of ['input', 'each', 'file', 'env', 'with'] as const) {
    const last = values[name]?.at(-1);
    const others = values[name]?.slice(0, -1) ?? [];
    if (others.length > 0 && last!.endsWith(extension))
      return [last!, { ...values, [name]: others, args: [program, ...values.args] }];
  }
  return [program, values];
}

function memoryOf(text: string): number {
  const { min, max } = memoryMiBRange;
  const size = Number(/^(\d{1,4}) ?(?:M|MB|MiB)$/i.exec(text)?.[1]);
  if (size >= min && size <= max) return size;
  throw usageError(
    `--memory ${text} is not a valid memory limit`,
    `Use a size from ${min}M to ${max}M.`,
  );
}

function statusesOf(text: string): number[] {
  const statuses = text.split(',').map((word) => (/^ *\d{1,3} *$/.test(word) ? Number(word) : 256));
  if (statuses.every((status) => status < 256)) return statuses;
  throw usageError(
    `--ok-status ${text} is not a list of statuses`,
    'Separate numbers from 0 to 255 with commas, as in 0,1.',
  );
}
