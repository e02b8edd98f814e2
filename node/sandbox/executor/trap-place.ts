/** Names the functions in which a call of a program trapped, for error messages only. */

import { Reader } from '../../../protocol/wasm/reader.ts';
import { type ModuleOutline, readModule } from '../../../protocol/wasm/sections.ts';

/** The name of a function of a program; null if the program does not have it. */
export type FunctionNames = (index: number) => string | null;

/** Names for a program whose bytes are not available. */
export const numbered: FunctionNames = (index) => `function ${index}`;

/** Maximum number of functions of a trap's stack in a message, innermost first. */
const frameCountMax = 3;
/** Maximum length of a name. */
const nameLengthMax = 48;
/** The compilers' names of the start function, and how it is shown. */
const compiledStart = '~start';
const startName = 'the start function (initial values of globals)';
/** What Rust appends to the names of functions. */
const rustHash = /::h[0-9a-f]{16}$/;
/** Number of the subsection with function names. */
const functionPart = 1;

/**
 * The names of a program's functions: from its name section, its exports, or by number. Parsed on
 * first use. Never throws.
 * @param bytes - The original program; a rewritten one has no names.
 */
export function functionNames(bytes: Uint8Array): FunctionNames {
  let known: FunctionNames | null = null;
  return (index) => (known ??= readNames(bytes))(index);
}

/** An admitted program has at most one import, which is function 0. */
function functionCount({ functions, imports }: ModuleOutline): number {
  return functions.length + Number(imports !== null);
}

function readNames(bytes: Uint8Array): FunctionNames {
  try {
    const outline = readModule(bytes);
    const names = new Map<number, string>();
    for (const { kind, index, name } of outline.exports)
      if (kind === 'function') names.set(index, name.slice(0, nameLengthMax));
    readSection(bytes, outline, names);
    for (const [index, name] of names) if (name === compiledStart) names.set(index, startName);
    // Functions that the rewriter adds come after them and have no name.
    const count = functionCount(outline);
    return (index) => (index < count ? (names.get(index) ?? numbered(index)) : null);
  } catch {
    return numbered;
  }
}

/** Names from the name section; for a malformed one, as many as can be read. */
function readSection(bytes: Uint8Array, outline: ModuleOutline, names: Map<number, string>): void {
  const section = outline.customs.find(({ name }) => name === 'name');
  if (section === undefined) return;
  try {
    const reader = new Reader(bytes, section.start, section.end);
    while (!reader.done) {
      const id = reader.byte();
      const part = reader.part(reader.u32());
      if (id !== functionPart) continue;
      for (let left = part.u32(); left > 0 && !part.done; left--) {
        const index = part.u32();
        const name = part.name().replace(rustHash, '');
        if (index < functionCount(outline) && name !== '')
          names.set(index, name.slice(0, nameLengthMax));
      }
      return;
    }
  } catch {
    // Engines accept a malformed name section; the names that were read are kept.
  }
}

/**
 * Where a call trapped, as ` in f, called by anw_map`; empty if unknown.
 * @param stack - The stack of the engine's error.
 */
export function trapPlace(stack: string, nameOf: FunctionNames): string {
  const frames = [...stack.matchAll(/wasm-function\[(\d{1,7})\]/g)]
    .map(([, index]) => nameOf(Number(index)))
    .filter((name) => name !== null)
    // A recursive function is listed once.
    .filter((name, at, all) => name !== all[at - 1])
    .slice(0, frameCountMax);
  return frames.length === 0 ? '' : ` in ${frames.join(', called by ')}`;
}
