/**
 * Turns a third-party WebAssembly module into a program, which has no imports.
 *
 * An *engine* is such a module as its authors publish it: it has imports, and its functions may nest
 * more deeply than a program may. Linking needs no compiler and produces the same bytes everywhere.
 *
 * - `tree.ts` parses a function body into instructions and their enclosing blocks.
 * - `nesting.ts` reduces the nesting depth of a body.
 * - This file writes a module that consists of the engine, stubs in place of its imports, our own
 *   functions, and a memory.
 *
 * Receipts identify programs by content, so the bytes that this folder writes must not change.
 */

import { protocolLimits } from '../../protocol/wasm/limits.ts';
import { parseModule } from '../../protocol/wasm/parse.ts';
import { Reader } from '../../protocol/wasm/reader.ts';
import { moduleMagic } from '../../protocol/wasm/sections.ts';
import { Writer } from '../../protocol/wasm/writer.ts';
import { flatten } from './nesting.ts';
import { generous, readBody } from './tree.ts';

export const pageBytes = 65_536;

/** A function that is added to the engine. */
export type OwnFunction = {
  /** The name of its export. */
  readonly name: string;
  /** Value types as in the binary format. */
  readonly parameters: readonly number[];
  readonly results: readonly number[];
  /** Number of i32 locals, not counting the parameters. */
  readonly locals: number;
  readonly code: readonly number[];
};

export type DataPiece = { readonly at: number; readonly bytes: Uint8Array };

/** An engine prepared for linking: the parts that are the same for every program. */
export type LinkableEngine = {
  readonly bytes: Uint8Array;
  /** The bodies of its functions, rewritten to fit the limits for programs. */
  readonly bodies: readonly Uint8Array[];
  /** Code for each imported function, in import order. */
  readonly stubs: readonly (readonly number[])[];
};

/** @param stubs - Code that replaces each imported function. */
export function prepareEngine(bytes: Uint8Array, stubs: LinkableEngine['stubs']): LinkableEngine {
  const module = parseModule(bytes, generous, 'any');
  const { nesting } = protocolLimits;
  const bodies = module.bodies.map(({ start, end }, at) => {
    const body = readBody(bytes, module, at);
    const deepest = body.constructs.reduce((most, { depth }) => Math.max(most, depth), 0);
    // The hoisted code ends up inside one extra block, hence the + 1.
    if (deepest <= nesting) return bytes.subarray(start, end);
    return flatten(bytes, body, deepest - nesting + 1);
  });
  return { bytes, bodies, stubs };
}

export type LinkOptions = {
  /** Initial memory size in pages. */
  readonly pages: number;
  /** Functions of the engine to export, by their indexes. */
  readonly exported?: ReadonlyMap<string, number>;
  readonly own?: readonly OwnFunction[];
  /** The initial content of the memory. Default: the engine's own data. */
  readonly data?: readonly DataPiece[];
};

/**
 * Writes a module without imports. Stubs replace the imported functions, and added functions come last,
 * so that all of the engine's indexes remain valid.
 */
export function link(
  { bytes, bodies, stubs }: LinkableEngine,
  { pages, exported = new Map(), own = [], data }: LinkOptions,
): Uint8Array {
  const module = parseModule(bytes, generous, 'any');
  const out = new Writer(bytes.length * 2);
  out.copy(moduleMagic);
  const section = (id: number, write: (to: Writer) => void): void => {
    const content = new Writer();
    write(content);
    out.byte(id);
    out.sized(content.written);
  };
  const same = (id: number): void => {
    const range = module.sections.get(id);
    if (range !== undefined) section(id, (to) => to.copy(bytes, range.start, range.end));
  };
  section(1, (to) => {
    const { start, end } = module.sections.get(1)!;
    const reader = new Reader(bytes, start, end);
    to.unsigned(reader.u32() + own.length);
    to.copy(bytes, reader.at, end);
    for (const { parameters, results } of own) {
      to.byte(0x60);
      to.sized(Uint8Array.from(parameters));
      to.sized(Uint8Array.from(results));
    }
  });
  section(3, (to) => {
    to.unsigned(module.functions.length + own.length);
    for (const type of module.functions) to.unsigned(type);
    for (const at of own.keys()) to.unsigned(module.types.length + at);
  });
  same(4);
  section(5, (to) => {
    to.op(1, 1);
    to.unsigned(pages);
    to.unsigned(protocolLimits.memoryPages);
  });
  same(6);
  section(7, (to) => {
    const functions = new Map(exported);
    for (const [at, { name }] of own.entries()) functions.set(name, module.functions.length + at);
    to.unsigned(functions.size + 1);
    to.sized(Buffer.from('memory'));
    to.op(2, 0);
    for (const [name, index] of functions) {
      to.sized(Buffer.from(name));
      to.byte(0);
      to.unsigned(index);
    }
  });
  same(9);
  section(10, (to) => {
    to.unsigned(stubs.length + bodies.length + own.length);
    for (const code of stubs) to.sized(Uint8Array.from([0, ...code, 0x0b]));
    for (const body of bodies) to.sized(body);
    for (const { locals, code } of own)
      to.sized(Uint8Array.from([...(locals === 0 ? [0] : [1, locals, 0x7f]), ...code, 0x0b]));
  });
  if (data === undefined) same(11);
  else
    section(11, (to) => {
      to.unsigned(data.length);
      for (const { at, bytes: content } of data) {
        to.op(0, 0x41);
        to.signed(at);
        to.byte(0x0b);
        to.sized(content);
      }
    });
  return out.written.slice();
}

/** The shortest run of zeros worth starting a new piece for. A piece has about this much overhead. */
const defaultGapMin = 16;

/** The nonzero regions of a memory. */
export function dataPieces(memory: Uint8Array, gapMin = defaultGapMin): DataPiece[] {
  const found: DataPiece[] = [];
  for (let at = 0; at < memory.length; ) {
    while (at < memory.length && memory[at] === 0) at++;
    if (at === memory.length) break;
    let end = at;
    for (let next = at; next < memory.length && next - end < gapMin; next++)
      if (memory[next] !== 0) end = next + 1;
    found.push({ at, bytes: memory.slice(at, end) });
    at = end;
  }
  return found;
}
