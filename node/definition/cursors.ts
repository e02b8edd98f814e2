/**
 * The cursors of lists. A cursor is the position of an index entry, and then a *mark* of the list that issued it.
 *
 * Runtime 2 issues cursors without a mark. The mark comes last and sorts low, so that runtime 2 and its clients
 * can take a whole cursor for a position.
 */
import { textHash } from './keys.ts';

const markPattern = /^ ![\da-f]{8}$/;
const markLength = 10;
/** Enough to tell the tables of one application apart. */
const addressDigits = 8;

/** @param prefix - The start of the list's keys, with its collection, index and group. */
export function markOf(table: string, prefix: string): string {
  const hash = textHash(table.slice(0, addressDigits) + prefix);
  return ` !${hash.toString(16).padStart(8, '0')}`;
}

export function readCursor(cursor: string): {
  readonly position: string;
  readonly mark: string | null;
} {
  const mark = cursor.slice(-markLength);
  if (!markPattern.test(mark)) return { position: cursor, mark: null };
  return { position: cursor.slice(0, -markLength), mark };
}
