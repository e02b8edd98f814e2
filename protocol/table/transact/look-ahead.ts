/**
 * Finds the rows that an order's later messages will read, so that the host reads or fetches them together.
 * No result depends on this file.
 */
import { rowKeyBytesMax, textAt, utf8Length } from '../row.ts';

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
  const pieces = line.split('"', quoteCountMax);
  return pieces.flatMap((piece, at) => {
    const isInner = piece.endsWith('\\');
    const isValue = at % 2 === (isInner ? 0 : 1) && !pieces[at + 1]?.startsWith(':');
    return isValue ? [isInner ? piece.slice(0, -1) : piece] : [];
  });
}

/** Most keys consist of a string of their message and some fixed text, as in `account/${to}`. */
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
    let best = { index: -1, start: 0, end: 0 };
    for (const [index, text] of this.#stringsAt(at).entries()) {
      const start = text === '' ? -1 : key.lastIndexOf(text);
      const end = start + text.length;
      const isBetter = end > best.end || (end === best.end && start < best.start);
      if (start >= 0 && isBetter) best = { index, start, end };
    }
    if (best.index < 0) return [];
    const before = key.slice(0, best.start);
    const behind = key.slice(best.end);
    const pattern = JSON.stringify([best.index, before, behind]);
    if (!this.#patterns.has(pattern)) {
      this.#patterns.add(pattern);
      return [];
    }
    const guesses: string[] = [];
    const last = Math.min(at + lookAheadCount, this.#lines.length - 1);
    for (let next = at + 1; next <= last; next++) {
      const text = this.#stringsAt(next)[best.index];
      if (text) guesses.push(before + text + behind);
    }
    return guesses.filter((one) => one.isWellFormed() && utf8Length(one) <= rowKeyBytesMax);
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
