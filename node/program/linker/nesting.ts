/** Reduces the nesting of blocks. Compilers emit a `switch` as one nested block per case. */

import { form } from '../../../protocol/wasm/opcodes.ts';
import { Writer } from '../../../protocol/wasm/writer.ts';
import { constant, op, typeCodes, unsigned } from './instructions.ts';
import type { Construct, ParsedBody, PlacedInstruction } from './tree.ts';

/** The longest chain of blocks in which each block starts right after its enclosing block. */
function longestChain({ constructs, instructions }: ParsedBody): Construct[] {
  let longest: Construct[] = [];
  for (const top of constructs) {
    const chain: Construct[] = [];
    for (let at: Construct | undefined = top; at?.plain; at = instructions[at.first + 1]?.opens)
      chain.push(at);
    if (chain.length > longest.length) longest = chain;
  }
  return longest;
}

/**
 * Returns the body with the outermost `count` blocks of its longest chain moved after their content:
 *
 *     block c0 block c1 INSIDE end REST1 end REST0
 *     block H INSIDE' selector = 1 end  block c0 block c1 (br_table selector) end REST1 end REST0
 *
 * Wherever INSIDE branched to c0 or c1, INSIDE' stores the number of that target in `selector` and
 * leaves H.
 */
export function flatten(bytes: Uint8Array, body: ParsedBody, count: number): Uint8Array {
  const outer = longestChain(body).slice(0, count);
  const top = outer[0]!;
  const last = outer.at(-1)!;
  const place = new Map(outer.map((construct, at) => [construct, at]));
  const isOuter = (target: Construct | null) => target !== null && place.has(target);
  const selector = body.parameters + body.locals.reduce((sum, [many]) => sum + many, 0);
  const kept = selector + 1;
  const out = new Writer(bytes.length >> 4);
  out.unsigned(body.locals.length + 1);
  for (const [many, type] of body.locals) {
    out.unsigned(many);
    out.byte(type);
  }
  out.op(2, typeCodes.i32);
  const hoisted = Symbol();
  const open: (Construct | symbol)[] = [];
  const label = (target: Construct | null | symbol): number =>
    target === null ? open.length : open.length - 1 - open.lastIndexOf(target);
  const local = (code: number, index: number) => out.op(code, ...unsigned(index));
  const push = (value: number) => out.op(...constant(value));
  /** The branch target after the hoisted part, for each value of the selector. */
  const selected: Construct[] = [...outer];

  const table = (targets: readonly (Construct | null)[], aim: (t: Construct | null) => number) => {
    out.byte(op.brTable);
    out.unsigned(targets.length - 1);
    for (const target of targets) out.unsigned(aim(target));
  };
  const branchOut = ({ kind, targets = [] }: PlacedInstruction) => {
    if (kind !== form.branchTable) {
      if (kind === form.branchIf) local(op.localSet, kept);
      push(place.get(targets[0]!)!);
      local(op.localSet, selector);
      if (kind === form.branchIf) local(op.localGet, kept);
      out.byte(kind === form.branchIf ? op.brIf : op.br);
      out.unsigned(label(hoisted));
      return;
    }
    const base = selected.length;
    selected.push(...targets.map((target) => (isOuter(target) ? target! : top)));
    local(op.localTee, kept);
    if (isOuter(targets.at(-1)!)) {
      // Clamp an out-of-range index to the index of the default target.
      push(targets.length - 1);
      local(op.localGet, kept);
      push(targets.length - 1);
      out.op(op.lessThan, op.select);
    }
    push(base);
    out.byte(op.add);
    local(op.localSet, selector);
    local(op.localGet, kept);
    table(targets, (target) => label(isOuter(target) ? hoisted : target));
  };
  const write = (from: number, to: number) => {
    for (const instruction of body.instructions.slice(from, to)) {
      const { start, end, kind, targets, opens } = instruction;
      if (targets === undefined) out.copy(bytes, start, end);
      else if (open.includes(hoisted) && targets.some(isOuter)) branchOut(instruction);
      else if (kind === form.branchTable) table(targets, label);
      else {
        out.byte(kind === form.branchIf ? op.brIf : op.br);
        out.unsigned(label(targets[0]!));
      }
      if (opens) open.push(opens);
      if (kind === form.end) open.pop();
    }
  };

  write(0, top.first);
  out.op(op.block, typeCodes.emptyBlock);
  open.push(hoisted);
  write(last.first + 1, last.last);
  push(outer.length - 1);
  local(op.localSet, selector);
  out.byte(op.end);
  open.pop();
  write(top.first, last.first + 1);
  local(op.localGet, selector);
  table(selected, label);
  write(last.last, body.instructions.length);
  return out.written.slice();
}
