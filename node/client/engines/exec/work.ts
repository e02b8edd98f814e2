/**
 * The engine of WASI commands: links an unchanged command into a program, and opens its input.
 *
 * The command runs once for each item, and sees no other item. An item is about 1 MiB of whole lines
 * on standard input or, with `each`, one whole file. The outputs of all items are combined in one of
 * a few fixed ways, such as joining or adding them, so there are no laws to test.
 *
 * - The *setting* (how to cut and combine, memory, accepted exit statuses) and the *side files* are
 *   linked into the program by `node/engines/wasi/`.
 * - Arguments and environment variables are the job's parameters.
 * - `node/verifier/exec/` finds out whether the result differs from one run over the whole input. Such
 *   a job runs as one item if its input fits, and is refused otherwise.
 *
 * A failure is reported with the place of its item in the input, and with the command's exit status.
 */

import { joinBytes, sameBytes, utf8 } from '../../../../protocol/bytes.ts';
import { decompressedPath } from '../../../../protocol/input/numbered.ts';
import {
  itemBytesMax,
  largeProgramBytesMax,
  parameterBytesMax,
} from '../../../../protocol/params.ts';
import { claimedJob } from '../../../../protocol/receipt/job/bundle.ts';
import { programNameMax } from '../../../../protocol/wasm/manifest.ts';
import { parseTime } from '../../../engines/wasi/clock.ts';
import { commandProgram } from '../../../engines/wasi/command.ts';
import { tooLarge } from '../../../engines/wasi/error.ts';
import { hidesDevice } from '../../../engines/wasi/link.ts';
import {
  type CommandSetting,
  commandParameters,
  type LinkerVersion,
  mayOmitFiles,
  type SideFile,
} from '../../../engines/wasi/origin.ts';
import type { InputFile } from '../../../program/input.ts';
import { invalidOptions } from '../../../program/job-error.ts';
import type { Program } from '../../../program/program.ts';
import { checkCut, hasSeveralParts } from '../../../verifier/exec/cut-check.ts';
import { commandInput } from '../../../verifier/exec/input.ts';
import { fewNames } from '../../../verifier/text.ts';
import type { EngineContext, JobWork } from '../../jobs/engine.ts';
import { type InputRequest, openInput } from '../../jobs/job-input.ts';
import { type JobFile, openFiles } from '../../jobs/open-files.ts';
import { type OutputRequest, withOutputs } from '../../jobs/outputs.ts';
import { earlierReceipts } from '../../jobs/receipt-file.ts';
import { cutDependent } from '../../jobs/submit.ts';
import { explainCommand } from './explain.ts';
import { unwrittenNote } from './unwritten.ts';

/** How a command or a Python script is run. */
export type InvocationRequest = InputRequest &
  OutputRequest &
  Pick<CommandSetting, 'memoryMiB' | 'okStatuses'> & {
    readonly args: readonly string[];
    /** Environment variables, each as `NAME=VALUE`. */
    readonly env: readonly string[];
    /** Files that the command finds in its own folder. */
    readonly file: readonly JobFile[];
    readonly combine?: CommandSetting['combine'] | undefined;
    readonly cut?: Exclude<CommandSetting['cut'], 'none'> | undefined;
    readonly header?: boolean | undefined;
    readonly decompress?: boolean | undefined;
    readonly extension?: string | undefined;
    /** When the clock starts, in ISO 8601. */
    readonly time?: string | undefined;
  };

export type CommandRequest = InvocationRequest & {
  /** The module, or in Node its path. */
  readonly module: string | Uint8Array;
};

