/** Runs the test vectors for the WebAssembly engine inside a child process. */
import { startExport } from '../../../protocol/wasm/abi.ts';
import { instrument } from '../../../protocol/wasm/instrument.ts';
import { depthLimit, type RunOutcome, runOutcome } from '../../../protocol/wasm/outcome.ts';
import { type Exports, engine, type Global, type Module } from './engine.ts';
import type { CallResult } from './instance.ts';
import {
  check,
  combine,
  count,
  fold,
  mapItem,
  openProgram,
  render,
  sample,
  transact,
} from './program.ts';

/** A run of one export of a module. Integers are strings: `i32:1`, `i64:-1`, fuel `1000`. */
export type RunVector = {
  readonly name: string;
  /** Base64 of the module before it is rewritten. */
  readonly module: string;
  readonly export: string;
  readonly arguments: readonly string[];
  readonly fuel: string;
  readonly outcome: string;
  /** The fuel that the run used; null unless the outcome is `ok`. */
  readonly used: string | null;
  /** The remaining fuel counter after running out; null otherwise. */
  readonly left: string | null;
  readonly value: string | null;
  /** Whether the run is timed. Timed runs use the instructions that are slowest per unit of fuel. */
  readonly timed?: true;
};

/** A call of a program by the host. Bytes are hexadecimal. */
export type CallVector = {
  readonly name: string;
  /** Base64 of the program. */
  readonly program: string;
  readonly call: 'map' | 'combine' | 'fold' | 'render' | 'count' | 'sample' | 'check';
  readonly parameters: string;
  /** Bytes of an item, or `#` and the index of a generated one. */
  readonly item: string;
  readonly values: readonly string[];
  readonly seed: string;
  readonly fuel: string;
  /** The fuel limit of each combine of a fold; by default that of the whole fold. */
  readonly fuelCombine?: string;
  readonly outcome: string;
  readonly used: string | null;
  readonly value: string | null;
};

/** A call of a program that can read rows (Z141). Bytes are hexadecimal. */
export type TransactionVector = Pick<
  CallVector,
  'name' | 'program' | 'fuel' | 'outcome' | 'used' | 'value'
> & {
  readonly call: 'transact' | 'render';
  readonly input: string;
  /** The answers to the requests, in turn. A request beyond them is invalid. */
  readonly answers: readonly string[];
  /** The requests for which the import has looked for an answer, even if the call then fails. */
  readonly requests: readonly string[];
};

/** A test vector without its expected result. */
export type RunQuestion = Pick<RunVector, 'module' | 'export' | 'arguments' | 'fuel'>;
export type CallQuestion = Omit<CallVector, 'name' | 'outcome' | 'used' | 'value'>;
export type TransactionQuestion = Omit<TransactionVector, 'name' | keyof VectorAnswer>;

export type EngineVectors = {
  readonly runs: readonly RunVector[];
  readonly calls: readonly CallVector[];
  readonly transactions?: readonly TransactionVector[];
};

/** The outcome of the test. */
export type EngineReport = {
  /** The first vector that fails on this computer; null if all pass. */
  readonly fault: {
    readonly vector: string;
    readonly expected: string;
    readonly found: string;
  } | null;
  /** The highest CPU time per unit of fuel among the timed runs, in picoseconds. */
  readonly picosecondsPerFuel: number;
  readonly dearest: string;
};

/** The expected or actual result of a vector. */
export type VectorAnswer = Pick<RunVector, 'outcome' | 'used' | 'value'> & {
  readonly left?: string | null;
  readonly requests?: readonly string[];
};

/** Number of repetitions of a timed run; the fastest counts. */
const timedRunCount = 3;

/** Runs all vectors, the timed ones repeatedly. Never throws. */
export function examineEngine({ runs, calls, transactions = [] }: EngineVectors): EngineReport {
  let fault: EngineReport['fault'] = null;
  let slowest = { picosecondsPerFuel: 0, dearest: '' };
  const compare = (name: string, expected: VectorAnswer, find: () => VectorAnswer): void => {
    const wanted = shown(expected);
    const found = shown(attempt(find));
    if (wanted !== found) fault ??= { vector: name, expected: wanted, found };
  };
  for (const vector of runs) {
    const { name, outcome, used, left, value } = vector;
    let leastUs = Number.POSITIVE_INFINITY;
    compare(name, { outcome, used, left, value }, () => {
      const module = rewritten(vector.module);
      let found = runOnce(module, vector);
      for (let time = 0; vector.timed === true && time < timedRunCount; time++) {
        const before = process.cpuUsage();
        found = runOnce(module, vector);
        const { user, system } = process.cpuUsage(before);
        leastUs = Math.min(leastUs, user + system);
      }
      return found;
    });
    if (vector.timed !== true || used === null) continue;
    const picosecondsPerFuel = Math.ceil((leastUs * 1_000_000) / Number(used));
    if (picosecondsPerFuel > slowest.picosecondsPerFuel)
      slowest = { picosecondsPerFuel, dearest: name };
  }
  for (const vector of calls) {
    const { name, outcome, used, value } = vector;
    compare(name, { outcome, used, value }, () => foundByCall(vector));
  }
  for (const vector of transactions) compare(vector.name, vector, () => foundByTransaction(vector));
  return { fault, ...slowest };
}

