/**
 * Programs in JavaScript and TypeScript.
 *
 * A program is a WebAssembly module without imports, so it contains an engine: QuickJS, as the npm
 * package `@jitl/quickjs-wasmfile-release-sync` publishes it. No compiler for C is needed.
 *
 * 1. `bundle.ts` makes one script of the author's files with esbuild, which also removes types.
 * 2. `engine.ts` opens the published engine. `node/linker/` replaces its imports by a few
 *    instructions, and brings its functions within the limits of programs.
 * 3. `evaluate.ts` starts the engine, evaluates the prelude (`programs/javascript/prelude.js`) and
 *    the script, and keeps the memory. So a call does not start an engine or parse a source; it
 *    continues where the build stopped.
 * 4. `glue.ts` adds the functions of the ABI, which pass texts to the prelude, and that calls the
 *    author's functions.
 *
 * `module.ts` takes steps 2 to 4. Before the script, it adds the web APIs (`polyfills.ts`) that the
 * script mentions (`names.ts`).
 *
 * A script with a `map` alone turns files into files; `programs/javascript/files.js` adds the rest.
 * Likewise `noise.js`, for a script that encodes its items, and `table.js`, for the step of a table.
 *
 * The module also carries the script as text, for the readers of its receipts. The same sources and
 * versions give the same bytes.
 */
import { writeFile } from 'node:fs/promises';
import { isTableForm } from '../../../protocol/input/form.ts';
import { packSource } from '../../../protocol/wasm/source.ts';
import { packOutput } from '../../program/output.ts';
import type { Compiler } from '../languages/compiler.ts';
import { bundle } from './bundle.ts';
import { scriptModule } from './module.ts';

export const javaScript: Compiler = {
  compile: async (recipe, target, options) => {
    const bundled = await bundle(recipe.sources[0], recipe.entry, recipe.isTable);
    const { input = { kind: 'bytes' } } = recipe;
    const { exports } = bundled;
    const makesFiles =
      input.kind === 'files'
        ? !exports.includes('combine')
        : exports.join() === 'map' && !isTableForm(input);
    const read = makesFiles ? { ...recipe, input: { kind: 'files' } as const } : recipe;
    const linked = await scriptModule(bundled, read, options);
    const module = makesFiles ? packOutput(linked, 'files') : linked;
    await writeFile(target, packSource(module, bundled.code));
  },
};
