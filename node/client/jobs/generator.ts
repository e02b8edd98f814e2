/** Runs a job through the pipeline, and yields its events: the generator `runJob`. */

import { hex } from '../../../protocol/bytes.ts';
import type { JobState } from '../../../protocol/ledger/job-record.ts';
import { newJobInput } from '../../engines/reader/new-job-input.ts';
import { admittedProgram } from '../../program/admitted.ts';
import { type InputData, memoryFile } from '../../program/input.ts';
import type { EngineWork } from './arrangement.ts';
import type { Emit } from './events.ts';
import { openHost } from './page-host.ts';
import { withTableTerms } from './plan.ts';
import {
  adversaryOf,
  checkJobCall,
  type JobSettings,
  openJobSession,
  parametersOf,
  type RunOptions,
  termsOf,
} from './session.ts';
import { type EndedJob, finishJob, submitJob } from './submit.ts';

export type { JobSettings, RunOptions };

/** What to compute, and how unlikely a wrong result must be. */
export type JobRequest = JobSettings & {
  /** The WebAssembly module that `anwansi program build` makes. */
  readonly program: Uint8Array;
  /** The input, which is split into items; omitted if the program generates its items. */
  readonly input?: InputData | undefined;
  /** Parameters of the program: a value, or JSON text. */
  readonly params?: string | object | undefined;
};

/** An event of {@link runJob}. `job` is an id of 64 hexadecimal digits. */
export type RunEvent =
  /** Nothing is submitted yet. `notes` are warnings about the input. */
  | {
      readonly kind: 'prepared';
      readonly job: string;
      readonly items: number;
      readonly notes: readonly string[];
      /** Says which line of a table was used as the header row; absent for other inputs. */
      readonly reading?: string;
    }
  | { readonly kind: 'submitting'; readonly job: string }
  /** Reported by the node, not verified. */
  | {
      readonly kind: 'progress';
      readonly job: string;
      readonly state: 'pending' | 'cancelled' | JobState;
      /** Number of lanes, and number of lanes with an accepted result. */
      readonly lanes: number;
      readonly accepted: number;
    }
  /** Job `before` was lost, for example in an outage; `job` replaces it. */
  | { readonly kind: 'renewed'; readonly job: string; readonly before: string }
  /** Always the last event. */
  | ({
      readonly kind: 'ended';
      readonly job: string;
      /** Warnings that arose while the stages of a query ran; absent if there are none. */
      readonly warnings?: readonly string[];
      /** The proof of the network tables that the job read; absent if it read none. */
      readonly tableProof?: Uint8Array;
    } & JobOutcome);

export type RunProgress = Exclude<RunEvent, { readonly kind: 'ended' }>;

/**
 * How a job ended. `verdict` is that of the audit of its receipt on this computer, or `none` if it has no
 * receipt. Either `result` is set, or `reason` is an error code: a verified receipt can also prove that
 * a job failed. Keep the receipt: anyone can verify the result with it, offline.
 */
export type JobOutcome = { readonly state: JobState } & (
  | {
      readonly verdict: 'verified';
      readonly result: Uint8Array;
      readonly reason: null;
      readonly receipt: Uint8Array;
    }
  | {
      readonly verdict: 'verified' | 'refuted' | 'cannot-tell';
      readonly result: null;
      readonly reason: string;
      readonly receipt: Uint8Array;
    }
  | {
      readonly verdict: 'none';
      readonly result: null;
      readonly reason: string;
      readonly receipt: null;
    }
);

/**
 * Runs a job through a node and verifies its result on this computer. If you leave the loop over the
 * events, a job that was submitted continues.
 * @throws ClientError, ApiError, InputError with a code; RangeError for an invalid `loss` or
 * `adversary`; the signal's reason
 */
export async function* runJob(
  request: JobRequest,
  options: RunOptions,
): AsyncGenerator<RunEvent, void, undefined> {
  checkJobCall('runJob', request, options, ['program', 'input', 'params']);
  const { input } = request;
  // A copy, because the slices of a Node Buffer share its memory.
  const program = admittedProgram(new Uint8Array(request.program));
  const work = {
    program,
    parameters: parametersOf(request.params),
    // This name appears in errors: “the input of the job is empty”.
    input:
      input === undefined
        ? null
        : await newJobInput(program.bytes, [memoryFile('of the job', input)]),
  };
  yield* jobEvents(work, request, options);
}

