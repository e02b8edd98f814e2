/** Parses the immediate operands of instructions and refuses opcodes that are not allowed. */
import { mark } from '../assert.ts';
import { form, prefixed, prefixedCount } from './opcodes.ts';
import type { ParsedModule, Signature } from './parse.ts';
import type { Reader } from './reader.ts';
import { readValueType, unsupported } from './sections.ts';

/** The index of the next instruction in the tables of `opcodes.ts`. */
export function readOpcode(reader: Reader): number {
  const offset = reader.at;
  const byte = reader.byte();
  if (byte !== 0xfc && byte !== 0xfd) return byte;
  const rest = reader.u32();
  if (rest >= prefixedCount[byte]) noSuchInstruction(offset, prefixed[byte] + rest);
  return prefixed[byte] + rest;
}

/** @throws {@link ProgramError} `PROGRAM_UNSUPPORTED`, always. */
export function noSuchInstruction(offset: number, opcode: number): never {
  mark('X41');
  const prefix = opcode >= prefixed[0xfd] ? 0xfd : opcode >= prefixed[0xfc] ? 0xfc : null;
  const name =
    prefix === null
      ? `0x${opcode.toString(16)}`
      : `0x${prefix.toString(16)} 0x${(opcode - prefixed[prefix]).toString(16)}`;
  return unsupported(offset, `the instruction ${name}`);
}

/** Reads a block type and returns its parameter and result counts. */
export function readBlockType(
  reader: Reader,
  types: readonly Signature[],
): readonly [parameters: number, results: number] {
  const offset = reader.at;
  const first = reader.byte();
  if (first === 0x40) return [0, 0];
  reader.at = offset;
  if (first > 0x40 && first < 0x80) {
    readValueType(reader);
    return [0, 1];
  }
  const index = reader.index(types.length, 'type');
  // The index is encoded as a signed integer, so a set sign bit would make it negative.
  if ((reader.bytes[reader.at - 1]! & 0x40) !== 0) unsupported(offset, 'this block type');
  return [types[index]!.parameters.length, types[index]!.results.length];
}

/** The context of an instruction. Functions that it references as values are added to `references`. */
type Scope = {
  readonly module: ParsedModule;
  readonly parameters: number;
  readonly locals: number;
  readonly references: number[];
};

/** Number of bytes after opcodes whose immediates have no structure. */
const lengths: Readonly<Record<number, number>> = {
  [form.plain]: 0,
  [form.f32]: 4,
  [form.f64]: 8,
  [form.bits128]: 16,
  [form.lanes16]: 16,
  [form.lane]: 1,
};

/** Skips the immediates of an instruction and checks the indexes in them. */
export function passOver(reader: Reader, kind: number, scope: Scope): void {
  const { module } = scope;
  const length = lengths[kind];
  if (length !== undefined) {
    reader.skip(length);
    return;
  }
  switch (kind) {
    case form.i32:
      reader.skipInteger(5);
      break;
    case form.i64:
      reader.skipInteger(10);
      break;
    case form.localRead:
    case form.localWrite:
      reader.index(scope.parameters + scope.locals, 'local');
      break;
    case form.globalIndex:
      reader.index(module.globals, 'global');
      break;
    case form.elementIndex:
      reader.index(module.elements, 'element segment');
      break;
    case form.dataIndex:
      reader.index(module.dataSegments, 'data segment');
      break;
    case form.referenceType:
      readValueType(reader);
      break;
    case form.selectTyped:
      if (reader.u32() !== 1) reader.malformed('a select must have exactly one type');
      readValueType(reader);
      break;
    case form.functionIndex:
      scope.references.push(reader.index(module.functions.length, 'function'));
      break;
    case form.tableInit:
    case form.tableCopy:
      reader.index(kind === form.tableInit ? module.elements : module.tables, 'table or segment');
      reader.index(module.tables, 'table');
      break;
    case form.tableIndex:
    case form.tableSet:
    case form.tableGrow:
    case form.tableFill:
      reader.index(module.tables, 'table');
      break;
    default:
      passMemory(reader, kind, module);
  }
}

function passMemory(reader: Reader, kind: number, module: ParsedModule): void {
  const offset = reader.at;
  if (module.pagesMax === null) reader.malformed('there is no memory');
  if (kind === form.memory || kind === form.memoryLane) {
    // An alignment of 64 or more would select another memory.
    if (reader.u32() >= 64) unsupported(offset, 'this alignment');
    reader.u32();
    if (kind === form.memoryLane) reader.skip(1);
    return;
  }
  if (kind === form.memoryInit) reader.index(module.dataSegments, 'data segment');
  reader.index(1, 'memory');
  if (kind === form.memoryCopy) reader.index(1, 'memory');
}
