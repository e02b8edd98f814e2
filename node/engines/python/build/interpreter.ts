/** Runs CPython during the build, with no access to this computer. */
import { assert } from '../../../../protocol/assert.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { instrument } from '../../../../protocol/wasm/instrument.ts';
import { dataPieces, pageBytes } from '../../../program/linker/link.ts';
import { generous } from '../../../program/linker/tree.ts';
import { engine } from '../../../sandbox/executor/engine.ts';
import { hardStackBytes, softStackBytes } from './depth.ts';
import type { LinkedCode } from './link.ts';
import { withoutImports } from './standalone.ts';
import { type InterpreterState, writeCommand } from './write.ts';

export type Interpreter = {
  /** Where CPython keeps the soft limit of its stack. */
  readonly limitAddress: number;
  /** Creates a module from its source. */
  readonly load: (name: string, source: string) => void;
  /** Calls a function that takes no arguments and returns bytes. */
  readonly call: (module: string, name: string) => Uint8Array;
  readonly snapshot: () => InterpreterState;
};

export const interpreterExports = [
  'restore',
  'malloc',
  'start_python',
  'run_source',
  'call_python',
];

/** About ten times what compiling the library takes. A damaged package must not hang the build. */
const buildFuel = 2n ** 39n;
/** Restoring a piece of memory costs about as much fuel as storing this many zeros. */
const gapBytesMin = 512;

export function initialState(code: LinkedCode, library: Uint8Array): InterpreterState {
  const { data, mutableGlobals, stack } = code;
  return { pages: Math.ceil(stack.high / pageBytes) + 16, data, mutableGlobals, library };
}

export function startInterpreter(code: LinkedCode, library: Uint8Array): Interpreter {
  const module = withoutImports(writeCommand(code, initialState(code, library)));
  // The rewriter makes NaNs canonical. Otherwise the snapshot could depend on the processor.
  const rewritten = instrument(module, { limits: generous });
  assert(rewritten.kind === 'ok', 'the linked interpreter is a valid program');
  const { exports } = new engine.Instance(new engine.Module(rewritten.bytes), {});
  const global = (name: string) => exports[name] as { value: number | bigint };
  global('__anw_fuel').value = buildFuel;
  global('__anw_depth').value = 2 ** 30;

  const memory = (): Uint8Array =>
    new Uint8Array((exports.memory as { buffer: ArrayBuffer }).buffer);
  const invoke = <T>(name: string, ...values: readonly number[]): T => {
    try {
      return (exports[name] as (...values: readonly number[]) => T)(...values);
    } catch (cause) {
      const said = take((exports.explain_trap as () => bigint)());
      throw new Error(`${name} failed: ${new TextDecoder().decode(said)}`, { cause });
    }
  };
  const take = (packed: bigint): Uint8Array => {
    const start = Number(packed >> 32n);
    return memory().slice(start, start + Number(BigInt.asUintN(32, packed)));
  };
  const give = (value: string | Uint8Array): number => {
    const bytes = typeof value === 'string' ? utf8(`${value}\0`) : value;
    const address = invoke<number>('malloc', bytes.length);
    memory().set(bytes, address);
    return address;
  };

  const { low, high } = code.stack;
  assert(high - low > 2 * hardStackBytes, 'the side modules leave room for the stack');
  const arities = code.table.map((index) => code.types[code.functions[index]!]!.parameters.length);
  for (const name of ['restore', ...code.initializers]) invoke(name);
  const limitAddress = invoke<number>(
    'start_python',
    give(Uint8Array.from([0, ...arities])),
    low,
    high - softStackBytes,
    high,
  );
  return {
    limitAddress,
    load: (name, source) => invoke('run_source', give(name), give(source)),
    call: (name, member) => take(invoke('call_python', give(name), give(member))),
    snapshot: () => ({
      pages: memory().length / pageBytes,
      data: dataPieces(clearFreeChunks(memory().fill(0, low, high), high), gapBytesMin),
      mutableGlobals: code.mutableGlobals.map((_, at) => Number(global(`global ${at}`).value)),
      library,
    }),
  };
}

/** Zeroes the freed blocks of dlmalloc's heap, so that they take no room in the snapshot. */
function clearFreeChunks(memory: Uint8Array, heapStart: number): Uint8Array {
  const view = new DataView(memory.buffer);
  const inUse = 2;
  const linkBytes = 32;
  for (let at = heapStart; at + 8 <= memory.length; ) {
    const head = view.getUint32(at + 4, true);
    const size = head & ~7;
    if (size === 0) break;
    if (!(head & inUse)) memory.fill(0, at + linkBytes, at + size);
    at += size;
  }
  return memory;
}
