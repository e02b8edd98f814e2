/**
 * Runs worlds with a mutant of the protocol that lacks one rule, until the checker reports a violation.
 */
import { expect } from 'vitest';
import { type Case, runCase } from './campaign.ts';
import { type Cut, loadMachine } from './mutant.ts';
import type { Plan } from './world.ts';

const seedsMax = 24;

/** The first seed, starting at `from`, that reports a violation matching `pattern`, or null. */
export function firstSeed(
  one: Omit<Case, 'seed'>,
  plan: Partial<Plan>,
  pattern: RegExp,
  from = 0,
): number | null {
  for (let seed = from; seed < from + seedsMax; seed++) {
    const { violations } = runCase({ ...one, seed }, plan, pattern);
    if (violations.some((violation) => pattern.test(violation))) return seed;
  }
  return null;
}

export const calm: Omit<Case, 'seed'> = { seats: 4, role: 'none', weather: 'delayed' };
export const halves = {
  partition: {
    groups: [
      [0, 1],
      [2, 3],
    ],
    untilMs: 20_000,
  },
};

export type Twin = {
  readonly name: string;
  readonly cuts: readonly Cut[];
  readonly one: Omit<Case, 'seed'>;
  readonly plan?: Partial<Plan>;
  readonly pattern: RegExp;
  /** The first seed to try: one that is known to show the violation. */
  readonly from?: number;
};

/** Asserts that the checker catches the mutant with these cuts, and that the real protocol passes. */
export async function expectFound({ cuts, one, plan = {}, pattern, from }: Twin): Promise<void> {
  const machine = await loadMachine(cuts);
  const seed = firstSeed(one, { ...plan, machine }, pattern, from);
  expect(seed).not.toBeNull();
  expect(runCase({ ...one, seed: seed! }, plan).violations).toEqual([]);
}
