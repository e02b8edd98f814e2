/** Decodes a text file to UTF-8, interpreting bytes that are not valid UTF-8 as Windows-1252. */
import { utf8 } from '../../../protocol/bytes.ts';
import { type TextOptions, TextReader } from '../../../protocol/input/text.ts';

/** The Windows-1252 characters 0x80 to 0x9f. All others are the same as in Latin-1. */
const windows = '€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ';
/** Matches one UTF-8 sequence, or else a single byte, in a string that has one character per byte. */
const beyondAscii =
  /[\xc2-\xdf][\x80-\xbf]|(?:\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f])[\x80-\xbf]|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2}|([\x80-\xff])/y;

export async function* decoded(
  pieces: AsyncIterable<Uint8Array>,
  note: (text: string) => void,
  options?: TextOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  const reader = new TextReader(options);
  const asUtf8 = (text: Uint8Array): Uint8Array =>
    reader.oddLine() === null ? text : fromWindows(text);
  for await (const piece of pieces) yield asUtf8(reader.push(piece));
  yield asUtf8(reader.finish());
  if (reader.oddLine() !== null)
    note(
      `line ${reader.oddLine()} is not UTF-8, and is read as Windows-1252; if its letters come out wrong, save the file as UTF-8`,
    );
}

function fromWindows(text: Uint8Array): Uint8Array {
  const out = new Uint8Array(3 * text.length);
  let end = 0;
  for (let at = 0; at < text.length; ) {
    const byte = text[at]!;
    if (byte < 0x80) {
      out[end++] = text[at++]!;
      continue;
    }
    beyondAscii.lastIndex = 0;
    const [{ length }, odd] = beyondAscii.exec(String.fromCharCode(...text.subarray(at, at + 4)))!;
    const letter =
      odd === undefined ? text.subarray(at, at + length) : utf8(windows[byte - 0x80] ?? odd);
    out.set(letter, end);
    end += letter.length;
    at += length;
  }
  return out.subarray(0, end);
}
