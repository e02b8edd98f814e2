/** Prints the progress of a job, what it waits for, and how it ended. */

import { codeEntry } from '../../base/codes.ts';
import { plainText } from '../../base/text.ts';
import type { JobView } from '../../client/http/http.ts';
import type { JobProgress } from '../../client/jobs/follow.ts';
import type { JobSnapshot } from '../../client/jobs/gateway.ts';
import { ClientError } from '../../program/error.ts';
import { formatFuel } from '../../program/fuel.ts';
import { awaitedText } from '../../validator/api/job-view.ts';
import type { Context } from '../frame/command.ts';
import { CliError, exitCodes } from '../frame/error.ts';
import type { Output, Progress, ProgressView } from '../frame/output.ts';

/** The requested size and assurance of a job. Each field is null if it is unknown. */
export type JobTerms = {
  readonly subtasks: number | null;
  /** The requested loss, as text. */
  readonly loss: string | null;
};

/**
 * The progress display of a running job.
 * @param executed - The share of all executions that are done, if they are counted.
 */
export function progressView(
  { job, elapsedMs }: JobProgress,
  { subtasks, loss }: JobTerms,
  executed: number | null = null,
): ProgressView {
  const total = subtasks ?? 0;
  return {
    state: job === null || job.state === 'pending' ? 'submitted' : job.state,
    elapsedMs,
    lanes: job?.lanes ?? [],
    subtasks: {
      done: Math.floor(total * (job === null ? 0 : (executed ?? acceptedShare(job)))),
      total,
    },
    bound:
      job === null || job.bound === null ? null : { soFar: job.bound, asked: loss ?? 'as the job' },
    awaited: awaitedText(job),
  };
}

/** Starts the progress display of a job: a single line, or the state of each lane with `-v`. */
export function jobProgress(output: Output): Progress {
  const progress = output.progress();
  if (output.verbose) return progress;
  const show = ({ state, elapsedMs, work }: ProgressView): void => {
    const isWaiting = state === 'submitted' || state === 'ordered';
    if (!isWaiting && state !== 'running') return;
    progress.show({ state: isWaiting ? 'submitted' : state, elapsedMs, work, isBrief: true });
  };
  return { ...progress, show };
}

/** The share of a job's lanes that have their result. */
export function acceptedShare(job: JobSnapshot): number {
  if (job.state === 'settled') return 1;
  const accepted = job.lanes.filter((lane) => lane.accepted).length;
  return job.lanes.length === 0 ? 0 : accepted / job.lanes.length;
}

/** The error of a job that ended without a result. */
export function badEnd(id: string, state: string, code: string): CliError {
  const entry = codeEntry(code);
  // This text may come from an untrusted node.
  const reason = plainText(code, 64);
  return new CliError({
    code: reason,
    message: `job ${id.slice(0, 8)} is ${state}. ${entry?.meaning ?? ''} ${entry?.cause ?? ''}`,
    hint: `${entry?.remedy ?? ''}\nMore: anwansi explain ${reason}`,
    exitCode: state === 'expired' ? exitCodes.jobExpired : exitCodes.jobFailed,
  });
}

/** Returns the command that resumes watching a job. */
export function attachLine(id: string, url: string): string {
  return `anwansi job watch ${id} --api ${url}`;
}

/**
 * After an interruption or a lost connection, reports that the job continues, and how to resume
 * watching it. An embedded network has no URL and stops when the command exits.
 */
export function leaving(url: string | null, { output, signal, onExit }: Context) {
  let job: string | null = null;
  onExit(() => {
    if (job === null || url === null) return;
    const attach = attachLine(job, url);
    if (output.json && (signal.aborted || !output.answered()))
      output.result({ job, state: 'detached', attach }, '');
    output.warn(
      `detached: the job keeps running if the node received it. To follow it again: ${attach}`,
    );
  });
  return {
    following: (id: string): void => {
      job = id;
    },
    /**
     * Awaits the end of the job. A CliError already describes the job's state, so it suppresses
     * the warning.
     */
    during: async <T>(work: Promise<T>): Promise<T> => {
      try {
        const outcome = await work;
        job = null;
        return outcome;
      } catch (error) {
        const hasEnded = error instanceof ClientError && error.code === 'OBJECT_UNAVAILABLE';
        if ((error instanceof CliError || hasEnded) && !signal.aborted) job = null;
        throw error;
      }
    },
    over: (): void => {
      job = null;
    },
  };
}

