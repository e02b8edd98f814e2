/** How much work a test does. `npm run test:long` runs each file that imports this one again, in full. */

export const isLong: boolean = process.env.ANWANSI_LONG === '1';

/** The number of seeds or cases: `full` under test:long, and otherwise a fifth of it, or `reduced`. */
export function rounds(full: number, reduced = Math.ceil(full / 5)): number {
  return isLong ? full : reduced;
}
