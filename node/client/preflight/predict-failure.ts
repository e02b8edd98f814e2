/**
 * Predicts from a measurement whether a job will fail, before it is submitted.
 *
 * A job is paid for even if it fails, so this folder has the *preflight checks* that run first. They
 * start from a *measurement* (`node/program/measure.ts`), which runs a few items on this computer.
 *
 * The checks protect only the submitter. Validators and verifiers do not rely on them.
 */
import { valueBytesMax } from '../../../protocol/params.ts';
import type { FailureClass } from '../../base/interfaces.ts';
import { ClientError } from '../../program/error.ts';
import type { FailingLines, PredictedFailure } from '../../program/failure.ts';
import { type FuelLimits, formatFuel } from '../../program/fuel.ts';
import type { JobInput } from '../../program/input.ts';
import { summedBytes } from '../../program/kept-outputs.ts';
import type { Measured, MeasuredItem } from '../../program/measure.ts';
import { programOutput } from '../../program/output.ts';
import { shownBytes, wholeLetters } from '../../program/shown-bytes.ts';
import { withTraceback } from '../../program/traceback.ts';

const codes = {
  item: 'ITEM_FAILED',
  combine: 'COMBINE_FAILED',
  render: 'RENDER_FAILED',
} as const satisfies Readonly<Record<PredictedFailure['what'], string>>;

/** The error code for a failure. */
export function foreseenCode({ what }: PredictedFailure): (typeof codes)[PredictedFailure['what']] {
  return codes[what];
}

/**
 * The reasons why a job with these limits will fail, in order of precedence: the failing item with the
 * lowest index, a combine, then rendering. Running out of fuel counts only if the job's limit is no
 * higher than the measurement's.
 */
export function foreseenFailures(
  measured: Measured,
  limits: FuelLimits,
): readonly PredictedFailure[] {
  const { items, combine, render } = measured;
  const found: PredictedFailure[] = [];
  const failing = items.filter((item) => item.class !== null);
  const sure = failing.find((item) => isCertain(item.class!, item.fuel, limits.item));
  if (sure !== undefined)
    found.push({
      what: 'item',
      item: sure.index,
      class: sure.class!,
      said: sure.said,
      place: sure.place,
      lines: sure.lines,
      limit: sure.fuel,
      tried: items.length,
      failed: failing.length,
    });
  const measuredLimit = measured.limits;
  if (combine?.class != null && isCertain(combine.class, measuredLimit.combine, limits.combine)) {
    const { class: failure, said, index } = combine;
    found.push({
      what: 'combine',
      item: index!,
      class: failure,
      said,
      limit: measuredLimit.combine,
    });
  }
  if (render?.class != null && isCertain(render.class, measuredLimit.render, limits.render)) {
    const folded = items.length - failing.length;
    const { class: failure, said } = render;
    found.push({
      what: 'render',
      items: folded,
      class: failure,
      said,
      limit: measuredLimit.render,
    });
  }
  return found;
}

/** Whether a failure is certain. Only running out of fuel may go away with a higher limit. */
function isCertain(failure: FailureClass, measuredLimit: bigint, limit: bigint): boolean {
  return failure !== 'out-of-fuel' || measuredLimit >= limit;
}

/**
 * Describes each step that ran out of fuel in the measurement but has a higher limit in the job. The
 * sentences have no final period.
 */
export function openEnds(
  { items, combine, render, limits: measuredLimit }: Measured,
  limits: FuelLimits,
) {
  const longer = (what: string, name: keyof FuelLimits): string =>
    `${what} needs more than the ${formatFuel(measuredLimit[name])} units of fuel allowed ` +
    `for measuring it; the job gives it ${formatFuel(limits[name])}`;
  const ran = (failure: FailureClass | null | undefined, name: keyof FuelLimits): boolean =>
    failure === 'out-of-fuel' && measuredLimit[name] < limits[name];
  const expensive = items.find(
    (item) => ran(item.class, 'item') && item.fuel === measuredLimit.item,
  );
  return [
    ...(expensive === undefined ? [] : [longer(`item ${expensive.index}`, 'item')]),
    ...(ran(combine?.class, 'combine') ? [longer('a combine', 'combine')] : []),
    ...(ran(render?.class, 'render') ? [longer('the rendering', 'render')] : []),
  ];
}

/** Describes a failure, without a final period. A traceback follows on its own lines. */
export function foreseenSentence(failure: PredictedFailure, ending = ''): string {
  return withTraceback(failure.said, (said) => failureLine(failure, said && ` (${said})`) + ending);
}

function failureLine(failure: PredictedFailure, said: string): string {
  const ranOut = failure.class === 'out-of-fuel';
  const units = `${formatFuel(failure.limit)} units of fuel`;
  const ended = (all: string): string =>
    ranOut
      ? `used up ${units} here, which is all that ${all}${said}`
      : `failed here: ${failure.class}${said}`;
  switch (failure.what) {
    case 'item': {
      const { item: index, place, lines } = failure;
      return `${itemText({ index, place, lines })} ${ended('the job would give it')}${linesText(lines)}`;
    }
    case 'combine':
      return `combining the value of item ${failure.item} with those before it ${ended('the job would give a combine')}`;
    case 'render': {
      const of = failure.items === 1 ? 'one item' : `${failure.items} items`;
      return `anw_render, on the value of ${of}, ${ended('the job would give it')}`;
    }
  }
}

