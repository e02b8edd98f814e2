/** One sandbox process: starts it, sends it one task at a time, and kills it. */

import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { constants, getPriority, setPriority } from 'node:os';
import { resolve } from 'node:path';
import { ProtocolError, tryOrNull } from '../../../protocol/errors.ts';
import { immediate } from '../../base/async.ts';
import type { StoredGroup } from '../../base/interfaces.ts';
import { type Answerer, serveQuestions } from './channel.ts';
import { entryAnswerer } from './entry-channel.ts';
import { answers } from './outcome.ts';
import { changeAnswerer, rowAnswerer } from './row-channel.ts';
import type { ChildCommand } from './sandbox.ts';
import {
  type ChildMessage,
  type ParentMessage,
  packItems,
  partItemCount,
  type Task,
  type TaskResult,
  type TaskTimeout,
  type TransactTask,
} from './task.ts';

/** Milliseconds that a child may take to start on a busy computer. */
const startMsMax = 30_000;
const stepMsMax = 250;
/** A child whose task gets no CPU time for this long is reported as stuck. */
const stuckMs = 10_000;
const stderrCharactersMax = 2_000;

export type ExecutorErrorDetail =
  | { readonly code: 'EXECUTOR_START'; readonly reason: string }
  | {
      readonly code: 'EXECUTOR_ENGINE';
      /** The name of the failing test vector in spec/vectors/execution.json. */
      readonly vector: string;
      readonly expected: string;
      readonly found: string;
    };

/** This computer cannot run sandboxed children, or its engine does not follow the specification. */
export class ExecutorError extends ProtocolError<ExecutorErrorDetail> {
  constructor(detail: ExecutorErrorDetail, options?: ErrorOptions) {
    super(detail, describe(detail), options);
  }
}

function describe(detail: ExecutorErrorDetail): string {
  switch (detail.code) {
    case 'EXECUTOR_START':
      return `the sandbox did not start: ${detail.reason}; a node needs the sandbox to run jobs`;
    case 'EXECUTOR_ENGINE': {
      const { vector, expected, found } = detail;
      return `this WebAssembly engine cannot run jobs, because it fails "${vector}": expected ${expected}, found ${found}`;
    }
  }
}

/** @param options - The cause. */
export function startError(reason: string, options?: ErrorOptions): ExecutorError {
  return new ExecutorError({ code: 'EXECUTOR_START', reason }, options);
}

/** A child has ended without being asked to, or makes no progress. */
export type SandboxFailure = { readonly kind: 'died' | 'stuck'; readonly reason: string };

export type SandboxProcess = {
  readonly pid: number;
  /**
   * Resolves when the child is ready for tasks.
   * @throws {@link ExecutorError}
   */
  readonly ready: Promise<void>;
  /** Resolves when the child has exited. */
  readonly exited: Promise<void>;
  /** Runs one task, never two at once. Never rejects. Times in the result exclude time spent halted. */
  readonly run: (task: Task, guard: TaskTimeout) => Promise<TaskResult>;
  /**
   * Suspends the child, even in the middle of an item, and pauses its timeout. If the system cannot
   * suspend a process, the child keeps running alongside the others.
   */
  readonly halt: () => void;
  readonly goOn: () => void;
  /** The child's current memory in bytes if the system reports it, otherwise as of its last task. */
  readonly residentBytes: () => number;
  /** Whether the child asked to be replaced. */
  readonly worn: () => boolean;
  /** Whether the child has exited or has been killed. */
  readonly lost: () => boolean;
  readonly kill: () => void;
};

/** All children of this process. None may outlive it. */
const alive = new Set<ChildProcess>();
process.on('exit', () => {
  for (const child of alive) child.kill('SIGKILL');
});

type Pending = {
  readonly answerer: Answerer | null;
  readonly settle: (result: TaskResult) => void;
  readonly watch: WallWatch;
};

/** Windows has no signal that suspends a process. */
const canHalt = process.platform !== 'win32';

const local = (failure: 'timeout' | 'killed', reason: string): TaskResult => ({
  kind: 'local',
  class: failure,
  reason,
});

/** With ten steps, a child gets about a tenth of the time of others, so a busy node still finishes its scans. */
function lowerPriority(pid: number): void {
  const steps = constants.priority.PRIORITY_BELOW_NORMAL;
  setPriority(pid, Math.min(getPriority() + steps, constants.priority.PRIORITY_LOW));
}

