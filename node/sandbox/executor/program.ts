/** A program as a child process runs it: map, combine, fold, render, transact, count, check. */

import { assert, mark } from '../../../protocol/assert.ts';
import { type Folded, type FoldFuel, foldValues } from '../../../protocol/execution/evaluate.ts';
import {
  itemBytesMax,
  largeRewriterVersion,
  rewriterVersion,
  tableRewriterVersion,
  valueBytesMax,
} from '../../../protocol/params.ts';
import type { ImportReader } from '../../../protocol/table/transact/message.ts';
import { type ProgramExports, transactExport } from '../../../protocol/wasm/abi.ts';
import { type Admission, admitProgram } from '../../../protocol/wasm/admit.ts';
import type { ProgramErrorDetail } from '../../../protocol/wasm/error.ts';
import type { CheckQuestion, MessageNote } from '../../base/interfaces.ts';
import { engine, type Module, validateModule } from './engine.ts';
import { exportsTransact } from './exports.ts';
import {
  type Argument,
  type Callable,
  type CallResult,
  callNumber,
  callProgram,
  Failure,
  HostFailure,
  type ProgramCall,
} from './instance.ts';
import { type ResettableModule, renewable, renewInstances } from './instance-reset.ts';
import { whileReading } from './read-import.ts';
import { rewriteProgram } from './rewrite.ts';
import { failureMessage, loggedLines } from './trap-message.ts';
import { functionNames } from './trap-place.ts';

/** An admitted, rewritten and compiled program. */
export type OpenedProgram = Callable & {
  readonly exports: ProgramExports;
  /** The module before it was compiled, if it runs transactions and its instances can be reset. */
  readonly resettable?: (ResettableModule & { readonly original: Uint8Array }) | undefined;
  /** Why rewriter 1 rejects the program; absent if rewriter 1 admits it. */
  readonly firstRefusal?: ProgramErrorDetail | undefined;
};

/** Length of the seeds that programs get. */
const seedBytes = 32;

/**
 * Admits a program under any rewriter, then rewrites and compiles it. The largest take seconds.
 * @param compileBaseline - Compiles a module without optimization, if the host supports it.
 * @throws {@link HostFailure} `inadmissible`, with the code and the reason.
 * @see spec/protocol/execution.md X75
 */
export function openProgram(
  bytes: Uint8Array,
  compileBaseline?: (bytes: Uint8Array) => Module,
): OpenedProgram {
  const judgement = judgeForAny(bytes);
  if (judgement.kind === 'rejected') throw inadmissible(judgement);
  const { exports, setupFuel, rewritten, firstRefusal } = judgement;
  const nameOf = functionNames(bytes);
  const renewed = renewable(rewritten);
  const module = compiled(renewed?.bytes ?? rewritten);
  if (renewed !== null) renewInstances(module, renewed.globals);
  const resettable = renewed && exports.transact ? { ...renewed, original: bytes } : undefined;
  const program = { module, exports, setupFuel, nameOf, firstRefusal, resettable };
  if (compileBaseline === undefined) return program;
  let baseline: Module | null = null;
  return { ...program, baseline: () => (baseline ??= compileBaseline(rewritten)) };
}

/**
 * Call this before running a program for a job or a machine.
 * @throws {@link HostFailure} `inadmissible` if the program needs another rewriter.
 */
export function requireRewriter(program: OpenedProgram, rewriter: number): OpenedProgram {
  const { firstRefusal, exports } = program;
  const needed = exports.transact ? tableRewriterVersion : largeRewriterVersion;
  if (firstRefusal === undefined || rewriter === needed) return program;
  throw inadmissible(firstRefusal);
}

/** The failure for a program that is refused. */
export function inadmissible({ code, reason, offset }: ProgramErrorDetail): HostFailure {
  const what = `${code}: ${reason} (at byte ${offset})`;
  return new HostFailure('inadmissible', `the program was not admitted: ${what}`);
}

function compiled(bytes: Uint8Array): Module {
  try {
    return new engine.Module(bytes);
  } catch (error) {
    const reason = `the engine did not compile the program: ${(error as Error).message}`;
    throw new HostFailure(error instanceof RangeError ? 'host-oom' : 'killed', reason);
  }
}

/** An item: its bytes, or the index of a generated one. */
export type Item = Argument | bigint;

/**
 * Maps an item. A generated item comes from a separate instance, whose fuel is deducted from the
 * limit of the map.
 * @see spec/protocol/execution.md X69
 */
