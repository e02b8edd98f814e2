/** Recognizes the program of a definition. A validator does that too, so this file imports little. */

import { sameBytes, utf8 } from '../../protocol/bytes.ts';
import { unlessThrown } from '../../protocol/errors.ts';
import { transactExport } from '../../protocol/wasm/abi.ts';
import { ProgramError } from '../../protocol/wasm/error.ts';
import { readModule } from '../../protocol/wasm/sections.ts';

/** Holds the version of the keys and messages in docs/reference/definition-format.md. */
export const definitionSection = 'anwansi.definition';

/** Whether the bytes are a program that says that it was built from a table's definition. */
export function isDefinitionProgram(program: Uint8Array): boolean {
  const module = unlessThrown(ProgramError, () => readModule(program));
  const [mark, second] = module?.customs.filter(({ name }) => name === definitionSection) ?? [];
  if (module === null || mark === undefined || second !== undefined) return false;
  const isKnown = sameBytes(program.subarray(mark.start, mark.end), utf8('1'));
  return isKnown && module.exports.some(({ name }) => name === transactExport.name);
}
