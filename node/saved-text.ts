/** Reads short texts as people save and paste them: keys, tokens, settings. */
import { concatBytes, unhex } from '../protocol/brand.ts';
import { InputError } from '../protocol/input/error.ts';
import { TextReader } from '../protocol/input/text.ts';

/** The text of a file in UTF-8 or UTF-16, with line feeds and without a mark; null for other bytes. */
export function savedText(bytes: Uint8Array): string | null {
  const reader = new TextReader();
  try {
    const lines = concatBytes(reader.push(bytes), reader.finish());
    return reader.notes().length > 0 ? null : new TextDecoder().decode(lines);
  } catch (error) {
    if (error instanceof InputError) return null;
    throw error;
  }
}

/** Hexadecimal text in lower case, without `0x`, spaces, line ends and quotes around it. */
export function bareDigits(text: string): string {
  return text
    .replace(/[\s\p{Cf}]/gu, '')
    .replace(/^(["'])(.*)\1$/, '$2')
    .toLowerCase()
    .replace(/^0x/, '');
}

/** So many bytes, in any such spelling; null for another text. */
export function savedBytes(text: string, length: number): Uint8Array | null {
  const bytes = unhex(bareDigits(text));
  return bytes?.length === length ? bytes : null;
}
