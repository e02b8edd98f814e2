/** The command `quote`: estimates a job's cost in executions and fuel, and its error bound. */

import { fuelUnit } from '../../../contracts-sim/contracts.ts';
import { unlessThrown } from '../../../protocol/errors.ts';
import { faultyMax, seatCountMax, seatCountMin } from '../../../protocol/params.ts';
import { formatRatio, type Ratio } from '../../../protocol/ratio.ts';
import { SamplingError } from '../../../protocol/sampling/error.ts';
import {
  type Adversary,
  acceptedRisk,
  type DrawPlan,
  defaultAdversary,
  drawPlan,
} from '../../../protocol/sampling/plan.ts';
import type { Estimate } from '../../authoring/workspace.ts';
import { defaultLoss } from '../../base/defaults.ts';
import { defaultFee, formatFuel } from '../../program/fuel.ts';
import { type Context, defineCommand, flagOf } from '../frame/command.ts';
import { exitCodes, usageError } from '../frame/error.ts';
import {
  type FuelValues,
  formatAdversary,
  fuelLimitsOf,
  fuelOptions,
  parseAdversary,
  parseLoss,
  programArgument,
} from '../frame/options.ts';
import { table } from '../frame/output.ts';
import {
  entryFeeOf,
  estimateExit,
  failureLines,
  type JobPrice,
  jobLines,
  jobPrice,
  measuredJob,
} from './print-fuel.ts';

/** The network sizes that are shown by default. */
const seatCounts = [4, 7, 13, 16, 31, 64, 128, 256, 1_024, 4_096];

type Quote = {
  readonly seats: number;
  readonly adversary: Adversary;
  /** Null if a network of this size cannot tolerate the adversary. */
  readonly plan: DrawPlan | null;
};

/** A quote with the job's price, which is null if no job was given or the job is refused. */
type PricedQuote = Quote & { readonly price: JobPrice | null };

export const quote = defineCommand({
  name: 'quote',
  summary: 'Estimate the cost and the error probability of a job.',
  examples: [
    [
      'anwansi quote',
      `Compare networks of several sizes, with an error probability of at most ${defaultLoss}.`,
    ],
    [
      'anwansi quote --seats 64 --loss 1e-6 --adversary 0.1',
      'Show one network size, with your own error probability and share of colluders.',
    ],
    [
      'anwansi quote wordcount --input README.md --seats 7',
      'Estimate the price of a job on this computer, for free.',
    ],
  ],
  arguments: {
    program: {
      kind: 'text',
      optional: true,
      describe: `${programArgument} It runs locally on a sample of the input.`,
    },
  },
  options: {
    input: { kind: 'inputs', placeholder: 'PATH', describe: 'Input of the job.' },
    params: { kind: 'text', placeholder: 'JSON', describe: 'Parameters of the job.' },
    seats: {
      kind: 'integer',
      placeholder: 'N',
      describe: `Number of validators, ${seatCountMin} to ${seatCountMax}.`,
      min: seatCountMin,
      max: seatCountMax,
    },
    loss: {
      kind: 'text',
      placeholder: 'P',
      describe: 'Maximum error probability, 1e-1 to 1e-15.',
      default: defaultLoss,
    },
    adversary: {
      kind: 'text',
      placeholder: 'SHARE',
      describe:
        'Share of validators assumed to collude: 0.05, 0.1, 0.2, max or quorum ' +
        `(default: ${formatAdversary(defaultAdversary(seatCountMax))} if the network tolerates it, else max).`,
    },
    ...fuelOptions,
  },
  run: async (context, values) => {
    const { output } = context;
    const { seats, loss, adversary } = values;
    const lossExponent = parseLoss(loss);
    const share = adversary === undefined ? null : parseAdversary(adversary);
    const quotes =
      seats === undefined
        ? seatCounts.map((count) => quoteOrRefusal(count, share, lossExponent))
        : [quoteOf(seats, share, lossExponent)];
    const asked = `1e-${lossExponent}`;
    const found = await estimateOf(values, seats === undefined ? null : quotes[0]!.plan, context);
    const estimate = found?.estimate ?? null;
    const priced = quotes.map((each) => ({ ...each, price: priceOf(each, estimate) }));
    const job = estimate === null ? {} : { job: measuredJob(estimate) };
    const data = { loss: asked, ...job, quotes: priced.map(document) };
    const above = found === null ? [] : [...found.failures, ...jobLines(found.estimate), ''];
    const rows = table([headingOf(estimate), ...priced.map(row)]);
    output.result(data, [...above, rows, '', ...legend(asked, estimate)].join('\n'));
    return estimate === null ? exitCodes.done : estimateExit(estimate);
  },
});

type QuoteValues = FuelValues & {
  readonly program: string | undefined;
  readonly input: readonly string[];
  readonly params: string | undefined;
};

type FoundEstimate = { readonly estimate: Estimate; readonly failures: readonly string[] };

