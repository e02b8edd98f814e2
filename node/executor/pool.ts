/**
 * The executor: runs programs of strangers in sandboxed child processes.
 *
 * It implements the interface `Executor` of `node/ports.ts`. A *task* (`task.ts`) is some subtasks,
 * one call of a program, or all steps of a machine for a job. A *turn* names the job that a task belongs to.
 *
 * 1. `createExecutor` finds out what the machine can take away from a child (`sandbox.ts`), and
 *    runs the test vectors of the WebAssembly engine in one (`self-test.ts`).
 * 2. Tasks wait here by turn. Each gets a child for a *slice* of time; when another turn waits, the
 *    task is halted and continues later in the same child. A child costs as much as hundreds of short
 *    tasks, so more than one for each core are started only behind tasks that outlast a slice.
 * 3. `process.ts` starts a child, sends it one task at a time, and kills it when a task takes too
 *    long.
 * 4. In the child, `child.ts` compiles the program and `instance.ts` makes each call in a fresh
 *    instance. What comes back is validated again by the parent (`outcome.ts`).
 *
 * A program that fails gives the same outcome on every machine; a failure of this machine is
 * reported as `local` and never counts against the program.
 */
import { statSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { resolve as absolute } from 'node:path';
import { openingFuel, wallGuardMs } from '../../protocol/execution/fuel.ts';
import { recent } from '../../protocol/lru.ts';
import { laneFuelUsedMax } from '../../protocol/machine/shared-lane.ts';
import { batchFuelMax } from '../../protocol/machine/turn.ts';
import { largeProgramBytesMax } from '../../protocol/params.ts';
import { rotation } from '../fair-queue.ts';
import type { Executor, TurnRun } from '../ports.ts';
import { callOutcome, executorCalls, subtaskOutcomes, subtaskTask } from './outcome.ts';
import { type SandboxProcess, startError, startProcess } from './process.ts';
import { type ChildCommand, childCommand, type Hardening, probeHardening } from './sandbox.ts';
import { testEngine } from './self-test.ts';
import { type CallTask, callLimits, type Task, type TaskResult, type TaskTimeout } from './task.ts';

/** Tasks that may wait for a child: in all, and of one turn, so that none fills the queue. */
const queueCountMax = 65_536;
const turnQueueCountMax = 8_192;
/** Milliseconds that a task keeps its child while another turn wants it. */
const sliceMsDefault = 1_000;
/** How long the test of an engine may take on a machine that does much else. */
const testGuard: TaskTimeout = { wallMs: 30_000, each: 'task' };
/** Tasks that may be begun and halted. */
const haltedCountMaxDefault = 8;
/** Milliseconds in which a cancelled task may still end: a new child would take as long to start. */
const graceMsDefault = 250;
/** Milliseconds between two dismissals of spare children, which the next job may want again. */
const spareMs = 30_000;
/** Milliseconds between two looks at the memory of a child: it cannot fill much in less. */
const weighMs = 100;

export type ExecutorOptions = {
  /** Children that run at once; as many as the machine has cores unless given. */
  readonly children?: number;
  /** Directories that hold programs and items; they must exist. Children can read nothing else. */
  readonly readable: readonly string[];
  /** Tasks after which a child is replaced, and the memory after which it is. */
  readonly recycleTaskCount?: number;
  readonly recycleBytes?: number;
  readonly sliceMs?: number;
  readonly graceMs?: number;
  /** Milliseconds that a call with that much fuel may take: {@link wallGuardMs} but for tests. */
  readonly guard?: (fuel: bigint) => number;
  /** Children that may be halted amid a task, and bytes of memory that these hold together. */
  readonly haltedCountMax?: number;
  readonly haltedBytesMax?: number;
  /** Told of each slice: of whose turn it is, and how it began or ended. */
  readonly watch?: (event: SliceEvent) => void;
};

export type SliceEvent = {
  readonly kind: 'begun' | 'halted' | 'resumed' | 'ended';
  readonly turn: string;
};

/** An executor that tells which processes it has. */
export type ChildPool = Required<Executor> & { readonly pids: () => readonly number[] };

const stopped = (reason: string): TaskResult => ({ kind: 'local', class: 'killed', reason });

/**
 * A quarter of the memory that this process may use, or 1 GiB if that is more, so that one large
 * task may wait; never more than half.
 */
export function defaultHaltedBytesMax(): number {
  // A container has less than its machine. Without a limit the system names none, or a vast one.
  const bytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
  return Math.max(bytes / 4, Math.min(bytes / 2, 1024 ** 3));
}

/** By path, which always has the same program. */
const openingFuels = recent<bigint>(1_024);

function openingFuelAt(path: string): bigint {
  const known = openingFuels.get(path);
  if (known !== undefined) return known;
  try {
    const fuel = openingFuel(Math.min(statSync(path).size, largeProgramBytesMax));
    openingFuels.set(path, fuel);
    return fuel;
  } catch {
    return 0n; // The child says why it cannot be read.
  }
}

function commandFor(hardening: Hardening, readable: readonly string[]): ChildCommand {
  try {
    return childCommand(hardening, readable);
  } catch (cause) {
    throw startError(`cannot open ${readable.join(', ')}`, { cause });
  }
}

/**
 * Starts an executor. Nothing of it is left running after `close`, or after this process.
 *
 * Tasks of different turns share the children in slices: a task whose slice is over is halted as
 * soon as another turn has a task that could run, and goes on when its turn comes again. A halted
 * task keeps its child, so that nothing of it has to be copied, a crash or a cancel of one job
 * touches no other, and even a single long item gives way.
 *
 * The first executor of a process shows that this machine's engine does what all engines do.
 *
 * @throws ExecutorError `EXECUTOR_START` when no child can be started on this machine,
 * `EXECUTOR_ENGINE` when its engine disagrees with the specification or is slower than its guard.
 */
export async function createExecutor(options: ExecutorOptions): Promise<ChildPool> {
  const command = commandFor(await probeHardening(), options.readable);
  const places = options.children ?? availableParallelism();
  const { submit, crew, close } = openPool(command, places, options);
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
    // A fold may be long and yet go on: each combine is watched by itself.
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
      // The last batch begins while less than the fuel of one is used, and so does the last turn.
      fuel: 2n * batchFuelMax + (isShared ? laneFuelUsedMax : 0n),
    };
    const timeout: TaskTimeout = { wallMs: guard(batchFuelMax), each: 'step' };
    return callOutcome(await submit(task, timeout, signal, runs[0]!.turn ?? turns[0]!.programPath));
  };
  return {
    width: () => places,
    runTurn: (run, signal) => runTurns([run], false, signal),
    runSharedLane: (runs, signal) => runTurns(runs, true, signal),
    runSubtasks,
    runSubtask: async (run, signal) => (await runSubtasks([run], signal))[0]!,
    ...executorCalls(call, absolute),
    pids: () => [...crew.members].map(({ process: { pid } }) => pid),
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

/** A task that somebody waits for. */
type Waiting = {
  readonly task: Task;
  readonly guard: TaskTimeout;
  readonly turn: string;
  /** Answers; a second answer is not heard. */
  readonly settle: (result: TaskResult) => void;
  /** Where it was begun; null before that. */
  member: Member | null;
};

function openPool(command: ChildCommand, places: number, options: ExecutorOptions): Pool {
  const { sliceMs = sliceMsDefault, haltedCountMax = haltedCountMaxDefault } = options;
  const { haltedBytesMax = defaultHaltedBytesMax(), graceMs = graceMsDefault } = options;
  const { recycleTaskCount = 65_536, recycleBytes = 768 * 1024 * 1024 } = options;
  const watch = options.watch ?? (() => undefined);
  const order = rotation<Waiting>();
  let closed = false;

  const all = (): Member[] => [...crew.members];
  const idle = (): Member[] => all().filter(({ task }) => task === null);
  const running = (): Member[] => all().filter(({ task, halted }) => task !== null && !halted);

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

  /** Those that wait in memory must leave room for those that run: the largest one goes. */
  const boundMemory = (): void => {
    const held = all()
      .filter(({ halted }) => halted)
      .map((member) => ({ member, bytes: member.process.residentBytes() }))
      .sort((a, b) => a.bytes - b.bytes);
    let bytes = held.reduce((sum, each) => sum + each.bytes, 0);
    while (bytes > haltedBytesMax) {
      const largest = held.pop()!;
      bytes -= largest.bytes;
      const reason = `halted tasks held more than ${haltedBytesMax} bytes, this one the most`;
      largest.member.task!.settle({ kind: 'local', class: 'host-oom', reason });
      release(largest.member);
    }
  };

  /** Takes a halted or running task from its child, and the child from us. */
  const release = (member: Member): void => {
    const { task } = member;
    if (task !== null) order.drop(task.turn, task);
    clearTimeout(member.slice);
    crew.dismiss(member);
  };

  /** Nobody waits for its task any more. */
  const abandon = (member: Member): void => {
    clearTimeout(member.slice);
    if (member.long) release(member);
    else member.slice = setTimeout(() => release(member), graceMs);
  };

  const isHeavy = (member: Member): boolean => {
    const nowMs = performance.now();
    if (nowMs - member.weighedMs < weighMs) return false;
    member.weighedMs = nowMs;
    return member.process.residentBytes() > recycleBytes;
  };

  const begin = async (member: Member, waiting: Waiting): Promise<void> => {
    member.task = waiting;
    waiting.member = member;
    beginSlice(member);
    watch({ kind: 'begun', turn: waiting.turn });
    const result = await member.process.run(waiting.task, waiting.guard);
    order.drop(waiting.turn, waiting);
    clearTimeout(member.slice);
    // It may have said the last word just before it was halted.
    if (member.halted) member.process.goOn();
    member.halted = false;
    member.long = false;
    member.task = null;
    member.taskCount += 1;
    const worn = member.process.worn() || isHeavy(member);
    if (worn || member.process.lost() || member.taskCount >= recycleTaskCount) crew.dismiss(member);
    watch({ kind: 'ended', turn: waiting.turn });
    waiting.settle(result);
    pump();
  };

  /** Gives a place to what came next: its own child back, or one that is idle. */
  const serve = (waiting: Waiting): void => {
    const { member } = waiting;
    if (member === null) return void begin(idle()[0]!, waiting);
    beginSlice(member);
    member.process.goOn();
    watch({ kind: 'resumed', turn: waiting.turn });
  };

  const pump = (): void => {
    if (closed) return;
    const anybody = { turn: () => true };
    for (;;) {
      const begin = idle().length > 0;
      const next = running().length < places ? order.next({ ...anybody, begin }) : null;
      if (next !== null) serve(next);
      else if (!relieve(begin)) break;
    }
    engage();
  };

  /** Gives the place of one whose slice is over to another turn, if one could run. */
  const relieve = (begin: boolean): boolean => {
    for (const member of running()) {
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

  /** Turns that wait and have no child. */
  const newcomerCount = (): number => {
    const busy = new Set(all().map(({ task }) => task?.turn));
    return order.waitingTurns().filter((turn) => !busy.has(turn)).length;
  };
  /** Starts a child for each place that is wanted, and for newcomers that long tasks hold up. */
  const engage = (): void => {
    const vacant = Math.min(order.waitingCount(), places - idle().length - running().length);
    const soonFree = all().filter(({ long }) => !long).length;
    const lacking = soonFree < places ? Math.min(newcomerCount(), places) - soonFree : 0;
    for (let more = Math.max(vacant, lacking) - crew.starting(); more > 0; more--)
      if (!crew.start((error) => order.next(newcomerOnly)?.settle(stopped(error.message)))) break;
  };
  const trimming = setInterval(() => {
    if (newcomerCount() > 0) return;
    // One may stay beside those that are busy, so that the next short task begins at once.
    const spare = Math.max(places - running().length, 1);
    for (const surplus of idle().slice(spare)) crew.dismiss(surplus);
  }, spareMs).unref();
  // A machine that starts no child answers each task, instead of trying for ever.
  const newcomerOnly = { begin: true, turn: () => true };

  const crew = gatherCrew(command, places + haltedCountMax, pump);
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

/** A child and what it is at. */
export type Member = {
  readonly process: SandboxProcess;
  /** What it was given and has not ended, running or halted. */
  task: Waiting | null;
  /** It waits for its turn, halted where the system can do that. */
  halted: boolean;
  /** Its slice is over: it goes on only because nobody else wants its place. */
  overdue: boolean;
  /** Its task has outlasted a slice. */
  long: boolean;
  slice: NodeJS.Timeout | undefined;
  taskCount: number;
  /** When its memory was last looked at. */
  weighedMs: number;
};

export type PoolState = {
  readonly members: ReadonlySet<Member>;
  /** Children that come up and are not members yet. */
  readonly starting: () => number;
  /** Starts a child if there may be one more; `failed` is told when none came up. */
  readonly start: (failed: (error: Error) => void) => boolean;
  readonly dismiss: (member: Member) => void;
  /** Starts one child. @throws {@link ExecutorError} */
  readonly startFirst: () => Promise<void>;
  /** Kills all; resolves when none is left. */
  readonly close: () => Promise<void>;
};

/** No children yet. `changed` is called when one has come or gone. */
export function gatherCrew(
  command: ChildCommand,
  countMax: number,
  changed: () => void,
): PoolState {
  const members = new Set<Member>();
  const leaving = new Set<SandboxProcess>();
  let starting = 0;
  let closed = false;
  /** How many the machine let us have when it refused one more; until one of them ends. */
  let granted = countMax;

  const dismiss = (member: Member): void => {
    if (!members.delete(member)) return;
    leaving.add(member.process);
    void member.process.exited.then(() => leaving.delete(member.process));
    member.process.kill();
  };
  const startOne = async (): Promise<void> => {
    const child = startProcess(command);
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
