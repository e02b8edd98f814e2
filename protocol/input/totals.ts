/** Detects total rows in a table by their labels and their numbers. */
import { type DecimalSign, readDecimal } from './decimal.ts';

// These words are part of X124. Changing a list changes the items, and so requires a new form.

/** Common labels for a sum, in many languages. */
const sumWords = [
  '(?:sub|sous|grand|eind)?[- ]?(?:totals?|totale[ns]?|totali|totaux|totaal|totalt)',
  '(?:zwischen|gesamt|end)?summen?|(?:gesamt|teil)ergebnis|gesamtbetrag|(?:ins)?gesamt',
  'sum|somme|somma|suma|soma|summa|delsumma|i alt|yhteensä|razem|ogółem|celkem|součet|spolu',
  'ukupno|összesen|toplam|σύνολο|итого?|всего|сумма|разом|всього|усього|общо|jumlah|tổng|cộng',
  '合计|合計|总计|總計|小计|小計|総計|汇总|集計|합계|소계|총계|المجموع|الإجمالي|סה["״]כ|कुल|योग|รวม',
].join('|');
/** Words that are too common in ordinary rows to justify a warning on their own. */
const weakWords = 'all|alle|overall|result|ergebnis|som';
/** Labels for aggregates other than sums. */
const meanWords =
  'average|avg|mean|median|mittelwert|durchschnitt|moyenne|promedio|média|gemiddelde|среднее|平均值?|평균';

const anyWord = `(?<![a-z])(?:${sumWords}|${weakWords}|${meanWords})(?![a-z])`;
/** Maximum length of a label cell, in characters. */
const labelLengthMax = 48;

/**
 * `isExact` means that the cell ends with the word: true for "North total", not for "Total Energies".
 */
export type RowLabel = { readonly kind: 'sum' | 'weak' | 'mean'; readonly isExact: boolean };

const labelPatterns = Object.entries({ sum: sumWords, weak: weakWords, mean: meanWords }).map(
  ([kind, words]) => ({
    kind: kind as RowLabel['kind'],
    first: new RegExp(`^\\P{L}*(?:${words})(?!\\p{L})`, 'iu'),
    last: new RegExp(`(?<!\\p{Script=Latin}|\\p{Script=Cyrillic})(?:${words})\\P{L}*$`, 'iu'),
  }),
);

/** The labels among some records, by the index of the record. */
export function rowLabels(records: Uint8Array): ReadonlyMap<number, RowLabel> {
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(records);
  const labels = new Map<number, RowLabel>();
  // One pass finds the few records that are worth a closer look.
  const search = new RegExp(anyWord, 'gi');
  let index = 0;
  let start = 0;
  for (let hit = search.exec(text); hit !== null; hit = search.exec(text)) {
    let end = text.indexOf('\n', start);
    for (; end < hit.index; end = text.indexOf('\n', start)) [index, start] = [index + 1, end + 1];
    const label = labelOf(text.slice(start, end).split('\t'));
    if (label !== null) labels.set(index, label);
    search.lastIndex = end;
  }
  return labels;
}

function labelOf(cells: readonly string[]): RowLabel | null {
  const short = cells.filter(({ length }) => length > 0 && length <= labelLengthMax);
  for (const { kind, first, last } of labelPatterns) {
    const isExact = short.some((cell) => last.test(cell));
    if (isExact || short.some((cell) => first.test(cell))) return { kind, isExact };
  }
  return null;
}

/** A column whose numbers are summed. The index is zero-based. */
export type SummedColumn = { readonly column: number; readonly sign: DecimalSign };

/** Numbers are summed in fixed point with this many decimal places. Further places are truncated. */
const places = 12;
const scales = Array.from({ length: places + 1 }, (_, used) => 10n ** BigInt(places - used));
/** Maximum digits that fit in a safe integer, and maximum bytes of a cell that holds an amount. */
const fastDigitsMax = 15;
const amountBytesMax = 64;
/** Maximum number of earlier totals at which a sum may start, to support nested groups. */
const startsMax = 64;

const tab = 0x09;
const minus = 0x2d;
const zero = 0x30;
const nine = 0x39;
const decoder = new TextDecoder();

function amountOf(text: Uint8Array, start: number, end: number, sign: DecimalSign): bigint | null {
  if (start === end || end - start > amountBytesMax) return null;
  const first = text[start] === minus ? start + 1 : start;
  let at = first;
  let units = 0;
  let point = -1;
  for (; at < end && at - first < fastDigitsMax; at++) {
    const byte = text[at]!;
    if (byte >= zero && byte <= nine) units = 10 * units + byte - zero;
    else if (byte === sign.charCodeAt(0) && point < 0 && at > first) point = at;
    else break;
  }
  const scale = scales[point < 0 ? 0 : end - point - 1];
  if (at === end && at > first && scale !== undefined)
    return BigInt(first === start ? units : -units) * scale;
  const number = readDecimal(decoder.decode(text.subarray(start, end)))?.[sign];
  if (number == null) return null;
  const [whole = '', part = ''] = number.text.split('.');
  return BigInt(whole + part.slice(0, places).padEnd(places, '0'));
}

