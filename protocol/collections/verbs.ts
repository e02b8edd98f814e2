/** The operations `put`, `add` and `remove`, as drafts of entries. */
import { sameBytes } from '../bytes.ts';
import { type Algebra, packValue, sum, unpackValue } from './algebras.ts';
import type { EntryDraft } from './collection.ts';
import type { EntryValue } from './entry.ts';
import { CollectionError } from './error.ts';

function sameValue(a: EntryValue, b: EntryValue): boolean {
  return a instanceof Uint8Array && b instanceof Uint8Array ? sameBytes(a, b) : a === b;
}

/**
 * A null value removes the key. An unchanged value is not rewritten, so a view can write back what it
 * shows.
 */
export function putDraft(key: string, value: EntryValue): EntryDraft {
  return {
    key,
    verb: 'put',
    bytes: value?.length,
    value: (held) =>
      (value === null || held.length === 1) && held.every((one) => sameValue(one.value, value))
        ? undefined
        : value,
  };
}

export function addDraft<I, V>(algebra: Algebra<I, V>, key: string, written: I): EntryDraft {
  const packed = packValue(algebra, algebra.map(written));
  return {
    key,
    verb: 'add',
    bytes: packed?.length,
    value: (held, author) => {
      const own = unpackValue(algebra, held.find((one) => one.author === author)?.value ?? null);
      if (own === undefined) return packed;
      const added = unpackValue(algebra, packed)!;
      const merged = algebra.merge(own, added);
      const isWhole = algebra.name === sum.name && [own, added].every(Number.isSafeInteger);
      if (isWhole && !Number.isSafeInteger(merged))
        throw new CollectionError(
          'COLLECTION_ENTRY_INVALID',
          `${own} + ${added} is too large: sums of integers are exact below 2^53`,
        );
      return packValue(algebra, merged);
    },
  };
}

/** Writes a value under a permanent key, unless the value is already there. */
export function keepDraft(key: string, value: EntryValue): EntryDraft {
  return {
    key,
    verb: 'add',
    bytes: value?.length,
    value: (held) => (held.some((one) => sameValue(one.value, value)) ? undefined : value),
  };
}
