/**
 * The executor: runs untrusted programs in sandboxed child processes.
 *
 * It implements the `Executor` interface of `node/base/interfaces.ts`. A *task* (`task.ts`) is a group of
 * subtasks, one call of a program, or all steps of a machine for a job. In this file, a *turn* is the
 * scheduling key of a task: it names the job that the task belongs to.
 *
 * 1. `createExecutor` detects which restrictions this computer can apply to a child (`sandbox.ts`),
 *    and runs the test vectors of the WebAssembly engine in a child (`self-test.ts`).
 * 2. Tasks are queued here by turn. Each gets a child for a time *slice*. If another turn is waiting,
 *    the task is halted and later resumes in the same child. Starting a child costs as much as
 *    hundreds of short tasks, so the pool exceeds one child per core only when tasks overrun a slice.
 * 3. `process.ts` starts a child, sends it one task at a time, and kills it when a task takes too
 *    long.
 * 4. In the child, `child.ts` compiles the program and `instance.ts` makes each call in a fresh
 *    instance. The parent validates the reply again (`outcome.ts`).
 *
 * A program that fails gives the same outcome on every computer. A failure of this computer is
 * reported as `local` and never counts against the program.
 */
import { statSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { resolve as absolute } from 'node:path';
import { openingFuel, wallGuardMs } from '../../../protocol/execution/fuel.ts';
import { recent } from '../../../protocol/lru.ts';
import { laneFuelUsedMax } from '../../../protocol/machine/shared-lane.ts';
import { batchFuelMax, largeProgramBytesMax } from '../../../protocol/params.ts';
import { rotation } from '../../base/fair-queue.ts';
import type {
  Executor,
  OrderOrPart,
  TransactOutcome,
  TransactResult,
  TransactRun,
  TurnRun,
} from '../../base/interfaces.ts';
import { childEntry } from './child-bundle.ts';
import {
  callOutcome,
  executorCalls,
  subtaskOutcomes,
  subtaskTask,
  transactOutcome,
} from './outcome.ts';
import { type SandboxFailure, type SandboxProcess, startError, startProcess } from './process.ts';
import { type ChildCommand, childCommand, type Hardening, probeHardening } from './sandbox.ts';
import { testEngine } from './self-test.ts';
import {
  type CallTask,
  callFuelOf,
  callLimits,
  type Task,
  type TaskResult,
  type TaskTimeout,
} from './task.ts';

/** Maximum queued tasks in total, and per turn so that no single turn can fill the queue. */
const queueCountMax = 65_536;
const turnQueueCountMax = 8_192;
/** Milliseconds that a task may keep running while another turn is waiting. */
const sliceMsDefault = 1_000;
/** Timeout for the engine self-test, long enough for a heavily loaded computer. */
const testGuard: TaskTimeout = { wallMs: 30_000, each: 'task' };
/** Maximum number of tasks that have started and are halted. */
const haltedCountMaxDefault = 8;
/** Milliseconds that a canceled task gets to finish. Starting a new child would take as long. */
const graceMsDefault = 250;
/** Milliseconds that a transaction may wait for rows, in addition to the time for its fuel. */
const rowWaitMs = 30_000;
/** Milliseconds between sweeps that stop spare children, which the next job may still need. */
const spareMs = 30_000;
/** Milliseconds between checks of a child's memory. It cannot allocate much in less time. */
const memoryCheckMs = 100;

export type ExecutorOptions = {
  /** Number of children that run at once. Defaults to the number of cores. */
  readonly children?: number | undefined;
  /** Directories that hold programs and items; they must exist. Children can read nothing else. */
  readonly readable: readonly string[];
  /**
   * If set, transactions run in children of their own, which can read these paths instead. Those children
   * start with the first transaction.
   */
  readonly tableReadable?: readonly string[];
  /** A child is replaced after this many tasks, or once it uses more than this much memory. */
  readonly recycleTaskCount?: number;
  readonly recycleBytes?: number;
  readonly sliceMs?: number;
  readonly graceMs?: number;
  /**
   * The timeout in milliseconds for a call with this much fuel: {@link wallGuardMs}, except in tests.
   */
  readonly guard?: (fuel: bigint) => number;
  /** Maximum number of children halted during a task, and their maximum total memory in bytes. */
  readonly haltedCountMax?: number;
  readonly haltedBytesMax?: number;
  /** Called when a slice starts or ends, with its turn and the kind of event. */
  readonly watch?: (event: SliceEvent) => void;
  /** Called at most once for each child, if it dies or is stuck. */
  readonly onFailure?: (failure: SandboxFailure) => void;
};

export type SliceEvent = {
  readonly kind: 'begun' | 'halted' | 'resumed' | 'ended';
  readonly turn: string;
};

/** An executor that exposes the ids of its child processes. */
export type ChildPool = Required<Executor> & { readonly pids: () => readonly number[] };

const stopped = (reason: string): TaskResult => ({ kind: 'local', class: 'killed', reason });

/**
 * A quarter of the memory that this process may use, but at least 1 GiB so that one large task can be
 * halted, and never more than half.
 */
export function defaultHaltedBytesMax(): number {
  // A container may have less than its host. Without a limit, the system reports none or a huge one.
  const bytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
  return Math.max(bytes / 4, Math.min(bytes / 2, 1024 ** 3));
}

/** Cached by path, since a path always refers to the same program. */
const openingFuels = recent<bigint>(1_024);

function openingFuelAt(path: string): bigint {
  const known = openingFuels.get(path);
  if (known !== undefined) return known;
  try {
    const fuel = openingFuel(Math.min(statSync(path).size, largeProgramBytesMax));
    openingFuels.set(path, fuel);
    return fuel;
  } catch {
    return 0n; // The child will report why the file cannot be read.
  }
}

function commandFor(
  hardening: Hardening,
  readable: readonly string[],
  entry: string,
): ChildCommand {
  try {
    return childCommand(hardening, readable, entry);
  } catch (cause) {
    throw startError(`cannot open its folders: ${(cause as Error).message}`, { cause });
  }
}

/**
 * Starts an executor. No child keeps running after `close`, or after this process exits.
 *
 * Tasks of different turns share the children in time slices. A task whose slice has expired is halted
 * as soon as another turn has a runnable task, and resumes when its turn is next served. A halted task
 * keeps its child. As a result no state has to be copied, a crash or cancellation of one job affects
 * no other job, and even a single long item can be preempted.
 *
 * The first executor in a process tests that this computer's engine follows the specification.
 *
 * @throws ExecutorError `EXECUTOR_START` if no child can be started on this computer, or
 * `EXECUTOR_ENGINE` if its engine disagrees with the specification or is slower than its guard allows.
 */
export async function createExecutor(options: ExecutorOptions): Promise<ChildPool> {
  const hardening = await probeHardening();
  const entry = await childEntry();
  const places = options.children ?? availableParallelism();
  const commands = [options.readable, options.tableReadable].flatMap((readable) =>
    readable === undefined ? [] : commandFor(hardening, readable, entry),
  );
  const open = (command: ChildCommand): Pool => openPool(command, places, options);
  const usual = commands.map(open);
  const background = open({ ...commands.at(-1)!, isBackground: true });
  const pools = [...usual, background];
  const { submit, crew } = pools[0]!;
  const close = async (): Promise<void> => {
    await Promise.all(pools.map((pool) => pool.close()));
  };
  const { guard = wallGuardMs } = options;
  const never = new AbortController().signal;
  try {
    await crew.startFirst();
    await testEngine((task) => submit(task, testGuard, never, 'self-test'));
  } catch (error) {
    await close();
    throw error;
  }
  const call = async (task: CallTask, signal: AbortSignal, turn = task.programPath) => {
    // A long fold may still be making progress, so the timeout applies to each combine separately.
    const each = task.kind === 'fold' ? 'step' : 'task';
    const wallMs = guard(callLimits(task).each + openingFuelAt(task.programPath));
    return callOutcome(await submit(task, { wallMs, each }, signal, turn));
  };
  const runSubtasks: ChildPool['runSubtasks'] = async (runs, signal) => {
    const given = subtaskTask(runs);
    const task = { ...given, programPath: absolute(given.programPath) };
    const { item, combine } = task.fuel;
    const wallMs = guard((item > combine ? item : combine) + openingFuelAt(task.programPath));
    const turn = runs[0]!.turn ?? task.programPath;
    return subtaskOutcomes(await submit(task, { wallMs, each: 'step' }, signal, turn));
  };
  const runTurns = async (runs: readonly TurnRun[], isShared: boolean, signal: AbortSignal) => {
    const turns = runs.map(({ programPath, input, ahead }) => {
      const { entry, ...owner } = input.owner;
      const sent = ahead.map((key) => [key, entry(key)] as const);
      return {
        programPath: absolute(programPath),
        input: { hints: [], ...input, owner },
        ahead: sent,
      };
    });
    const task: Task = {
      kind: 'machine',
      isShared,
      turns,
      entry: (turn, key) => runs[turn]!.input.owner.entry(key),
      // The last batch starts while less than one batch's fuel is used. The same holds for the last
      // turn.
      fuel: 2n * batchFuelMax + (isShared ? laneFuelUsedMax : 0n),
    };
    const timeout: TaskTimeout = { wallMs: guard(batchFuelMax), each: 'step' };
    return callOutcome(await submit(task, timeout, signal, runs[0]!.turn ?? turns[0]!.programPath));
  };
  const transact = async <Result extends TransactResult>(
    run: TransactRun<OrderOrPart>,
    signal: AbortSignal,
  ): Promise<TransactOutcome<Result>> => {
    const programPath = absolute(run.programPath);
    const timeout: TaskTimeout = { wallMs: guard(callFuelOf(run.task)) + rowWaitMs, each: 'step' };
    const task: Task = { ...run, kind: 'transact', programPath };
    const pool = run.isBackground ? background : usual.at(-1)!;
    return transactOutcome(await pool.submit(task, timeout, signal, programPath));
  };
  return {
    width: () => places,
    transact,
    recordPart: transact,
    readsTables: () => options.tableReadable !== undefined,
    runTurn: (run, signal) => runTurns([run], false, signal),
    runSharedLane: (runs, signal) => runTurns(runs, true, signal),
    runSubtasks,
    runSubtask: async (run, signal) => (await runSubtasks([run], signal))[0]!,
    ...executorCalls(call, absolute),
    pids: () => pools.flatMap((pool) => [...pool.crew.members].map(({ process: { pid } }) => pid)),
    close,
  };
}

type Pool = {
  readonly crew: PoolState;
  readonly submit: (
    task: Task,
    guard: TaskTimeout,
    signal: AbortSignal,
    turn: string,
  ) => Promise<TaskResult>;
  readonly close: () => Promise<void>;
};

/** A task whose caller is waiting for the result. */
type Waiting = {
  readonly task: Task;
  readonly guard: TaskTimeout;
  readonly turn: string;
  /** Delivers the result. Later calls are ignored. */
  readonly settle: (result: TaskResult) => void;
  /** The child in which the task started; null until then. */
  member: Member | null;
};

function openPool(command: ChildCommand, places: number, options: ExecutorOptions): Pool {
  const { sliceMs = sliceMsDefault, haltedCountMax = haltedCountMaxDefault } = options;
  const watch = options.watch ?? (() => undefined);
  const order = rotation<Waiting>();
  let closed = false;

  const beginSlice = (member: Member): void => {
    member.halted = false;
    member.overdue = false;
    member.slice = setTimeout(() => {
      member.overdue = true;
      member.long = true;
      pump();
    }, sliceMs);
    member.slice.unref();
  };

  const halt = (member: Member): void => {
    clearTimeout(member.slice);
    member.halted = true;
    member.process.halt();
    order.stop(member.task!.turn, member.task!);
    watch({ kind: 'halted', turn: member.task!.turn });
  };

  const begin = async (member: Member, waiting: Waiting): Promise<void> => {
    member.task = waiting;
    waiting.member = member;
    beginSlice(member);
    watch({ kind: 'begun', turn: waiting.turn });
    const result = await member.process.run(waiting.task, waiting.guard);
    order.drop(waiting.turn, waiting);
    clearTimeout(member.slice);
    // The child may have sent its result just before it was halted.
    if (member.halted) member.process.goOn();
    member.halted = false;
    member.long = false;
    member.task = null;
    member.taskCount += 1;
    if (isSpent(member)) crew.dismiss(member);
    watch({ kind: 'ended', turn: waiting.turn });
    waiting.settle(result);
    pump();
  };

  /** Gives a slot to the next task: resumes its own child, or starts it in an idle child. */
  const serve = (waiting: Waiting): void => {
    const { member } = waiting;
    if (member === null) return void begin(idle(crew)[0]!, waiting);
    beginSlice(member);
    member.process.goOn();
    watch({ kind: 'resumed', turn: waiting.turn });
  };

  const pump = (): void => {
    if (closed) return;
    const anybody = { turn: () => true };
    for (;;) {
      const begin = idle(crew).length > 0;
      const next = running(crew).length < places ? order.next({ ...anybody, begin }) : null;
      if (next !== null) serve(next);
      else if (!preempt(begin)) break;
    }
    startChildren();
  };

  /** Gives the slot of a task whose slice has expired to another turn, if one is runnable. */
  const preempt = (begin: boolean): boolean => {
    for (const member of running(crew)) {
      if (!member.overdue) continue;
      const own = member.task!.turn;
      const next = order.next({ begin, turn: (turn) => turn !== own });
      if (next === null) continue;
      halt(member);
      serve(next);
      boundMemory();
      return true;
    }
    return false;
  };

  const crew = gatherCrew(command, places + haltedCountMax, pump, options.onFailure);
  const { boundMemory, abandon, isSpent } = childLimits(crew, order, options);
  const { startChildren, trimming } = poolSizing(crew, order, places);
  const submit: Pool['submit'] = (task, guard, signal, turn) =>
    new Promise((resolve) => {
      if (closed) return resolve(stopped('the executor is closed'));
      if (signal.aborted) return resolve(stopped('cancelled'));
      if (order.waitingCount() >= queueCountMax || order.waitingOf(turn) >= turnQueueCountMax)
        return resolve(stopped('too many tasks are waiting'));
      const cancel = (): void => {
        const { member } = waiting;
        order.drop(turn, waiting);
        if (member !== null && member.task === waiting) abandon(member);
        waiting.settle(stopped('cancelled'));
      };
      const waiting: Waiting = {
        task,
        guard,
        turn,
        member: null,
        settle: (result) => {
          signal.removeEventListener('abort', cancel);
          resolve(result);
        },
      };
      signal.addEventListener('abort', cancel, { once: true });
      order.add(turn, waiting);
      pump();
    });
  const close = async (): Promise<void> => {
    closed = true;
    clearInterval(trimming);
    for (const { member, settle } of order.clear())
      if (member === null) settle(stopped('the executor is closed'));
    for (const { slice } of crew.members) clearTimeout(slice);
    await crew.close();
  };
  return { crew, submit, close };
}

type TaskOrder = ReturnType<typeof rotation<Waiting>>;

function idle({ members }: PoolState): Member[] {
  return [...members].filter(({ task }) => task === null);
}

function running({ members }: PoolState): Member[] {
  return [...members].filter(({ task, halted }) => task !== null && !halted);
}

/** Removes children that hold too much memory, or whose task nobody waits for. */
function childLimits(crew: PoolState, order: TaskOrder, options: ExecutorOptions) {
  const { haltedBytesMax = defaultHaltedBytesMax(), graceMs = graceMsDefault } = options;
  const { recycleTaskCount = 65_536, recycleBytes = 768 * 1024 * 1024 } = options;

  /** Kills the largest halted tasks until they leave enough memory for running tasks. */
  const boundMemory = (): void => {
    const held = [...crew.members]
      .filter(({ halted }) => halted)
      .map((member) => ({ member, bytes: member.process.residentBytes() }))
      .sort((a, b) => a.bytes - b.bytes);
    let bytes = held.reduce((sum, each) => sum + each.bytes, 0);
    while (bytes > haltedBytesMax) {
      const largest = held.pop()!;
      bytes -= largest.bytes;
      const reason = `halted tasks held more than ${haltedBytesMax} bytes, and this task held the most`;
      largest.member.task!.settle({ kind: 'local', class: 'host-oom', reason });
      release(largest.member);
    }
  };

  /** Drops a child's halted or running task, and removes the child from the pool. */
  const release = (member: Member): void => {
    const { task } = member;
    if (task !== null) order.drop(task.turn, task);
    clearTimeout(member.slice);
    crew.dismiss(member);
  };

  /** Called when the caller of a child's task has stopped waiting for it. */
  const abandon = (member: Member): void => {
    clearTimeout(member.slice);
    if (member.long) release(member);
    else member.slice = setTimeout(() => release(member), graceMs);
  };

  const isHeavy = (member: Member): boolean => {
    const nowMs = performance.now();
    if (nowMs - member.weighedMs < memoryCheckMs) return false;
    member.weighedMs = nowMs;
    return member.process.residentBytes() > recycleBytes;
  };

  /** Whether a child should be replaced after its task. */
  const isSpent = (member: Member): boolean =>
    member.process.worn() ||
    isHeavy(member) ||
    member.process.lost() ||
    member.taskCount >= recycleTaskCount;
  return { boundMemory, abandon, isSpent };
}

/** Starts children when tasks wait for one, and periodically stops those that are not needed. */
function poolSizing(crew: PoolState, order: TaskOrder, places: number) {
  // If no child can be started, each task fails instead of retrying forever.
  const newcomerOnly = { begin: true, turn: () => true };
  /** The number of turns that are waiting and have no child. */
  const newcomerCount = (): number => {
    const busy = new Set([...crew.members].map(({ task }) => task?.turn));
    return order.waitingTurns().filter((turn) => !busy.has(turn)).length;
  };
  /** Starts a child for each vacant slot that is needed, and for new turns blocked by long tasks. */
  const startChildren = (): void => {
    const vacant = Math.min(
      order.waitingCount(),
      places - idle(crew).length - running(crew).length,
    );
    const soonFree = [...crew.members].filter(({ long }) => !long).length;
    const lacking = soonFree < places ? Math.min(newcomerCount(), places) - soonFree : 0;
    for (let more = Math.max(vacant, lacking) - crew.starting(); more > 0; more--)
      if (!crew.start((error) => order.next(newcomerOnly)?.settle(stopped(error.message)))) break;
  };
  const trimming = setInterval(() => {
    if (newcomerCount() > 0) return;
    // Keep one idle child beside the busy ones, so that the next short task starts immediately.
    const spare = Math.max(places - running(crew).length, 1);
    for (const surplus of idle(crew).slice(spare)) crew.dismiss(surplus);
  }, spareMs).unref();
  return { startChildren, trimming };
}

/** A child process and its scheduling state. */
export type Member = {
  readonly process: SandboxProcess;
  /** Its current task, whether running or halted. */
  task: Waiting | null;
  /** The child is waiting for its next slice, suspended if the system supports that. */
  halted: boolean;
  /** Its slice has expired, and it keeps running only because no other turn needs its slot. */
  overdue: boolean;
  /** Its task has outlasted a slice. */
  long: boolean;
  slice: NodeJS.Timeout | undefined;
  taskCount: number;
  /** When its memory use was last checked. */
  weighedMs: number;
};

export type PoolState = {
  readonly members: ReadonlySet<Member>;
  /** The number of children that are still starting and are not members yet. */
  readonly starting: () => number;
  /** Starts a child if the limit allows. `failed` is called if it fails and no other child exists. */
  readonly start: (failed: (error: Error) => void) => boolean;
  readonly dismiss: (member: Member) => void;
  /** Starts one child. @throws {@link ExecutorError} */
  readonly startFirst: () => Promise<void>;
  /** Kills all children, and resolves when all have exited. */
  readonly close: () => Promise<void>;
};

/** Creates an empty set of children. `changed` is called when a child starts or exits. */
export function gatherCrew(
  command: ChildCommand,
  countMax: number,
  changed: () => void,
  onFailure?: (failure: SandboxFailure) => void,
): PoolState {
  const members = new Set<Member>();
  const leaving = new Set<SandboxProcess>();
  let starting = 0;
  let closed = false;
  /** After a failed start, this limit drops to the number of children until one of them exits. */
  let granted = countMax;

  const dismiss = (member: Member): void => {
    if (!members.delete(member)) return;
    leaving.add(member.process);
    void member.process.exited.then(() => leaving.delete(member.process));
    member.process.kill();
  };
  const startOne = async (): Promise<void> => {
    const child = startProcess(command, onFailure);
    starting += 1;
    leaving.add(child);
    try {
      await child.ready;
    } finally {
      starting -= 1;
      leaving.delete(child);
    }
    if (closed) return child.kill();
    const member: Member = {
      process: child,
      task: null,
      halted: false,
      overdue: false,
      long: false,
      slice: undefined,
      taskCount: 0,
      weighedMs: 0,
    };
    members.add(member);
    void child.exited.then(() => {
      members.delete(member);
      granted = countMax;
      if (!closed) changed();
    });
  };
  return {
    members,
    starting: () => starting,
    start: (failed) => {
      if (closed || members.size + starting >= granted) return false;
      startOne().then(changed, (error: Error) => {
        if (members.size > 0) granted = members.size;
        else failed(error);
        changed();
      });
      return true;
    },
    dismiss,
    startFirst: startOne,
    close: async () => {
      closed = true;
      for (const member of [...members]) dismiss(member);
      for (const child of leaving) child.kill();
      await Promise.all([...leaving].map(({ exited }) => exited));
    },
  };
}