/** Starts a child. */
export function startProcess(
  { command, args, isBackground }: ChildCommand,
  onFailure?: (failure: SandboxFailure) => void,
): SandboxProcess {
  const child = spawn(command, args, {
    cwd: '/',
    env: {},
    stdio: ['pipe', 'pipe', 'pipe', 'ipc'],
    serialization: 'advanced',
  });
  alive.add(child);
  raiseOomScore(child.pid);
  if (isBackground && child.pid !== undefined) lowerPriority(child.pid);
  let stderrTail = '';
  child.stderr!.on('data', (text: Buffer) => {
    stderrTail = (stderrTail + text.toString()).slice(-stderrCharactersMax);
  });
  let pending: Pending | null = null;
  let residentBytes = 0;
  let worn = false;
  const workedMs = processorClock(child.pid);
  let announce: () => void;
  let fail: (error: ExecutorError) => void;
  const ready = new Promise<void>((resolve, reject) => {
    announce = resolve;
    fail = reject;
  });
  ready.catch(() => {});
  const startTimer = setTimeout(() => child.kill('SIGKILL'), startMsMax);
  const health = watchHealth(child.pid, () => pending?.watch, onFailure);
  /** Kills a child that misbehaves, and fails its task. */
  const abort = (failure: 'timeout' | 'killed', reason: string): void => {
    health.report({ kind: failure === 'timeout' ? 'stuck' : 'died', reason });
    child.kill('SIGKILL');
    pending?.settle(local(failure, reason));
  };

  const exited = new Promise<void>((resolve) => {
    const gone = (reason: string, options?: ErrorOptions): void => {
      alive.delete(child);
      clearTimeout(startTimer);
      const last = stderrTail.trim();
      const text = last === '' ? reason : `${reason}: ${last}`;
      health.report({ kind: 'died', reason: text });
      fail(startError(text, options));
      pending?.settle(local('killed', text));
      resolve();
    };
    child.once('error', (cause) => gone(cause.message, { cause }));
    child.once('exit', (code, signal) => {
      // A terminal or a service manager stops a node together with its children.
      if (pending === null && (signal === 'SIGINT' || signal === 'SIGTERM')) health.stop();
      gone(`the sandbox process ended with ${signal ?? `code ${code}`}`);
    });
  });

  child.on('message', (message: ChildMessage | null) => {
    if (message?.kind === 'ready') {
      clearTimeout(startTimer);
      keepAlive(child, pending !== null);
      announce();
    } else if (message?.kind === 'step') pending?.watch.step();
    else if (message?.kind === 'end') {
      residentBytes = message.residentBytes;
      worn = message.worn;
      pending?.settle(message.result);
    }
  });

  serveQuestions(
    child.stdout!,
    child.stdin!,
    () => pending?.answerer ?? null,
    () => abort('killed', 'invalid request from the sandbox process'),
  );

  const run = (task: Task, guard: TaskTimeout): Promise<TaskResult> =>
    new Promise((resolve) => {
      const watch = watchWall(guard, workedMs, () =>
        abort('timeout', `no response within ${guard.wallMs} ms`),
      );
      keepAlive(child, true);
      pending = {
        answerer: answererOf(task),
        watch,
        settle: (result) => {
          const ranMs = watch.stop();
          pending = null;
          keepAlive(child, false);
          const isValid = answers(task, result);
          if (!isValid) child.kill('SIGKILL');
          resolve(
            isValid
              ? timed(result, ranMs)
              : local('killed', 'invalid reply from the sandbox process'),
          );
        },
      };
      // A progress message costs both processes as much as a small item.
      const stepMs = Math.min(guard.wallMs / 32, stepMsMax);
      void send(child, { kind: 'task', task, stepMs }, (reason) =>
        pending?.settle(local('killed', reason)),
      );
    });

  return {
    pid: child.pid ?? 0,
    ready,
    exited,
    run,
    halt: () => {
      if (sendSignal(child, 'SIGSTOP')) pending?.watch.halt();
    },
    goOn: () => {
      if (sendSignal(child, 'SIGCONT')) pending?.watch.goOn();
    },
    residentBytes: () => residentNow(child.pid) ?? residentBytes,
    worn: () => worn,
    lost: () => isLost(child),
    kill: () => {
      health.stop();
      // Keep the event loop alive for callers that are waiting for the child to exit.
      child.ref();
      child.kill('SIGKILL');
    },
  };
}

