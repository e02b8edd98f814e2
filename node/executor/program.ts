/** A program as a child process runs it: map, combine, fold, render, count, check. */
import { assert, mark } from '../../protocol/assert.ts';
import { type Folded, type FoldFuel, foldValues } from '../../protocol/execution/evaluate.ts';
import { itemBytesMax, valueBytesMax } from '../../protocol/params.ts';
import type { ProgramExports } from '../../protocol/wasm/abi.ts';
import { type Admission, admitProgram } from '../../protocol/wasm/admit.ts';
import type { ProgramErrorDetail } from '../../protocol/wasm/error.ts';
import { instrument } from '../../protocol/wasm/instrument.ts';
import { engine, type Module, validateModule } from './engine.ts';
import {
  type Argument,
  type Callable,
  type CallResult,
  callNumber,
  callProgram,
  Failure,
  HostFailure,
} from './instance.ts';
import { renewable, renewInstances } from './instance-reset.ts';
import { functionNames } from './trap-place.ts';

/** An admitted, rewritten and compiled program. */
export type OpenedProgram = Callable & { readonly exports: ProgramExports };

/** Length of the random seed for `anw_check` and `anw_sample`. */
const seedBytes = 32;

/**
 * Admits, rewrites and compiles a program; takes about a second for the largest.
 * @param compileBaseline - Compiles a module without optimization, if the host supports it.
 * @throws {@link HostFailure} `inadmissible`, with the code and the reason.
 * @see spec/protocol/execution.md X75
 */
export function openProgram(
  bytes: Uint8Array,
  compileBaseline?: (bytes: Uint8Array) => Module,
): OpenedProgram {
  const judgement = judgeProgram(bytes);
  if (judgement.kind === 'rejected') throw inadmissible(judgement);
  const { exports, setupFuel, rewritten } = judgement;
  const nameOf = functionNames(bytes);
  const renewed = renewable(rewritten);
  const module = compiled(renewed?.bytes ?? rewritten);
  if (renewed !== null) renewInstances(module, renewed.globals);
  const program = { module, exports, setupFuel, nameOf };
  if (compileBaseline === undefined) return program;
  let baseline: Module | null = null;
  return { ...program, baseline: () => (baseline ??= compileBaseline(rewritten)) };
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
      ...{ name: 'anw_map', arguments: [parameters, argument] },
      ...{ valueBytesMax, fuel: left },
    }),
  );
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
    ...{ name: 'anw_item', arguments: [parameters], index: item },
    ...{ valueBytesMax: itemBytesMax, fuel },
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

/** The question for `anw_check`: whether a value is correct for an item. */
export type Question = {
  readonly parameters: Uint8Array;
  readonly item: Item;
  readonly value: Uint8Array;
  /** 32 bytes. */
  readonly seed: Uint8Array;
};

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

// Admission of a program as in every sandbox: our own limits, the engine's validation, the ABI.

type Rejection = Extract<Admission, { readonly kind: 'rejected' }>;

/** An admitted program with its rewritten bytes, or the reason for the refusal. */
export type ProgramAdmission =
  | (Extract<Admission, { readonly kind: 'ok' }> & { readonly rewritten: Uint8Array })
  | Rejection;

/**
 * Makes all checks of a program before it runs. Never throws; takes about a tenth of a second for
 * the largest.
 * @see spec/protocol/execution.md X75
 */
export function judgeProgram(bytes: Uint8Array): ProgramAdmission {
  // Our own limits first, because the engine could run out of memory while validating larger
  // modules.
  const made = instrument(bytes);
  const admission = admitProgram(bytes, {
    validate: (module) => made.kind === 'rejected' || validateModule(module),
  });
  if (admission.kind === 'ok' && made.kind === 'ok') return { ...admission, rewritten: made.bytes };
  mark('X75');
  return admission.kind === 'rejected' ? admission : (made as Rejection);
}
