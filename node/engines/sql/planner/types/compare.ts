/** Makes comparisons work on values rather than spellings, and refuses those that cannot. */
import type { Span } from 'sqlite3-parser';
import { momentKey, readMoment } from '../../../reader/cells/dates.ts';
import { missingWord, readBoolean } from '../../../reader/cells/words.ts';
import { intervalOperand } from './calendar.ts';
import {
  asDecimal,
  asPlain,
  computed,
  converted,
  isDecimal,
  isExactNumber,
  isMoment,
  isNumber,
  stringLiteral,
  type TypeContext,
  type TypedExpr,
  typeError,
  withTruth,
} from './typed.ts';

export type ComparisonSite = TypeContext & {
  readonly span: Span;
  /** False if the values are only tested for equality. */
  readonly isOrdered: boolean;
};

/** Rewrites values that are compared with one another, such as the three of BETWEEN. */
export function comparable(given: readonly TypedExpr[], site: ComparisonSite): readonly string[] {
  const values = site.rules.hasCorrections ? withJsonStrings(given) : given;
  const has = (...kinds: TypedExpr['kind'][]): boolean =>
    values.some(({ kind }) => kinds.includes(kind));
  const literals = noteComparison(values, site);
  const marker = site.isOrdered ? undefined : literals.find((one) => missingWord.test(one));
  // Among dates and booleans, markers are NULL. A test for a marker finds them all the same.
  const withMarker = (text: string, at: number): string => {
    const { kind } = values[at]!;
    if (marker === undefined || (kind !== 'moment' && kind !== 'boolean')) return text;
    return computed(kind, `ifnull(${text}, ${stringLiteral(marker)})`).text;
  };
  if (has('interval')) return values.map((value) => intervalOperand(value, site).text);
  if (has('moment', 'iso')) return moments(values, site).map(withMarker);
  if (values.some(isNumber)) return numbers(values.map(truthOrString), site);
  if (has('boolean', 'flag')) return booleans(values).map(withMarker);
  if (literals.some((literal) => /^\d{4}-\d\d-\d\d/.test(literal))) {
    for (const value of values) site.demand(value, 'same-date');
    if (values.some(({ order }) => order !== undefined)) return moments(values, site);
    // A computed string, such as a field of JSON, has no type until the query runs.
    if (
      values.every(
        ({ origins, literal }) =>
          origins.length === 0 && (literal === undefined || /^[\d-]{10}$/.test(literal)),
      )
    )
      return moments(values, site);
  }
  return values.map(({ text }) => text);
}

/** Notes what a comparison asks of its columns, and returns its string literals. */
export function noteComparison(
  values: readonly TypedExpr[],
  site: ComparisonSite,
): readonly string[] {
  const literals = values.flatMap(({ literal }) => literal ?? []);
  for (const value of values.filter(({ origins }) => origins.length > 0))
    if (site.isOrdered) site.demand(value, 'order');
    else for (const literal of literals) site.mention(value, literal);
  return literals;
}

/** Beside strings, a field of JSON is a string, even if the JSON has a number or a boolean. */
function withJsonStrings(values: readonly TypedExpr[]): readonly TypedExpr[] {
  if (values.some(isNumber) || !values.some(({ kind }) => kind === 'text')) return values;
  const isTruth = values.some(({ literal }) => literal === 'true' || literal === 'false');
  return values.map((value) => {
    if (value.fieldText === undefined) return value;
    // A subquery has already turned the field's boolean into 1 or 0.
    const isStored = isTruth && value.fieldText.startsWith('cast(');
    return {
      ...value,
      text: isStored
        ? `case ${value.text} when 1 then 'true' when 0 then 'false' else ${value.fieldText} end`
        : value.fieldText,
    };
  });
}

function moments(values: readonly TypedExpr[], site: ComparisonSite): readonly string[] {
  const model =
    values.find((value) => isMoment(value) && value.fixed === undefined) ??
    values.find(isMoment) ??
    values.find(({ order }) => order);
  return values.map((value) => {
    const constant = value.literal ?? value.fixed;
    if (constant !== undefined) return stringLiteral(literalKey(constant, model, site));
    site.demand(value, isNumber(value) || site.isOrdered ? 'date' : 'same-date');
    if (isNumber(value) && value.origins.length === 0)
      typeError(
        site.span,
        "a date or time is compared with a number: write a date in quotes, as in '2024-12-31', or give its column --type COLUMN=text",
      );
    if (value.isTime !== undefined && value.isTime !== model?.isTime) refuseTime(site);
    return value.kind === 'null'
      ? value.text
      : converted(value, { kind: 'moment', order: model?.order });
  });
}

function refuseTime({ span }: ComparisonSite): never {
  return typeError(span, 'a time of day is compared with a date: apply time() to the timestamp');
}

