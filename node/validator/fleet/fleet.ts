/**
 * A fleet is a set of one operator's machines that run the subtasks of that operator's seat.
 *
 * A *worker* is a process with a sandbox and no key. A *task* is one subtask, or a few small ones.
 * Seat and workers both connect to a NATS server, which stores nothing that the seat cannot send
 * again. Folds, salts and signatures stay on the seat.
 *
 * 1. `openFleet` gives each lane an executor of its own, which decides where a task runs, and when
 *    it runs again: after a failure, when the lane's time runs short, or to check a worker.
 * 2. `task.ts` serializes the task. `queue.ts` puts it into a JetStream work queue (`stream.ts`).
 * 3. A worker (`worker.ts`) pulls it, renews its *lease* while it works, asks the seat for the
 *    program and for uploaded items, and answers. If a lease expires, another worker gets the task.
 * 4. `messages.ts` validates the answer. `roster.ts` tracks the workers, including ignored ones.
 *
 * | subject | from | |
 * |---|---|---|
 * | `task.ID`, `cancel.ID` | seat | a task, and its withdrawal |
 * | `reset` | seat | the queue is new: drop all tasks |
 * | `hello.NAME.PROCESS` | worker | cores and versions, four times per lease |
 * | `hello.NAME.PROCESS.ID` | worker | takes a task, or hands it back |
 * | `blob.NAME.ID.CID.BLOCK` | worker | asks for a block of a blob of an open task |
 * | `done.NAME.PROCESS.ID.DELIVERY.BLOCK.BLOCKS` | worker | a block of an answer |
 *
 * A worker is ignored only once the seat's own sandbox has contradicted it. With weaker
 * evidence, a program whose result depends on the order of values could get honest workers ignored.
 */
import { createHash } from 'node:crypto';
import { hex } from '../../../protocol/bytes.ts';
import { poll, semaphore } from '../../base/async.ts';
import type { Executor, SubtaskOutcome, SubtaskRun } from '../../base/interfaces.ts';
import type { DoneOutcome } from '../storage/lane-journal.ts';
import type { FleetLog, FleetLogin } from './connection.ts';
import { type FleetStatus, firstOutcomes, type LocalOutcome, valueHashOf } from './messages.ts';
import { openQueue, type TaskQueue } from './queue.ts';
import { nameOf, openRoster, type Roster, type WorkerId } from './roster.ts';
import { type PackedTask, packTask } from './task.ts';

/** Milliseconds between checks of the running tasks. */
const tickMs = 100;
/** Number of lease periods to wait for a worker, on a seat that runs no subtasks itself. */
const timeoutLeaseCount = 3;

export type FleetOptions = {
  readonly login: FleetLogin;
  readonly leaseMs: number;
  /** Maximum number of worker attempts per task. */
  readonly attempts: number;
  /** Fraction of tasks that are run twice. */
  readonly recheck: number;
  /** Whether the seat's own cores run subtasks too. */
  readonly local: boolean;
  /** The seat's own executor. */
  readonly executor: Executor;
  readonly log: FleetLog;
};

export type LaneFacts = {
  /** A human-readable name for the subtask at an index of the lane. */
  readonly nameAt: (at: number) => string;
  readonly program: Uint8Array;
  /** Milliseconds from now after which other seats may be drawn. */
  readonly windowMs: number;
};

/** A worker's answer for a subtask. */
export type Testimony = {
  readonly worker: WorkerId;
  /** The hash in the subtask's leaf, in hexadecimal; null if the subtask failed. */
  readonly valueHash: string | null;
  readonly fingerprint: string;
};

export type FleetLane = {
  readonly executor: Executor;
  /** By subtask index in the lane. Subtasks that the seat ran itself have no entry. */
  readonly testimonies: ReadonlyMap<number, Testimony>;
};

