/** Saves the receipt of a job command, and prints how the pipeline ended. */

import { hex } from '../../../protocol/bytes.ts';
import { formatRatio } from '../../../protocol/ratio.ts';
import type { Explanation } from '../../client/jobs/engine.ts';
import type { PipelineOutcome } from '../../client/jobs/pipeline.ts';
import type { JobPlan } from '../../client/jobs/plan.ts';
import { receiptFiles } from '../../client/jobs/receipt-file.ts';
import type { VerifiedBundle } from '../../client/jobs/since.ts';
import type { StageError } from '../../client/jobs/stage-error.ts';
import type { EndedJob } from '../../client/jobs/submit.ts';
import { formatFuel } from '../../program/fuel.ts';
import { resultDocument } from '../../verifier/document.ts';
import type { Context } from '../frame/command.ts';
import { writeTarget } from '../frame/write-files.ts';
import { trustWord } from '../verify/choose-trust.ts';
import type { JobConnection } from './embedded-network.ts';
import type { JobValues } from './job-options.ts';
import { printState } from './print-events.ts';
import type { NamedJob } from './print-forecast.ts';
import { billOf, unrenderableJob } from './print-fuel.ts';
import { attachLine, badEnd } from './print-job.ts';
import { writeFiles } from './print-outputs.ts';
import {
  dissentOf,
  type FinishedJob,
  failureOf,
  type Present,
  runDocument,
  tellRun,
} from './print-run.ts';
import { stoppedStages } from './print-stages.ts';
import { costLine, receiptLine, tellCertainty, trustCaveat } from './print-summary.ts';
import { saveProgram, verifyLine } from './saved-program.ts';

/** What a command has run, and where. */
type CommandRun = {
  readonly plan: JobPlan;
  readonly connection: JobConnection;
  readonly networkMs: number;
  readonly named: NamedJob;
  readonly present?: Present | undefined;
};

/** @throws CliError if there is no result, or a file could not be written */
export async function saveAndPrint(
  outcome: PipelineOutcome | { readonly kind: 'stopped'; readonly error: StageError },
  given: CommandRun,
  givenValues: JobValues,
  context: Context,
): Promise<void> {
  const { outputs } = given.plan;
  const present: Present | undefined =
    outputs === undefined
      ? given.present
      : (result, job) => writeFiles(outputs, result, job, context);
  const run = { ...given, present };
  const values = outputs === undefined ? givenValues : { ...givenValues, out: undefined };
  switch (outcome.kind) {
    case 'detached':
      return printDetached(outcome.prepared.id, run, values, context);
    case 'bundle':
      return printBundle(outcome.bundle, run, values, context);
    case 'stopped':
      return printStopped(outcome.error, run, values, context);
    case 'ended': {
      // The receipt of a job that stopped an incremental run must not overwrite the earlier receipts.
      const receipt = values.since === undefined ? values.receipt : undefined;
      return printEnded(outcome, run, { ...values, receipt }, context);
    }
  }
}

function receiptFileOf(
  { program }: JobPlan,
  id: Uint8Array,
  { receipt }: JobValues,
  { resolvePath }: Context,
): string {
  return receipt ?? resolvePath(`${program.name}-${hex(id.subarray(0, 4))}.receipt`);
}

/** Saves the proof of the input tables and returns its path; null if the job reads no table. */
async function saveTables({ tables }: JobPlan, receiptFile: string): Promise<string | null> {
  if (tables === undefined) return null;
  await writeTarget(`${receiptFile}.table`, tables);
  return `${receiptFile}.table`;
}

async function printDetached(
  id: Uint8Array,
  { plan, connection }: CommandRun,
  values: JobValues,
  context: Context,
): Promise<void> {
  const { output } = context;
  if (plan.outputs !== undefined)
    output.note('When the job ends, download its files with: anwansi job result JOB --out FOLDER');
  const tables = await saveTables(plan, receiptFileOf(plan, id, values, context));
  if (tables !== null)
    output.note(`To check the input tables, verify the receipt with --table ${tables}`);
  const job = hex(id);
  const attach = attachLine(job, connection.url!);
  output.note(`The job continues in the background. To follow it: ${attach}`);
  output.note('A detached job is not resubmitted automatically. If it expires, run it again.');
  output.result({ job, state: 'pending', attach }, job);
}

