/**
 * A thread of `kernel-threads.ts`. It reads a table's files, and stages new chunks with its own kernel.
 *
 * It writes no file, keeps none open between two rounds, and gives up a task at any fault.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { recent } from '../../../../../protocol/lru.ts';
import type { VersionFiles } from '../../../../base/interfaces.ts';
import { Chunks, decodeStubs, encodeStubs } from '../../../../sandbox/trie/chunks.ts';
import {
  isTaskDone,
  type KernelTask,
  limitKernelCache,
  restOfTask,
  type TaskProgress,
  TrieKernel,
} from '../../../../sandbox/trie/kernel.ts';
import { RoundFiles } from './round-files.ts';

/** The kernel has room for 4 MiB, and one more call can add about 1.25 MiB. */
const stagedBytesMax = 2.5 * 1024 * 1024;
/** The tables whose chunks stay in the cache. */
const tableCountMax = 256;

export type WorkerData = { readonly cacheBytes: number };

/** `top` is an encoded stub, or empty. `from` and `to` are the place of the lines in the buffer. */
export type SentTask = { readonly top: Uint8Array } & (
  | { readonly from: number; readonly to: number }
  | { readonly below: number; readonly countMax: number }
);

export type RoundRequest = {
  /** It comes with the lines, and goes back with the staged chunks, so that no round allocates one. */
  readonly buffer: Uint8Array<ArrayBuffer>;
  /** The offset at which the chunks of the last round were stored; null if they were not. */
  readonly lastStart: number | null;
  readonly tableId: number;
  readonly separator: string | null;
  readonly segments: VersionFiles['segments'];
  readonly tasks: readonly SentTask[];
};

export type RoundReply = {
  readonly buffer: Uint8Array<ArrayBuffer>;
  readonly stagedBytes: number;
  /** For the first tasks, and at least one. Null if the kernel has declined. */
  readonly results: readonly ((Omit<TaskProgress, 'top'> & { readonly top: Uint8Array }) | null)[];
};

const files = new RoundFiles();
const kernels = recent<TrieKernel>(tableCountMax);
/** What the last round has left in the kernel. */
let last: { readonly kernel: TrieKernel; staged: Uint8Array } | null = null;

function kernelOf({ tableId, separator }: RoundRequest): TrieKernel {
  const kernel =
    kernels.get(`${tableId}`) ?? new TrieKernel(files, separator, new Chunks(files, separator));
  kernels.set(`${tableId}`, kernel);
  return kernel;
}

function taskOf(sent: SentTask, buffer: Uint8Array): KernelTask {
  const top = decodeStubs(sent.top)[0] ?? null;
  return 'from' in sent ? { top, lines: buffer.subarray(sent.from, sent.to) } : { ...sent, top };
}

/** Works on a task until it is done, or the round has staged enough. */
function advance(
  round: NonNullable<typeof last>,
  whole: KernelTask,
): RoundReply['results'][number] {
  let task = whole;
  files.readsAheadBelow = 'below' in task ? task.below : 0;
  let lineBytes = 0;
  let chunkCount = 0;
  do {
    const done = round.kernel.stage(task, round.staged.length);
    if (done === undefined) return null;
    round.staged = done.staged;
    lineBytes += done.lineBytes;
    chunkCount += done.chunkCount;
    task = restOfTask(task, done);
  } while (!isTaskDone(task) && round.staged.length < stagedBytesMax);
  return { top: encodeStubs(task.top === null ? [] : [task.top]), lineBytes, chunkCount };
}

function runRound(request: RoundRequest): RoundReply {
  const { buffer } = request;
  if (request.lastStart !== null) last!.kernel.cacheStaged(last!.staged.length, request.lastStart);
  last = { kernel: kernelOf(request), staged: new Uint8Array(0) };
  files.segments = request.segments;
  const results: RoundReply['results'][number][] = [];
  for (const sent of request.tasks)
    if (last.staged.length < stagedBytesMax) results.push(advance(last, taskOf(sent, buffer)));
  files.close();
  buffer.set(last.staged);
  return { buffer, stagedBytes: last.staged.length, results };
}

limitKernelCache((workerData as WorkerData).cacheBytes);
parentPort!.on('message', (request: RoundRequest) => {
  parentPort!.postMessage(runRound(request), [request.buffer.buffer]);
});
