/** The verbs `put`, `add` and `remove`, as wishes for entries. */
import { sameBytes } from '../brand.ts';
import { type Algebra, packValue, unpackValue } from './algebras.ts';
import type { EntryWish } from './collection.ts';
import type { EntryValue } from './entry.ts';

function sameValue(a: EntryValue, b: EntryValue): boolean {
  return a instanceof Uint8Array && b instanceof Uint8Array ? sameBytes(a, b) : a === b;
}

/** Null removes. What is there already is not written again, so a view can write back what it shows. */
export function putWish(key: string, value: EntryValue): EntryWish {
  return {
    key,
    verb: 'put',
    value: (held) =>
      (value === null || held.length === 1) && held.every((one) => sameValue(one.value, value))
        ? undefined
        : value,
  };
}

export function addWish<I, V>(algebra: Algebra<I, V>, key: string, written: I): EntryWish {
  const packed = packValue(algebra, algebra.map(written));
  return {
    key,
    verb: 'add',
    value: (held, author) => {
      const own = unpackValue(algebra, held.find((one) => one.author === author)?.value ?? null);
      return own === undefined
        ? packed
        : packValue(algebra, algebra.merge(own, unpackValue(algebra, packed)!));
    },
  };
}

/** For a permanent key: writes a value unless it is there. */
export function keepWish(key: string, value: EntryValue): EntryWish {
  return {
    key,
    verb: 'add',
    value: (held) => (held.some((one) => sameValue(one.value, value)) ? undefined : value),
  };
}
