// Goal: under any schedule, honest seats finalize one chain and make progress once the network heals.
// The checker detects a missing rule.
// Method: run complete engines from a seed, with loss, delay, duplication, reordering, isolation,
// crashes between any two effects, and f seats that are silent or sign anything. The same runs must
// fail on engines with one rule removed from their source. A run is a pure function of its plan.

import { describe, expect, test } from 'vitest';
import { AssertionError } from '../../../protocol/assert.ts';
import * as engine from '../../../protocol/consensus/engine.ts';
import { LogError } from '../../../protocol/consensus/error.ts';
import { load, mutants } from '../../simulation/engine/mutants.ts';
import { healedBlocks, type Plan, run } from '../../simulation/engine/run.ts';
import { rounds, seedsUpTo } from '../../support/effort.ts';

describe.each([
  { seats: 4, fault: 'silent', count: rounds(10_000, 8) },
  { seats: 4, fault: 'equivocate', count: rounds(20_000, 16) },
  { seats: 7, fault: 'silent', count: rounds(1_000, 3) },
  { seats: 7, fault: 'equivocate', count: rounds(4_000, 5) },
  { seats: 10, fault: 'equivocate', count: rounds(500, 1) },
] as const)('$seats seats, f of them $fault', ({ seats, fault, count }) => {
  test(`agree and make progress, seeds 1 to ${count}`, () => {
    for (const seed of seedsUpTo(count)) {
      const { violations, progress } = run({ seed, seats, fault, engine });
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(progress, `seed ${seed}`).toBeGreaterThanOrEqual(healedBlocks);
    }
  });
});

test('a run is a pure function of its plan', () => {
  for (const seed of seedsUpTo(3)) {
    const plan: Plan = { seed, seats: 4, fault: 'equivocate', engine };
    expect(run(plan)).toEqual(run(plan));
  }
  const other = run({ seed: 4, seats: 4, fault: 'equivocate', engine });
  expect(other.trace).not.toBe(run({ seed: 5, seats: 4, fault: 'equivocate', engine }).trace);
});

describe('planted faults', () => {
  const seedsMax = 150;

  /** Returns the first seed that reports a violation matching `pattern`, or null. */
  const firstSeed = (plan: Omit<Plan, 'seed' | 'fault'>, pattern: RegExp): number | null => {
    for (const seed of seedsUpTo(seedsMax)) {
      try {
        const { violations } = run({ ...plan, seed, fault: 'equivocate' });
        if (violations.some((each) => pattern.test(each))) return seed;
      } catch (error) {
        // An engine that lacks a rule may read a vote log that breaks it, and then a guard throws.
        const guards = [AssertionError.name, LogError.name];
        if (!(error instanceof Error) || !guards.includes(error.name)) throw error;
      }
    }
    return null;
  };
  const agreement = /two final blocks|two notarized blocks|Final and Skip certified/;

  test('a quorum of 2f causes a fork', async () => {
    const twin = await load(mutants.smallQuorum);
    expect(firstSeed({ seats: 4, engine: twin }, /two final blocks/)).not.toBeNull();
  });

  test('voting both Final and Skip breaks agreement', async () => {
    const twin = await load(mutants.withoutI2);
    expect(firstSeed({ seats: 4, engine: twin }, agreement)).not.toBeNull();
  });

  test('building across views that were not skipped causes a fork', async () => {
    const twin = await load(mutants.withoutGapRule);
    expect(firstSeed({ seats: 4, engine: twin }, /two final blocks/)).not.toBeNull();
  });

  test('two Notar votes in one view are detected', async () => {
    const twin = await load(mutants.withoutI1);
    expect(firstSeed({ seats: 7, engine: twin }, /honest seat signed two: notar/)).not.toBeNull();
  });

  test('a vote log lost in a crash is detected', () => {
    expect(firstSeed({ seats: 4, engine, loses: 'votes' }, /honest seat signed/)).not.toBeNull();
  });

  test('f + 1 seats that sign anything break agreement', () => {
    expect(firstSeed({ seats: 4, faulty: 2, engine }, agreement)).not.toBeNull();
  });

  test('a network that never repeats its messages gets stuck', async () => {
    const twin = await load(mutants.withoutRepeats);
    const stuck = seedsUpTo(rounds(20)).filter((seed) => {
      const { violations, progress } = run({ seed, seats: 4, fault: 'silent', engine: twin });
      expect(violations).toEqual([]);
      return progress < healedBlocks;
    });
    expect(stuck.length).toBeGreaterThan(0);
  });

  test('losing certificates in a crash never breaks agreement but can stall progress', () => {
    const stuck = seedsUpTo(rounds(40, 20)).filter((seed) => {
      const plan: Plan = { seed, seats: 4, fault: 'equivocate', engine, loses: 'certificates' };
      const { violations, progress } = run(plan);
      expect(violations, `seed ${seed}`).toEqual([]);
      return progress < healedBlocks;
    });
    expect(stuck.length).toBeGreaterThan(0);
  });

  test('loading a mutant fails if the text to remove is not in the source', async () => {
    const cut = { file: 'seats.ts', text: 'no such rule', by: '' };
    await expect(load({ name: 'nothing', cuts: [cut] })).rejects.toThrow('does not say once');
    const lost = { file: 'nowhere.ts', text: 'a', by: 'b' };
    await expect(load({ name: 'nowhere', cuts: [lost] })).rejects.toThrow('no file');
  });
});
