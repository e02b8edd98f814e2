/** DuckDB's functions and arithmetic for dates, times and intervals. */
import {
  dateParts,
  dayMicros,
  fieldsOf,
  fromMicros,
  intervalOf,
  intervalOperand,
  momentOperand,
  momentType,
  partCode,
  shiftedMoment,
} from './calendar.ts';
import {
  asNumber,
  type DialectCall,
  type FunctionDefinition,
  literalArgument,
  refuseAt,
} from './definition.ts';
import {
  asString,
  computed,
  isMoment,
  isNumber,
  stringLiteral,
  type TypedExpr,
  type TypeSite,
  typeError,
} from './typed.ts';

/** The product of two expressions for integers. */
function times(count: string, factor: string | number): string {
  const product = Number(count) * Number(factor);
  if (Number.isSafeInteger(product)) return `${product}`;
  return count === '0' || factor === 0 ? '0' : `(${count}) * (${factor})`;
}

export function scaledInterval(value: TypedExpr, factor: string): TypedExpr {
  return intervalOf(fieldsOf(value).map((field) => times(field, factor)));
}

/** An interval from fields that may have fractions. */
export function roundedInterval(fields: readonly string[]): TypedExpr {
  return { ...intervalOf(fields), fields: undefined };
}

/** Undefined if the operation is not one of dates or intervals. */
export function dateArithmetic(
  op: string,
  left: TypedExpr,
  right: TypedExpr,
  site: TypeSite,
): TypedExpr | undefined {
  const rank = (value: TypedExpr): number =>
    isMoment(value) ? 3 : value.kind === 'interval' ? 2 : 0;
  if (rank(left) + rank(right) === 0) return undefined;
  if (/Add|Multiply/.test(op) && rank(right) > rank(left) && (op !== 'Add' || isMoment(right)))
    return dateArithmetic(op, right, left, site);
  if (left.kind === 'interval' && /Multiply|Divide/.test(op)) {
    const factor = asNumber(right, site);
    if (op === 'Multiply' && right.kind === 'integer') return scaledInterval(left, factor);
    return roundedInterval(
      fieldsOf(left).map((field) => `1.0 * (${field}) ${op === 'Divide' ? '/' : '*'} (${factor})`),
    );
  }
  if (op !== 'Add' && op !== 'Subtract') return undefined;
  const signed = (field: string): string => (op === 'Add' ? field : times(field, -1));
  if (left.kind === 'interval') {
    const added = fieldsOf(intervalOperand(right, site)).map(signed);
    return intervalOf(fieldsOf(left).map((field, at) => `${field} + ${added[at]}`));
  }
  const start = momentOperand(left, site);
  if (right.kind === 'interval' || /^ *-?[\d.]+ *[a-z]+\b(?! *\d{4})/i.test(right.literal ?? ''))
    return shiftedMoment(
      start,
      fieldsOf(intervalOperand(right, site)).map(signed),
      start.isTime ? 'time' : 'timestamp',
    );
  if (start.isDate && /integer|null|unknown/.test(right.kind))
    return shiftedMoment(
      start,
      ['0', signed(right.kind === 'unknown' ? `cast_real(${right.text}, 0)` : right.text), '0'],
      'date',
    );
  if (isNumber(right)) return undefined;
  const other = momentOperand(right, site);
  const first = microsOf(start, site);
  const second = microsOf(other, site);
  if (op === 'Add')
    return (start.isDate && other.isTime) || (start.isTime && other.isDate)
      ? fromMicros('timestamp', `${first} + ${second}`)
      : undefined;
  if (!start.isTime !== !other.isTime) return undefined;
  return start.isDate && other.isDate
    ? computed('integer', `moment_diff(${other.text}, ${start.text}, ${partCode('day')})`)
    : computed('interval', `interval_of_micros(${first} - ${second})`);
}

/** An interval in microseconds. DuckDB's `epoch` counts a year as 365.25 days, and its other functions as 360. */
export function intervalMicros(value: TypedExpr, hasLongYears = false): string {
  const [months, days, micros] = fieldsOf(value);
  const extra = hasLongYears ? ` + (${months}) / 12 * ${5.25 * dayMicros}` : '';
  return `((30 * (${months}) + ${days}) * ${dayMicros} + ${micros}${extra})`;
}

export function microsOf(value: TypedExpr, site: TypeSite): string {
  return value.kind === 'interval'
    ? intervalMicros(value)
    : `moment_micros(${momentOperand(value, site).text})`;
}

