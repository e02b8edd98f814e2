/** Collects the evidence from which the type of a column is decided: which kinds of cells it has. */

import type { DecimalSign } from '../../../protocol/input/decimal.ts';
import { readMoment, resemblesDate, type WrittenMoment } from './cells/dates.ts';
import { fits64Bits, readNumber, type WrittenNumber } from './cells/numbers.ts';
import { infiniteWord, likelyMissingWord, missingWord, readBoolean } from './cells/words.ts';
import type { Nesting } from './nested.ts';
import { type ColumnType, type DateOrder, dateOrders } from './options.ts';
import { unescapeCell } from './rows.ts';
import type { StoredType } from './source.ts';

/** The kinds of cells, as indexes into the counts of a column. */
export const cellKinds = { missing: 1, number: 2, moment: 3, boolean: 4, text: 5 } as const;
export type CellKind = (typeof cellKinds)[keyof typeof cellKinds];

/** The properties of cells that matter for a type or a message. */
export type CellTrait =
  | 'text'
  /** Text that looks like a value: "12" in JSON; "1,200" or 9,5%; 9% or 3 days; Mar 2024. */
  | ('numberString' | 'formattedString' | 'quantity' | 'dateLike')
  /** Any other text, and a second one that differs. */
  | ('word' | 'otherWord')
  | (Nesting | 'declaredString')
  | StoredType
  /** The type that an export declares (`exported.ts`). */
  | `exported-${ColumnType}`
  /** A number with a fraction that the file stores as a number, so that its point is certain. */
  | 'declaredPoint'
  /** Text cells of a sheet that are numbers: any; with a point or comma; in a spelling that would be lost. */
  | ('numberAsText' | 'separatedText' | 'spelledText')
  /** Durations that are not times of day, and those among them that do not sort as strings. */
  | ('duration' | 'unsortedDuration')
  | 'irregularQuotes'
  | 'fromPath'
  /** The example's text is the reason. */
  | 'unreadable'
  /** A marker that is NULL in every column. */
  | 'null'
  /** A marker that is NULL only among typed values. */
  | 'marker'
  /** A word such as NA, which probably marks a missing value. */
  | 'likelyMarker'
  | ('number' | 'fraction' | 'real' | 'declaredDecimal' | 'infinite')
  /** `long` has 16 or 17 digits, like a double, and `veryLong` has more. `huge` exceeds 64 bits. */
  | ('long' | 'veryLong' | 'huge')
  /** A `code` is 007 or a telephone number. An `amount` shows that the column does not hold codes. */
  | ('code' | 'mayBeCode' | 'amount')
  | ('formatted' | 'currency' | 'otherCurrency')
  /** A sign that can only be a decimal sign, as in 1,5. */
  | `clear${DecimalSign}`
  /** A sign that could also separate thousands, as in 1,234. */
  | `ambiguous${DecimalSign}`
  /** The decimal sign that was chosen for the ambiguous numbers of a file. */
  | `means${DecimalSign}`
  | ('openSign' | 'assumedPoint' | 'doubtedPoint' | 'mixedSigns' | 'mayBeList')
  | ('date' | 'time' | 'timestamp' | 'offset' | 'noOffset' | 'shortYear')
  /** A date that is not in ISO 8601 format. */
  | 'localDate'
  /** A date or time that a result may spell differently. */
  | 'respelled'
  /** A date that is valid in several orders. The format of a `customaryDate` suggests one of them. */
  | ('ambiguousDate' | 'customaryDate')
  /** A date that is invalid in this order. */
  | `not-${DateOrder}`
  | ('booleanWord' | 'booleanLetter' | 'yesOrNo' | 'wordMarker' | 'declaredBoolean');

/** A cell for a message: `place` names its file and line. Line 0 stands for the file itself. */
export type ExampleCell = { readonly place: string; readonly line: number; readonly text: string };

