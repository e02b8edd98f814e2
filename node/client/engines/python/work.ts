/**
 * The engine of Python scripts: runs CPython as a WASI command, with the script in the parameters.
 *
 * A script runs once for each item, exactly like a command, so options, inputs and outputs are those of
 * `../exec/`. The host links the program (`node/engines/python/`), because that needs files and a cache.
 *
 * - This file reads the script and its *added modules*: .py files, package folders and wheels.
 * - `node/verifier/python/cut-check.ts` detects a script that seems to expect the whole input.
 * - `discarded.ts` finds output that would be lost, and `dependencies.ts` warns about missing packages.
 * - `explain.ts` shows the traceback of a failure, with advice for common exceptions.
 *
 * The source is public: validators and readers of the receipt see it.
 */
import { claimedJob } from '../../../../protocol/receipt/job/bundle.ts';
import { wholeWithin } from '../../../base/async.ts';
import { timedCall, timeVariable, withTime } from '../../../engines/python/clock.ts';
import { passedSource } from '../../../engines/python/loader.ts';
import {
  currentEngine,
  type EngineVersion,
  sourceVariable,
} from '../../../engines/python/release.ts';
import { requireText } from '../../../engines/python/source.ts';
import { daySeconds, timeText } from '../../../engines/wasi/clock.ts';
import { type CommandSetting, commandCall, type SideFile } from '../../../engines/wasi/origin.ts';
import { ClientError } from '../../../program/error.ts';
import { invalidOptions, JobError } from '../../../program/job-error.ts';
import { scriptCutCheck } from '../../../verifier/python/cut-check.ts';
import { inputWarnings } from '../../../verifier/python/input-check.ts';
import type { EngineContext, JobWork } from '../../jobs/engine.ts';
import { type JobFile, openFiles } from '../../jobs/open-files.ts';
import { keepsFiles } from '../../jobs/outputs.ts';
import { earlierReceipts } from '../../jobs/receipt-file.ts';
import {
  asContent,
  checkLength,
  type InvocationRequest,
  type LinkedCommand,
  linkedWork,
  settingOf,
  sideFiles,
  variablesOf,
} from '../exec/work.ts';
import { missingDependencies } from './dependencies.ts';
import { discardedWarnings } from './discarded.ts';
import { explainScript, unsupportedPackage } from './explain.ts';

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
  for (const reserved of [sourceVariable, timeVariable])
    if (env.some((one) => one.startsWith(`${reserved}=`)))
      throw invalidOptions(`${option('env')}: ${reserved} is reserved`, 'Choose another name.');
  const files = await sideFiles(request.file, 'file', context);
  const added = await readAdded(request.with, context);
  const read = {
    script: asContent(script),
    file: files.map(asContent),
    with: added.map(asContent),
  };
  const { args } = request;
  const text = requireText(name, script.bytes);
  const missing = await missingDependencies(text, added);
  if (missing.length > 0)
    context.emit({
      kind: 'warning',
      text: [
        `${name} declares dependencies that were not added: ${missing.join(', ')}. Give their wheels with ${option('with')}; \`pip download\` fetches them.`,
        ...missing.flatMap((one) => unsupportedPackage(one) ?? []),
      ].join(' '),
    });
  const version = await versionOf(setting, request, context);
  // Version 1 accepted any zone, and its receipts files must continue.
  const zone = env.find((one) => /^TZ=(?!(:?(Etc\/)?UTC0?)?$)/.test(one));
  if (zone !== undefined && version.engine > 1)
    throw invalidOptions(
      `${option('env')} ${zone} is not supported, because the local time of a script is always UTC`,
      `Convert times with zoneinfo, and add the tzdata wheel with ${option('with')}.`,
    );
  const source = passedSource(text, {
    args: [setting.name, name, ...args],
    env: withTime(env, version.time),
  });
  if (source !== text) added.push(script);
  const job = { name, source, args, env, setting, files, added, keepsFiles: keepsFiles(request) };
  const { program, parameters } = await context.host.linkScript({ ...job, ...version });
  checkLength(parameters, context);
  const command: LinkedCommand = {
    program,
    parameters,
    name,
    setting,
    checkInput: (input) => inputWarnings(text, input),
    checkCut: scriptCutCheck(option),
    checkOutput: (sandboxed, sample) =>
      discardedWarnings({ ...setting, name }, sandboxed, sample, option),
    explain: explainScript({ ...setting, name }, context),
    whole: (quiet) => scriptWork({ ...request, ...read, cut: 'whole' }, quiet),
  };
  return linkedWork(command, request, context);
}

/** A receipts file continues with the engine and the time of its first run. Only version 1 has no time. */
async function versionOf(
  setting: CommandSetting,
  { since }: ScriptRequest,
  context: EngineContext,
): Promise<{ readonly engine: EngineVersion; readonly time?: number }> {
  const earlier = await earlierReceipts(since, context);
  const job = earlier && claimedJob(earlier);
  const call = job && commandCall(job.parameters, setting);
  if (call === null) {
    const today = Math.floor(Date.now() / 1_000 / daySeconds) * daySeconds;
    return { engine: currentEngine, time: setting.time ?? today };
  }
  const { time, env } = timedCall(call, currentEngine);
  const kept = `${since} keeps the time of its first run, so the script's clock starts at ${timeText(time)}`;
  if ((setting.time ?? time) !== time)
    throw new JobError({
      code: 'SINCE_OTHER_JOB',
      message: `${kept}. Leave out ${context.option('time')}, or start a new receipts file`,
    });
  if (env.length < call.env.length) {
    context.emit({ kind: 'note', text: kept });
    return { engine: currentEngine, time };
  }
  context.emit({
    kind: 'warning',
    text:
      `${kept}. It also keeps version 1 of the Python engine, which ignores TZ and locales, and for ` +
      'which readers get cautions. Start a new receipts file to change that',
  });
  return { engine: 1 };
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
  const bytes = await wholeWithin(file.open(), scriptBytesMax);
  if (bytes === null)
    throw notScript(
      `${file.name} exceeds the limit of ${scriptBytesMax / 2 ** 20} MiB for a script`,
    );
  return { name: file.name, bytes };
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
