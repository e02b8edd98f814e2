/**
 * Makes a program mark the memory that it writes, so that a reset restores only those bytes.
 *
 * A transaction changes a few percent of its memory, and copying all of it takes as long as a short call. So the
 * module gets a second memory, with a copy of the initial bytes, and then one *mark* for each *card* of 256 bytes.
 * Admission allows no instruction that names a second memory, so a program can neither read nor change it.
 *
 * Every instruction that writes sets its marks first. A mark is out of bounds only if the write is too, so no call
 * ends differently. The added code is not metered.
 */
import { utf8 } from '../../../protocol/bytes.ts';
import { tryOrNull } from '../../../protocol/errors.ts';
import { tableRewriterVersion } from '../../../protocol/params.ts';
import { reservedPrefix } from '../../../protocol/wasm/abi.ts';
import { passOver, readOpcode } from '../../../protocol/wasm/allowed-instructions.ts';
import { limitsOfRewriter, memoryPagesMax } from '../../../protocol/wasm/limits.ts';
import { form, forms, prefixed, pushes } from '../../../protocol/wasm/opcodes.ts';
import { type ParsedModule, parseModule } from '../../../protocol/wasm/parse.ts';
import { Reader } from '../../../protocol/wasm/reader.ts';
import { one } from '../../../protocol/wasm/snippets.ts';
import { Writer } from '../../../protocol/wasm/writer.ts';
import { engine, type Memory } from './engine.ts';
import { markExport, type Restorer, renewInstances, reusedPageCountMax } from './instance-reset.ts';
import type { OpenedProgram } from './program.ts';

const restoreExport = `${reservedPrefix}restore`;
export const marksExport = `${reservedPrefix}marks`;
const cardBits = 8;
/** A mark also covers this many bytes after its card, so that a store need not add a small offset first. */
const spillBytes = 64;
const vectorBytes = 16;
const restoredBytes = 2 ** cardBits + spillBytes;
export const marksAt = reusedPageCountMax * 2 ** 16;
const pageCount = reusedPageCountMax + (memoryPagesMax >> cardBits) + 1;

function integer(value: number): readonly number[] {
  const out = new Writer(5);
  out.signed(value);
  return [...out.written];
}

const i32 = 0x7f;
const get = 0x20;
const set = 0x21;
const tee = 0x22;
const add = 0x6a;
const constant = (value: number): readonly number[] => [0x41, ...integer(value)];
/** The immediates of an access to memory 1. */
const inSecond = (offset: number): readonly number[] => [0x40, 1, ...integer(offset)];
/** `marks[address >>> 8] = 1`, for the address on the stack. */
const markCard = [...constant(cardBits), 0x76, ...constant(1), 0x3a, ...inSecond(marksAt)];

/** `(start, length)` marks a range. */
const markRange = [
  // length += start & 255
  ...[0, get, 1, get, 0, ...constant(2 ** cardBits - 1), 0x71, add, set, 1],
  // do { mark(start); start += 256 }
  ...[0x03, 0x40, get, 0, ...markCard, get, 0, ...constant(2 ** cardBits), add, set, 0],
  // while ((length -= 256) > 0)
  ...[get, 1, ...constant(2 ** cardBits), 0x6b, tee, 1, ...constant(0), 0x4a, 0x0d, 0, 0x0b, 0x0b],
];

/** `(card, last)` restores the marked cards from `card` on. `last` is the last address at which a copy fits. */
const restoreCards = [
  // loop { eight = the next marks; if (eight == 0) card += 8
  ...[2, 1, 0x7e, 1, i32, 0x03, 0x40, get, 0, 0x29, ...inSecond(marksAt), tee, 2, 0x50, 0x04, 0x40],
  ...[get, 0, ...constant(8), add, set, 0],
  // else { card += ctz(eight) / 8; marks[card] = 0
  ...[0x05, get, 0, get, 2, 0x7a, 0xa7, ...constant(3), 0x76, add, tee, 0],
  ...[...constant(0), 0x3a, ...inSecond(marksAt)],
  // at = min(card << 8, last)
  ...[get, 0, ...constant(cardBits), 0x74, tee, 3, get, 1, get, 3, get, 1, 0x49, 0x1b, set, 3],
  // Copy the card and its spill, in vectors.
  ...Array.from({ length: restoredBytes / vectorBytes }, (_, at) => at * vectorBytes).flatMap(
    (at) => [get, 3, get, 3, 0xfd, 0, ...inSecond(at), 0xfd, 0x0b, 0, ...integer(at)],
  ),
  // } } while (card << 8 < memory.size << 16)
  ...[0x0b, get, 0, 0x3f, 0, ...constant(16 - cardBits), 0x74, 0x49, 0x0d, 0, 0x0b, 0x0b],
];

/** The type of the value that a store takes. */
function storedType(opcode: number): number {
  if (opcode >= prefixed[0xfd]) return 0x7b;
  return [i32, 0x7e, 0x7d, 0x7c, i32, i32][opcode - 0x36] ?? 0x7e;
}

/** `passOver` leaves out the instructions of control flow. */
function skipImmediates(body: Reader, kind: number, scope: Parameters<typeof passOver>[2]): void {
  if (kind < form.unreachable || kind >= form.memoryGrow) passOver(body, kind, scope);
  else if (![form.unreachable, form.else, form.end, form.return].includes(kind as never)) {
    let count = kind === form.branchTable ? body.u32() + 1 : kind === form.callIndirect ? 2 : 1;
    for (; count > 0; count--) body.skipInteger(5);
  }
}

