/** Links compiled libraries into the engine, each as one more of its host functions. */
import { readFile } from 'node:fs/promises';
import { assert } from '../../../protocol/assert.ts';
import { joinBytes } from '../../../protocol/bytes.ts';
import { form } from '../../../protocol/wasm/opcodes.ts';
import { shimData } from '../../engines/wasi/relocate-shim.ts';
import { call, constant, op } from '../../program/linker/instructions.ts';
import type { LinkableEngine } from '../../program/linker/link.ts';
import {
  bodyOf,
  edited,
  importNames,
  type OpenedModule,
  openModule,
} from '../../program/linker/module.ts';
import { sectionIds } from '../../program/linker/sections.ts';
import { get, when } from './instructions.ts';
import { hostFunctionIndex } from './read-rows.ts';
import { runtimeFolder } from './runtime-files.ts';

/** `reference` is the number by which the engine's host function recognizes a call of the library. */
export const libraries = {
  crypto: { file: 'crypto/crypto.wasm', entry: 'anwansi_crypto', reference: 2 },
  encoder: { file: 'native/encoder.wasm', entry: 'anwansi_encode', reference: 3 },
  native: { file: 'native/native.wasm', entry: 'anwansi_native', reference: 4 },
} as const;

export type EngineLibraryName = keyof typeof libraries;

type EngineLibrary = {
  readonly name: EngineLibraryName;
  readonly module: OpenedModule;
  readonly data: Uint8Array;
};

export async function openLibrary(name: EngineLibraryName): Promise<EngineLibrary> {
  const module = openModule(
    new Uint8Array(await readFile(new URL(libraries[name].file, runtimeFolder))),
  );
  const hasData = module.sections.has(sectionIds.data);
  return { name, module, data: hasData ? shimData(module) : new Uint8Array() };
}

/**
 * Appends the library's functions. They use the engine's stack and allocator.
 * @param dataAt - The address that is reserved for the library's data.
 */
export function withLibrary(
  engine: LinkableEngine,
  functions: ReadonlyMap<string, number>,
  { name, module }: EngineLibrary,
  dataAt: number,
): LinkableEngine {
  // The import of transactions is function 0.
  const imported = importNames(module, 'function').map((one) =>
    one === 'anw_read' && engine.imported !== undefined ? 0 : functions.get(one),
  );
  const globals = importNames(module, 'global');
  const earlier = engine.library ?? [];
  const first = engine.stubs.length + engine.bodies.length + earlier.length;
  const moved = (index: number): number => {
    const found = index < imported.length ? imported[index] : first + index - imported.length;
    assert(found !== undefined, 'the engine has every function that the library imports');
    return found;
  };
  const library = module.bodies.map((_, at) => {
    const index = imported.length + at;
    const { locals, code } = edited(bodyOf(module, index), (reference) => {
      assert(reference.kind !== form.callIndirect, 'the library needs no table');
      if (reference.kind === form.call) return call(moved(reference.index));
      if (reference.kind !== form.globalIndex) return undefined;
      // The stack pointer is the first global of both modules.
      if (globals[reference.index] === '__stack_pointer') return [reference.code[0]!, 0];
      assert(globals[reference.index] === '__memory_base', 'the library has no other globals');
      return constant(dataAt);
    });
    return { ...module.types[module.functions[index]!]!, body: joinBytes([locals, code]) };
  });
  // The parameters of the host function.
  const context = get(0);
  const argumentCount = get(2);
  const firstArgument = get(3);
  const reference = get(4);
  const entry = moved(module.exported.get(libraries[name].entry)!);
  const dispatch = [
    ...[...reference, ...constant(libraries[name].reference), op.equal],
    ...when([...context, ...argumentCount, ...firstArgument, ...call(entry), op.return]),
  ];
  const host = hostFunctionIndex(engine);
  return {
    ...engine,
    library: [...earlier, ...library],
    stubs: engine.stubs.with(host, [...dispatch, ...engine.stubs[host]!]),
  };
}
