/** The command `program bench`: measures the fuel, time and memory of a program. */

import { fuelUnit } from '../../../contracts-sim/contracts.ts';
import { guardPicosecondsPerFuel, itemCountMax } from '../../../protocol/params.ts';
import { type Bench, benchProgram, type Spread } from '../../authoring/bench.ts';
import { sandboxProgram } from '../../authoring/workspace.ts';
import { itemText, linesText } from '../../client/preflight/predict-failure.ts';
import { formatFuel } from '../../program/fuel.ts';
import { withTraceback } from '../../program/traceback.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { exitCodes, usageError } from '../frame/error.ts';
import { fuelLimitsOf, fuelOptions, programArgument, sampleOptions } from '../frame/options.ts';
import { table } from '../frame/output.ts';
import { showRepeatedly } from '../frame/print-work.ts';
import { foreseenDocument, incompleteMeasures, linesDocument } from '../job/print-forecast.ts';
import {
  estimateExit,
  failureLines,
  foreseenOf,
  fuelLines,
  labelled,
  limitWords,
  measuredDocument,
} from '../job/print-fuel.ts';

const defaultItemCount = 16;

export const programBench = defineCommand({
  name: 'program bench',
  summary: 'Measure the fuel, time and memory of a program, in the sandbox of jobs.',
  examples: [
    ['anwansi program bench my.wasm --input data.csv', 'Some items of your data.'],
    [
      `anwansi program bench primes --params '{"from":0,"to":10000000}' --items 5`,
      'Five items of a program that generates them.',
    ],
    [
      'anwansi program bench my.wasm --input data.csv --item 7',
      'Run only the item on which a job failed, to see why and where.',
    ],
  ],
  arguments: {
    program: { kind: 'text', describe: programArgument },
  },
  options: {
    ...sampleOptions,
    items: {
      kind: 'integer',
      placeholder: 'N',
      describe: `Number of items to run, evenly spaced (default: ${defaultItemCount}).`,
      min: 1,
      max: itemCountMax,
    },
    item: {
      kind: 'integer',
      placeholder: 'N',
      describe: 'Run only the item with this number in the job, from 0.',
      min: 0,
      max: itemCountMax - 1,
    },
    ...fuelOptions,
  },
  run: async (context, { program, input, params, items, item, ...values }) => {
    if (items !== undefined && item !== undefined)
      throw usageError('--items and --item exclude each other', 'Use one of them.');
    const requested = fuelLimitsOf(values);
    const sandboxed = await sandboxProgram(context, program, params ?? '');
    const itemCount = items ?? defaultItemCount;
    const options = { inputPath: input, itemCount, only: item ?? null, requested };
    const bench = await withProgress(context, (told) =>
      benchProgram(sandboxed, { ...options, told }),
    );
    // For a single item, this command already prints all details.
    const isOfValues = foreseenOf(bench)[0]?.what === 'combine';
    const closer = isOfValues ? { program, input, params } : null;
    const failures = failureLines(bench, sandboxed.program, closer, item !== undefined);
    context.output.result(document(bench), [...failures, ...lines(bench)].join('\n'));
    if (bench.benched.some((item) => item.class !== null)) return exitCodes.jobFailed;
    return bench.unrun === null ? estimateExit(bench) : exitCodes.inconclusive;
  },
});

/** Milliseconds before progress is shown, and between two updates. */
const tickMs = 500;

/** Shows progress if running the items takes a noticeable time. */
function withProgress(
  { output, onExit }: Context,
  measure: (told: (done: number, total: number) => void) => Promise<Bench>,
): Promise<Bench> {
  let items = { done: 0, total: 0 };
  const end = showRepeatedly(output, tickMs, (elapsedMs) => ({
    state: 'measuring',
    elapsedMs,
    items,
  }));
  onExit(end);
  return measure((done, total) => (items = { done, total })).finally(end);
}

/** The time limit per unit of fuel, in nanoseconds, after which a call is aborted. */
const guardNanoseconds = Number(guardPicosecondsPerFuel) / 1_000;

