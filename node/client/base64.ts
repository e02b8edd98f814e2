/** Encodes bytes as unpadded URL-safe Base64, in Node and in web pages. */
import { byteText } from '../../protocol/bytes.ts';

export function base64Url(bytes: Uint8Array): string {
  return btoa(byteText(bytes)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

/** Returns null unless the string is the canonical encoding of exactly `length` bytes. */
export function base64UrlBytes(text: string, length: number): Uint8Array<ArrayBuffer> | null {
  if (text.length !== Math.ceil((4 * length) / 3) || !/^[\w-]*$/.test(text)) return null;
  const letters = atob(text.replaceAll('-', '+').replaceAll('_', '/'));
  const bytes = Uint8Array.from(letters, (letter) => letter.charCodeAt(0));
  return base64Url(bytes) === text ? bytes : null;
}
