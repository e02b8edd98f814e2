/** Builds a job from the options of `exec`, and explains why a command failed. */

import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { utf8 } from '../../../protocol/bytes.ts';
import { largeProgramBytesMax, parameterBytesMax } from '../../../protocol/params.ts';
import type { JobFailure } from '../../../protocol/receipt/job/audit.ts';
import { programNameMax } from '../../../protocol/wasm/manifest.ts';
import { ClientError } from '../../program/error.ts';
import { findFiles, findLinkedFiles } from '../../program/find-files.ts';
import { filesInput, type InputFile } from '../../program/input.ts';
import { commandProgram, readCommand } from '../../wasi/command.ts';
import { tooLarge } from '../../wasi/error.ts';
import { hidesDevice } from '../../wasi/link.ts';
import {
  type CommandSetting,
  commandParameters,
  memoryMiBRange,
  type SideFile,
} from '../../wasi/origin.ts';
import type { Context, Values } from '../frame/command.ts';
import { CliError, usageError } from '../frame/error.ts';
import type { execOptions } from './exec-options.ts';
import { type ReadJob, runAgain } from './failed-item.ts';
import { type JobNetworks, runJobCommand } from './job-command.ts';
import { outputOptions } from './result-files.ts';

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
  const setting = settingOf(values);
  const parameters = parametersOf(setting.name, values);
  const module = await readCommand(context.resolvePath(values.module), values.module);
  const program = await commandProgram(module, setting, await sideFiles(values.file));
  const isEach = setting.cut === 'each';
  const paths = [...values.input, ...values.each];
  const data =
    values.data.length === 0
      ? undefined
      : await (await import('./data-job.ts')).onlyData(
          values.data,
          [...values.input, ...values.each],
          context,
        );
  const files = data?.files ?? (await findFiles(paths, { mayBeEmpty: isEach }));
  if (isEach && setting.combine === 'files') checkNamesDiffer(files, '--each');
  const { values: outputs, ...made } = await outputOptions(program, values, context);
  const input = filesInput(files);
  const work = async () => {
    context.output.note(
      setting.cut === 'lines'
        ? `${setting.name} runs once per item of about 1 MiB of whole lines, and sees no other, as under \`parallel --pipe\``
        : `${setting.name} runs once per file, and sees no other`,
    );
    const named = { program: values.module, input: paths, params: undefined };
    return { parameters, input, data, isLawful: true, named, ...made };
  };
  return runJobCommand(context, { ...values, ...outputs }, work, networks).catch(async (error) => {
    throw await explainFailure(error, { program: made.program, parameters, input, data }, context);
  });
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

function settingOf(values: ExecValues): CommandSetting {
  const { input, each, out, extension = '' } = values;
  const isEach = each.length > 0 || values.cut === 'each';
  if (values.data.length === 0 && each.length > 0 === input.length > 0)
    throw usageError(
      each.length > 0 ? '--input and --each exclude each other' : 'the command has no input',
      'Give --input PATH to run it on parts of files, or --each PATH to run it on each file.',
    );
  if (isEach && values.cut === 'lines')
    throw usageError('--each takes whole files', 'Leave out --cut, or use --input.');
  const { combine = isEach && out !== undefined ? 'files' : 'concat' } = values;
  if (extension !== '' && !(isEach && combine === 'files'))
    throw usageError('--extension names the files of --each', 'Add --each PATH --out FOLDER.');
  if (!/^(\.?\w[\w.+-]{0,31})?$/.test(extension))
    throw usageError(`--extension ${extension} is no extension`, 'Write it like html.');
  const stem = basename(values.module, '.wasm').slice(0, programNameMax).toWellFormed();
  return {
    name: stem,
    combine,
    cut: isEach ? 'each' : (values.cut ?? 'lines'),
    memoryMiB: memoryOf(values.memory),
    okStatuses: statusesOf(values.okStatus),
    extension: extension.replace(/^\./, ''),
  };
}

function memoryOf(text: string): number {
  const { min, max } = memoryMiBRange;
  const size = Number(/^(\d{1,4})(?:M|MB|MiB)$/i.exec(text)?.[1]);
  if (size >= min && size <= max) return size;
  throw usageError(`--memory ${text} is not possible`, `Expected ${min}M to ${max}M.`);
}

