// Goal: nodes recover from their disks after a crash between any two effects, a crash of all nodes, or
// a crash just after a height became final. Nothing is signed twice, nothing final is lost, and jobs
// end.
// Method: seeded worlds with crashes, isolation, and clocks that are skewed and reset. Half of the
// hosts persist a step atomically, and half effect by effect. SEED=… runs a single seed.
import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { caseOf, casesOf, faultsOf, runCase, traceOf } from './campaign.ts';

test.each(casesOf(4, rounds(3_000, 16), true))(
  '4 seats keep all invariants through crashes: %s',
  (_title, cases) => {
    expect(faultsOf(cases)).toEqual([]);
  },
);

test.each(casesOf(7, rounds(1_000, 8), true))(
  '7 seats keep all invariants through crashes: %s',
  (_title, cases) => {
    expect(faultsOf(cases)).toEqual([]);
  },
);

test('nodes do crash, and the same seed reproduces the run', () => {
  const cases = [1, 2, 3, 4].map((seed) => ({ ...caseOf(seed, 4), crashes: true }));
  const one = cases.find((candidate) => runCase(candidate).world.crashes > 2);
  expect(one).toBeDefined();
  expect(traceOf(one!)).toEqual(traceOf(one!));
});

test('a network partitioned into halves stalls, and resumes when the partition heals', () => {
  for (let seed = 0; seed < 10; seed++) {
    const halves = {
      groups: [
        [0, 1],
        [2, 3],
      ],
      untilMs: 20_000,
    };
    const one = { seed, seats: 4, role: 'none', weather: 'delayed' } as const;
    const { violations, virtualMs } = runCase(one, { partition: halves });
    expect(violations).toEqual([]);
    expect(virtualMs).toBeGreaterThan(20_000);
    expect(virtualMs).toBeLessThan(50_000);
  }
});