export function mapItem(
  program: OpenedProgram,
  parameters: Uint8Array,
  item: Item,
  fuel: bigint,
): CallResult {
  return withItem(program, parameters, item, fuel, (argument, left) =>
    callProgram(program, {
      name: 'anw_map',
      arguments: [parameters, argument],
      valueBytesMax,
      fuel: left,
    }),
  );
}

/**
 * Encodes an item, maps it and decodes the value, each in its own instance and under one shared limit.
 * @see spec/protocol/execution.md F54
 */
export function mapEncoded(
  program: OpenedProgram,
  { parameters, item, seed }: Omit<Question, 'value'>,
  fuel: bigint,
): CallResult {
  assert(seed.length === seedBytes, 'a seed has 32 bytes');
  if (program.exports.encodes !== true) return missing('the program has no anw_encode');
  mark('F54');
  return withItem(program, parameters, item, fuel, (argument, limit) => {
    let used = 0n;
    const call = (name: string, given: Argument, most: number, noise = {}): CallResult => {
      const made = callProgram(program, {
        name,
        arguments: [parameters, given],
        ...noise,
        valueBytesMax: most,
        fuel: limit - used,
      });
      if (made.ok) used += made.fuel;
      return made.ok ? { ...made, fuel: used } : made;
    };
    const encoded = call('anw_encode', argument, itemBytesMax, { seed });
    const mapped = encoded.ok ? call('anw_map', encoded.value, valueBytesMax) : encoded;
    return mapped.ok ? call('anw_decode', mapped.value, valueBytesMax, { seed }) : mapped;
  });
}

/**
 * Maps an item as a seat does for a program that encodes its items. Nothing that depends on the seed
 * may affect a claim: not the fuel used, and not whether or how the encoding fails.
 * @see spec/protocol/execution.md F55
 */
export function mapWithNoise(
  program: OpenedProgram,
  question: Omit<Question, 'value'>,
  fuel: bigint,
): CallResult {
  mark('F55');
  const decoded = mapEncoded(program, question, fuel);
  const mapped = decoded.ok ? decoded : mapItem(program, question.parameters, question.item, fuel);
  return mapped.ok ? { ...mapped, fuel } : mapped;
}

function withItem(
  program: OpenedProgram,
  parameters: Uint8Array,
  item: Item,
  fuel: bigint,
  use: (argument: Argument, fuel: bigint) => CallResult,
): CallResult {
  if (typeof item !== 'bigint') return use(item, fuel);
  mark('X69');
  const made = callProgram(program, {
    name: 'anw_item',
    arguments: [parameters],
    index: item,
    valueBytesMax: itemBytesMax,
    fuel,
  });
  if (!made.ok) return made;
  const used = use(made.value, fuel - made.fuel);
  return used.ok ? { ...used, fuel: made.fuel + used.fuel } : used;
}

export function combine(
  program: OpenedProgram,
  a: Uint8Array,
  b: Uint8Array,
  fuel: bigint,
): CallResult {
  return callProgram(program, { name: 'anw_combine', arguments: [a, b], valueBytesMax, fuel });
}

/** Folds values from left to right. `step` is called after each combine. */
export function fold(
  program: OpenedProgram,
  values: readonly Uint8Array[],
  fuel: FoldFuel,
  step: () => void = () => undefined,
): Folded<CallResult> {
  return foldValues(values, fuel, (a, b, limit): CallResult => {
    const combined = combine(program, a, b, limit);
    step();
    return combined;
  });
}

/** The rendered result; the value itself if the program has no `anw_render`. */
export function render(
  program: OpenedProgram,
  parameters: Uint8Array,
  value: Uint8Array,
  fuel: bigint,
): CallResult {
  if (!program.exports.render) return { ok: true, value, fuel: 0n };
  const given = [parameters, value];
  return callProgram(program, { name: 'anw_render', arguments: given, valueBytesMax, fuel });
}

/** What a program says about a call of `anw_transact`. */
export type ProgramNote = Omit<MessageNote, 'fuel'>;

/**
 * One call of `anw_transact`.
 * @param explain - Gets what the program says about the call. That costs fuel that nobody pays for.
 */
export function transact(
  program: OpenedProgram,
  { input, fuel }: { readonly input: Uint8Array; readonly fuel: bigint },
  read: ImportReader,
  explain?: (explanation: ProgramNote) => void,
): CallResult {
  const around: ProgramCall['around'] = (instance, call) => {
    try {
      return whileReading({ instance, read }, call);
    } finally {
      const { exports } = instance;
      explain?.({ source: failureMessage(exports, instance), log: loggedLines(exports, instance) });
    }
  };
  const { name } = transactExport;
  return callProgram(program, { name, arguments: [input], valueBytesMax, fuel, around });
}

