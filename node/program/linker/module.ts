/** Reads the modules that are linked, and replaces instructions in their functions. */
import { protocolLimits } from '../../../protocol/wasm/limits.ts';
import { form } from '../../../protocol/wasm/opcodes.ts';
import { type ParsedModule, parseModule } from '../../../protocol/wasm/parse.ts';
import { Reader } from '../../../protocol/wasm/reader.ts';
import { Writer } from '../../../protocol/wasm/writer.ts';
import type { Instructions } from './instructions.ts';
import { flatten } from './nesting.ts';
import {
  externalKinds,
  type ImportEntry,
  readExport,
  readImport,
  sectionIds,
  sectionReader,
} from './sections.ts';
import { generous, type ParsedBody, readBody } from './tree.ts';

/** Generous, because debugging information (which is dropped) may be many times as large as the code. */
export const moduleBytesMax = 256 * 1024 * 1024;

export type OpenedModule = ParsedModule & {
  readonly imports: readonly ImportEntry[];
  /** Indexes of the exported functions. */
  readonly exported: ReadonlyMap<string, number>;
};

/** @throws ProgramError */
export function openModule(bytes: Uint8Array): OpenedModule {
  const module = parseModule(bytes, { ...generous, moduleBytes: moduleBytesMax }, 'any');
  const imports = sectionReader(module, sectionIds.import).list(readImport);
  const exports = sectionReader(module, sectionIds.export).list(readExport);
  const functions = exports.filter(([, kind]) => kind === externalKinds.function);
  return { ...module, imports, exported: new Map(functions.map(([name, , at]) => [name, at])) };
}

/** The names of a module's imports of one kind, in the order of their indexes. */
export function importNames({ imports }: OpenedModule, kind: keyof typeof externalKinds): string[] {
  return imports.filter((one) => one.kind === externalKinds[kind]).map(({ name }) => name);
}

/** A function body with its own bytes, parsed. */
export type FunctionBody = ParsedBody & { readonly bytes: Uint8Array };

/** @param index - The function's index, counting imports. */
export function bodyOf(module: ParsedModule, index: number, other?: Uint8Array): FunctionBody {
  const { start, end } = module.bodies[index - module.importedFunctions]!;
  const bytes = other ?? module.bytes.subarray(start, end);
  const alone = { ...module, importedFunctions: index, bodies: [{ start: 0, end: bytes.length }] };
  return { ...readBody(bytes, alone, 0), bytes };
}

/** Maximum number of blocks moved per round, since they are still nested at their new position. */
const movedMax = 200;
const roundCountMax = 32;

/** Flattens a body, if possible, until it is `room` levels below the nesting limit. */
export function shallowBody(module: ParsedModule, index: number, room: number): FunctionBody {
  let body = bodyOf(module, index);
  for (let round = 0; round < roundCountMax; round++) {
    const deepest = body.constructs.reduce((most, { depth }) => Math.max(most, depth), 0);
    const excess = deepest + room - protocolLimits.nesting;
    if (excess <= 0 || !body.constructs.some(({ plain }) => plain)) break;
    body = bodyOf(module, index, flatten(body.bytes, body, Math.min(excess + 1, movedMax)));
  }
  return body;
}

/** An instruction that names a function, a type or a global, or uses the memory. */
export type Reference = {
  /** One of `form`. */
  readonly kind: number;
  readonly index: number;
  readonly code: Uint8Array;
  /** The number of constructs around it. */
  readonly depth: number;
};

const referring = new Set<number>([
  ...[form.call, form.callIndirect, form.globalIndex, form.memorySize, form.memoryGrow],
  ...[form.memory, form.memoryCopy, form.memoryFill],
]);

/** Returns a body's locals and its code, with each instruction replaced for which `change` returns code. */
export function edited(
  { bytes, instructions }: FunctionBody,
  change: (reference: Reference) => Instructions | undefined,
): { readonly locals: Uint8Array; readonly code: Uint8Array } {
  const out = new Writer(bytes.length + 64);
  const first = instructions[0]?.start ?? bytes.length;
  let copied = first;
  let depth = 0;
  for (const { kind, start, end, opens } of instructions) {
    if (opens !== undefined) depth++;
    if (kind === form.end) depth--;
    if (!referring.has(kind)) continue;
    const index = new Reader(bytes, start + 1).u32();
    const code = change({ kind, index, code: bytes.subarray(start, end), depth });
    if (code === undefined) continue;
    out.copy(bytes, copied, start);
    out.op(...code);
    copied = end;
  }
  out.copy(bytes, copied);
  return { locals: bytes.subarray(0, first), code: out.written };
}
