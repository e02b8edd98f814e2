/** Detects changes to the files that a script imports from outside its project's sources. */
import { hash } from 'node:crypto';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { resolve } from 'node:path';
import { ProgramError } from '../../../protocol/wasm/error.ts';
import { programSource } from '../../../protocol/wasm/source.ts';
import { AuthoringError } from '../../program/error.ts';
import type { Project } from '../project.ts';
import { sourceFiles } from '../source-files.ts';
import { bundle, lacksPackages, plainBundle } from './bundle.ts';

/** The hashes of those files, by their paths from the source folder, in the order of their imports. */
export type ImportHashes = Readonly<Record<string, string>>;

/** Leaves out the files that do not exist. */
function hashesOf(source: string, names: readonly string[]): ImportHashes {
  const present = names.filter((name) => existsSync(resolve(source, name)));
  return Object.fromEntries(
    present.map((name) => [name, hash('sha256', readFileSync(resolve(source, name)))]),
  );
}

/** @throws AuthoringError PROGRAM_BUILD_FAILED, PROGRAM_PROJECT */
export async function importHashes({ folder, recipe }: Project): Promise<ImportHashes> {
  const { bytesByFile } = await plainBundle(recipe);
  const source = realpathSync(recipe.sources[0]);
  const own = new Set((await sourceFiles(folder, source)).map(({ path }) => path));
  return hashesOf(
    source,
    [...bytesByFile.keys()].filter((name) => !own.has(resolve(source, name))),
  );
}

/**
 * Resolves the imports again, because an update of a package can replace a link and leave the old files.
 * @param stamped - The hashes from the build. Without them, the script that the module carries is compared.
 */
export async function haveImportsChanged(
  project: Project,
  stamped?: ImportHashes,
): Promise<boolean> {
  try {
    const hashes = Object.values(await importHashes(project));
    if (stamped !== undefined) return hashes.join() !== Object.values(stamped).join();
    const carried = hashes.length === 0 ? null : programSource(readFileSync(project.target));
    return carried?.isWhole === true && carried.text !== (await bundle(project.recipe)).code;
  } catch (error) {
    // A damaged module is reported when it is loaded.
    if (error instanceof ProgramError) return false;
    if (!(error instanceof AuthoringError)) throw error;
    // A built project may be deployed without its sources, or without its packages.
    if (error.code === 'PROGRAM_PROJECT') return false;
    if (!lacksPackages(error)) return true;
    const left = hashesOf(realpathSync(project.recipe.sources[0]), Object.keys(stamped ?? {}));
    return Object.keys(left).some((name) => left[name] !== stamped![name]);
  }
}