function statusesOf(text: string): number[] {
  const statuses = text.split(',').map((word) => (/^ *\d{1,3} *$/.test(word) ? Number(word) : 256));
  if (statuses.every((status) => status < 256)) return [...new Set(statuses)].sort((a, b) => a - b);
  throw usageError(`--ok-status ${text} is no list of statuses`, 'Write it like 0,1; at most 255.');
}

function parametersOf(name: string, { args, env }: ExecValues): string {
  const odd = env.find((one) => !/^[^=]+=/.test(one));
  if (odd !== undefined)
    throw usageError(
      `--env ${odd} has no value`,
      'Write it like --env NAME=VALUE. Validators and readers of the receipt see it.',
    );
  const byName = new Map(env.map((one) => [one.split('=', 1)[0], one]));
  const text = commandParameters({ args: [name, ...args], env: [...byName.values()] });
  const bytes = utf8(text).length;
  if (bytes <= parameterBytesMax) return text;
  throw usageError(
    `the arguments and variables have ${bytes} bytes; at most ${parameterBytesMax} are allowed`,
    'Put long texts into a file, and give it with --file.',
  );
}

async function sideFiles(paths: readonly string[]): Promise<SideFile[]> {
  const found = await findLinkedFiles(paths);
  checkNamesDiffer(found, '--file');
  const hiding = found.find(({ name }) => hidesDevice(name));
  if (hiding !== undefined)
    throw usageError(
      `--file ${hiding.path}: the command has a /dev and a /tmp of its own`,
      'Rename it.',
    );
  const bytes = found.reduce((sum, file) => sum + (file.bytes ?? 0), 0);
  if (bytes > largeProgramBytesMax)
    throw tooLarge(
      `the files of --file have ${bytes} bytes; a program may have ${largeProgramBytesMax}`,
    );
  const files: SideFile[] = [];
  for (const { name, path } of found) files.push({ name, bytes: await readFile(path) });
  return files.sort((a, b) => (a.name < b.name ? -1 : 1));
}

function checkNamesDiffer(files: readonly InputFile[], option: string): void {
  const paths = new Map<string, string>();
  for (const { name, path } of files) {
    if (paths.has(name))
      throw usageError(
        `${option}: ${paths.get(name)} and ${path} are both called ${name}`,
        'Name the folder above them, or put a pattern in quotes.',
      );
    paths.set(name, path);
  }
}

/**
 * Rewrites the hints of a failure. The default hints mention parameters and `program bench`, which do
 * not apply to a WASI command.
 */
async function explainFailure(error: unknown, job: ReadJob, context: Context): Promise<unknown> {
  if (!(error instanceof CliError)) return error;
  const { cause, code, detail } = error;
  const isForeseen = cause instanceof ClientError && 'failure' in cause.detail;
  if (!isForeseen && code !== 'JOB_ITEM_FAILED') return error;
  const failure = isForeseen ? undefined : (cause as JobFailure | undefined);
  const item = failure === undefined || failure.subtask === null ? null : failure.item;
  const said = item === null ? '' : await failureAgain(item, job, context);
  const message = `${error.message}${said}`;
  const status = /\(exit status (\d+)/.exec(message)?.[1];
  const hint = [
    ...detail.hint.split('\n').filter((line) => !/^Look |--params|anwansi program /.test(line)),
    ...(status === undefined ? [] : [`If that status is no failure: --ok-status 0,${status}.`]),
  ].sort((a, b) => Number(a.startsWith('More:')) - Number(b.startsWith('More:')));
  return new CliError({ ...detail, message, hint: hint.join('\n') }, { cause });
}

async function failureAgain(index: number, job: ReadJob, context: Context): Promise<string> {
  const again = await runAgain(index, job, context);
  return again === null
    ? ''
    : `; it is ${placeText(again.item)}${again.said === null ? '' : ` (${again.said})`}`;
}

function placeText({ line, file }: { readonly line: number; readonly file?: string | undefined }) {
  return line === 0 ? `the file ${file}` : `from line ${line} of ${file ?? 'the input'}`;
}