/** @param marker - The index of `markRange`. */
function markedBody(body: Reader, parameters: number, module: ParsedModule, marker: number) {
  const groups = body.list(() => [body.u32(), body.byte()] as const);
  const address = groups.reduce((sum, [count]) => sum + count, parameters);
  /** The types of the added locals, which hold the operands of a write. */
  const added = [i32];
  const localAfter = (earlier: number, type: number): number => {
    const found = added.indexOf(type, earlier - address + 1);
    return address + (found < 0 ? added.push(type) - 1 : found);
  };
  const scope = { module, parameters: 0, locals: address, references: [] };
  const code = new Writer(2 * (body.end - body.at));
  let copied = body.at;
  while (!body.done) {
    const start = body.at;
    const opcode = readOpcode(body);
    const kind = forms[opcode]!;
    const immediatesAt = body.at;
    skipImmediates(body, kind, scope);
    const isStore = (kind === form.memory || kind === form.memoryLane) && pushes[opcode] === 0;
    if (!isStore && ![form.memoryCopy, form.memoryFill, form.memoryInit].includes(kind as never))
      continue;
    code.copy(body.bytes, copied, start);
    copied = start;
    const value = localAfter(address, isStore ? storedType(opcode) : i32);
    const length = isStore ? null : localAfter(value, i32);
    if (length !== null) one(code, set, length);
    one(code, set, value);
    one(code, tee, address);
    one(code, get, address);
    if (length === null) {
      const immediates = new Reader(body.bytes, immediatesAt);
      immediates.u32();
      // A store at an offset of 2^31 always traps.
      const offset = immediates.u32() % 2 ** 31;
      if (offset > spillBytes - vectorBytes) code.op(...constant(offset), add);
      code.op(...markCard);
    } else code.op(get, ...integer(length), 0x10, ...integer(marker));
    one(code, get, value);
    if (length !== null) one(code, get, length);
  }
  const out = new Writer(code.length + body.end - copied + 64);
  out.unsigned(groups.length + added.length);
  for (const [count, type] of groups) out.op(...integer(count), type);
  for (const type of added) out.op(1, type);
  out.copy(code.written);
  out.copy(body.bytes, copied, body.end);
  return out.written;
}

function readParameterCount(type: Reader): number {
  type.byte();
  const count = type.each(() => type.byte());
  type.skip(type.u32());
  return count;
}

/** By the id of a section: one type, two functions, one memory, three exports and two bodies. */
const addedCounts: Readonly<Record<number, number>> = { 1: 1, 3: 2, 5: 1, 7: 3, 10: 2 };

/** @param bytes - What the rewriter has made of `original`. It has two more globals. */
function markedModule(bytes: Uint8Array, original: ParsedModule): Uint8Array {
  const module = { ...original, globals: original.globals + 2 };
  const out = new Writer(2 * bytes.length);
  out.copy(bytes, 0, 8);
  let parameterCounts: number[] = [];
  let types: number[] = [];
  for (const reader = new Reader(bytes, 8); !reader.done; ) {
    const id = reader.byte();
    const section = reader.part(reader.u32());
    if (id === 1) parameterCounts = new Reader(bytes, section.at).list(readParameterCount);
    if (id === 3) types = new Reader(bytes, section.at).list((type) => type.u32());
    const marker = module.importedFunctions + types.length;
    const content = new Writer();
    content.unsigned(section.u32() + (addedCounts[id] ?? 0));
    if (id !== 10) content.copy(bytes, section.at, section.end);
    if (id === 1) content.op(0x60, 2, i32, i32, 0);
    if (id === 3)
      content.op(...integer(parameterCounts.length), ...integer(parameterCounts.length));
    if (id === 5) content.op(1, pageCount, pageCount);
    if (id === 7) {
      const named = (name: string): number[] => [name.length, ...utf8(name)];
      content.op(...named(markExport), 0, ...integer(marker), ...named(marksExport), 2, 1);
      content.op(...named(restoreExport), 0, ...integer(marker + 1));
    }
    if (id === 10) {
      for (const type of types)
        content.sized(
          markedBody(section.part(section.u32()), parameterCounts[type]!, module, marker),
        );
      for (const body of [markRange, restoreCards]) content.sized(Uint8Array.from(body));
    }
    out.byte(id);
    out.sized(content.written);
  }
  return out.written;
}

const restoreMarked: Restorer = ({ exports, memory }, initial) => {
  new Uint8Array((exports[marksExport] as Memory).buffer).set(initial);
  const restore = exports[restoreExport] as (card: number, last: number) => undefined;
  const { byteLength } = memory.buffer;
  return () => (byteLength === 0 ? undefined : restore(0, byteLength - restoredBytes));
};

const marked = new WeakMap<OpenedProgram, OpenedProgram>();

/** The same program with a cheaper reset, unless the engine lacks a feature or finds a function too large. */
export function withWriteMarks(program: OpenedProgram): OpenedProgram {
  const { resettable } = program;
  if (resettable !== undefined && !marked.has(program)) {
    const { bytes, globals, original } = resettable;
    const parsed = parseModule(original, limitsOfRewriter(tableRewriterVersion), 'read');
    const module = tryOrNull(() => new engine.Module(markedModule(bytes, parsed)));
    if (module !== null) renewInstances(module, globals, restoreMarked);
    marked.set(program, { ...program, module: module ?? program.module });
  }
  return marked.get(program) ?? program;
}