type Amounts = readonly (bigint | null)[];
type Sums = { readonly sums: readonly bigint[]; readonly rows: number };

/**
 * `total` has both the label and the numbers of a total. `labelled` has only the label, and `equal` only
 * the numbers. `text` has no number.
 */
export type RowVerdict = 'data' | 'text' | 'total' | 'labelled' | 'equal';

/**
 * Adds up some columns, row by row, and compares each row with the sums above it.
 * @see spec/protocol/execution.md X124
 */
export class TotalFinder {
  readonly #columns: readonly SummedColumn[];
  readonly #sums: bigint[];
  #rows = 0;
  /** The sums at the top of the table, and at the latest totals. */
  readonly #starts: Sums[];
  /** The last two rows of data. */
  #last: Amounts = [];
  #before: Amounts = [];
  #hadName = false;

  /** @param columns - In ascending order. */
  constructor(columns: readonly SummedColumn[]) {
    this.#columns = columns;
    this.#sums = columns.map(() => 0n);
    this.#starts = [{ sums: [...this.#sums], rows: 0 }];
  }

  /** Classifies the record between `start` and its line feed at `end`. */
  add(text: Uint8Array, start: number, end: number, label: RowLabel | undefined): RowVerdict {
    const amounts = this.#amounts(text, start, end);
    if (amounts.every((amount) => amount === null)) return 'text';
    const lacksName = this.#hadName && text[start] === tab;
    this.#hadName = text[start] !== tab;
    const verdict =
      label === undefined && !lacksName ? 'data' : this.#verdict(amounts, label ?? null);
    if (verdict !== 'data') {
      this.#starts.push({ sums: [...this.#sums], rows: this.#rows });
      if (this.#starts.length > startsMax) this.#starts.splice(1, 1);
      return verdict;
    }
    for (let at = 0; at < amounts.length; at++) this.#sums[at]! += amounts[at] ?? 0n;
    this.#rows += 1;
    this.#before = this.#last;
    this.#last = amounts;
    return verdict;
  }

  /**
   * Whether the last data row equals the sums above it, and the match is unlikely to be a coincidence.
   */
  endsWithSums(): boolean {
    const sums = this.#sums.map((sum, at) => sum - (this.#last[at] ?? 0n));
    const above = { sums, rows: this.#rows - 1 };
    return this.#matches(this.#last, above, this.#before).some(
      ({ rows, significant }) => rows >= 2 && significant > 0 && rows + significant > 3,
    );
  }

  #verdict(amounts: Amounts, label: RowLabel | null): RowVerdict {
    if (label?.kind === 'mean') return 'labelled';
    const matches = this.#matches(amounts, { sums: this.#sums, rows: this.#rows }, this.#last);
    const isSum = matches.some(({ rows, significant }) => rows >= 2 && significant > 0);
    if (label === null) return isSum ? 'equal' : 'data';
    if (label.kind === 'weak') return isSum ? 'total' : 'data';
    const rowsMin = label.isExact ? 1 : 2;
    const isWhole = matches.some(({ rows, isAll }) => rows >= rowsMin && isAll);
    return isSum || isWhole ? 'total' : 'labelled';
  }

  /**
   * For each possible start of a sum: the number of rows since, and how well the amounts match their
   * sums.
   */
  #matches(amounts: Amounts, { sums, rows }: Sums, previous: Amounts) {
    return this.#starts.map((start) => {
      const isEqual = (at: number): boolean => amounts[at] === sums[at]! - start.sums[at]!;
      // Ignore coincidences: zeros, and row numbers, where 3 follows 1 and 2.
      const significant = amounts.filter(
        (amount, at) =>
          isEqual(at) && amount !== 0n && amount !== (previous[at] ?? 0n) + scales[0]!,
      );
      const isAll = amounts.every((amount, at) => amount === null || isEqual(at));
      return { rows: rows - start.rows, significant: significant.length, isAll };
    });
  }

  #amounts(text: Uint8Array, start: number, end: number): Amounts {
    const amounts: (bigint | null)[] = [];
    let at = start;
    let column = 0;
    for (const wanted of this.#columns) {
      for (; column < wanted.column && at < end; at++) if (text[at] === tab) column++;
      const cell = at;
      while (at < end && text[at] !== tab) at++;
      amounts.push(column === wanted.column ? amountOf(text, cell, at, wanted.sign) : null);
    }
    return amounts;
  }
}
