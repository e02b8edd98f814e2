/** Makes the program and the parameters of a job that runs a Python script. */
import { readFile } from 'node:fs/promises';
import { largeProgramBytesMax, programBytesMax } from '../../../protocol/params.ts';
import { cached } from '../../base/cache/cache.ts';
import { admittedParts } from '../../program/admitted.ts';
import { type LinkedModules, readLinkedModules } from '../../program/linked-modules.ts';
import type { Program } from '../../program/program.ts';
import { tooLarge } from '../wasi/error.ts';
import { type CommandSetting, commandParameters, type SideFile } from '../wasi/origin.ts';
import { withTime } from './clock.ts';
import { commandEngine, type PythonBuildOptions } from './engine.ts';
import { linkedPins } from './linked-pins.ts';
import { unpackModules } from './modules.ts';
import { addedFolder, currentEngine, type EngineVersion, sourceVariable } from './release.ts';
import {
  commandName,
  filesTooLarge,
  linkScript,
  linkStandIn,
  type ScriptVariant,
  scriptSetting,
  scriptVariants,
  tailOf,
  variantOf,
  withEngine,
} from './script-layout.ts';

export type ScriptJob = {
  /** The script's file name. */
  readonly name: string;
  readonly source: string;
  readonly args: readonly string[];
  /** Each as `NAME=VALUE`. The source replaces a variable that has its name. */
  readonly env: readonly string[];
  readonly setting: CommandSetting;
  /** The files of `--file`. */
  readonly files: readonly SideFile[];
  /** The files of `--with`, as they were given. */
  readonly added: readonly SideFile[];
  /** Whether seats keep output files that do not fit into the result. */
  readonly keepsFiles?: boolean;
  /** Default: the current version. */
  readonly engine?: EngineVersion;
  /** When the clock starts, in seconds since 1970. It needs version 2. */
  readonly time?: number | undefined;
};

/** Larger modules might not fit with their bytecode, so version 2 packs them. */
const unpackedBytesMax = 3 * 2 ** 20;

/** The caller checks the size of the parameters. @throws PythonError, CommandError */
export async function scriptProgram(
  job: ScriptJob,
  options: PythonBuildOptions = {},
): Promise<{ readonly program: Program; readonly parameters: string }> {
  const { files, added, keepsFiles = false } = job;
  const setting = scriptSetting(job.setting);
  const isKept = keepsFiles && setting.cut === 'each' && setting.combine === 'files';
  const parts = {
    setting,
    isKept,
    files,
    added,
    bytecode: await compileAdded(added, options, job.engine),
  };
  const standIn = await linkStandIn(parts, await readLinkedModules());
  const bytes = withEngine(standIn, await linkedEngine(variantOf(parts), options, job.engine));
  if (bytes.length > largeProgramBytesMax) throw filesTooLarge(tailOf(standIn).length);
  // The released engine is admissible, and the stand-in has everything else.
  const { exports, manifest } = admittedParts(standIn.bytes, ({ reason }) => tooLarge(reason));
  const firstRefusal = (advice: string): Error =>
    tooLarge(`Python has more than ${programBytesMax} bytes; ${advice}`);
  const variables = [...job.env, `${sourceVariable}=${job.source}`];
  const env = [...new Map(variables.map((one) => [one.split('=', 1)[0], one])).values()];
  return {
    program: { name: commandName, bundled: false, bytes, exports, manifest, firstRefusal },
    parameters: commandParameters({
      args: [commandName, job.name, ...job.args],
      env: withTime(env, job.time),
    }),
  };
}

/** The bytecode of the added modules, in the order of their names. @throws PythonError */
export async function compileAdded(
  added: readonly SideFile[],
  options: PythonBuildOptions,
  engine: EngineVersion = currentEngine,
): Promise<SideFile[]> {
  if (added.length === 0) return [];
  const { compileSources } = await import('./compile.ts');
  const modules = await unpackModules(added);
  const compress =
    engine > 1 && modules.reduce((sum, { bytes }) => sum + bytes.length, 0) > unpackedBytesMax;
  const compiled = await compileSources(modules, `/${addedFolder}`, { ...options, compress });
  return [...compiled].map(([name, bytes]) => ({ name, bytes }));
}

/** The engine, linked with the example of a variant. @throws PythonError */
export async function linkedEngine(
  variant: ScriptVariant,
  options: PythonBuildOptions,
  version: EngineVersion = currentEngine,
): Promise<Uint8Array> {
  return cached('python-linked', linkedPins[`${version} ${variant}`]!, async () => {
    const engine = await commandEngine(options);
    return (await linkScript(engine, scriptVariants[variant], await engineModules(version))).bytes;
  });
}

/** The shims of all versions give the same tail and differ only in `anw_map`, so they share a stand-in. */
export async function engineModules(engine: EngineVersion): Promise<LinkedModules> {
  const modules = await readLinkedModules();
  if (engine === 1) return modules;
  const shim = await readFile(
    new URL('../../../programs/runtime/python/shim-2.wasm', import.meta.url),
  );
  return { ...modules, shims: { ...modules.shims, 2: new Uint8Array(shim) } };
}
