/**
 * The simulator: runs a scenario from many seeds, and shrinks the first run that fails.
 *
 * A *scenario* declares *hosts* (`host.ts`), *machines* and *invariants*. A *run* of it (`world.ts`)
 * takes place in virtual time and is determined by its seed.
 *
 * - Hosts run the user's code, and replicate collections with the real replication code
 *   (`replica.ts`). Their messages pass through `network.ts`.
 * - Machines run on the real ledger (`ledger.ts`) with their real programs (`program.ts`). Only seats
 *   and consensus are left out. `snapshot.ts` carries that state over to another run.
 * - `schedule.ts` makes every random choice. Each action and each fault is a *step* in the run's
 *   *trace*. A run can replay a trace instead of making choices, so shrinking just removes steps.
 */
import { isDeepStrictEqual } from 'node:util';
import { demand, demandWhole, SimulationError } from './error.ts';
import { timedLine } from './network.ts';
import type { TraceStep } from './schedule.ts';
import { runScenario, type Scenario, type SimulatedRun } from './world.ts';

/** A failing run after unnecessary steps have been removed. */
export type ShrunkRun = SimulatedRun & {
  /** Whether every step is needed for the violation. False if shrinking reached its limit. */
  readonly isMinimal: boolean;
  /** A readable report with the violation, the steps and the end of the log. */
  readonly report: string;
};

const reportedLineCountMax = 40;

/** Runs a scenario once. If `steps` is given, exactly those actions and faults happen. */
export async function simulate(
  scenario: Scenario,
  { seed = 0, steps }: { readonly seed?: number; readonly steps?: readonly TraceStep[] } = {},
): Promise<SimulatedRun> {
  const isTrace = Array.isArray(steps) && steps.every((step) => step?.ms >= 0);
  demand(steps === undefined || isTrace, 'steps must come from an earlier run');
  return runScenario(scenario, seed, steps && { steps, by: 'atMs' });
}

/**
 * Runs a scenario with many seeds.
 * Returns the first failing run, shrunk, or null if no run violates an invariant.
 * @param options - `seeds` is a count or a list of seeds; `shrinkRuns` limits the runs for shrinking.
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
        `seed ${seed} violates "${run.violation.name}", but behaves differently when it is repeated`,
      );
    const shrunk = await shrink(scenario, run, shrinkRuns);
    return { ...shrunk, report: reportOf(shrunk) };
  }
  return null;
}

/** Delta debugging: removes ever shorter ranges of steps, as long as the same invariant fails. */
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
