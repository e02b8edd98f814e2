/** Detects changes to the files that a script imports from outside its project's sources. */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { resolve } from 'node:path';
import { ProgramError } from '../../../protocol/wasm/error.ts';
import { programSource } from '../../../protocol/wasm/source.ts';
import { AuthoringError } from '../../program/error.ts';
import type { Project } from '../project.ts';
import { sourceFiles } from '../source-files.ts';
import { bundle, lacksPackages, plainBundle } from './bundle.ts';

/**
 * A hash of those files' contents; empty if there are none. Imports are resolved again each time, because
 * an update of a package can replace a link and leave the old files.
 * @throws AuthoringError PROGRAM_BUILD_FAILED, PROGRAM_PROJECT
 */
export async function importsHash({ folder, recipe }: Project): Promise<string> {
  const { bytesByFile } = await plainBundle(recipe);
  const source = realpathSync(recipe.sources[0]);
  const own = new Set((await sourceFiles(folder, source)).map(({ path }) => path));
  const others = [...bytesByFile.keys()]
    .map((name) => resolve(source, name))
    .filter((path) => !own.has(path) && existsSync(path));
  if (others.length === 0) return '';
  const hash = createHash('sha256');
  for (const path of others) {
    const bytes = readFileSync(path);
    hash.update(`${bytes.length}\0`).update(bytes);
  }
  return hash.digest('hex');
}

/** @param stamped - The hash from the build. Without one, the script that the module carries is compared. */
export async function haveImportsChanged(project: Project, stamped?: string): Promise<boolean> {
  try {
    const hash = await importsHash(project);
    if (stamped !== undefined) return hash !== stamped;
    const carried = hash === '' ? null : programSource(readFileSync(project.target));
    return carried?.isWhole === true && carried.text !== (await bundle(project.recipe)).code;
  } catch (error) {
    // Whoever loads a damaged module reports it.
    if (error instanceof ProgramError) return false;
    // A built project may be deployed without its packages.
    if (error instanceof AuthoringError) return !lacksPackages(error);
    throw error;
  }
}
