/** Checks whether a program's result depends on where its input is split, before a job is paid for. */
import { concatBytes, lineFeed, sameBytes } from '../../protocol/bytes.ts';
import { placeStates } from '../../protocol/execution/evaluate.ts';
import { type InputForm, programForm } from '../../protocol/input/form.ts';
import { headerLength } from '../../protocol/input/input.ts';
import type { JobItems, Measured } from './measure.ts';
import type { SandboxedProgram } from './program.ts';
import { shownBytes } from './shown-bytes.ts';

/** Splits an item by lines into up to `countMax` items. Each repeats the header row, if there is one. */
export function itemParts(item: Uint8Array, form: InputForm, countMax: number): Uint8Array[] {
  const starts = [headerLength(item, form)];
  while (starts.at(-1)! < item.length)
    starts.push(item.indexOf(lineFeed, starts.at(-1)) + 1 || item.length);
  const lines = starts.length - 1;
  const count = Math.min(lines, countMax);
  const startOf = (part: number): number => starts[Math.floor((lines * part) / count)]!;
  return Array.from({ length: count }, (_, part) =>
    concatBytes(item.subarray(0, starts[0]), item.subarray(startOf(part), startOf(part + 1))),
  );
}

/** The sample is this many lines from the start of the input, or fewer if it reaches the byte limit. */
const sampleLinesMax = 61;
const sampleBytesMax = 65_536;
const sampleLinesMin = 4;
/** More than two, so that multi-line records are unlikely to stay intact. */
const partCount = 3;

/**
 * Runs the first lines of the input as one item and as several. Returns a message if the results
 * differ, and null if they match or cannot be compared.
 */
export async function trySmallerCut(
  sandboxed: SandboxedProgram,
  items: JobItems,
  measured: Measured,
): Promise<string | null> {
  const { program, files } = sandboxed;
  const isSound = measured.unrun === null && measured.items.every((item) => item.class === null);
  if (program.manifest.cut.kind !== 'lines' || !isSound) return null;
  const source = await items.source(0);
  if (source.kind !== 'file') return null;
  const sample = firstLines(await files.read(source.path));
  const parts = itemParts(sample, programForm(program.bytes), partCount);
  if (parts.length < 2) return null;
  const whole = await resultOf(sandboxed, [sample], measured);
  if (whole === null || typeof whole === 'string') return null;
  const cut = await resultOf(sandboxed, parts, measured);
  if (cut === null || (typeof cut !== 'string' && sameBytes(whole, cut))) return null;
  const other = typeof cut === 'string' ? `fail (${cut})` : `give ${shownBytes(cut)}`;
  return (
    `the result depends on where the input is cut: its first lines give ${shownBytes(whole)} ` +
    `as one item, but ${other} as ${parts.length} items`
  );
}

function firstLines(item: Uint8Array): Uint8Array {
  let end = 0;
  for (let lines = 0; lines < sampleLinesMax && end < item.length; lines++) {
    if (lines >= sampleLinesMin && end > sampleBytesMax) break;
    end = item.indexOf(lineFeed, end) + 1 || item.length;
  }
  return item.subarray(0, end);
}

/**
 * Returns the rendered result, the reason why an item failed, or null if there is nothing to compare.
 */
export async function resultOf(
  { executor, files, programPath, parameters, signal }: Omit<SandboxedProgram, 'program'>,
  parts: readonly Uint8Array[],
  { limits }: Pick<Measured, 'limits'>,
): Promise<Uint8Array | string | null> {
  const paths = await Promise.all(parts.map((part) => files.write(part)));
  const items = paths.map((path) => ({ kind: 'file', path }) as const);
  const plan = parts.flatMap((_, at) => (at === 0 ? [0] : [at, -1]));
  const run = { programPath, parameters, items, plan, fuel: limits };
  const outcome = await executor
    .runSubtask(run, signal)
    .finally(() => Promise.all(paths.map((path) => files.remove(path))));
  signal.throwIfAborted();
  if (outcome.kind === 'local') return null;
  const hasTrapped = [...outcome.states].some((state) => placeStates[state] === 'trap');
  if (outcome.value === null) return hasTrapped ? (outcome.said ?? 'trap') : null;
  const shown = await executor.render(
    programPath,
    parameters,
    outcome.value,
    limits.render,
    signal,
  );
  return shown.kind === 'ok' ? shown.value : null;
}
