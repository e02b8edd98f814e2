/** Estimates in virtual time what only new rules could gain for a quiet network. */
import { type QuietPlan, quietWorld } from '../../test/simulation/quiet.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import { mean, paired } from '../support/measure.ts';

const count = 20;

/** The mean latencies of one seed, each with today's rules and with a stand-in for the change. */
function latenciesOf(plan: QuietPlan) {
  const steadyMs = (tableCount: number): number =>
    mean(
      quietWorld({ ...plan, tableCount })
        .writeEvery(100, count)
        .map(({ endedMs }) => endedMs),
    );
  const meanJobMs = (spare: number, isOneDown: boolean): number => {
    const { stopOne, jobMs } = quietWorld(plan);
    if (isOneDown) stopOne();
    return mean(Array.from({ length: count }, () => jobMs(spare)));
  };
  const degradedMs = meanJobMs(0, true);
  const lone = quietWorld(plan).writeEvery(1_000, count);
  return {
    'a lone write, until its first block is final': [
      mean(lone.map(({ orderedMs }) => orderedMs)),
      mean(lone.map(({ endedMs }) => endedMs)),
    ],
    'ten writes a second, spread over ten tables': [steadyMs(10), steadyMs(1)],
    'one validator down, a spare seat': [meanJobMs(1, true), degradedMs],
    'a spare seat, and no wait for a silent one': [meanJobMs(1, false), degradedMs],
  };
}

export const quietRules: Benchmark = {
  name: 'quietRules',
  question: 'What could only new rules gain for a quiet network?',
  run: async (effort) =>
    [5, 60].flatMap((hopMs): Row[] => {
      const runs = Array.from({ length: effort.runs(5) }, (_, seed) =>
        Object.entries(latenciesOf({ seed, hopMs, workMs: 10 })),
      );
      return runs[0]!.map(([what], at) => {
        const column = (side: 0 | 1): number[] => runs.map((run) => run[at]![1][side]!);
        const today = { name: 'today', values: column(1) };
        return paired(`${hopMs} ms a hop: ${what}`, 'ms', column(0), today);
      });
    }),
};
