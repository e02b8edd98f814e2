/** Formats the bytes of an item or a result for a message. */
import { hex } from '../../protocol/bytes.ts';
import { utf8Text } from '../base/text.ts';

const shownBytesMax = 48;

/**
 * Formats bytes for display: text in quotes, others in hexadecimal.
 * @param length - Total number of bytes, if only the first ones are given.
 */
export function shownBytes(bytes: Uint8Array, length = bytes.length): string {
  if (length === 0) return 'no bytes';
  const shown = bytes.subarray(0, shownBytesMax);
  const more = length > shownBytesMax ? `… (${length} bytes)` : '';
  const text = shownText(shown.length < length ? wholeLetters(shown) : shown);
  return `${text ?? `0x${hex(shown)}`}${more}`;
}

/** Text in quotes with format characters escaped; null if it is not text. */
function shownText(bytes: Uint8Array): string | null {
  const text = utf8Text(bytes);
  // Text with control or unassigned characters is probably a number.
  if (text === null || text === '' || /[^\P{C}\p{Cf}\t\r\n]/u.test(text)) return null;
  return JSON.stringify(text).replace(
    /[\p{Cf}\u2028\u2029]/gu,
    (mark) => `\\u{${mark.codePointAt(0)!.toString(16)}}`,
  );
}

/** Removes an incomplete UTF-8 character from the end. */
export function wholeLetters(bytes: Uint8Array): Uint8Array {
  const tail = bytes.subarray(-3);
  // The last byte that starts a character, and the length of that character.
  const at = tail.findLastIndex((byte) => (byte & 0xc0) !== 0x80);
  const first = tail[at] ?? 0;
  const length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : first >= 0xc0 ? 2 : 1;
  return at >= 0 && at + length > tail.length ? bytes.subarray(0, at - tail.length) : bytes;
}
