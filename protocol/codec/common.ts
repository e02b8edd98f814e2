/** The shapes that accounts, machines and tables share. */
import { textOf, utf8 } from '../bytes.ts';
import { digestBytes } from '../params.ts';
import { CodecError } from './error.ts';
import { bigUint, bytesUpTo, fixedBytes, type Shape } from './schema.ts';

/** A string whose length is limited in bytes. Unlike a CBOR text string, it may begin with U+FEFF. */
export function sizedText(bytesMax: number, bytesMin = 0): Shape<string> {
  const bytes = bytesUpTo(bytesMax, bytesMin);
  return {
    form: { kind: 'utf8', min: bytesMin, max: bytesMax },
    write: (text) => {
      if (text.isWellFormed()) return bytes.write(utf8(text));
      throw new CodecError({ code: 'CODEC_MALFORMED', reason: 'a text has half a character' });
    },
    read: (wire, at) => textOf(bytes.read(wire, at)),
  };
}

export const addressShape = fixedBytes(digestBytes);
export const tokensShape = bigUint(2n ** 64n - 1n);
