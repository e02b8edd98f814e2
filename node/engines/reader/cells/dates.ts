/**
 * Recognizes dates, times and timestamps. The engine reads them in programs/runtime/sql/source/moment.c.
 *
 * A *moment* is any of the three. Its *key* is `YYYY-MM-DD HH:MM:SS.fff` in UTC, without trailing zeros
 * in the fraction, and without the time at midnight. So keys sort as strings, and a date equals its
 * midnight. The key of a time has no date.
 *
 * A cell such as 03/04/2024 has a key for each order of day and month. The column decides between them
 * (`../column-type.ts`), as it does for the decimal sign of a number (`numbers.ts`).
 *
 * The engine is more lenient than this file, and must agree with it on everything that it accepts.
 */
import { type DateOrder, dateOrders } from '../options.ts';

export type WrittenMoment = {
  readonly type: 'date' | 'time' | 'timestamp';
  /** The key under each order of fields in which the moment is valid. There is at least one. */
  readonly keys: Readonly<Partial<Record<DateOrder, string>>>;
  /** The order that this notation has by custom, as in 03.04.2024 and 03-Apr-24. */
  readonly custom: DateOrder | null;
  readonly hasOffset: boolean;
  readonly hasShortYear: boolean;
};

const lengthMax = 64;
const months = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ');
const month =
  '(?:jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sep(?:t|tember)?|oct(?:ober)?|nov(?:ember)?|dec(?:ember)?)\\.?';
const day = '\\d\\d?(?:st|nd|rd|th|\\.)?';
const year = '(?:\\d\\d){1,2}';
const weekday = /^(?:mon|tues?|wed(?:nes)?|thu(?:rs)?|fri|sat(?:ur)?|sun)(?:day)?,? /;
const dateShape = new RegExp(
  `^(?:${[
    '\\d{4}([-/.]|\\. )\\d\\d?\\1\\d\\d?\\.?',
    '\\d{4}年\\d\\d?月\\d\\d?日',
    `\\d\\d?([-/])\\d\\d?\\2${year}`,
    '\\d\\d?\\. ?\\d\\d?\\. ?\\d{4}',
    '\\d\\d\\.\\d\\d\\.\\d\\d',
    `${day}[-/ ]?${month},?[-/ ]?${year}`,
    `${month}[-/ ]${day},?[-/ ]${year}`,
    `\\d{4}[-/ ]${month}[-/ ]\\d\\d?`,
  ].join('|')})$`,
);
const timeShape =
  /(?:^|,? |(?<=\d)t|(?<=\d{4}):)(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,12}))?)?(?: ?([ap])m)?( ?(?:z|utc|gmt))?(?: ?([+-])(\d\d)(?::?(\d\d))?(?: utc)?)?(?=$| \d{4}$)/;

/** Oracle writes 31-DEC-23 10.00.00. */
const dottedTime = /(?<=^\d\d-[a-z]{3}-\d{2,4} )(\d\d)\.(\d\d)\./;

const twoDigits = (value: number): string => `${value}`.padStart(2, '0');

/**
 * @param text - Trimmed. Returns null if it is not a moment.
 * @param compactOrder - If given, eight digits are a date in this order.
 */
export function readMoment(text: string, compactOrder?: DateOrder): WrittenMoment | null {
  if (text.length > lengthMax) return null;
  const lower = text
    .toLowerCase()
    .replace(/[ \u00a0\u202f]+/g, ' ')
    .replace(dottedTime, '$1:$2:');
  const time = timeShape.exec(lower);
  const clock = time === null ? midnight : readClock(time);
  if (clock === null) return null;
  const hasOffset = time !== null && (time[6] ?? time[7]) !== undefined;
  let date = lower.replace(timeShape, '').replace(weekday, '');
  if (time !== null && date === '') {
    const key = clockText(clock);
    const keys = { dmy: key, mdy: key, ymd: key };
    return { type: 'time', keys, custom: null, hasOffset, hasShortYear: false };
  }
  if (compactOrder !== undefined)
    date = date.replace(
      compactOrder === 'ymd' ? /^(\d{4})(\d\d)(\d\d)$/ : /^(\d\d)(\d\d)(\d{4})$/,
      '$1-$2-$3',
    );
  if (!dateShape.test(date)) return null;
  const fields = date.replace(/(?<=\d)(st|nd|rd|th)/, ' ').match(/\d+|[a-z]+/g)!;
  const keys: Partial<Record<DateOrder, string>> = {};
  for (const order of dateOrders) {
    const key = keyOf(fields, forcedOrder(fields, order), clock);
    if (key !== null) keys[order] = key;
  }
  if (Object.keys(keys).length === 0) return null;
  return {
    type: time === null ? 'date' : 'timestamp',
    keys,
    custom: /[.a-z]/.test(date) ? 'dmy' : null,
    hasOffset,
    hasShortYear: !/\d{4}/.test(date),
  };
}

