/** Tells whether a number keeps its digits in a row, whose JSON has the shortest form of a double. */

function significantDigits(text: string): string {
  return /[1-9](\d*[1-9])?/.exec(text.replace(/e.*|\./gi, ''))?.[0] ?? '';
}

/** @param text - A number in JSON's notation. */
export function keepsDigits(text: string): boolean {
  const value = Number(text);
  if (text.length <= 15 && Math.abs(value) > 1e-300) return Number.isFinite(value);
  return significantDigits(text) === significantDigits(`${value}`);
}
