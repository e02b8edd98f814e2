/**
 * The engine of Python scripts: runs CPython as a WASI command, with the script in the parameters.
 *
 * A script runs once for each item, exactly like a command, so options, inputs and outputs are those of
 * `../exec/`. The host links the program (`node/python/`), because that needs files and a cache.
 *
 * - This file reads the script and its *added modules*: .py files, package folders and wheels.
 * - `cut-check.ts` warns about a script that seems to expect the whole input.
 * - `explain.ts` shows the traceback of a failure, with advice for common exceptions.
 *
 * The source is public: validators and readers of the receipt see it.
 */
import { joinBytes } from '../../../../protocol/bytes.ts';
import { ClientError } from '../../../program/error.ts';
import type { InputFile } from '../../../program/input.ts';
import { invalidOptions } from '../../../program/job-error.ts';
import { passedSource } from '../../../python/loader.ts';
import { sourceVariable } from '../../../python/release.ts';
import type { ScriptJob } from '../../../python/script.ts';
import { requireText } from '../../../python/source.ts';
import type { SideFile } from '../../../wasi/origin.ts';
import type { EngineContext, JobWork } from '../../jobs/engine.ts';
import { type JobFile, openFiles } from '../../jobs/open-files.ts';
import { keepsFiles } from '../../jobs/outputs.ts';
import {
  checkLength,
  earlierReceipts,
  hasRun,
  type InvocationRequest,
  linkedWork,
  settingOf,
  sideFiles,
  variablesOf,
} from '../exec/work.ts';
import { scriptCutCheck } from './cut-check.ts';
import { explainScript, unsupportedPackage } from './explain.ts';
import { inputWarnings } from './input-check.ts';

export type ScriptRequest = InvocationRequest & {
  readonly script: JobFile;
  readonly with: readonly JobFile[];
};

/** A larger file is more likely data that was given in place of the script. */
const scriptBytesMax = 2 ** 20;

/** @throws JobError, PythonError, CommandError, ClientError */
export async function scriptWork(request: ScriptRequest, context: EngineContext): Promise<JobWork> {
  const { option } = context;
  const setting = settingOf('python', request, context);
  const script = await readScript(request.script, context);
  const { name } = script;
  const env = variablesOf(request, context);
  if (env.some((one) => one.startsWith(`${sourceVariable}=`)))
    throw invalidOptions(`${option('env')}: ${sourceVariable} is reserved`, 'Choose another name.');
  const files = await sideFiles(request.file, 'file', context);
  const added = await readAdded(request.with, context);
  const { args } = request;
  const text = requireText(name, script.bytes);
  const warning = clockWarning(text);
  if (warning !== null) context.emit({ kind: 'warning', text: warning });
  const source = passedSource(text, { args: [setting.name, name, ...args], env });
  if (source !== text) added.push(script);
  const job = { name, source, args, env, setting, files, added, keepsFiles: keepsFiles(request) };
  const { program, parameters } = await linkedScript(job, request, context);
  checkLength(parameters, context);
  const command = {
    program,
    parameters,
    name,
    setting,
    checkInput: (input: readonly InputFile[]) => inputWarnings(text, input),
    checkCut: scriptCutCheck(option),
    explain: explainScript({ ...setting, name }, context),
  };
  return linkedWork(command, request, context);
}

/** A receipts file of version 1 of the engine continues with that version. */
async function linkedScript(
  job: ScriptJob,
  { since }: ScriptRequest,
  context: EngineContext,
): Promise<Pick<JobWork, 'program' | 'parameters'>> {
  const current = await context.host.linkScript(job);
  const earlier = await earlierReceipts(since, context);
  if (earlier === null || hasRun(earlier, current.program)) return current;
  const first = await context.host.linkScript({ ...job, engine: 1 });
  if (!hasRun(earlier, first.program)) return current;
  context.emit({
    kind: 'warning',
    text:
      `${since} was started with version 1 of the Python engine, so readers who do not compare ` +
      'the input get a caution. Start a new receipts file to change that',
  });
  return first;
}

/** `time.time()` is left out, because scripts mostly use it to measure durations. */
export function clockWarning(source: string): string | null {
  const call = /\.((?:today|now|utcnow)(?=\()|(?:localtime|gmtime)(?=\(\)))/.exec(source)?.[1];
  return call === undefined
    ? null
    : `the script calls ${call}(), but the sandbox's clock starts in 1970: pass the date as an argument`;
}

async function readScript(script: JobFile, { host }: EngineContext): Promise<SideFile> {
  const notScript = (reason: string): Error =>
    invalidOptions(reason, 'Give one .py file as the script.');
  if (typeof script === 'string' && script.includes('\n'))
    throw invalidOptions(
      'a script that is passed as a string is treated as a path',
      'Pass source code as bytes: new TextEncoder().encode(source).',
    );
  const [file] = await openFiles([script], 'script.py', host.findLinkedFiles).catch(
    (error: unknown) => {
      if (!isNotFound(error)) throw error;
      const reason = 'the script does not exist';
      throw new ClientError({
        code: 'PROGRAM_NOT_FOUND',
        program: `${script}`,
        reason,
        meant: null,
      });
    },
  );
  if (file === undefined || file.isFound) throw notScript(`${script} is a folder or a pattern`);
  // A notebook is JSON, which Python may evaluate without any error or output.
  if (file.name.endsWith('.ipynb'))
    throw invalidOptions(
      `${file.name} is a notebook`,
      'Export it: jupyter nbconvert --to script NOTEBOOK',
    );
  const pieces: Uint8Array[] = [];
  let total = 0;
  for await (const piece of file.open()) {
    if ((total += piece.length) > scriptBytesMax)
      throw notScript(
        `${file.name} exceeds the limit of ${scriptBytesMax / 2 ** 20} MiB for a script`,
      );
    pieces.push(piece);
  }
  return { name: file.name, bytes: joinBytes(pieces) };
}

async function readAdded(sources: readonly JobFile[], context: EngineContext): Promise<SideFile[]> {
  const { option } = context;
  const found = await sideFiles(sources, 'with', context).catch((error: unknown) => {
    if (!isNotFound(error)) throw error;
    const { path } = error.detail;
    throw invalidOptions(
      `${option('with')} ${path}: there is no such file or folder`,
      unsupportedPackage(path.split(/[/\\]/).at(-1)!) ??
        'Give a path, not the name of a package. To get a wheel: pip download PACKAGE',
    );
  });
  const other = found.find(({ name }) => !/\/|\.(py|whl|so|pyd)$/.test(name));
  if (other !== undefined)
    throw invalidOptions(
      `${option('with')} ${other.name}: expected a .py file, a package folder or a .whl file`,
      `Give data files with ${option('file')}. To make a wheel of a source archive: pip wheel ARCHIVE`,
    );
  // Local bytecode is never used, and would only make the receipt larger.
  return found.filter(({ name }) => !name.endsWith('.pyc'));
}

function isNotFound(error: unknown): error is { readonly detail: { readonly path: string } } {
  return error instanceof ClientError && error.code === 'INPUT_NOT_FOUND';
}
