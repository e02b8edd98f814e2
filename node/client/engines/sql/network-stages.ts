/** Runs the stages of a query as jobs of a network, and joins their receipts into one. */
import { hex } from '../../../../protocol/bytes.ts';
import { concludeAudit, nothingRun } from '../../../../protocol/receipt/job/audit.ts';
import { segmentLossDigits } from '../../../../protocol/receipt/job/bundle.ts';
import { encodeStaged, stageAuditor } from '../../../../protocol/receipt/job/staged.ts';
import { limit } from '../../../base/async.ts';
import { SqlError } from '../../../base/sql-error.ts';
import type { StagedPlan } from '../../../engines/sql/choose-run.ts';
import { stageProgram } from '../../../engines/sql/stages/engine-program.ts';
import type { StageHost } from '../../../engines/sql/stages/run.ts';
import type { PredictedFailure } from '../../../program/failure.ts';
import { JobError } from '../../../program/job-error.ts';
import { auditStaged } from '../../../verifier/sql/staged-audit.ts';
import type { Emit } from '../../jobs/events.ts';
import type { JobPlan, JobSession } from '../../jobs/plan.ts';
import { StageError } from '../../jobs/stage-error.ts';
import { type EndedJob, trustFor } from '../../jobs/submit.ts';
import { hostStages } from './host-stages.ts';
import { mapItem, QueryFailure, valueOrFailure } from './sandbox.ts';
import { paddedItemCount } from './stage-input.ts';
import { fetchedAtOnce, runStageJob, type StageContext } from './stage-job.ts';
import type { UploadedTable } from './upload-tables.ts';

export type NetworkQuery = {
  readonly staged: StagedPlan;
  readonly tables: readonly UploadedTable[];
  /** The time that reading the tables took. */
  readonly prepareMs: number;
  readonly shrink?: number | undefined;
  /** Whether the user accepts a receipt that reveals more than the result. */
  readonly mayDisclose: boolean;
};

/** Bounds the memory of uploads, and the tokens that are held in escrow together. */
const jobsAtOnce = 8;
/**
 * The time that a job allows for each other running stage, and for compiling the engine. Without it, the
 * seats of a small stage would count as silent while they are only busy, and more seats would be paid.
 */
const turnMs = 1_000;

/**
 * Returns the last job with the receipt of all stages, or a job that ended without a receipt.
 * @throws JobError; errors of the node
 */
export async function runOnNetwork(
  query: NetworkQuery,
  plan: JobPlan,
  session: JobSession,
): Promise<EndedJob> {
  const { staged, tables, prepareMs, shrink } = query;
  const startedAt = Date.now();
  const shared = await sharedContext(query, plan, session);
  const scratch = await session.host.openScratch();
  const running = limit(jobsAtOnce);
  const ended: EndedJob[] = [];
  const submitted: Uint8Array[] = [];
  let count = 0;
  const backlogMs = (): number =>
    turnMs * (Math.max(count - ended.length - 1, 0) + (ended.length === 0 ? 1 : 0));
  const hostFor = (signal: AbortSignal): StageHost<EndedJob> => {
    const sandbox = { ...shared.sandbox, signal };
    return {
      store: scratch.store,
      tryItem: async (parameters, item, onFuel) => {
        const mapped = await mapItem(sandbox, parameters, item);
        const key = hex(parameters);
        // An item that only probes the fuel has too few rows to stand for the job's items.
        if (onFuel !== undefined) onFuel(mapped.measured.fuel);
        else shared.sampled.set(key, [...(shared.sampled.get(key) ?? []), mapped.measured]);
        return valueOrFailure(mapped);
      },
      runJob: (job, keep) => {
        const emit = stageEvents(++count, job.label, session.emit, submitted);
        const onEnded = (one: EndedJob): void => void ended.push(one);
        const context = {
          ...shared,
          sandbox,
          onEnded,
          backlogMs,
          session: { ...session, signal, emit },
        };
        return running(signal, () => runStageJob(job, keep, context));
      },
    };
  };
  try {
    const { signal } = session;
    const { claim, stages } = await hostStages(staged, tables, hostFor, {
      signal,
      shrink,
      warn: (text) => session.emit({ kind: 'warning', text }),
    });
    const settledAt = Date.now();
    const each = stages.map(({ jobs }) => jobs.map(({ audited }) => audited!));
    const receipt = encodeStaged({
      claim,
      stages: each.map((jobs) => jobs.map((job) => job.receipt)),
    });
    const { audit, conclusion } = auditStaged(receipt, trustFor(plan, session.trust), {
      audited: each.map((jobs) => jobs.map((job) => job.audit)),
    });
    const proved = new Set(
      stages.flatMap(({ jobs }) => jobs.map(({ prepared }) => hex(prepared.id))),
    );
    noteReplaced(
      submitted.map(hex).filter((id) => !proved.has(id)),
      session.emit,
    );
    const last = stages.at(-1)!.jobs[0]!;
    return {
      ...last,
      audited: { ...last.audited!, audit, conclusion, receipt },
      timings: { prepareMs, settleMs: settledAt - startedAt, receiptMs: Date.now() - settledAt },
      staged: { stages, paid: ended },
    };
  } catch (error) {
    const unsettled = ended.find(({ audited }) => audited === null);
    if (unsettled !== undefined) return unsettled;
    if (!(error instanceof JobError || error instanceof SqlError)) throw error;
    const failed = ended.findLast(
      (job) => job.audited!.audit.failure !== null && !shared.retried.has(job),
    );
    if (failed !== undefined)
      session.emit({ kind: 'warning', text: failedDisclosure(failed, query.mayDisclose) });
    const receipt = query.mayDisclose ? failed?.audited?.receipt : undefined;
    throw withPayment(error, { failed, receipt }, ended, submitted);
  } finally {
    await Promise.all([scratch.close(), session.files.remove(shared.sandbox.programPath)]);
  }
}

