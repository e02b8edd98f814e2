/** The order of the entries under one key, and the laws by which peers agree on them. */
import { type Algebra, canonicalJson, guessOf, packValue } from './algebras.ts';
import { entryName, type NamedEntry, replaces, withEntry } from './entry.ts';

export type CausalOrder = 'same' | 'before' | 'after' | 'concurrent';

/** How one entry stands to another of the same key. `seen`, with its own stamp, is its vector clock. */
export function compareEntries(a: NamedEntry, b: NamedEntry): CausalOrder {
  if (a.name === b.name) return 'same';
  return replaces(b, a) ? 'before' : replaces(a, b) ? 'after' : 'concurrent';
}

export type UpdateLaw = 'idempotent' | 'commutative' | 'associative';

/**
 * The first law that updates with some of the samples break, or null. An update is an entry; two
 * peers merge by taking one another's entries. Entries and the value must then be the same if they
 * merge twice, in the other order, or in other groups. All triples of some writes are tried: each
 * sample by an author of its own, a later one by the first author, a `put` and a removal that have
 * seen a part of these.
 * @throws CollectionError COLLECTION_ENTRY_INVALID if the algebra gives what cannot be stored
 */
export function checkUpdates<I, V>(
  algebra: Algebra<I, V>,
  samples: readonly I[],
): UpdateLaw | null {
  const updates: NamedEntry[] = [];
  const write = (author: number, value: NamedEntry['value'], seen: readonly NamedEntry[]): void => {
    const stamp = updates.length;
    const name = entryName(stamp, new Uint8Array(32));
    updates.push({ key: 'k', author: `${author}`, stamp, name, seen, value });
  };
  const values = samples.map((sample) => packValue(algebra, algebra.map(sample)));
  for (const [author, value] of values.entries()) write(author, value, []);
  write(0, values.at(-1) ?? null, []);
  write(-1, values[0] ?? null, updates.slice(0, 2));
  write(-2, null, updates.slice(0, 1));

  type Held = readonly NamedEntry[];
  const merge = (a: Held, b: Held): Held =>
    b.reduce((held, one) => withEntry(held, one) ?? held, a);
  const textOf = (held: Held): string =>
    canonicalJson([held.map(({ name }) => name), guessOf(algebra, held)?.value]);
  const differ = (a: Held, b: Held): boolean => textOf(a) !== textOf(b);
  for (const a of updates.map((one) => [one]))
    for (const b of updates.map((one) => [one])) {
      const both = merge(a, b);
      if (differ(both, merge(both, both))) return 'idempotent';
      if (differ(both, merge(b, a))) return 'commutative';
      if (updates.some((c) => differ(merge(both, [c]), merge(a, merge(b, [c])))))
        return 'associative';
    }
  return null;
}
