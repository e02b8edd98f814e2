/** Encodes bytes as unpadded URL-safe Base64, in Node and in web pages. */
import { base64urlnopad } from '@scure/base';
import { tryOrNull } from '../../protocol/errors.ts';

export const base64Url: (bytes: Uint8Array) => string = base64urlnopad.encode;

/** Returns null unless the string is the canonical encoding of exactly `length` bytes. */
export function base64UrlBytes(text: string, length: number): Uint8Array<ArrayBuffer> | null {
  const bytes = tryOrNull(() => base64urlnopad.decode(text));
  return bytes?.length === length ? bytes : null;
}
