/** Makes one call of a program in a fresh instance, and validates what it returns. */
import { mark } from '../../../protocol/assert.ts';
import type { StepFailureClass } from '../../../protocol/execution/evaluate.ts';
import { fuelAtStart } from '../../../protocol/execution/fuel.ts';
import { depthExport, fuelExport, startExport } from '../../../protocol/wasm/abi.ts';
import { depthLimit, runOutcome } from '../../../protocol/wasm/outcome.ts';
import type { LocalFailureClass } from '../../base/interfaces.ts';
import { type Exports, engine, type Module } from './engine.ts';
import { markExport, memoryBytes, type RunningInstance, renewalOf } from './instance-reset.ts';
import { programImports } from './read-import.ts';
import { failureMessage } from './trap-message.ts';
import { type FunctionNames, numbered, trapPlace } from './trap-place.ts';

/** A failure of this computer, not of the program. */
export class HostFailure extends Error {
  override readonly name = 'HostFailure';
  readonly class: LocalFailureClass;

  constructor(failureClass: LocalFailureClass, reason: string) {
    super(reason);
    this.class = failureClass;
  }
}

/** The stack overflowed before the depth limit was reached. */
class StackFull extends HostFailure {}

/** A compiled, metered module. */
export type Callable = {
  readonly module: Module;
  /** Fuel for initializing an instance. */
  readonly setupFuel: number;
  /** Names of its functions, for messages; by default numbers. */
  readonly nameOf?: FunctionNames;
  /**
   * The same module, compiled without optimization, so that stack frames have a predictable size.
   * Optimized frames can be larger, and overflow the stack before the depth limit is reached.
   * Missing if the host has no such compiler.
   */
  readonly baseline?: () => Module;
};

/** Bytes for a program: in memory, or read directly into the program's memory. */
export type Argument =
  | Uint8Array
  | { readonly bytes: number; readonly readInto: (target: Uint8Array) => void };

/** A call of a program's export: byte arguments, then other arguments. */
export type ProgramCall = {
  readonly name: string;
  readonly arguments: readonly Argument[];
  readonly index?: bigint;
  /** Bytes of which only the pointer is passed, because their length is fixed. */
  readonly seed?: Uint8Array;
  /** The fuel limit of the call. */
  readonly fuel: bigint;
  /** Wraps all that runs in the instance. The program is then not asked to explain a failure. */
  readonly around?: <T>(instance: RunningInstance, call: () => T) => T;
};

/** The result of a call, with the used fuel; for a failure, with a readable reason. */
export type CallResult =
  | { readonly ok: true; readonly value: Uint8Array; readonly fuel: bigint }
  | { readonly ok: false; readonly class: StepFailureClass; readonly reason: string };

/** A failure of the program, which is the same on all computers. */
export class Failure extends Error {
  readonly class: StepFailureClass;
  /** The engine's stack trace; empty if the host detected the failure. */
  readonly frames: string;

  constructor(failureClass: StepFailureClass, reason: string, frames = '') {
    super(reason);
    this.class = failureClass;
    this.frames = frames;
  }
}

/** Memory of old instances that may not be garbage-collected yet. */
let garbageBytes = 0;
/** Peak memory of an instance since the last query. */
let peakBytes = 0;
/** Fuel used by calls since the last query, including failed ones, as counted by this engine. */
let usedFuel = 0n;
const garbageBytesMax = 256 * 1024 * 1024;

declare const gc: (() => void) | undefined;

function collect(): void {
  garbageBytes = 0;
  if (typeof gc === 'function') gc();
}

/** An instance in its initial state. */
function instantiate(module: Module): RunningInstance {
  const renewal = renewalOf(module);
  const renewed = renewal?.take() ?? null;
  if (renewed !== null) return renewed;
  const { exports } = newInstance(module);
  const { memory, [fuelExport]: fuel, [depthExport]: depth } = exports;
  if (!(memory instanceof engine.Memory)) throw broken('it exports no memory');
  if (!(fuel instanceof engine.Global) || !(depth instanceof engine.Global))
    throw broken('it has no fuel counter');
  const markWritten = exports[markExport] as RunningInstance['markWritten'];
  const instance = { exports, memory, fuel, depth, markWritten, view: new Uint8Array() };
  renewal?.begun(instance);
  return instance;
}

function newInstance(module: Module): { readonly exports: Exports } {
  if (garbageBytes > garbageBytesMax) collect();
  try {
    return new engine.Instance(module, programImports);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    // Memory of old instances may just not be collected yet.
    collect();
    return new engine.Instance(module, programImports);
  }
}