/** What is known about a column's cells, as plain JSON. */
export type ColumnEvidence = {
  /** The first cell with each trait. */
  readonly examples: Partial<Record<CellTrait, ExampleCell>>;
  /** Cells by kind. The counts choose messages, never types, and are approximate among strings. */
  readonly counts: number[];
  /** The different numbers of decimal places, up to 31, as a bit set. */
  scales: number;
};

/** What the user has specified for a column. */
export type GivenColumn = {
  readonly type: ColumnType | undefined;
  readonly order: DateOrder | undefined;
};

export const isNumeric = (type: string | undefined): boolean =>
  type === 'integer' || type === 'decimal' || type === 'real';
export const isTemporal = (type: string | undefined): boolean =>
  type === 'date' || type === 'time' || type === 'timestamp';

export function noEvidence(): ColumnEvidence {
  return { examples: {}, counts: [0, 0, 0, 0, 0, 0], scales: 0 };
}

export function currencyOf(cell: ExampleCell | undefined): string | undefined {
  return cell && readNumber(cell.text.trim())?.currency;
}

/** Adds the evidence of a later file. */
export function addEvidence(own: ColumnEvidence, other: ColumnEvidence): void {
  Object.assign(own.examples, { ...other.examples, ...own.examples });
  const { currency, word } = other.examples;
  if (word && word.text !== own.examples.word!.text) own.examples.otherWord ??= word;
  if (currency && currencyOf(currency) !== currencyOf(own.examples.currency))
    own.examples.otherCurrency ??= currency;
  for (const [kind, count] of other.counts.entries()) own.counts[kind]! += count;
  own.scales |= other.scales;
}

/** A double preserves every decimal of this many digits. */
const doubleDigits = 15;
/** The digits of the widest decimals of databases. Longer numbers are reals. */
const decimalDigitsMax = 77;
const exampleLengthMax = 400;
const resultSpelling = /^\d{4}-\d\d-\d\d$|^(\d{4}-\d\d-\d\d )?([01]\d|2[0-3]):\d\d:[0-5]\d$/;

/** The evidence about one column of one file. */
export class CellTally {
  readonly evidence = noEvidence();
  readonly given: GivenColumn;
  readonly #nulls: ReadonlySet<string>;
  readonly #place: () => Omit<ExampleCell, 'text'>;

  /** @param nulls - The escaped cells that are NULL. */
  constructor(
    given: GivenColumn,
    nulls: ReadonlySet<string>,
    place: () => Omit<ExampleCell, 'text'>,
  ) {
    this.given = given;
    this.#nulls = nulls;
    this.#place = place;
  }

  note(trait: CellTrait, text: string): void {
    this.evidence.examples[trait] ??= {
      ...this.#place(),
      text: text.slice(0, exampleLengthMax),
    };
  }

  /**
   * Notes the traits of an escaped cell that is not empty. The caller counts it.
   * @param isString - Whether the file declares it a string, so that digits do not make it a number.
   */
  examine(cell: string, isString: boolean): CellKind {
    const written = unescapeCell(cell);
    const text = written.trim();
    if (this.#nulls.has(cell)) return this.#found('null', written, 'missing');
    if (text === '' || missingWord.test(text)) {
      if (!isString && likelyMissingWord.test(cell)) this.note('likelyMarker', written);
      if (text !== '') this.note('wordMarker', written);
      return this.#found('marker', written, 'missing');
    }
    // The engine removes only ordinary spaces around a word.
    if (/[^\S\t-\r \u00a0]/.test(written) && !/\d/.test(text))
      return this.#found('text', written, 'text');
    if (infiniteWord.test(text)) return this.#found('infinite', written, 'missing');
    const { type, order } = this.given;
    if (/^(yes|no)$/i.test(text)) this.note('yesOrNo', written);
    if (readBoolean(text) !== null && (type === 'boolean' || text > '9'))
      return this.#found(text.length > 1 ? 'booleanWord' : 'booleanLetter', written, 'boolean');
    const number = isNumeric(type) || (type === undefined && !isString) ? readNumber(text) : null;
    if (number !== null) return this.#writtenNumber(number, text);
    const moment = readMoment(text, isTemporal(type) ? (order ?? 'ymd') : undefined);
    if (moment !== null && !resultSpelling.test(written)) this.note('respelled', written);
    return moment === null ? this.#text(written, text) : this.#moment(moment, text);
  }

  #text(written: string, text: string): CellKind {
    const amount =
      /^([+-]?\d[\d.,]*)(?:\s?%| (?:days?|hours?|min|[kmg]i?b|kg|km|ms)\b[\d\s:.,+]*)$/i.exec(
        text,
      )?.[1];
    const isNumber = /\d/.test(text) && readNumber(text) !== null && !/^\p{L}{2}/u.test(text);
    if (amount?.includes(',') || (isNumber && /[^\d.e+-]/i.test(text)))
      this.note('formattedString', written);
    if (isNumber) this.note('numberString', written);
    else if (amount !== undefined) this.note('quantity', written);
    else if (resemblesDate(text)) this.note('dateLike', written);
    else
      this.note(
        (this.evidence.examples.word?.text ?? written) === written ? 'word' : 'otherWord',
        written,
      );
    return this.#found('text', written, 'text');
  }

