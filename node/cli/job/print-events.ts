/** Prints the events of the job pipeline, and adds the command line's advice to its errors. */

import { hex } from '../../../protocol/bytes.ts';
import { faultyMax } from '../../../protocol/params.ts';
import { codeEntry } from '../../base/codes.ts';
import { withoutRepeats } from '../../base/text.ts';
import type { JobWork } from '../../client/jobs/engine.ts';
import type { Emit, PipelineEvent } from '../../client/jobs/events.ts';
import { explainRefusal } from '../../client/jobs/explain-failure.ts';
import type { Renewal } from '../../client/jobs/follow.ts';
import type { PreparedJob } from '../../client/jobs/prepare.ts';
import { cutRemedy } from '../../client/jobs/submit.ts';
import { ClientError } from '../../program/error.ts';
import { limitsOf } from '../../program/fuel.ts';
import { JobError } from '../../program/job-error.ts';
import { toCliError } from '../connection/connect.ts';
import { catalogued } from '../connection/transaction.ts';
import type { Context } from '../frame/command.ts';
import { CliError, exitCodes } from '../frame/error.ts';
import type { Output } from '../frame/output.ts';
import { executionWork, readingPrinter, shortWorkMs } from '../frame/print-work.ts';
import type { JobConnection } from './embedded-network.ts';
import { foreseenDocument, measureWarnings, type NamedJob, refusedJob } from './print-forecast.ts';
import { limitsText } from './print-fuel.ts';
import { acceptedShare, type JobTerms, jobProgress, leaving, progressView } from './print-job.ts';
import {
  passedLine,
  refutedHint,
  shrinkingLine,
  unlookedLine,
  untestedLines,
} from './print-laws.ts';
import { stagePrinter, stoppedStages } from './print-stages.ts';

export type JobPrinter = {
  readonly emit: Emit;
  /** Call it before the pipeline runs. Events about a job on the network need the connection. */
  readonly connect: (connection: JobConnection) => void;
  /** Awaits the pipeline. @throws its error, with advice for the command line */
  readonly during: <T>(work: JobWork, running: Promise<T>) => Promise<T>;
};

/** @param named - The job as it was given on the command line, for commands that hints suggest. */
export function jobPrinter(named: NamedJob, context: Context): JobPrinter {
  const { output } = context;
  const reading = readingPrinter(output);
  let steps: StepPrinter | null = null;
  /** Remarks about the laws, which matter only if the job is submitted. */
  let doubts: readonly string[] = [];
  const emit: Emit = (event) => {
    switch (event.kind) {
      case 'note':
        return event.isRoutine ? output.detail(event.text) : output.note(event.text);
      case 'warning':
      case 'detail':
        return output[event.kind === 'warning' ? 'warn' : event.kind](event.text);
      case 'reading':
      case 'read':
        return reading(event);
      case 'law-broken':
        return output.note(shrinkingLine);
      case 'laws-skipped':
        doubts = [unlookedLine];
        return;
      case 'laws-checked':
        if (event.status.report.verdict === 'untested') doubts = untestedLines(event.status, named);
        else output.detail(passedLine(event.status, event.elapsedMs));
        return;
      default:
        steps?.print(event);
        if (event.kind !== 'submitting') return;
        doubts.forEach(output.note);
        doubts = [];
    }
  };
  const refusal = async (error: unknown, work: JobWork): Promise<unknown> => {
    if (error instanceof JobError && error.detail.law !== undefined) {
      const { code, message } = error;
      const hint = refutedHint(code, named);
      return new CliError({ code, message, hint, exitCode: exitCodes.refuted }, { cause: error });
    }
    if (error instanceof JobError && error.detail.stopped !== undefined)
      return stoppedStages(error, output);
    if (!(error instanceof ClientError)) return toCliError(error);
    if (error.detail.code === 'JOB_REFUSED') return refused(error.detail.refusal);
    if (output.json && 'failure' in error.detail) {
      const failure = foreseenDocument(error.detail.failure);
      output.result({ job: null, state: 'refused', result: null, failure }, '');
    }
    const explanation = work.explain && explainRefusal(work, error);
    return refusedJob(error, named, work.program, explanation);
  };
  return {
    emit,
    connect: (connection) => {
      steps = stepPrinter(connection, context);
    },
    during: (work, running) => steps!.during(running, (error) => refusal(error, work)),
  };
}

type StepPrinter = {
  readonly print: (event: PipelineEvent) => void;
  /** @param refusal - Converts an error that occurred while no job was being followed. */
  readonly during: <T>(running: Promise<T>, refusal: (error: unknown) => unknown) => Promise<T>;
};

