/** Spells the number in a cell as a decimal, a date or a time, according to its number format. */

export type NumberKind = 'number' | 'date' | 'timestamp' | 'time' | 'duration';

const dayMs = 86_400_000;

/** @param format - A format code such as `yyyy-mm-dd`, or the id of a built-in format. */
export function kindOfFormat(format: string | number): NumberKind {
  if (typeof format === 'number') {
    const within = (first: number, last: number): boolean => format >= first && format <= last;
    if (format === 46 || format === 79) return 'duration';
    if (format === 22 || format === 77) return 'timestamp';
    if (within(18, 21) || within(32, 35) || within(45, 47) || within(75, 80)) return 'time';
    return within(14, 17) || within(27, 36) || within(50, 58) || within(71, 81) ? 'date' : 'number';
  }
  const code = format.toLowerCase().replace(/"[^"]*"|[\\_*]./g, '');
  if (/\[(h+|m+|s+)\]/.test(code)) return 'duration';
  const letters = code
    .replace(/\[[^[\]]*\]/g, '')
    .replace(/s[.,]0+/g, 's')
    .split(';')[0]!;
  if (/[0#?]|general|standard/.test(letters)) return 'number';
  if (/[hs]/.test(letters)) return /[yd]/.test(letters) ? 'timestamp' : 'time';
  return /[ymd]/.test(letters) ? 'date' : 'number';
}

/** Rounds to the 15 digits that Excel shows. A longer integer, such as an id, keeps its digits. */
function decimalText(text: string): string {
  if (/^-?\d+$/.test(text)) return text;
  // Most fractions are short, and already spelled as they would be below.
  if (text.length <= 16 && /^-?(?:[1-9]\d*|0(?!\.0{6}))\.\d*[1-9]$/.test(text)) return text;
  const rounded = Number(Number(text).toPrecision(15));
  if (!Number.isFinite(rounded)) return text;
  const isExact =
    Number.isInteger(rounded) && Math.abs(rounded) >= 1e15 && Number.isSafeInteger(Number(text));
  return `${isExact ? Number(text) : rounded}`;
}

function clockText(ms: number): string {
  const hours = `${Math.floor(ms / 3_600_000)}`.padStart(2, '0');
  return (
    hours +
    new Date(ms)
      .toISOString()
      .slice(13, 23)
      .replace(/\.?0{1,3}$/, '')
  );
}

/** Several times faster than `toISOString`. */
function dateText(date: Date): string {
  const twoDigits = (value: number): string => `${value < 10 ? '0' : ''}${value}`;
  const year = `${date.getUTCFullYear()}`.padStart(4, '0');
  return `${year}-${twoDigits(date.getUTCMonth() + 1)}-${twoDigits(date.getUTCDate())}`;
}

/** A date keeps a time that its format hides, and a time keeps a hidden date. */
export function numberText(text: string, kind: NumberKind, is1904: boolean): string {
  if (kind === 'number') return decimalText(text);
  const ms = Math.round(Number(text) * dayMs);
  // Beyond the years that have four digits.
  if (!(ms > -693_593 * dayMs && ms < (is1904 ? 2_957_004 : 2_958_466) * dayMs))
    return decimalText(text);
  const days = Math.floor(ms / dayMs);
  if (kind === 'duration' || (kind === 'time' && ms <= dayMs))
    return (ms < 0 ? '-' : '') + clockText(Math.abs(ms));
  // Excel counts a February 29, 1900, which did not exist.
  const unixDays = days - (is1904 ? 24_107 : days > 0 && days < 60 ? 25_568 : 25_569);
  const date = !is1904 && days === 60 ? '1900-02-29' : dateText(new Date(unixDays * dayMs));
  const time = ms - days * dayMs;
  return kind === 'date' && time === 0 ? date : `${date} ${clockText(time)}`;
}
