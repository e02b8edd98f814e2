/**
 * A fleet: machines of one operator that run the subtasks of the operator's seat.
 *
 * A *worker* is a process with a sandbox and no key. A *task* is one subtask, or a few small ones.
 * Seat and workers both connect to a NATS server, which keeps nothing that the seat cannot send
 * again. Folds, salts and signatures stay on the seat.
 *
 * 1. `openFleet` gives each lane an executor of its own, which decides where a task runs, and when
 *    it runs again: after a failure, when the lane's time runs short, or to check a worker.
 * 2. `task.ts` packs the task. `queue.ts` puts it into a work queue of JetStream.
 * 3. A worker (`worker.ts`) pulls it, renews its *lease* while it works, asks the seat for the
 *    program and for uploaded items, and answers. When a lease ends, another worker gets the task.
 * 4. `messages.ts` checks the answer. `roster.ts` has the workers, and those that are ignored.
 *
 * | subject | from | |
 * |---|---|---|
 * | `task.ID`, `cancel.ID` | seat | a task, and its withdrawal |
 * | `reset` | seat | the queue is new: drop all tasks |
 * | `hello.NAME.PROCESS` | worker | cores and versions, four times a lease |
 * | `blob.NAME.ID.CID.BLOCK` | worker | asks for a block of a blob of an open task |
 * | `done.NAME.PROCESS.ID.DELIVERY.BLOCK.BLOCKS` | worker | a block of an answer |
 *
 * A worker is ignored only once the seat's own sandbox has contradicted it. Other evidence would let
 * a program whose result depends on the order of values turn a seat against its workers.
 */
import { createHash } from 'node:crypto';
import { hex } from '../../protocol/brand.ts';
import { semaphore } from '../async.ts';
import type { Executor, SubtaskOutcome, SubtaskRun } from '../ports.ts';
import type { DoneOutcome } from '../storage/lane-journal.ts';
import type { FleetLog, FleetLogin } from './connection.ts';
import { type FleetStatus, firstOutcomes, type LocalOutcome, valueHashOf } from './messages.ts';
import { openQueue, type TaskQueue } from './queue.ts';
import { nameOf, openRoster, type Roster, type WorkerId } from './roster.ts';
import { type PackedTask, packTask } from './task.ts';

/** Milliseconds between two looks at the tasks that are under way. */
const tickMs = 100;
/** Leases that a seat which runs no subtasks itself waits for a worker. */
const timeoutLeaseCount = 3;

export type FleetOptions = {
  readonly login: FleetLogin;
  readonly leaseMs: number;
  /** Workers that may fail at a task. */
  readonly attempts: number;
  /** Share of the tasks that are run twice. */
  readonly recheck: number;
  /** Whether the seat's own cores run subtasks too. */
  readonly local: boolean;
  /** The seat's own. */
  readonly executor: Executor;
  readonly log: FleetLog;
};

export type LaneFacts = {
  /** The subtask at a place of the lane, for people. */
  readonly nameAt: (at: number) => string;
  readonly program: Uint8Array;
  /** Milliseconds from now after which other seats may be drawn. */
  readonly windowMs: number;
};

/** What a worker has answered for a subtask. */
export type Testimony = {
  readonly worker: WorkerId;
  /** As in the leaf of the subtask, in hexadecimal digits; null if the subtask failed. */
  readonly valueHash: string | null;
  readonly fingerprint: string;
};

export type FleetLane = {
  readonly executor: Executor;
  /** By the place of the subtask in the lane; nothing for those that the seat ran. */
  readonly testimonies: ReadonlyMap<number, Testimony>;
};

export type Fleet = {
  readonly lane: (facts: LaneFacts) => FleetLane;
  /** Ignores a worker if the seat's own outcome of that subtask is another. */
  readonly judge: (testimony: Testimony, own: SubtaskOutcome, subtask: string) => void;
  readonly status: () => FleetStatus;
  readonly close: () => Promise<void>;
};

type FleetParts = FleetOptions & {
  readonly queue: TaskQueue;
  readonly roster: Roster;
  readonly counts: FleetStatus['tasks'];
  readonly judge: Fleet['judge'];
  /** Called at each tick, one for each task that waits for workers. */
  readonly watchers: Set<() => void>;
  /** Cores that take tasks now. */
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
  const parts = { ...options, queue, roster, counts, judge, watchers, cores };
  return {
    lane: (facts) => openLane(parts, facts),
    judge,
    status,
    close: () => {
      clearInterval(ticking);
      return queue.close();
    },
  };
}

/** Outcomes of the first subtasks of a task, and who gave them: null for the seat. */
type Ran = { readonly worker: WorkerId | null; readonly outcomes: readonly SubtaskOutcome[] };