export type Fleet = {
  readonly lane: (facts: LaneFacts) => FleetLane;
  /** Ignores a worker from now on if the seat's own outcome for that subtask differs. */
  readonly judge: (testimony: Testimony, own: SubtaskOutcome, subtask: string) => void;
  /** Tells all workers to clear their caches. One that is cut off does so when it returns. */
  readonly clearCaches: () => void;
  /** Waits up to one lease for all connected workers to report that they have. */
  readonly areCachesClear: () => Promise<boolean>;
  readonly status: () => FleetStatus;
  readonly close: () => Promise<void>;
};

type FleetDeps = FleetOptions & {
  readonly queue: TaskQueue;
  readonly roster: Roster;
  readonly counts: FleetStatus['tasks'];
  readonly judge: Fleet['judge'];
  /** One callback for each task that is waiting for workers, called at each tick. */
  readonly watchers: Set<() => void>;
  /** Number of worker cores that currently accept tasks. */
  readonly cores: () => number;
};

export function openFleet(options: FleetOptions): Fleet {
  const roster = openRoster(options.leaseMs, options.log);
  const counts = { open: 0, done: 0, local: 0, repeated: 0, rechecked: 0, wrong: 0 };
  const watchers = new Set<() => void>();
  const cores = (): number => (queue.problem() === null ? roster.cores() : 0);
  const status = (): FleetStatus => ({
    problem: queue.problem(),
    cores: cores(),
    workers: roster.workers(),
    tasks: { ...counts, open: watchers.size },
  });
  const queue = openQueue({ ...options, roster, status, repeated: () => void counts.repeated++ });
  const judge: Fleet['judge'] = ({ worker, fingerprint }, own, subtask) => {
    if (own.kind === 'local' || fingerprintOf(own) === fingerprint) return;
    counts.wrong += 1;
    roster.ignore(worker, subtask);
  };
  const ticking = setInterval(() => {
    roster.expire();
    for (const watch of watchers) watch();
  }, tickMs).unref();
  const deps = { ...options, queue, roster, counts, judge, watchers, cores };
  return {
    lane: (facts) => openLane(deps, facts),
    judge,
    clearCaches: roster.changeCacheId,
    areCachesClear: async () => {
      const isClear = (): true | undefined =>
        (queue.problem() === null && roster.areCachesClear()) || undefined;
      return (await poll(isClear, { intervalMs: tickMs, timeoutMs: options.leaseMs })) ?? false;
    },
    status,
    close: () => {
      clearInterval(ticking);
      return queue.close();
    },
  };
}

/** Outcomes of the first subtasks of a task, and the worker that produced them (null for the seat). */
type Ran = { readonly worker: WorkerId | null; readonly outcomes: readonly SubtaskOutcome[] };

