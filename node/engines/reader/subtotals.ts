/**
 * Finds labeled subtotals anywhere in a large file.
 *
 * Summing every row would triple the reading time, so the sums begin at the first label. Among millions
 * of rows some sums match by chance, so at least half of the labeled rows must match.
 */
import { lineFeed } from '../../../protocol/bytes.ts';
import { rowLabels, type SummedColumn, TotalFinder } from '../../../protocol/input/totals.ts';

/** Parts of the most common labels. Searching all text for every label would double the reading time. */
const latinParts = /tota|sum[m\t]|gesamt|ergebnis/i;
const otherParts = ['计', '計', '계', 'тог'];
/** The search ends once this many more labeled rows match than do not, or the other way around. */
const leadMax = 16;
/** With this label, a row that only repeats the row above it does not match. */
const sumLabel = { kind: 'sum', isExact: false } as const;

export class SubtotalSearch {
  readonly #finder: TotalFinder;
  #hasBegun = false;
  #lead = 0;
  #first: Uint8Array | null = null;

  constructor(columns: readonly SummedColumn[]) {
    this.#finder = new TotalFinder(columns);
  }

  /** @param isTotal - Judges the first labeled row, whose rows above were not summed, by its offsets. */
  push(records: Uint8Array, isTotal: (start: number, end: number) => boolean): void {
    if (Math.abs(this.#lead) >= leadMax) return;
    const text = new TextDecoder().decode(records);
    const mayHaveLabel = latinParts.test(text) || otherParts.some((part) => text.includes(part));
    const labels = mayHaveLabel ? rowLabels(records) : null;
    if (labels === null && !this.#hasBegun) return;
    for (let start = 0, index = 0; start < records.length; index++) {
      const end = records.indexOf(lineFeed, start);
      const found = labels?.get(index);
      const label = found?.kind === 'sum' && found.isExact ? sumLabel : undefined;
      const verdict = (this.#hasBegun || label) && this.#finder.add(records, start, end, label);
      if (label && verdict !== 'text') {
        const matches = this.#hasBegun ? verdict === 'total' : isTotal(start, end);
        if (matches) this.#first ??= records.slice(start, end + 1);
        this.#lead += matches ? 1 : -1;
        this.#hasBegun = true;
      }
      start = end + 1;
    }
  }

  /** The record of the first subtotal; null if the file has none. */
  finish(): Uint8Array | null {
    return this.#lead >= 0 ? this.#first : null;
  }
}
