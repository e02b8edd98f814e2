/** The function `exec` of `anwansi/client`. */

import { type CommandSetting, combiners, memoryMiBRange } from '../../../engines/wasi/origin.ts';
import { invalidOptions, JobError } from '../../../program/job-error.ts';
import {
  type CallOptions,
  checkInteger,
  listOf,
  runVerified,
  type VerifiedResult,
} from '../../jobs/library.ts';
import type { JobFile } from '../../jobs/open-files.ts';
import type { InvocationRequest } from './work.ts';

/** The options of {@link exec}. */
export type ExecOptions = CallOptions & {
  readonly args?: readonly string[] | undefined;
  /** Environment variables. Validators and readers of the receipt see them. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  /** Files, of which the command reads one part at a time. */
  readonly input?: JobFile | readonly JobFile[] | undefined;
  /** Files, of which the command gets one whole file at a time. */
  readonly each?: JobFile | readonly JobFile[] | undefined;
  /** In Node: the name of a data set as the input. */
  readonly data?: string | undefined;
  /** Files that the command finds in its own folder. */
  readonly file?: JobFile | readonly JobFile[] | undefined;
  /** How outputs become one result (default: `files` with `each` and `out`, otherwise `concat`). */
  readonly combine?: CommandSetting['combine'] | undefined;
  readonly cut?: Exclude<CommandSetting['cut'], 'none'> | undefined;
  /** Gives each item the header row of a CSV input, and keeps one header in the joined output. */
  readonly header?: boolean | undefined;
  /** Decompresses gzip and zstd inputs before the command reads them. */
  readonly decompress?: boolean | undefined;
  /** With `each`, the extension of the files that hold the standard output. */
  readonly extension?: string | undefined;
  /** When the clock starts, as a Date or in ISO 8601 (default: 1970, but 00:00 UTC today for Python). */
  readonly time?: Date | string | undefined;
  /** The most memory that the command may take (default: the maximum). */
  readonly memoryMiB?: number | undefined;
  /** Exit statuses that count as success (default: 0). */
  readonly okStatus?: readonly number[] | undefined;
  /** In Node: the folder or `s3://` prefix for a result that consists of files. */
  readonly out?: string | undefined;
};

export const execOptionNames = [
  'args',
  'env',
  'input',
  'each',
  'data',
  'file',
  'combine',
  'cut',
  'header',
  'decompress',
  'extension',
  'time',
  'memoryMiB',
  'okStatus',
  'out',
] as const satisfies readonly (keyof ExecOptions)[];

/**
 * Runs an unchanged WASI command on each item of an input, and verifies the result on this computer.
 * @param module - A module for WASI preview 1, or in Node its path.
 * @throws an AnwansiError, which has a `code`; the signal's reason
 */
export function exec(module: string | Uint8Array, options: ExecOptions): Promise<VerifiedResult> {
  return runVerified(options, execOptionNames, async (context) => {
    const request = { ...invocationOf(options), module };
    return (await import('./work.ts')).commandWork(request, context);
  });
}

/** Validates the options that `exec` and `python` share. @throws JobError */
export function invocationOf(options: Omit<ExecOptions, 'node'>): InvocationRequest {
  const { memoryMiB = memoryMiBRange.max, okStatus = [0], args = [], env = {} } = options;
  checkInteger('memoryMiB', memoryMiB, memoryMiBRange.min, memoryMiBRange.max);
  for (const status of okStatus) checkInteger('okStatus', status, 0, 255);
  checkChoice('combine', options.combine, combiners);
  checkChoice('cut', options.cut, ['lines', 'whole', 'each']);
  checkChoice('header', options.header, [true, false]);
  checkChoice('decompress', options.decompress, [true, false]);
  const request = {
    args,
    env: Object.entries(env).map(([name, value]) => `${name}=${value}`),
    input: listOf(options.input),
    each: listOf(options.each),
    data: listOf(options.data),
    file: listOf(options.file),
    combine: options.combine,
    cut: options.cut,
    header: options.header,
    decompress: options.decompress,
    extension: options.extension,
    time: options.time instanceof Date ? `${options.time.toJSON()}` : options.time,
    memoryMiB,
    okStatuses: okStatus,
    out: options.out,
    since: options.since,
  };
  // An empty list is more likely a search that found nothing than a request to run without input.
  const isEmpty = request.input.length + request.each.length + request.data.length === 0;
  if (isEmpty && (options.input ?? options.each) !== undefined)
    throw invalidOptions(
      'the command has no input',
      'To run it without input, leave out input and each.',
    );
  return request;
}

function checkChoice<T>(name: string, value: T | undefined, choices: readonly T[]): void {
  if (value === undefined || choices.includes(value)) return;
  const message = `${name}: expected one of ${choices.join(', ')}, not ${value}`;
  throw new JobError({ code: 'USAGE', message });
}