/** A linked command, and what its engine tells the user about it. */
export type LinkedCommand = Required<Pick<JobWork, 'program' | 'parameters' | 'explain'>> & {
  /** The name in messages. */
  readonly name: string;
  readonly setting: CommandSetting;
  /** Returns warnings about the input, before any of it is run. */
  readonly checkInput?: (files: readonly InputFile[]) => Promise<readonly string[]>;
  /** Runs if the input has several items. Says how the result depends on the cut, if it does. */
  readonly checkCut: typeof checkCut;
  /** Runs if the measured items succeeded. */
  readonly checkOutput?: JobWork['preflight'];
  /** Prepares the same job with `cut` set to `whole`. */
  readonly whole: (context: EngineContext) => Promise<JobWork>;
};

/** Leaves room for the line that numbers an item. */
const uncutBytesMax = itemBytesMax - 1_024;

/** @throws JobError, CommandError, ClientError */
export async function commandWork(
  request: CommandRequest,
  context: EngineContext,
): Promise<JobWork> {
  const name = typeof request.module === 'string' ? nameOf(request.module) : 'command';
  const setting = settingOf(name, request, context);
  const env = variablesOf(request, context);
  const parameters = commandParameters({ args: [name, ...request.args], env });
  checkLength(parameters, context);
  const module =
    typeof request.module === 'string'
      ? await context.host.readCommand(request.module)
      : new Uint8Array(request.module);
  const files = await sideFiles(request.file, 'file', context);
  const program = await programOf(module, setting, files, request, context);
  const whole: LinkedCommand['whole'] = (quiet) =>
    commandWork({ ...request, file: files.map(asContent), cut: 'whole' }, quiet);
  return linkedWork(
    { name, program, parameters, setting, checkCut, explain: explainCommand, whole },
    request,
    context,
  );
}

/** Opens the input and the output of a linked command. @throws JobError, ClientError */
export async function linkedWork(
  command: LinkedCommand,
  request: InvocationRequest,
  context: EngineContext,
): Promise<JobWork> {
  const { name, program, parameters, setting, explain } = command;
  const { emit, option } = context;
  const { cut } = setting;
  const { files, data } = await openInput(request, cut === 'each', context);
  const convertsFiles = cut === 'each' && setting.combine === 'files';
  const named = files.map((file) =>
    setting.decompress ? { ...file, name: decompressedPath(file.name) } : file,
  );
  if (convertsFiles) checkNamesDiffer(named, option('each'));
  const work = await withOutputs(program, request, context);
  const runs = {
    lines: 'once per item of about 1 MiB of whole lines, in isolation, as under `parallel --pipe`',
    whole: 'once per file, in isolation',
    each: 'once per file, in isolation',
    none: `once, with an empty standard input, because no ${option('input')} is given`,
  };
  emit({ kind: 'note', isRoutine: true, text: `${name} runs ${runs[cut]}` });
  // The files of a data set may be in a remote store.
  const problems = data === undefined ? await command.checkInput?.(files) : undefined;
  for (const text of problems ?? []) emit({ kind: 'warning', text });
  // An incremental run has several jobs, and one warning of each kind is enough.
  let damage: string | null = null;
  const refuse = (reason: string): Error =>
    cutDependent(reason, `Nothing was submitted. To submit it anyway, add ${option('unchecked')}.`);
  let outputWarnings: readonly string[] = [];
  const preflight: JobWork['preflight'] = async (sandboxed, job, isPart) => {
    const { items, measured } = job;
    if (damage !== null) throw refuse(damage);
    if (measured.unrun !== null || measured.items.some((item) => item.class !== null)) return [];
    const warnings: string[] = [];
    if (outputWarnings.length === 0) {
      outputWarnings = (await command.checkOutput?.(sandboxed, job, isPart)) ?? [];
      warnings.push(...outputWarnings);
    }
    if (!(isPart || hasSeveralParts(setting, items.count))) return warnings;
    const item = async (): Promise<Uint8Array | null> => {
      const source = await items.source(items.largest ?? 0);
      return source.kind === 'file' ? sandboxed.files.read(source.path) : null;
    };
    const trial = { item, limits: measured.limits, sandbox: async () => sandboxed };
    const fault = await command.checkCut({ ...setting, name }, trial);
    if (fault !== null) throw refuse(fault);
    return warnings;
  };
  const isOneFile = files.length === 1 && data === undefined && !setting.decompress;
  const fitsOneItem = isOneFile && (files[0]!.bytes ?? Infinity) <= uncutBytesMax;
  const paths = named.map((file) => file.name);
  return {
    ...work,
    parameters,
    input: cut === 'none' ? null : commandInput(files, setting, (text) => (damage ??= text)),
    data,
    isLawful: true,
    preflight,
    // The user has seen the notes and warnings of this work already.
    uncut:
      fitsOneItem && request.cut === undefined
        ? () => command.whole({ ...context, emit: () => {} })
        : undefined,
    resultNote: (result) => (mayOmitFiles(setting) ? unwrittenNote(name, paths, result) : null),
    explain,
  };
}

