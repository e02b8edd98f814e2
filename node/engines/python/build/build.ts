/**
 * Builds the Python engine from Pyodide's npm package, without a compiler.
 *
 * Pyodide is CPython compiled by Emscripten, and expects JavaScript to provide its system calls. Our
 * *system layer* (`programs/runtime/python/system/`) provides them over WASI instead. A *unit* is one of the
 * modules that are linked: Pyodide's main module, or a side module such as the system layer. Native
 * extensions are side modules too, so the linker could take them.
 *
 * 1. `link.ts` links the units: `unit.ts` parses them, `layout.ts` places them, and `relocate.ts`
 *    copies their functions.
 * 2. A first interpreter (`interpreter.ts`) compiles the standard library to bytecode.
 * 3. A second one imports the common modules. Its memory is the *snapshot* from which every item starts.
 * 4. `depth.ts` adapts the code to the sandbox's limit on recursion, and `write.ts` encodes the module.
 *
 * Receipts identify the engine by content, so the bytes that this folder writes must not change.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { guardDepth } from './depth.ts';
import { type Interpreter, interpreterExports, startInterpreter } from './interpreter.ts';
import { type LinkedCode, linkUnits } from './link.ts';
import { programExports } from './standalone.ts';
import { readUnit } from './unit.ts';
import { writeCommand } from './write.ts';

/** Functions of the pinned Pyodide that the system layer replaces, although they have no export. */
const unexported = new Map([
  ['_Py_CheckEmscriptenSignalsPeriodically', 5_209],
  ['_PyEM_TrampolineCall', 5_210],
]);

/** @param folder - That of the package `pyodide`. */
export async function buildEngine(folder: string, signal?: AbortSignal): Promise<Uint8Array> {
  const main = readUnit(await readFile(join(folder, 'pyodide.asm.wasm')));
  for (const [name, index] of unexported) main.exportedFunctions.set(name, index);
  const system = readUnit(await readOwn('system.wasm'));
  const exports = ['_start', 'stack_overflow', ...programExports.keys(), ...interpreterExports];
  const code = linkUnits(main, [system], exports);
  const sources = await readFile(join(folder, 'python_stdlib.zip'));
  const library = await compileLibrary(code, sources, signal);
  const python = startInterpreter(code, library);
  for (const name of ['adapt', 'runner']) await loadOwn(python, name);
  python.call('_anwansi_runner', 'prepare');
  const state = python.snapshot();
  return writeCommand(guardDepth(code, writeCommand(code, state), python.limitAddress), state);
}

async function compileLibrary(
  code: LinkedCode,
  sources: Uint8Array,
  signal: AbortSignal | undefined,
): Promise<Uint8Array> {
  const python = startInterpreter(code, sources);
  for (const name of ['adapt', 'library']) await loadOwn(python, name);
  // One module at a time, so that timers and signals are served meanwhile.
  for (;;) {
    const library = python.call('_anwansi_library', 'compile_next');
    if (library.length > 0) return library;
    await setImmediate();
    signal?.throwIfAborted();
  }
}

async function loadOwn(python: Interpreter, name: string): Promise<void> {
  // A checkout on Windows may have other line ends.
  python.load(`_anwansi_${name}`, String(await readOwn(`${name}.py`)).replaceAll('\r\n', '\n'));
}

function readOwn(name: string): Promise<Buffer> {
  return readFile(new URL(`../../../../programs/runtime/python/${name}`, import.meta.url));
}
