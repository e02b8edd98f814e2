/**
 * Builds programs from Python: from a project, or from one file, as in `anwansi run totals.py`.
 *
 * 1. `sources.ts` reads the files of the program.
 * 2. `outline.ts` finds the functions of the entry file. A plain script is refused here, before the
 *    engine is needed.
 * 3. `node/engines/python/program.ts` compiles the files and adds them to CPython, together with
 *    `programs/runtime/python/program.py`, which calls the author's functions.
 *
 * Unlike a JavaScript build, this runs none of the author's code, so that a verifier can repeat it from
 * the sources in a receipt. Top-level statements run at the start of each call instead.
 */
import { writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { defaultManifest, programNameMax } from '../../../protocol/wasm/manifest.ts';
import { shellWord } from '../../base/text.ts';
import { PythonError } from '../../engines/python/error.ts';
import { programFromRecipe, sourcesModule } from '../../engines/python/program.ts';
import { type PythonSources, packRecipe, packSources } from '../../engines/python/recipe.ts';
import type { BuildOptions, Compiler } from '../languages/compiler.ts';
import { type Outline, outline } from './outline.ts';
import { fileSources, folderSources } from './sources.ts';

export const python: Compiler = {
  compile: async ({ sources: [folder], entry, input = { kind: 'bytes' } }, target, options) => {
    const sources = await folderSources(folder, entry);
    checkEntry(sources, entry, options);
    await writeFile(target, packSources(await sourcesModule(sources, input, options), sources));
  },
};

/**
 * Builds a file that has no program.json.
 * @param shown - The path as the user gave it.
 * @throws PythonError
 */
export async function buildPythonFile(
  path: string,
  shown: string,
  options: BuildOptions,
): Promise<Uint8Array> {
  const sources = await fileSources(path);
  const { takesRows } = checkEntry(sources, shown, options);
  const name = basename(path, '.py').slice(0, programNameMax).toWellFormed();
  const recipe = packRecipe({
    ...sources,
    manifest: { ...defaultManifest, name },
    form: { kind: takesRows ? 'rows-2' : 'lines' },
  });
  return programFromRecipe(recipe, options);
}

function checkEntry(
  { entry, files }: PythonSources,
  shown: string,
  options: BuildOptions,
): Outline {
  const found = outline(files.find(({ name }) => name === entry)!.bytes);
  const fault = missingFunction(found, shown);
  if (fault !== null) throw new PythonError({ code: 'PYTHON_PROGRAM', message: fault });
  if (found.builtinMapLine !== null)
    options.warn?.(
      `${shown}:${found.builtinMapLine}: this calls your own map, which hides the built-in one; use a comprehension or builtins.map`,
    );
  return found;
}

function missingFunction({ mayDefine }: Outline, shown: string): string | null {
  if (mayDefine('map'))
    return mayDefine('combine')
      ? null
      : `${shown} has no function combine: add "def combine(a, b):", which merges two values of map`;
  if (mayDefine('transact'))
    return `${shown} defines transact, but tables cannot run Python. For a project in TypeScript, use: anwansi program new NAME --template table`;
  return mayDefine('combine')
    ? `${shown} has no function map: add "def map(text):", which returns the value of some lines`
    : `${shown} defines neither map nor combine. To run it as a script, use: anwansi python ${shellWord(shown)}`;
}
