/**
 * Lets the benchmark pin a validator process to cores, change its splitting, and count its work.
 *
 * The process loads this file with `--import`, and the query of that URL has the `ProbeOptions`. The probe
 * listens on a socket, reads a `Splitting` from each connection, and answers with a `ProbeReport`.
 */
import { execFileSync } from 'node:child_process';
import { registerHooks } from 'node:module';
import { createServer } from 'node:net';
import { basename, join } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import type { Executor } from '../../../node/base/interfaces.ts';
import type { runTableTask } from '../../../node/validator/tables/lane.ts';
import { callCountOf } from '../../../protocol/table/parts/part.ts';
import type { Footprint } from '../../../protocol/table/transact/trace.ts';
import { cpuBelowMs, selfCpuMs } from '../../support/measure.ts';
import { type Splitting, setSplitting } from './splitting.ts';

export type ProbeOptions = {
  /** Has a socket for each validator, which is named after its seat. */
  readonly directory: string;
  /** For each seat, a list of cores for `taskset`. Empty to pin nothing. */
  readonly cores: readonly string[];
};

/** Parsing all footprints would add to the time that is measured. */
const sampledCount = 8;

const counts = {
  /** Groups that this seat has completed in their own lane. */
  groups: 0,
  /** Calls and the sandboxes' time: in parts, in orders with records, and in orders without. */
  partCalls: 0,
  partMs: 0,
  mergedCalls: 0,
  mergedMs: 0,
  serialCalls: 0,
  serialMs: 0,
  /** What the orders of both kinds have used of a group's limits. */
  fuel: 0,
  rowBytes: 0,
  lineBytes: 0,
  /** What the first calls of each order add to their group's profile. */
  sampledCalls: 0,
  sampledFuel: 0,
  sampledReads: 0,
  /** The time of the voting thread and of all threads while the seat runs a group's own lane. */
  laneVotingMs: 0,
  laneProcessMs: 0,
  laneWallMs: 0,
};

/** Totals since the start. All times but `laneWallMs` are processor milliseconds. */
export type ProbeCounts = Readonly<
  typeof counts & { votingMs: number; processMs: number; sandboxMs: number }
>;
export type ProbeReport = { readonly pid: number; readonly counts: ProbeCounts };

function votingMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

let sandboxMsBefore = 0;

/** Only parts run at the same time, so the sum over each kind of task is right. */
function sandboxMsSinceLastTask(): number {
  const before = sandboxMsBefore;
  sandboxMsBefore = cpuBelowMs();
  return sandboxMsBefore - before;
}

function counting(executor: Executor): Executor {
  const recordPart: Executor['recordPart'] = async (run, signal) => {
    const outcome = await executor.recordPart!(run, signal);
    const ms = sandboxMsSinceLastTask();
    if (outcome.kind === 'local') return outcome;
    counts.partCalls += callCountOf(run.task);
    counts.partMs += ms;
    return outcome;
  };
  const transact: Executor['transact'] = async (run, signal) => {
    const outcome = await executor.transact!(run, signal);
    const ms = sandboxMsSinceLastTask();
    if (outcome.kind === 'local') return outcome;
    const { task } = run;
    const kind = task.records?.some(Boolean) ? 'merged' : 'serial';
    counts[`${kind}Calls`] += task.lines.length;
    counts[`${kind}Ms`] += ms;
    if (outcome.result.end !== 'done') return outcome;
    counts.fuel += Number(outcome.result.used.fuel);
    counts.rowBytes += outcome.result.used.bytes;
    counts.lineBytes += task.lines.reduce((sum, { length }) => sum + length, 0);
    for (const line of outcome.result.footprints?.slice(0, sampledCount) ?? []) {
      const footprint = JSON.parse(line) as Footprint;
      if (footprint === null) continue;
      counts.sampledCalls++;
      counts.sampledFuel += Number(footprint[0]);
      counts.sampledReads += footprint[1].length;
    }
    return outcome;
  };
  return { ...executor, transact, recordPart };
}

/** A seat can still be running a group that others have certified. That belongs to the run before. */
const running = new Set<Promise<unknown>>();

function probed(run: typeof runTableTask): typeof runTableTask {
  return async (duty, task, parts, signal) => {
    if (task.kind !== 'group') return run(duty, task, parts, signal);
    const before = { votingMs: votingMs(), processMs: selfCpuMs(), wallMs: performance.now() };
    const executor = counting(parts.executor);
    const lane = run(duty, task, { ...parts, executor }, signal);
    running.add(lane);
    const outcome = await lane.finally(() => running.delete(lane));
    if (duty.lane > 0) return outcome;
    counts.groups++;
    counts.laneVotingMs += votingMs() - before.votingMs;
    counts.laneProcessMs += selfCpuMs() - before.processMs;
    counts.laneWallMs += performance.now() - before.wallMs;
    return outcome;
  };
}

function install({ directory, cores }: ProbeOptions, seat: number): void {
  // Before the node starts, so that it chooses its sandboxes and threads for these cores.
  if (cores.length > 0) execFileSync('taskset', ['-a', '-p', '-c', cores[seat]!, `${process.pid}`]);
  Object.assign(globalThis, { benchmarkProbed: probed });
  registerHooks({
    load: (url, context, next) => {
      const loaded = next(url, context);
      if (!url.endsWith('/node/validator/tables/lane.ts')) return loaded;
      const source = `${loaded.source}\nrunTableTask = globalThis.benchmarkProbed(runTableTask);`;
      return { ...loaded, source };
    },
  });
  const server = createServer((socket) =>
    socket.once('data', async (word) => {
      await Promise.allSettled(running);
      setSplitting(`${word}` as Splitting);
      sandboxMsSinceLastTask();
      const times = { votingMs: votingMs(), processMs: selfCpuMs(), sandboxMs: sandboxMsBefore };
      const report: ProbeReport = { pid: process.pid, counts: { ...counts, ...times } };
      socket.end(JSON.stringify(report));
    }),
  );
  server.listen(join(directory, `${seat}`)).unref();
}

if (isMainThread && process.argv.includes('--validator')) {
  const data = process.argv[process.argv.indexOf('--data-dir') + 1]!;
  const options = new URL(import.meta.url).searchParams.get('options')!;
  install(JSON.parse(options), Number(basename(data).replace('node-', '')));
}
