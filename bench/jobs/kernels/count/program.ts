/** Counts the words of a text. */
type Counts = Map<string, u64>;

function add(counts: Counts, word: string, count: u64): void {
  counts.set(word, count + (counts.has(word) ? counts.get(word) : 0));
}

export function map(text: string): Counts {
  const counts: Counts = new Map();
  const words = text.split(' ');
  for (let i = 0; i < words.length; i++) add(counts, words[i], 1);
  return counts;
}

export function combine(a: Counts, b: Counts): Counts {
  const words = b.keys();
  for (let i = 0; i < words.length; i++) add(a, words[i], b.get(words[i]));
  return a;
}
