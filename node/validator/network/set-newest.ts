/** Keeps a map within a limit, for entries that a read must not renew as it does in `recent`. */

/** Sets an entry as the newest one, and removes the oldest one if the map then exceeds the limit. */
export function setNewest<K, V>(map: Map<K, V>, key: K, value: V, countMax: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > countMax) map.delete(map.keys().next().value!);
}