/** Estimates the job by running a few of its items; null if no program was given. */
async function estimateOf(
  values: QuoteValues,
  plan: DrawPlan | null,
  context: Context,
): Promise<FoundEstimate | null> {
  const { program, input, params } = values;
  const requested = fuelLimitsOf(values);
  if (program === undefined) {
    const given = jobOnly.filter((name) => [values[name] ?? []].flat().length > 0);
    if (given.length === 0) return null;
    throw usageError(
      `${given.map(flagOf).join(', ')} without a program: there is no job to quote`,
      'Name the program: `anwansi quote PROGRAM`.',
    );
  }
  // Loaded on demand, so that printing only the table is fast.
  const { sandboxProgram, estimateJob, withPaidTerms } = await import(
    '../../authoring/workspace.ts'
  );
  const sandboxed = await sandboxProgram(context, program, params ?? '');
  const measured = await estimateJob(sandboxed, input, requested);
  const estimate = withPaidTerms(measured, requested, plan ?? undefined);
  if (estimate.reading != null) context.output.note(estimate.reading);
  for (const note of estimate.notes) context.output.warn(note);
  const failures = failureLines(estimate, sandboxed.program, { program, input, params });
  return { estimate, failures };
}

/** Options that describe a job. */
const jobOnly = [
  'input',
  'params',
  'fuel',
  'fuelCombine',
  'fuelFold',
  'fuelRender',
] as const satisfies readonly (keyof QuoteValues)[];

function priceOf({ plan }: Quote, estimate: Estimate | null): JobPrice | null {
  return plan === null || estimate === null ? null : jobPrice(estimate, plan);
}

function quoteOf(seats: number, share: Adversary | null, lossExponent: number): Quote {
  const adversary = share ?? defaultAdversary(seats);
  return { seats, adversary, plan: drawPlan({ seats, adversary, lossExponent, skippedViews: 0 }) };
}

function quoteOrRefusal(seats: number, share: Adversary | null, lossExponent: number): Quote {
  const found = unlessThrown(SamplingError, () => quoteOf(seats, share, lossExponent));
  return found ?? { seats, adversary: share ?? 0, plan: null };
}

function headingOf(estimate: Estimate | null): string[] {
  const prices = estimate === null ? [] : ['price (tokens)', 'held (tokens)'];
  return ['seats', 'adversary', 'liars', 'executions', 'lanes', ...prices, 'wrong result'];
}

function row({ seats, adversary, plan, price }: PricedQuote): string[] {
  const start = [String(seats), formatAdversary(adversary)];
  const prices = price === null ? [] : [String(price.price ?? '-'), String(price.escrow)];
  if (plan === null)
    return [...start, '-', '-', '-', 'refused: more liars than consensus tolerates'];
  const { adversarial, perLane, lanesMax } = plan;
  const drawn = [String(adversarial), String(perLane), String(lanesMax)];
  return [...start, ...drawn, ...prices, boundText(plan)];
}

function boundText(plan: DrawPlan): string {
  const worst = `${formatRatio(riskOf(plan, faulty(plan)))} if ${faulty(plan)} lie`;
  if (!plan.certain) return `${formatRatio(riskOf(plan, plan.adversarial))}, ${worst}`;
  const only = `only if ${condition(plan)}`;
  return plan.adversarial >= faulty(plan) ? only : `${only}, ${worst}`;
}

/** The bound that a receipt would state for this plan, given one wave and no skipped views. */
function riskOf(plan: DrawPlan, liars: number): Ratio {
  return acceptedRisk({ ...plan, skippedViews: [0] }, liars);
}

function condition({ adversarial, seats }: DrawPlan): string {
  return `more than ${adversarial} of ${seats} collude`;
}

function faulty({ seats }: DrawPlan): number {
  return faultyMax(seats);
}

function legend(asked: string, estimate: Estimate | null): readonly string[] {
  const prices = [
    `price      estimated total paid to validators, at ${defaultFee} token per ${formatFuel(fuelUnit)} units of fuel in each execution`,
    `entry      a job also pays an entry fee: ${entryFeeOf(estimate?.items.count ?? 0, defaultFee, defaultFee)} at that price`,
    'held       the deposit held until the job ends; the unused part is refunded',
  ];
  return [
    `asked      an error probability of at most ${asked} per job`,
    'liars      validators (seats) assumed to collude on the same wrong result',
    'executions how many validators run each part of the job, if they all agree',
    'lanes      groups of validators that can run different parts of a job in parallel',
    ...(estimate === null ? [] : prices),
    'These figures assume that every validator responds. A receipt states the actual error probability.',
    'In protocol versions 2 and 3, `run` also pays a spare validator unless executions exceed liars.',
  ];
}

function document({ seats, adversary, plan, price }: PricedQuote) {
  const asked = { seats, adversary: formatAdversary(adversary) };
  if (plan === null) return { ...asked, refused: 'SAMPLING_ADVERSARY_TOO_LARGE' };
  // Never show a bound of 0, because any result can be wrong if the assumption does not hold.
  const surelyGood = plan.certain && plan.adversarial >= faulty(plan);
  return {
    ...asked,
    adversarial_seats: plan.adversarial,
    executions_per_subtask: plan.perLane,
    seats_per_lane: plan.perLane,
    lanes: plan.lanesMax,
    bound: plan.certain ? null : formatRatio(riskOf(plan, plan.adversarial)),
    condition: plan.certain ? condition(plan) : null,
    faulty_seats_max: faulty(plan),
    bound_at_faulty: surelyGood ? null : formatRatio(riskOf(plan, faulty(plan))),
    ...(price ?? {}),
  };
}
