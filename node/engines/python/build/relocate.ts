/** Copies a function into the linked module: renumbers what it refers to, and removes exception handling. */

import { assert } from '../../../../protocol/assert.ts';
import { Reader } from '../../../../protocol/wasm/reader.ts';
import { Writer } from '../../../../protocol/wasm/writer.ts';
import {
  bulkOp,
  constant,
  type Instructions,
  op,
  signed,
  unsigned,
} from '../../../program/linker/instructions.ts';
import { readSigned } from './unit.ts';

/** What the references of a unit become in the linked module. */
export type Relocation = {
  readonly call: (index: number) => Instructions;
  readonly type: (index: number) => number;
  readonly global: (opcode: number, index: number) => Instructions;
  /** Replaces `memory.copy` or `memory.fill`; undefined keeps the instruction. */
  readonly bulk: (name: 'short_copy' | 'short_fill') => Instructions | undefined;
  /** Calls a function of the system layer that fails the item. */
  readonly fail: (name: 'no_exceptions' | 'no_javascript') => Instructions;
};

/** A `throw` fails the item. So `try` becomes a plain block, and handlers are left out. */
export function relocate(body: Uint8Array, to: Relocation): Uint8Array {
  const reader = new Reader(body);
  const out = new Writer(body.length + 64);
  skipLocals(reader);
  let copied = 0;
  let depth = 0;
  /** The depth of the `try` whose handlers are being skipped. */
  let skipping: number | null = null;
  while (!reader.done) {
    const start = reader.at;
    const opcode = reader.byte();
    skipImmediates(reader, opcode);
    if (opensBlock(opcode)) depth++;
    else if (opcode === op.end || opcode === op.delegate) {
      if (skipping === depth--) {
        skipping = null;
        copied = start;
      }
    } else if ((opcode === op.catch || opcode === op.catchAll) && skipping === null) {
      out.copy(body, copied, start);
      skipping = depth;
    }
    const code = skipping === null ? replacement(opcode, body, start + 1, to) : undefined;
    if (code === undefined) continue;
    out.copy(body, copied, start);
    out.op(...code);
    copied = reader.at;
  }
  out.copy(body, copied);
  return out.written;
}

/** Only the bridge to JavaScript uses table instructions: its writes are dropped, and its reads fail. */
function replacement(
  opcode: number,
  body: Uint8Array,
  at: number,
  to: Relocation,
): Instructions | undefined {
  switch (opcode) {
    case op.block:
    case op.loop:
    case op.if:
    case op.try: {
      const type = readSigned(new Reader(body, at));
      if (type < 0 && opcode !== op.try) return undefined;
      const encoded = signed(type < 0 ? type : to.type(type));
      return [opcode === op.try ? op.block : opcode, ...encoded];
    }
    case op.delegate:
      return [op.end];
    case op.throw:
    case op.rethrow:
      return to.fail('no_exceptions');
    case op.call:
      return to.call(new Reader(body, at).u32());
    case op.callIndirect:
      return [opcode, ...unsigned(to.type(new Reader(body, at).u32())), 0];
    case op.globalGet:
    case op.globalSet:
      return to.global(opcode, new Reader(body, at).u32());
    case op.tableGet:
      return to.fail('no_javascript');
    case op.tableSet:
      return [op.drop, op.drop];
    case op.bulk: {
      const kind = body[at]!;
      if (kind === bulkOp.memoryCopy) return to.bulk('short_copy');
      if (kind === bulkOp.memoryFill) return to.bulk('short_fill');
      if (kind === bulkOp.tableGrow) return [op.drop, op.drop, ...constant(0)];
      return kind > bulkOp.tableGrow ? to.fail('no_javascript') : undefined;
    }
    default:
      return undefined;
  }
}

export function opensBlock(opcode: number): boolean {
  return (opcode >= op.block && opcode <= op.if) || opcode === op.try;
}

export function skipLocals(reader: Reader): void {
  reader.each(() => {
    reader.u32();
    reader.byte();
  });
}

/** How many integers follow each opcode. */
const integerCounts = new Uint8Array(256)
  .fill(1, op.block, op.if + 1)
  .fill(1, op.try, op.rethrow + 1)
  .fill(1, op.br, op.brIf + 1)
  .fill(1, op.localGet, op.tableSet + 1)
  .fill(2, op.firstLoad, op.lastStore + 1)
  .fill(1, op.memorySize, op.i64Const + 1);
for (const opcode of [op.call, op.delegate, op.refNull]) integerCounts[opcode] = 1;
for (const opcode of [op.callIndirect, op.typedSelect]) integerCounts[opcode] = 2;

export function skipImmediates(reader: Reader, opcode: number): void {
  let integers = integerCounts[opcode]!;
  if (opcode === op.brTable) integers = reader.u32() + 1;
  else if (opcode === op.f32Const) reader.skip(4);
  else if (opcode === op.f64Const) reader.skip(8);
  else if (opcode === op.bulk) {
    const kind = reader.u32();
    if (kind === bulkOp.memoryInit || kind === bulkOp.memoryCopy) integers = 2;
    else if (kind === bulkOp.memoryFill || kind >= bulkOp.tableGrow) integers = 1;
    else assert(kind < bulkOp.memoryInit, 'a unit has no passive segments');
  } else if (opcode === op.vector) {
    const kind = reader.u32();
    const usesMemory = kind <= 0x0b || (kind >= 0x54 && kind <= 0x5d);
    const hasLane = (kind >= 0x15 && kind <= 0x22) || (kind >= 0x54 && kind <= 0x5b);
    integers = (usesMemory ? 2 : 0) + (hasLane ? 1 : 0);
    // v128.const and i8x16.shuffle.
    if (kind === 0x0c || kind === 0x0d) reader.skip(16);
  }
  for (; integers > 0; integers--) reader.skipInteger(10);
}