export async function* jobEvents(
  work: EngineWork,
  request: JobSettings,
  options: RunOptions,
): AsyncGenerator<RunEvent, void, undefined> {
  const stop = new AbortController();
  const signals = options.signal === undefined ? [] : [options.signal];
  const signal = AbortSignal.any([stop.signal, ...signals]);
  const waiting: RunEvent[] = [];
  let wake = (): void => undefined;
  let isOver = false;
  const emit = (event: RunEvent): void => {
    // Unread progress is replaced by the latest.
    if (event.kind === 'progress' && waiting.at(-1)?.kind === 'progress') waiting.pop();
    waiting.push(event);
    wake();
  };
  const running = runToEnd(work, request, options, signal, emit).finally(() => {
    isOver = true;
    wake();
  });
  // If the caller breaks out of the loop, nothing awaits this promise.
  running.catch(() => undefined);
  try {
    for (;;) {
      yield* waiting.splice(0);
      if (waiting.length > 0) continue;
      if (isOver) break;
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
    }
    await running;
  } finally {
    stop.abort(new Error('the job is no longer followed'));
  }
}

/** Runs the steps of the pipeline that need no host: the generators take no paths and test no laws. */
async function runToEnd(
  work: EngineWork,
  request: JobSettings,
  options: RunOptions,
  signal: AbortSignal,
  onEvent: (event: RunEvent) => void,
): Promise<void> {
  const terms = termsOf(request);
  const steps = stepEvents(onEvent);
  const warnings: string[] = [];
  const emit: Emit = (event) =>
    event.kind === 'warning' ? void warnings.push(event.text) : steps(event);
  const context = { host: openHost({ signal, emit }), signal, emit, option: String };
  const session = await openJobSession(options, request.name ?? work.title, context);
  const adversary = adversaryOf(request.adversary, session.gateway.seats);
  const plan = withTableTerms(
    { ...work, ...terms, adversary, subtasks: null, isLenient: true },
    context,
  );
  const arranged = await work.arrange?.(plan, session);
  const ended =
    arranged?.kind === 'stages'
      ? await arranged.run()
      : await finishJob(await submitJob({ ...plan, ...arranged?.changes }, session), session);
  onEvent({
    kind: 'ended',
    job: hex(ended.prepared.id),
    ...outcomeOf(ended),
    ...(work.tables !== undefined && { tableProof: work.tables }),
    ...(warnings.length > 0 && { warnings }),
  });
}

/** Converts steps to events; progress is reported when it changes. */
export function stepEvents(emit: (event: RunProgress) => void): Emit {
  let last = '';
  const stages: Emit[] = [];
  return (step) => {
    switch (step.kind) {
      case 'stage':
        return (stages[step.number] ??= stepEvents(emit))(step.step);
      case 'prepared': {
        const { id, items, notes: own, reading, cutFault } = step.prepared;
        const notes = cutFault == null ? own : [cutFault, ...own];
        const table = reading == null ? {} : { reading };
        return emit({ kind: 'prepared', job: hex(id), items, notes, ...table });
      }
      case 'submitting':
        return emit({ kind: 'submitting', job: hex(step.prepared.id) });
      case 'renewed': {
        const { before, prepared } = step.renewal;
        return emit({ kind: 'renewed', job: hex(prepared.id), before: hex(before.id) });
      }
      case 'seen': {
        const { job: seen } = step.sighting;
        // The node reports no lanes for a job that has ended. The last event carries its state.
        if (seen === null || seen.ended) return;
        const accepted = seen.lanes.filter((lane) => lane.accepted).length;
        const progress = { state: seen.state, lanes: seen.lanes.length, accepted };
        const text = JSON.stringify(progress);
        if (text !== last) emit({ kind: 'progress', job: hex(step.prepared.id), ...progress });
        last = text;
        return;
      }
      default:
        return;
    }
  };
}

function outcomeOf({ record, audited }: EndedJob): JobOutcome {
  const { state } = record;
  if (audited === null)
    return { state, verdict: 'none', result: null, reason: record.reason, receipt: null };
  const { receipt } = audited;
  const { verdict, code, result } = audited.conclusion;
  return verdict === 'verified' && result !== null
    ? { state, verdict, result, reason: null, receipt }
    : { state, verdict, result: null, reason: code ?? record.reason, receipt };
}