/** Minutes since midnight in UTC, which may fall on a neighboring day, and the seconds as text. */
type TimeOfDay = { readonly minutes: number; readonly seconds: string };

const midnight: TimeOfDay = { minutes: 0, seconds: '00' };

function readClock(time: RegExpExecArray): TimeOfDay | null {
  const [, hour, minute, second = '00', fraction = '', half, , sign, hours = 0, minutes = 0] = time;
  if (+hour! > (half ? 12 : 23) || +minute! > 59 || +second > 59) return null;
  if (+hours > 15 || +minutes > 59) return null;
  const fullHour = half ? (+hour! % 12) + (half === 'p' ? 12 : 0) : +hour!;
  const offset = (sign === '-' ? -1 : 1) * (60 * +hours + +minutes);
  return {
    minutes: 60 * fullHour + +minute! - offset,
    seconds: second + `.${fraction}`.replace(/\.?0*$/, ''),
  };
}

function clockText({ minutes, seconds }: TimeOfDay): string {
  const inDay = (minutes + 1_440) % 1_440;
  return `${twoDigits(Math.floor(inDay / 60))}:${twoDigits(inDay % 60)}:${seconds}`;
}

/** A leading year of four digits or the name of a month overrides the order of the column. */
function forcedOrder([first, second, third]: readonly string[], order: DateOrder): DateOrder {
  if (first! >= 'a') return 'mdy';
  if (first!.length === 4) return 'ymd';
  return second! >= 'a' && (order === 'mdy' || third!.length === 4) ? 'dmy' : order;
}

function keyOf(fields: readonly string[], order: DateOrder, clock: TimeOfDay): string | null {
  const field = (letter: string): string => fields[order.indexOf(letter)]!;
  const written = field('y');
  if (written.length === 1 || field('d').length > 2) return null;
  const fullYear = written.length === 4 ? +written : +written + (+written < 69 ? 2_000 : 1_900);
  const monthIndex = field('m') >= 'a' ? months.indexOf(field('m').slice(0, 3)) : +field('m') - 1;
  const date = new Date(0);
  date.setUTCFullYear(fullYear, monthIndex, +field('d'));
  if (date.getUTCMonth() !== monthIndex || fullYear === 0) return null;
  date.setUTCMinutes(clock.minutes);
  if (date.getUTCFullYear() > 9_999) return 'infinity';
  return `${date.toISOString().slice(0, 10)} ${clockText(clock)}`.replace(/ 00:00:00$/, '');
}

/** The key of a moment in a column with this order; null if the moment is ambiguous there. */
export function momentKey(
  { keys, custom }: WrittenMoment,
  order: DateOrder | undefined,
): string | null {
  const [only, second] = new Set(Object.values(keys));
  return (
    (order && keys[order]) ?? (custom && keys[custom]) ?? (second === undefined ? only! : null)
  );
}

const dateLike = new RegExp(
  `^(?:\\d\\d?[-/]\\d\\d?[-/]\\d\\d|\\d\\d?\\.\\d\\d?\\.\\d{4}|\\d\\d?[-/]\\d{4}$|\\d\\d?\\.?[- ](?:de )?\\p{L}{3,10}\\.?[- ](?:de )?\\d{4}$|(?:\\d\\d?[- ])?${month}[- ]\\d|\\d\\d?[- ]${month}$|\\d{4}-\\d\\d-\\d\\d[ t]\\d\\d:[\\d:.]+(?: [a-z]{3,4}$| [a-z]+/|[+-]\\d))`,
  'u',
);

/** Whether a string looks like a date in a form that is not read, and that does not sort by time. */
export function resemblesDate(text: string): boolean {
  return dateLike.test(text.slice(0, lengthMax).toLowerCase().replace(weekday, ''));
}
