/** Divides exact fractions, which only the oracles of tests need. */
import { type Ratio, ratio } from '../../protocol/ratio.ts';

export function divide(a: Ratio, b: Ratio): Ratio {
  return ratio(a.numerator * b.denominator, a.denominator * b.numerator);
}
