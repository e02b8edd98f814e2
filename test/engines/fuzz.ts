/** Fuzzes the rewriter with mutated modules, and compares the valid ones on two compilers. */
import { setFlagsFromString } from 'node:v8';
import { type Exports, engine, validateModule } from '../../node/sandbox/executor/engine.ts';
import { instrument } from '../../protocol/wasm/instrument.ts';
import { depthLimit, runOutcome } from '../../protocol/wasm/outcome.ts';
import { wide } from '../support/execution/modules.ts';
import { numbers } from '../support/execution/random-functions.ts';
import { exampleModules, plainCases } from './cases.ts';
import type { EngineCase } from './kernels.ts';
import { mutate, type Pick } from './mutate.ts';

/** Counts of the mutants by outcome. */
export type FuzzFigures = {
  mutants: number;
  invalidRefused: number;
  invalidTaken: number;
  validRefused: number;
  validTaken: number;
  /** Calls into valid mutants on which both compilers agreed, counted by outcome. */
  readonly calls: Record<string, number>;
};

const fuelOfCall = 20_000n;
/** The maximum number of exports called for each mutant. All parameters get the same value. */
const callsMax = 4;

/** The seed modules, which are small enough to be mutated a thousand times a second. */
export function seeds(): readonly Uint8Array[] {
  const small = (one: EngineCase): boolean => one.module.length < 4_000;
  const unlike = new Map(
    plainCases()
      .filter(small)
      .map((one) => [one.module.join(), one.module]),
  );
  return [...exampleModules(), ...unlike.values()];
}

export type FuzzOptions = {
  readonly rewrite?: typeof instrument;
  /** The depth units for a call. Use fewer if this process has a smaller stack than a sandbox. */
  readonly depth?: number;
};

/** Runs `count` mutants. At the first failure, throws an error that says how to reproduce it. */
export function fuzz(
  count: number,
  seed: number,
  modules: readonly Uint8Array[],
  options: FuzzOptions = {},
): FuzzFigures {
  const pick = numbers(seed);
  const figures: FuzzFigures = {
    ...{ mutants: 0, invalidRefused: 0, invalidTaken: 0, validRefused: 0, validTaken: 0 },
    calls: {},
  };
  for (; figures.mutants < count; figures.mutants++) {
    const mutant = mutate(modules[pick(modules.length)]!, pick);
    try {
      judge(mutant, pick, figures, options);
    } catch (error) {
      const bytes = Buffer.from(mutant).toString('base64');
      throw new Error(`mutant ${figures.mutants} of seed ${seed}: ${bytes}`, { cause: error });
    }
  }
  return figures;
}

function judge(
  mutant: Uint8Array,
  pick: Pick,
  figures: FuzzFigures,
  { rewrite = instrument, depth = depthLimit }: FuzzOptions,
): void {
  const valid = validateModule(mutant);
  const free = pick(2) === 0;
  const made = rewrite(
    mutant,
    free ? { limits: { ...wide, unrolledBytes: 128 }, imports: 'any' } : {},
  );
  if (made.kind === 'rejected') {
    if (made.offset < 0 || made.offset > mutant.length) throw new Error(`offset ${made.offset}`);
    figures[valid ? 'validRefused' : 'invalidRefused'] += 1;
    return;
  }
  figures[valid ? 'validTaken' : 'invalidTaken'] += 1;
  if (!valid) return;
  if (!validateModule(made.bytes)) throw new Error('what was valid became invalid');
  // With the wide limits, a table or memory may be too large to instantiate many times, so do not run
  // it.
  if (free) return;
  const plain = rewrite(mutant, { limits: { unrolledBytes: 0 } });
  if (plain.kind === 'rejected') throw new Error('refused without unrolled loops only');
  compareCompilers([plain.bytes, made.bytes], figures, depth);
}

const tiers = ['--liftoff-only', '--no-liftoff'] as const;

/**
 * Calls the exported functions on both compilers. The baseline compiler gets the module without
 * unrolled loops, because unrolling must not be observable. The two modules always differ by a few
 * bytes; otherwise they would share the same compiled code.
 */
function compareCompilers(bytes: readonly Uint8Array[], figures: FuzzFigures, depth: number): void {
  const [baseline, optimized] = tiers.map((tier, at) => {
    setFlagsFromString('--liftoff');
    setFlagsFromString('--no-liftoff-only');
    setFlagsFromString(tier);
    const marked = Uint8Array.from([...bytes[at]!, 0, 2, 1, 0x61 + at]);
    return callAll(new engine.Module(marked) as object, depth);
  });
  setFlagsFromString('--liftoff');
  setFlagsFromString('--no-liftoff-only');
  if (baseline!.join('\n') !== optimized!.join('\n'))
    throw new Error(`compilers differ: ${baseline!.join()} and ${optimized!.join()}`);
  for (const line of baseline!) {
    const outcome = line.split(' ')[0]!;
    figures.calls[outcome] = (figures.calls[outcome] ?? 0) + 1;
  }
}

function callAll(module: object, depth: number): string[] {
  const lines: string[] = [];
  const names = engine.Module.exports(module as never).map(({ name }) => name);
  for (const name of names.slice(0, callsMax)) {
    let exports: Exports;
    try {
      exports = new engine.Instance(module as never, {}).exports;
    } catch (error) {
      return [`${error instanceof engine.RuntimeError ? 'trap' : String(error)} of the instance`];
    }
    const call = exports[name] as unknown;
    if (typeof call === 'function') lines.push(`${callOne(exports, call as Call, depth)} ${name}`);
  }
  return lines;
}

type Call = ((...values: unknown[]) => unknown) & { readonly length: number };

function callOne(exports: Exports, call: Call, units: number): string {
  const counters = exports as unknown as Record<string, { value: bigint | number }>;
  counters.__anw_fuel!.value = fuelOfCall;
  counters.__anw_depth!.value = units;
  let [result, returned] = ['', true];
  try {
    (exports.__anw_start as (() => void) | undefined)?.();
    // An i64 parameter does not accept a number. Such a call is reported as `untyped`.
    result = String(call(...new Array<number>(call.length).fill(3)));
  } catch (error) {
    if (error instanceof TypeError) return 'untyped';
    if (!(error instanceof engine.RuntimeError)) return String(error);
    returned = false;
  }
  const fuel = counters.__anw_fuel!.value as bigint;
  const depth = counters.__anw_depth!.value as number;
  const memory = exports.memory as { buffer?: ArrayBuffer } | undefined;
  const sum = memory?.buffer === undefined ? 0 : sumOf(memory.buffer);
  return `${runOutcome({ returned, fuel, depth })} ${result} ${fuel} ${depth} ${sum}`;
}

/** A checksum of the first pages of a memory, good enough to detect a difference between compilers. */
function sumOf(buffer: ArrayBuffer): number {
  let sum = 0;
  for (const word of new Int32Array(buffer, 0, Math.min(buffer.byteLength, 131_072) >> 2))
    sum = (Math.imul(sum, 31) + word) | 0;
  return sum;
}

if (process.argv[1]?.endsWith('fuzz.ts')) {
  const start = performance.now();
  const [count, seed] = [Number(process.argv[2]), Number(process.argv[3])];
  const { mutants, calls, ...kinds } = fuzz(count, seed, seeds());
  const seconds = Math.round((performance.now() - start) / 1_000);
  const list = (of: object): string =>
    Object.entries(of)
      .map(([name, times]) => `${name} ${times}`)
      .join(', ');
  console.log(list(kinds));
  console.log(`calls: ${list(calls)}`);
  console.log(`${mutants} mutants, seed ${seed}, ${seconds} s`);
}