type HealthWatch = {
  /** Passes on only a child's first failure, and none after `stop`. */
  readonly report: (failure: SandboxFailure) => void;
  readonly stop: () => void;
};

/** Notices a stuck child long before its timeout, which is extended while it gets no CPU time. */
function watchHealth(
  pid: number | undefined,
  watchOfTask: () => WallWatch | undefined,
  onFailure: ((failure: SandboxFailure) => void) | undefined,
): HealthWatch {
  let isStopped = false;
  let before: { readonly watch: WallWatch; readonly workedMs: number | null } | undefined;
  const timer = setInterval(() => {
    const watch = watchOfTask();
    const now = watch?.isHalted() === false ? { watch, workedMs: processorMs(pid) } : undefined;
    const isSameTask = now !== undefined && now.watch === before?.watch;
    if (isSameTask && now.workedMs !== null && now.workedMs === before?.workedMs)
      report({ kind: 'stuck', reason: `its task got no CPU time for ${stuckMs} ms` });
    before = now;
  }, stuckMs).unref();
  const stop = (): void => {
    isStopped = true;
    clearInterval(timer);
  };
  const report = (failure: SandboxFailure): void => {
    if (!isStopped) onFailure?.(failure);
    stop();
  };
  return { report, stop };
}

function answererOf(task: Task): Answerer | null {
  if (task.kind === 'machine') return entryAnswerer(task.entry!);
  if (task.kind !== 'transact') return null;
  const { rows, stored } = task;
  return stored ? changeAnswerer(stored as StoredGroup, rows!) : rowAnswerer(task.task, rows!);
}

/** An idle child must not keep its parent alive. The child exits when the channel closes. */
function keepAlive(child: ChildProcess, needed: boolean): void {
  const parts = [child, child.channel, ...(child.stdio.slice(0, 3) as (Socket | null)[])];
  for (const part of parts) needed ? part?.ref() : part?.unref();
}

/**
 * Sends a task, preceded by its items in parts. A million paths in one message would block this
 * process for a second.
 */
async function send(
  child: ChildProcess,
  whole: Extract<ParentMessage, { kind: 'task' }>,
  failed: (reason: string) => void,
): Promise<void> {
  const post = (message: ParentMessage): void => {
    child.send(message, (error) => {
      if (error !== null) failed(error.message);
    });
  };
  const { task } = whole;
  if (task.kind === 'machine') return post({ ...whole, task: { ...task, entry: null } });
  if (task.kind === 'transact') return post({ ...whole, task: withoutFunctions(task) });
  if (task.kind !== 'subtasks') return post(whole);
  const { items } = task;
  for (let first = 0; first < items.length; first += partItemCount) {
    if (first > 0) await immediate();
    const part = items.slice(first, first + partItemCount);
    // Use absolute paths, because the child has a different working directory.
    post({ kind: 'items', part: packItems(part, resolve) });
  }
  post({ ...whole, task: { ...task, items: [] } });
}

function withoutFunctions({ stored, ...task }: TransactTask): TransactTask {
  if (stored === undefined) return { ...task, rows: null };
  const { changesFrom: _, ...sent } = stored;
  return { ...task, rows: null, stored: sent };
}

/** Caps the times that a child reports, which include halts because the child cannot detect them. */
function timed(result: TaskResult, ranMs: number): TaskResult {
  if (result.kind === 'subtasks') {
    const results = result.results.map((one) => {
      return { ...one, slowestItemMs: Math.min(one.slowestItemMs, ranMs) };
    });
    return { ...result, results };
  }
  return result.kind === 'value' ? { ...result, wallMs: Math.min(result.wallMs, ranMs) } : result;
}

/** Makes Linux kill the child first when memory runs out, so that a task is lost and not the node. */
function raiseOomScore(pid: number | undefined): void {
  if (process.platform !== 'linux' || pid === undefined) return;
  try {
    writeFileSync(`/proc/${pid}/oom_score_adj`, '1000');
  } catch {
    // The child has exited, or the system denies access. Linux then kills the largest process.
  }
}

/** The resident memory of a process in bytes; null if the system has no /proc file for it. */
function residentNow(pid: number | undefined): number | null {
  const status = tryOrNull(() => readFileSync(`/proc/${pid}/status`, 'utf8'));
  const match = /^VmRSS:\s+(\d+) kB$/m.exec(status ?? '');
  return match && Number(match[1]) * 1024;
}