/** For each part of an interval, its field and the operation on that field. */
const intervalParts: Readonly<Record<string, readonly [number, string]>> = {
  year: [0, '/ 12'],
  month: [0, '% 12'],
  day: [1, '+ 0'],
  hour: [2, '/ 3600000000'],
  minute: [2, '/ 60000000 % 60'],
  second: [2, '/ 1000000 % 60'],
  millisecond: [2, '/ 1000 % 60000'],
  microsecond: [2, '% 60000000'],
};

function codeOf(name: string, call: DialectCall, isUnit: boolean): number {
  const known = dateParts.filter(([, , length]) => !isUnit || length).map(([one]) => one);
  const code = partCode(name);
  if (known[code] === undefined)
    refuseAt(
      call,
      `${call.name}() does not know ${stringLiteral(name.slice(0, 40))}; write one of ${known.join(', ')}`,
    );
  return code;
}

const unitOf = (call: DialectCall): number => codeOf(literalArgument(call, 0, 'unit'), call, true);
const momentAt = (call: DialectCall, at: number): string =>
  momentOperand(call.args[at]!, call).text;
const numbersOf = (call: DialectCall): string =>
  call.args.map((value) => asNumber(value, call)).join(', ');

/** Like `momentAt`, where a time of day has no meaning. */
function dateAt(call: DialectCall, at: number): string {
  if (call.args[at]!.isTime)
    typeError(
      call.span,
      `${call.name}() needs a date, and this is a time of day: use hour() or minute()`,
    );
  return momentAt(call, at);
}

function datePart(name: string, at: number, call: DialectCall): TypedExpr {
  const value = call.args[at]!;
  const isInterval = value.kind === 'interval';
  if (/^epoch$/i.test(name))
    return computed(
      'real',
      `(${isInterval ? intervalMicros(value, true) : microsOf(value, call)} / 1e6)`,
    );
  const code = codeOf(name, call, false);
  const [part, , length] = dateParts[code]!;
  if (!isInterval)
    return computed(
      'integer',
      `moment_part(${(length?.[2] ? momentAt : dateAt)(call, at)}, ${code})`,
    );
  const [field, operation] =
    intervalParts[part] ??
    refuseAt(call, `an interval has no ${part}; write date_diff(unit, start, end)`);
  return computed('integer', `(interval_field(${value.text}, ${field}) ${operation})`);
}

function unitsInterval(call: DialectCall): TypedExpr {
  const [value] = call.args;
  const length = dateParts[partCode(call.name.slice('to_'.length))]![2]!;
  const isWhole = /^[+-]?\d{1,15}$/.test(value.literal ?? '');
  if (isWhole || value.kind === 'integer')
    return intervalOf(length.map((one) => times(value.literal ?? value.text, one)));
  const count = `cast_real(${asNumber(value, call)}, 0)`;
  // Only seconds and milliseconds keep their fraction.
  if (/_(milli)?seconds/.test(call.name))
    return roundedInterval(length.map((one) => times(count, one)));
  return intervalOf(length.map((one) => times(`cast(${count} as integer)`, one)));
}

const formatShorthands: Readonly<Record<string, string>> = {
  c: '%Y-%m-%d %H:%M:%S',
  x: '%Y-%m-%d',
  F: '%Y-%m-%d',
  X: '%H:%M:%S',
  T: '%H:%M:%S',
  h: '%b',
};
const parsedSpecifiers = 'YymbBdjaAHIpMSfgz%';

/** The engine relies on this check of the specifiers. */
function formatArgument(call: DialectCall, at: number, letters: string): string {
  const format = literalArgument(call, at, 'format').replace(
    /%(-[dmyHIMSj]|.?)/gs,
    (written, key: string) => {
      if (key !== '' && letters.includes(key.at(-1)!)) return written;
      return (
        formatShorthands[key] ??
        refuseAt(
          call,
          `${call.name}() does not know ${written}; write one of %${[...letters].join(' %')}`,
        )
      );
    },
  );
  return stringLiteral(format);
}

/** Undefined for a call that SQLite understands: with the format first, and only its own specifiers. */
export function formattedMoment(call: DialectCall): TypedExpr | undefined {
  const [first, second] = call.args;
  if (second === undefined || call.args.length > 2) return undefined;
  const isFormatLast = isMoment(first) || second.literal?.includes('%');
  if (!isFormatLast && !/%[-aAbBchxXyz]/.test(first.literal?.replaceAll('%%', '') ?? ''))
    return undefined;
  const format = formatArgument(call, isFormatLast ? 1 : 0, `${parsedSpecifiers}GVUWuw`);
  return computed('text', `moment_format(${momentAt(call, isFormatLast ? 0 : 1)}, ${format})`);
}

