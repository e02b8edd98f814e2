/** Runs a test of a program: with the items that a network would use, then with smaller ones. */
import { InputError } from '../../protocol/input/error.ts';
import type { Items } from '../client/preflight/laws/runner.ts';
import { linesText, trapHint } from '../client/preflight/predict-failure.ts';
import { ClientError } from '../program/error.ts';
import { checkParameters } from '../program/input.ts';
import { firstFailing } from '../program/measure.ts';
import type { SandboxedProgram } from '../program/program.ts';
import { shownBytes, wholeLetters } from '../program/shown-bytes.ts';
import { callFuelMax, type LocalJob, runLocally } from './local-job.ts';
import type { Case } from './project.ts';
import { openItems, sizedItems, smallerItems } from './workspace.ts';

/** A run of the job. */
export type TestRun = {
  readonly items: number;
  /** Number of orders that were tried; 1 if there is only one. */
  readonly orders: number;
  /** Whether the items are smaller than those of a network. */
  readonly smaller: boolean;
};

/** The outcome of a test. */
export type TestedCase = {
  readonly name: string;
  readonly state: 'passed' | 'failed' | 'unrun';
  /** Why it failed, in one line; null if it passed. */
  readonly fault: string | null;
  /** Further lines: a traceback, a counterexample, or the outcomes and logs of transactions. */
  readonly details?: readonly string[];
  readonly tried: readonly TestRun[];
  /** For the test of the laws: the number of statements that were evaluated. */
  readonly statements?: number;
  /** The expected and the actual result; null if something else is wrong. */
  readonly differing: ResultDifference | null;
};

/** An expected and an actual result that differ. */
export type ResultDifference = {
  readonly expected: Uint8Array;
  readonly found: Uint8Array;
};

type Fault = Pick<TestedCase, 'details'> & {
  readonly state: 'failed' | 'unrun';
  readonly fault: string;
  readonly differing: ResultDifference | null;
};

/** Runs a test. Failures are part of its outcome, so that other tests can run. */
export async function testCase(
  opened: SandboxedProgram,
  one: Case,
  seed: string,
): Promise<TestedCase> {
  const { name } = one;
  const tried: TestRun[] = [];
  const fault = await faultOf(opened, one, seed, tried).catch((error: unknown): Fault => {
    opened.signal.throwIfAborted();
    // The files of the test are invalid.
    if (error instanceof ClientError || error instanceof InputError)
      return failed(caseMessage(error, one));
    throw error;
  });
  const passed = { state: 'passed', fault: null, differing: null } as const;
  return { name, ...(fault ?? passed), tried };
}

const failed = (fault: string, differing: ResultDifference | null = null): Fault => ({
  state: 'failed',
  fault,
  differing,
});

/** Rewords an error about the input or parameters for the files of a test. */
function caseMessage(error: ClientError | InputError, { name }: Case): string {
  const { detail } = error;
  switch (detail.code) {
    case 'PARAMETERS_NOT_JSON':
      return `tests/${name}.json is not JSON: ${detail.reason}`;
    case 'PARAMETERS_TOO_LONG':
      return `tests/${name}.json has ${detail.bytes} bytes, at most ${detail.bytesMax} are allowed`;
    case 'INPUT_NEEDLESS':
      return `tests/${name}.input is not used: the program generates its items from its parameters`;
    case 'INPUT_EMPTY':
      return `tests/${name}.input is empty: there is nothing to compute`;
    default:
      return error.message;
  }
}

async function faultOf(
  opened: SandboxedProgram,
  { name, inputPath, parameters, expected }: Case,
  seed: string,
  tried: TestRun[],
): Promise<Fault | null> {
  const given = { ...opened, parameters: checkParameters(parameters) };
  if (expected === null)
    return failed(`tests/${name}.expected is missing: create it with the expected result`);
  const { sandboxed, items } = await openItems(given, inputPath);
  if (items.count === 0)
    return failed(`tests/${name}.input is missing: the program needs an input`);
  const job = await runLocally(sandboxed, items, seed);
  if (job.kind !== 'done') return ofJob(job, '', sandboxed, items);
  tried.push({ items: job.items, orders: job.orders, smaller: false });
  const { result } = job;
  // Text files end with a newline; results may not.
  const bare = expected.at(-1) === 10 ? expected.subarray(0, -1) : expected;
  if (![expected, bare].some((bytes) => Buffer.compare(bytes, result) === 0))
    return failed(differenceText(result.at(-1) === 10 ? expected : bare, result), {
      expected,
      found: result,
    });
  const smaller = await smallerItems(sandboxed, items);
  if (smaller === null) return null;
  return againSmaller(sandboxed, smaller, result, seed, tried);
}

