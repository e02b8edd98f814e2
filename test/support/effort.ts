/** How much work a test does. `npm run test:long` runs each file that imports this one again, in full. */

export const isLong: boolean = process.env.ANWANSI_LONG === '1';

/** The number of seeds or cases: `full` under test:long, and otherwise a fifth of it, or `reduced`. */
export function rounds(full: number, reduced = Math.ceil(full / 5)): number {
  return isLong ? full : reduced;
}

/** The seeds from 1 to `count`. */
export function seedsUpTo(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at + 1);
}

/** All cases under test:long, and otherwise the first `reduced` of them. */
export function someOf<Case>(cases: readonly Case[], reduced = 1): readonly Case[] {
  return cases.slice(0, rounds(cases.length, reduced));
}