  #found(trait: CellTrait, text: string, kind: keyof typeof cellKinds): CellKind {
    this.note(trait, text);
    return cellKinds[kind];
  }

  #writtenNumber(number: WrittenNumber, text: string): CellKind {
    const { plain, sign, isAmbiguous, currency, mayBeCode } = number;
    const { examples } = this.evidence;
    if (/^(-?0\d|\+\d{9,}$)/.test(text) || /^\p{L}+$/u.test(currency)) this.note('code', text);
    if (mayBeCode) this.note('mayBeCode', text);
    else if (sign !== null || currency !== '') this.note('amount', text);
    if (/[^\d.e+-]|\..*\.|-$/i.test(text)) this.note('formatted', text);
    if (currency !== '') this.note('currency', text);
    if (currency !== '' && currency !== currencyOf(examples.currency))
      this.note('otherCurrency', text);
    if (sign !== null) this.note(`${isAmbiguous ? 'ambiguous' : 'clear'}${sign}`, text);
    if (isAmbiguous) this.note('number', text);
    else this.plainNumber(plain, text);
    return cellKinds.number;
  }

  /** Notes the traits of `-?digits[.digits][e[+-]digits]`. */
  plainNumber(plain: string, text = plain): void {
    const [, whole = '', fraction = '', exponent] = /^-?0*([1-9]\d*)?(?:\.(\d*))?(?:e(.*))?$/i.exec(
      plain,
    )!;
    this.note('number', text);
    if (fraction !== '' || exponent !== undefined) this.note('fraction', text);
    else if (!fits64Bits(plain)) this.note('huge', text);
    const scale = fraction.length - Number(exponent ?? 0);
    if (scale > 0) this.evidence.scales |= 1 << Math.min(scale, 31);
    const digits = (whole + fraction).replace(/^0+/, '').length;
    // The engine recovers a decimal from its double with an exact power of ten, of which 1e22 is the last.
    if (Math.max(digits, digits - scale) <= doubleDigits && scale <= 22) return;
    if (exponent !== undefined || whole.length + scale > decimalDigitsMax) this.note('real', text);
    else this.note(digits > 17 ? 'veryLong' : 'long', text);
  }

  #moment({ type, keys, custom, hasOffset, hasShortYear }: WrittenMoment, text: string): CellKind {
    for (const order of dateOrders) if (keys[order] === undefined) this.note(`not-${order}`, text);
    if (new Set(Object.values(keys)).size > 1)
      this.note(custom === null ? 'ambiguousDate' : 'customaryDate', text);
    if (!/^(\d{4}-\d\d-\d\d|\d\d:\d\d)[^m]*$/i.test(text)) this.note('localDate', text);
    if (hasShortYear) this.note('shortYear', text);
    if (type !== 'date') this.note(hasOffset ? 'offset' : 'noOffset', text);
    return this.#found(type, text, 'moment');
  }
}
