/** Prints the outcome of a run: the result, its assurance, and the path of its receipt. */
import { resolve } from 'node:path';
import { hex } from '../../../protocol/bytes.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { formatRatio } from '../../../protocol/ratio.ts';
import type { Explanation } from '../../client/jobs/engine.ts';
import type { EndedJob } from '../../client/jobs/submit.ts';
import { limitsOf } from '../../program/fuel.ts';
import { resultDocument } from '../../verifier/document.ts';
import type { Context } from '../frame/command.ts';
import { CliError } from '../frame/error.ts';
import { writeTarget } from '../frame/write-files.ts';
import type { JobConnection } from './embedded-network.ts';
import { tellDissent } from './print-dissent.ts';
import type { NamedJob } from './print-forecast.ts';
import {
  type Bill,
  billOf,
  billText,
  escrowOf,
  failedJob,
  measuredDocument,
  unrenderableJob,
} from './print-fuel.ts';
import { checkAdvice, costLine, receiptLine, tellCertainty, unverified } from './print-summary.ts';

/** A job that ended with a receipt. */
export type FinishedJob = Omit<EndedJob, 'audited'> &
  NonNullable<EndedJob['audited']> &
  Pick<JobConnection, 'node' | 'url'> & {
    readonly genesis: Genesis;
    readonly executedItems: number | null;
    /** Absent if the user wrote the program. */
    readonly explanation: Explanation | undefined;
  };

/** Converts a result into the output to show, plus any extra fields for the `--json` document. */
export type Present = (
  result: Uint8Array,
  job: Pick<FinishedJob, 'audit' | 'node' | 'url'> | null,
) => Promise<{ readonly shown: Uint8Array; readonly fields?: Readonly<Record<string, unknown>> }>;

type RunFiles = {
  readonly networkMs: number;
  /** The command that verifies the receipt. */
  readonly verifying: string;
  readonly readsTables: boolean;
  readonly receiptFile: string;
  /** What limits the worth of the validators' signatures, if anything does. */
  readonly caveat: string | null;
  /** Why the receipt could not be saved, and how to get it; null if it was saved. */
  readonly unkept: CliError | null;
  readonly outFile: string | null;
  /** The job as given on the command line. */
  readonly named: NamedJob;
  readonly present?: Present | undefined;
};

/**
 * Prints a finished job. If the result cannot be written to its file, it goes to standard output.
 * @throws CliError if there is no result, or a file could not be written
 */
export async function tellRun(
  job: FinishedJob,
  {
    networkMs,
    verifying,
    readsTables,
    receiptFile,
    caveat,
    unkept,
    outFile,
    named,
    present,
  }: RunFiles,
  context: Context,
): Promise<void> {
  const { output } = context;
  const { conclusion, audit, prepared } = job;
  const { job: terms } = prepared.signed;
  for (const finding of conclusion.findings.filter(({ check }) => check === 'lane'))
    output.detail(`lane ${finding.lane}: ${finding.because}`);
  if (conclusion.verdict !== 'verified')
    throw unverified(
      conclusion,
      unkept === null
        ? `The receipt was saved. For details, run: ${verifying}`
        : `${unkept.message}\n${unkept.detail.hint}`,
    );
  printOutvoted(job, context);
  if (conclusion.result !== null) tellCertainty(audit, output, caveat);
  const dissent = await dissentOf(job, context);
  const bill = totalBill(job);
  if (bill !== null) {
    const wasResubmitted = partsOf(job).some((part) => part.prepared.renewals > 0);
    output.detail(billText(bill));
    output.note(
      costLine(bill, wasResubmitted ? ', not counting earlier submissions of this job' : ''),
    );
  }
  if (unkept === null)
    output.note(
      terms.tier === 'none'
        ? `Receipt saved to ${receiptFile}. It proves who ran the job, but not that the result is correct.`
        : conclusion.result === null
          ? `Saved the receipt, which proves the failure. ${checkAdvice(verifying, readsTables)}`
          : receiptLine(verifying, readsTables),
    );
  const data = (result: Uint8Array | null, file: string | null = null) => ({
    ...runDocument(job, networkMs, unkept === null ? receiptFile : null, file, result),
    dissent,
  });
  const result = conclusion.result;
  if (result === null && unkept !== null) output.warn(`${unkept.message}. ${unkept.detail.hint}`);
  if (conclusion.failure !== null || result === null) {
    if (output.json) output.result(data(null), '');
    throw conclusion.failure === null
      ? unrenderableJob(job.fold, terms, job.foldReason, job.explanation)
      : failedJob(conclusion.failure, terms, prepared.measured, named, job.explanation);
  }
  const { shown, fields } = (await present?.(result, job)) ?? { shown: result };
  const unwritten =
    outFile === null ? null : await failureOf(writeTarget(outFile, shown), elsewhere);
  const file = unwritten === null ? outFile : null;
  output.result(
    { ...data(shown, file), ...fields },
    file === null ? shown : `result ${resolve(file)}`,
  );
  const [first, ...others] = [unkept, unwritten].filter((error) => error !== null);
  for (const { message } of others) output.warn(message);
  if (first !== undefined) throw first;
}

