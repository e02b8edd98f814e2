/** Finds out why a job failed, since validators report only that it did, and lets its engine explain. */
import type { JobFailure } from '../../../protocol/receipt/job/audit.ts';
import { measureFuel } from '../../program/count-items.ts';
import { ClientError } from '../../program/error.ts';
import { checkParameters, type ReadItem } from '../../program/input.ts';
import type { Explanation, JobFault, JobWork } from './engine.ts';
import type { DataSetItems } from './host.ts';
import type { JobSession } from './plan.ts';
import type { EndedJob } from './submit.ts';

/** The error code for a job that failed because of its program. */
export function failureCode({ class: failure }: JobFailure): string {
  return failure === 'combine-failed' ? 'COMBINE_FAILED' : 'JOB_ITEM_FAILED';
}

/** The program's own message in a report of the sandbox, such as `anw_map trapped: overflow`. */
export function trapOf(said: string | null): string | null {
  return /trapped: (.*)$/s.exec(said ?? '')?.[1] ?? null;
}

/** Explains an error that refused a job because a sampled call failed; empty for other errors. */
export function explainRefusal({ explain }: JobWork, error: unknown): Explanation {
  if (explain === undefined || !(error instanceof ClientError) || !('failure' in error.detail))
    return {};
  const predicted = error.detail.failure;
  return explain({ code: error.code, isPaid: false, said: predicted.said, item: null, predicted });
}

/** Reads one item of a job, without reading those before it. */
type ItemReader = DataSetItems['readItem'];

/** Explains a verified job that has no result; empty for other jobs. */
export async function explainFailure(
  work: JobWork,
  { audited, prepared }: EndedJob,
  reader: ItemReader | undefined,
  session: JobSession,
): Promise<Explanation> {
  if (work.explain === undefined || audited === null) return {};
  const { verdict, failure, result } = audited.conclusion;
  if (verdict !== 'verified' || result !== null) return {};
  const code = failure === null ? 'RESULT_UNRENDERABLE' : failureCode(failure);
  const index = code === 'JOB_ITEM_FAILED' && failure?.subtask != null ? failure.item : null;
  // The job is paid for, so a failure here, even an interruption, must not keep its receipt from the caller.
  const again =
    index === null
      ? null
      : await (reader?.(index) ?? readItem(index, work, session.signal))
          .then((item) => item && runItem(item, prepared.signed.job.parameters, work, session))
          .catch(() => null);
  return work.explain({ code, isPaid: true, said: audited.foldReason, item: null, ...again });
}

/** Runs an item on this computer. */
async function runItem(
  item: ReadItem,
  parameters: Uint8Array,
  work: JobWork,
  { executor, files, signal }: JobSession,
): Promise<Pick<JobFault, 'item' | 'said'>> {
  const programPath = await files.write(work.program.bytes);
  const path = await files.write(item.bytes);
  try {
    const fuel = { item: measureFuel, combine: measureFuel };
    const outcome = await executor.runSubtask(
      { programPath, parameters, items: [{ kind: 'file', path }], plan: [0], fuel },
      signal,
    );
    return { item, said: outcome.kind === 'local' ? null : (outcome.said ?? null) };
  } finally {
    await Promise.all([programPath, path].map((file) => files.remove(file)));
  }
}

async function readItem(
  index: number,
  { program, parameters: given, input }: JobWork,
  signal: AbortSignal,
): Promise<ReadItem | null> {
  const job = { program: program.bytes, parameters: checkParameters(given), signal };
  // A stream cannot be read a second time.
  if (input === null || input.files.some(({ bytes }) => bytes === null)) return null;
  let count = 0;
  let item: ReadItem | null = null;
  await input.read(job, async (one) => {
    if (count++ === index) item = one;
  });
  return item;
}
