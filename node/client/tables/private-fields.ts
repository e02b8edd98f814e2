/**
 * Hides values in private fields, and reads them back. Nothing here talks to a node.
 *
 * A hidden value is encrypted for the holders of a group key. Its salt is derived from that key, so
 * a retry sends the same bytes. A committed value is not stored at all, and its salt is random.
 * @see spec/protocol/private-fields.md
 */
import { hex, sameBytes, unhex, utf8 } from '../../../protocol/bytes.ts';
import { parseJsonText, textOfBytes, valueText } from '../../../protocol/table/row.ts';
import { unlessInvalid } from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import {
  checkOpening,
  type FieldOpening,
  type FieldPlace,
  fieldSaltBytes,
  isPrivateField,
  openingHash,
  type PrivateField,
  parseOpening,
  placeText,
  privateFieldError,
  privateValueText,
} from '../../verifier/tables/opening.ts';
import { base64Url, base64UrlBytes } from '../base64.ts';
import { checkOptions } from '../options.ts';

/** Tells a group key, which is shared, from an account's key, which must never be. */
const groupKeyPrefix = 'anwansi-group-1:';
const groupKeyBytes = 32;
const paddingBytes = 64;
/** The base64 of a salt, one unit of padding and a tag. */
const boxLengthMin = 128;
const space = 0x20;
/** The IV can be constant, because each AES key is derived from the hash of its only plaintext. */
const gcm = { name: 'AES-GCM', iv: new Uint8Array(12) };

const randomHex = (bytes: number): string => hex(crypto.getRandomValues(new Uint8Array(bytes)));

/** Creates a group key. Everyone who gets it can read all values that are ever hidden with it. */
export function createGroupKey(): string {
  return groupKeyPrefix + randomHex(groupKeyBytes);
}

/** Null unless the text is a group key. */
export function groupSecret(groupKey: unknown): Uint8Array<ArrayBuffer> | null {
  const text = typeof groupKey === 'string' ? groupKey.trim() : '';
  const secret = text.startsWith(groupKeyPrefix) ? unhex(text.slice(groupKeyPrefix.length)) : null;
  return secret?.length === groupKeyBytes ? new Uint8Array(secret) : null;
}

async function mac(groupKey: string, ...lines: readonly string[]): Promise<ArrayBuffer> {
  const secret = groupSecret(groupKey);
  if (secret === null)
    throw new TableError(
      'GROUP_KEY_INVALID',
      `a group key is ${groupKeyPrefix} followed by 64 hexadecimal digits`,
    );
  const hmac = { name: 'HMAC', hash: 'SHA-256' };
  const key = await crypto.subtle.importKey('raw', secret, hmac, false, ['sign']);
  return crypto.subtle.sign(hmac, key, new Uint8Array(utf8(lines.join('\n'))));
}

async function boxKey(groupKey: string, hash: string, use: 'encrypt' | 'decrypt') {
  return crypto.subtle.importKey('raw', await mac(groupKey, 'box', hash), gcm.name, false, [use]);
}

function plaintextOf({ salt, value }: Pick<FieldOpening, 'salt' | 'value'>) {
  const json = utf8(valueText(value));
  const paddedBytes = paddingBytes * Math.ceil(json.length / paddingBytes);
  const plaintext = new Uint8Array(fieldSaltBytes + paddedBytes).fill(space);
  plaintext.set(unhex(salt)!);
  plaintext.set(json, fieldSaltBytes);
  return plaintext;
}

/** Copies the place and the value, so that a caller's later changes cannot part a salt from its value. */
function unsalted(place: FieldPlace, value: unknown): Omit<FieldOpening, 'salt'> {
  placeText(place);
  const { table, key, field } = place;
  return { table, key, field, value: parseJsonText(privateValueText(place, value)) };
}

/** Whether a value is a result of `hideField`. A hash without a box can also be ordinary data. */
export function isHiddenField(value: unknown): value is Required<PrivateField> {
  return isPrivateField(value) && (value.box ?? '').length >= boxLengthMin;
}

/** If a field were hidden twice, its readers would get ciphertext as the verified value. */
function newSecret(place: FieldPlace, value: unknown): Omit<FieldOpening, 'salt'> {
  const copy = unsalted(place, value);
  if (!isHiddenField(copy.value)) return copy;
  throw privateFieldError(
    'PRIVATE_FIELD_INVALID',
    place,
    'is already hidden; give its decrypted value instead',
  );
}

/** The options of {@link hideField}. */
export type HideOptions = {
  /** Makes the field differ from others with the same value and place. Reuse it in a retry. */
  readonly variant?: string | undefined;
};

