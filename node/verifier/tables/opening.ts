/**
 * The hash of a private field, and the check of an opening against it. No secret key is needed here.
 * @see spec/protocol/private-fields.md
 */
import { sha256 } from '@noble/hashes/sha2.js';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { isRecord } from '../../../protocol/json.ts';
import { isKey, keyText, rowKeyBytesMax } from '../../../protocol/table/row.ts';
import { checkedValue } from './batch.ts';
import { quoted, TableError } from './error.ts';

/** Where a private field is stored in the end, which need not be where its message is sent. */
export type FieldPlace = {
  /** The table's address, in lowercase hexadecimal. */
  readonly table: string;
  readonly key: string;
  /** The name of a top-level field of the row. */
  readonly field: string;
};

/** What a row has in place of a value. A value that is only committed has no `box`. */
export type PrivateField = { readonly hash: string; readonly box?: string };

/** Discloses one private field. It is plain JSON, and as secret as its value. */
export type FieldOpening<Value = unknown> = FieldPlace & {
  readonly salt: string;
  readonly value: Value;
};

export const fieldSaltBytes = 16;

const isHex = (text: unknown, bytes: number): text is string =>
  typeof text === 'string' && text.length === 2 * bytes && /^[0-9a-f]*$/.test(text);

/** Whether a value has the form of a private field. */
export function isPrivateField(data: unknown): data is PrivateField {
  if (!isRecord(data)) return false;
  const { hash, box = '', ...others } = data;
  return isHex(hash, 32) && typeof box === 'string' && Object.keys(others).length === 0;
}

/** An error about a private field. Its message never contains a value, a salt or a group key. */
export function privateFieldError(code: string, place: FieldPlace, fault: string): TableError {
  const { key, field } = place;
  return new TableError(code, `the field ${quoted(field)} of the row ${quoted(key)} ${fault}`, {
    key,
  });
}

/** @throws TableError PRIVATE_FIELD_INVALID */
export function placeText({ table, key, field }: FieldPlace): string {
  const invalid = (message: string): TableError => new TableError('PRIVATE_FIELD_INVALID', message);
  if (!isHex(table, 32))
    throw invalid('a private field needs its table’s address, as 64 lowercase hexadecimal digits');
  if (!isKey(key) || !isKey(field))
    throw invalid(
      `the key and name of a private field are strings of 1 to ${rowKeyBytesMax} bytes`,
    );
  return `["anwansi private 1","${table}",${keyText(key)},${keyText(field)}]`;
}

/** The canonical JSON of a private value. @throws TableError PRIVATE_FIELD_INVALID */
export function privateValueText(place: FieldPlace, value: unknown): string {
  try {
    return checkedValue(value, null, null);
  } catch (error) {
    if (!(error instanceof TableError)) throw error;
    throw privateFieldError('PRIVATE_FIELD_INVALID', place, 'needs a value that a row could have');
  }
}

/** @throws TableError PRIVATE_FIELD_INVALID */
export function openingHash(opening: FieldOpening): string {
  const place = placeText(opening);
  if (!isHex(opening.salt, fieldSaltBytes))
    throw privateFieldError(
      'PRIVATE_FIELD_INVALID',
      opening,
      'has an opening with an invalid salt',
    );
  return hex(
    sha256(utf8(`${place}\n${opening.salt}\n${privateValueText(opening, opening.value)}`)),
  );
}

/** Validates parsed JSON as an opening. @throws TableError PRIVATE_FIELD_INVALID */
export function parseOpening(data: unknown): FieldOpening {
  if (!isRecord(data) || Object.keys(data).sort().join() !== 'field,key,salt,table,value')
    throw new TableError(
      'PRIVATE_FIELD_INVALID',
      'an opening is a JSON object with exactly the fields table, key, field, salt and value',
    );
  const opening = data as FieldOpening;
  openingHash(opening);
  return opening;
}

/**
 * Whether an opening discloses the private field that is stored at a place.
 * @param place - Where you found `stored`. Never take it from the opening alone.
 * @throws TableError PRIVATE_FIELD_INVALID if the opening or the place is malformed
 */
export function checkOpening(place: FieldPlace, stored: unknown, opening: FieldOpening): boolean {
  const hash = openingHash(parseOpening(opening));
  return placeText(place) === placeText(opening) && isPrivateField(stored) && stored.hash === hash;
}