/** A receipts file that began with version 1 of the linker continues with that version. */
async function programOf(
  module: Uint8Array,
  setting: CommandSetting,
  files: readonly SideFile[],
  { since }: CommandRequest,
  context: EngineContext,
): Promise<Program> {
  const { cut, header, decompress } = setting;
  const link = (linker: LinkerVersion): Promise<Program> =>
    commandProgram(module, { ...setting, linker }, files);
  if (setting.time !== undefined) return link(3);
  if (header || decompress || cut === 'none') return link(2);
  const earlier = await earlierReceipts(since, context);
  if (earlier === null) return link(2);
  const first = await link(1);
  if (!hasRun(earlier, first)) return link(2);
  if (mayOmitFiles(setting))
    context.emit({
      kind: 'warning',
      text:
        `${since} was started by an earlier release, so an input for which the command writes ` +
        'nothing still gives an empty file. Start a new receipts file to change that',
    });
  return first;
}

function hasRun(bundle: Uint8Array, { bytes }: Program): boolean {
  const ran = claimedJob(bundle, [bytes])?.program;
  return ran !== undefined && sameBytes(ran, bytes);
}

export function settingOf(
  name: string,
  request: InvocationRequest,
  { option }: EngineContext,
): CommandSetting {
  const { input, each, out, cut, extension = '', header = false, decompress = false } = request;
  const inputOption = option('input');
  const eachOption = option('each');
  const isEach = each.length > 0 || cut === 'each';
  const hasInput = request.data.length + each.length + input.length > 0;
  const needsInput = cut !== undefined || header || decompress;
  if (hasInput ? each.length > 0 && input.length > 0 : needsInput)
    throw invalidOptions(
      hasInput
        ? `${inputOption} and ${eachOption} cannot be used together`
        : 'the command has no input',
      `Give ${inputOption} PATH to run it on parts of files, or ${eachOption} PATH to run it on each file.`,
    );
  if (isEach && header)
    throw invalidOptions(
      `${eachOption} takes whole files, which have their own header rows`,
      `Leave out ${option('header')}, or use ${inputOption}.`,
    );
  if (isEach && cut === 'lines')
    throw invalidOptions(
      `${eachOption} takes whole files`,
      `Leave out ${option('cut')}, or use ${inputOption}.`,
    );
  const { combine = isEach && out !== undefined ? 'files' : 'concat' } = request;
  if (extension !== '' && !(isEach && combine === 'files'))
    throw invalidOptions(
      `${option('extension')} can only be used with ${eachOption}`,
      `Add ${eachOption} PATH ${option('out')} FOLDER.`,
    );
  if (!/^(\.?\w[\w.+-]{0,31})?$/.test(extension))
    throw invalidOptions(
      `${option('extension')} ${extension} is not a valid extension`,
      'Use an extension such as html.',
    );
  const time = request.time === undefined ? undefined : parseTime(request.time);
  if (time === null)
    throw invalidOptions(
      `${option('time')} ${request.time} is not a date or time from 1970 to 2199`,
      'Write it like 2024-03-15, 2024-03-15T09:30Z or 2024-03-15T09:30:00+01:00.',
    );
  return {
    ...(time !== undefined && { time }),
    name,
    combine,
    cut: isEach ? 'each' : (cut ?? (hasInput ? 'lines' : 'none')),
    header,
    decompress,
    memoryMiB: request.memoryMiB,
    okStatuses: [...new Set(request.okStatuses)].sort((a, b) => a - b),
    extension: extension.replace(/^\./, ''),
  };
}

