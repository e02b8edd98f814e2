/** Parses a function body into instructions and their enclosing blocks. */

import {
  passOver,
  readBlockType,
  readOpcode,
} from '../../../protocol/wasm/allowed-instructions.ts';
import { largeLimits } from '../../../protocol/wasm/limits.ts';
import { form, forms } from '../../../protocol/wasm/opcodes.ts';
import type { ParsedModule } from '../../../protocol/wasm/parse.ts';
import { Reader } from '../../../protocol/wasm/reader.ts';

/** A `block`, `loop` or `if`. */
export type Construct = {
  /** 1 for an outermost construct. */
  readonly depth: number;
  /** Whether it is a `block` without parameters and results. */
  readonly plain: boolean;
  /** Indexes of the instructions that begin and end it. */
  readonly first: number;
  last: number;
};

export type PlacedInstruction = {
  /** Where its bytes are in the module. */
  readonly start: number;
  readonly end: number;
  /** One of `form`. */
  readonly kind: number;
  /** Targets of a branch; `null` is the function itself. The last target of a table is its default. */
  readonly targets?: readonly (Construct | null)[];
  readonly opens?: Construct;
};

export type ParsedBody = {
  readonly parameters: number;
  readonly locals: readonly (readonly [count: number, type: number])[];
  readonly instructions: readonly PlacedInstruction[];
  readonly constructs: readonly Construct[];
};

/** The limits for programs, relaxed where the published engine exceeds them before it is rewritten. */
export const generous = { ...largeLimits, nesting: 100_000, chainDepth: 1e9 };

/** @param at - Index of the body in the module. */
export function readBody(bytes: Uint8Array, module: ParsedModule, at: number): ParsedBody {
  const range = module.bodies[at]!;
  const signature = module.types[module.functions[module.importedFunctions + at]!]!;
  const reader = new Reader(bytes, range.start, range.end);
  const locals = reader.list((r) => [r.u32(), r.byte()] as const);
  const scope = {
    module,
    parameters: signature.parameters.length,
    locals: locals.reduce((sum, [count]) => sum + count, 0),
    references: [],
  };
  const instructions: PlacedInstruction[] = [];
  const constructs: Construct[] = [];
  const open: Construct[] = [];
  const target = (label: number): Construct | null => open[open.length - 1 - label] ?? null;
  while (!reader.done) {
    const start = reader.at;
    const kind = forms[readOpcode(reader)]!;
    let targets: (Construct | null)[] | undefined;
    let opens: Construct | undefined;
    if (kind === form.block || kind === form.loop || kind === form.if) {
      const [parameters, results] = readBlockType(reader, module.types);
      const plain = kind === form.block && parameters + results === 0;
      opens = { depth: open.length + 1, plain, first: instructions.length, last: 0 };
      open.push(opens);
      constructs.push(opens);
    } else if (kind === form.end) {
      const closed = open.pop();
      if (closed !== undefined) closed.last = instructions.length;
    } else if (kind === form.branch || kind === form.branchIf) targets = [target(reader.u32())];
    else if (kind === form.branchTable) {
      targets = reader.list((r) => target(r.u32()));
      targets.push(target(reader.u32()));
    } else if (kind === form.call) reader.u32();
    else if (kind === form.callIndirect) {
      reader.u32();
      reader.u32();
    } else if (kind !== form.else && kind !== form.return && kind !== form.unreachable)
      passOver(reader, kind, scope);
    instructions.push({
      start,
      end: reader.at,
      kind,
      ...(targets && { targets }),
      ...(opens && { opens }),
    });
  }
  return { parameters: scope.parameters, locals, instructions, constructs };
}
