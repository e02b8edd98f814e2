/** An expression with its static type, and the conversions between the representations of types. */

import type { Span } from 'sqlite3-parser';
import type { ColumnDemand } from '../../../reader/check-column.ts';
import type { TypedColumn } from '../../../reader/column-type.ts';
import { type DateOrder, dateOrders } from '../../../reader/options.ts';
import type { SqlType } from '../../table.ts';
import type { SqlOrigin } from '../names.ts';
import { errorAt } from '../syntax.ts';

/**
 * A type together with its representation in SQLite. Booleans of SQLite are `integer`, and an
 * `interval` is always tagged.
 *
 * | type    | tagged    | as an ordinary value of SQLite                                        |
 * |---------|-----------|-----------------------------------------------------------------------|
 * | decimal | `exact`   | `decimal`: a real of at most 15 digits. `constant`: see `exactText`  |
 * | moment  | `moment`  | `iso`: a string from a date function                                  |
 * | boolean | `boolean` | `flag`: a string such as Y or N                                       |
 */
export type ValueKind =
  | ('null' | 'unknown' | 'text' | 'integer' | 'real')
  | ('exact' | 'decimal' | 'constant')
  | ('moment' | 'iso' | 'interval')
  | ('boolean' | 'flag');

/** Decimal arithmetic: a digit for each step, in postfix order from the right. */
export type DecimalFormula = { readonly steps: string; readonly operands: readonly string[] };

export type TypedExpr = {
  readonly kind: ValueKind;
  /** The expression as the engine reads it. */
  readonly text: string;
  /** The file columns whose cells it may pass on. */
  readonly origins: readonly SqlOrigin[];
  /** The value of a string literal. */
  readonly literal?: string | undefined;
  /** For a real made of literals and integers: the same in decimal arithmetic. */
  readonly exactText?: string | undefined;
  /** Whether it is a column, with which SQLite converts strings to numbers in a comparison. */
  readonly isColumn?: boolean | undefined;
  /** Whether the query has cleaned the cells of `origins`, as with `nullif`. */
  readonly isCleaned?: boolean | undefined;
  /** For the result of `replace`: the value that it was made from. */
  readonly replaced?: TypedExpr | undefined;
  /** Whether it is a field of JSON, whose strings may be meant as numbers. */
  readonly isJson?: boolean | undefined;
  /** Whether SQLite has built it as JSON, so that it is exported as a nested value. */
  readonly isJsonText?: boolean | undefined;
  /** For a moment, or a string that begins with one: whether it is a time without a date, and how its file writes dates. */
  readonly isTime?: boolean | undefined;
  readonly order?: DateOrder | undefined;
  /** Whether it unites values that `order` may not apply to. */
  readonly hasMixedOrders?: boolean | undefined;
  /** For a moment: whether it is a date without a time. */
  readonly isDate?: boolean | undefined;
  /** Whether it is a timestamp from a cast or a function of DuckDB. Dates beside it become timestamps. */
  readonly isTimestamp?: boolean | undefined;
  /** For an integer: whether it is a boolean. */
  readonly isTruth?: boolean | undefined;
  /** For a decimal: whether its file does not declare that type, so that DuckDB has a double. */
  readonly isInferred?: boolean | undefined;
  /** For a real: whether SQLite may compute it as an integer, as for `floor` of an integer. */
  readonly hasIntegers?: boolean | undefined;
  /** For the result of a cast to a decimal: its places. */
  readonly scale?: number | undefined;
  /** Whether it depends on a column or an aggregate. */
  readonly isVariable?: boolean | undefined;
  /** The value of a constant date or timestamp. */
  readonly fixed?: string | undefined;
  /** The months, days and microseconds that an interval is made of. */
  readonly fields?: readonly string[] | undefined;
  readonly formula?: DecimalFormula | undefined;
  /** For text that is a list: the type of its elements. For other JSON: its own type. */
  readonly element?: StrictType | undefined;
  readonly nesting?: 'json' | 'nested' | undefined;
  /** For `->>`: the field as a string. */
  readonly fieldText?: string | undefined;
  /** For an integer made of literals: a bound on its magnitude. */
  readonly bound?: number | undefined;
  /** For integer arithmetic: the expression `of` with SQLite's operators, and how deeply they are nested. */
  readonly unchecked?:
    | { readonly text: string; readonly depth: number; readonly of: string }
    | undefined;
};

/** `nested` is a struct, or a list inside a list. Only the SQLite dialect has values of an `unknown` type. */
export type StrictType =
  | ('null' | 'unknown' | 'boolean' | 'integer' | 'decimal' | 'double' | 'text')
  | ('date' | 'time' | 'timestamp' | 'interval')
  | ('json' | 'nested' | 'list');

