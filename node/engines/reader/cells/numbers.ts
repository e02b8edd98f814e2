/** Recognizes numbers with separators and currencies. The engine's side is programs/runtime/sql/source/notation.c. */
import type { DecimalSign } from '../../../../protocol/input/decimal.ts';

export type WrittenNumber = {
  /** `-?digits[.digits][e[+-]digits]`. An ambiguous separator is taken as the decimal sign. */
  readonly plain: string;
  /** The decimal sign that the number has or implies; null if it has neither a point nor a comma. */
  readonly sign: DecimalSign | null;
  /** Whether `sign` could also separate thousands, as in 1,234. */
  readonly isAmbiguous: boolean;
  /** A currency symbol or code, or the empty string. */
  readonly currency: string;
  /** Whether identifiers look the same: 555 123 456, (12), 192.168.100.101. */
  readonly mayBeCode: boolean;
};

/** Longer than any double that is written out in full. */
const lengthMax = 1_100;
const currency = String.raw`[A-Z]{0,2}\p{Sc}|[A-Z]{3}|kr|zł|Kč|Ft`;
const parts = new RegExp(
  String.raw`^([+(-]?) ?(${currency})? ?([+(-]?) ?([\d.,](?:[\d.,'’ ]*[\d.,])?)([eE][+-]?\d{1,3})?([)-]?) ?(${currency})?(\)?)$`,
  'u',
);
const bodies: Readonly<Record<DecimalSign, RegExp>> = {
  '.': /^(\d*|[1-9]\d{0,2}(?:(?:,\d{3})+|(?:['’ ]\d{3})+)|[1-9]\d?(?:,\d\d)+,\d{3})(?:\.(\d*))?$/,
  ',': /^(\d*|[1-9]\d{0,2}(?:(?:\.\d{3})+|(?:['’ ]\d{3})+))(?:,(\d*))?$/,
};

/** Replaces full-width characters, the typographic minus sign and runs of any space. */
function toAscii(text: string): string {
  return text
    .replace(/[\uff01-\uff5e]/g, (wide) => String.fromCharCode(wide.charCodeAt(0) - 0xfee0))
    .replaceAll('\u2212', '-')
    .replace(/\s+/g, ' ');
}

/** @param text - Trimmed. Returns null if it is not a number. */
export function readNumber(text: string): WrittenNumber | null {
  if (text.length > lengthMax) return null;
  // The accounting format of spreadsheets shows zero as a dash.
  const found = parts.exec(toAscii(text.replace(/^([$€£]) *-$|^- *([$€£])$/, '$1$2 0')));
  if (found === null) return null;
  const [, first, before = '', second, body = '', exponent = '', third, after = '', last] = found;
  const signs = `${first}${second}|${third}${last}`;
  if (!['|', '+|', '-|', '(|)', '|-'].includes(signs) || !/\d/.test(body)) return null;
  if (before !== '' && after !== '') return null;
  const isShort = /^[1-9]\d{0,2}[.,]\d{3}$/.test(body);
  const sign = (isShort ? body.includes('.') : bodies['.'].test(body)) ? '.' : ',';
  const [, whole, fraction] = bodies[sign].exec(body) ?? [];
  if (whole === undefined) return null;
  const digits =
    (whole.replace(/\D/g, '') || '0') + (fraction === undefined ? '' : `.${fraction || 0}`);
  const isUnusual = /\d \d|\d,\d\d,|^\d+(\.\d+){3}$/.test(text) || !signs.endsWith('|');
  return {
    plain: `${/[-(]/.test(signs) ? '-' : ''}${digits}${exponent.toLowerCase()}`,
    sign: /[.,]/.test(body) ? sign : null,
    isAmbiguous: isShort && exponent === '',
    currency: before + after,
    mayBeCode: isUnusual && fraction === undefined && before + after === '',
  };
}

/** The plain form of a number in a column with this decimal sign. */
export function plainNumber(number: WrittenNumber, sign: DecimalSign): string {
  return number.isAmbiguous && number.sign !== sign ? number.plain.replace('.', '') : number.plain;
}

/** Whether a string of digits with an optional sign fits in an SQLite integer. */
export function fits64Bits(text: string): boolean {
  return (
    text.length < 19 ||
    (text.length <= lengthMax && BigInt.asIntN(64, BigInt(text)) === BigInt(text))
  );
}
