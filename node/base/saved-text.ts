/** Reads short strings that users save or paste, such as keys, tokens and settings. */
import { concatBytes, unhex } from '../../protocol/bytes.ts';
import { unlessThrown } from '../../protocol/errors.ts';
import { InputError } from '../../protocol/input/error.ts';
import { TextReader } from '../../protocol/input/text.ts';

/** Decodes a UTF-8 or UTF-16 file, with LF line endings and no byte order mark; null for other bytes. */
export function savedText(bytes: Uint8Array): string | null {
  const reader = new TextReader();
  return unlessThrown(InputError, () => {
    const lines = concatBytes(reader.push(bytes), reader.finish());
    return reader.notes().length > 0 ? null : new TextDecoder().decode(lines);
  });
}

/** Normalizes hexadecimal text: lowercase, without `0x`, `\x`, whitespace, quotes or a final ellipsis. */
export function bareDigits(text: string): string {
  return text
    .replace(/[\s\p{Cf}]/gu, '')
    .replace(/^(["'])(.*)\1$/, '$2')
    .toLowerCase()
    .replace(/^[0\\]x|…$/g, '');
}

/** Parses exactly `length` bytes of hexadecimal, in any such spelling; null for any other string. */
export function savedBytes(text: string, length: number): Uint8Array | null {
  const bytes = unhex(bareDigits(text));
  return bytes?.length === length ? bytes : null;
}
