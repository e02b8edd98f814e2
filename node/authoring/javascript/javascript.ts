/**
 * Builds programs from JavaScript and TypeScript.
 *
 * A program is a WebAssembly module without imports, so it must contain an engine: QuickJS, as
 * published in the npm package `@jitl/quickjs-wasmfile-release-sync`. No C compiler is needed.
 *
 * 1. `bundle.ts` bundles the author's files into one script with esbuild, which also strips types.
 * 2. `engine.ts` opens the published engine. `node/program/linker/` replaces its imports with a few
 *    instructions, and makes its functions fit the limits for programs.
 * 3. `evaluate.ts` starts the engine, evaluates the prelude (`programs/runtime/javascript/prelude.js`) and the
 *    script, and snapshots the memory. A call therefore does not start an engine or parse source code;
 *    it continues where the build stopped.
 * 4. `glue.ts` adds the functions of the ABI. They pass strings to the prelude, which calls the
 *    author's functions.
 *
 * `module.ts` performs steps 2 to 4. Before the script, it adds the web APIs (`polyfills.ts`) that the
 * script mentions (`names.ts`).
 *
 * The *runtime* is the code in `programs/runtime/javascript/` and `node/definition/` that surrounds the author's.
 * A program gets only what it needs of it (`runtime-script.ts`, `provided-modules.ts`): support for files, noise,
 * a table's step or its transactions, whose reads reach the host through `read-rows.ts`, and compiled libraries
 * (`libraries.ts`). A call that uses a promise fails (`promises.ts`), the locations of files stay out of the
 * program (`portable-paths.ts`), and the snapshot for transactions is kept small (`trim-heap.ts`).
 *
 * The module also carries the script as text, for readers of its receipts, and names the release that built it
 * (`node/program/build-hint.ts`). The same sources and release give the same bytes.
 */

import { writeFile } from 'node:fs/promises';
import { isTableForm } from '../../../protocol/input/form.ts';
import { packSource } from '../../../protocol/wasm/source.ts';
import { release } from '../../base/release.ts';
import { packBuildHint } from '../../program/build-hint.ts';
import { packDefinitionMark } from '../../program/kind.ts';
import { packOutput } from '../../program/output.ts';
import type { Compiler } from '../languages/compiler.ts';
import { bundle, isDefinition } from './bundle.ts';
import { scriptModule } from './module.ts';
import { ownSourceOf } from './own-source.ts';

export const javaScript: Compiler = {
  compile: async (recipe, target, options) => {
    const bundled = await bundle(recipe);
    const { input = { kind: 'bytes' } } = recipe;
    const { exports } = bundled;
    const makesFiles =
      input.kind === 'files'
        ? !exports.includes('combine')
        : exports.join() === 'map' && !isTableForm(input);
    const read = makesFiles ? { ...recipe, input: { kind: 'files' } as const } : recipe;
    const linked = await scriptModule(bundled, read, options);
    const module = makesFiles ? packOutput(linked, 'files') : linked;
    const marked = isDefinition(bundled) ? packDefinitionMark(module) : module;
    const hinted = packBuildHint(marked, release, await ownSourceOf(bundled, recipe.entry));
    await writeFile(target, packSource(hinted, bundled.code));
  },
};
