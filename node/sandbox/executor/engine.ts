/** The WebAssembly engine: its types, which otherwise come only with the browser's, and what it supports. */
import { ProtocolError } from '../../../protocol/errors.ts';

/** A compiled program. */
export type Module = { readonly [brand]: 'module' };
declare const brand: unique symbol;

export type Memory = { readonly buffer: ArrayBuffer };

/** A global that the host can read and write. */
export type Global = { value: number | bigint };

export type Exports = Readonly<
  Record<
    string,
    Memory | Global | ((...values: (number | bigint)[]) => number | bigint | undefined)
  >
>;

type Engine = {
  readonly validate: (bytes: Uint8Array) => boolean;
  readonly Module: {
    new (bytes: Uint8Array): Module;
    exports(module: Module): readonly { readonly name: string }[];
  };
  readonly Instance: new (module: Module, imports: object) => { readonly exports: Exports };
  readonly Memory: new (...values: never[]) => Memory;
  readonly Global: new (...values: never[]) => Global;
  readonly RuntimeError: new (...values: never[]) => Error;
  readonly LinkError: new (...values: never[]) => Error;
};

/** The engine of this process. */
export const engine: Engine = (globalThis as unknown as { WebAssembly: Engine }).WebAssembly;

/** A module with nothing but the type of a function that takes a vector. */
const simdProbe = Uint8Array.of(0, 0x61, 0x73, 0x6d, 1, 0, 0, 0, 1, 5, 1, 0x60, 1, 0x7b, 0);

let isSimdSupported: boolean | undefined;

export function hasSimd(): boolean {
  isSimdSupported ??= engine.validate(simdProbe);
  return isSimdSupported;
}

/** A fault of this computer, which says nothing about a program, an input or a receipt. */
class SimdError extends ProtocolError<{ readonly code: 'EXECUTOR_NO_SIMD' }> {}

function requireSimd(): void {
  if (hasSimd()) return;
  const message =
    'this computer lacks WebAssembly SIMD, which SQL, data files and some programs need';
  throw new SimdError({ code: 'EXECUTOR_NO_SIMD' }, message);
}

/** Compiles one of our own modules, which may use SIMD. @throws EXECUTOR_NO_SIMD */
export function compileModule(bytes: Uint8Array): Module {
  try {
    return new engine.Module(bytes);
  } catch (error) {
    requireSimd();
    throw error;
  }
}

/**
 * The engine's validation of a module, for `admitProgram`.
 * @throws EXECUTOR_NO_SIMD instead of rejecting a module that other computers may accept.
 */
export function validateModule(bytes: Uint8Array): boolean {
  if (engine.validate(bytes)) return true;
  requireSimd();
  return false;
}
