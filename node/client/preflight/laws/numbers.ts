/** Determines from the values of a counterexample whether rounding caused it. */
import { tryOrNull } from '../../../../protocol/errors.ts';

/** The numbers in a JSON value, and the text around them. */
type Numbered = { readonly numbers: readonly number[]; readonly frame: string };

/** Returns null unless the value is JSON with numbers formatted as JavaScript prints them. */
function numbered(value: Uint8Array): Numbered | null {
  const text = new TextDecoder().decode(value);
  if (tryOrNull(() => JSON.stringify(JSON.parse(text))) !== text) return null;
  const numbers: number[] = [];
  const frame = text.replace(/"(?:[^"\\]|\\.)*"|-?\d[\d.e+-]*/g, (token) => {
    if (token.startsWith('"')) return token;
    numbers.push(Number(token));
    return '0';
  });
  return { numbers, frame };
}

/**
 * Classifies why two values differ: `large` if large integers were rounded, `fractions` if fractions
 * were rounded, and `whole` if integers differ by more than rounding. Returns null if the values
 * differ in anything but numbers.
 */
export function numberFault(
  left: Uint8Array,
  right: Uint8Array,
  operands: readonly Uint8Array[],
): 'large' | 'fractions' | 'whole' | null {
  const one = numbered(left);
  const other = numbered(right);
  if (one === null || other === null || one.frame !== other.frame) return null;
  const pairs = one.numbers
    .map((number, at) => [number, other.numbers[at]!] as const)
    .filter(([a, b]) => a !== b);
  const given = operands.flatMap((operand) => numbered(operand)?.numbers ?? []);
  const sum = (numbers: readonly number[]): number =>
    numbers.reduce((all, number) => all + Math.abs(number), 0);
  // Large operands may cancel each other, and leave small results that differ.
  const sizeOf = ([a, b]: readonly [number, number]): number => Math.max(sum(given), sum([a, b]));
  const isRounded = pairs.every((pair) => Math.abs(pair[0] - pair[1]) <= sizeOf(pair) * 2 ** -44);
  const areWhole = pairs.flat().every(Number.isInteger);
  if (!isRounded) return areWhole ? 'whole' : null;
  const isLarge = pairs.every((pair) => sizeOf(pair) > Number.MAX_SAFE_INTEGER);
  return areWhole && isLarge ? 'large' : 'fractions';
}
