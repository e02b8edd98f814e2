/** Detects commands such as `sort`, `uniq`, `head` and `wc`, whose result depends on the cut. */
import { concatBytes, joinBytes, lineFeed, sameBytes } from '../../../protocol/bytes.ts';
import { numberedItem } from '../../../protocol/input/numbered.ts';
import { RowScanner } from '../../../protocol/input/row-cutter.ts';
import { fuelCallMax, itemBytesMax, itemBytesTarget } from '../../../protocol/params.ts';
import type { CommandSetting } from '../../engines/wasi/origin.ts';
import type { FuelLimits } from '../../program/fuel.ts';
import type { SandboxedProgram } from '../../program/program.ts';
import { resultOf } from '../../program/smaller-cut.ts';

/** What a submitter or a verifier has for a trial run. Each function gives null if its part is not available. */
export type CutTrial = {
  /** The largest item of the input. */
  readonly item: () => Promise<Uint8Array | null>;
  readonly sandbox: () => Promise<Omit<SandboxedProgram, 'program'> | null>;
  readonly limits: FuelLimits;
};

/** With a header row, the first item has only that row. */
export function hasSeveralParts({ header }: CommandSetting, itemCount: number): boolean {
  return itemCount > (header ? 2 : 1);
}

/** Returns a warning if the result depends on the cut. */
export async function checkCut(setting: CommandSetting, trial: CutTrial): Promise<string | null> {
  const results = setting.cut === 'lines' ? await compareCuts(setting, trial) : null;
  if (results === null || sameBytes(results.whole, results.cut)) return null;
  const { name, combine } = setting;
  const remedy = combine === 'concat' ? 'Use --combine sum or json for totals, or give' : 'Give';
  return (
    `the result of ${name} depends on where the input is cut: a sample gave different results as ` +
    'one item and as several, so this job may differ from one run over the whole input. ' +
    `${remedy} the input as one file with --cut whole`
  );
}

/**
 * Runs the largest item as one item and as several. Returns null if either run has no result.
 * @param repeatsFirstRow - Whether each part begins with the item's first row.
 */
export async function compareCuts(
  { header = false, cut: rule }: CommandSetting,
  trial: CutTrial,
  repeatsFirstRow = header,
): Promise<Readonly<Record<'whole' | 'cut', Uint8Array>> | null> {
  const largest = await trial.item();
  const sample =
    largest &&
    sampleOf(rule === 'lines' ? largest : largest.subarray(0, itemBytesTarget), repeatsFirstRow);
  const sandboxed = sample && (await trial.sandbox());
  if (sample === null || sandboxed === null) return null;
  // The measured limits may not cover a sample that has other values than the job.
  const { item, combine: merge, render } = trial.limits;
  const fuel = item + merge + render < fuelCallMax ? item + merge + render : fuelCallMax;
  const limits = { ...trial.limits, item: fuel, combine: fuel, render: fuel };
  const run = (parts: readonly Uint8Array[]): ReturnType<typeof resultOf> => {
    const all = header ? [new Uint8Array(), ...parts] : parts;
    const numbered = all.map((part, at) =>
      numberedItem(at, concatBytes(sample.header, part), sample.path),
    );
    return resultOf(sandboxed, numbered, { limits });
  };
  const [whole, cut] = await Promise.all([run([joinBytes(sample.parts)]), run(sample.parts)]);
  // A command that fails on a part fails the job, which needs no warning.
  return whole instanceof Uint8Array && cut instanceof Uint8Array ? { whole, cut } : null;
}

/**
 * Cuts the complete rows of an item in two. A third part repeats the last row and the first, so that the
 * sample has a duplicate and is out of order even if the item is not.
 */
function sampleOf(
  item: Uint8Array,
  hasHeader: boolean,
): {
  readonly path: string | undefined;
  readonly header: Uint8Array;
  readonly parts: readonly Uint8Array[];
} | null {
  const scanner = new RowScanner();
  const rowEnd = (from: number): number | null =>
    hasHeader ? scanner.rowEnd(item, from) : item.indexOf(lineFeed, from) + 1 || null;
  const start = item.indexOf(lineFeed) + 1;
  const starts = hasHeader ? [] : [start];
  for (let end = rowEnd(start); end !== null; end = rowEnd(end)) starts.push(end);
  const count = starts.length - 1;
  // The sample of an item with one very long row has three times its size.
  if (count < 1 || 3 * item.length > itemBytesMax) return null;
  const rows = (from: number, to: number): Uint8Array => item.subarray(starts[from], starts[to]);
  // An odd number of rows, so that records of two or four lines do not stay intact.
  const half = (count >> 1) | 1;
  const parts = [rows(0, half), rows(half, count), concatBytes(rows(count - 1, count), rows(0, 1))];
  return {
    path: /^[^ ]* (.+)\n/s.exec(new TextDecoder().decode(item.subarray(0, start)))?.[1],
    header: item.subarray(start, starts[0]),
    parts: parts.filter(({ length }) => length > 0),
  };
}
