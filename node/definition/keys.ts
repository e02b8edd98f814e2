/**
 * The keys of a definition's rows. Each begins with names from the definition and a colon, and a user's text
 * comes only after that colon, so it cannot reach another kind of key.
 */
import { type BuildFlags, digitsOf } from './bigints.ts';
import { demand } from './checks.ts';
import type { IndexGroup, IndexSortValue } from './types.ts';

/** As in protocol/table/row.ts. */
const keyBytesMax = 200;
/** Enough for any safe integer. */
const numberDigits = 16;
/** The rows of a collection are divided into slices, so that an index can be built in several batches. */
export const sliceCount = 256;
/** The groups of an index that declares none. */
export const shardNames = '0123456789abcdef';

export const separator = '/';
export const settingsKey = '_settings';
/** Has the token of the deployment that a sole owner may declare finished. */
export const deploymentKey = '_deployment';
export const indexStatePrefix = '_indexes:';

/** Keeps a text within its own partition. */
export function escaped(text: string): string {
  if (!text.includes('/') && !text.includes('%')) return text;
  return text.replaceAll('%', '%25').replaceAll('/', '%2F');
}

export function unescaped(text: string): string {
  return text.includes('%') ? text.replaceAll('%2F', '/').replaceAll('%25', '%') : text;
}

/** `encodeURI` writes three characters for each byte outside ASCII. */
export function fitsBytes(text: string, bytes: number): boolean {
  if (3 * text.length <= bytes) return true;
  const wide = text.match(/[\u0080-\uffff]+/g)?.join('') ?? '';
  return text.length - wide.length + encodeURI(wide).length / 3 <= bytes;
}

export function isStorable(key: string): boolean {
  return key.length <= keyBytesMax && key.isWellFormed() && fitsBytes(key, keyBytesMax);
}

export function rowKey(collection: string, id: string): string {
  demand(typeof id === 'string', 'the id of a row must be a string');
  return collection + ':' + escaped(id);
}

/** Null unless `rowKey` gives this key for an id. */
export function idOfKey(collection: string, key: string): string | null {
  if (key[collection.length] !== ':' || !key.startsWith(collection)) return null;
  const text = key.slice(collection.length + 1);
  if (!text.includes('%')) return text === '' || text.includes('/') ? null : text;
  const id = unescaped(text);
  return escaped(id) === text ? id : null;
}

/** FNV-1a. Two more rounds carry the last character into the highest byte. */
export function textHash(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length + 2; at++)
    hash = Math.imul(hash ^ (text.charCodeAt(at) || 0), 0x01000193);
  return hash >>> 0;
}

export const sliceOf = (id: string): number => textHash(id) >>> 24;

export function shardOf(id: string): string {
  return shardNames[sliceOf(id) % shardNames.length]!;
}

/** @param index - As COLLECTION.INDEX. */
export function groupPrefix(index: string, group: IndexGroup): string {
  const isGroup = typeof group === 'string' || typeof group === 'boolean' || Number.isFinite(group);
  demand(
    isGroup || typeof group === 'bigint',
    'the group of an index must be a string, a number or a boolean',
  );
  return index + ':' + escaped(group + '') + '/';
}

const padded = (number: number): string => `${number}`.padStart(numberDigits, '0');

const escapedLow = (low: string): string => `!${low.charCodeAt(0).toString(16).padStart(2, '0')}`;

/**
 * Sorts like the value. Its characters are all above the space, which can therefore end it. A string is cut
 * once it is too long for any key, which changes neither that nor its order among keys.
 */
export function sortText(value: IndexSortValue): string {
  if (typeof value === 'string') {
    const cut = (text: string): string => text.slice(0, keyBytesMax + 1);
    return cut(cut(value).replace(/[^"-\uffff]/g, escapedLow));
  }
  if (!(globalThis as BuildFlags).omitsBigints && typeof value === 'bigint')
    return bigintText(value);
  demand(Number.isSafeInteger(value), 'a sort value must be a string or a whole number');
  const number = value as number;
  return number < 0 ? `-${padded(2 ** 53 + number)}` : padded(number);
}

/** A safe integer has the text of its number. Any other begins with a sign that sorts beyond those, and its length. */
function bigintText(value: bigint): string {
  if (Number.isSafeInteger(Number(value))) return sortText(Number(value));
  const length = digitsOf(value < 0 ? -value : value).length;
  if (value > 0) return `:${`${length}`.padStart(3, '0')}${value}`;
  const complement = `${10n ** BigInt(length) + value}`.padStart(length, '0');
  return `--${`${999 - length}`.padStart(3, '0')}${complement}`;
}

/** Whether a position in a sorted index begins as that of a number does. */
export const beginsWithNumber = (position: string): boolean =>
  /^(-?\d{16}|(--|:)\d{19,}) /.test(position);

export const streamKey = (stream: string): string => `_events:${stream}`;
export const eventKey = (stream: string, number: number): string =>
  `_events:${stream}/${padded(number)}`;
export const callerKey = (caller: string): string => `_ids:${escaped(caller)}`;
export const sweepKey = (caller: string): string => `_sweep:${escaped(caller)}`;