function openLane(deps: FleetDeps, { nameAt, program, windowMs }: LaneFacts): FleetLane {
  const { executor, local, leaseMs, roster, counts, cores } = deps;
  const begunMs = performance.now();
  const testimonies = new Map<number, Testimony>();
  const ownCores = executor.width?.() ?? 1;
  // Lanes take turns in the seat's pool, so each may fill it.
  const own = semaphore(ownCores);
  const hasFreeCore = (): boolean => local && own.count() < ownCores;

  // If a lease is longer than the window, run locally, but use workers after a quarter of the window.
  const isShort = (): boolean =>
    local && windowMs < leaseMs && performance.now() - begunMs < windowMs / 4;

  const onSeat = async (runs: readonly SubtaskRun[], signal: AbortSignal): Promise<Ran> => {
    const release = await own.take(signal).catch(() => null);
    if (release === null) return failure('cancelled');
    try {
      counts.local += 1;
      const outcomes = await (executor.runSubtasks?.(runs, signal) ??
        Promise.all([executor.runSubtask(runs[0]!, signal)]));
      return { worker: null, outcomes };
    } finally {
      release();
    }
  };

  const onWorkers = workerDispatch(deps, { begunMs, windowMs, onSeat, hasFreeCore });

  /** Retries a failed task on other workers, and finally on the seat. */
  const attempt = async (
    task: PackedTask,
    never: readonly string[],
    signal: AbortSignal,
  ): Promise<Ran> => {
    const failed: string[] = [];
    const mayRedeliver = (lost: WorkerId): boolean => {
      // The last attempt is counted below, like any other failure.
      if (failed.length + 1 >= deps.attempts) return false;
      failed.push(lost);
      roster.answered(lost, `killed: ${noAnswer}`);
      return true;
    };
    for (;;) {
      const avoid = roster.hasBeside([...never, ...failed]) ? [...never, ...failed] : never;
      const ran = await onWorkers(task, avoid, mayRedeliver, signal);
      if (ran.worker === null) return ran;
      const fault = faultOf(ran);
      roster.answered(ran.worker, fault && `${fault.class}: ${fault.reason}`);
      if (fault === null) {
        counts.done += 1;
        return ran;
      }
      if (failed.push(ran.worker) >= deps.attempts) return local ? onSeat(task.runs, signal) : ran;
      counts.repeated += 1;
    }
  };

  /** Reruns a task on another worker. If the two results differ, the seat decides. */
  const recheck = async (task: PackedTask, first: Ran, signal: AbortSignal): Promise<Ran> => {
    const worker = first.worker!;
    const avoid = [nameOf(worker), worker].find((one) => roster.hasBeside([one]));
    if (avoid === undefined && !local) return first;
    const second = await (avoid === undefined
      ? onSeat(task.runs, signal)
      : attempt(task, [avoid], signal));
    if (faultOf(second) !== null) return first;
    counts.rechecked += 1;
    const shared = Math.min(first.outcomes.length, firstOutcomes(second.outcomes).length);
    const fingerprintAt = (ran: Ran, at: number) => fingerprintOf(ran.outcomes[at] as DoneOutcome);
    const at = [...Array(shared).keys()].find(
      (one) => fingerprintAt(first, one) !== fingerprintAt(second, one),
    );
    if (at === undefined) return first;
    const run = task.runs[at]!;
    const truth =
      second.worker === null ? second.outcomes[at]! : (await onSeat([run], signal)).outcomes[0]!;
    for (const { worker: who, outcomes } of [first, second])
      if (who !== null)
        deps.judge(testimonyOf(who, outcomes[at] as DoneOutcome), truth, nameAt(run.at ?? 0));
    // Both runs agree on the subtasks before this one.
    if (at > 0) return { worker, outcomes: first.outcomes.slice(0, at) };
    return { worker: null, outcomes: [truth] };
  };

  const runSubtasks: NonNullable<Executor['runSubtasks']> = async (runs, signal) => {
    if (hasFreeCore() || isShort()) return (await onSeat(runs, signal)).outcomes;
    const task = await packTask(program, runs);
    let ran = await attempt(task, [], signal);
    if (ran.worker !== null && faultOf(ran) === null && Math.random() < deps.recheck)
      ran = await recheck(task, ran, signal);
    for (const [index, outcome] of ran.outcomes.entries()) {
      const { at } = runs[index]!;
      if (ran.worker !== null && outcome.kind === 'done' && at !== undefined)
        testimonies.set(at, testimonyOf(ran.worker, outcome));
    }
    return ran.outcomes;
  };
  return {
    testimonies,
    executor: {
      ...executor,
      width: () => Math.max(1, (local ? ownCores : 0) + (isShort() ? 0 : cores())),
      runSubtasks: (runs, signal) =>
        // Without workers, a lane runs as it would on a seat without a fleet.
        local && cores() === 0
          ? onSeat(runs, signal).then(({ outcomes }) => outcomes)
          : runSubtasks(runs, signal),
      runSubtask: async (run, signal) => (await runSubtasks([run], signal))[0]!,
    },
  };
}

/** What the dispatch of tasks needs to know of its lane. */
type LaneSeat = {
  readonly begunMs: number;
  readonly windowMs: number;
  readonly onSeat: (runs: readonly SubtaskRun[], signal: AbortSignal) => Promise<Ran>;
  readonly hasFreeCore: () => boolean;
};

