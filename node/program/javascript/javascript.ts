/**
 * Programs in JavaScript and TypeScript.
 *
 * A program is a WebAssembly module without imports, so it contains an engine: QuickJS, as the npm
 * package `@jitl/quickjs-wasmfile-release-sync` publishes it. No compiler for C is needed.
 *
 * 1. `bundle.ts` makes one script of the author's files with esbuild, which also removes types.
 * 2. `engine.ts` opens the published engine. `link.ts` replaces its imports by a few instructions,
 *    and `nesting.ts` brings its functions within the limits of programs.
 * 3. `evaluate.ts` starts the engine, evaluates the prelude (`programs/javascript/prelude.js`) and
 *    the script, and keeps the memory. So a call does not start an engine or parse a source; it
 *    continues where the build stopped.
 * 4. `glue.ts` adds the functions of the ABI, which pass texts to the prelude, and that calls the
 *    author's functions.
 *
 * The module also carries the script as text, for the readers of its receipts. The same sources and versions give the same bytes.
 */
import { writeFile } from 'node:fs/promises';
import { packSource } from '../../../protocol/execution/source.ts';
import type { Compiler } from '../languages/compiler.ts';
import { bundle } from './bundle.ts';
import { openEngine } from './engine.ts';
import { evaluate } from './evaluate.ts';
import { glue } from './glue.ts';
import { type DataPiece, link, pageBytes } from './link.ts';

export const javaScript: Compiler = {
  compile: async ({ sources: [source], entry }, target, { signal }) => {
    const bundled = await bundle(source, entry);
    signal?.throwIfAborted();
    const engine = await openEngine();
    const { memory, addresses } = await evaluate(engine, bundled, entry);
    const module = link(engine.linkable, {
      pages: memory.length / pageBytes,
      own: glue(engine.functions, addresses),
      data: pieces(memory),
    });
    await writeFile(target, packSource(module, bundled.code));
  },
};

/** Zeros that are worth a new piece: a piece takes about as many bytes. */
const gapMin = 16;

/** All that is not 0 in a memory. */
function pieces(memory: Uint8Array): DataPiece[] {
  const found: DataPiece[] = [];
  for (let at = 0; at < memory.length; ) {
    while (at < memory.length && memory[at] === 0) at++;
    if (at === memory.length) break;
    let end = at;
    for (let next = at; next < memory.length && next - end < gapMin; next++)
      if (memory[next] !== 0) end = next + 1;
    found.push({ at, bytes: memory.slice(at, end) });
    at = end;
  }
  return found;
}