/** Peak memory of an instance since the last call of this function. */
export function takePeakBytes(): number {
  const peak = peakBytes;
  peakBytes = 0;
  return peak;
}

/**
 * Fuel used by calls since the last call of this function. After a trap the number differs between
 * engines, so use it only for local accounting.
 */
export function takeUsedFuel(): bigint {
  const used = usedFuel;
  usedFuel = 0n;
  return used;
}

/** An instance during a call. */
type Instance = { readonly running: RunningInstance; readonly explainsFailure: boolean };

function broken(reason: string): HostFailure {
  return new HostFailure(
    'killed',
    `the program does not match the module that was validated: ${reason}`,
  );
}

/** Runs `use` on a fresh instance and classifies its errors. @throws {@link HostFailure} */
function withInstance<T>(
  module: Module,
  fuelLeft: bigint,
  use: (instance: RunningInstance) => T,
): T {
  let bytes = 0;
  let isKept = false;
  try {
    const instance = instantiate(module);
    const { fuel, depth } = instance;
    try {
      fuel.value = fuelLeft;
      depth.value = depthLimit;
      return use(instance);
    } finally {
      // A reset undoes whatever a call has done, even if it was interrupted.
      isKept = renewalOf(module)?.keep(instance) ?? false;
      bytes = memoryBytes(instance).length;
      const left = BigInt(fuel.value);
      usedFuel += fuelLeft - (left > 0n ? left : 0n);
    }
  } catch (error) {
    if (error instanceof engine.RuntimeError) {
      // Calls classify their own errors, so this one means that the instance could not be created.
      mark('X27');
      throw new Failure('trap', error.message);
    }
    if (error instanceof engine.LinkError || error instanceof TypeError)
      throw broken(error.message);
    if (!(error instanceof RangeError)) throw error;
    // This computer has too little memory; another one may have enough.
    mark('X33');
    throw new HostFailure('host-oom', error.message);
  } finally {
    if (!isKept) garbageBytes += bytes;
    peakBytes = Math.max(peakBytes, bytes);
  }
}

/** Calls an export that returns a value, as all functions of the ABI do. */
function callExport(
  instance: Instance,
  name: string,
  values: (number | bigint)[],
): number | bigint {
  const result = enter(instance, name, values);
  if (result === undefined) throw broken(`${name} returns nothing`);
  return result;
}

/**
 * Runs the module's own start function, if it has one. Its failure is the call's failure, and its
 * fuel is the call's fuel.
 * @see spec/protocol/execution.md X7
 */
function start(instance: Instance): void {
  if (instance.running.exports[startExport] === undefined) return;
  mark('X7');
  enter(instance, startExport, []);
}

/**
 * Calls the program and checks the counters before anything else.
 * @see spec/protocol/execution.md X73
 */
function enter(
  { running: { exports, fuel, depth }, explainsFailure }: Instance,
  name: string,
  values: (number | bigint)[],
): number | bigint | undefined {
  const call = exports[name];
  if (typeof call !== 'function') throw broken(`it exports no function ${name}`);
  let result: number | bigint | undefined;
  let engineMessage = '';
  let frames = '';
  let returned = true;
  try {
    result = call(...values);
  } catch (error) {
    if (error instanceof RangeError) {
      mark('X33');
      throw new StackFull('host-oom', error.message);
    }
    if (!(error instanceof engine.RuntimeError)) throw error;
    returned = false;
    engineMessage = error.message;
    frames = error.stack ?? '';
  }
  mark('X73');
  const end = { returned, fuel: BigInt(fuel.value), depth: Number(depth.value) };
  const outcome = runOutcome(end);
  if (outcome === 'ok') return result;
  if (outcome === 'host-oom')
    throw new HostFailure(
      'host-oom',
      "this computer ran out of memory while the program's memory was growing",
    );
  const shown = name === startExport ? 'the start function' : name;
  // If the program reports what went wrong and where, omit the stack of compiled functions.
  const message = explainsFailure ? failureMessage(exports, { fuel, depth }) : '';
  const what = { trap: 'trapped', 'out-of-fuel': 'used up its fuel', 'too-deep': 'went too deep' };
  if (message !== '') throw new Failure(outcome, `${shown} ${what[outcome]}: ${message}`);
  const detail = outcome === 'trap' ? `: ${engineMessage}` : '';
  throw new Failure(outcome, `${shown} ${what[outcome]}${detail}`, frames);
}