/** What the version and the settings of a query decide about its types. */
export type TypeRules = {
  readonly hasCorrections: boolean;
  readonly isDialectNamed: boolean;
  /** Whether an option gives the column's type. */
  readonly isDeclared: (column: SqlOrigin) => boolean;
  readonly isStrict: boolean;
  readonly checksRows: boolean;
};

/** Collects what the query asks of the columns of its files. */
export type TypeContext = {
  readonly demand: (value: TypedExpr, demand: ColumnDemand) => void;
  /** Notes that a value is tested for equality with a string. */
  readonly mention: (value: TypedExpr, literal: string) => void;
  readonly warn: (span: Span, warning: string) => void;
  /** Like `warn`, for a meaning of SQLite that a user of DuckDB would not expect. */
  readonly differs: (span: Span, warning: string) => void;
  readonly rules: TypeRules;
};

export type TypeSite = TypeContext & { readonly span: Span };

/** The collation that compares tagged values by their keys, and other strings by their bytes. */
export const typedCollation = 'typed';

export function isTagged(kind: ValueKind): boolean {
  return kind === 'exact' || kind === 'moment' || kind === 'boolean' || kind === 'interval';
}

export function isMoment({ kind }: TypedExpr): boolean {
  return kind === 'moment' || kind === 'iso';
}

export function isDecimal({ kind }: TypedExpr): boolean {
  return kind === 'exact' || kind === 'decimal';
}

/** Whether a value can take part in decimal arithmetic. */
export function isExactNumber(value: TypedExpr): boolean {
  return isDecimal(value) || value.kind === 'integer' || value.kind === 'constant';
}

export function isNumber(value: TypedExpr): boolean {
  return isExactNumber(value) || value.kind === 'real';
}

export function mayBeInteger({ kind, hasIntegers }: TypedExpr): boolean {
  return hasIntegers || kind === 'integer' || kind === 'unknown' || kind === 'text';
}

export function columnType({
  type,
  notation,
  isWide,
}: TypedColumn): Omit<TypedExpr, 'text' | 'origins'> {
  if (type === 'decimal')
    return { kind: isWide ? 'exact' : 'decimal', isInferred: notation !== 'declared' };
  if (type === 'boolean')
    return {
      kind: notation === 'digits' ? 'integer' : notation === 'letters' ? 'flag' : type,
      isTruth: notation === 'digits',
    };
  if (type === 'text' && notation === 'nested') return { kind: type, nesting: notation };
  if (type === 'text' && notation?.endsWith('[]'))
    return { kind: type, element: notation.slice(0, -2) as StrictType };
  if (type === 'integer' || type === 'real' || type === 'text') return { kind: type };
  return {
    kind: 'moment',
    isDate: type === 'date',
    isTime: type === 'time',
    order: dateOrders.find((one) => one === notation),
  };
}

/** The type that the engine declares to SQLite for a column. */
export function storageType(column: TypedColumn): SqlType {
  const { kind } = columnType(column);
  return kind === 'integer' || kind === 'real' ? kind : kind === 'decimal' ? 'real' : 'text';
}

/** The result of an operation. Only columns have a collation, so a tagged result needs it spelled out. */
export function computed(kind: ValueKind, text: string, rest: Partial<TypedExpr> = {}): TypedExpr {
  return {
    origins: [],
    ...rest,
    kind,
    text: isTagged(kind) ? `(${text} collate ${typedCollation})` : text,
  };
}

export function stringLiteral(value: string): string {
  return `'${value.replaceAll("'", "''")}'`;
}

export function typeError(span: Span, reason: string): never {
  throw errorAt('SQL_CELL', span, reason);
}

/** For SQLite's own functions: a date or boolean as the file spells it, a decimal as a real. */
export function asPlain({ kind, text }: TypedExpr): string {
  return isTagged(kind) ? `to_plain(${text})` : text;
}

/** Like `asPlain`, where a string is expected, so that a decimal keeps all its digits. */
export function asString(value: TypedExpr): string {
  return value.kind === 'exact' ? `to_digits(${value.text})` : asPlain(value);
}

/** As an argument of the engine's decimal functions. */
export function asDecimal({ text, exactText }: TypedExpr): string {
  return exactText ?? text;
}

/** Converts a boolean of a file to 1 or 0, and leaves other values as they are. */
export function withTruth(value: TypedExpr): TypedExpr {
  return value.kind === 'boolean' || value.kind === 'flag'
    ? computed('integer', `to_truth(${value.text})`)
    : value;
}

export function asCondition(value: TypedExpr, context: TypeContext): string {
  context.demand(value, 'boolean');
  if (context.rules.isStrict && !isNumber(value) && value.kind !== 'boolean')
    return `word_truth(${asPlain(value)}, 0)`;
  return asPlain(withTruth(value));
}

