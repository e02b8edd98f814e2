/** The causal order of the entries under one key, and the laws that make peers converge. */
import { type Algebra, canonicalJson, guessOf, packValue } from './algebras.ts';
import { entryName, type NamedEntry, replaces, withEntry } from './entry.ts';

/** The causal relation between two entries of the same key. */
export type CausalOrder = 'same' | 'before' | 'after' | 'concurrent';

/** Compares two entries of the same key. An entry's vector clock is `seen` plus its own stamp. */
export function compareEntries(a: NamedEntry, b: NamedEntry): CausalOrder {
  if (a.name === b.name) return 'same';
  return replaces(b, a) ? 'before' : replaces(a, b) ? 'after' : 'concurrent';
}

/** A law that {@link checkUpdates} tests. */
export type UpdateLaw = 'idempotent' | 'commutative' | 'associative';

/**
 * Returns the first law that updates with the samples violate, or null. An update is an entry, and two
 * peers merge by taking each other's entries. The resulting entries and value must be the same if they
 * merge twice, in the opposite order, or in a different grouping. The check tries all triples from a set
 * of writes: each sample by a separate author, a later write by the first author, and a `put` and a
 * removal that have seen some of these.
 * @throws CollectionError COLLECTION_ENTRY_INVALID if the algebra returns a value that cannot be stored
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
