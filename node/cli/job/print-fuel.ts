/** Prints a job's fuel usage: how much it used, what it cost, and which limit was exceeded. */

import { fees } from '../../../contracts-sim/fees.ts';
import { prices } from '../../../contracts-sim/prices.ts';
import { total } from '../../../protocol/big-integers.ts';
import { zeroDigest } from '../../../protocol/crypto/hash.ts';
import { instanceFuel } from '../../../protocol/execution/fuel.ts';
import { itemCount, type Job } from '../../../protocol/job/job.ts';
import { escrowFuel, foldFuelOf, paysCombines } from '../../../protocol/job/paid-fuel.ts';
import { claimFuel } from '../../../protocol/lane/common.ts';
import { contractsOf } from '../../../protocol/ledger/contract-calls.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { featuresOfJob, type JobRecord, rulesOfLane } from '../../../protocol/ledger/job-record.ts';
import { subtaskCountMax } from '../../../protocol/params.ts';
import {
  type Audit,
  type FoldOutcome,
  failureSentence,
  type JobFailure,
} from '../../../protocol/receipt/job/audit.ts';
import type { LaneReport } from '../../../protocol/receipt/job/lane.ts';
import type { DrawPlan } from '../../../protocol/sampling/plan.ts';
import type { Estimate } from '../../authoring/workspace.ts';
import type { Explanation } from '../../client/jobs/engine.ts';
import { failureCode, trapOf } from '../../client/jobs/explain-failure.ts';
import { type PaidTerms, paidFields } from '../../client/preflight/paid-combines.ts';
import { foreseenFailures, foreseenSentence } from '../../client/preflight/predict-failure.ts';
import type { PredictedFailure } from '../../program/failure.ts';
import {
  defaultFee,
  type FuelLimits,
  formatFuel,
  fuelFlags,
  fuelMaxima,
  leastCallFuel,
  limitsOf,
  priceOf,
} from '../../program/fuel.ts';
import type { Measured } from '../../program/measure.ts';
import type { Program } from '../../program/program.ts';
import { withTraceback } from '../../program/traceback.ts';
import { type CliError, type ExitCode, exitCodes } from '../frame/error.ts';
import {
  closerLine,
  depthHint,
  failureError,
  failureHints,
  foreseenDocument,
  incompleteMeasures,
  itemCommand,
  jobWords,
  linesDocument,
  measureWarnings,
  type NamedJob,
  raiseText,
} from './print-forecast.ts';

/** A failure with its remedy. */
export type FailureWords = { readonly message: string; readonly hint: string };

const agreed = 'The validators agree on this failure, so the program is at fault, not the network.';

/** The error for a job that failed because of its program. */
export function failedJob(
  failure: JobFailure,
  job: Job,
  measured: Measured | null,
  named: NamedJob | null = null,
  explanation?: Explanation,
): CliError {
  const code = failureCode(failure);
  const isAuthor = explanation === undefined;
  const { message, hint } = failureWords(failure, job, measured, named, isAuthor);
  return failureError({ code, message, lines: [hint], isPaid: true }, explanation, failure);
}

/** The error for a settled job whose result cannot be computed. */
export function unrenderableJob(
  fold: FoldOutcome,
  job: Job | null,
  reason: string | null = null,
  explanation?: Explanation,
): CliError {
  const code = 'RESULT_UNRENDERABLE';
  const { message: what, hint } = unrenderableWords(fold, job);
  const message =
    trapOf(reason) !== null ? withTraceback(reason, (said) => `${what} (${said})`) : what;
  return failureError({ code, message, lines: [hint], isPaid: true }, explanation);
}

/**
 * @param measured - The measurements taken locally before submission; null if there are none.
 * @param named - The job as given on the command line; null if it is unknown.
 */