function stepPrinter(connection: JobConnection, context: Context): StepPrinter {
  const { output } = context;
  const leave = leaving(connection.url, context);
  const stages = stagePrinter(connection, context);
  const warnOnce = withoutRepeats(output.warn);
  /** The job that is being followed. `drawnMs` is the time at which it was first seen running. */
  let followed: { id: Uint8Array; drawnMs: number | null } | null = null;
  let progress: ReturnType<Output['progress']> | null = null;
  const endProgress = (): void => {
    progress?.end();
    progress = null;
  };
  const print: StepPrinter['print'] = (event) => {
    switch (event.kind) {
      case 'stage':
        if (event.step.kind === 'prepared')
          printPrepared(event.step.prepared, connection, { ...output, warn: warnOnce });
        if (event.step.kind === 'renewed') output.warn(renewalText(event.step.renewal));
        return stages.print(event);
      case 'prepared':
        return printPrepared(event.prepared, connection, output);
      case 'submitting':
        printDoubts(event.prepared, output);
        return leave.following(hex(event.prepared.id));
      case 'submitted':
        followed = { id: event.prepared.id, drawnMs: null };
        return;
      case 'renewed':
        if (followed === null) return;
        output.warn(renewalText(event.renewal));
        followed = { id: event.renewal.prepared.id, drawnMs: null };
        return leave.following(hex(followed.id));
      case 'seen': {
        const { prepared, sighting } = event;
        const { job, elapsedMs } = sighting;
        const share = connection.executed?.(prepared.id).share ?? null;
        const view = progressView(sighting, jobTerms(prepared), share);
        progress ??= jobProgress(output);
        if (job?.state !== 'running') {
          if (output.verbose || elapsedMs >= shortWorkMs) progress.show(view);
          return;
        }
        const drawnMs = (followed!.drawnMs ??= elapsedMs);
        const { items, inputBytes } = prepared;
        const done = { share: share ?? acceptedShare(job), isSteady: share !== null };
        const work = executionWork({ items, inputBytes, ...done, elapsedMs: elapsedMs - drawnMs });
        return progress.show({ ...view, work });
      }
      case 'followed':
        return endProgress();
      case 'finished':
        followed = null;
        return leave.over();
    }
  };
  const during: StepPrinter['during'] = (running, refusal) => {
    const advised = running.finally(stages.end).catch(async (error: unknown) => {
      endProgress();
      if (followed !== null) throw lostSightOf(error, followed.id, connection, context);
      const stage = stages.running();
      throw await refusal(stage === null ? error : lostSightOf(error, stage, connection, context));
    });
    return leave.during(advised);
  };
  return { print, during };
}

function printPrepared(
  { id, items, signed: { job }, notes, reading }: PreparedJob,
  { gateway }: JobConnection,
  output: Output,
): void {
  output.detail(`job ${hex(id)}: ${items} items`);
  output.detail(limitsText(job, gateway.genesis, gateway.seats));
  if (job.tier === 'none')
    output.warn(
      'nothing is checked (--loss none): each part of the job runs on only one validator',
    );
  reading?.split('\n').forEach(output.detail);
  for (const note of notes) output.warn(note);
}

function printDoubts({ cutFault, measured, signed }: PreparedJob, output: Output): void {
  if (cutFault != null)
    output.warn(
      `${cutFault}. This input fits in one item, but a larger input would be split. ${cutRemedy}`,
    );
  for (const line of measureWarnings(measured, limitsOf(signed.job))) output.warn(line);
}

function renewalText({ reason, before, prepared }: Renewal): string {
  const job = `job ${hex(before.id)}`;
  const lost =
    reason === 'NOT_INCLUDED'
      ? `${job} expired before a block included it`
      : `validators could not download the data of ${job} in time`;
  return `${lost}, so it was submitted again as ${hex(prepared.id)}`;
}

/** The error for a stalled embedded network. It stops with the command, so the job cannot resume. */
function stalledHere(error: ClientError, seats: number): CliError {
  const most = faultyMax(seats);
  const hint =
    'The embedded network has stopped, so the job cannot resume. ' +
    `Run it again with at most ${most} of the ${seats} validators faulty: --faulty ${most}.`;
  return catalogued(error.code, error.message, hint, { cause: error });
}

function refused(refusal: string): CliError {
  const entry = codeEntry(refusal);
  return new CliError({
    code: 'JOB_REFUSED',
    message: `the network refused the job: ${entry?.meaning ?? ''} (${refusal})`,
    hint: `${entry?.remedy ?? ''}\nMore: anwansi explain ${refusal}`,
    exitCode: exitCodes.usage,
  });
}

/** Reports the state of a job that can no longer be followed; returns the error to throw. */
function lostSightOf(
  error: unknown,
  id: Uint8Array,
  { url, gateway }: JobConnection,
  { output }: Context,
): unknown {
  if (!(error instanceof ClientError)) return error;
  const { code } = error;
  if (code === 'NETWORK_NO_QUORUM') {
    printState(output, id, 'stalled');
    return url === null ? stalledHere(error, gateway.genesis.seats.length) : error;
  }
  if (code === 'JOB_FATE_UNKNOWN') printState(output, id, 'unknown');
  if (code !== 'NOT_INCLUDED') return error;
  printState(output, id, 'expired');
  return catalogued(code, `job ${hex(id)} expired: ${error.message}`, undefined, { cause: error });
}

/** Includes the job's id and state in the JSON document, so scripts get them even without a result. */
export function printState(output: Context['output'], id: Uint8Array, state: string): void {
  if (output.json) output.result({ job: hex(id), state, result: null }, '');
}

function jobTerms({ signed }: PreparedJob): JobTerms {
  const { subtasks, lossExponent, tier } = signed.job;
  return { subtasks, loss: tier === 'none' ? 'none' : `1e-${lossExponent}` };
}
