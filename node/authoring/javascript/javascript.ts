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
 * A script that has only a `map` turns files into files, and `programs/runtime/javascript/files.js` supplies
 * the rest. Similarly, `noise.js` supports a script that encodes its items, and `table.js` supports
 * the step of a table. `programs/runtime/transactions/transact.js` supports a table's transactions, whose
 * reads reach the host through `read-rows.ts`. A script that imports one of the `anwansi:` modules
 * gets compiled code from `programs/runtime/signatures/`, through `libraries.ts`.
 *
 * Those files are *runtime 1*, and never change. *Runtime 2* (`runtime-script.ts`) replaces `table.js` and
 * `transact.js` with `programs/runtime/javascript-2/`. It also fails a call that uses a promise
 * (`promises.ts`), and keeps the locations of files out of the program (`portable-paths.ts`). A table's
 * program gets a second library, which checks and encodes its values. Runtime 2 never changes either.
 * *Runtime 3* replaces its transactions with `programs/runtime/javascript-3/`, which has a third library, and
 * gets the current `node/definition/` in place of a frozen copy (`definition-module.ts`). Its snapshot is
 * smaller (`trim-heap.ts`). It is released too, so freeze a copy of that folder before you change its code.
 *
 * The module also carries the script as text, for readers of its receipts. The same sources and
 * versions give the same bytes.
 */

import { writeFile } from 'node:fs/promises';
import { isTableForm } from '../../../protocol/input/form.ts';
import { packSource } from '../../../protocol/wasm/source.ts';
import { packDefinitionMark } from '../../program/kind.ts';
import { packOutput } from '../../program/output.ts';
import type { Compiler } from '../languages/compiler.ts';
import { bundle, isDefinition } from './bundle.ts';
import { scriptModule } from './module.ts';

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
    const marked = isDefinition(bundled) ? packDefinitionMark(module, bundled.runtime) : module;
    await writeFile(target, packSource(marked, bundled.code));
  },
};
