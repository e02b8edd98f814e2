/** Resolves the `anwansi:` modules, which come with Anwansi. Their paths stay out of the program. */

import { readFile } from 'node:fs/promises';
import { posix } from 'node:path';
import type { Plugin } from 'esbuild';
import { definitionModules, loadDefinitionFile } from './definition-module.ts';
import { runtimeFolder } from './runtime-files.ts';

/** The global symbol under which a program finds the compiled functions for signatures and hashes. */
export const cryptoModule = 'anwansi:crypto';
/** A bundle with this file needs those functions. */
export const compiledCryptoFile = 'anwansi:modules/compiled-crypto.js';

const namespace = 'anwansi';
const provided = (path: string) => ({ namespace, path, sideEffects: false });

export const providedModules: Plugin = {
  name: 'provided modules',
  setup: (bundler) => {
    bundler.onResolve({ filter: /^anwansi:(crypto|private|requests)$/ }, ({ path }) =>
      provided(`modules/${path.slice('anwansi:'.length)}.js`),
    );
    bundler.onResolve({ filter: /^anwansi(\/table|:definition)$/ }, ({ path }) =>
      provided(definitionModules[path]!),
    );
    bundler.onResolve({ filter: /^\./, namespace }, ({ path, importer }) =>
      provided(posix.join(importer, '..', path)),
    );
    bundler.onLoad({ filter: /./, namespace }, async ({ path }) =>
      path.startsWith('table/')
        ? loadDefinitionFile(path)
        : { contents: await readFile(new URL(path, runtimeFolder), 'utf8') },
    );
  },
};

/** Leaves those modules out of a bundle, which then has only the author's code and packages. */
export const withoutProvidedModules: Plugin = {
  name: 'without provided modules',
  setup: (bundler) =>
    bundler.onResolve({ filter: /^anwansi(:|\/table$)/ }, () => ({ external: true })),
};
