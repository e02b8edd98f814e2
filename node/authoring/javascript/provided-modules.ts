/** Resolves the `anwansi:` modules, which come with Anwansi. Their paths stay out of the program. */

import { readFile } from 'node:fs/promises';
import { posix } from 'node:path';
import type { Plugin } from 'esbuild';
import type { RuntimeVersion } from '../languages/compiler.ts';
import { definitionModules, loadDefinitionFile } from './definition-module.ts';

export const cryptoModule = 'anwansi:crypto';

const namespace = 'anwansi';
const runtimes = new URL('../../../programs/runtime/', import.meta.url);

/** The modules of runtime 1 are named like `crypto`, and later ones by their files. */
export function providedModules(runtime: RuntimeVersion): Plugin {
  const provided = (path: string) => ({ namespace, path, sideEffects: false });
  return {
    name: 'provided modules',
    setup: (bundler) => {
      bundler.onResolve({ filter: /^anwansi:(crypto|private|requests)$/ }, (asked) => {
        const name = asked.path.slice('anwansi:'.length);
        const isReplaced = runtime === 3 && name !== 'private';
        const isInRuntime = asked.namespace === namespace;
        if (isReplaced && (!isInRuntime || asked.importer.startsWith('table/')))
          return provided(`javascript-3/modules/${name}.js`);
        // The modules of later runtimes import those of runtime 1.
        return provided(runtime === 1 || isInRuntime ? name : `javascript-2/modules/${name}.js`);
      });
      bundler.onResolve({ filter: /^anwansi(\/table|:definition)$/ }, ({ path }) =>
        provided(definitionModules[path]!),
      );
      bundler.onResolve({ filter: /^\./, namespace }, ({ path, importer }) =>
        provided(posix.join(importer, '..', path)),
      );
      bundler.onLoad({ filter: /./, namespace }, async ({ path }) => {
        if (path.startsWith('table/')) return loadDefinitionFile(runtime, path);
        const file = path.endsWith('.js') ? path : `signatures/${path}.js`;
        return { contents: await readFile(new URL(file, runtimes), 'utf8') };
      });
    },
  };
}
