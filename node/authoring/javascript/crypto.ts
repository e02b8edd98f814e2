/** Links the compiled signature checks into the engine, as one more of its host functions. */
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
import { get, when } from './instructions.ts';
import { hostFunctionIndex } from './read-rows.ts';

/** The number by which the engine's host function recognizes a call of the library. */
export const cryptoReference = 2;

export type CryptoLibrary = { readonly module: OpenedModule; readonly data: Uint8Array };

export async function openCrypto(): Promise<CryptoLibrary> {
  const path = new URL('../../../programs/runtime/signatures/crypto.wasm', import.meta.url);
  const module = openModule(new Uint8Array(await readFile(path)));
  return { module, data: shimData(module) };
}

/**
 * Appends the library's functions. They use the engine's stack and allocator.
 * @param dataAt - The address that is reserved for the library's data.
 */
export function withCrypto(
  engine: LinkableEngine,
  functions: ReadonlyMap<string, number>,
  { module }: CryptoLibrary,
  dataAt: number,
): LinkableEngine {
  const imported = importNames(module, 'function').map((name) => functions.get(name));
  const globals = importNames(module, 'global');
  const first = engine.stubs.length + engine.bodies.length;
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
  const entry = moved(module.exported.get('anwansi_crypto')!);
  const dispatch = [
    ...[...reference, ...constant(cryptoReference), op.equal],
    ...when([...context, ...argumentCount, ...firstArgument, ...call(entry), op.return]),
  ];
  const host = hostFunctionIndex(engine);
  return {
    ...engine,
    library,
    stubs: engine.stubs.with(host, [...dispatch, ...engine.stubs[host]!]),
  };
}
