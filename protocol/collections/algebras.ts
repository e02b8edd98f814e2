/** Algebras, which define how the entries under a key are merged into one value. */
import { mark } from '../assert.ts';
import { parseJson } from '../json.ts';
import type { EntryValue, NamedEntry } from './entry.ts';
import { CollectionError } from './error.ts';
import { exactJson } from './json.ts';

/**
 * Defines how the entries under a key are merged into one value.
 * Values are JSON, or a single Uint8Array. Neither `map` nor `merge` may modify its arguments.
 */
export type Algebra<I, V> = {
  /** Part of the collection's id, so peers with different algebras have different collections. */
  readonly name: string;
  map(written: I): V;
  /**
   * Must be associative. `b` comes from the later entry; `add` is exact only if order does not matter.
   */
  merge(a: V, b: V): V;
  /** Validates a value, because a writer can sign anything. Values that fail are ignored. */
  accepts?(value: unknown): boolean;
  /** If true, a removal also hides concurrent writes, until the next `put`. */
  readonly removeWins?: boolean;
};

/** A provisional value: the fold of the entries that this peer has now. */
export type Guess<V> = { readonly value: V; readonly authors: number; readonly final: false };

const same = <T>(value: T): T => value;

/** The algebra in which the latest write wins. */
export const latest = { name: 'latest', map: same, merge: <T>(_a: T, b: T): T => b };
/** Like {@link latest}, but a removal wins over concurrent writes. */
export const removeWins = { ...latest, name: 'removeWins', removeWins: true };
/** The algebra that keeps all concurrent writes in an array. */
export const siblings = {
  name: 'siblings',
  map: <T>(value: T): T[] => [value],
  merge: <T>(a: T[], b: T[]): T[] => [...a, ...b],
  accepts: Array.isArray,
};
/** The algebra that collects distinct values in an array. */
export const union = {
  ...siblings,
  name: 'union',
  map: <T>(value: T): T[] => {
    if (exactJson(value, valueDepthMax) === JSON.stringify(value)) return [value];
    throw new CollectionError('COLLECTION_ENTRY_INVALID', 'a union cannot distinguish -0 from 0');
  },
  merge: <T>(a: T[], b: T[]): T[] =>
    [...new Set([...a, ...b].map(canonicalJson))].sort().map((one) => parseJson(one) as T),
};
/** The algebra that adds numbers. */
export const sum: Algebra<number, number> = {
  name: 'sum',
  map: same,
  merge: (a, b) => a + b,
  accepts: Number.isFinite,
};
/** The algebra that keeps the largest number. */
export const max: Algebra<number, number> = {
  ...sum,
  name: 'max',
  merge: (a, b) => Math.max(a, b),
};

export const suppliedAlgebras: readonly Algebra<unknown, unknown>[] = [
  latest,
  siblings,
  sum,
  max,
  union,
  removeWins,
];

/** Canonical JSON: equal values give equal strings. */
export function canonicalJson(value: unknown): string {
  return JSON.stringify(value, (_key, one) =>
    one === null || typeof one !== 'object' || Array.isArray(one)
      ? one
      : Object.fromEntries(Object.entries(one).sort(([a], [b]) => (a < b ? -1 : 1))),
  );
}

/** @throws CollectionError COLLECTION_ENTRY_INVALID */
export function packValue<V>(algebra: Algebra<never, V>, value: V): EntryValue {
  if (algebra.accepts?.(value) === false)
    throw new CollectionError(
      'COLLECTION_ENTRY_INVALID',
      `the algebra ${algebra.name} does not accept this value`,
    );
  if (value instanceof Uint8Array) return new Uint8Array(value);
  return exactJson(value, valueDepthMax);
}

/** Deeper values would overflow the stack on some readers but not on others. */
export const valueDepthMax = 128;

function isTooDeep(json: string): boolean {
  if (json.length <= 2 * valueDepthMax) return false;
  let depth = 0;
  for (const [token] of json.matchAll(/"(?:[^"\\]|\\.)*"|[[\]{}]/g)) {
    if (token.length === 1) depth += '[{'.includes(token) ? 1 : -1;
    if (depth > valueDepthMax) return true;
  }
  return false;
}

/** Returns undefined for a removal, and for anything that is not a valid value of the algebra. */
export function unpackValue<V>(algebra: Algebra<never, V>, packed: EntryValue): V | undefined {
  if (packed === null) return undefined;
  try {
    const value = typeof packed === 'string' ? parseJson(packed) : new Uint8Array(packed);
    if (typeof packed === 'string' && isTooDeep(packed)) return undefined;
    return algebra.accepts?.(value) === false ? undefined : (value as V);
  } catch {
    return undefined;
  }
}

/** The effective values among the entries under one key. */
export function valuesOf<V>(algebra: Algebra<never, V>, held: readonly NamedEntry[]): V[] {
  mark('P15');
  if (algebra.removeWins && held.some(({ value }) => value === null)) return [];
  return held
    .map(({ value }) => unpackValue(algebra, value))
    .filter((value) => value !== undefined);
}

export function guessOf<V>(
  algebra: Algebra<never, V>,
  held: readonly NamedEntry[],
): Guess<V> | undefined {
  const values = valuesOf(algebra, held);
  if (values.length === 0) return undefined;
  return {
    value: values.reduce((a, b) => algebra.merge(a, b)),
    authors: values.length,
    final: false,
  };
}

/**
 * Returns the first law that the samples violate, or null.
 * @throws CollectionError COLLECTION_ENTRY_INVALID if the algebra returns a value that cannot be stored
 */
export function checkAlgebra<I, V>(
  { map, merge }: Algebra<I, V>,
  samples: readonly I[],
): { readonly law: 'associative' | 'commutative'; readonly samples: readonly I[] } | null {
  const textOf = (value: V): string => {
    packValue(latest, value);
    return canonicalJson(value);
  };
  const differ = (a: V, b: V): boolean => textOf(a) !== textOf(b);
  const pairs = samples.flatMap((a) => samples.map((b) => [a, b] as const));
  for (const [a, b] of pairs)
    for (const c of samples)
      if (differ(merge(merge(map(a), map(b)), map(c)), merge(map(a), merge(map(b), map(c)))))
        return { law: 'associative', samples: [a, b, c] };
  const pair = pairs.find(([a, b]) => differ(merge(map(a), map(b)), merge(map(b), map(a))));
  return pair === undefined ? null : { law: 'commutative', samples: pair };
}
