/**
 * Finds the rows that an order's later messages will read, so that the host reads or fetches them together.
 * No result depends on this file.
 */
import { isKey, textAt } from '../../row.ts';

/** The number of later messages whose keys are guessed or scouted at once. */
export const lookAheadCount = 512;
/** Scouting runs messages several times, so it begins only after this many waits for rows. */
const waitCountMin = 8;
/** Each pass finds one more level of reads that depend on other rows. */
const passCountMax = 4;
/** Every new key is compared with the strings of its message, and nobody pays for that. */
const quoteCountMax = 256;

/**
 * The strings of a line that are not field names, including those of JSON text inside a string, such as
 * the body of a signed request. Any other escape only spoils a guess.
 */
function stringsOf(line: string): readonly string[] {
  const strings: string[] = [];
  for (let count = 0, start = 0; count < quoteCountMax; count++) {
    const quote = line.indexOf('"', start);
    if (quote < 0) break;
    const isInner = line[quote - 1] === '\\';
    const isValue = count % 2 === (isInner ? 0 : 1) && line[quote + 1] !== ':';
    if (isValue) strings.push(line.slice(start, isInner ? quote - 1 : quote));
    start = quote + 1;
  }
  return strings;
}

/**
 * Most keys consist of a string of their message and some fixed text, as in `account/${to}`. The index is
 * that of the string, or null if the whole key is fixed.
 */
export type KeyPattern = readonly [index: number | null, before: string, behind: string];

function patternOf(key: string, strings: readonly string[]): KeyPattern {
  let best = { index: null as number | null, start: 0, end: 0 };
  for (const [index, text] of strings.entries()) {
    const start = text === '' ? -1 : key.lastIndexOf(text);
    const end = start + text.length;
    const isBetter = end > best.end || (end === best.end && start < best.start);
    if (start >= 0 && isBetter) best = { index, start, end };
  }
  return [best.index, key.slice(0, best.start), key.slice(best.end)];
}

/** Null unless the strings make a valid key. */
function keyOf([index, before, behind]: KeyPattern, strings: readonly string[]): string | null {
  if (index === null) return behind;
  const text = strings[index];
  if (!text) return null;
  const key = before + text + behind;
  return isKey(key) ? key : null;
}

/** The keys that a message would read if it followed the patterns. */
export function keysOfLine(line: string, patterns: readonly KeyPattern[]): readonly string[] {
  const strings = stringsOf(line);
  return patterns.map((pattern) => keyOf(pattern, strings)).filter((key) => key !== null);
}

/** The first keys that each of the first two messages of an order has read. */
export type KeySample = readonly [readonly string[], readonly string[]];
export const sampledKeyCountMax = 8;

/** The patterns that both messages of a sample have followed. */
export function sharedPatterns([first, second]: KeySample, lines: readonly string[]): KeyPattern[] {
  const [firstStrings = [], secondStrings = []] = lines.slice(0, 2).map(stringsOf);
  return first
    .map((key) => patternOf(key, firstStrings))
    .filter((pattern) => second.includes(keyOf(pattern, secondStrings) ?? ''));
}

/** Guesses the keys of an order's later messages from the patterns of its earlier ones. */
export class KeyGuesser {
  readonly #lines: readonly string[];
  readonly #strings: (readonly string[] | undefined)[] = [];
  readonly #patterns = new Set<string>();
  #rangeKeys = new Set<string>();

  constructor(lines: readonly string[]) {
    this.#lines = lines;
  }

  /** A message that changes one row of its latest range usually changes the others too. */
  noteRange(lines: readonly string[]): void {
    this.#rangeKeys = new Set(lines.slice(0, lookAheadCount).map((line) => textAt(line)));
  }

  /** The keys that later messages would read in the same way. A pattern counts from its second use. */
  after(key: string, at: number): readonly string[] {
    if (this.#rangeKeys.has(key)) {
      const guesses = [...this.#rangeKeys];
      this.#rangeKeys.clear();
      return guesses;
    }
    const pattern = patternOf(key, this.#stringsAt(at));
    if (pattern[0] === null) return [];
    const name = JSON.stringify(pattern);
    if (!this.#patterns.has(name)) {
      this.#patterns.add(name);
      return [];
    }
    const guesses: string[] = [];
    const last = Math.min(at + lookAheadCount, this.#lines.length - 1);
    for (let next = at + 1; next <= last; next++) {
      const guess = keyOf(pattern, this.#stringsAt(next));
      if (guess !== null) guesses.push(guess);
    }
    return guesses;
  }

  #stringsAt(at: number): readonly string[] {
    return (this.#strings[at] ??= stringsOf(this.#lines[at]!));
  }
}

/** Runs a message without any effect, as if missing rows did not exist. Returns whether none was missing. */
export type ScoutingRun = (at: number) => boolean;

/** Runs later messages only to learn which rows the host lacks. */
export class Scout {
  readonly #count: number;
  readonly #run: ScoutingRun;
  #scoutedUntil = 0;
  #waitCount = 0;

  constructor(count: number, run: ScoutingRun) {
    this.#count = count;
    this.#run = run;
  }

  /** Scouts from a message on, if the order keeps waiting for rows. */
  *before(at: number, waitCount: number): Generator<{ readonly isNeeded: false }, void, void> {
    if (at < this.#scoutedUntil || waitCount < this.#waitCount + waitCountMin) return;
    this.#waitCount = waitCount;
    this.#scoutedUntil = Math.min(at + lookAheadCount, this.#count);
    let open = Array.from({ length: this.#scoutedUntil - at }, (_, offset) => at + offset);
    for (let pass = 0; pass < passCountMax; pass++) {
      open = open.filter((next) => !this.#run(next));
      if (open.length === 0) return;
      yield { isNeeded: false };
    }
  }
}