function parsedMoment(call: DialectCall): TypedExpr {
  const format = formatArgument(call, 1, parsedSpecifiers);
  return fromMicros(
    'timestamp',
    `moment_parse(${asString(call.args[0])}, ${format}, ${Number(call.name !== 'strptime')})`,
  );
}

function timeBucket(call: DialectCall): TypedExpr {
  const [months, days, micros] = fieldsOf(intervalOperand(call.args[0], call));
  const moment = momentOperand(call.args[1]!, call);
  return fromMicros(
    momentType(moment),
    `moment_bucket(${moment.text}, ${months}, (${days}) * ${dayMicros} + ${micros})`,
  );
}

function madeTimestamp(call: DialectCall): TypedExpr {
  if (call.args.length === 1) return fromMicros('timestamp', numbersOf(call));
  if (call.args.length !== 6)
    refuseAt(call, 'write make_timestamp(year, month, day, hour, minute, second)');
  return fromMicros('timestamp', `moment_make(${numbersOf(call)})`);
}

const difference =
  (name: string) =>
  (call: DialectCall): TypedExpr =>
    computed('integer', `${name}(${momentAt(call, 1)}, ${momentAt(call, 2)}, ${unitOf(call)})`);

export const dateDefinitions: readonly FunctionDefinition[] = [
  [
    'millennium century decade year isoyear quarter month week weekofyear yearweek day dayofmonth dayofweek weekday isodow dayofyear hour minute second millisecond microsecond epoch',
    'date',
    (call) => datePart(call.name, 0, call),
  ],
  [
    'date_part datepart',
    "'year', date",
    (call) => datePart(literalArgument(call, 0, 'part'), 1, call),
  ],
  [
    'date_trunc datetrunc',
    "'month', date",
    (call) => fromMicros('timestamp', `moment_floor(${dateAt(call, 1)}, ${unitOf(call)})`),
  ],
  ['date_diff datediff', "'day', start, end", difference('moment_diff')],
  ['date_sub datesub', "'day', start, end", difference('moment_elapsed')],
  [
    'date_add',
    'date, interval',
    (call) =>
      dateArithmetic('Add', momentOperand(call.args[0], call), call.args[1]!, call) ??
      refuseAt(call, 'write date_add(date, INTERVAL 3 DAY)'),
  ],
  ['time_bucket', 'interval, date', timeBucket],
  [
    'last_day',
    'date',
    (call) =>
      fromMicros(
        'date',
        `moment_shift(moment_floor(${dateAt(call, 0)}, ${partCode('month')}), 1, -1, 0)`,
      ),
  ],
  ['dayname', 'date', (call) => computed('text', `moment_format(${dateAt(call, 0)}, '%A')`)],
  ['monthname', 'date', (call) => computed('text', `moment_format(${dateAt(call, 0)}, '%B')`)],
  ['strptime try_strptime', 'text, format', parsedMoment],
  [
    'make_date',
    'year, month, day',
    (call) => fromMicros('date', `moment_make(${numbersOf(call)}, 0, 0, 0)`),
  ],
  [
    'make_time',
    'hour, minute, second',
    (call) => fromMicros('time', `moment_make(1970, 1, 1, ${numbersOf(call)})`),
  ],
  ['make_timestamp', 'year, …', madeTimestamp],
  [
    'to_timestamp',
    'seconds, format?',
    (call) =>
      call.args.length > 1
        ? refuseAt(call, "to_timestamp() takes seconds; write strptime(text, '%Y-%m-%d %H:%M')")
        : fromMicros('timestamp', `round((${numbersOf(call)}) * 1e6)`),
  ],
  [
    'epoch_ms',
    'value',
    (call) =>
      isNumber(call.args[0])
        ? fromMicros('timestamp', `(${numbersOf(call)}) * 1000`)
        : computed('integer', `(${microsOf(call.args[0], call)} / 1000)`),
  ],
  ['epoch_us', 'date', (call) => computed('integer', microsOf(call.args[0], call))],
  [
    'to_centuries to_decades to_years to_quarters to_months to_weeks to_days to_hours to_minutes to_seconds to_milliseconds to_microseconds',
    'count',
    unitsInterval,
  ],
];