export function failureWords(
  failure: JobFailure,
  job: Job,
  measured: Measured | null,
  named: NamedJob | null = null,
  isAuthor = true,
): FailureWords {
  const sentence = failureSentence(failure);
  const limits = limitsOf(job);
  const closer = isAuthor ? `\n${closerText(failure, job, named)}` : '';
  switch (failure.class) {
    case 'out-of-fuel':
      return {
        message: `${sentence}: it used up its ${limitText(limits.item)}${measuredText(measured)}`,
        hint: `${raiseText('item', limits.item, highestFuelOf(measured), isAuthor)}${closer}`,
      };
    case 'too-deep':
      return {
        message: `${sentence}: it exceeded the maximum call depth`,
        hint: `${depthHint}${closer}`,
      };
    case 'combine-failed':
      return {
        message: sentence,
        hint:
          `${agreed}${closer}\n` +
          `The cause can differ between validators. ${failedCombineText(job, failure.subtask === null)}`,
      };
    default:
      return { message: sentence, hint: `${agreed}${closer}` };
  }
}

/** The complete command that inspects the failure on this machine. */
function closerText(failure: JobFailure, job: Job, named: NamedJob | null): string {
  const shown = named ?? submittedJob(job);
  const item = failure.subtask === null ? null : failure.item;
  const command =
    item === null ? `anwansi program check ${jobWords(shown)}` : itemCommand(item, shown);
  const theirs = named === null ? ' (fill in the uppercase placeholders)' : '';
  return `To investigate locally${theirs}: ${command}`;
}

/** Describes a job whose original command line is unknown, using placeholders. */
function submittedJob({ input, parameters }: Job): NamedJob {
  const params = new TextDecoder().decode(parameters);
  // Untrusted text, which may contain control characters.
  const isPlain = params.length <= paramsLengthMax && !/[\p{C}\u2028\u2029\ufffd]/u.test(params);
  return {
    program: 'PROGRAM',
    input: input.kind === 'list' ? ['INPUT'] : [],
    params: params === '' ? undefined : isPlain ? params : 'PARAMETERS',
  };
}

/** Maximum length of the parameters in a suggested command. */
const paramsLengthMax = 200;

/** Why a settled job has no result, and what can be done about it. */
export function unrenderableWords(fold: FoldOutcome, job: Job | null): FailureWords {
  const outcome = fold.kind === 'unrenderable' ? `${fold.class} in the ${fold.step}` : fold.kind;
  const start = 'the job is settled, but its program cannot fold or render the result';
  const same = 'This fails on every computer. Fix the program, or make its result smaller.';
  if (fold.kind !== 'unrenderable')
    return {
      message: `${start}: ${fold.kind === 'not-run' ? fold.because : 'no reason is known'}`,
      hint: same,
    };
  if (fold.class !== 'out-of-fuel' || job === null)
    return { message: `${start}: ${outcome} of the partial results`, hint: same };
  const { combine } = foldFuelOf(job);
  // The remaining fuel of the fold may have been less than the limit of a combine.
  const name = fold.step === 'fold' && fold.limit === combine ? 'combine' : fold.step;
  const limits = { ...limitsOf(job), combine };
  const limit = limits[name];
  const who = { combine: 'a combine', fold: 'all combines together', render: 'it' }[name];
  return {
    message: `${start}: ${outcome}, where ${who} used up the ${limitText(limit)}`,
    hint: name === 'combine' ? combineText(limits, false) : raiseText(name, limit),
  };
}

function failedCombineText(job: Job, inFold: boolean): string {
  if (inFold) return combineText({ ...limitsOf(job), ...foldFuelOf(job) }, true);
  const text = combineText(limitsOf(job), false);
  const most = Math.min(itemCount(job), subtaskCountMax);
  if (!paysCombines(job) || job.subtasks === most) return text;
  return `${text}\nEach combine within a subtask is paid at that limit; --subtasks ${most} minimizes their number.`;
}

/**
 * What to do if a combine may have run out of fuel.
 * @param inFold - Whether the whole fold may have run out as well.
 */