/**
 * The CPU time of a process in milliseconds; null if the system has no /proc file for it. Linux
 * reports it in hundredths of a second.
 */
function processorMs(pid: number | undefined): number | null {
  const stat = tryOrNull(() => readFileSync(`/proc/${pid}/stat`, 'utf8'));
  const match = /^.*\) (?:\S+ ){11}(\d+) (\d+) /s.exec(stat ?? '');
  return match && 10 * (Number(match[1]) + Number(match[2]));
}

/** {@link processorMs}, cached for up to `ageMsMax`, because a read costs as much as a small item. */
type ProcessorClock = (ageMsMax: number) => number | null;

function processorClock(pid: number | undefined): ProcessorClock {
  let last = { ms: null as number | null, atMs: Number.NEGATIVE_INFINITY };
  return (ageMsMax) => {
    const atMs = performance.now();
    if (atMs - last.atMs >= ageMsMax) last = { ms: processorMs(pid), atMs };
    return last.ms;
  };
}

/** Maximum consecutive timeout extensions for a child that got no CPU time, since it may be hung. */
const extensionCountMax = 16;

type WallWatch = {
  /** Records progress. */
  readonly step: () => void;
  readonly halt: () => void;
  readonly goOn: () => void;
  readonly isHalted: () => boolean;
  /** Stops the watch and returns the elapsed milliseconds, excluding halts. */
  readonly stop: () => number;
};

/**
 * Calls `expired` once the guard's time has passed without the required progress. Time in which the
 * child got no CPU, because the computer was asleep or busy, does not count.
 * @see spec/protocol/execution.md X74
 */
function watchWall(
  { wallMs, each }: TaskTimeout,
  workedMs: ProcessorClock,
  expired: () => void,
): WallWatch {
  let steps = 0;
  let extensions = 0;
  // Sharing one reading among several tasks and steps shortens the timeout by at most this much.
  const ageMsMax = wallMs / 16;
  /** The child's CPU time when the timeout started. */
  let hadMs = workedMs(ageMsMax);
  let stopped = false;
  let halted = false;
  /** When the current interval started or resumed, and how much of it remains. */
  let sinceMs = performance.now();
  let leftMs = wallMs;
  /** Milliseconds of running time before the current interval. */
  let ranMs = 0;
  let timer: NodeJS.Timeout | undefined;
  const look = (): void => {
    const seen = steps;
    // This process may itself have been busy, so first read what the child has sent in the meantime.
    setImmediate(() => {
      if (stopped || halted) return;
      if (each === 'step' && steps !== seen) return;
      const hasMs = workedMs(0);
      const lackMs = hasMs === null ? 0 : wallMs - (hasMs - (hadMs ?? 0));
      if (lackMs <= wallMs / 8 || extensions === extensionCountMax) return expired();
      extensions += 1;
      pass();
      leftMs = lackMs;
      arm();
    });
  };
  const arm = (): void => {
    sinceMs = performance.now();
    clearTimeout(timer);
    if (!stopped && !halted) timer = setTimeout(look, Math.max(leftMs, 1));
  };
  const pass = (): void => {
    const passedMs = halted ? 0 : performance.now() - sinceMs;
    ranMs += passedMs;
    leftMs -= passedMs;
  };
  arm();
  return {
    step: () => {
      steps += 1;
      if (each !== 'step') return;
      pass();
      leftMs = wallMs;
      extensions = 0;
      hadMs = workedMs(ageMsMax);
      arm();
    },
    halt: () => {
      pass();
      halted = true;
      clearTimeout(timer);
    },
    goOn: () => {
      if (!halted) return;
      halted = false;
      arm();
    },
    isHalted: () => halted,
    stop: () => {
      pass();
      stopped = true;
      clearTimeout(timer);
      return ranMs;
    },
  };
}

function isLost(child: ChildProcess): boolean {
  return child.killed || child.exitCode !== null || child.signalCode !== null;
}

/** Suspends or resumes a child. Returns whether the signal was sent. */
function sendSignal(child: ChildProcess, name: 'SIGSTOP' | 'SIGCONT'): boolean {
  // Not `child.kill`, which would mark the child as killed. The pid still belongs to the child,
  // because it is released only with the event that sets `exitCode`.
  if (!canHalt || isLost(child) || child.pid === undefined) return false;
  try {
    return process.kill(child.pid, name);
  } catch {
    return false; // The child is exiting.
  }
}
