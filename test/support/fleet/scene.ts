/** A seat's fleet and its workers in this process, with a real NATS server and fake sandboxes. */
import { mkdtemp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { nativeSha256 } from '../../../node/base/crypto.ts';
import type { Executor, SubtaskOutcome, SubtaskRun } from '../../../node/base/interfaces.ts';
import type { FleetLogin } from '../../../node/validator/fleet/connection.ts';
import { type Fleet, type FleetOptions, openFleet } from '../../../node/validator/fleet/fleet.ts';
import { runWorker } from '../../../node/validator/fleet/worker.ts';
import { readWorkerSettings } from '../../../node/validator/operator/fleet-worker.ts';
import { type Blobs, openBlobStore } from '../../../node/validator/storage/blobs/blobs.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { until } from '../until.ts';
import type { TestFleet } from './nats.ts';

const program = new Uint8Array([1, 2, 3]);
export const quiet = { info: () => undefined, warn: () => undefined };

/** The index of the first item. */
export function indexOf({ items: [first] }: SubtaskRun): number {
  return first?.kind === 'generated' ? first.index : 0;
}

/** A well-formed outcome for a subtask. Its value defaults to the index of the first item. */
export function outcomeOf(
  run: SubtaskRun,
  value: Uint8Array = Uint8Array.of(indexOf(run)),
): SubtaskOutcome {
  const count = run.items.length;
  const [hashes, folds] = [new Uint8Array(32 * count), new Uint8Array(32 * (count - 1))];
  const last = count > 1 ? folds : hashes;
  last.set(nativeSha256(value), last.length - 32);
  const spent = { itemMax: 1n, combineMax: 0n, combineSum: 0n, memoryBytesMax: 0, used: 1n };
  const states = new Uint8Array(count).fill(1);
  const rest = { combineFailed: false, mapFuel: 1n, spent, slowestItemMs: 0 };
  return { kind: 'done', states, hashes, folds, value, ...rest };
}

export const honest: Executor['runSubtask'] = async (run) => outcomeOf(run);

export type SceneWorker = {
  /** The subtasks that the worker has started, by {@link indexOf}. */
  readonly begun: readonly number[];
  readonly cache: Blobs;
  /** Stops the worker as SIGTERM does. */
  readonly stop: () => Promise<void>;
  /** The error with which the worker ended, if any. */
  readonly error: () => unknown;
};

export type SceneWorkerOptions = { cores?: number; drainMs?: number; quotaBytes?: number };

export type FleetScene = {
  readonly fleet: Fleet;
  /** The subtasks that the seat has run itself. */
  readonly onSeat: readonly number[];
  readonly lane: (windowMs?: number) => ReturnType<Fleet['lane']>;
  /** A subtask with these items, or with the generated item at this index. */
  readonly runOf: (items: number | SubtaskRun['items']) => SubtaskRun;
  readonly loginOf: (name: string) => Promise<FleetLogin>;
  /** Starts a worker, and resolves when the seat has accepted it. */
  readonly worker: (
    name: string,
    sandbox?: Executor['runSubtask'],
    options?: SceneWorkerOptions,
  ) => Promise<SceneWorker>;
  readonly close: () => Promise<void>;
};

export async function openScene(
  nats: TestFleet,
  options: Partial<FleetOptions> = {},
  ownSandbox = honest,
): Promise<FleetScene> {
  const programPath = join(nats.directory, 'program');
  await writeFile(programPath, program);
  const noting = (begun: number[], sandbox: Executor['runSubtask']): Executor => {
    const runSubtask: Executor['runSubtask'] = (run, signal) => {
      begun.push(indexOf(run));
      return sandbox(run, signal);
    };
    return { runSubtask } as Executor;
  };
  const onSeat: number[] = [];
  const fleet = openFleet({
    ...{ login: nats.seatLogin, leaseMs: 10_000, attempts: 3, recheck: 0, local: false },
    ...{ executor: noting(onSeat, ownSandbox), log: quiet, ...options },
  });
  await until('the seat connects', () => fleet.status().problem === null);
  const workers: SceneWorker[] = [];
  const loginOf = async (name: string) => (await readWorkerSettings(nats.fileOf(name))).login;
  return {
    ...{ fleet, onSeat, loginOf },
    lane: (windowMs = 3_600_000) =>
      fleet.lane({ nameAt: (at) => `subtask ${at}`, program: blobCid(program), windowMs }),
    runOf: (given) => {
      const isOne = typeof given === 'number';
      const items = isOne ? [{ kind: 'generated', index: given } as const] : given;
      const plan = items.flatMap((_, at) => (at === 0 ? [at] : [at, -1]));
      const fuel = { item: 1_000n, combine: 1_000n };
      return { programPath, parameters: program, items, plan, fuel, at: isOne ? given : 0 };
    },
    worker: async (
      name,
      sandbox = honest,
      { cores = 1, drainMs = 0, quotaBytes = 2 ** 28 } = {},
    ) => {
      const scratch = await mkdtemp(join(nats.directory, 'worker-'));
      const directory = join(scratch, 'blobs');
      const cache = await openBlobStore({ directory, quotaBytes, isTemporary: true });
      const [stopping, begun] = [new AbortController(), [] as number[]];
      const { promise: welcomed, resolve: joined } = Promise.withResolvers<void>();
      const parts = { cores, drainMs, cache, scratch, joined, log: quiet };
      let error: unknown = null;
      const ended = runWorker(
        { ...parts, login: await loginOf(name), executor: noting(begun, sandbox) },
        stopping.signal,
      ).catch((reason: unknown) => {
        error = reason;
      });
      const stop = (): Promise<void> => {
        stopping.abort();
        return ended;
      };
      workers.push({ begun, cache, stop, error: () => error });
      const worker = workers.at(-1)!;
      await Promise.race([welcomed, ended]);
      return worker;
    },
    close: async () => {
      await fleet.close();
      await Promise.all(workers.map(({ stop }) => stop()));
    },
  };
}
