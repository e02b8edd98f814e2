/** Finds the lines that make an item fail, by running parts of it in the sandbox. */
import { concatBytes, lineFeed } from '../../protocol/bytes.ts';
import { placeStates } from '../../protocol/execution/evaluate.ts';
import { programForm } from '../../protocol/input/form.ts';
import { headerLength, linesOfFile } from '../../protocol/input/input.ts';
import type { FailureClass } from '../base/interfaces.ts';
import type { FailingLines } from './failure.ts';
import type { SandboxedProgram } from './program.ts';
import { splitReport } from './traceback.ts';

export type FailedItem = {
  /** Path of the item's file. Items end at line boundaries. */
  readonly path: string;
  readonly class: FailureClass;
  /** The sandbox's report. If it has a traceback, a part must fail with the same exception. */
  readonly said?: string | null;
  /** Fuel limit of the run. */
  readonly fuel: bigint;
  /** The input line at which the item starts, counted from 1; null if unknown. */
  readonly line: number | null;
};

/** Limits of one search: the number of calls, and the time in milliseconds. */
const callCountMax = 64;
const searchMsMax = 3_000;
/** Maximum number of bytes kept from the last line. */
const textBytesMax = 512;

/**
 * Searches for the smallest range of whole lines that fails in the same way as the item. It first
 * finds the shortest failing prefix, then the fewest lines at the end of that prefix. Best effort:
 * returns null if no smaller range was found in time, or if this computer could not run the lines.
 */
export async function failingLines(
  sandboxed: SandboxedProgram,
  item: FailedItem,
): Promise<FailingLines | null> {
  const { program, files, signal } = sandboxed;
  const form = programForm(program.bytes);
  const whole = await files.read(item.path);
  const header = whole.subarray(0, headerLength(whole, form));
  const bytes = whole.subarray(header.length);
  const ends = lineEnds(bytes);
  if (ends.length === 0 || item.class === 'out-of-fuel') return null;
  const startOf = (line: number): number => (line === 0 ? 0 : ends[line - 1]!);
  const part = (first: number, end: number): Uint8Array =>
    concatBytes(header, bytes.subarray(startOf(first), startOf(end)));
  const within = AbortSignal.any([signal, AbortSignal.timeout(searchMsMax)]);
  let calls = 0;
  const fails = async (first: number, end: number): Promise<boolean | null> => {
    if (calls++ === callCountMax || within.aborted) return null;
    const file = await files.write(part(first, end));
    const shorter = { ...item, path: file };
    return failsAlike({ ...sandboxed, signal: within }, shorter).finally(() => files.remove(file));
  };
  const found = await smallestRun(ends.length, fails);
  signal.throwIfAborted();
  if (found === null) return null;
  const { first, end, least } = found;
  const last = part(end - 1, end).subarray(header.length);
  const lineOf = (index: number): number => (item.line ?? 1) + linesOfFile(part(0, index), form);
  return {
    first: lineOf(first),
    last: lineOf(end - 1),
    of: item.line === null ? 'item' : 'input',
    text: last.slice(
      0,
      Math.min(last.at(-1) === lineFeed ? last.length - 1 : last.length, textBytesMax),
    ),
    least,
  };
}

/** Whether a part fails in the same way as the whole item; null if this computer could not run it. */
async function failsAlike(
  { executor, programPath, parameters, signal }: SandboxedProgram,
  { path, class: failure, fuel, said }: FailedItem,
): Promise<boolean | null> {
  const items = [{ kind: 'file', path } as const];
  const limits = { item: fuel, combine: fuel };
  const run = { programPath, parameters, items, plan: [0], fuel: limits };
  const outcome = await executor.runSubtask(run, signal);
  if (outcome.kind === 'local') return null;
  const exception = (report?: string | null) => splitReport(report ?? '').lines.at(-1);
  return placeStates[outcome.states[0]!] === failure && exception(outcome.said) === exception(said);
}

type Run = { readonly first: number; readonly end: number; readonly least: boolean };

/**
 * Uses bisection to find the smallest failing range `first..end-1` of `count` lines. Returns null if
 * that range is the whole. `fails` may return null to end the search with the best range so far. The
 * returned range has always been run and seen to fail.
 */
export async function smallestRun(
  count: number,
  fails: (first: number, end: number) => Promise<boolean | null>,
): Promise<Run | null> {
  // The first `end` lines fail, the first `sound` do not. An empty item is assumed not to fail.
  let sound = 0;
  let end = count;
  while (end - sound > 1) {
    const middle = (sound + end) >> 1;
    const failing = await fails(0, middle);
    if (failing === null) return end < count ? { first: 0, end, least: false } : null;
    if (failing) end = middle;
    else sound = middle;
  }
  if (end === 1) return { first: 0, end, least: true };
  const alone = await fails(end - 1, end);
  if (alone === true) return { first: end - 1, end, least: true };
  let first = 0;
  let late = end - 1;
  let isConclusive = alone !== null;
  while (isConclusive && late - first > 1) {
    const middle = (first + late) >> 1;
    const failing = await fails(middle, end);
    if (failing === null) isConclusive = false;
    else if (failing) first = middle;
    else late = middle;
  }
  return end - first === count ? null : { first, end, least: isConclusive };
}

/** The end offset of each line, including an unterminated last line. */
function lineEnds(bytes: Uint8Array): number[] {
  const ends: number[] = [];
  for (let end = 0; end < bytes.length; ends.push(end)) {
    const at = bytes.indexOf(lineFeed, end);
    end = at < 0 ? bytes.length : at + 1;
  }
  return ends;
}
