/**
 * Keeps the files of bundled dependencies that no supported platform loads out of the package.
 *
 * npm applies neither the project's `files` nor its ignore files to a bundled dependency, but it obeys
 * an `.npmignore` in a subfolder of the dependency. Packing adds such files, and deletes them afterward.
 * No file of a dependency is changed or moved, so an interrupted run leaves a working node_modules.
 * The files in a dependency's top folder cannot be excluded in this way, and are always packed.
 */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import ignore from 'ignore';
import type { LockedPackages } from './locked-versions.ts';

/** In the syntax of .gitignore, for paths that begin with the name of a package. */
const unused = ignore().add([
  // Builds for phones, and for the runtime Bare.
  '**/prebuilds/android-*/',
  '**/prebuilds/ios-*/',
  '*.bare',
  // Source maps and the sources that they point to. Node runs no TypeScript inside node_modules.
  '*.js.map',
  '*.[cm]js.map',
  '*.ts.map',
  '*.[cm]ts.map',
  '**/src/**/*.ts',
  '!*.d.ts',
  // This package exports its source to Bun.
  '!node-diff3/src/*.ts',
  // Declarations that ours do not import.
  '@aws-sdk/*/dist-types/',
  '@smithy/*/dist-types/',
  // Bundles for a script tag, which the packages do not export.
  '@libp2p/*/dist/index.min.js',
  '@multiformats/*/dist/index.min.js',
  '@chainsafe/libp2p-gossipsub/dist/index.min.js',
  'libp2p/dist/index.min.js',
  // programs/runtime/javascript/ imports only stable features.
  'core-js-pure/actual/',
  'core-js-pure/features/',
  'core-js-pure/full/',
  // The text form of WebAssembly modules, and the packages' own tests.
  '@chainsafe/as-sha256/build/*.wat',
  'abstract-level/test/',
  'bintrees/test/',
  'cborg/test/',
  'pino/test/',
  'thread-stream/test/',
]);

const license = /^(licen[cs]e|copying|notice)/i;
const ignoreFile = '.npmignore';
/** Tells our ignore files from those that came with a dependency. */
const heading = '# Written while Anwansi is packed. You can delete this file.\n';

type Subfolder = { readonly path: string; readonly unusedNames: readonly string[] };

/** Lists the subfolders of all bundled dependencies, at any depth. */
function subfolders(packages: LockedPackages, root: string): Subfolder[] {
  const found: Subfolder[] = [];
  const visit = (folder: string): void => {
    const path = join(root, folder);
    const prefix = folder.split('node_modules/').at(-1);
    const unusedNames: string[] = [];
    for (const entry of readdirSync(path, { withFileTypes: true })) {
      const { name } = entry;
      if (name === 'node_modules' || name === ignoreFile) continue;
      if (entry.isDirectory()) visit(`${folder}/${name}`);
      else if (unused.ignores(`${prefix}/${name}`) && !license.test(name)) unusedNames.push(name);
    }
    if (!(folder in packages)) found.push({ path, unusedNames });
  };
  for (const [folder, { inBundle }] of Object.entries(packages))
    if (inBundle && existsSync(join(root, folder))) visit(folder);
  return found;
}

/** The paths of the unused files in a clone or an installed package. */
export function unusedFiles(packages: LockedPackages, root: string): string[] {
  return subfolders(packages, root).flatMap(({ path, unusedNames }) =>
    unusedNames.map((name) => join(path, name)),
  );
}

/** Makes `npm pack` skip the unused files of a clone. */
export function writeIgnoreFiles(packages: LockedPackages, root: string): void {
  // An interrupted run may have left files that were written for other patterns.
  removeIgnoreFiles(packages, root);
  for (const { path, unusedNames } of subfolders(packages, root)) {
    const file = join(path, ignoreFile);
    if (unusedNames.length === 0 || existsSync(file)) continue;
    writeFileSync(file, heading + unusedNames.map((name) => `/${name}\n`).join(''));
  }
}

/** Deletes the files that {@link writeIgnoreFiles} wrote. */
export function removeIgnoreFiles(packages: LockedPackages, root: string): void {
  for (const { path } of subfolders(packages, root)) {
    const file = join(path, ignoreFile);
    if (existsSync(file) && readFileSync(file, 'utf8').startsWith(heading)) rmSync(file);
  }
}