/** An operand of arithmetic. @throws SqlError SQL_CELL for a date */
export function numberOperand(value: TypedExpr, span: Span, context: TypeContext): TypedExpr {
  if (isMoment(value))
    typeError(
      span,
      "a date or time is used as a number: write day + INTERVAL 1 DAY to add days, date_diff('day', a, b) for the days between two dates, or epoch(day) or julianday(day) for a number",
    );
  if (value.kind === 'interval')
    typeError(span, 'an interval is used as a number: write epoch(…) for its seconds');
  if (value.element && value.origins.length === 0)
    typeError(span, 'a list is used as a number: write list_sum(x), or one call for each element');
  if (value.kind === 'text' && /^\p{L}/u.test(value.literal ?? ''))
    context.warn(
      span,
      'a string is used as a number and counts as 0; put a column name in double quotes',
    );
  context.demand(value, value.isCleaned ? 'cast' : 'arithmetic');
  return withTruth(value);
}

/** The type of an expression that gives one of several values, as CASE and UNION do. */
export function commonType(values: readonly TypedExpr[]): TypedExpr {
  const { isTime, order } = values.find(isMoment) ?? {};
  const present = values.filter(({ kind }) => kind !== 'null');
  const elements = present.map(({ element }) => element);
  const isTimestamp =
    present.some((one) => one.isTimestamp) &&
    present.every((one) => (isMoment(one) && !one.isTime) || isDateLiteral(one));
  return {
    kind: isTimestamp ? 'iso' : commonKind(present),
    isTimestamp,
    text: '',
    origins: [...new Set(values.flatMap(({ origins }) => origins))],
    isCleaned: values.every(({ isCleaned, origins }) => isCleaned || origins.length === 0),
    isTime,
    order,
    hasMixedOrders: present.some(
      (one) =>
        one.hasMixedOrders ||
        (one.order ? one.order !== order : !isMoment(one) && one.literal === undefined),
    ),
    isJsonText: present.length > 0 && present.every(({ isJsonText }) => isJsonText),
    isDate: values.some(isMoment) && values.filter(isMoment).every(({ isDate }) => isDate),
    isTruth: present.every(({ isTruth, kind }) => isTruth || kind === 'boolean'),
    hasIntegers: present.some(
      (one) => mayBeInteger(one) && (one.isVariable || Number(one.text) !== 0),
    ),
    isInferred: values.some(({ isInferred }) => isInferred),
    nesting: onlyOne(present.map(({ nesting }) => nesting)),
    element: onlyOne(elements.filter((element) => element !== 'null')) ?? onlyOne(elements),
  };
}

function onlyOne<T>(values: readonly T[]): T | undefined {
  return new Set(values).size === 1 ? values[0] : undefined;
}

function isDateLiteral({ literal = '' }: TypedExpr): boolean {
  return /^\d{4}-\d\d-\d\d/.test(literal);
}

function commonKind(values: readonly TypedExpr[]): ValueKind {
  const has = (kind: ValueKind): boolean => values.some((one) => one.kind === kind);
  const [{ kind } = { kind: 'null' as const }] = values;
  if (values.every((one) => one.kind === kind)) return kind;
  if (values.every(isNumber)) return (['real', 'exact', 'decimal', 'constant'] as const).find(has)!;
  if (has('moment') && !values.some(isDecimal)) return 'moment';
  if (values.every((one) => one.kind === 'iso' || isDateLiteral(one))) return 'iso';
  const isWord = (one: TypedExpr): boolean => one.kind === 'boolean' || one.kind === 'flag';
  if (values.every((one) => isWord(one) || one.kind === 'integer')) return 'integer';
  if (values.some(isWord) && values.every((one) => isWord(one) || one.literal !== undefined))
    return 'flag';
  return values.some((one) => isNumber(one) || one.kind === 'unknown') ? 'unknown' : 'text';
}

/** Gives a value the representation of another type. */
export function converted(
  value: TypedExpr,
  { kind, order, isDate, isTimestamp }: Omit<TypedExpr, 'text' | 'origins'>,
): string {
  if (isTimestamp && !value.isTimestamp) return `cast_timestamp(${value.text})`;
  // The first part of a recursive query decides its types.
  if (isDate && value.isTimestamp && (kind === 'iso' || kind === 'moment'))
    return computed(kind, `cast_date(${value.text})`).text;
  if (value.kind === kind) return value.text;
  if (value.kind === 'null') return computed(kind, value.text).text;
  if (kind === 'exact') return computed(kind, `to_decimal(${asDecimal(value)})`).text;
  if (kind !== 'moment') return asPlain(kind === 'integer' ? withTruth(value) : value);
  const letter =
    (value.order ?? (value.origins.length === 0 && !value.isJson ? order : undefined))?.[0] ?? '-';
  return computed(kind, `to_moment(${asPlain(value)}, '${letter}')`).text;
}
