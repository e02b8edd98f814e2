/**
 * The simulator: runs a scenario from many seeds, and shrinks the first run that fails.
 *
 * A *scenario* declares *hosts* (`host.ts`), *machines* and *invariants*. One *run* of it (`world.ts`)
 * is a function of its seed, in virtual time.
 *
 * - Hosts run the user's code, and collections by the real replication (`replica.ts`). Their messages
 *   cross `network.ts`.
 * - Machines run on the real ledger (`ledger.ts`) with their real programs (`program.ts`). Only seats
 *   and consensus are left out. `snapshot.ts` moves that state to another run.
 * - `schedule.ts` makes every choice. Each action and each fault is a *step* of the run's *trace*. A run
 *   can be given a trace in place of its choices, so shrinking is leaving steps out.
 */
import { isDeepStrictEqual } from 'node:util';
import { demand, demandWhole, SimulationError } from './error.ts';
import { timedLine } from './network.ts';
import type { TraceStep } from './schedule.ts';
import { runScenario, type Scenario, type SimulatedRun } from './world.ts';

export type ShrunkRun = SimulatedRun & {
  /** Whether the violation needs each of the steps. False if shrinking reached its limit. */
  readonly isMinimal: boolean;
  /** The violation, the steps and the end of the log, for people. */
  readonly report: string;
};

const reportedLineCountMax = 40;

/** One run. With `steps`, exactly those actions and faults happen. */
export async function simulate(
  scenario: Scenario,
  { seed = 0, steps }: { readonly seed?: number; readonly steps?: readonly TraceStep[] } = {},
): Promise<SimulatedRun> {
  const isTrace = Array.isArray(steps) && steps.every((step) => step?.ms >= 0);
  demand(steps === undefined || isTrace, 'steps are those of an earlier run');
  return runScenario(scenario, seed, steps && { steps, by: 'atMs' });
}

/**
 * Null if no run violates an invariant.
 * @param options - `seeds` is their number or their list; `shrinkRuns` bounds the runs for shrinking.
 */
export async function explore(
  scenario: Scenario,
  options: { readonly seeds?: number | readonly number[]; readonly shrinkRuns?: number } = {},
): Promise<ShrunkRun | null> {
  const { seeds = 100, shrinkRuns = 500 } = options;
  const count = typeof seeds === 'number' ? seeds : seeds?.length;
  demandWhole(count, 'the number of seeds', 1);
  demandWhole(shrinkRuns, 'shrinkRuns');
  for (let at = 0; at < count; at++) {
    const seed = typeof seeds === 'number' ? at : seeds[at]!;
    const run = await runScenario(scenario, seed);
    if (run.violation === null) continue;
    if (!isDeepStrictEqual(await simulate(scenario, run), run))
      throw new SimulationError(
        'SIMULATION_UNREPEATABLE',
        `seed ${seed} violates "${run.violation.name}", but runs otherwise when it is repeated`,
      );
    const shrunk = await shrink(scenario, run, shrinkRuns);
    return { ...shrunk, report: reportOf(shrunk) };
  }
  return null;
}

/** Delta debugging: leaves out ever shorter stretches, as long as the same invariant fails. */
async function shrink(
  scenario: Scenario,
  failed: SimulatedRun,
  runsLeft: number,
): Promise<Omit<ShrunkRun, 'report'>> {
  let best = failed;
  for (let size = best.steps.length; size > 0; ) {
    const before = best;
    for (let at = 0; at < best.steps.length; ) {
      const tried = best;
      const steps = best.steps.toSpliced(at, size);
      const movesOthers = size === 1 && best.steps[at]!.kind !== 'action';
      for (const by of ['atMs', 'occasion'] as const) {
        if (by === 'occasion' && (best !== tried || !movesOthers)) break;
        if (runsLeft-- === 0) return { ...best, isMinimal: false };
        const run = await runScenario(scenario, best.seed, { steps, by });
        if (run.violation?.name === failed.violation!.name) best = run;
      }
      if (best === tried) at += size;
    }
    if (size > 1 || best === before) size = Math.min(size >> 1, best.steps.length);
  }
  return { ...best, isMinimal: true };
}

function reportOf(run: Omit<ShrunkRun, 'report'>): string {
  const { seed, steps, log, isMinimal } = run;
  const { name, atMs, detail } = run.violation!;
  const textOf = ({ atMs: stepMs, kind, subject, ms }: TraceStep): string =>
    timedLine(
      stepMs,
      `${kind === 'action' ? '' : `${kind} `}${subject}${ms > 0 ? `, ${ms} ms` : ''}`,
    );
  return [
    `Seed ${seed} violates "${name}" at ${atMs / 1_000} s${detail && `: ${detail}`}`,
    isMinimal ? 'Steps:' : 'Steps (more shrinkRuns may find fewer):',
    ...steps.map(textOf),
    log.length > reportedLineCountMax ? 'The end of the log:' : 'Log:',
    ...log.slice(-reportedLineCountMax),
  ].join('\n');
}
