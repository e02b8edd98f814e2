/** Turns the typed values of JSON, Parquet and sheets into cells, and counts them. */

import { utf8 } from '../../../protocol/bytes.ts';
import { CellCounter } from './cell-counter.ts';
import { nestingsOf } from './nested.ts';
import type { ColumnType } from './options.ts';
import { emptyString, escapeCell } from './rows.ts';
import type { CellWriter, StoredType } from './source.ts';
import { type CellTally, cellKinds, isNumeric } from './tally.ts';

const scratch = new Uint8Array(65);
/** A telephone number, or a code such as 12E3. Scientific notation has one digit before the E. */
const codePattern = /^(\+\d{7,}|\d{2,}e\d+)$/i;

export class TallyingWriter implements CellWriter {
  readonly index: number;
  readonly #tally: CellTally;
  readonly #strings: CellCounter;
  readonly #numbers: CellCounter;
  readonly #hasOwnNulls: boolean;
  /** How the text cells of a sheet spell each number. */
  readonly #spellings = new Map<string, string>();

  /** @param hasOwnNulls - Whether the user has named the NULL markers, which then apply to strings. */
  constructor(index: number, tally: CellTally, hasOwnNulls: boolean) {
    this.index = index;
    this.#tally = tally;
    this.#strings = new CellCounter(tally, true);
    this.#numbers = new CellCounter(tally, false);
    this.#hasOwnNulls = hasOwnNulls;
  }

  string(text: string): string {
    this.#tally.note('declaredString', text);
    return this.#text(text);
  }

  nested(json: string): string {
    for (const nesting of nestingsOf(json)) this.#tally.note(nesting, json);
    return this.#text(json);
  }

  #text(text: string): string {
    const isMarker = !this.#hasOwnNulls && (text === 'NULL' || text === '\\N' || text === 'NA');
    const cell = isMarker ? emptyString + escapeCell(text) : escapeCell(text);
    if (!this.#strings.isSurelyText(cell.charCodeAt(0), cell.charCodeAt(cell.length - 1)))
      return this.#count(cell, this.#strings);
    this.#tally.evidence.counts[cellKinds.text]!++;
    return cell;
  }

  /** A text cell of a sheet. People type numbers into these, so it is one unless that loses information. */
  sheetText(text: string): string {
    const tally = this.#tally;
    const { counts } = tally.evidence;
    const numbers = counts[cellKinds.number];
    const cell = this.#count(escapeCell(text), this.#numbers);
    if (counts[cellKinds.number] === numbers) return cell;
    tally.note('numberAsText', text);
    if (/[.,]/.test(text)) tally.note('separatedText', text);
    if (!tally.evidence.examples.spelledText && (codePattern.test(text) || this.#collides(text)))
      tally.note('spelledText', text);
    return cell;
  }

  /** Whether an earlier text cell is another spelling of this number: 1.1 and 1.10, or 1000 and 1E3. */
  #collides(text: string): boolean {
    if (!/^\d+([.e]\d+)?$/i.test(text)) return false;
    // `readNumber` has limited the exponent to three digits.
    // The point stays in the key, because 5 beside 5.00 is an amount.
    const key = text.includes('.')
      ? text.replace(/(?<!0)0+$/, '')
      : text.replace(/e(\d+)/i, (_, zeros) => '0'.repeat(Number(zeros)));
    const earlier = this.#spellings.get(key) ?? text;
    this.#spellings.set(key, text);
    return earlier !== text;
  }

  /** A time or a duration, as `-?hours:mm:ss[.fff]`. In a column of numbers, it is its hours. */
  clock(text: string): string {
    if (isNumeric(this.#tally.given.type)) {
      const parts = text.split(':').map((part) => Math.abs(Number(part)));
      const hours = parts.reduceRight((sum, part) => sum / 60 + part);
      return this.number(`${text[0] === '-' ? '-' : ''}${Number(hours.toPrecision(15))}`);
    }
    if (!/^([01]\d|2[0-3]):/.test(text)) this.#tally.note('duration', text);
    if (text[2] !== ':') this.#tally.note('unsortedDuration', text);
    return this.#count(text, this.#numbers);
  }

  number(text: string): string {
    if (this.#tally.evidence.examples.declaredPoint === undefined && text.includes('.'))
      this.#tally.note('declaredPoint', text);
    return this.#count(text, this.#numbers);
  }

  decimal(text: string): string {
    this.#tally.note('declaredDecimal', text);
    return this.number(text);
  }

  real(value: number): string {
    if (Number.isNaN(value)) return '';
    const digits = Number.isSafeInteger(value) ? `${value}.0` : `${value}`;
    const text = Number.isFinite(value) ? digits : `${Math.sign(value)}e999`;
    const tally = this.#tally;
    if (tally.given.type !== undefined && tally.given.type !== 'real') return this.number(text);
    if (tally.evidence.examples.real === undefined)
      for (const trait of ['number', 'fraction', 'real', 'means.'] as const)
        tally.note(trait, text);
    tally.evidence.counts[cellKinds.number]!++;
    return text;
  }

  boolean(value: boolean): string {
    const text = value ? '1' : '0';
    if (isNumeric(this.#tally.given.type)) return this.number(text);
    this.#tally.note('declaredBoolean', value ? 'true' : 'false');
    return text;
  }

  exported(type: ColumnType): void {
    this.#tally.note(`exported-${type}`, type);
  }

  stored(type: StoredType, name: string): void {
    this.#tally.note(type, name);
  }

  unreadable(reason: string): void {
    this.#tally.note('unreadable', reason);
  }

  #count(cell: string, counter: CellCounter): string {
    let at = 0;
    for (; at < cell.length && at < scratch.length - 1 && cell.charCodeAt(at) < 128; at++)
      scratch[at] = cell.charCodeAt(at);
    scratch[at] = 0x0a;
    counter.count(at === cell.length ? scratch : utf8(`${cell}\n`), 0);
    return cell;
  }
}