const sizeOf = (argument: Argument): number =>
  argument instanceof Uint8Array ? argument.length : argument.bytes;

/** Copies an argument into the program's memory and returns its pointer and length. */
function lend(instance: Instance, argument: Argument): [number, number] {
  const bytes = sizeOf(argument);
  if (bytes === 0) {
    mark('X23');
    return [0, 0];
  }
  const pointer = Number(callExport(instance, 'anw_alloc', [bytes])) >>> 0;
  // The allocation may have grown the memory, so it is viewed only now.
  const memory = memoryBytes(instance.running);
  if (pointer + bytes > memory.length) {
    mark('X24');
    throw new Failure('bad-value', `anw_alloc gave ${bytes} bytes that are outside of the memory`);
  }
  instance.running.markWritten?.(pointer, bytes);
  if (argument instanceof Uint8Array) memory.set(argument, pointer);
  else argument.readInto(memory.subarray(pointer, pointer + bytes));
  return [pointer, bytes];
}

function copyResult(memory: Uint8Array, result: bigint, bytesMax: number): Uint8Array {
  const pointer = Number(BigInt.asUintN(32, result >> 32n));
  const bytes = Number(BigInt.asUintN(32, result));
  if (pointer + bytes > memory.length) {
    mark('X25');
    throw new Failure('bad-value', `a result of ${bytes} bytes lies outside of the memory`);
  }
  if (bytes > bytesMax) {
    mark('X26');
    throw new Failure('bad-value', `a result of ${bytes} bytes; at most ${bytesMax} are allowed`);
  }
  return memory.slice(pointer, pointer + bytes);
}

/**
 * Calls an export in a fresh instance; `read` converts its result to bytes.
 * @throws {@link HostFailure} if this computer could not run it.
 * @see spec/protocol/execution.md X7, X23, X24, X27, X67, X68, X73, X93
 */
export function callNumber(
  callable: Callable,
  call: ProgramCall,
  read: (result: number | bigint, memory: Uint8Array) => Uint8Array,
): CallResult {
  const { baseline } = callable;
  try {
    return callOnce(callable, call, read);
  } catch (error) {
    if (!(error instanceof StackFull) || baseline === undefined) throw error;
    mark('X93');
    return callOnce({ ...callable, module: baseline() }, call, read);
  }
}

function callOnce(
  { module, setupFuel, nameOf = numbered }: Callable,
  call: ProgramCall,
  read: (result: number | bigint, memory: Uint8Array) => Uint8Array,
): CallResult {
  const { seed, around } = call;
  const lent = seed === undefined ? call.arguments : [...call.arguments, seed];
  const argumentBytes = lent.reduce((sum, argument) => sum + sizeOf(argument), 0);
  try {
    const begun = fuelAtStart(call.fuel, argumentBytes, setupFuel);
    if (begun === null)
      throw new Failure('out-of-fuel', `${call.fuel} units do not pay for a call of ${call.name}`);
    usedFuel += call.fuel - begun;
    const run = (running: RunningInstance): CallResult => {
      const instance = { running, explainsFailure: around === undefined };
      start(instance);
      const values: (number | bigint)[] = [];
      for (const argument of call.arguments) values.push(...lend(instance, argument));
      if (call.index !== undefined) values.push(BigInt.asIntN(64, call.index));
      if (seed !== undefined) values.push(lend(instance, seed)[0]);
      const result = callExport(instance, call.name, values);
      const value = read(result, memoryBytes(running));
      return { ok: true, value, fuel: call.fuel - BigInt(running.fuel.value) };
    };
    return withInstance(module, begun, (running) =>
      around === undefined ? run(running) : around(running, () => run(running)),
    );
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    const reason = `${error.message}${trapPlace(error.frames, nameOf)}`;
    return { ok: false, class: error.class, reason };
  }
}

/**
 * Calls an export that returns at most `valueBytesMax` bytes.
 * @throws {@link HostFailure} if this computer could not run it.
 * @see spec/protocol/execution.md X25, X26
 */
export function callProgram(
  program: Callable,
  call: ProgramCall & { readonly valueBytesMax: number },
): CallResult {
  return callNumber(program, call, (result, memory) => {
    if (typeof result !== 'bigint') throw broken(`${call.name} has the wrong type`);
    return copyResult(memory, result, call.valueBytesMax);
  });
}
