/** The units of dates, and dates and intervals as operands. Constants are computed here, for the scan. */
import { momentKey, readMoment } from '../../../reader/cells/dates.ts';
import {
  asPlain,
  computed,
  converted,
  isMoment,
  isNumber,
  stringLiteral,
  type TypedExpr,
  type TypeSite,
  typeError,
} from './typed.ts';

export const dayMicros = 86_400_000_000;

/** Months, days and microseconds. */
type IntervalLength = readonly [number, number, number];

/** In the order of the codes in programs/runtime/sql/source/dates.h. A unit has a length. */
export const dateParts: readonly (readonly [
  name: string,
  spellings: string,
  length?: IntervalLength,
])[] = [
  ['millennium', 'millennia|mil', [12_000, 0, 0]],
  ['century', 'centuries|cent', [1_200, 0, 0]],
  ['decade', 'dec', [120, 0, 0]],
  ['year', 'yr?', [12, 0, 0]],
  ['quarter', 'qtr', [3, 0, 0]],
  ['month', 'mon', [1, 0, 0]],
  ['week', 'w|weekofyear', [0, 7, 0]],
  ['day', 'd|dayofmonth', [0, 1, 0]],
  ['hour', 'hr?', [0, 0, 3_600_000_000]],
  ['minute', 'm$|min', [0, 0, 60_000_000]],
  ['second', 's|sec', [0, 0, 1_000_000]],
  ['millisecond', 'ms|msec', [0, 0, 1_000]],
  ['microsecond', 'us|usec', [0, 0, 1]],
  ['dow', 'dayofweek|weekday'],
  ['isodow', 'isodow'],
  ['doy', 'dayofyear'],
  ['isoyear', 'isoyear'],
  ['yearweek', 'yearweek'],
];
const partPatterns = dateParts.map(([name, others]) => new RegExp(`^(${name}|${others})s?$`, 'i'));

/** The index in `dateParts`, or -1. */
export function partCode(name: string): number {
  return partPatterns.findIndex((pattern) => pattern.test(name));
}

/** @param fields - Expressions for integers. */
export function intervalOf(fields: readonly string[]): TypedExpr {
  return computed('interval', `interval_make(${fields.join(', ')})`, { fields });
}

export function fieldsOf({ fields, text }: TypedExpr): readonly string[] {
  return fields ?? [0, 1, 2].map((at) => `interval_field(${text}, ${at})`);
}

/** Reads a string such as `1 year 2.5 days 03:00:00 ago`. */
export function intervalLiteral(literal: string, { span }: TypeSite): TypedExpr {
  const refuse = (): never =>
    typeError(
      span,
      `${stringLiteral(literal.slice(0, 80))} is not an interval: write it as in INTERVAL '1 month 2 days 03:00:00'`,
    );
  let months = 0;
  let days = 0;
  let micros = 0;
  const term =
    / *([+-]?)(?:(\d{1,6}):([0-5]?\d)(?::([0-5]?\d(?:\.\d+)?))?|(\d{1,15}(?:\.\d+)?) *([a-z]+))/giy;
  const rest = literal.replace(term, (_, minus, hours, minutes, seconds = 0, count, unit) => {
    const sign = minus === '-' ? -1 : 1;
    if (unit === undefined)
      micros += sign * Math.round(hours * 3.6e9 + minutes * 6e7 + seconds * 1e6);
    else {
      const length = dateParts[partCode(unit)]?.[2] ?? refuse();
      // As in DuckDB, the fraction of a year is cut to months, and that of a month to days.
      const spilled = length[0] < 12 ? Math.trunc(count * length[0] * 30) % 30 : 0;
      months += sign * Math.trunc(count * length[0]);
      days += sign * (Math.trunc(count * length[1]) + spilled);
      micros += sign * Math.round(count * length[2] + ((count * length[1]) % 1) * dayMicros);
    }
    return '';
  });
  if (rest === literal || !/^(ago)?$/i.test(rest.trim())) refuse();
  return intervalOf([months, days, micros].map((field) => `${rest.trim() ? -field : field}`));
}

export function intervalOperand(value: TypedExpr, site: TypeSite): TypedExpr {
  if (value.kind === 'interval' || value.kind === 'null') return value;
  if (value.literal !== undefined) return intervalLiteral(value.literal, site);
  return typeError(
    site.span,
    'an interval is expected: write INTERVAL 3 DAY or n * INTERVAL 1 DAY, or take the seconds of an interval with epoch(…)',
  );
}

export type MomentType = 'date' | 'time' | 'timestamp';

export function momentType({ isDate, isTime }: TypedExpr): MomentType {
  return isTime ? 'time' : isDate ? 'date' : 'timestamp';
}

export function isoValue(type: MomentType, text: string, rest: Partial<TypedExpr> = {}): TypedExpr {
  return computed('iso', text, {
    ...rest,
    isDate: type === 'date',
    isTime: type === 'time',
    isTimestamp: type === 'timestamp',
  });
}

export function fromMicros(type: MomentType, micros: string): TypedExpr {
  return isoValue(type, `iso_${type}(${micros})`);
}

/** A constant, if the string is a date or timestamp in the ISO notation. */
export function fixedMoment(text: string | undefined, type: MomentType): TypedExpr | undefined {
  const moment =
    type !== 'time' && /^\d{4}-\d\d-\d\d/.test(text ?? '') ? readMoment(text!, 'ymd') : null;
  const key = moment && momentKey(moment, 'ymd');
  if (key === null || !/^\d/.test(key)) return undefined;
  const fixed = type === 'date' ? key.slice(0, 10) : key.padEnd(19, ' 00:00:00');
  return isoValue(type, stringLiteral(fixed), { fixed });
}

/** An argument of the engine's date functions. A string literal gets the type that it looks like. */
export function momentOperand(value: TypedExpr, site: TypeSite): TypedExpr {
  site.demand(value, 'date');
  if (isMoment(value)) return value;
  if ((isNumber(value) && value.origins.length === 0) || value.kind === 'interval')
    typeError(
      site.span,
      'a date or time is expected: write make_date(year, month, day), or to_timestamp(seconds) for a number',
    );
  const type = readMoment(value.literal ?? '', 'ymd')?.type ?? 'timestamp';
  const text = value.order ? converted(value, { kind: 'moment' }) : asPlain(value);
  return fixedMoment(value.literal, type) ?? isoValue(type, `cast_${type}(${text})`);
}

/** Adds months, days and microseconds to a moment. */
export function shiftedMoment(
  moment: TypedExpr,
  fields: readonly string[],
  type: MomentType,
): TypedExpr {
  const [months, days, micros] = fields.map(Number) as [number, number, number];
  const date = new Date(
    /^.{10}(.{9})?$/.test(moment.fixed ?? '')
      ? `${moment.fixed!.padEnd(19, ' 00:00:00').replace(' ', 'T')}Z`
      : Number.NaN,
  );
  const day = date.getUTCDate();
  date.setUTCMonth(date.getUTCMonth() + months);
  if (date.getUTCDate() !== day) date.setUTCDate(0);
  date.setTime(date.getTime() + days * 86_400_000 + micros / 1_000);
  const fixed = micros % 1_000 === 0 && date.getUTCFullYear() > 0 ? date.toISOString() : undefined;
  return (
    fixedMoment(fixed, type) ??
    fromMicros(type, `moment_shift(${moment.text}, ${fields.join(', ')})`)
  );
}
