/** Turns the typed values of JSON and Parquet into cells, and counts them. */

import { utf8 } from '../../protocol/bytes.ts';
import { CellCounter } from './cell-counter.ts';
import { nestingsOf } from './nested.ts';
import type { ColumnType } from './options.ts';
import { emptyString, escapeCell } from './rows.ts';
import type { CellWriter } from './source.ts';
import { type CellTally, cellKinds, isNumeric } from './tally.ts';

const scratch = new Uint8Array(65);

export class TallyingWriter implements CellWriter {
  readonly index: number;
  readonly #tally: CellTally;
  readonly #strings: CellCounter;
  readonly #numbers: CellCounter;
  readonly #hasOwnNulls: boolean;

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

  number(text: string): string {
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