function literalKey(literal: string, model: TypedExpr | undefined, site: ComparisonSite): string {
  const text = literal.trim().replace(/^[\d-]{10}[T ]\d\d$/, '$&:00');
  const moment = readMoment(text, model?.order ?? 'ymd');
  if (moment !== null && (moment.type === 'time') !== (model?.isTime ?? false)) refuseTime(site);
  const key = moment && momentKey(moment, model?.order);
  if (key !== null) return key;
  // The start of a key, such as 2024-03, and bounds such as February 31 sort correctly as they are.
  const isBound = model?.isTime
    ? /^(\d\d(:\d\d)*)?$/
    : /^(\d{4}([-/.]\d\d){0,2}([T ]\d\d(:\d\d)*)?|-?infinity|)$/;
  if (isBound.test(text)) return text.replace(/[/.]/g, '-').replace('T', ' ');
  if (!site.isOrdered && !/\d/.test(text)) return literal;
  return typeError(
    site.span,
    `${stringLiteral(literal.slice(0, 80))} is compared with a date or time, but is not clearly one: write it as in '2024-12-31 23:59:00'`,
  );
}

/** A string that is not a boolean stays as it is, and so differs from both 1 and 0. */
function truthOrString(value: TypedExpr): TypedExpr {
  const truth = withTruth(value);
  return value.kind === 'flag'
    ? computed('integer', `ifnull(${truth.text}, ${value.text})`)
    : truth;
}

/** In a column of single letters, 'F' is only that letter, but 'false' is also N. */
function booleans(values: readonly TypedExpr[]): readonly string[] {
  const hasWords = values.some(
    ({ kind, literal = '' }) => kind === 'boolean' || /^(true|false)$/i.test(literal),
  );
  const truths = values.map((value) => {
    const truth = readBoolean(value.literal?.trim() ?? '');
    return truth === null ? truthOrString(value) : computed('integer', `${Number(truth)}`);
  });
  const areBooleans =
    hasWords &&
    truths.every(
      ({ kind, literal }) => kind === 'integer' || kind === 'null' || literal !== undefined,
    );
  const hasTwo = truths.filter(({ kind }) => kind === 'integer').length > 1;
  return (areBooleans && hasTwo ? truths : values).map(asPlain);
}

function numbers(given: readonly TypedExpr[], site: ComparisonSite): readonly string[] {
  const numeric = given.filter(isNumber);
  const areColumns = numeric.every(({ isColumn }) => isColumn);
  const isTruth = numeric.every(({ text }) => /^(true|false)$/i.test(text));
  const areCodes =
    site.rules.hasCorrections && !site.isOrdered && numeric.every(({ bound }) => bound! < 1e15);
  const values = given.map((value) => {
    // A column of postal codes is text, but `zip = 4109` can only mean 04109.
    if (
      areCodes &&
      value.kind === 'text' &&
      value.isColumn &&
      !value.origins.some(site.rules.isDeclared)
    ) {
      site.demand(value, 'arithmetic');
      return computed('unknown', `ifnull(cast_real(${value.text}, 1), ${value.text})`);
    }
    if (value.literal !== undefined)
      return literalNumber(value, value.literal.trim(), numeric, site);
    site.demand(value, isTruth ? 'boolean' : areColumns && !site.isOrdered ? 'cast' : 'number');
    if (value.kind === 'text' && value.origins.length === 0 && !areColumns)
      typeError(
        site.span,
        'a string is compared with a number, which it never equals: put the number in quotes, or write cast(… as integer)',
      );
    return value;
  });
  // The cast makes SQLite compare a string such as "5" as a number.
  if (values.some(({ isJson }) => isJson))
    return values.map((value) =>
      isNumber(value) ? `cast(${asPlain(value)} as numeric)` : asPlain(value),
    );
  if (!values.some(isDecimal)) return values.map(asPlain);
  if (
    values.some(({ kind }) => kind === 'exact') &&
    values.every((one) => isExactNumber(one) || one.kind === 'null')
  )
    return values.map((value) =>
      value.kind === 'null' ? value.text : converted(value, { kind: 'exact' }),
    );
  // In floating point, 0.06 + 0.01 is less than a cell of 0.07.
  return values.map((value) =>
    value.exactText?.startsWith('decimal_') ? `to_plain(${asDecimal(value)})` : asPlain(value),
  );
}

function literalNumber(
  value: TypedExpr,
  text: string,
  others: readonly TypedExpr[],
  site: ComparisonSite,
): TypedExpr {
  if (/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d\d?)?$/i.test(text))
    return computed('constant', `(${text})`, { exactText: stringLiteral(text) });
  if (/^[+-]?inf(inity)?$/i.test(text))
    return computed('real', text[0] === '-' ? '(-9e999)' : '9e999');
  const truth = readBoolean(text);
  if (truth !== null) return computed('integer', `${Number(truth)}`);
  if (readMoment(text) !== null && others.every(({ origins }) => origins.length > 0))
    for (const other of others) site.demand(other, 'same-date');
  else if (site.isOrdered || /^\W*\d[\d\W]*$/.test(text))
    typeError(
      site.span,
      `${stringLiteral(text.slice(0, 80))} is compared with a number: write a plain number such as 1234.5, or give the column --type COLUMN=text`,
    );
  return value;
}