function shown({ outcome, used, left = null, value, requests }: VectorAnswer): string {
  const parts = [
    outcome,
    used && `${used} used`,
    left && `${left} left`,
    value && `value ${value}`,
    requests ? `requests ${JSON.stringify(requests)}` : null,
  ];
  return parts.filter((part) => part !== null).join(', ');
}

/** Treats an unexpected exception as a result, too. */
function attempt(find: () => VectorAnswer): VectorAnswer {
  try {
    return find();
  } catch (error) {
    const { name, message } = error as Error;
    return { outcome: `${name}: ${message}`, used: null, value: null };
  }
}

const fromBase64 = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'base64'));
const fromHex = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'hex'));

export function rewritten(module: string): Module {
  const made = instrument(fromBase64(module));
  if (made.kind === 'rejected') throw new Error(`${made.code} at byte ${made.offset}`);
  return new engine.Module(made.bytes);
}

/** The result of a run. */
export function runOnce(
  module: Module,
  { export: name, arguments: given, fuel }: RunQuestion,
): VectorAnswer {
  const exports: Exports = new engine.Instance(module, {}).exports;
  const fuelLeft = exports.__anw_fuel as Global;
  const depthLeft = exports.__anw_depth as Global;
  fuelLeft.value = BigInt(fuel);
  depthLeft.value = depthLimit;
  const values = given.map((text) =>
    text.startsWith('i64:') ? BigInt(text.slice(4)) : Number(text.slice(4)),
  );
  let result: number | bigint | undefined;
  const enter = (entry: string, values: (number | bigint)[]): RunOutcome => {
    let returned = true;
    try {
      const run = exports[entry] as (...values: (number | bigint)[]) => typeof result;
      result = run(...values);
    } catch (error) {
      if (!(error instanceof engine.RuntimeError)) throw error;
      returned = false;
    }
    const fuel = BigInt(fuelLeft.value);
    const depth = Number(depthLeft.value);
    return runOutcome({ returned, fuel, depth });
  };
  const begun = exports[startExport] === undefined ? 'ok' : enter(startExport, []);
  const outcome = begun === 'ok' ? enter(name, values) : begun;
  const left = BigInt(fuelLeft.value);
  const type = typeof result === 'bigint' ? 'i64' : 'i32';
  return {
    outcome,
    used: outcome === 'ok' ? `${BigInt(fuel) - left}` : null,
    left: outcome === 'out-of-fuel' ? `${left}` : null,
    value: outcome === 'ok' && result !== undefined ? `${type}:${result}` : null,
  };
}

/** The result of a call. */
export function foundByCall(vector: CallQuestion): VectorAnswer {
  return answerOf(callOnce(vector));
}

/** The result of a call, and its requests. */
export function foundByTransaction(vector: TransactionQuestion): VectorAnswer {
  const program = openProgram(fromBase64(vector.program));
  const input = fromHex(vector.input);
  const fuel = BigInt(vector.fuel);
  const requests: string[] = [];
  const read = (request: Uint8Array): Uint8Array | null => {
    const answer = vector.answers[requests.length];
    requests.push(Buffer.from(request).toString('hex'));
    return answer === undefined ? null : fromHex(answer);
  };
  const result =
    vector.call === 'render'
      ? render(program, new Uint8Array(0), input, fuel)
      : transact(program, { input, fuel }, read);
  return { ...answerOf(result), requests };
}

function answerOf(result: CallResult): VectorAnswer {
  return result.ok
    ? { outcome: 'ok', used: `${result.fuel}`, value: Buffer.from(result.value).toString('hex') }
    : { outcome: result.class, used: null, value: null };
}

function callOnce(vector: CallQuestion): CallResult {
  const program = openProgram(fromBase64(vector.program));
  const fuel = BigInt(vector.fuel);
  const parameters = fromHex(vector.parameters);
  const seed = fromHex(vector.seed);
  const item = vector.item.startsWith('#') ? BigInt(vector.item.slice(1)) : fromHex(vector.item);
  const values = vector.values.map(fromHex);
  const [value = new Uint8Array(0), other = value] = values;
  switch (vector.call) {
    case 'map':
      return mapItem(program, parameters, item, fuel);
    case 'combine':
      return combine(program, value, other, fuel);
    case 'fold':
      return fold(program, values, { combine: BigInt(vector.fuelCombine ?? fuel), fold: fuel });
    case 'render':
      return render(program, parameters, value, fuel);
    case 'count':
      return count(program, parameters, fuel);
    case 'sample':
      return sample(program, seed, fuel);
    case 'check':
      return check(program, { parameters, item, value, seed }, fuel);
  }
}
