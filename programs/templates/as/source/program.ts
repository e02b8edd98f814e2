/**
 * Add the whole numbers of a text, one a line; other lines are counted as skipped.
 *
 * Change three functions to make a program of your own: `map` makes a value of an item of the
 * input, which is some whole lines; `combine` makes one value of two; `render` shows the last one.
 * Combine must not mind order or bracket: `anwansi program check` looks for a counterexample.
 */
class Sum {
  total: u64 = 0;
  skipped: u64 = 0;
}

export function map(text: string): Sum {
  const sum = new Sum();
  const lines = text.split('\n');
  for (let i = 0; i < lines.length; i++) {
    const number = U64.parseInt(lines[i]);
    if (`${number}` == lines[i]) sum.total += number;
    else sum.skipped += 1;
  }
  return sum;
}

export function combine(a: Sum, b: Sum): Sum {
  a.total += b.total;
  a.skipped += b.skipped;
  return a;
}

export function render(sum: Sum): string {
  return `${sum.total} skipped ${sum.skipped}`;
}
