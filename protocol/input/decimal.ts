/** Parses decimal numbers in common notations into one normalized form. */

/** The decimal separator. A table uses only one. */
export type DecimalSign = '.' | ',';

/** The normalized ("plain") form: `-?digits(.digits)?` without trailing zeros. */
export type PlainNumber = {
  readonly text: string;
  /** Decimal places. */
  readonly digits: number;
  /** The decimal separator that the number was written with; null if it could be either. */
  readonly sign: DecimalSign | null;
};

/** Matches the integer part, with or without thousands separators, and the fractional part. */
const bodies: Readonly<Record<DecimalSign, RegExp>> = {
  '.': /^(\d+|[1-9]\d{0,2}(?:,\d{3})+|[1-9]\d{0,2}(?:[\u00a0\u2009\u202f'\u2019]\d{3})+)?(?:\.(\d*))?$/,
  ',': /^(\d+|[1-9]\d{0,2}(?:\.\d{3})+|[1-9]\d{0,2}(?:[\u00a0\u2009\u202f'\u2019]\d{3})+)?(?:,(\d*))?$/,
};
const parts =
  /^([+\u2212-]?)[ \u00a0]*([\d.,][\d.,'\u2019\u00a0\u2009\u202f]*)(?:[eE]([+\u2212-]?)(\d{1,2}))?$/;
/** Larger powers of ten exceed the range of every program. */
const exponentMax = 30;

/** Returns the value under each decimal separator, or null if the text is not a number. */
export function readDecimal(
  text: string,
): Readonly<Record<DecimalSign, PlainNumber | null>> | null {
  const [, minus, body = '', down, power = '0'] = parts.exec(bare(text)) ?? [];
  if (minus === undefined || !/\d/.test(body) || Number(power) > exponentMax) return null;
  const exponent = isMinus(down) ? -Number(power) : Number(power);
  const read = (sign: DecimalSign): PlainNumber | null => {
    const [all, whole = '', part = ''] = bodies[sign].exec(body) ?? [];
    if (all === undefined) return null;
    const shown = shifted(whole.replace(/\D/g, ''), part, exponent);
    return { ...shown, text: `${isMinus(minus) ? '-' : ''}${shown.text}`, sign };
  };
  const point = read('.');
  const comma = read(',');
  if (point === null && comma === null) return null;
  if (point === null || comma === null || point.text !== comma.text)
    return { '.': point, ',': comma };
  const either = { ...point, sign: null };
  return { '.': either, ',': either };
}

/** Removes surrounding whitespace and a leading or trailing currency symbol. */
function bare(text: string): string {
  const whole = narrow(text).trim();
  const unprefixed = whole.replace(/^([+\u2212-]?)\s*\p{Sc}\s*/u, '$1');
  return unprefixed === whole ? whole.replace(/\p{Sc}$/u, '').trimEnd() : unprefixed;
}

/** Converts full-width characters, as typed on Chinese keyboards, to ASCII. */
function narrow(text: string): string {
  return text.replace(/[\uff01-\uff5e]/g, (wide) =>
    String.fromCharCode(wide.charCodeAt(0) - 0xfee0),
  );
}

/** U+2212 is the typographic minus sign, which some spreadsheets also use. */
function isMinus(sign: string | undefined): boolean {
  return sign === '-' || sign === '\u2212';
}

/** The digits of a number with its point moved to the right by `exponent` places. */
function shifted(whole: string, part: string, exponent: number): { text: string; digits: number } {
  const digits = whole + part;
  const point = whole.length + exponent;
  const front = point > 0 ? digits.slice(0, point).padEnd(point, '0') : '0';
  const all = point >= 0 ? digits.slice(point) : digits.padStart(digits.length - point, '0');
  const back = all.replace(/(?<!0)0+$/, '');
  return { text: back === '' ? front : `${front}.${back}`, digits: back.length };
}