function combineText({ combine, fold }: FuelLimits, inFold: boolean): string {
  const names = [
    ...(combine < fuelMaxima.combine ? (['combine'] as const) : []),
    ...(inFold && fold < fuelMaxima.fold ? (['fold'] as const) : []),
  ];
  const now = { combine, fold };
  const options = names.map((name) => `${fuelFlags[name]} (now ${formatFuel(now[name])})`);
  const raised = `If the program ran out of fuel, raise ${options.join(' and ')}, or check it for an infinite loop.`;
  if (combine < fuelMaxima.combine) return raised;
  const most =
    `Each combine had the maximum of ${formatFuel(combine)} units of fuel. ` +
    'If that ran out, check for an infinite loop, or for values that grow with each item.';
  return names.length === 0 ? most : `${most}\n${raised}`;
}

function limitText(limit: bigint): string {
  return `limit of ${formatFuel(limit)} units of fuel`;
}

/** The highest fuel usage measured for an item, and at least the minimum cost of a call. */
function highestFuelOf(measured: Measured | null): bigint {
  const used = (measured?.items ?? []).flatMap((item) => (item.class === null ? [item.fuel] : []));
  return used.reduce((most, fuel) => (fuel > most ? fuel : most), leastCallFuel(0));
}

function measuredText(measured: Measured | null): string {
  if (measured === null || measured.items.length === 0) return '';
  const costliest = measured.items.reduce((a, b) => (b.fuel > a.fuel ? b : a));
  if (costliest.class !== null) return '';
  const count = measured.items.length;
  const used = formatFuel(costliest.fuel);
  return `; in a sample of ${count}, item ${costliest.index} used the most (${used})`;
}

/** The bill for a job's accepted lanes: the fuel of one execution of all items, and the tokens paid. */
export type Bill = {
  readonly mapFuel: bigint;
  /** The total fuel billed for one execution. Present only if the job pays for its combines. */
  readonly paidFuel?: bigint;
  /** Tokens paid to all seats together. */
  readonly paid: bigint;
  /** The cost of having the job ordered; see {@link entryFeeOf}. */
  readonly entryFee: bigint;
  /** The total charged to the account. */
  readonly total: bigint;
  /** False if the network was so busy that the entry fee may have been lower. */
  readonly isExact: boolean;
};

/**
 * The entry fee at the highest price that a job's fee allows. The actual price depends on how many
 * jobs were open, which the receipt does not record. However, a client offers more than the minimum
 * fee only when the network asks for more.
 */
export function entryFeeOf(items: number, fee: bigint, leastFee: bigint): bigint {
  let price = leastFee;
  while (price > 0n && 2n * price <= fee) price *= 2n;
  return prices.entryFee(BigInt(items) * instanceFuel, price);
}

/** Computes the bill. Returns null if the audit stopped before checking the lanes. */
export function billOf(
  { lanes, record }: Pick<Audit, 'lanes' | 'record'>,
  { contracts, parameters, leastFee = 0n }: Genesis,
): Bill | null {
  if (lanes === null || record === null) return null;
  const mapFuel = lanes.reduce((sum, { claim }) => sum + claim.mapFuel, 0n);
  const isPaid = (record.fuelFold ?? 0n) > 0n;
  const fuels = lanes.map(({ claim, lane }) =>
    isPaid ? claimFuel(claim, rulesOfLane(zeroDigest, record, parameters, lane)) : claim.mapFuel,
  );
  const each = lanes.map((lane, at) => lanePrice(lane, fuels[at]!, record));
  const all = isPaid ? { paidFuel: total(fuels) } : {};
  const paid = contracts === 'none' ? 0n : total(each);
  // After a motion, the price need not be a multiple of the genesis's, so only the job's fee bounds it.
  const mayHaveChanged = contracts !== 'none' && featuresOfJob(record).limitMotions;
  const entryFee = entryFeeOf(record.items, record.fee, mayHaveChanged ? record.fee : leastFee);
  const isExact = entryFee === entryFeeOf(record.items, leastFee, leastFee);
  return { mapFuel, ...all, paid, entryFee, total: paid + entryFee, isExact };
}

