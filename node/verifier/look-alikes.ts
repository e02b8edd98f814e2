/** Shows the confusable characters in a report, so that a key or a name cannot pass for another that looks the same. */
import { asciiText, cutText, withoutConfusables } from '../base/text.ts';
import type { Fact } from './evidence.ts';

/** Enough for any key of a row, which has up to 200 bytes. */
const wordCountMax = 70;
const wordLengthMax = 200;

/** The fact, and below it a row with its confusable words, if it has any. */
export function withEscapedWords(fact: Fact): readonly Fact[] {
  const { name, text, details = [], lines = [] } = fact;
  // A report's own words have ellipses and apostrophes. The row of a key has only the key.
  const isConfusable = (word: string): boolean => {
    const given = name === 'key' ? word : word.replace(/[…’]/g, '');
    return withoutConfusables(given) !== given;
  };
  const all = [text, ...details, ...lines].flatMap((line) => line.split(/[\t ",()]+/));
  const words = [...new Set(all.filter(isConfusable))];
  if (words.length === 0) return [fact];
  const shown = words.slice(0, wordCountMax).map((word) => asciiText(cutText(word, wordLengthMax)));
  const rest = words.length > shown.length ? ` and ${words.length - shown.length} more` : '';
  return [
    fact,
    { name: 'not ASCII', text: `in the ${name}: ${shown.join(', ')}${rest}`, doubtful: true },
  ];
}
