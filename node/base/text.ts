/** Makes untrusted text safe to print: no control characters, limited length. */
import { distance as editDistance } from 'fastest-levenshtein';
import { tryOrNull } from '../../protocol/errors.ts';
import { isOrdinaryWord } from './confusable.ts';

/** Removes line breaks, escape sequences and bidirectional marks, and truncates to `lengthMax`. */
export function plainText(text: string, lengthMax: number): string {
  return cutText(text.replace(/[\p{Cc}\p{Cf}\u2028\u2029]+/gu, ' ').trim(), lengthMax);
}

/** Truncates a string to `lengthMax` code units with an ellipsis, never in the middle of a character. */
export function cutText(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text;
  return `${text.slice(0, lengthMax - 1).replace(/[\ud800-\udbff]$/, '')}…`;
}

/** Hides the user and the password of each URL in a text. */
export function withoutPasswords(text: string): string {
  return text.replace(/:\/\/[^\s/]+/g, (authority) =>
    authority.includes('@') ? `://***${authority.slice(authority.lastIndexOf('@'))}` : authority,
  );
}

/** A duration in its nearest unit: `90 s`, `5 min`, `3 h`. */
export function spanText(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  return minutes < 120 ? `${minutes} min` : `${Math.round(minutes / 60)} h`;
}

/** Maximum number of seats that are listed in a message; the rest are only counted. */
const seatsNamedMax = 24;

/** `seat 3`, `seats 1, 3`, `seats 0, 1, … and 40 more`. */
export function seatsText(seats: readonly number[], noun = 'seat'): string {
  const named = seats.slice(0, seatsNamedMax).join(', ');
  const rest = seats.length - seatsNamedMax;
  const list = rest > 0 ? `${named} and ${rest} more` : named;
  return `${noun}${seats.length === 1 ? '' : 's'} ${list}`;
}

/** What a network without a quorum waits for. */
export function awaitedQuorum(heard: number, needed: number, missing: readonly number[]): string {
  return (
    `a quorum: ${heard} validators were recently active, ${needed} are needed, missing ` +
    `${seatsText(missing)}; it resumes automatically once enough are back`
  );
}

/** The most similar word, or null if none is similar. */
export function nearestWord(written: string, words: readonly string[]): string | null {
  const reach = Math.max(2, Math.floor(written.length / 3));
  let best: { word: string; distance: number } | null = null;
  for (const word of words) {
    const distance = editDistance(written.toLowerCase(), word.toLowerCase());
    if (distance <= reach && (best === null || distance < best.distance)) best = { word, distance };
  }
  return best?.word ?? null;
}

/** Quotes a string for the shell in single quotes, unless it needs no quoting. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** Escapes terminal control characters in JSON syntax, so that JSON output keeps its meaning. */
export function withoutControls(line: string): string {
  return line.replace(
    /[\p{Cc}\p{Bidi_Control}]/gu,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** The text of UTF-8 bytes; null if they are invalid. */
export function utf8Text(bytes: Uint8Array): string | null {
  return tryOrNull(() => new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes));
}

/** Puts untrusted text on one line, with its invisible characters escaped. */
export function oneLine(text: string): string {
  return text.replace(/[\p{C}\p{Default_Ignorable_Code_Point}]|[^\P{Z} ]/gu, escaped);
}

const escaped = (character: string): string => `\\u{${character.codePointAt(0)!.toString(16)}}`;

/** Escapes everything but printable ASCII, so that no letter can pass for another. */
export function asciiText(text: string): string {
  return text.replace(/[^ -~]/gu, escaped);
}

/** Escapes the characters outside ASCII, except in ordinary words such as `José` or `Иван`. */
export function withoutConfusables(text: string): string {
  return text.replace(/[\p{L}\p{M}]+|[^ -~]/gu, (word) =>
    isOrdinaryWord(word) ? word : asciiText(word),
  );
}

/**
 * A key or name for a web page. If it has confusable characters, or spaces that a page would not
 * show, it is followed by its escaped form: `аma (\u{430}ma)`.
 * @param exactly - Pass `asciiText` for the key of an absent row, which any other spelling would explain.
 */
export function unmistakable(name: string, exactly = withoutConfusables): string {
  const exact = exactly(name).replace(/(?<=^| ) | $/g, escaped);
  return exact === name ? name : `${name} (${exact})`;
}

/** A value of a row as JSON. A string has no quotes, unless it could pass for something else. A stored `bigint` ends with n. */
export function valueText(value: unknown): string {
  const isPlain =
    typeof value === 'string' &&
    Number.isNaN(Number(value)) &&
    !/^(\s|["[{]|(true|false|null|-?\d+n)$)|[\n\t]|\s$/.test(value);
  return isPlain ? value : JSON.stringify(value).replace(/\{"\$bigint":"(-?\d+)"\}/g, '$1n');
}

/** Quotes an untrusted name, so that it cannot pass for the text around it or for several names. */
export function quotedName(name: string): string {
  return oneLine(JSON.stringify(name));
}

/** `"Acme Bank" (https://acme.example, key 5d1c09a2b7e4)`. */
export function validatorText({
  key,
  name,
  url,
}: Readonly<Record<'key' | 'name' | 'url', string>>): string {
  return `${quotedName(name)} (${url === '' ? '' : `${oneLine(url)}, `}key ${key.slice(0, 12)})`;
}

export function counted(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`;
}

/** Returns a function that calls `warn` once for each distinct message, and at most `countMax` times. */
export function withoutRepeats(warn: (text: string) => void, countMax = Infinity): typeof warn {
  const warned = new Set<string>();
  return (text) => {
    if (warned.has(text) || warned.size >= countMax) return;
    warned.add(text);
    warn(text);
  };
}
