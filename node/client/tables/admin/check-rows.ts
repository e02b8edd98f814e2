/** Validates the rows of a whole table, and rejects duplicate keys. */

import {
  checkedLine,
  keyTwice,
  type Streamed,
  type TableRow,
} from '../../../verifier/tables/batch.ts';

/** A 53-bit hash, so that a key takes 8 bytes of memory. Keys with equal hashes are compared later. */
function fingerprint(key: string): number {
  let low = 0x811c9dc5;
  let high = 0x1b873593;
  for (let at = 0; at < key.length; at++) {
    low = Math.imul(low ^ key.charCodeAt(at), 0x01000193);
    high = Math.imul((high << 13) ^ (high >>> 19) ^ key.charCodeAt(at), 0x5bd1e995);
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0);
}

/**
 * Validates all rows and rejects duplicate keys. Rereads the rows only if two hashes are equal.
 * @throws TableError TABLE_BATCH, TABLE_KEY_TWICE
 */
export async function checkRows(
  open: () => Streamed<TableRow>,
  repeatError = keyTwice,
): Promise<{ readonly rows: number; readonly bytes: number }> {
  let prints = new Float64Array(1_024);
  let rows = 0;
  let bytes = 0;
  for await (const { key, value, line = rows + 1 } of open()) {
    bytes += checkedLine(key, value, line).length + 1;
    if (rows === prints.length) {
      const full = prints;
      prints = new Float64Array(2 * rows);
      prints.set(full);
    }
    prints[rows++] = fingerprint(key);
  }
  const sorted = prints.subarray(0, rows).sort();
  const suspects = new Set(sorted.filter((print, at) => print === sorted[at - 1]));
  if (suspects.size === 0) return { rows, bytes };
  const seen = new Map<string, number>();
  let count = 0;
  for await (const row of open()) {
    count++;
    const { key, line = count } = row;
    if (seen.has(key)) throw repeatError(key, seen.get(key)!, line);
    if (suspects.has(fingerprint(key))) seen.set(key, line);
  }
  return { rows, bytes };
}
