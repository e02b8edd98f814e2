/**
 * Runs the kernel's large tasks in a few threads, which all tables and nodes of a process share.
 *
 * Each bucket belongs to one thread, whose cache therefore has its latest chunks. A thread works in *rounds*:
 * it gets tasks of one table, and stages about 2.5 MiB of chunks. The main thread gives those their offsets
 * and checksums, and appends them. Files therefore still have one writer, and no gaps. No memory is shared: a
 * thread's buffer moves with each message.
 *
 * A thread can only succeed. Whatever it leaves, because its kernel declines, a file is gone or the thread
 * has died, the caller does on the main thread, which also decides whether a chunk is lost.
 */
import { EventEmitter } from 'node:events';
import { availableParallelism } from 'node:os';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { lineFeed } from '../../../../../protocol/bytes.ts';
import { decodeStubs, encodeStubs, placeOfStub } from '../../../../sandbox/trie/chunks.ts';
import {
  isTaskDone,
  type KernelTask,
  restOfTask,
  settledStub,
  type TrieKernel,
} from '../../../../sandbox/trie/kernel.ts';
import type { RoundReply, RoundRequest, SentTask, WorkerData } from './kernel-worker.ts';
import type { Segments } from './segments.ts';

/** The threads belong to the process, so each node that keeps a log listens here. */
export const threadDeaths = new EventEmitter<{ died: [reason: string] }>().setMaxListeners(0);

const script = new URL(`./kernel-worker${extname(import.meta.url)}`, import.meta.url);
/** More would wait for the main thread, which stores what all of them stage. */
const threadCountMax = 4;
/** For all threads together. */
const cacheBytes = 16 * 1024 * 1024;
/** Equal to the size of `output` in chunks.h. */
const bufferBytes = 4 * 1024 * 1024;
/** The lines of one round. Their chunks usually fill it. */
const roundLineBytesMax = 1024 * 1024;
/** Tasks with fewer rows take a few milliseconds, so a thread would only delay them. */
export const threadRowCountMin = 256;
/** Relocating this many chunks takes about as long as changing one row. */
const chunksPerRow = 4;
/** Milliseconds before a dead thread is replaced, so that a lasting fault costs little. */
const restartMs = 60_000;
/** A thread keeps few objects. */
const resourceLimits = { maxYoungGenerationSizeMb: 2, maxOldGenerationSizeMb: 64 };

/** At most one task for each bucket. */
export type BucketTasks<Task extends KernelTask> = ReadonlyMap<number, Task>;

/** `id` names the table's chunks in the caches. */
type ThreadTable = {
  readonly id: number;
  readonly separator: string | null;
  readonly segments: Segments;
  readonly kernel: TrieKernel;
};

/** `task` is what remains to do. */
type ThreadJob = {
  readonly table: ThreadTable;
  readonly signal: AbortSignal;
  readonly ended: PromiseWithResolvers<void>;
  task: KernelTask;
};

/** Describes the first jobs, and copies as many whole lines as fit into the buffer. */
function sentTasks(jobs: readonly ThreadJob[], buffer: Uint8Array): SentTask[] {
  const tasks: SentTask[] = [];
  let from = 0;
  for (const { task } of jobs) {
    const top = encodeStubs(task.top === null ? [] : [task.top]);
    if (!('lines' in task)) {
      tasks.push({ ...task, top });
      continue;
    }
    const fitting = task.lines.subarray(0, roundLineBytesMax - from);
    const lines = fitting.subarray(0, fitting.lastIndexOf(lineFeed) + 1);
    // The kernel declines a first task without a line.
    if (lines.length === 0 && tasks.length > 0) break;
    buffer.set(lines, from);
    tasks.push({ top, from, to: from + lines.length });
    from += lines.length;
  }
  return tasks;
}

class KernelThread {
  readonly #data: WorkerData;
  /** Null while the thread has it. */
  #buffer: Uint8Array<ArrayBuffer> | null = null;
  #worker: Worker | null = null;
  #restartAtMs = 0;
  #waiting: ThreadJob[] = [];
  #isRunning = false;
  #reply: ((reply: RoundReply | null) => void) | null = null;
  #lastStart: number | null = null;

  constructor(ownCacheBytes: number) {
    this.#data = { cacheBytes: ownCacheBytes };
  }

