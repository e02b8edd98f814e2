/** A bounded cache that evicts the least recently used entry. */
import { assert } from './assert.ts';

/** A cache: it affects speed, never results. */
export type Recent<V> = {
  readonly get: (key: string) => V | undefined;
  readonly set: (key: string, value: V) => void;
  /** Number of cached values. */
  readonly count: () => number;
};

/** A cache of at most `countMax` values. */
export function recent<V>(countMax: number): Recent<V> {
  assert(countMax >= 1, 'a memory holds at least one value');
  // A Map iterates in insertion order, so the first key is the least recently used one.
  const values = new Map<string, V>();
  return {
    get: (key) => {
      const value = values.get(key);
      if (value !== undefined) {
        values.delete(key);
        values.set(key, value);
      }
      return value;
    },
    set: (key, value) => {
      values.delete(key);
      values.set(key, value);
      if (values.size <= countMax) return;
      // To find the first key, the engine scans past all deleted ones, so a large cache evicts several
      // at once.
      for (const oldest of values.keys()) {
        if (values.size <= countMax - (countMax >> 8)) break;
        values.delete(oldest);
      }
    },
    count: () => values.size,
  };
}
