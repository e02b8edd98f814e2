/**
 * Makes CPython raise RecursionError before a call runs out of the sandbox's depth units.
 *
 * CPython watches its stack pointer, but most WebAssembly functions never move it. So each function
 * that is charged depth units (X57) also moves the stack pointer, in proportion to its charge.
 *
 * That charge includes the deepest chain of non-recursive functions that the function can reach, at
 * every level of a recursion. To keep it low, the heads of long chains get a call to themselves that
 * never runs. They then count as recursive, and are charged only while they are active.
 */

import { groupBy } from '../../../../protocol/group-by.ts';
import { planCalls, summarize } from '../../../../protocol/wasm/call-graph.ts';
import { type ParsedModule, parseModule } from '../../../../protocol/wasm/parse.ts';
import { Reader } from '../../../../protocol/wasm/reader.ts';
import { walkBody } from '../../../../protocol/wasm/scan.ts';
import { Writer } from '../../../../protocol/wasm/writer.ts';
import {
  call,
  constant,
  type Instructions,
  op,
  typeCodes,
  unsigned,
} from '../../../program/linker/instructions.ts';
import { generous } from '../../../program/linker/tree.ts';
import type { LinkedCode } from './link.ts';
import { opensBlock, skipImmediates, skipLocals } from './relocate.ts';
import type { UnitType } from './unit.ts';

/** Large enough that the real stack frames add little, and a multiple of the stack's alignment. */
export const bytesPerUnit = 32;
/** A call has 100,000 units. CPython raises RecursionError after this many bytes of stack. */
export const softStackBytes = 92_000 * bytesPerUnit;
/** C code that does not check its depth is stopped here. The rest is for the shim and the message. */
export const hardStackBytes = 97_000 * bytesPerUnit;
/** Longer chains are cut. Below this, the many small leaf functions would become slower. */
const chainUnitsMax = 20;
/** The added code can raise a function's largest operand count by this much. */
const addedOperands = 3;

/**
 * An indirect call counts as reaching every exported function of its type, including the `anw_alloc`
 * that is linked in later. This is that type, and an upper bound for that function's chain.
 */
const allocator = { type: `${typeCodes.i32}>${typeCodes.i32}`, units: 64 };

/**
 * @param encoded - The same code as a module.
 * @param limitAddress - Where CPython keeps its soft limit.
 */
export function guardDepth(
  code: LinkedCode,
  encoded: Uint8Array,
  limitAddress: number,
): LinkedCode {
  const { heads, charges } = planDepth(parseModule(encoded, generous, 'any'));
  const overflow = code.exports.get('stack_overflow')!;
  // Otherwise its chain would add to every charge.
  heads.add(overflow);
  const ifBeyond = (bytes: number, then: Instructions): Instructions =>
    [op.globalGet, 0].concat(
      constant(code.stack.high - bytes),
      op.lessThan,
      op.if,
      typeCodes.emptyBlock,
      then,
      op.end,
    );
  // CPython ignores a stack pointer that is more than 16 KiB past the limit, so the limit follows it.
  const follow = [...constant(limitAddress), op.globalGet, 0, op.i32Store, 2, 0];
  const stop = ifBeyond(hardStackBytes, [...call(overflow), op.unreachable]);
  const check = ifBeyond(softStackBytes, [...follow, ...stop]);
  const bodies = code.bodies.map((body, at) => {
    const index = code.imports.length + at;
    const type = code.types[code.functions[index]!]!;
    if (heads.has(index)) return withSelfCall(body, index, type);
    const units = charges.get(index);
    return units === undefined ? body : withStackUse(body, type, units * bytesPerUnit, check);
  });
  return { ...code, bodies };
}

/** Finds the functions at which chains are cut, and the resulting charge of each recursive function. */
function planDepth(module: ParsedModule): { heads: Set<number>; charges: Map<number, number> } {
  const { importedFunctions: first, functions, types, escaping } = module;
  const summaries = module.bodies.map((_, at) => summarize(walkBody(module, first + at, generous)));
  const { weights } = planCalls(module, summaries, escaping, generous);
  const targets = groupBy(
    [...functions.keys()].filter((index) => escaping[index]),
    (index) => types[functions[index]!]!.key,
  );
  const heads = new Set<number>();
  const chains = new Map<number | string, number>();
  /** @param callee - A function, or the type of an indirect call. */
  const chainOf = (callee: number | string): number => {
    let units = chains.get(callee);
    if (units !== undefined) return units;
    if (typeof callee === 'string')
      units = Math.max(0, ...(targets.get(callee) ?? []).map(chainOf));
    // The shim has long chains of its own, so every caller of an import is a head.
    else if (callee < first) units = chainUnitsMax;
    else units = weights[callee] === 0 ? chargeOf(callee) : 0;
    if (typeof callee === 'number' && units > chainUnitsMax) {
      heads.add(callee);
      units = 0;
    }
    if (callee === allocator.type) units = allocator.units;
    chains.set(callee, units);
    return units;
  };
  const chargeOf = (index: number): number => {
    const { frame, callees, indirect } = summaries[index - first]!;
    const called = [...callees, ...indirect.map((type) => types[type]!.key)];
    return frame + Math.max(0, ...called.map(chainOf));
  };
  const charges = new Map<number, number>();
  for (let index = first; index < functions.length; index++) {
    if (weights[index] === 0) chainOf(index);
    else charges.set(index, chargeOf(index) + addedOperands);
  }
  return { heads, charges };
}

function withSelfCall(body: Uint8Array, index: number, { parameters }: UnitType): Uint8Array {
  const reader = new Reader(body);
  skipLocals(reader);
  const out = new Writer(body.length + 64);
  out.copy(body, 0, reader.at);
  out.op(...constant(0), op.if, typeCodes.emptyBlock);
  for (const local of parameters.keys()) out.op(op.localGet, local);
  out.op(...call(index), op.unreachable, op.end);
  out.copy(body, reader.at);
  return out.written;
}

/** Wraps the body in a block, so that every way out passes the code that restores the stack pointer. */
function withStackUse(
  body: Uint8Array,
  { results }: UnitType,
  bytes: number,
  check: Instructions,
): Uint8Array {
  const move = (by: number): Instructions => [
    op.globalGet,
    0,
    ...constant(by),
    op.add,
    op.globalSet,
    0,
  ];
  const reader = new Reader(body);
  skipLocals(reader);
  const out = new Writer(body.length + 64);
  out.copy(body, 0, reader.at);
  out.op(...check, ...move(-bytes), op.block, results[0] ?? typeCodes.emptyBlock);
  let copied = reader.at;
  for (let depth = 0; !reader.done; ) {
    const opcode = reader.byte();
    skipImmediates(reader, opcode);
    if (opensBlock(opcode)) depth++;
    if (opcode === op.end) depth--;
    if (opcode !== op.return) continue;
    out.copy(body, copied, reader.at - 1);
    out.op(op.br, ...unsigned(depth));
    copied = reader.at;
  }
  out.copy(body, copied);
  out.op(...move(bytes), op.end);
  return out.written;
}
