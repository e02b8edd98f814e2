/** Converts between cents and the amounts that users read and type. */

export const money = (cents: number) =>
  (cents / 100).toLocaleString('en', { style: 'currency', currency: 'EUR' });

/** Accepts `12`, `12.5` and `12,50`. Null for anything else, such as `1,000`, which has two meanings. */
export function centsOf(text: string): number | null {
  const [, euros, decimals = ''] = /^(\d{1,9})(?:[.,](\d{1,2}))?$/.exec(text.trim()) ?? [];
  return euros === undefined ? null : Number(euros + decimals.padEnd(2, '0'));
}