/** Describes how much of a job has a provisional result; null if none of it does. */
export function guessText({ provisional }: Pick<JobView, 'provisional'>): string | null {
  if (provisional === null) return null;
  const { lanes, lanesAll, items, itemsAll } = provisional.coverage;
  return `${lanes} of ${lanesAll} lanes, ${items} of ${itemsAll} items`;
}

type Provisional = NonNullable<JobView['provisional']>;

function line(label: string, value: string | number | null, lengthMax = 200): readonly string[] {
  return value === null ? [] : [`${label.padEnd(10)}${plainText(String(value), lengthMax)}`];
}

/** Formats the provisional state and labels it as such. Only the result and its receipt are final. */
function provisionalLines(job: JobView, provisional: Provisional, url: string): readonly string[] {
  const { bound, lanes } = provisional;
  const value = lanes.find(({ leading }) => leading?.claim === 'value')?.leading?.cid ?? null;
  return [
    ...line('guess', `${guessText(job)}; provisional, each block may change it`),
    ...line('bound', `${bound} so far, provisional`),
    ...lanes.flatMap((lane) =>
      line(
        `lane ${lane.lane}`,
        `${lane.accepted ? 'accepted' : lane.phase}, ${lane.votes} of ${lane.needed} agree, ` +
          `wave ${lane.wave}; ${leadingText(lane)}`,
      ),
    ),
    ...line('value', value === null ? null : getLine(value, url), 400),
  ];
}

function leadingText({ leading }: Provisional['lanes'][number]): string {
  if (leading === null) return 'no claim leads yet';
  return leading.claim === 'failed' ? 'leads: an item failed' : `leads: ${leading.cid}`;
}

/** Returns the command that downloads a lane's raw, unrendered value. */
function getLine(cid: string, url: string): string {
  return `anwansi data get ${cid} --out lane.value --api ${url}`;
}

/** Describes the fuel that all items used or, if that is unknown, the limit per item. */
function fuelText({ fuelItem, mapFuel, fuelCombine, items, subtasks }: JobView): string | null {
  if (mapFuel !== null && fuelCombine !== undefined) {
    const count = items! - subtasks!;
    const combines = `, and ${count} combines paid at ${formatFuel(BigInt(fuelCombine))} each`;
    return `${formatFuel(BigInt(mapFuel))} units in one execution of all items and folds${count > 0 ? combines : ''}`;
  }
  if (mapFuel !== null) return `${formatFuel(BigInt(mapFuel))} units in one execution of all items`;
  return fuelItem === null ? null : `at most ${formatFuel(BigInt(fuelItem))} units an item`;
}

/** The program's name or else its content id. Empty if the node does not report the program. */
export function programText({ program }: JobView): string {
  return program?.name ?? program?.cid ?? '';
}

/**
 * Formats a job as reported by a node, one field per line. None of this is verified.
 * @param url - The URL of the node.
 */
export function jobLines(job: JobView, url: string): readonly string[] {
  const { id, state, reason, awaits, submitter, items, subtasks, provisional } = job;
  return [
    ...line('job', id),
    ...line('state', state),
    ...line('because', reason === null ? null : `${reason.meaning} (${reason.code})`),
    ...line('waits for', awaits),
    ...line('name', job.name ?? null),
    ...line('program', programText(job) || null),
    ...line('params', job.parameters || null),
    ...line('submitted', job.submittedAt ?? null),
    ...line('submitter', submitter),
    ...line('items', items === null ? null : `${items} in ${subtasks ?? '?'} subtasks`),
    ...line('fuel', fuelText(job)),
    ...line('ordered', job.includedHeight === null ? null : `height ${job.includedHeight}`),
    ...line('ended', job.endedHeight === null ? null : `height ${job.endedHeight}`),
    ...(provisional === null ? [] : provisionalLines(job, provisional, url)),
    ...line('seen at', `height ${job.at}`),
  ];
}
