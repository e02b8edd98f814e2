/** Adds the amounts of a table by site, in cents. program.json declares the columns. */
export function map(rows) {
  const cents = new Map();
  for (const { site, amount } of rows)
    cents.set(site, (cents.get(site) ?? 0) + Math.round(Number(amount) * 100));
  return Object.fromEntries(cents);
}

export function combine(a, b) {
  const cents = new Map(Object.entries(a));
  for (const [site, more] of Object.entries(b)) cents.set(site, (cents.get(site) ?? 0) + more);
  return Object.fromEntries(cents);
}
