/** Reads the tables of a query into a network, and arranges one job or stages for it. */

import { itemBytesMax, lossExponentMax, rewriterVersion } from '../../../../protocol/params.ts';
import { segmentLossDigits } from '../../../../protocol/receipt/job/bundle.ts';
import { limit } from '../../../base/async.ts';
import {
  privateJob,
  type SingleRun,
  stagedPlan,
  type TableRemarks,
} from '../../../engines/sql/choose-run.ts';
import type { TableInput } from '../../../engines/sql/load-tables.ts';
import { stageProgram } from '../../../engines/sql/stages/engine-program.ts';
import { admittedProgram } from '../../../program/admitted.ts';
import type { Arrangement } from '../../jobs/arrangement.ts';
import type { Gateway } from '../../jobs/gateway.ts';
import type { JobPlan, JobSession } from '../../jobs/plan.ts';
import { linkedWork, type OpenedQuery } from './open-query.ts';
import { comparedDialects, lacksFuel } from './trial-runs.ts';
import { rowUpload, type UploadedTable, uploadTables } from './upload-tables.ts';

export type QueryPreference = {
  /** For tests: forces stages, and divides their size targets by this factor. */
  readonly shrink?: number;
};

/** @throws SqlError, JobError, InputError; errors of the node */
export async function arrangeQuery(
  opened: OpenedQuery & QueryPreference,
  inputs: readonly TableInput[],
  plan: JobPlan,
  given: JobSession,
): Promise<Arrangement> {
  const { signal, option, emit } = given;
  const obstacle = obstacleToStages(plan, option);
  const { sources, shrink } = opened;
  const fileBytes = inputs[0]!.files.reduce((sum, { bytes }) => sum + (bytes ?? 0), 0);
  const mayNeedStages = inputs.length > 1 || fileBytes > itemBytesMax;
  const mayDisclose = opened.accept?.includes('disclosure') ?? false;
  // A small table may fit into one item, which reveals nothing. Otherwise its files are read again.
  const triesOneItem =
    !mayNeedStages && inputs[0]!.files.every(({ bytes }) => bytes !== null) && !mayDisclose;
  if (obstacle !== null && !triesOneItem)
    return { kind: 'job', changes: await linkedWork(opened, obstacle, signal) };
  const startedAt = Date.now();
  const session = { ...given, gateway: limitedGateway(given.gateway) };
  const warming = mayNeedStages ? warmUp(opened.engine, session) : null;
  const tables = await uploadTables(
    inputs,
    sources.map(({ data }) => data),
    plan,
    session,
  ).finally(() => warming);
  const request = { ...opened, tables };
  const single = shrink === undefined ? await privateJob(request) : null;
  const run =
    single === null || (await lacksFuel(single, request, session))
      ? { ...stagedPlan(request), lacksFuel: single !== null }
      : single;
  if (obstacle !== null && run.kind === 'stages')
    return { kind: 'job', changes: await linkedWork(opened, obstacle, signal) };
  const warnings = await comparedDialects(request, session, session.host.openScratch);
  const warned = <Run extends TableRemarks>(one: Run): Run => ({
    ...one,
    notes: [...one.notes, ...warnings],
  });
  if (run.kind === 'job') return oneJob(warned(run), plan, session);
  if (plan.subtasks !== null)
    emit({
      kind: 'note',
      text: `${option('subtasks')} has no effect: in stages, each item is a subtask`,
    });
  const query = {
    staged: warned(run),
    tables,
    shrink,
    mayDisclose,
    prepareMs: Date.now() - startedAt,
  };
  const { runOnNetwork } = await import('./network-stages.ts');
  return { kind: 'stages', run: () => runOnNetwork(query, plan, session) };
}

/** Lets two sandboxes compile the engine while the tables are read. Any failure recurs in the first stage. */
async function warmUp(engine: Uint8Array, { executor, files, signal }: JobSession): Promise<void> {
  const admit = async (): Promise<void> => {
    const path = await files.write(stageProgram(engine));
    try {
      await executor.admit?.(path, rewriterVersion, signal);
    } finally {
      await files.remove(path);
    }
  };
  await Promise.allSettled([admit(), admit()]);
}

/** The setting that rules out stages; null if there is none. */
export function obstacleToStages(
  { detach, lossExponent }: Pick<JobPlan, 'detach' | 'lossExponent'>,
  option: JobSession['option'],
): string | null {
  if (detach) return option('detach');
  // Each job gets a hundredth of the loss, and no job can ask for less than the rules allow.
  const exponentMax = lossExponentMax - segmentLossDigits;
  return lossExponent > exponentMax ? `a ${option('loss')} below 1e-${exponentMax}` : null;
}

async function oneJob(
  run: SingleRun<UploadedTable>,
  plan: JobPlan,
  session: JobSession,
): Promise<Arrangement> {
  const { onlyItem, notes, reading } = run;
  const joined = rowUpload(session);
  if (onlyItem !== null) await joined.add({ bytes: onlyItem, line: 1, start: 0 });
  const rows = onlyItem === null ? run.input : joined.end();
  const supplied = { ...(await rows.supplied()), parameters: run.plan.parameters, notes, reading };
  const program = run.program === plan.program.bytes ? plan.program : admittedProgram(run.program);
  return {
    kind: 'job',
    changes: { program, supplied },
    readItem: async (index) => ({
      bytes: await rows.item(index),
      line: supplied.lines[index]!,
      start: supplied.starts[index]!,
    }),
  };
}

/** A node refuses further requests of these kinds, and each refusal would delay a job by a second. */
function limitedGateway(gateway: Gateway): Gateway {
  const blobs = limit(gateway.putsAtOnce);
  const lists = limit(2);
  const receipts = limit(2);
  return {
    ...gateway,
    putBlob: (bytes, signal) => blobs(signal, () => gateway.putBlob(bytes, signal)),
    putBlobs: (all, signal) => blobs(signal, () => gateway.putBlobs(all, signal)),
    putList: (entries, signal) => lists(signal, () => gateway.putList(entries, signal)),
    putPlaces: (places, signal) => lists(signal, () => gateway.putPlaces(places, signal)),
    receipt: (job, signal) => receipts(signal, () => gateway.receipt(job, signal)),
  };
}
