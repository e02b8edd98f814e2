/** Compiles programs from AssemblyScript, and lets editors find it. */

import { existsSync, readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, extname, isAbsolute, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { tryOrNull } from '../../../protocol/errors.ts';
import { AuthoringError } from '../../program/error.ts';
import { type Compiler, runTool, sourceless } from './compiler.ts';

/**
 * The source folder that marks a program as typed: its author writes `map(item)` and `combine(a, b)`.
 * Without it, the author writes the functions of the ABI.
 */
const typedFolder = 'anwansi';
// The published package has a compiled file with the same name.
const typedCompiler = fileURLToPath(new URL('./typed-assemblyscript.ts', import.meta.url)).replace(
  /\.ts$/,
  extname(import.meta.url),
);

export const assemblyScript: Compiler = {
  compile: async ({ sources: [source], entry, isOwn }, target, { signal, tell }) => {
    if (!existsSync(join(source, entry))) throw sourceless(source, entry);
    const isTyped = existsSync(join(source, typedFolder));
    const options = ['-O3', '--converge', '--runtime', 'stub'];
    // Programs have no imports, so `abort` becomes a trap. In a typed program it also reports why.
    if (isTyped) options.push('--lib', typedFolder, '--use', 'abort=anwansiAbort');
    else options.push('--noAssert', '--use', 'abort=');
    // Enough memory for the first table: growing costs more than a small item.
    options.push('--initialMemory', '16', '--maximumMemory', '4096', '--outFile', target);
    if (isOwn) options.push('--debug');
    const { compiler, folder, version } = findAssemblyScript(source);
    tell?.(`compiled by ${compiler} (AssemblyScript ${version})`);
    const args = [...(isTyped ? [typedCompiler, folder] : [compiler]), entry, ...options];
    // The compiler resolves the source from the working directory and does not write its path to the
    // module.
    await runTool('the AssemblyScript compiler', process.execPath, args, { cwd: source, signal });
  },
  prepare: showEditor,
};

/**
 * Finds the AssemblyScript compiler: in node_modules of the project or above it, or else our own.
 * @throws AuthoringError PROGRAM_TOOL_MISSING
 */
export function findAssemblyScript(source: string): {
  readonly compiler: string;
  readonly folder: string;
  readonly version: string;
} {
  const manifest = 'assemblyscript/package.json';
  const found =
    resolveFrom(join(source, 'any.js'), manifest) ?? resolveFrom(import.meta.url, manifest);
  if (found === null)
    throw new AuthoringError({
      code: 'PROGRAM_TOOL_MISSING',
      tool: 'the AssemblyScript compiler',
      remedy: 'run npm install assemblyscript in the folder of the program or above it',
    });
  const { version } = JSON.parse(readFileSync(found, 'utf8')) as { readonly version: string };
  const folder = dirname(found);
  return { compiler: join(folder, 'bin/asc.js'), folder, version };
}

const resolveFrom = (importer: string, name: string): string | null =>
  tryOrNull(() => createRequire(importer).resolve(name));

/** Whether a program in this folder could be built without installing anything. */
export function hasAssemblyScript(folder: string): boolean {
  return editorSettings(folder) !== null;
}

/**
 * The AssemblyScript settings that a tsconfig.json should extend: by package name if the folder can
 * resolve it, else by full path; null if AssemblyScript is missing.
 */
export function editorSettings(folder: string): string | null {
  const settings = 'assemblyscript/std/assembly.json';
  const isInstalled = resolveFrom(join(folder, 'any.js'), settings) !== null;
  return isInstalled ? settings : resolveFrom(import.meta.url, settings);
}

/** Lets editors find AssemblyScript even if there is no node_modules above the folder. */
async function showEditor(source: string): Promise<void> {
  const settings = editorSettings(source);
  if (settings === null || !isAbsolute(settings)) return;
  const lines = [
    '// For editors only; builds ignore it. This is the path of the AssemblyScript that builds this',
    '// folder. If you install your own, use "assemblyscript/std/assembly.json".',
    JSON.stringify({ extends: settings, include: ['./*.ts'] }, null, 2),
  ];
  await writeFile(join(source, 'tsconfig.json'), `${lines.join('\n')}\n`);
}