/** Reruns the same lines as smaller items, since any line end could be a boundary in a longer input. */
async function againSmaller(
  sandboxed: SandboxedProgram,
  smaller: Items,
  result: Uint8Array,
  seed: string,
  tried: TestRun[],
): Promise<Fault | null> {
  const job = await runLocally(sandboxed, smaller, seed);
  const of = ` of ${smaller.count}, with the input cut smaller,`;
  if (job.kind !== 'done') return ofJob(job, of, sandboxed, smaller);
  tried.push({ items: job.items, orders: job.orders, smaller: true });
  if (Buffer.compare(job.result, result) === 0) return null;
  const rule = 'the result must not depend on where the input is cut';
  const differing = { expected: result, found: job.result };
  const one = shownBytes(result);
  const other = shownBytes(job.result);
  const lines = `the same lines in ${smaller.count} items`;
  return one !== other
    ? failed(`${one} from one item, but ${other} from ${lines}: ${rule}`, differing)
    : failed(
        `${lines} give a different result than one item; ${differenceText(result, job.result)}: ` +
          `${rule}`,
        differing,
      );
}

async function ofJob(
  job: Exclude<LocalJob, { readonly kind: 'done' }>,
  of: string,
  sandboxed: SandboxedProgram,
  items: Items,
): Promise<Fault> {
  switch (job.kind) {
    case 'failed': {
      const why = await culprit(job, sandboxed, items);
      const hint = trapHint(job.reason);
      const may = hint === null ? '' : `. ${hint}`;
      const fault = failed(`${job.where}${of} failed: ${job.reason}${why}${may}`);
      return { ...fault, ...(job.details && { details: job.details }) };
    }
    case 'unrun': {
      const fault = `${job.where}${of} could not be run here: ${job.reason}`;
      return { state: 'unrun', fault, differing: null };
    }
    case 'disordered':
      return failed(
        `${job.where}${of} gave a different result in another order; ` +
          'see: anwansi program check FOLDER --input FILE',
      );
  }
}

/** Which item failed, and which of its lines; empty if nothing more is known. */
async function culprit(
  { items: range }: Extract<LocalJob, { readonly kind: 'failed' }>,
  sandboxed: SandboxedProgram,
  items: Items,
): Promise<string> {
  if (range === null) return '';
  const { first, end } = range;
  const indices = Array.from({ length: end - first }, (_, place) => first + place);
  const sized = sizedItems(items);
  const found = await firstFailing(sandboxed, sized, indices, callFuelMax);
  if (found === null) return '';
  const which = indices.length === 1 ? '' : `; item ${found.index} fails by itself`;
  return `${which}${linesText(found.lines)}`;
}

// Describes the difference between two results.

/** Bytes shown of each result before the first difference, and after it. */
const beforeMax = 16;
const fromMax = 32;
/** Results up to this length are shown completely. */
const wholeMax = 48;

/**
 * Describes the difference, without a final period. Short results are shown in full. For longer ones
 * it gives the first byte that differs, its line, and the bytes around it.
 */
export function differenceText(expected: Uint8Array, found: Uint8Array): string {
  if (Math.max(expected.length, found.length) <= wholeMax)
    return `expected ${shownBytes(expected)}, found ${shownBytes(found)}`;
  const at = firstDifference(expected, found);
  const line = expected.subarray(0, at).reduce((lines, byte) => lines + (byte === 10 ? 1 : 0), 1);
  const lengths =
    expected.length === found.length
      ? `${found.length} bytes, as expected`
      : `${found.length} bytes, expected ${expected.length}`;
  const around = (bytes: Uint8Array): string => surroundings(bytes, at);
  return (
    `found ${lengths}; the first that differs is byte ${at}, counted from 0, in line ${line}: ` +
    `expected ${around(expected)}, found ${around(found)}`
  );
}

/** The index of the first byte that differs. */
export function firstDifference(one: Uint8Array, other: Uint8Array): number {
  const length = Math.min(one.length, other.length);
  for (let at = 0; at < length; at++) if (one[at] !== other[at]) return at;
  return length;
}

function surroundings(bytes: Uint8Array, at: number): string {
  let start = Math.max(0, at - beforeMax);
  // Do not cut a UTF-8 character: at most three bytes follow its first one.
  for (let more = 0; start > 0 && more < 3 && (bytes[start]! & 0xc0) === 0x80; more++) start++;
  const cut = Math.min(bytes.length, at + fromMax);
  const some = bytes.subarray(start, cut);
  const whole = cut < bytes.length ? wholeLetters(some) : some;
  const end = start + whole.length;
  const shown = `${start > 0 ? '…' : ''}${shownBytes(whole)}`;
  if (at >= bytes.length) return `${shown} and no more`;
  return `${shown}${end < bytes.length ? '…' : ''}`;
}
