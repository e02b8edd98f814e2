/** Resets a used instance to its initial state, which is much cheaper than creating a new one. */
import { concatBytes, utf8 } from '../../../protocol/bytes.ts';
import { reservedPrefix } from '../../../protocol/wasm/abi.ts';
import { Reader } from '../../../protocol/wasm/reader.ts';
import { Writer } from '../../../protocol/wasm/writer.ts';
import type { Exports, Global, Memory, Module } from './engine.ts';

/** Above this many memory pages, creating a new instance is cheaper than overwriting an old one. */
export const reusedPageCountMax = 64;
const globalCountMax = 256;
/** Prefix of the exports that expose a program's mutable globals to the host. */
const globalPrefix = `${reservedPrefix}global_`;
/** The function with which a module of `write-marks.ts` marks a range of its memory. */
export const markExport = `${reservedPrefix}mark`;

/** A module whose instances can be reset, and the names under which it exports its globals. */
export type ResettableModule = { readonly bytes: Uint8Array; readonly globals: readonly string[] };

/**
 * Exports all state that a call can change and that the host could not otherwise set.
 *
 * An admitted program imports no state, and has no instruction that changes a table (X42). An instance can
 * therefore change only its memory, its mutable globals, and which data segments are dropped. Returns
 * null if those changes cannot be undone exactly: dropped passive data cannot be restored, and
 * JavaScript may change the bits of a NaN and cannot read vectors.
 *
 * @param bytes - A rewritten module. Its last two globals are fuel and depth, set before each call.
 */
export function renewable(bytes: Uint8Array): ResettableModule | null {
  const reader = new Reader(bytes, 8);
  const mutable: number[] = [];
  const parts: Uint8Array[] = [bytes.subarray(0, 8)];
  while (!reader.done) {
    const start = reader.at;
    const id = reader.byte();
    const section = reader.part(reader.u32());
    if (id === 11 && section.list(readData).includes(passive)) return null;
    if (id === 5 && initialPages(section) > reusedPageCountMax) return null;
    if (id === 6) {
      const types = section.list(readGlobal).slice(0, -2);
      if (types.some((type) => type !== null && type !== 0x7f && type !== 0x7e)) return null;
      for (const [index, type] of types.entries()) if (type !== null) mutable.push(index);
    }
    parts.push(id === 7 ? withExports(section, mutable) : bytes.subarray(start, reader.at));
  }
  if (mutable.length > globalCountMax) return null;
  return { bytes: concatBytes(...parts), globals: mutable.map((index) => globalPrefix + index) };
}

function initialPages(section: Reader): number {
  section.u32();
  section.byte();
  return section.u32();
}

/** The kind of data segment that is used by instructions rather than at instantiation. */
const passive = 1;

/** Reads a data segment and returns its kind. */
function readData(reader: Reader): number {
  const kind = reader.u32();
  if (kind === 2) reader.u32();
  if (kind !== passive) skipConstant(reader);
  reader.skip(reader.u32());
  return kind;
}

/** Reads a global and returns its type, or null if it is immutable. */
function readGlobal(reader: Reader): number | null {
  const type = reader.byte();
  const isMutable = reader.byte() === 1;
  skipConstant(reader);
  return isMutable ? type : null;
}

function skipConstant(reader: Reader): void {
  for (let opcode = reader.byte(); opcode !== 0x0b; opcode = reader.byte()) {
    if (opcode === 0x43) reader.skip(4);
    else if (opcode === 0x44) reader.skip(8);
    else if (opcode === 0xfd) reader.skip(1 + 16);
    else reader.skipInteger(10);
  }
}

function withExports(section: Reader, globals: readonly number[]): Uint8Array {
  const body = new Writer();
  body.unsigned(section.u32() + globals.length);
  body.copy(section.bytes, section.at, section.end);
  for (const index of globals) {
    body.sized(utf8(globalPrefix + index));
    body.op(0x03);
    body.unsigned(index);
  }
  const out = new Writer();
  out.byte(7);
  out.sized(body.written);
  return out.written.slice();
}

/** An instance, with the exports that the host uses in every call. */
export type RunningInstance = {
  readonly exports: Exports;
  readonly memory: Memory;
  readonly fuel: Global;
  readonly depth: Global;
  /** The host must call this before it writes to the memory. Only a module of `write-marks.ts` has it. */
  readonly markWritten: ((start: number, length: number) => void) | undefined;
  view: Uint8Array;
};

/** Growing a memory empties its views. Checking for that is much cheaper than asking for its buffer. */
export function memoryBytes(instance: RunningInstance): Uint8Array {
  if (instance.view.length === 0) instance.view = new Uint8Array(instance.memory.buffer);
  return instance.view;
}

/** Returns the function that gives a used instance's memory its initial bytes, which end with the last nonzero one. */
export type Restorer = (instance: RunningInstance, initial: Uint8Array) => () => void;

const overwriter: Restorer = (instance, initial) => () => {
  const memory = memoryBytes(instance);
  memory.set(initial);
  memory.fill(0, initial.length);
};

/** Keeps one instance of a module between two calls. */
type SharedInstance = {
  /** Returns the kept instance, reset to its initial state; null if there is none. */
  readonly take: () => RunningInstance | null;
  /** Records the state of a new instance before it is used. */
  readonly begun: (instance: RunningInstance) => void;
  /** Keeps an instance unless its memory has grown, since memory cannot shrink. True if kept. */
  readonly keep: (instance: RunningInstance) => boolean;
};

const renewals = new WeakMap<Module, SharedInstance>();

/** Undefined for a module that needs a new instance for each call. */
export const renewalOf = (module: Module): SharedInstance | undefined => renewals.get(module);

/**
 * Makes the calls of a module share one instance.
 * @param globals - From {@link renewable}.
 */
export function renewInstances(
  module: Module,
  globals: readonly string[],
  restorer = overwriter,
): void {
  let kept: RunningInstance | null = null;
  let restore: (() => void) | undefined;
  let initial: { bytes: number; memory: Uint8Array; globals: (number | bigint)[] } | undefined;
  /** Looked up once, because a lookup by a computed name makes V8 discard its callers' code again and again. */
  let mutable: readonly Global[] = [];
  renewals.set(module, {
    take: () => {
      const instance = kept;
      if (instance === null || initial === undefined) return null;
      kept = null;
      restore ??= restorer(instance, initial.memory);
      restore();
      for (const [at, global] of mutable.entries()) global.value = initial.globals[at]!;
      return instance;
    },
    begun: (instance) => {
      restore = undefined;
      mutable = globals.map((name) => instance.exports[name] as Global);
      const memory = memoryBytes(instance);
      initial ??= {
        bytes: memory.length,
        memory: memory.slice(0, 1 + memory.findLastIndex((byte) => byte !== 0)),
        globals: mutable.map(({ value }) => value),
      };
    },
    keep: (instance) => {
      if (memoryBytes(instance).length !== initial?.bytes) return false;
      kept = instance;
      return true;
    },
  });
}
