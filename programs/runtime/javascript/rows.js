// The `db` of a transaction: the host's rows, overlaid with the message's own writes.
import { checkSurplus, optionsOf, taking } from './arguments.js';
import { shown } from './show.js';
import { checkedText, keyBytesMax, keyText } from './values.js';

const { parse, stringify } = JSON;
/** The host's limit is higher, because the message's own deletions can hide rows. */
const rangeRowsMax = 1000;
/** Only `anwansi:requests` writes these rows, so that no other code can revive a used request. */
export const markerPrefix = 'signed-request/';
export const reservedReason = `keys that begin with ${markerPrefix} are reserved for signed requests`;

/** Returns the key as JSON. */
function checkedKey(key, what) {
  const text = keyText(key);
  if (text !== null) return text;
  throw new TypeError(`${what} must be a string of 1 to ${keyBytesMax} bytes, not ${shown(key)}`);
}

/** The position that a key has, or would have, among sorted pairs of a key and a value. */
function positionOf(key, rows, compare) {
  let low = 0;
  let high = rows.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (compare(rows[middle][0], key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

function checkedRange(prefix, options, separator) {
  const { from: given, limit } = optionsOf('db.range', options, ['limit', 'from']);
  checkedKey(prefix, 'a prefix');
  const from = given ?? prefix;
  checkedKey(from, '"from"');
  if (separator === null)
    throw new TypeError(
      'db.range needs a table that was created with a separator: create it again with --separator, or begin a test with {"separator":"/"}',
    );
  if (!prefix.includes(separator))
    throw new TypeError(`the prefix must contain the table's separator, ${stringify(separator)}`);
  if (!from.startsWith(prefix)) throw new TypeError('"from" must begin with the prefix');
  if (!Number.isInteger(limit) || limit < 1 || limit > rangeRowsMax)
    throw new RangeError(`db.range needs { limit } from 1 to ${rangeRowsMax}`);
  return { from, limit };
}

/** The line of output that writes a row, from the JSON of its key and of its value. */
export const lineOf = (name, text) => `=[${name},${text}]\n`;

/**
 * @param read - The host's function, from a request to its answer.
 * @param compare - Orders two keys by their UTF-8 bytes.
 * @param access - Collects the keys that the message reads, and the line of each write by its key.
 * @returns The `db` of a plain program, and the functions for rows of node/definition/runtime.ts.
 */
export function databaseOf(read, compare, shortcuts, { reads, writes }, separatorOf) {
  const { decode, read: readQuickly, lineOf: writeQuickly } = shortcuts;
  const readRow = (key, pattern) => {
    const line = writes.get(key);
    const row = readQuickly(key, pattern, line);
    if (line === undefined && row !== undefined) reads.push(key);
    return row;
  };
  const textOf = (key) => {
    const line = writes.get(key);
    if (line !== undefined) return line.slice(keyText(key).length + '=[,'.length, -']\n'.length);
    const request = checkedKey(key, 'a key');
    reads.push(key);
    return read(request);
  };
  const get = (key, ...more) => {
    if (more.length > 0) checkSurplus(1, 'db.get', [key, ...more]);
    const row = readRow(key, null);
    return row === undefined ? parse(textOf(key)) : row;
  };
  const set = (key, value, ...more) => {
    if (more.length > 0) checkSurplus(2, 'db.set', [key, value, ...more]);
    const line = writeQuickly(key, null, value);
    const name = line === undefined ? checkedKey(key, 'a key') : null;
    if (key.startsWith(markerPrefix)) throw new TypeError(reservedReason);
    writes.set(key, line ?? lineOf(name, checkedText(value, 'a row')));
  };
  const isDeleted = (key) => writes.get(key).endsWith('",null]\n');
  const range = (prefix, options) => {
    const { from, limit } = checkedRange(prefix, options, separatorOf());
    const own = [...writes.keys()].filter(
      (key) => key.startsWith(prefix) && compare(key, from) >= 0,
    );
    const answer = read(stringify([prefix, from, limit + own.filter(isDeleted).length]));
    const rows = decode(answer) ?? parse(answer);
    if (own.length === 0) return rows.map((row) => ({ key: row[0], value: row[1] }));
    // The stored rows are in order. Sorting them again could use up the message's fuel.
    for (const key of own) {
      const at = positionOf(key, rows, compare);
      const replacedCount = rows[at]?.[0] === key ? 1 : 0;
      if (isDeleted(key)) rows.splice(at, replacedCount);
      else rows.splice(at, replacedCount, [key, null]);
    }
    return rows
      .slice(0, limit)
      .map((row) => ({ key: row[0], value: writes.has(row[0]) ? get(row[0]) : row[1] }));
  };
  const db = {
    get,
    set,
    delete: taking(1, 'db.delete', (key) => set(key, null)),
    range: taking(2, 'db.range', range),
  };
  return { db, readRow, rowText: textOf, setLine: writes.set.bind(writes) };
}