function openLane(parts: FleetParts, { nameAt, program, windowMs }: LaneFacts): FleetLane {
  const { executor, local, leaseMs, queue, roster, counts, watchers, cores } = parts;
  const begunMs = performance.now();
  const testimonies = new Map<number, Testimony>();
  const ownCores = executor.width?.() ?? 1;
  // Lanes take turns in the seat's pool, so each may fill it.
  const own = semaphore(ownCores);
  const hasFreeCore = (): boolean => local && own.count() < ownCores;
  /** Tasks that are with workers, and how long the last ones were. */
  let away = 0;
  let usualMs = 0;

  // A lease would outlast the window. But a lane that is still here after a quarter of it needs help.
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

  /** The first answer of a worker that is not avoided, or of the seat where it has stepped in. */
  const onWorkers = (task: PackedTask, avoid: readonly string[], signal: AbortSignal) =>
    new Promise<Ran>((resolve, reject) => {
      if (signal.aborted) return resolve(failure('cancelled'));
      const firstMs = performance.now();
      let sentMs = firstMs;
      let mannedMs = firstMs;
      let isOnSeat = false;
      const withdrawals: (() => void)[] = [];
      const end = (ran: Ran): void => {
        if (!watchers.delete(watch)) return;
        signal.removeEventListener('abort', cancel);
        for (const withdraw of withdrawals) withdraw();
        away -= 1;
        resolve(ran);
      };
      const cancel = (): void => end(failure('cancelled'));
      const ask = (): void => {
        const withdraw = queue.ask(task, avoid, (answer) => {
          const tookMs = performance.now() - firstMs;
          usualMs = usualMs === 0 ? tookMs : (7 * usualMs + tookMs) / 8;
          end(answer);
        });
        withdrawals.push(withdraw);
      };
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
          else if (nowMs - mannedMs > timeoutLeaseCount * leaseMs) end(failure(noWorker));
          return;
        }
        mannedMs = nowMs;
        const isOverdue =
          nowMs - begunMs > windowMs / 2 && nowMs - sentMs > Math.max(2 * usualMs, windowMs / 8);
        // Only idle cores repeat a task: a lane that is merely late would get later.
        const mayAsk = away < cores() && withdrawals.length < parts.attempts;
        if (!isOverdue || !(hasFreeCore() || mayAsk)) return;
        counts.repeated += 1;
        sentMs = nowMs;
        if (hasFreeCore()) stepIn();
        else ask();
      };
      away += 1;
      watchers.add(watch);
      signal.addEventListener('abort', cancel, { once: true });
      ask();
    });

  /** Tries other workers where one fails, and at last the seat. */
  const attempt = async (
    task: PackedTask,
    never: readonly string[],
    signal: AbortSignal,
  ): Promise<Ran> => {
    const failed: string[] = [];
    for (;;) {
      const avoid = roster.hasBeside([...never, ...failed]) ? [...never, ...failed] : never;
      const ran = await onWorkers(task, avoid, signal);
      if (ran.worker === null) return ran;
      const fault = faultOf(ran);
      roster.answered(ran.worker, fault && `${fault.class}: ${fault.reason}`);
      if (fault === null) {
        counts.done += 1;
        return ran;
      }
      if (failed.push(ran.worker) >= parts.attempts) return local ? onSeat(task.runs, signal) : ran;
      counts.repeated += 1;
    }
  };

  /** Has another worker run a task, and the seat decide if the two differ. */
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
    const printAt = (ran: Ran, at: number) => fingerprintOf(ran.outcomes[at] as DoneOutcome);
    const at = [...Array(shared).keys()].find(
      (one) => printAt(first, one) !== printAt(second, one),
    );
    if (at === undefined) return first;
    const run = task.runs[at]!;
    const truth =
      second.worker === null ? second.outcomes[at]! : (await onSeat([run], signal)).outcomes[0]!;
    for (const { worker: who, outcomes } of [first, second])
      if (who !== null)
        parts.judge(testimonyOf(who, outcomes[at] as DoneOutcome), truth, nameAt(run.at ?? 0));
    // The subtasks before it are those on which both agree.
    if (at > 0) return { worker, outcomes: first.outcomes.slice(0, at) };
    return { worker: null, outcomes: [truth] };
  };

  const runSubtasks: NonNullable<Executor['runSubtasks']> = async (runs, signal) => {
    if (hasFreeCore() || isShort()) return (await onSeat(runs, signal)).outcomes;
    const task = await packTask(program, runs);
    let ran = await attempt(task, [], signal);
    if (ran.worker !== null && faultOf(ran) === null && Math.random() < parts.recheck)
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
        // Without workers a lane runs as on any seat.
        local && cores() === 0
          ? onSeat(runs, signal).then(({ outcomes }) => outcomes)
          : runSubtasks(runs, signal),
      runSubtask: async (run, signal) => (await runSubtasks([run], signal))[0]!,
    },
  };
}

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

/** A hash of all that every machine computes alike from the same subtask and plan. */
function fingerprintOf({ states, hashes, folds, mapFuel }: DoneOutcome): string {
  const hash = createHash('sha256').update(`${mapFuel} ${folds === null}`);
  return hash
    .update(states)
    .update(hashes)
    .update(folds ?? '')
    .digest('base64');
}
