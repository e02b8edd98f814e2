/** Copies the files that are not compiled from a clone into the staging folder of the package. */
import { cpSync, existsSync, globSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { LockedPackages } from './locked-versions.ts';

const dataFolders = ['programs', 'python/anwansi', 'spec'];

/** Copies the data that compiled files read at run time into `dist`, under the same relative paths. */
export function copyDataFiles(root: string, dist: string): void {
  const at = (path: string): string => join(root, path);
  const filter = (path: string): boolean =>
    !path.endsWith('__pycache__') &&
    path !== at('programs/runtime/python/pins.ts') &&
    !(path.startsWith(at('programs')) && basename(path) === 'build.ts');
  const copy = (from: string, to: string): void =>
    cpSync(at(from), join(dist, to), { recursive: true, dereference: true, filter });
  for (const folder of dataFolders) copy(folder, folder);
  // Programs are bundled from these sources, so that a clone and a package build the same bytes.
  copy('node/definition', 'definition-sources');
}

/** Copies the bundled dependencies, and what the `files` of package.json name besides dist/. */
export function copyPackedFiles(
  root: string,
  stage: string,
  files: readonly string[],
  packages: LockedPackages,
): void {
  const patterns = ['LICENSE', 'README.md', ...files.filter((pattern) => pattern !== 'dist')];
  const bundled = Object.keys(packages).filter(
    (path) => packages[path]!.inBundle && existsSync(join(root, path)),
  );
  // A nested dependency has its own entry in the lock file.
  const filter = (path: string): boolean => basename(path) !== 'node_modules';
  for (const path of [...globSync(patterns, { cwd: root }), ...bundled])
    cpSync(join(root, path), join(stage, path), { recursive: true, dereference: true, filter });
}