/** The result of `anw_count` for invalid parameters. */
const refusedCount = 2n ** 64n - 1n;

const missing = (reason: string): CallResult => ({ ok: false, class: 'bad-value', reason });

/**
 * The number of items that a program generates, as 8 bytes, big-endian.
 * @see spec/protocol/execution.md X34
 */
export function count(program: OpenedProgram, parameters: Uint8Array, fuel: bigint): CallResult {
  if (!program.exports.generates)
    return missing('the program makes no items of its own: it needs an input');
  return callNumber(program, { name: 'anw_count', arguments: [parameters], fuel }, (result) => {
    const items = BigInt.asUintN(64, BigInt(result));
    if (items === refusedCount) {
      mark('X34');
      throw new Failure('bad-value', 'the program refused these parameters');
    }
    const value = new Uint8Array(8);
    new DataView(value.buffer).setBigUint64(0, items);
    return value;
  });
}

/** A random value. @param seed - 32 bytes. */
export function sample(program: OpenedProgram, seed: Uint8Array, fuel: bigint): CallResult {
  assert(seed.length === seedBytes, 'a seed has 32 bytes');
  if (!program.exports.sample) return missing('the program has no anw_sample');
  return callProgram(program, { name: 'anw_sample', arguments: [], seed, valueBytesMax, fuel });
}

/** The arguments of `anw_check`, which tests whether a value is correct for an item. */
export type Question = Omit<CheckQuestion, 'item'> & { readonly item: Item };

/**
 * Whether a program's own check accepts a value: one byte, 1 or 0.
 * @see spec/protocol/execution.md X76
 */
export function check(
  program: OpenedProgram,
  { parameters, item, value, seed }: Question,
  fuel: bigint,
): CallResult {
  assert(seed.length === seedBytes, 'a seed has 32 bytes');
  if (!program.exports.check) return missing('the program has no anw_check');
  return withItem(program, parameters, item, fuel, (argument, left) =>
    callNumber(
      program,
      { name: 'anw_check', arguments: [parameters, argument, value], seed, fuel: left },
      (result) => {
        mark('X76');
        return Uint8Array.of(Number(result) === 0 ? 0 : 1);
      },
    ),
  );
}

// Program admission, as every sandbox performs it: our own limits, the engine's validation, the ABI.

type Rejection = Extract<Admission, { readonly kind: 'rejected' }>;

/** An admitted program with its rewritten bytes, or the reason for the refusal. */
export type ProgramAdmission =
  | (Extract<Admission, { readonly kind: 'ok' }> & { readonly rewritten: Uint8Array })
  | Rejection;

/**
 * Runs all checks on a program before it is executed.
 * @throws EXECUTOR_NO_SIMD if this computer cannot judge it.
 * @see spec/protocol/execution.md X75
 */
export function judgeProgram(bytes: Uint8Array, rewriter = rewriterVersion): ProgramAdmission {
  // Our own limits first, because the engine could run out of memory while validating larger
  // modules.
  const made = rewriteProgram(bytes, rewriter);
  const validate = (module: Uint8Array) => made.kind === 'rejected' || validateModule(module);
  const admission = admitProgram(bytes, { validate }, rewriter);
  if (admission.kind === 'ok' && made.kind === 'ok') return { ...admission, rewritten: made.bytes };
  mark('X75');
  return admission.kind === 'rejected' ? admission : (made as Rejection);
}

/** The rejections by rewriter 1 that may not apply under rewriter 2. */
const widened = /^PROGRAM_(TOO_LARGE|LIMIT|UNKNOWN_EXPORT)$/;

/** The verdict of rewriter 1, or else that of a later one with the reason why rewriter 1 rejected it. */
export function judgeForAny(
  bytes: Uint8Array,
): ProgramAdmission & { readonly firstRefusal?: ProgramErrorDetail } {
  const first = judgeProgram(bytes);
  if (first.kind === 'ok') return first;
  const isForTable = exportsTransact(bytes);
  if (!isForTable && !widened.test(first.code)) return first;
  const second = judgeProgram(bytes, isForTable ? tableRewriterVersion : largeRewriterVersion);
  return second.kind === 'ok' ? { ...second, firstRefusal: first } : second;
}