/**
 * Hides a value for the holders of a group key. The same arguments always give the same field.
 * @throws TableError GROUP_KEY_INVALID, PRIVATE_FIELD_INVALID
 * @example
 * ```ts
 * import { hex } from 'anwansi';
 * import { createClient, createGroupKey, hideField, openTables } from 'anwansi/client';
 *
 * const node = createClient({ url: 'http://127.0.0.1:26922' });
 * const tables = await openTables({ node, trust: 'dev' });
 * const groupKey = createGroupKey(); // Keep it, and share it with the readers of the field.
 * const place = { table: hex(tables.address('deals')), key: 'deal-1', field: 'price' };
 * const price = await hideField(groupKey, place, 4200);
 * await tables.apply('deals', { messages: [{ key: 'deal-1', message: { kind: 'offer', price } }] });
 * ```
 */
export async function hideField(
  groupKey: string,
  place: FieldPlace,
  value: unknown,
  options: HideOptions = {},
): Promise<Required<PrivateField>> {
  checkOptions('hideField', options, { variant: true });
  const { variant = '' } = options;
  const copy = newSecret(place, value);
  if (typeof options !== 'object' || typeof variant !== 'string')
    throw privateFieldError(
      'PRIVATE_FIELD_INVALID',
      copy,
      'takes its variant as { variant: TEXT }',
    );
  const inputs = [placeText(copy), privateValueText(copy, variant), valueText(copy.value)];
  const salt = hex(new Uint8Array(await mac(groupKey, 'salt', ...inputs), 0, fieldSaltBytes));
  const opening = { ...copy, salt };
  const hash = openingHash(opening);
  const key = await boxKey(groupKey, hash, 'encrypt');
  const box = await crypto.subtle.encrypt(gcm, key, plaintextOf(opening));
  return { box: base64Url(new Uint8Array(box)), hash };
}

/** Null unless the plaintext is exactly what `hideField` would encrypt. */
function openingIn(place: FieldPlace, plaintext: Uint8Array): FieldOpening | null {
  return unlessInvalid(() => {
    const salt = hex(plaintext.subarray(0, fieldSaltBytes));
    const value = parseJsonText(textOfBytes(plaintext.subarray(fieldSaltBytes)));
    if (!sameBytes(plaintextOf({ salt, value }), plaintext)) return null;
    return { ...unsalted(place, value), salt };
  });
}

/**
 * Decrypts a private field with the first key that fits, and checks the value against its hash.
 * @param place - Where you found `stored`.
 * @returns The field's opening: read its `value`, or pass it on to disclose only this field.
 * @throws TableError PRIVATE_FIELD_UNREADABLE, PRIVATE_FIELD_MISMATCH, PRIVATE_FIELD_INVALID,
 *   GROUP_KEY_INVALID
 */
export async function openField(
  groupKeys: string | readonly string[],
  place: FieldPlace,
  stored: unknown,
): Promise<FieldOpening> {
  placeText(place);
  if (!isPrivateField(stored))
    throw privateFieldError('PRIVATE_FIELD_INVALID', place, 'is not a private field');
  const { hash, box: text } = stored;
  if (text === undefined)
    throw privateFieldError('PRIVATE_FIELD_UNREADABLE', place, 'is committed, and has no value');
  const box = base64UrlBytes(text, Math.floor((3 * text.length) / 4));
  const keys = await Promise.all([groupKeys].flat().map((one) => boxKey(one, hash, 'decrypt')));
  for (const key of keys) {
    const plaintext = box && (await crypto.subtle.decrypt(gcm, key, box).catch(() => null));
    if (plaintext === null) continue;
    const opening = openingIn(place, new Uint8Array(plaintext));
    if (opening !== null && checkOpening(place, stored, opening)) return opening;
    throw privateFieldError(
      'PRIVATE_FIELD_MISMATCH',
      place,
      'was made for another place, or its encrypted value does not match its hash',
    );
  }
  throw privateFieldError('PRIVATE_FIELD_UNREADABLE', place, 'fits none of the group keys');
}

/**
 * Starts to commit a value without storing it. Save the opening, and then send its `committedField`.
 * Each call draws a new salt, so a retry must use the saved opening instead of calling this again.
 * @throws TableError PRIVATE_FIELD_INVALID
 */
export function createOpening<Value>(place: FieldPlace, value: Value): FieldOpening<Value> {
  return { ...newSecret(place, value), salt: randomHex(fieldSaltBytes) } as FieldOpening<Value>;
}

/** The field that commits to an opening. @throws TableError PRIVATE_FIELD_INVALID */
export function committedField(opening: FieldOpening): PrivateField {
  return { hash: openingHash(parseOpening(opening)) };
}
