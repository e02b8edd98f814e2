/** Adds the amounts of a table by site, in cents. */

/** The columns that program.json declares. Cells are texts; numbers are in plain form, as -1234.5. */
type Row = { readonly site: string; readonly amount: string };
type Cents = Record<string, number>;

export function map(rows: readonly Row[]): Cents {
  const cents = new Map<string, number>();
  for (const { site, amount } of rows)
    cents.set(site, (cents.get(site) ?? 0) + Math.round(Number(amount) * 100));
  return Object.fromEntries(cents);
}

export function combine(a: Cents, b: Cents): Cents {
  const cents = new Map(Object.entries(a));
  for (const [site, more] of Object.entries(b)) cents.set(site, (cents.get(site) ?? 0) + more);
  return Object.fromEntries(cents);
}
