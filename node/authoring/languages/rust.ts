/** Compiles Rust programs with a locally installed rustc; cargo and crates are not used. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { AuthoringError } from '../../program/error.ts';
import {
  type Compiler,
  findExecutables,
  runTool,
  sourceless,
  systemFolder,
  versionOf,
} from './compiler.ts';

const run = promisify(execFile);

const target = 'wasm32-unknown-unknown';
/** Timeout for rustc to print its folders, in milliseconds. */
const printMsMax = 60_000;

export const rust: Compiler = {
  compile: async ({ sources: [cwd], entry }, file, { signal, environment = {}, tell }) => {
    if (!existsSync(join(cwd, entry))) throw sourceless(cwd, entry);
    const { rustc, root } = await findRust(environment, cwd);
    const env = environmentOf(rustc, environment);
    tell?.(`compiled by ${rustc}${await versionOf(rustc, env)}`);
    const options = ['--edition=2021', '--crate-name=program', '--crate-type=cdylib'];
    options.push(`--target=${target}`, '-Cpanic=abort', '-Cstrip=debuginfo');
    options.push('-Copt-level=3', '-Clto=fat', '-Ccodegen-units=1');
    // An overflow traps, with its line, instead of giving a wrong result.
    options.push('-Coverflow-checks=on');
    // Enough stack for a few thousand nested calls and memory for a small item. Each page costs fuel.
    const link = ['-zstack-size=262144', '--initial-memory=1048576', '--max-memory=268435456'];
    options.push(...[...link, '--demangle'].map((option) => `-Clink-arg=${option}`));
    // Messages name the project's and the library's files, but not their location on disk.
    options.push(`--remap-path-prefix=${cwd}/=`, `--remap-path-prefix=${root}=/rust`);
    try {
      await runTool('rustc', rustc, [...options, entry, '-o', file], { cwd, env, signal });
    } catch (error) {
      const detail = error instanceof AuthoringError ? error.detail : null;
      if (detail?.code === 'PROGRAM_BUILD_FAILED' && /linker `\S+` not found/.test(detail.said))
        throw missing(`the linker for ${rustc}`, 'lld');
      throw error;
    }
  },
};

type Environment = Readonly<Record<string, string | undefined>>;

/** The environment for rustc: where to find its linker, and what rustup needs to pick a toolchain. */
function environmentOf(rustc: string, environment: Environment): Record<string, string> {
  const env: Record<string, string> = { PATH: [dirname(rustc), systemFolder].join(delimiter) };
  for (const name of ['HOME', 'CARGO_HOME', 'RUSTUP_HOME', 'RUSTUP_TOOLCHAIN']) {
    const value = environment[name];
    if (value !== undefined) env[name] = value;
  }
  return env;
}

/** A compiler with the library for WebAssembly, and the folder of its toolchain. */
type RustTools = { readonly rustc: string; readonly root: string };

/**
 * Finds the first rustc that has the target: the one that `RUSTC` names (a path or a name), or any in
 * `PATH` or the folder.
 * @param cwd - The directory in which it will run, from which rustup picks a toolchain.
 * @throws AuthoringError PROGRAM_TOOL_MISSING
 */
export async function findRust(
  environment: Environment,
  cwd: string,
  folder: string = systemFolder,
): Promise<RustTools> {
  const { RUSTC = '', PATH = '' } = environment;
  const name = RUSTC === '' ? 'rustc' : RUSTC;
  const found = findExecutables(name, PATH, folder);
  for (const rustc of new Set(found)) {
    const root = await rootWithTarget(rustc, environmentOf(rustc, environment), cwd);
    if (root !== null) return { rustc, root };
  }
  const [first] = found;
  if (first !== undefined)
    throw missing(`the target ${target} of ${first}`, 'libstd-rust-dev-wasm32 lld');
  const path = RUSTC === '' ? join(folder, name) : `RUSTC=${RUSTC}`;
  throw missing(`${path} (the Rust compiler)`, 'rustc libstd-rust-dev-wasm32 lld');
}

function missing(tool: string, packages: string): AuthoringError {
  const remedy =
    `install ${packages.replaceAll(' ', ', ').replace(/, (?=\S+$)/, ' and ')} ` +
    `(Debian, Ubuntu: apt install ${packages}; with rustup: rustup target add ${target})`;
  return new AuthoringError({ code: 'PROGRAM_TOOL_MISSING', tool, remedy });
}

/** The toolchain of a rustc; null if it has no library for the target. */
async function rootWithTarget(
  rustc: string,
  env: Record<string, string>,
  cwd: string,
): Promise<string | null> {
  const asked = run(rustc, ['--print=sysroot'], { env, cwd, timeout: printMsMax });
  const root = (await asked.catch(() => ({ stdout: '' }))).stdout.trim();
  if (root === '') return null;
  const files = await readdir(join(root, 'lib/rustlib', target, 'lib')).catch((): string[] => []);
  return files.some((file) => /^libstd-.*\.rlib$/.test(file)) ? root : null;
}
