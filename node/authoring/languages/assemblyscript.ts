/** Compiles programs from AssemblyScript, and lets editors find it. */
import { existsSync, readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, extname, isAbsolute, join } from 'node:path';
import { fileURLToPath } from 'node:url';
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
    const rest = signal === undefined ? {} : { signal };
    await runTool('the AssemblyScript compiler', process.execPath, args, { cwd: source, ...rest });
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
  for (const place of [join(source, 'any.js'), import.meta.url])
    try {
      const found = createRequire(place).resolve('assemblyscript/package.json');
      const { version } = JSON.parse(readFileSync(found, 'utf8')) as { readonly version: string };
      const folder = dirname(found);
      return { compiler: join(folder, 'bin/asc.js'), folder, version };
    } catch {
      // Try the next place.
    }
  throw new AuthoringError({
    code: 'PROGRAM_TOOL_MISSING',
    tool: 'the AssemblyScript compiler',
    remedy: 'run npm install assemblyscript in the folder of the program or above it',
  });
}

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
  for (const place of [join(folder, 'any.js'), import.meta.url])
    try {
      const found = createRequire(place).resolve(settings);
      return place === import.meta.url ? found : settings;
    } catch {
      // Try the next place.
    }
  return null;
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
