/** Counts the requests in an access log by status. */
type Counts = Record<string, number>;

export function map(text: string): Counts {
  const counts: Counts = {};
  for (const line of text.split('\n')) {
    const status = line.split(' ')[8];
    if (status) counts[status] = (counts[status] ?? 0) + 1;
  }
  return counts;
}

export function combine(a: Counts, b: Counts): Counts {
  for (const status in b) a[status] = (a[status] ?? 0) + b[status]!;
  return a;
}
