/** A network of validator processes, each with the probe of `probe.ts`. */
import { mkdtemp, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { packageRoot } from '../../../test/support/cli/anwansi-process.ts';
import { keepUp } from '../../network/load.ts';
import { whileTakingTurns } from '../../support/pauser.ts';
import { type DefinitionSite, openDefinitionSite } from '../definition-site.ts';
import type { ProbeCounts, ProbeOptions, ProbeReport } from './probe.ts';
import type { Splitting } from './splitting.ts';

export const versions = { name: 'this checkout', root: packageRoot };

export type NetworkShape = Pick<ProbeOptions, 'cores'> & {
  readonly seats: number;
  /** For each turn of the pauser, the seats that run in it. Without turns, nothing is paused. */
  readonly turns?: readonly (readonly number[])[];
};

/** Each validator gets a quarter of a core. The empty turn leaves time for the client. */
export const cappedSix = {
  seats: 6,
  cores: ['0', '1', '0', '1', '0', '1'],
  turns: [[0, 1], [2, 3], [4, 5], []],
} as const satisfies NetworkShape;

export type Load = {
  readonly call: () => Promise<unknown>;
  readonly flight: number;
  readonly ms: number;
};
/** `seats` has what each validator has done during the run. */
export type Run = {
  readonly calls: number;
  readonly ms: number;
  readonly seats: readonly ProbeCounts[];
};

export type ProbedNetwork = {
  readonly site: DefinitionSite;
  /** @param isCapped - False to pause nothing, as for a warm-up. */
  readonly run: (splitting: Splitting, load: Load, isCapped?: boolean) => Promise<Run>;
};

export const rateOfRun = ({ calls, ms }: Run): number => (1_000 * calls) / ms;

export function totalOf(runs: readonly Run[], field: keyof ProbeCounts): number {
  return runs.flatMap(({ seats }) => seats).reduce((sum, seat) => sum + seat[field], 0);
}

function difference(after: ProbeCounts, before: ProbeCounts): ProbeCounts {
  const fields = Object.keys(after) as (keyof ProbeCounts)[];
  return Object.fromEntries(
    fields.map((name) => [name, after[name] - before[name]]),
  ) as ProbeCounts;
}

export async function openProbedNetwork(
  { seats, cores, turns }: NetworkShape,
  cleanup: (() => unknown)[],
): Promise<ProbedNetwork> {
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-probes-'));
  cleanup.push(() => rm(directory, { recursive: true, force: true }));
  const preload = new URL('probe.ts', import.meta.url);
  preload.searchParams.set('options', JSON.stringify({ directory, cores } satisfies ProbeOptions));
  const site = await openDefinitionSite(versions, cleanup, { count: seats, preload });
  /** The ledger reads the threshold, so it may change only while no node is about to order a group. */
  const tellAll = async (splitting: Splitting): Promise<ProbeReport[]> => {
    await site.synchronized();
    const tell = (_: unknown, seat: number): Promise<ProbeReport> => {
      const socket = connect(join(directory, `${seat}`));
      socket.write(splitting);
      return json(socket) as Promise<ProbeReport>;
    };
    return Promise.all(Array.from({ length: seats }, tell));
  };
  const run: ProbedNetwork['run'] = async (splitting, { call, flight, ms }, isCapped = true) => {
    const before = await tellAll(splitting);
    const work = async (): Promise<Pick<Run, 'calls' | 'ms'>> => {
      const startMs = performance.now();
      const calls = await keepUp(flight, ms, call);
      return { calls, ms: performance.now() - startMs };
    };
    const pids = turns?.map((turn) => turn.map((seat) => before[seat]!.pid));
    const done = await (pids !== undefined && isCapped ? whileTakingTurns(pids, work) : work());
    const after = await tellAll(splitting);
    if (after.some(({ pid }, seat) => pid !== before[seat]!.pid))
      throw new Error('a validator has restarted');
    return {
      ...done,
      seats: after.map(({ counts }, seat) => difference(counts, before[seat]!.counts)),
    };
  };
  return { site, run };
}
