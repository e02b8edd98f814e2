/** Arithmetic on amounts of tokens and fuel. */

export function total(amounts: readonly bigint[]): bigint {
  return amounts.reduce((sum, amount) => sum + amount, 0n);
}

export function minBigInt(a: bigint, b: bigint): bigint {
  return a < b ? a : b;
}
