/** Counts the words of a text. */
export function map(text) {
  const counts = new Map();
  for (const word of text.split(' ')) counts.set(word, (counts.get(word) ?? 0) + 1);
  return Object.fromEntries(counts);
}

export function combine(a, b) {
  for (const word in b) a[word] = (Object.hasOwn(a, word) ? a[word] : 0) + b[word];
  return a;
}
