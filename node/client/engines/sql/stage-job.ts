/** Runs one job of a stage on a network, and fetches the value of each of its items from the seats. */
import { assert } from '../../../../protocol/assert.ts';
import { type Hex, hex } from '../../../../protocol/bytes.ts';
import type { Cid } from '../../../../protocol/merkle/cid.ts';
import { fuelCallMax, fuelFoldMax } from '../../../../protocol/params.ts';
import { failureSentence, type JobFailure } from '../../../../protocol/receipt/job/audit.ts';
import { type Limit, mapLimit } from '../../../base/async.ts';
import type { TableRemarks } from '../../../engines/sql/choose-run.ts';
import { hasPieces } from '../../../engines/sql/stages/exchange.ts';
import type { StageHost, StageJob } from '../../../engines/sql/stages/run.ts';
import type { settleReceipt } from '../../../program/audit-result.ts';
import { fuelMaxima } from '../../../program/fuel.ts';
import { JobError } from '../../../program/job-error.ts';
import type { Measured, MeasuredItem } from '../../../program/measure.ts';
import { failureCode } from '../../jobs/explain-failure.ts';
import { valueFetcher } from '../../jobs/fetch-outputs.ts';
import type { JobPlan, JobSession } from '../../jobs/plan.ts';
import { signUploaded } from '../../jobs/prepare.ts';
import { type EndedJob, finishJob, sendJob } from '../../jobs/submit.ts';
import { chooseLimits } from '../../preflight/fuel-limits.ts';
import { mapItem, QueryFailure, type QuerySandbox } from './sandbox.ts';
import { type PaddedInput, stageInput } from './stage-input.ts';
import type { UploadedTable } from './upload-tables.ts';

/** What all jobs of a query share. */
export type StageContext = {
  readonly plan: JobPlan;
  readonly session: JobSession;
  readonly sandbox: QuerySandbox;
  readonly programCid: Cid;
  readonly tables: readonly UploadedTable[];
  /** The number of items up to which fillers are appended. */
  readonly paddedCount: number;
  readonly settle: typeof settleReceipt;
  readonly fetching: Limit;
  /** The items that the planner has run on this computer, by their parameters. */
  readonly sampled: Map<Hex, readonly MeasuredItem[]>;
  /** The jobs that were replaced by another attempt. */
  readonly retried: Set<EndedJob>;
  /** Returns the remarks that no job has reported yet. */
  readonly takeRemarks: () => Pick<TableRemarks, 'notes'> & { readonly reading: string | null };
  /** How long a job that is submitted now may have to wait for a sandbox. */
  readonly backlogMs: () => number;
  /** Receives each job that has ended, whether or not the receipt will contain it. */
  readonly onEnded: (job: EndedJob) => void;
};

type KeepValue = Parameters<StageHost<EndedJob>['runJob']>[1];

/** Each attempt is paid for, so a stage that keeps running out of fuel must not drain the account. */
const attemptCountMax = 3;
/** A node serves eight values at once, of up to 16 MiB each. */
export const fetchedAtOnce = 4;
/** The minimum limit of an item. A filter may pass no row of the measured item, and all rows of another. */
const fuelPerByteMin = 1_024n;

/** @throws SqlError SQL_FAILED; JobError; errors of the node */
export async function runStageJob(
  job: StageJob,
  keep: KeepValue,
  context: StageContext,
): Promise<EndedJob> {
  const { plan, session, tables } = context;
  const input = await stageInput(job, tables, job.isLast ? 1 : context.paddedCount, session);
  const samples = await firstSamples(job, input, context);
  let fuel = plan.fuel ?? {};
  for (let attempt = 1; ; attempt++) {
    const isLastAttempt = attempt === attemptCountMax;
    const ended = await submit(job, input, samples, { ...context, plan: { ...plan, fuel } });
    const { failure } = ended.audited!.audit;
    if (failure === null) {
      const lost = await fetchValues(job, ended, keep, context);
      if (lost === 0) return ended;
      // Nobody can prove a loss, so a node that withheld values could make the client pay again.
      throw valuesLost(job, lost);
    }
    const sample = await reproduce(job, failure, context);
    const isFold = failure.subtask === null;
    if (isLastAttempt || (isFold ? fuel.fold !== undefined : failure.class !== 'out-of-fuel'))
      throw new JobError({
        code: failureCode(failure),
        message: failureSentence(failure),
        hint: isFold
          ? 'If you set a fuel limit for combines or folds, raise it or leave it out.'
          : 'The item does not fail on this computer, so run the query again.',
      });
    if (sample !== null) samples.push(sample);
    if (isFold) fuel = { ...fuel, fold: fuelFoldMax };
    // The network reports only the first item that failed, and a later one may cost even more.
    if (attempt === attemptCountMax - 1) fuel = { item: fuelCallMax, ...fuel };
    context.retried.add(ended);
    session.emit({
      kind: 'warning',
      text: `the stage "${job.label}" runs again: it needs more fuel than its sample did`,
    });
  }
}

