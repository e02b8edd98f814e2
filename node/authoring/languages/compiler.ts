/** What all program languages share: source descriptions, build options, and running a tool. */
import { type ExecFileOptions, execFile } from 'node:child_process';
import { accessSync, constants, statSync } from 'node:fs';
import { basename, delimiter, dirname, isAbsolute, join } from 'node:path';
import { promisify } from 'node:util';
import type { InputForm } from '../../../protocol/input/form.ts';
import { AuthoringError } from '../../program/error.ts';

const run = promisify(execFile);

/** The sources of a program. */
export type ProgramSources = {
  /** Source folders; the first contains the entry file. */
  readonly sources: readonly [string, ...string[]];
  /** The entry file; for C, all files are compiled. */
  readonly entry: string;
  /**
   * Whether it belongs to a project, not to the example programs. Then function names are kept, so
   * that errors can name the function, and in C a stack overflow traps instead of overwriting data.
   */
  readonly isOwn?: true;
  /** The form of the input; by default, items are the bytes of the file. */
  readonly input?: InputForm | undefined;
  /** Whether it is the program of a table. */
  readonly isTable?: boolean;
};

export type BuildOptions = {
  readonly signal?: AbortSignal;
  /**
   * The variables `CC`, `RUSTC` and `PATH` select the compiler of a project. Example programs ignore
   * them.
   */
  readonly environment?: Readonly<Record<string, string | undefined>>;
  /** Called with a line about each tool that is used. */
  readonly tell?: (line: string) => void;
  /** Called with warnings that do not stop the build. */
  readonly warn?: (line: string) => void;
};

/**
 * Compiles sources to a module without imports that exports the functions of the ABI.
 * @throws AuthoringError PROGRAM_TOOL_MISSING, PROGRAM_BUILD_FAILED, PROGRAM_PROJECT
 */
export type Compiler = {
  readonly compile: (
    sources: ProgramSources,
    /** Where to write the module. */
    target: string,
    options: BuildOptions,
  ) => Promise<void>;
  /** Called for the source folder of a new project. */
  readonly prepare?: (source: string) => Promise<void>;
};

/** Timeout for a tool, in milliseconds. */
const toolMsMax = 120_000;

/**
 * Runs a local tool.
 * @throws AuthoringError PROGRAM_BUILD_FAILED with the tool's output
 */
export async function runTool(
  compiler: string,
  command: string,
  args: readonly string[],
  options: Pick<ExecFileOptions, 'cwd' | 'env' | 'signal'>,
): Promise<void> {
  try {
    await run(command, [...args], { ...options, timeout: toolMsMax });
  } catch (cause) {
    options.signal?.throwIfAborted();
    const { stdout = '', stderr = '', message } = cause as Error & Record<string, string>;
    throw buildFailed(compiler, `${stdout}${stderr}`.trim() || message);
  }
}

/** Timeout for a compiler to print its version. */
const versionMsMax = 10_000;

/** The version that a compiler prints, in parentheses; empty if it prints nothing. */
export async function versionOf(
  command: string,
  env: NodeJS.ProcessEnv = process.env,
): Promise<string> {
  const asked = run(command, ['--version'], { env, timeout: versionMsMax });
  const line = (await asked.catch(() => ({ stdout: '' }))).stdout.split('\n')[0]!.trim();
  return line === '' ? '' : ` (${line})`;
}

/** Searched last; the example programs only use tools from here. */
export const systemFolder = '/usr/bin';

/** The executables that `name` can mean: that path, or the files of that name in `PATH` and then in the folder. */
export function findExecutables(name: string, PATH: string, folder: string): string[] {
  const folders = [...PATH.split(delimiter), folder];
  const paths = basename(name) === name ? folders.map((one) => join(one, name)) : [name];
  // A relative entry would depend on the current directory.
  return paths.filter((path) => isAbsolute(path) && isExecutable(path));
}

export function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/** Maximum length kept of a failed compiler's output. */
const outputLengthMax = 8_192;

export function buildFailed(compiler: string, said: string, cause?: unknown): AuthoringError {
  return new AuthoringError(
    {
      code: 'PROGRAM_BUILD_FAILED',
      compiler,
      said: said.slice(0, outputLengthMax),
    },
    { cause },
  );
}

export function sourceless(source: string, what: string): AuthoringError {
  const reason = `${basename(source)}/ does not contain ${what}`;
  return new AuthoringError({ code: 'PROGRAM_PROJECT', folder: dirname(source), reason });
}