/** The receipt does not name a replaced attempt, so `job forget` would miss its intermediate rows. */
function noteReplaced(jobs: readonly string[], emit: Emit): void {
  if (jobs.length === 0) return;
  const ids = jobs.map((id) => id.slice(0, 12)).join(' ');
  emit({
    kind: 'note',
    text: `the receipt omits replaced attempts; to delete their data: anwansi job forget ${ids}`,
  });
}

/** Uploads the engine, once for all jobs. */
async function sharedContext(
  { staged, tables }: NetworkQuery,
  given: JobPlan,
  { gateway, executor, files, signal, suite }: JobSession,
): Promise<Omit<StageContext, 'session' | 'onEnded' | 'backlogMs'>> {
  // It differs from the admitted engine only by its initial memory and a custom section.
  const program = { ...given.program, bytes: stageProgram(given.program.bytes) };
  const lossExponent = given.lossExponent + (given.tier === 'none' ? 0 : segmentLossDigits);
  const plan = { ...given, program, lossExponent };
  const auditJob = stageAuditor(program.bytes);
  const notes = [...staged.notes];
  const readings = [staged.reading];
  return {
    plan,
    tables,
    programCid: await gateway.putBlob(program.bytes, signal),
    sandbox: { executor, files, signal, programPath: await files.write(program.bytes) },
    paddedCount: paddedItemCount(plan, gateway),
    fetching: limit(fetchedAtOnce),
    sampled: new Map(),
    retried: new Set(),
    takeRemarks: () => ({ notes: notes.splice(0), reading: readings.pop() ?? null }),
    settle: async (receipt, trust) => {
      const audit = auditJob(receipt, trust, { suite, nowMs: Date.now() });
      return {
        ...nothingRun,
        audit,
        foldReason: null,
        conclusion: concludeAudit(audit, nothingRun),
      };
    },
  };
}

/** Marks the steps of a job as those of a stage, and adds its id to `submitted`. */
function stageEvents(number: number, label: string, emit: Emit, submitted: Uint8Array[]): Emit {
  return (step) => {
    if (step.kind === 'submitting') submitted.push(step.prepared.id);
    const isStep = 'prepared' in step || step.kind === 'renewed' || step.kind === 'finished';
    emit(isStep ? { kind: 'stage', number, label, step } : step);
  };
}

function failedDisclosure({ prepared }: EndedJob, isKept: boolean): string {
  const text =
    'a stage failed, so its receipt reveals more than the result: it may contain intermediate rows';
  return isKept ? text : `${text}. To save it anyway: anwansi job receipt ${hex(prepared.id)}`;
}

/** Adds to an error what was paid for, and the job that failed, if there is one. */
function withPayment(
  error: JobError | SqlError,
  { failed, receipt }: { failed: EndedJob | undefined; receipt: Uint8Array | undefined },
  paid: readonly EndedJob[],
  submitted: readonly Uint8Array[],
): JobError {
  const job = failed?.prepared.id ?? submitted.at(-1);
  const stopped = {
    jobs: submitted.map(hex),
    failure:
      failed?.audited?.audit.failure ?? (error instanceof QueryFailure ? predicted(error) : null),
  };
  const detail = {
    ...error.detail,
    message: error.message,
    ...(job && { job: hex(job) }),
    ...(receipt && { receipt }),
    stopped,
  };
  const last = failed ?? paid.at(-1);
  return last === undefined
    ? new JobError(detail, { cause: error })
    : new StageError({ ...last, staged: { stages: [], paid } }, detail, { cause: error });
}

function predicted({ call }: QueryFailure): PredictedFailure {
  const { index: item = 0, said, fuel: limit } = call;
  return {
    what: 'item',
    item,
    class: call.class!,
    said,
    limit,
    place: null,
    lines: null,
    tried: 1,
    failed: 1,
  };
}