/** Measures the largest item, unless the planner has run a similar one. @throws if the item fails */
async function firstSamples(
  job: StageJob,
  { sizes }: PaddedInput,
  context: StageContext,
): Promise<MeasuredItem[]> {
  const { plan, sampled } = context;
  const largest = sizes.reduce((most, size, at) => (size > sizes[most]! ? at : most), 0);
  const similar =
    sampled.get(hex(job.parameters))?.filter(({ bytes }) => 2 * bytes! >= sizes[largest]!) ?? [];
  if (similar.length > 0 && plan.fuel?.item === undefined) return similar;
  const sample = await measure(job, largest, context);
  if (sample.class === null || plan.unchecked) return [sample];
  throw itemFailure(sample, 'ITEM_FAILED');
}

async function measure(
  job: StageJob,
  index: number,
  { plan, sandbox }: StageContext,
): Promise<MeasuredItem> {
  const { measured } = await mapItem(
    sandbox,
    job.parameters,
    await job.item(index),
    plan.fuel?.item,
  );
  return { ...measured, index };
}

/** Runs the failed item here, because validators do not say why it failed. @throws if it fails here too */
async function reproduce(
  job: StageJob,
  failure: JobFailure,
  context: StageContext,
): Promise<MeasuredItem | null> {
  if (failure.subtask === null || failure.subtask >= job.items) return null;
  const sample = await measure(job, failure.subtask, context);
  if (sample.class === null) return sample;
  throw itemFailure(sample, 'JOB_ITEM_FAILED');
}

/** @param code - For an item that exceeded the submitter's own limit, which is not a fault of the query. */
function itemFailure(item: MeasuredItem, code: string): QueryFailure {
  const isOwnLimit = item.class === 'out-of-fuel' && item.fuel < fuelCallMax;
  return new QueryFailure(item, isOwnLimit ? code : 'SQL_FAILED');
}

function valuesLost({ label, items }: StageJob, lost: number): JobError {
  return new JobError({
    code: 'OUTPUTS_MISSING',
    message: `the stage "${label}" ran, but the node did not provide the output of ${lost} of its ${items} items`,
    hint: 'Check that the node is connected to the validators and that they have disk space, then run the query again.',
  });
}

/** Returns a job whose receipt proves its values or its failure. @throws JobError for any other end */
async function submit(
  { parameters }: StageJob,
  { list, places, count, sizes }: PaddedInput,
  samples: readonly MeasuredItem[],
  { plan, session, programCid, ...context }: StageContext,
): Promise<EndedJob> {
  const bytes = sizes.reduce((sum, size) => sum + size, 0);
  // Combining only adds sums, so it is not measured, and nothing is rendered.
  const measured: Measured = {
    limits: fuelMaxima,
    items: samples,
    combine: null,
    combineMs: 0,
    render: { fuel: 0n, class: null, said: null },
    unrun: null,
  };
  const { item } = chooseLimits({}, measured);
  const floor = fuelPerByteMin * BigInt(samples[0]!.bytes!);
  const options = {
    ...plan,
    subtasks: count,
    freeFuel: { ...plan.freeFuel, item: item > floor ? item : floor },
  };
  const uploaded = {
    programCid,
    parameters,
    measured,
    places,
    backlogMs: context.backlogMs(),
    items: { count, bytes },
    list: { list, bytes, ...context.takeRemarks() },
  };
  const signed = await signUploaded(options, uploaded, session, session.signal);
  session.emit({ kind: 'prepared', prepared: signed });
  const prepared = await sendJob(signed, session);
  const ended = await finishJob({ prepared, prepareMs: 0 }, session, context.settle);
  context.onEnded(ended);
  const { audited, record } = ended;
  if (audited === null)
    throw new JobError({
      code: record.reason,
      message: `job ${hex(ended.prepared.id)} is ${record.state}`,
    });
  // The reader's policy applies to the whole receipt, which is saved even if it does not meet it.
  const fault = audited.audit.findings.find(
    ({ check, status }) => status !== 'ok' && check !== 'policy',
  );
  if (fault === undefined) return ended;
  throw new JobError({
    code: fault.code ?? 'RECEIPT_UNVERIFIED',
    message: `the receipt of the job does not verify: ${fault.because}`,
  });
}

/**
 * Passes on each value, and returns how many no seat provides.
 * @throws JobError if the job's receipt contains rows
 */
async function fetchValues(
  job: StageJob,
  { prepared, audited }: EndedJob,
  keep: KeepValue,
  { session: { node, signal, emit }, fetching }: StageContext,
): Promise<number> {
  const { work, receipt } = audited!.audit;
  if (job.isLast) {
    await keep(0, work!.values[0]!);
    return 0;
  }
  if (work!.values.some(hasPieces))
    throw new JobError({
      code: 'SQL_FAILED',
      message:
        'the validators changed while the query ran, so its receipt would contain intermediate rows',
      hint: 'Run the query again.',
    });
  const retryPolicy = { signal, away: () => emit({ kind: 'node-away' }) };
  const fetchValue = valueFetcher({ job: hex(prepared.id), node, retryPolicy });
  const leaves = receipt!.lanes
    .flatMap((lane) => lane.leaves)
    .sort((a, b) => a.subtask - b.subtask);
  let lost = 0;
  await mapLimit(
    leaves.slice(0, job.items),
    fetchedAtOnce,
    async ({ subtask, result }) => {
      assert(result.ok, 'a job without a failure has a value for each subtask');
      const value = await fetching(signal, () => fetchValue(hex(result.valueHash)));
      if (value === null) return void lost++;
      await keep(subtask, value);
    },
    { signal },
  );
  return lost;
}
