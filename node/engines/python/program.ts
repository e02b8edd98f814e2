/**
 * Builds a `map`/`combine` program from Python sources, without running any of them.
 *
 * A verifier builds the program again from its recipe, so the bytes must not change once released.
 */
import { readFile } from 'node:fs/promises';
import { zipSync } from 'fflate';
import { utf8 } from '../../../protocol/bytes.ts';
import { type InputForm, isRowsForm } from '../../../protocol/input/form.ts';
import { compileSources } from './compile.ts';
import { type PythonBuildOptions, programEngine } from './engine.ts';
import { PythonError } from './error.ts';
import { unpackModules } from './modules.ts';
import { type PythonSources, packRecipe, recipeSources } from './recipe.ts';
import { currentEngine, type EngineVersion } from './release.ts';

const runtimeFile = new URL('../../../programs/runtime/python/program.py', import.meta.url);
const libcFile = new URL('../../../programs/runtime/python/libc.py', import.meta.url);

/** The entry file is imported under this name, because its own may not be that of a module. */
const entryModule = '__program__';
/** Files that would be imported instead of the runtime or the entry file. */
const reservedPattern = /^(_anwansi|__program__)/;

/** The engine with the sources in its archive. @throws PythonError */
export async function sourcesModule(
  { entry, files }: PythonSources,
  form: InputForm,
  options?: PythonBuildOptions,
  engine = currentEngine,
): Promise<Uint8Array> {
  const modules = await unpackModules(files);
  const reserved = modules.find(({ name }) => reservedPattern.test(name));
  if (reserved !== undefined)
    throw invalid(`a program cannot contain a file named ${reserved.name}: rename or remove it`);
  const names = modules.flatMap(({ name }) => /^(\w+)(\/__init__)?\.py$/.exec(name)?.[1] ?? []);
  const settings = {
    entry,
    input: isRowsForm(form) ? 'rows' : form.kind,
    modules: names.filter((name) => `${name}.py` !== entry),
  };
  const libc = engine === 1 ? '' : await readFile(libcFile, 'utf8');
  const runtime = `${libc}${await readFile(runtimeFile, 'utf8')}SETTINGS = ${JSON.stringify(settings)}\n`;
  // Packages may contain files that nothing imports, so only top-level modules must compile.
  const required = files.map(({ name }) => name).filter((name) => /^[^/]+\.py$/.test(name));
  const compiled = await compileSources(
    [...modules, { name: '_anwansi_program.py', bytes: utf8(runtime) }],
    '',
    { ...options, required },
  );
  const entries = new Map(modules.map(({ name, bytes }) => [name, bytes]));
  for (const [name, bytes] of compiled) entries.set(`${name}c`, bytes);
  for (const suffix of ['', 'c'])
    entries.set(`${entryModule}.py${suffix}`, entries.get(`${entry}${suffix}`)!);
  // A zip archive stores local time, so a local date gives the same bytes in every time zone.
  const mtime = new Date(2000, 0, 15, 12);
  return programEngine(zipSync(Object.fromEntries(entries), { level: 0, mtime }), options);
}

/** The program that a recipe describes. @throws PythonError */
export async function programFromRecipe(
  recipe: Uint8Array,
  options?: PythonBuildOptions,
  engine = currentEngine,
): Promise<Uint8Array> {
  const parts = recipeSources(recipe);
  if (parts === null) throw invalid('the sources of the Python program are damaged');
  return packRecipe(parts, await sourcesModule(parts, parts.form, options, engine));
}

/** Looks for a name in the bytecode of libc.py. Only a new build proves the version to a verifier. */
export function claimedEngine({ buffer, byteOffset, length }: Uint8Array): EngineVersion {
  return Buffer.from(buffer, byteOffset, length).includes('c_setlocale') ? 2 : 1;
}

function invalid(message: string): PythonError {
  return new PythonError({ code: 'PYTHON_PROGRAM', message });
}