function lines(bench: Bench): readonly string[] {
  const { items, item, measured, limits } = bench;
  const row = <T>(what: string, { least, median, most }: Spread<T>, show: (value: T) => string) => [
    what,
    ...[least, median, most].map(show),
  ];
  const sizes = items.bytes === null ? '' : `, ${items.bytes} bytes`;
  const chosenBy = items.only === undefined ? '' : ' by this item';
  const spreads =
    item === null
      ? []
      : [
          table([
            ['an item', 'least', 'median', 'most'],
            row('units of fuel', item.fuel, formatFuel),
            row('time', item.ms, milliseconds),
            row('memory', item.memoryBytes, (bytes) => `${(bytes / 1024 / 1024).toFixed(2)} MiB`),
          ]),
          '',
        ];
  return [
    ...spreads,
    labelled('items', `${items.count}${sizes}; ${ranText(bench)}`),
    ...fuelLines(bench, `, by ${measured.combine?.count} of them`),
    ...speedLines(bench),
    labelled('limits', `${limitWords(limits)}: what \`run\` would choose${chosenBy}`),
    ...failedItems(bench).map((text) => labelled('failed', text)),
    ...incompleteMeasures(measured, limits).map((warning) => labelled('warning', warning)),
    ...stoppedLines(bench),
  ];
}

function ranText({ items: { only }, benched }: Bench): string {
  return only === undefined || benched.length === 0
    ? `${benched.length} of them were run`
    : `item ${only.join(', ')} alone was run`;
}

function speedLines(bench: Bench): readonly string[] {
  const { nanosecondsPerFuel: each, itemsPerSecond, bytesPerSecond } = bench;
  if (each === null || itemsPerSecond === null) return [];
  const share = guardNanoseconds / each;
  const bytes = bytesPerSecond === null ? '' : `, ${(bytesPerSecond / 1e6).toFixed(1)} MB`;
  return [
    labelled(
      'a unit',
      `${each.toFixed(3)} ns; ${guardNanoseconds} ns are allowed at worst, ${share.toFixed(0)} times as much`,
    ),
    labelled('a second', `${itemsPerSecond.toFixed(1)} items${bytes} in one sandbox`),
  ];
}

function stoppedLines({ stoppedMs }: Bench): readonly string[] {
  if (stoppedMs === null) return [];
  const seconds = `stopped after ${stoppedMs / 1_000} seconds`;
  return [labelled('warning', `${seconds}: the figures cover only the items run so far`)];
}

function failedItems(bench: Bench): readonly string[] {
  const { benched, unrun } = bench;
  const [predicted] = foreseenOf(bench);
  // The predicted failure is printed first, in full detail, so it is skipped here.
  const isPredicted = (index: number): boolean =>
    predicted?.what === 'item' && predicted.item === index;
  const failed = benched.filter((item) => item.class !== null && !isPredicted(item.index));
  const shown = failed
    .slice(0, failedShownMax)
    .map((item) =>
      withTraceback(
        item.said,
        (said) => `${itemText(item)} ${item.class}${said && `: ${said}`}${linesText(item.lines)}`,
      ),
    );
  const left = failed.length - failedShownMax;
  const more = left > 0 ? [`${left} more of the ${benched.length} items that were run`] : [];
  return [...shown, ...more, ...(unrun === null ? [] : [`the rest: ${unrun}`])];
}

/** Maximum number of failed items that are listed individually. */
const failedShownMax = 3;

function milliseconds(ms: number): string {
  return `${ms < 10 ? ms.toFixed(3) : ms.toFixed(0)} ms`;
}

function document(bench: Bench) {
  const { items, item, benched, measured, limits, fuel, unrun } = bench;
  return {
    items: items.count,
    bytes: items.bytes,
    run: benched.length,
    failed: benched
      .filter((one) => one.class !== null)
      .map(({ place, lines, bytes: _, ...one }) => ({
        ...one,
        start: place?.start ?? null,
        bytes: place?.bytes ?? null,
        lines: linesDocument(lines),
      })),
    failures: foreseenOf(bench).map(foreseenDocument),
    item,
    fuel,
    fuel_unit: fuelUnit,
    measured: measuredDocument(measured),
    limits,
    nanoseconds_per_fuel: bench.nanosecondsPerFuel,
    nanoseconds_per_fuel_allowed: guardNanoseconds,
    items_per_second: bench.itemsPerSecond,
    bytes_per_second: bench.bytesPerSecond,
    unrun,
    stopped_ms: bench.stoppedMs,
  };
}