  add(job: ThreadJob): void {
    this.#waiting.push(job);
    if (this.#isRunning) return;
    this.#isRunning = true;
    // The caller's other buckets join the first round.
    queueMicrotask(() => void this.#run());
  }

  /** Unfinished jobs wait behind the others, so that a large table delays another one by a round at a time. */
  async #run(): Promise<void> {
    while (this.#waiting.length > 0) {
      const { table } = this.#waiting[0]!;
      const jobs = this.#waiting.filter((job) => job.table === table);
      this.#waiting = this.#waiting.filter((job) => job.table !== table);
      try {
        const wanted = jobs.filter(({ signal }) => !signal.aborted);
        const unfinished = wanted.length === 0 ? [] : await this.#round(table, wanted);
        this.#waiting.push(...unfinished);
        for (const job of jobs) if (!unfinished.includes(job)) job.ended.resolve();
      } catch (error) {
        for (const job of jobs) job.ended.reject(error);
      }
    }
    this.#isRunning = false;
    this.#worker?.unref();
  }

  /** Returns the jobs that need another round. @throws StorageError */
  async #round(table: ThreadTable, jobs: readonly ThreadJob[]): Promise<readonly ThreadJob[]> {
    const offsets = jobs.map(({ task }) => (task.top ? placeOfStub(task.top)!.oldest : Infinity));
    const buffer = this.#buffer ?? new Uint8Array(bufferBytes);
    this.#buffer = null;
    const reply = await this.#ask({
      buffer,
      tableId: table.id,
      separator: table.separator,
      segments: table.segments.filesFrom(Math.min(...offsets)),
      tasks: sentTasks(jobs, buffer),
    });
    if (reply === null) return [];
    this.#buffer = reply.buffer;
    const { stagedBytes, results } = reply;
    const chunkCount = results.reduce((sum, result) => sum + (result?.chunkCount ?? 0), 0);
    const start =
      stagedBytes === 0
        ? table.segments.end
        : table.kernel.storeStaged(reply.buffer.subarray(0, stagedBytes), chunkCount);
    if (start === undefined) return [];
    if (this.#worker !== null) this.#lastStart = start;
    const unfinished = jobs.slice(results.length);
    for (const [at, result] of results.entries()) {
      if (result === null) continue;
      const job = jobs[at]!;
      const top = settledStub(decodeStubs(result.top)[0] ?? null, start);
      job.task = restOfTask(job.task, { ...result, top });
      if (!isTaskDone(job.task)) unfinished.push(job);
    }
    return unfinished;
  }

  /** Null if the thread is dead. */
  #ask(request: Omit<RoundRequest, 'lastStart'>): Promise<RoundReply | null> {
    return new Promise((resolve) => {
      this.#worker ??= this.#start();
      if (this.#worker === null) return resolve(null);
      this.#reply = resolve;
      this.#worker.ref();
      this.#worker.postMessage({ ...request, lastStart: this.#lastStart } satisfies RoundRequest, [
        request.buffer.buffer,
      ]);
      this.#lastStart = null;
    });
  }

  #start(): Worker | null {
    if (performance.now() < this.#restartAtMs) return null;
    let failure: unknown;
    const died = (cause: unknown): null => {
      threadDeaths.emit('died', `${cause}`);
      this.#worker = null;
      this.#restartAtMs = performance.now() + restartMs;
      this.#reply?.(null);
      return null;
    };
    this.#lastStart = null;
    try {
      // The flags of an application that embeds a node may not suit this script.
      return new Worker(script, { workerData: this.#data, execArgv: [], resourceLimits })
        .on('message', (reply: RoundReply) => this.#reply!(reply))
        .on('error', (error) => (failure = error))
        .on('exit', (code) => died(failure ?? `it ended with code ${code}`));
    } catch (error) {
      // The system or the permission model of Node.js has refused a thread.
      return died(error);
    }
  }
}

/** Each of its threads starts with its first task. */
export type ThreadPool = readonly KernelThread[];

export function threadPool(count: number): ThreadPool {
  return Array.from({ length: count }, () => new KernelThread(Math.floor(cacheBytes / count)));
}

let processPool: ThreadPool | undefined;

/** One core is left to the main thread. */
function poolOfProcess(): ThreadPool {
  processPool ??= threadPool(Math.max(1, Math.min(availableParallelism() - 1, threadCountMax)));
  return processPool;
}

function isLarge(tasks: Iterable<KernelTask>): boolean {
  let rowCount = 0;
  for (const task of tasks) {
    if ('lines' in task)
      for (
        let at = 0;
        at >= 0 && at < task.lines.length && rowCount < threadRowCountMin;
        rowCount++
      )
        at = task.lines.indexOf(lineFeed, at) + 1 || -1;
    else rowCount += task.countMax / chunksPerRow;
  }
  return rowCount >= threadRowCountMin;
}

/** One table's access to the threads. */
export class KernelThreads {
  readonly #table: ThreadTable;
  /** Tests use a pool of their own. */
  pool: ThreadPool | undefined;

  constructor(table: ThreadTable) {
    this.#table = table;
  }

  /**
   * Stores the results of as much of the tasks as the threads can do, and returns the rest of each task.
   * No work outlives the call. @throws StorageError; the signal's reason
   */
  async advance<Task extends KernelTask>(
    tasks: BucketTasks<Task>,
    signal: AbortSignal,
  ): Promise<BucketTasks<Task>> {
    if (!isLarge(tasks.values())) return tasks;
    const pool = this.pool ?? poolOfProcess();
    const jobs = Array.from(tasks, ([bucket, task]) => {
      const job = { table: this.#table, signal, ended: Promise.withResolvers<void>(), task };
      pool[bucket % pool.length]!.add(job);
      return { bucket, job };
    });
    for (const outcome of await Promise.allSettled(jobs.map(({ job }) => job.ended.promise)))
      if (outcome.status === 'rejected') throw outcome.reason;
    signal.throwIfAborted();
    return new Map(jobs.map(({ bucket, job }) => [bucket, job.task]));
  }
}