async function printEnded(
  { job: { audited, ...ended }, explanation }: Extract<PipelineOutcome, { readonly kind: 'ended' }>,
  run: CommandRun,
  values: JobValues,
  context: Context,
): Promise<void> {
  const { plan, connection } = run;
  const { id } = ended.prepared;
  if (audited === null) {
    printState(context.output, id, ended.record.state);
    throw badEnd(hex(id), ended.record.state, ended.record.reason);
  }
  const { url } = connection;
  const receiptFile = receiptFileOf(plan, id, values, context);
  let tables: string | null = null;
  const files = await receiptFiles(audited.receipt, audited.audit.receipt?.program);
  const saving = writeTarget(receiptFile, files.receipt).then(async () => {
    await saveProgram(receiptFile, files);
    tables = await saveTables(plan, receiptFile);
  });
  const again =
    ended.staged !== undefined
      ? 'No node has the receipt of all stages: run the query again for a receipt.'
      : url === null
        ? 'The embedded network has stopped. Run the job again to get a receipt.'
        : `Download the receipt from the node: anwansi job receipt ${hex(id)} --out FILE --api ${url}`;
  const unkept = await failureOf(saving, again);
  const verify = verifyLine(receiptFile, trustWord(connection.trust, values.trust), files);
  const verifying = tables === null ? verify : `${verify} --table ${tables} --api ${url}`;
  const saved = { ...audited, receipt: files.receipt };
  const job = finishedJob({ ...ended, audited: saved }, connection, plan.explain && explanation);
  const outFile = values.out ?? null;
  const caveat = trustCaveat(connection.trust, values.trust);
  const readsTables = tables !== null;
  const report = { ...run, verifying, readsTables, receiptFile, caveat, unkept, outFile };
  return tellRun(job, report, context);
}

function finishedJob(
  { audited, ...ended }: EndedJob,
  { node, url, gateway, executed }: JobConnection,
  explanation?: Explanation,
): FinishedJob {
  return {
    ...ended,
    ...audited!,
    node,
    url,
    genesis: gateway.genesis,
    executedItems:
      executed &&
      (ended.staged?.paid ?? [ended]).reduce(
        (sum, { prepared }) => sum + executed(prepared.id).items,
        0,
      ),
    explanation,
  };
}

/** Reports stages that stopped, and saves the receipt of the job that failed, if one did. */
async function printStopped(
  error: StageError,
  { plan, connection, networkMs }: CommandRun,
  values: JobValues,
  context: Context,
): Promise<never> {
  const { output } = context;
  const { receipt } = error.detail;
  const job = finishedJob(error.ended, connection);
  let file: string | null = null;
  if (receipt !== undefined) {
    const path = receiptFileOf(plan, job.prepared.id, values, context);
    const unsaved = await failureOf(writeTarget(path, receipt), '');
    if (unsaved === null) {
      file = path;
      const verify = verifyLine(path, trustWord(connection.trust, values.trust), { receipt });
      output.note(`Saved the receipt of the stage that failed. To check it offline: ${verify}`);
    } else output.warn(unsaved.message);
  }
  throw stoppedStages(error, output, {
    ...runDocument(job, networkMs, file, null, null),
    dissent: await dissentOf(job, context),
    receipt: { file, bytes: receipt?.length ?? 0 },
  });
}

async function printBundle(
  { audit, result, jobs, counts, ...bundle }: VerifiedBundle,
  { plan, connection, present }: CommandRun,
  values: JobValues,
  { output }: Context,
): Promise<void> {
  if (result === null)
    throw unrenderableJob(bundle.fold, null, bundle.foldReason, bundle.explanation);
  const file = plan.since!.next;
  await saveProgram(file, bundle.files);
  tellCertainty(audit, output, trustCaveat(connection.trust, values.trust));
  const spent = { mapFuel: 0n, total: 0n };
  for (const { audited } of jobs) {
    const bill = billOf(audited!.audit, connection.gateway.genesis)!;
    spent.mapFuel += bill.mapFuel;
    spent.total += bill.total;
  }
  output.detail(`fuel: one execution of the new items used ${formatFuel(spent.mapFuel)} units`);
  output.note(`Ran ${counts.itemsRun} of ${counts.items} items. ${costLine(spent)}`);
  const verify = verifyLine(file, trustWord(connection.trust, values.trust), bundle.files);
  output.note(receiptLine(verify));
  const { shown, fields } = (await present?.(result, null)) ?? { shown: result };
  const out = values.out ?? null;
  if (out !== null) await writeTarget(out, shown);
  const { loss, bound, condition } = audit.assurance!;
  const document = {
    jobs: jobs.map(({ prepared }) => hex(prepared.id)),
    state: 'settled',
    result: resultDocument(shown, out),
    loss: { target: formatRatio(loss), bound: bound && formatRatio(bound), condition },
    work: counts,
    fuel: spent,
    receipt: { file, bytes: bundle.files.receipt.length },
  };
  output.result({ ...document, ...fields }, out === null ? shown : `result ${out}`);
}
