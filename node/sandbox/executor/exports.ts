/** Reads a program's exports without admitting it, so that a client does not have to load the rewriter. */
import { unlessThrown } from '../../../protocol/errors.ts';
import { transactExport } from '../../../protocol/wasm/abi.ts';
import { ProgramError } from '../../../protocol/wasm/error.ts';
import { readModule } from '../../../protocol/wasm/sections.ts';

/** Empty if the bytes are not a module. */
export function exportedNames(bytes: Uint8Array): readonly string[] {
  return unlessThrown(ProgramError, () => readModule(bytes))?.exports.map(({ name }) => name) ?? [];
}

/** Whether a program has the export for which only rewriter 3 can admit it. */
export function exportsTransact(bytes: Uint8Array): boolean {
  return exportedNames(bytes).includes(transactExport.name);
}
