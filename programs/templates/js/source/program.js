/** Counts the requests in an access log by status. */
export function map(text) {
  const counts = {};
  for (const line of text.split('\n')) {
    const status = line.split(' ')[8];
    if (status) counts[status] = (counts[status] ?? 0) + 1;
  }
  return counts;
}

export function combine(a, b) {
  for (const status in b) a[status] = (a[status] ?? 0) + b[status];
  return a;
}
