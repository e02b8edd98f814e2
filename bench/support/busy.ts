/** Another process that takes a fixed share of all cores, however much other work wants them. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { isMainThread, Worker, workerData } from 'node:worker_threads';
import { selfCpuMs } from './measure.ts';

/** Enough to win the share against the threads of four validators. */
const threadsPerCore = 16;
const pauseMs = 20;

export type BusyProcess = {
  /** The share of all cores that it has really used since it was started. */
  readonly share: () => Promise<number>;
  readonly stop: () => Promise<void>;
};

export async function startBusy(share: number): Promise<BusyProcess> {
  const child = fork(import.meta.filename, [`${share}`]);
  const ended = once(child, 'exit');
  const answer = async (): Promise<number> => {
    const failed = ended.then(() => Promise.reject(new Error('the busy process has ended')));
    return (await Promise.race([once(child, 'message'), failed]))[0];
  };
  await answer();
  return {
    share: () => {
      child.send('share');
      return answer();
    },
    stop: async () => {
      child.kill('SIGKILL');
      await ended;
    },
  };
}

const usedShare = (): number => selfCpuMs() / (1_000 * process.uptime() * availableParallelism());

function spin(share: number): never {
  const never = new Int32Array(new SharedArrayBuffer(4));
  for (;;) if (usedShare() > share) Atomics.wait(never, 0, 0, pauseMs);
}

if (!isMainThread) spin(workerData);
else if (process.argv[1] === import.meta.filename) {
  const threads = Array.from(
    { length: threadsPerCore * availableParallelism() },
    () => new Worker(import.meta.filename, { workerData: Number(process.argv[2]) }),
  );
  process.on('disconnect', () => process.exit());
  process.on('message', () => process.send!(usedShare()));
  await Promise.all(threads.map((thread) => once(thread, 'online')));
  process.send!(usedShare());
}