function printOutvoted(job: FinishedJob, { output }: Context): void {
  const outvoted = workDocument(partsOf(job), null).seats.filter(
    ({ verdict }) => verdict === 'dissenting' || verdict === 'equivocating',
  );
  for (const seat of new Set(outvoted.map((one) => one.seat)))
    output.note(`Validator ${seat} gave a conflicting answer and was outvoted.`);
}

/** Prints and returns the disagreement that the node reports; null for a job without assurance. */
export async function dissentOf({ audit, node, prepared }: FinishedJob, context: Context) {
  const { job: terms } = prepared.signed;
  return audit.assurance === null || terms.tier === 'none'
    ? null
    : tellDissent(node, terms, audit.assurance, context);
}

const elsewhere = 'The result is on standard output instead.';

/** Awaits a file write. Returns its error with the given hint, or null if it succeeded. */
export function failureOf(writing: Promise<void>, hint: string): Promise<CliError | null> {
  return writing.then(
    () => null,
    (error: unknown) => {
      if (error instanceof CliError)
        return new CliError({ ...error.detail, message: error.message, hint }, { cause: error });
      throw error;
    },
  );
}

type PaidJob = Pick<FinishedJob, 'prepared' | 'record' | 'audit'>;

/** The job itself, or the jobs of all its stages. */
function partsOf(job: FinishedJob): readonly PaidJob[] {
  return job.staged?.paid.map((part) => ({ ...part, audit: part.audited!.audit })) ?? [job];
}

function totalBill(job: FinishedJob): Bill | null {
  return partsOf(job)
    .map(({ audit }) => billOf(audit, job.genesis))
    .reduce(
      (a, b) =>
        a &&
        b && {
          mapFuel: a.mapFuel + b.mapFuel,
          ...(b.paidFuel !== undefined && { paidFuel: (a.paidFuel ?? a.mapFuel) + b.paidFuel }),
          paid: a.paid + b.paid,
          entryFee: a.entryFee + b.entryFee,
          total: a.total + b.total,
          isExact: a.isExact && b.isExact,
        },
    );
}

/** The lanes of several jobs are numbered consecutively. */
function workDocument(parts: readonly PaidJob[], executions: number | null) {
  const counts = { items: 0, subtasks: 0, lanes: 0 };
  const seats = parts.flatMap(({ record, audit }) => {
    const first = counts.lanes;
    counts.items += record.items;
    counts.subtasks += record.subtasks;
    counts.lanes += record.plan!.lanes;
    return (audit.lanes ?? []).flatMap(({ lane, seats }) =>
      seats.map((seat) => ({ lane: first + lane, ...seat })),
    );
  });
  return { ...counts, executions, seats };
}

export function runDocument(
  job: FinishedJob,
  networkMs: number,
  receiptFile: string | null,
  outFile: string | null,
  result: Uint8Array | null,
) {
  const { record, audit, prepared, conclusion, executedItems, timings } = job;
  const { assurance } = audit;
  const parts = partsOf(job);
  const included = Math.min(...parts.map((part) => part.record.includedHeight));
  const { job: terms } = prepared.signed;
  return {
    job: hex(prepared.id),
    state: record.state,
    result: result === null ? null : resultDocument(result, outFile),
    loss:
      assurance === null
        ? null
        : {
            target: formatRatio(assurance.loss),
            adversary: terms.adversary,
            bound: assurance.bound === null ? null : formatRatio(assurance.bound),
            condition: assurance.condition,
            atMax: assurance.boundAtFaulty === null ? null : formatRatio(assurance.boundAtFaulty),
            skipped: assurance.skippedViews,
            seats: assurance.seats,
            perLane: assurance.perLane,
            validators: assurance.validators,
          },
    work: workDocument(parts, executedItems),
    fuel: {
      limits: limitsOf(terms),
      measured: measuredDocument(prepared.measured),
      ...(totalBill(job) ?? {
        mapFuel: null,
        paid: null,
        entryFee: null,
        total: null,
        isExact: null,
      }),
      fee: terms.fee,
      escrow: parts.reduce(
        (sum, part) =>
          sum + escrowOf(part.prepared.signed.job, job.genesis, part.record.plan!.seats),
        0n,
      ),
    },
    failure: conclusion.failure,
    receipt: { file: receiptFile, bytes: job.receipt.length },
    heights: {
      included,
      drawn: included + 1,
      settled: record.ended,
    },
    timings: { networkMs, ...timings },
    ...(job.staged && {
      stages: job.staged.stages.map(({ label, inputs, jobs }) => ({
        label,
        inputs,
        jobs: jobs.map((one) => hex(one.prepared.id)),
      })),
    }),
  };
}
