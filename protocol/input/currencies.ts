/** Finds a column whose numbers have different currency symbols. */

export type CurrencyUse = { readonly symbol: string; readonly line: number };

export class CurrencyWatch {
  /** The first two symbols that share a column; empty if there are none. */
  mixed: readonly CurrencyUse[] = [];
  readonly #first = new Map<number, CurrencyUse>();

  add(column: number, text: string, line: number): void {
    const symbol = /\p{Sc}/u.exec(text)?.[0].normalize('NFKC');
    if (symbol === undefined || this.mixed.length > 0) return;
    const first = this.#first.get(column);
    if (first === undefined) this.#first.set(column, { symbol, line });
    else if (first.symbol !== symbol) this.mixed = [first, { symbol, line }];
  }
}
