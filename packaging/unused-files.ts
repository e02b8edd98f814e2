/** Finds the files of bundled dependencies that no supported platform loads. The package omits them. */
import { existsSync, readdirSync } from 'node:fs';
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

/** The paths of the unused files in a staging folder or an installed package. */
export function unusedFiles(packages: LockedPackages, root: string): string[] {
  const within = (folder: string): string[] =>
    readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
      const path = `${folder}/${entry.name}`;
      if (entry.isDirectory()) return entry.name === 'node_modules' ? [] : within(path);
      const isUnused = unused.ignores(path.split('node_modules/').at(-1)!);
      return isUnused && !license.test(entry.name) ? [join(root, path)] : [];
    });
  return Object.keys(packages)
    .filter((folder) => packages[folder]!.inBundle && existsSync(join(root, folder)))
    .flatMap(within);
}
