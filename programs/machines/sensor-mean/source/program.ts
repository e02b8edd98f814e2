/** The mean of the whole readings in a cut, and their authors. Sums are exact, so their order does not matter. */
type Sum = { sum: string; count: number; authors: string[] };
type Parameters = { collection: string; cut: number; sensors: string[] };

/** A number, or the fact `reading` of one. Values are matched, not parsed: no writer can make the job fail. */
const reading = /^(?:(-?\d{1,15})$|\["reading",\{"S":(-?\d{1,15}),"N":1[,}])/;

export function map(text: string, { collection, cut, sensors }: Parameters): Sum {
  const [head, ...entries] = text.trimEnd().split('\n').map((line) => JSON.parse(line));
  if (head.collection !== collection || head.cut !== cut) throw new Error('this item is of another cut');
  const authors = new Set<string>();
  let [sum, count] = [0n, 0];
  for (const { author, json } of entries) {
    const found = sensors.includes(author) && reading.exec(json ?? '');
    if (!found) continue;
    sum += BigInt(found[1] ?? found[2]);
    count += 1;
    authors.add(author);
  }
  return { sum: `${sum}`, count, authors: [...authors].sort() };
}

export function combine(a: Sum, b: Sum): Sum {
  const authors = [...new Set([...a.authors, ...b.authors])].sort();
  return { sum: `${BigInt(a.sum) + BigInt(b.sum)}`, count: a.count + b.count, authors };
}

export function render({ sum, count, authors }: Sum): string {
  return JSON.stringify({ mean: count === 0 ? null : Number(sum) / count, count, authors });
}