/** A seat is paid once for a lane, even if several waves drew it. */
function lanePrice({ seats }: LaneReport, fuel: bigint, { fee }: JobRecord): bigint {
  const paid = new Set(seats.filter(({ verdict }) => verdict === 'agreed').map(({ seat }) => seat));
  return BigInt(paid.size) * priceOf(fuel, fee);
}

/** Formats a bill as one line. */
export function billText({ mapFuel, paidFuel, paid, entryFee, total, isExact }: Bill): string {
  const what = paidFuel === undefined ? 'all items' : 'all items and folds';
  const more = (paidFuel ?? mapFuel) > mapFuel ? `, billed as ${formatFuel(paidFuel!)}` : '';
  const used = `fuel: one execution of ${what} used ${formatFuel(mapFuel)} units${more}`;
  if (entryFee === 0n) return `${used}; paid: ${paid} tokens for all executions`;
  const tokens = `${isExact ? '' : 'at most '}${total} ${total === 1n ? 'token' : 'tokens'}`;
  return `${used}; paid: ${tokens} (${paid} for all executions, ${entryFee} as entry fee)`;
}

/**
 * The tokens held in escrow until the job ends.
 * @param seats - The number of seats when the job was ordered.
 */
export function escrowOf(job: Job, genesis: Genesis, seats = genesis.seats.length): bigint {
  const [fuelItem, { fee }] = [escrowFuel(job, seats), job];
  return contractsOf(genesis).escrow({ items: itemCount(job), fuelItem, fee, seats });
}

/** Formats a job's limits as one line. */
export function limitsText(job: Job, genesis: Genesis, seats: number): string {
  const held = `${escrowOf(job, genesis, seats)} tokens are held until the job ends`;
  return `limits: ${limitWords(limitsOf(job))}; ${held}`;
}

/** A range from minimum to maximum. */
export function rangeText(least: bigint, most: bigint): string {
  return least === most ? formatFuel(most) : `${formatFuel(least)} to ${formatFuel(most)}`;
}

/** Fuel limits as text, with units. */
export function limitWords({ item, combine, fold, render }: FuelLimits): string {
  const each = `${formatFuel(item)} units of fuel per item, ${formatFuel(combine)} per combine`;
  return `${each}, ${formatFuel(fold)} per fold, ${formatFuel(render)} for rendering`;
}

