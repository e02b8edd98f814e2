/** Turns the hints of callers into the bytes that an order carries beside its lines (Z130). */

const noHint = 0;
const hintCount = 255;

/** Only a string or a number counts. Up to 255 consecutive positive integers get different bytes. */
export function hintByte(hint: unknown): number {
  if (typeof hint !== 'string' && typeof hint !== 'number') return noHint;
  const number = Number.isSafeInteger(hint) ? Math.abs(hint as number) : fnv1a(`${hint}`);
  return 1 + (number % hintCount);
}

/** All writers must map a string to the same byte. A collision only puts more calls into one part. */
function fnv1a(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash >>> 0;
}

/** Ends with the last message that has a hint, because the writer pays for each byte. */
export function hintsOfPack(pack: readonly { readonly hint: number }[]): Uint8Array {
  const length = pack.findLastIndex(({ hint }) => hint !== noHint) + 1;
  return Uint8Array.from(pack.slice(0, length), ({ hint }) => hint);
}
