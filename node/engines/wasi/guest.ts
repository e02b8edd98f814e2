/** Validates a command, and rewrites its functions so that they can exit early and see less memory. */

import { concatBytes } from '../../../protocol/bytes.ts';
import { shownName } from '../../../protocol/wasm/imports.ts';
import { form } from '../../../protocol/wasm/opcodes.ts';
import { readLimits } from '../../../protocol/wasm/sections.ts';
import {
  call,
  type Instructions,
  op,
  typeCodes,
  unsigned,
} from '../../program/linker/instructions.ts';
import {
  bodyOf,
  edited,
  type OpenedModule,
  openModule,
  shallowBody,
} from '../../program/linker/module.ts';
import { externalKinds, sectionIds, sectionReader } from '../../program/linker/sections.ts';
import { notWasi } from './error.ts';

const wasiModule = 'wasi_snapshot_preview1';

export type Guest = OpenedModule & { readonly pages: number; readonly entry: number };

/** @throws CommandError, ProgramError */
export function openGuest(bytes: Uint8Array): Guest {
  const head = String.fromCharCode(...bytes.subarray(0, 8));
  if (!head.startsWith('\0asm')) throw notWasi('it is not WebAssembly');
  if (head.endsWith('\x01\0')) throw notWasi('it is a component, as for WASI preview 2');
  const module = openModule(bytes);
  if (module.exported.has('anw_map')) throw notWasi('it is a program: use `anwansi run`');
  const foreign = module.imports.find(
    (one) => one.module !== wasiModule || one.kind !== externalKinds.function,
  );
  if (foreign !== undefined)
    throw notWasi(
      `it imports ${shownName(foreign.module)}.${shownName(foreign.name)}, which is not part of WASI preview 1`,
    );
  const entry = module.exported.get('_start');
  if (entry === undefined) throw notWasi('it exports no function _start, so it may be a library');
  const [memory] = sectionReader(module, sectionIds.memory).list(readLimits);
  return { ...module, pages: memory?.min ?? 0, entry };
}

/** A function index, or a type key that stands for every target of an indirect call of that type. */
type Callee = number | string;

function calleeOf(guest: Guest, kind: number, index: number): Callee | null {
  if (kind === form.callIndirect) return guest.types[index]?.key ?? null;
  return kind === form.call ? index : null;
}

/** The callees that can reach `proc_exit`. */
function exiting(guest: Guest): ReadonlySet<Callee | null> {
  const callers = new Map<Callee, Callee[]>();
  const add = (callee: Callee, caller: Callee) =>
    callers.get(callee)?.push(caller) ?? callers.set(callee, [caller]);
  // Being exported counts as escaping, though only a table or `ref.func` leads to indirect calls.
  for (const [at, type] of guest.functions.entries()) {
    if (guest.escaping[at] && at !== guest.entry) add(at, guest.types[type]!.key);
    if (at < guest.importedFunctions) continue;
    edited(bodyOf(guest, at), ({ kind, index }) => {
      const callee = calleeOf(guest, kind, index);
      if (callee !== null) add(callee, at);
      return undefined;
    });
  }
  const found = new Set<Callee>(
    guest.imports.flatMap(({ name }, index) => (name === 'proc_exit' ? [index] : [])),
  );
  for (const callee of found) for (const caller of callers.get(callee) ?? []) found.add(caller);
  return found;
}

/** A zero value of each type. */
const zeros: Readonly<Record<number, Instructions>> = {
  127: [0x41, 0],
  126: [0x42, 0],
  125: [0x43, ...new Uint8Array(4)],
  124: [0x44, ...new Uint8Array(8)],
  123: [0xfd, 12, ...new Uint8Array(16)],
  112: [0xd0, 112],
  111: [0xd0, 111],
};

export type GuestLinks = {
  /** The global that is set once the command has called `proc_exit`. */
  readonly left: number;
  /** The functions that replace `memory.size` and `memory.grow`. */
  readonly size: number;
  readonly grow: number;
};

/**
 * Programs cannot unwind with exceptions. So after each call that can reach `proc_exit`, the caller
 * tests a flag and returns. Go emits tens of thousands of such calls, so the test is short: a branch out
 * of a block that wraps the body, after which the function returns zero.
 */
export function guestBodies(guest: Guest, { left, size, grow }: GuestLinks): Uint8Array[] {
  const exits = exiting(guest);
  const flag = [op.globalGet, ...unsigned(left)];
  return guest.bodies.map((_, at) => {
    const own = guest.importedFunctions + at;
    const results = [...guest.types[guest.functions[own]!]!.results];
    const nothing = results.flatMap((type) => zeros[type]!);
    const isWrapped = exits.has(own) && results.length === 1;
    const leave = (depth: number): Instructions =>
      isWrapped
        ? [...flag, op.brIf, ...unsigned(depth + 1)]
        : [...nothing, ...flag, op.brIf, ...unsigned(depth), ...results.map(() => op.drop)];
    const body = shallowBody(guest, own, isWrapped ? 2 : 0);
    const { locals, code } = edited(body, ({ kind, index, code: old, depth }) => {
      if (kind === form.memorySize) return call(size);
      if (kind === form.memoryGrow) return call(grow);
      if (!exits.has(calleeOf(guest, kind, index))) return undefined;
      return [...(kind === form.call ? call(index) : old), ...leave(depth)];
    });
    if (!isWrapped) return concatBytes(locals, code);
    // The inner block replaces the function as a branch target, and the function's `end` closes it.
    const before = Uint8Array.of(op.block, typeCodes.emptyBlock, op.block, ...results);
    return concatBytes(locals, before, code, Uint8Array.of(op.return, op.end, ...nothing, op.end));
  });
}