/** Describes an item and its position. Includes its first bytes unless failing lines are shown. */
export function itemText(item: Pick<MeasuredItem, 'index' | 'place' | 'lines'>): string {
  const { index, place, lines } = item;
  if (place === null) return `item ${index}`;
  if (place.line === 0) return `item ${index}, the file ${place.file},`;
  const { start, bytes, head } = place;
  const last = start + Math.max(bytes, 1) - 1;
  const where =
    place.line === null
      ? `bytes ${start} to ${last} of the input`
      : `from line ${place.line} of ${place.file ?? 'the input'}`;
  if (lines !== null) return `item ${index}, ${where},`;
  const some = head.subarray(0, shownMax);
  const begins = shownBytes(bytes > shownMax ? wholeLetters(some) : some);
  return `item ${index}, ${where}, ${begins}${bytes > shownMax ? '…' : ''},`;
}

const shownMax = 40;

/** The failing lines, as a continuation of the sentence about the item; empty if unknown. */
export function linesText(lines: FailingLines | null): string {
  if (lines === null) return '';
  const { first, last, of, least } = lines;
  const where = of === 'input' ? 'of the input' : 'of that item';
  const text = shownLine(lines);
  if (first === last) return `; it also fails on line ${last} ${where}: ${text}`;
  const end = least ? `the last of them: ${text}` : 'where the search ended';
  return `; it also fails on lines ${first} to ${last} ${where}, ${end}`;
}

const lineLengthMax = 80;

/**
 * The beginning of a line in quotes, with control characters escaped; in hexadecimal if it is not
 * text.
 */
export function shownLine({ text: bytes }: Pick<FailingLines, 'text'>): string {
  // The last character may be incomplete.
  const letters = [...new TextDecoder().decode(bytes)];
  const shown = letters.slice(0, lineLengthMax);
  if (shown.includes('\ufffd')) return shownBytes(bytes);
  const escaped = JSON.stringify(shown.join('')).replace(
    /[\p{Cc}\p{Cf}\u2028\u2029]/gu,
    (letter) => `\\u{${letter.codePointAt(0)!.toString(16)}}`,
  );
  return `${escaped}${letters.length > lineLengthMax ? '…' : ''}`;
}

/** Possible causes of a trap for which the engine's message is generic; null for other traps. */
export function trapHint(said: string | null): string | null {
  if (said?.includes('memory access out of bounds') !== true) return null;
  return (
    'An array index may be out of bounds. In C, the stack may have overflowed: it has 64 KiB, ' +
    'which large local arrays and deep recursion use up.'
  );
}

/**
 * @throws ClientError ITEM_FAILED, COMBINE_FAILED, RENDER_FAILED if the job would certainly fail
 */
export function refuseForeseen(measured: Measured, limits: FuelLimits): void {
  const [failure] = foreseenFailures(measured, limits);
  if (failure === undefined) return;
  const code = foreseenCode(failure);
  throw new ClientError({ code, failure, sentence: foreseenSentence(failure) });
}

/** A job's measurement, its item count, and the size of its input in bytes. */
type SizedJob = {
  readonly measured: Measured;
  readonly items: number;
  readonly inputBytes: number;
};

/**
 * Rejects a job whose result contains the output of all its items, if that output will not fit.
 * @param parts - The number of values across which the output is split.
 * @throws ClientError RESULT_TOO_LARGE
 */
export function refuseOverflow(
  program: Uint8Array,
  job: SizedJob,
  parts = 1,
  reason?: string,
): void {
  const bytes = programOutput(program) === null ? 0 : outputBytes(job);
  if (bytes / parts > valueBytesMax)
    throw new ClientError({ code: 'RESULT_TOO_LARGE', bytes, bytesMax: valueBytesMax, reason });
}

/**
 * Like {@link refuseOverflow}, but also handles programs whose outputs are kept by the seats.
 * @throws ClientError RESULT_TOO_LARGE
 */
export function refuseUnkept(
  request: {
    readonly program: { readonly bytes: Uint8Array };
    readonly input: Pick<JobInput, 'files'> | null;
    readonly fetchesOutputs?: boolean;
  },
  job: SizedJob & { readonly subtasks: number },
): void {
  const { bytes: program } = request.program;
  if (programOutput(program) !== 'kept' || !request.fetchesOutputs) {
    refuseOverflow(program, job);
    return;
  }
  if (outputBytes(job) <= valueBytesMax) return;
  if (job.subtasks < job.items)
    refuseOverflow(
      program,
      job,
      job.subtasks,
      `the same limit applies to each of its ${job.subtasks} subtasks`,
    );
  const tried = job.measured.items;
  const share = tried.filter(({ valueBytes = 0 }) => valueBytes > 0).length / tried.length;
  const bytes = Math.round(share * summedBytes(request.input?.files.map(({ name }) => name) ?? []));
  const reason = 'that counts only the paths and the hashes of the files';
  if (bytes > valueBytesMax)
    throw new ClientError({ code: 'RESULT_TOO_LARGE', bytes, bytesMax: valueBytesMax, reason });
}

/** Estimates the total output size of all items from the items that were measured. */
function outputBytes({ measured: { items: tried }, items, inputBytes }: SizedJob): number {
  if (tried.length === 0) return 0;
  const sum = (of: (item: MeasuredItem) => number | null | undefined): number =>
    tried.reduce((all, item) => all + (of(item) ?? 0), 0);
  const read = sum((item) => item.bytes);
  const made = sum((item) => item.valueBytes);
  // The largest item is always measured, so scaling by item count alone would overestimate.
  return Math.round(made * Math.min(items / tried.length, Math.max(inputBytes / read, 1)));
}