/**
 * Returns a function that sends a task to the workers, and repeats it if it is overdue. That function
 * resolves to the first answer from a worker not in `avoid`, or from the seat if it takes over.
 */
function workerDispatch(deps: FleetDeps, { begunMs, windowMs, onSeat, hasFreeCore }: LaneSeat) {
  const { local, leaseMs, queue, roster, counts, watchers, cores } = deps;
  /** Number of tasks currently with workers, and the moving average of their duration. */
  let remoteCount = 0;
  let averageMs = 0;

  return (
    task: PackedTask,
    avoid: readonly string[],
    mayRedeliver: (lost: WorkerId) => boolean,
    signal: AbortSignal,
  ) =>
    new Promise<Ran>((resolve, reject) => {
      if (signal.aborted) return resolve(failure('cancelled'));
      const firstMs = performance.now();
      let sentMs = firstMs;
      let lastWorkerMs = firstMs;
      let isOnSeat = false;
      const withdrawals: (() => void)[] = [];
      const end = (ran: Ran): void => {
        if (!watchers.delete(watch)) return;
        signal.removeEventListener('abort', cancel);
        for (const withdraw of withdrawals) withdraw();
        remoteCount -= 1;
        resolve(ran);
      };
      const cancel = (): void => end(failure('cancelled'));
      const answered = (answer: Ran): void => {
        const tookMs = performance.now() - firstMs;
        averageMs = averageMs === 0 ? tookMs : (7 * averageMs + tookMs) / 8;
        end(answer);
      };
      const lost = (worker: WorkerId): void => {
        if (!mayRedeliver(worker)) end({ ...failure(noAnswer), worker });
      };
      const ask = (): void => void withdrawals.push(queue.ask(task, avoid, answered, lost));
      const stepIn = (): void => {
        const stop = new AbortController();
        isOnSeat = true;
        withdrawals.push(() => stop.abort());
        onSeat(task.runs, stop.signal).then(end, (error: Error) => {
          reject(error);
          cancel();
        });
      };
      const watch = (): void => {
        const nowMs = performance.now();
        if (isOnSeat) return;
        if (cores() === 0 || !roster.hasBeside(avoid)) {
          if (local) stepIn();
          else if (nowMs - lastWorkerMs > timeoutLeaseCount * leaseMs) end(failure(noWorker));
          return;
        }
        lastWorkerMs = nowMs;
        const isOverdue =
          nowMs - begunMs > windowMs / 2 && nowMs - sentMs > Math.max(2 * averageMs, windowMs / 8);
        // Only idle cores repeat a task; otherwise a lane that is merely late would be delayed further.
        const mayAsk = remoteCount < cores() && withdrawals.length < deps.attempts;
        if (!isOverdue || !(hasFreeCore() || mayAsk)) return;
        counts.repeated += 1;
        sentMs = nowMs;
        if (hasFreeCore()) stepIn();
        else ask();
      };
      remoteCount += 1;
      watchers.add(watch);
      signal.addEventListener('abort', cancel, { once: true });
      ask();
    });
}

const noAnswer = 'the worker took a task and never answered';
const noWorker = `no worker has taken tasks for ${timeoutLeaseCount} leases`;

function failure(reason: string): Ran {
  return { worker: null, outcomes: [{ kind: 'local', class: 'killed', reason }] };
}

function faultOf({ outcomes: [first] }: Ran): LocalOutcome | null {
  return first?.kind === 'local' ? first : null;
}

function testimonyOf(worker: WorkerId, outcome: DoneOutcome): Testimony {
  const hash = valueHashOf(outcome);
  return { worker, valueHash: hash && hex(hash), fingerprint: fingerprintOf(outcome) };
}

/** A hash of everything that all machines compute identically from the same subtask and plan. */
function fingerprintOf({ states, hashes, folds, mapFuel }: DoneOutcome): string {
  const hash = createHash('sha256').update(`${mapFuel} ${folds === null}`);
  return hash
    .update(states)
    .update(hashes)
    .update(folds ?? '')
    .digest('base64');
}
