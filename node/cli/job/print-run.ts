/** Prints the outcome of a run: the result, its assurance, and the path of its receipt. */
import { resolve } from 'node:path';
import { hex } from '../../../protocol/bytes.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { formatRatio } from '../../../protocol/ratio.ts';
import type { Explanation } from '../../client/jobs/engine.ts';
import type { EndedJob } from '../../client/jobs/submit.ts';
import { resultDocument } from '../../client/verify/document.ts';
import { limitsOf } from '../../program/fuel.ts';
import type { Context } from '../frame/command.ts';
import { CliError, exitCodes } from '../frame/error.ts';
import { writeTarget } from '../frame/write-files.ts';
import type { JobConnection } from './embedded-network.ts';
import { tellDissent } from './print-dissent.ts';
import type { NamedJob } from './print-forecast.ts';
import {
  billOf,
  billText,
  escrowOf,
  failedJob,
  measuredDocument,
  unrenderableJob,
} from './print-fuel.ts';
import { tellCertainty } from './print-question.ts';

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
  readonly receiptFile: string;
  /** Why the receipt could not be saved, and how to get it; null if it was saved. */
  readonly unkept: CliError | null;
  readonly outFile: string | null;
  /** The job as given on the command line. */
  readonly named: NamedJob;
  readonly present?: Present | undefined;
};

/**
 * Prints a finished job and returns the exit code. If the result cannot be written to its file, it
 * is printed to standard output. @throws CliError if there is no result, or a file could not be
 * written
 */
export async function tellRun(
  job: FinishedJob,
  { networkMs, verifying, receiptFile, unkept, outFile, named, present }: RunFiles,
  context: Context,
): Promise<number> {
  const { output } = context;
  const { conclusion, audit, prepared } = job;
  const { job: terms } = prepared.signed;
  for (const finding of conclusion.findings.filter(({ check }) => check === 'lane'))
    output.note(`lane ${finding.lane}: ${finding.because}`);
  if (conclusion.verdict !== 'verified') {
    const deciding = conclusion.findings.find(({ code }) => code === conclusion.code);
    throw new CliError({
      code: conclusion.code ?? 'RECEIPT_UNVERIFIED',
      message: `the receipt of the job does not verify: ${deciding?.because ?? conclusion.verdict}`,
      hint:
        unkept === null
          ? `It is saved in ${receiptFile}. See: ${verifying}`
          : `${unkept.message}\n${unkept.detail.hint}`,
      exitCode: conclusion.verdict === 'refuted' ? exitCodes.refuted : exitCodes.inconclusive,
    });
  }
  tellCertainty(audit, output);
  const dissent =
    audit.assurance === null || terms.tier === 'none'
      ? null
      : await tellDissent(job.node, terms, audit.assurance, context);
  const bill = billOf(audit, job.genesis);
  if (bill !== null) output.note(billText(bill));
  if (prepared.renewals > 0)
    output.note('not counted: what earlier submissions of the job cost, if a block included them');
  if (unkept === null)
    output.note(
      terms.tier === 'none'
        ? `receipt ${receiptFile}; it proves who ran the job, not that the result is right`
        : `receipt ${receiptFile}, verified on this machine; ` +
            `verify it again, offline: ${verifying}`,
    );
  const data = (result: Uint8Array | null, file: string | null = null) => ({
    ...document(job, networkMs, unkept === null ? receiptFile : null, file, result),
    dissent,
  });
  const result = conclusion.result;
  if (result === null && unkept !== null) output.warn(`${unkept.message}. ${unkept.detail.hint}`);
  if (conclusion.failure !== null) {
    if (output.json) output.result(data(null), '');
    throw failedJob(conclusion.failure, terms, prepared.measured, named, job.explanation);
  }
  if (result === null) {
    if (output.json) output.result(data(null), '');
    throw unrenderableJob(job.fold, terms, job.foldReason, job.explanation);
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
  return exitCodes.done;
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

function document(
  job: FinishedJob,
  networkMs: number,
  receiptFile: string | null,
  outFile: string | null,
  result: Uint8Array | null,
) {
  const { record, audit, prepared, conclusion, executedItems, timings } = job;
  const { assurance } = audit;
  const plan = record.plan!;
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
    work: {
      items: record.items,
      subtasks: record.subtasks,
      lanes: plan.lanes,
      executions: executedItems,
      seats: (audit.lanes ?? []).flatMap(({ lane, seats }) =>
        seats.map((seat) => ({ lane, ...seat })),
      ),
    },
    fuel: {
      limits: limitsOf(terms),
      measured: measuredDocument(prepared.measured),
      ...(billOf(audit, job.genesis) ?? {
        mapFuel: null,
        paid: null,
        entryFee: null,
        total: null,
        isExact: null,
      }),
      fee: terms.fee,
      escrow: escrowOf(terms, job.genesis, plan.seats),
    },
    failure: conclusion.failure,
    receipt: { file: receiptFile, bytes: job.receipt.length },
    heights: {
      included: record.includedHeight,
      drawn: record.includedHeight + 1,
      settled: record.ended,
    },
    timings: { networkMs, ...timings },
  };
}