/** The name of a command: that of its file, without `.wasm`. */
function nameOf(path: string): string {
  const separator = globalThis.process?.platform === 'win32' ? /[/\\]/ : '/';
  const file = path.split(separator).at(-1)!;
  return file
    .replace(/\.wasm$/, '')
    .slice(0, programNameMax)
    .toWellFormed();
}

/** The environment of a command. The last value of a variable counts. @throws JobError */
export function variablesOf({ env }: InvocationRequest, { option }: EngineContext): string[] {
  const odd = env.find((one) => !/^[^=]+=/.test(one));
  if (odd !== undefined)
    throw invalidOptions(
      `${option('env')} ${odd} has no value`,
      `Write it like ${option('env')} NAME=VALUE. Validators and readers of the receipt see it.`,
    );
  return [...new Map(env.map((one) => [one.split('=', 1)[0], one])).values()];
}

/** @throws JobError if the parameters are too long */
export function checkLength(parameters: string, { option }: EngineContext): void {
  const bytes = utf8(parameters).length;
  if (bytes <= parameterBytesMax) return;
  throw invalidOptions(
    `the arguments and variables have ${bytes} bytes; at most ${parameterBytesMax} are allowed`,
    `Put long strings into a file, and give it with ${option('file')}.`,
  );
}

/** Reads the files of an option, sorted by name. @throws JobError, CommandError, ClientError */
export async function sideFiles(
  sources: readonly JobFile[],
  optionName: 'file' | 'with',
  { host, option, emit }: EngineContext,
): Promise<SideFile[]> {
  const found = await openFiles(sources, optionName, host.findLinkedFiles);
  checkNamesDiffer(found, option(optionName));
  const hiding = found.find(({ name }) => hidesDevice(name));
  if (hiding !== undefined && optionName === 'file')
    throw invalidOptions(
      `${option('file')} ${hiding.path}: /dev and /tmp are reserved in the sandbox`,
      'Rename it.',
    );
  const checkSize = (bytes: number): void => {
    if (bytes <= largeProgramBytesMax) return;
    throw tooLarge(
      `the files of ${option(optionName)} have ${bytes} bytes; the limit for a program is ${largeProgramBytesMax}`,
    );
  };
  checkSize(found.reduce((sum, file) => sum + (file.bytes ?? 0), 0));
  const files: SideFile[] = [];
  let total = 0;
  for (const file of found) {
    const pieces: Uint8Array[] = [];
    for await (const piece of file.open()) {
      // The size of a stream is known only now.
      checkSize((total += piece.length));
      pieces.push(piece);
    }
    files.push({ name: file.name, bytes: joinBytes(pieces) });
  }
  if (optionName === 'file' && files.length > 0)
    emit({
      kind: 'warning',
      text:
        `the receipt will disclose the whole content of ${fewNames(files.map(({ name }) => name))}, because ` +
        `${option('file')} embeds files in the program. To keep a data file out of the receipt, give it with ${option('each')}`,
    });
  return files.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** A file that has been read is passed on as its content, because a stream cannot be read again. */
export function asContent({ name, bytes }: SideFile): JobFile {
  return { name, data: bytes };
}

function checkNamesDiffer(files: readonly InputFile[], option: string): void {
  const paths = new Map<string, string>();
  for (const { name, path } of files) {
    if (paths.has(name))
      throw invalidOptions(
        `${option}: ${paths.get(name)} and ${path} are both called ${name}`,
        'Pass their parent folder, or a pattern in quotes.',
      );
    paths.set(name, path);
  }
}
