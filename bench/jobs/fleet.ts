/** Measure what a fleet costs: a real nats-server, workers as processes, and the seat in this one. */
import { readdirSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { wait } from '../../node/base/async.ts';
import type { Executor } from '../../node/base/interfaces.ts';
import { encodePlaces } from '../../node/object-store/places.ts';
import { createExecutor } from '../../node/sandbox/executor/pool.ts';
import { type Fleet, type FleetOptions, openFleet } from '../../node/validator/fleet/fleet.ts';
import { readWorkerSettings } from '../../node/validator/operator/fleet-worker.ts';
import { installHashes } from '../../node/validator/runtime/hashes.ts';
import { type LaneDeps, runLane } from '../../node/validator/runtime/lanes/execute.ts';
import type { JobPlaces } from '../../node/validator/runtime/lanes/item-locations.ts';
import { type Blobs, openBlobStore } from '../../node/validator/storage/blobs/blobs.ts';
import { utf8 } from '../../protocol/bytes.ts';
import type { Job } from '../../protocol/job/job.ts';
import { blobCid } from '../../protocol/merkle/blob.ts';
import { type Cid, cidDigest } from '../../protocol/merkle/cid.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import { descendants, packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { startNats, type TestFleet, type TestProcess } from '../../test/support/fleet/nats.ts';
import { quiet } from '../../test/support/fleet/scene.ts';
import { primesProgram, signPrimes } from '../../test/support/nodes/in-process.ts';
import { startS3 } from '../../test/support/object-store/s3.ts';
import { until } from '../../test/support/until.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { exactly, paired, spread } from '../support/measure.ts';
import { words } from './words.ts';

const never = new AbortController().signal;
const zeros = new Uint8Array(32);
const subtaskMs = 300;
const mebibyte = 1024 * 1024;

type Rig = {
  readonly nats: TestFleet;
  readonly fleet: Fleet;
  readonly blobs: Blobs;
  readonly pool: Executor & { readonly pids: () => readonly number[] };
  /** An executor of the fleet for a job of this program. */
  readonly lane: (program: Uint8Array) => Executor;
  readonly joined: (cores: number) => Promise<void>;
};

/** The seat runs no subtask itself, and none is run twice. */
async function withRig(
  { lines, ...options }: Partial<FleetOptions> & { readonly lines?: string },
  use: (rig: Rig) => Promise<readonly Row[]>,
): Promise<readonly Row[]> {
  await installHashes();
  const nats = await startNats(['a', 'b'], lines);
  const directory = join(nats.directory, 'blobs');
  const blobs = await openBlobStore({ directory, quotaBytes: 2 ** 30, isTemporary: true });
  const pool = await createExecutor({ children: 1, readable: [directory] });
  const fleet = openFleet({
    ...{ login: nats.seatLogin, leaseMs: 10_000, attempts: 3, recheck: 0, local: false },
    ...{ executor: pool, log: quiet, ...options },
  });
  try {
    return await use({
      ...{ nats, fleet, blobs, pool },
      lane: (program) => fleet.lane({ nameAt: String, program, windowMs: 3_600_000 }).executor,
      joined: (cores) => until('workers join', () => fleet.status().cores === cores, 120_000),
    });
  } finally {
    await fleet.close();
    await pool.close();
    await nats.remove();
  }
}

/** Processor time of all threads of these processes, finer than the ticks of `stat`. Linux only. */
function cpuMsOf(pids: readonly number[]): number {
  let ns = 0;
  for (const pid of pids)
    for (const thread of readdirSync(`/proc/${pid}/task`))
      ns += Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1'), 10);
  return ns / 1e6;
}

const roles = ['seat', 'folds', 'server', 'worker', 'sandbox'] as const;
/** Processor time by role; `folds` is the sandbox of the seat. */
type Costs = Record<(typeof roles)[number] | 'wall', number>;

async function costsOf(rig: Rig, worker: TestProcess, act: () => Promise<unknown>): Promise<Costs> {
  const pid = worker.child.pid!;
  const others = (): number[] =>
    [rig.pool.pids(), [rig.nats.server().child.pid!], [pid], descendants(pid).slice(1)].map(
      cpuMsOf,
    );
  const before = others();
  const [ownBefore, atMs] = [process.cpuUsage(), performance.now()];
  await act();
  const [{ user, system }, wall] = [process.cpuUsage(ownBefore), performance.now() - atMs];
  const [folds, server, own, sandbox] = others().map((ms, at) => ms - before[at]!);
  const seat = (user + system) / 1_000;
  return { seat, folds: folds!, server: server!, worker: own!, sandbox: sandbox!, wall };
}

/** Runs a whole job as one lane, by the code of a seat. */
async function runAsLane(
  { blobs }: Rig,
  executor: Executor,
  job: Pick<Job, 'program' | 'input' | 'subtasks' | 'parameters'>,
  places?: LaneDeps['places'],
): Promise<void> {
  const anchor = { height: 0, hash: zeros, timeMs: 0 };
  const signed = signPrimes({ network: zeros, program: job.program, items: 1, to: 0, anchor });
  const duty: Duty = {
    ...{ key: '', signed: { ...signed, job: { ...signed.job, ...job } }, job: zeros },
    lane: 0,
    lanes: 1,
    wave: 0,
    seat: 0,
    fetchTimeoutMs: 1_000,
    ...{ drawId: zeros, beacon: zeros, saltKey: zeros },
  };
  const nothing = (): void => undefined;
  const told = { progress: nothing, keep: nothing, refused: nothing, lie: false };
  const parts = { blobs, executor, fetch: async () => undefined, ...told };
  const outcome = await runLane(duty, places ? { ...parts, places } : parts, never);
  if (outcome.kind !== 'done' || outcome.claim.valueCid === null) throw new Error('a lane failed');
}

async function primes({ blobs }: Rig, subtasks: number, itemsEach: number) {
  const items = subtasks * itemsEach;
  return {
    program: await blobs.put(await readFile(primesProgram)),
    input: { kind: 'generated', items },
    parameters: utf8(JSON.stringify({ from: 0, to: items * 2 ** 19 })),
    subtasks,
  } as const;
}

async function repeated<T>(runs: number, act: () => Promise<T>): Promise<T[]> {
  const all: T[] = [];
  while (all.length < runs) all.push(await act());
  return all;
}

const medianOf = (all: readonly Costs[], role: keyof Costs, per: number): string =>
  (spread(all.map((costs) => costs[role])).median / per).toFixed(2);

const busyShare = (effort: Effort): Promise<readonly Row[]> =>
  withRig({ leaseMs: 2_000 }, async (rig) => {
    const [workers, lostCount, itemsEach] = [64, 4, 64];
    const entry = [join(packageRoot, 'bench/jobs/waiting-workers.ts'), `${subtaskMs}`];
    const kept = rig.nats.startWorker('a', workers - lostCount, entry);
    const lost = rig.nats.startWorker('b', lostCount, entry);
    await rig.joined(workers);
    const job = await primes(rig, 40 * workers, itemsEach);
    const lane = () => costsOf(rig, kept, () => runAsLane(rig, rig.lane(job.program), job));
    const all = await repeated(effort.runs(3), lane);
    const busyOf = ({ wall }: Costs, cores: number): number =>
      (100 * job.subtasks * subtaskMs) / (cores * wall);

    const told = (worker: TestProcess, sign: string): number => worker.log().split(sign).length - 1;
    const begun = (): number => told(kept, '+') + told(lost, '+');
    const before = begun();
    const [last] = await Promise.all([lane(), wait(3.5 * subtaskMs).then(lost.kill)]);
    const [running, again] = [told(lost, '+') - told(lost, '-'), begun() - before - job.subtasks];
    return [
      {
        what: `${workers} workers whose tasks wait ${subtaskMs} ms: busy, from the start of a lane to its end`,
        unit: '%',
        figure: spread(all.map((costs) => busyOf(costs, workers))),
        note: `${job.subtasks} subtasks of ${itemsEach} items`,
      },
      {
        what: 'processor time of the seat for each of these subtasks',
        unit: 'ms',
        figure: spread(all.map(({ seat, folds }) => (seat + folds) / job.subtasks)),
        note: `its main thread has most of it; the server ${medianOf(all, 'server', job.subtasks)}`,
      },
      {
        ...paired(`${lostCount} of them are killed: tasks that run twice`, '', [again], {
          name: 'tasks that they were running',
          values: [running],
        }),
        note: 'lease of 2 s',
      },
      {
        what: 'the others meanwhile: busy',
        unit: '%',
        figure: exactly(busyOf(last, workers - lostCount)),
      },
    ];
  });

async function seatShare(effort: Effort): Promise<readonly Row[]> {
  const s3 = await startS3({ hasEtags: false });
  const lines = s3.settings('s3://lake/', []).replace(/^submitters.*\n/m, '');
  return withRig({ lines }, async (rig) => {
    const { blobs, nats } = rig;
    const worker = nats.startWorker('a');
    const [subtasks, itemsEach] = [8, 64];
    // All subtasks read the same object; nobody keeps a stored item.
    const text = words(itemsEach * mebibyte);
    const url = s3.write('lake/words.txt', text);
    const one = Array.from({ length: itemsEach }, (_, at) => ({
      cid: blobCid(text.subarray(at * mebibyte, (at + 1) * mebibyte)),
      place: {
        url,
        start: at * mebibyte,
        bytes: mebibyte,
        plainBytes: null,
        head: new Uint8Array(),
      },
    }));
    const items = Array.from({ length: subtasks }, () => one).flat();
    const pages = [...encodePlaces(items.map(({ place }) => place))];
    const hint = await blobs.putList(await Promise.all(pages.map((page) => blobs.put(page))));
    const known = async () => ({ places: hint, isOrigin: true });
    const places = {
      jobs: { known, keep: async () => undefined, hasFailed: () => false } as unknown as JobPlaces,
      stores: (await readWorkerSettings(nats.fileOf('a'))).stores,
    };
    const root = cidDigest((await blobs.putList(items.map(({ cid }) => cid))) as Cid);
    const job = {
      program: await blobs.put(
        await readFile(join(packageRoot, 'programs/jobs/wordcount/wordcount.wasm')),
      ),
      input: { kind: 'list', root, items: items.length },
      parameters: utf8(''),
      subtasks,
    } as const;
    await rig.joined(1);
    const lane = () =>
      costsOf(rig, worker, () => runAsLane(rig, rig.lane(job.program), job, places));
    const all = await repeated(effort.runs(3), lane);
    const [ofSeat, ofWorker] = [
      ({ seat, folds }: Costs): number => seat + folds,
      ({ worker, sandbox }: Costs): number => worker + sandbox,
    ];
    return [
      {
        what: `wordcount over S3, ${itemsEach} items of 1 MiB a subtask: the seat's processor time by its worker's`,
        unit: '%',
        figure: spread(all.map((costs) => (100 * ofSeat(costs)) / ofWorker(costs))),
        note: `ms a subtask: ${roles.map((role) => `${role} ${medianOf(all, role, subtasks)}`).join(', ')}`,
      },
      {
        what: 'one core of a worker: fetches, checks and counts',
        unit: 'MB/s',
        figure: spread(all.map((costs) => (items.length * mebibyte) / 1_000 / ofWorker(costs))),
        note: 'of processor time',
      },
    ];
  }).finally(s3.stop);
}

export const fleetBusy: Benchmark = {
  name: 'fleetBusy',
  question: 'Does one lane keep a large fleet busy, also when workers are lost?',
  run: busyShare,
};

export const fleetSeat: Benchmark = {
  name: 'fleetSeat',
  question: 'How much of the work stays with the seat?',
  run: seatShare,
};
