/** Compiles C programs with the locally installed clang and linker. */
import { realpathSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { tryOrNull } from '../../../protocol/errors.ts';
import { AuthoringError } from '../../program/error.ts';
import {
  type Compiler,
  findExecutables,
  isExecutable,
  runTool,
  sourceless,
  systemFolder,
  versionOf,
} from './compiler.ts';

// Only system directories: clang runs any `wasm-opt` that it finds, which changes the output.
const systemPath = '/usr/bin:/bin';

export const cLanguage: Compiler = {
  compile: async ({ sources, isOwn }, target, { signal, environment = {}, tell }) => {
    const { clang, linker } = findToolsOfC(isOwn ? environment : {});
    const [cwd, ...others] = sources;
    const files: string[] = [];
    for (const folder of sources) {
      const inside = await readdir(folder).catch(() => []);
      for (const file of inside.filter((name) => name.endsWith('.c')).sort())
        files.push(folder === cwd ? file : join(folder, file));
    }
    if (files.length === 0) throw sourceless(cwd, 'a file that ends in .c');
    const flags = ['--target=wasm32', '-std=c11', '-O3', '-Wall', '-Wextra', '-Werror'];
    flags.push('-ffreestanding', '-nostdlib', '-mbulk-memory', '-fno-ident');
    flags.push(...others.map((folder) => `-I${folder}`));
    const link = isOwn
      ? ['--strip-debug', '--stack-first', '-z,stack-size=65536']
      : ['--strip-all', '-z,stack-size=16384'];
    const all = ['--no-entry', '--max-memory=268435456', ...link];
    flags.push(...all.map((option) => `-Wl,${option}`));
    // clang finds a linker next to itself and in PATH; new versions warn if it is given explicitly.
    const near = [dirname(clang), dirname(realpathSync(clang)), ...systemPath.split(':')];
    if (!near.includes(dirname(linker))) flags.push(`-fuse-ld=${linker}`);
    const env = { PATH: systemPath };
    tell?.(`compiled by ${clang}${await versionOf(clang)}, linked by ${linker}`);
    await runTool('clang', clang, [...flags, ...files, '-o', target], { cwd, env, signal });
  },
};

/** The full paths of the tools for C. */
export type ToolsOfC = { readonly clang: string; readonly linker: string };

/** The tools for C, and their Debian packages. */
const needs = {
  clang: { tool: 'clang', is: 'the C compiler', from: 'clang' },
  linker: { tool: 'wasm-ld', is: 'the linker for clang', from: 'lld' },
} as const;

/**
 * Finds clang and its linker. clang: from `CC` if that names a clang (a path or a name), from
 * `PATH`, or from the folder. Linker: next to clang, from `PATH`, or from the folder.
 * @param environment - Empty to search only in the folder.
 * @throws AuthoringError PROGRAM_TOOL_MISSING
 */
export function findToolsOfC(
  environment: Readonly<Record<string, string | undefined>>,
  folder: string = systemFolder,
): ToolsOfC {
  const { CC = '', PATH = '' } = environment;

  // Other C compilers do not support WebAssembly.
  const isNamed = /^clang(-\d+)?$/.test(basename(CC));
  const [clang = null] = findExecutables(isNamed ? CC : needs.clang.tool, PATH, folder);
  const beside = clang === null ? [] : [dirname(realpathSync(clang)), dirname(clang)];
  const [linker = null] = [
    ...beside.map((one) => join(one, needs.linker.tool)).filter(isExecutable),
    ...findExecutables(needs.linker.tool, PATH, folder),
  ];
  if (clang !== null && linker !== null) return { clang, linker };
  const missing: { readonly path: string; readonly is: string; readonly from: string }[] = [];
  if (clang === null)
    missing.push({ ...needs.clang, path: isNamed ? `CC=${CC}` : join(folder, needs.clang.tool) });
  if (linker === null) missing.push({ ...needs.linker, path: join(folder, needs.linker.tool) });
  const packages = missing.map(({ from }) => from);
  throw new AuthoringError({
    code: 'PROGRAM_TOOL_MISSING',
    tool: missing.map(({ path, is }) => `${path} (${is})`).join(' and '),
    remedy:
      `install ${packages.join(' and ')} (Debian, Ubuntu: apt install ${packages.join(' ')}); ` +
      `programs in AssemblyScript do not need them`,
  });
}

/** Whether the C compiler and linker for the example programs are installed. */
export function hasClang(): boolean {
  return tryOrNull(() => findToolsOfC({})) !== null;
}
