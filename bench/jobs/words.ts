/** Generates the input of a word count. */
import { utf8 } from '../../protocol/bytes.ts';
import { hash } from '../../protocol/crypto/hash.ts';
import { stream } from '../../protocol/crypto/stream.ts';

const wordCount = 20_000;

/** A text of made-up words, few of them often and many of them rarely, the same each time. */
export function words(bytes: number): Uint8Array {
  const chance = stream(hash('dev', 'words'));
  const letters = (): string =>
    String.fromCharCode(
      ...Array.from({ length: 2 + chance.below(9) }, () => 97 + chance.below(26)),
    );
  const vocabulary = Array.from({ length: wordCount }, letters);
  const pieces: string[] = [];
  for (let length = 0; length < bytes; ) {
    const line = Array.from(
      { length: 12 },
      () => vocabulary[chance.below(1 + chance.below(wordCount))]!,
    );
    pieces.push(line.join(' '));
    length += pieces.at(-1)!.length + 1;
  }
  return utf8(`${pieces.join('\n')}\n`.slice(0, bytes));
}