/** Formats measurements for JSON output. The minimum and maximum cover only successful items. */
export function measuredDocument({ items, combine, render, unrun }: Measured) {
  const sorted = items
    .filter((item) => item.class === null)
    .map(({ fuel }) => fuel)
    .toSorted((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  return {
    items: items.length,
    least: sorted[0] ?? null,
    most: sorted.at(-1) ?? null,
    failed: items
      .filter((item) => item.class !== null)
      .map(({ index, class: failure, said, place, lines }) => ({
        index,
        class: failure,
        said,
        lines: linesDocument(lines),
        start: place?.start ?? null,
        bytes: place?.bytes ?? null,
      })),
    combine,
    render,
    unrun,
  };
}

// The expected fuel and cost of a measured job.

/** The cost of a job on one network, in tokens. */
export type JobPrice = {
  /** Estimated payment to all seats; null for a job that would fail. */
  readonly price: bigint | null;
  /** The tokens held in escrow until the job ends. */
  readonly escrow: bigint;
};

/** Computes the price of a job on a network with the given draw plan. */
export function jobPrice(estimate: Estimate, plan: DrawPlan): JobPrice {
  const { items, limits, fuel } = estimate;
  const { seats, perLane } = plan;
  const paid = estimate.paidOn?.(plan);
  const fuelItem = paid ? escrowFuel(paidFields(paid, items.count), seats) : limits.item;
  const terms = { items: items.count, fuelItem, fee: defaultFee, seats };
  return {
    price:
      fuel === null || foreseenOf(estimate).length > 0
        ? null
        : BigInt(perLane) * priceOf(fuel + (paid?.combineFuel ?? 0n), defaultFee),
    escrow: fees.escrow(terms),
  };
}

/** Lists the reasons why the job would fail, with the decisive one first. */
export function foreseenOf({ measured, limits }: Estimate): readonly PredictedFailure[] {
  return foreseenFailures(measured, limits);
}

/** The exit code for a command that only estimates. If the job would fail, it matches that of `run`. */
export function estimateExit(estimate: Estimate): ExitCode {
  if (foreseenOf(estimate).length > 0) return exitCodes.jobFailed;
  return estimate.measured.unrun === null ? exitCodes.done : exitCodes.inconclusive;
}

/** A line with a label and a value. */
export function labelled(label: string, text: string): string {
  return `${label.padEnd(11)}${text}`;
}

/**
 * Explains why a job would fail; empty if it would not.
 * @param closer - The job to use in the suggested command; null if that would show nothing new.
 * @param isAlone - Whether the user selected a single item, which `run` may not test.
 */
export function failureLines(
  estimate: Estimate,
  program: Program,
  closer: NamedJob | null,
  isAlone = false,
): readonly string[] {
  const [first, ...others] = foreseenOf(estimate);
  if (first === undefined) return [];
  return [
    labelled('fails', foreseenSentence(first)),
    ...others.map((other) => labelled('fails', foreseenSentence(other))),
    ...failureHints(first, program, isAlone).map((hint) => labelled('', hint)),
    ...(closer === null ? [] : [labelled('', closerLine(first, closer))]),
    labelled(
      '',
      isAlone
        ? 'Any job that includes this item will fail.'
        : '`anwansi run` would not submit this job.',
    ),
  ];
}

const units = 'units of fuel';

/** @param combineRemark - Is appended to the line about combines. */
export function fuelLines(
  { fuel, measured: { combine, render } }: Estimate,
  combineRemark = '',
): readonly string[] {
  const lines: string[] = [];
  if (fuel !== null)
    lines.push(labelled('all items', `about ${formatFuel(fuel)} ${units} in one execution`));
  if (combine !== null && combine.count > 0)
    lines.push(
      labelled('a combine', `${rangeText(combine.least, combine.most)} ${units}${combineRemark}`),
    );
  if (render?.class === null)
    lines.push(labelled('rendering', `${formatFuel(render.fuel)} ${units}`));
  return lines;
}

/** Formats an estimate as lines of text. */
export function jobLines(estimate: Estimate): readonly string[] {
  const { items, measured, limits, paid } = estimate;
  const sizes = items.bytes === null ? '' : `, ${items.bytes} bytes`;
  const document = measuredDocument(measured);
  const { least, most } = document;
  const sample = `in a sample of ${document.items}`;
  return [
    labelled('items', `${items.count}${sizes}`),
    ...(least === null || most === null
      ? []
      : [labelled('an item', `${rangeText(least, most)} ${units}, ${sample}`)]),
    ...fuelLines(estimate),
    ...(paid === undefined ? [] : [labelled('combines', paidText(paid, items.count))]),
    labelled('limits', limitWords(limits)),
    ...incompleteMeasures(measured, limits).map((warning) => labelled('warning', warning)),
  ];
}

function paidText({ subtasks, combineFuel }: PaidTerms, items: number): string {
  const within = `${items - subtasks} within ${subtasks} subtasks at their limit`;
  const how = subtasks === items ? 'as used' : `${within}, the others as used`;
  return `about ${formatFuel(combineFuel)} units of fuel are paid in one execution: ${how}`;
}

/** Formats an estimate for JSON output. */
export function measuredJob(estimate: Estimate) {
  const { items, measured, limits, fuel } = estimate;
  return {
    items: items.count,
    bytes: items.bytes,
    fuel,
    ...(estimate.paid && { subtasks: estimate.paid.subtasks, combines: estimate.paid.combineFuel }),
    measured: measuredDocument(measured),
    limits,
    failures: foreseenOf(estimate).map(foreseenDocument),
    warnings: measureWarnings(measured, limits),
  };
}
