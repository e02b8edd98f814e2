/** DuckDB's types, and its conversions between them. */

import { fits64Bits } from '../../../reader/cells/numbers.ts';
import { fixedMoment, intervalOperand, isoValue, type MomentType, momentType } from './calendar.ts';
import { momentCast } from './casts.ts';
import { refuseAt, truthValue } from './definition.ts';
import {
  asPlain,
  commonType,
  computed,
  converted,
  isMoment,
  type StrictType,
  stringLiteral,
  type TypedExpr,
  type TypeSite,
  typeError,
  withTruth,
} from './typed.ts';

export function strictType(value: TypedExpr): StrictType {
  const { kind } = value;
  if (isMoment(value)) return momentType(value);
  if (kind === 'text' || kind === 'flag') return value.element ? 'list' : (value.nesting ?? 'text');
  if (kind === 'integer') return value.isTruth ? 'boolean' : kind;
  if (kind === 'null' || kind === 'unknown' || kind === 'boolean' || kind === 'interval')
    return kind;
  return kind === 'real' ? 'double' : 'decimal';
}

/** The name that DESCRIBE shows, which is that of `--type` where there is one. */
export function typeTitle(value: TypedExpr): string {
  return (value.element ? `${value.element}[]` : strictType(value)).replace('double', 'real');
}

export function ofType(type: StrictType, text: string): TypedExpr {
  switch (type) {
    case 'boolean':
      return truthValue(text);
    case 'date':
    case 'time':
    case 'timestamp':
      return isoValue(type, text);
    case 'json':
    case 'nested':
      return computed('text', text, { nesting: type });
    case 'list':
      return computed('text', text, { element: 'null' });
    default:
      return computed(type === 'double' ? 'real' : type, text);
  }
}

/** How to convert between types that no cast converts; undefined for other types. */
export function conversionAdvice(types: readonly StrictType[]): string | undefined {
  const has = (names: RegExp): boolean => types.some((type) => names.test(type));
  if (has(/list/)) return 'write x[1] or unnest(x) for the elements of a list';
  if (has(/json|nested/)) return "write x ->> 'field', and cast that";
  if (has(/integer|decimal|double/) && has(/date|time|interval/))
    return "write to_timestamp(x) for seconds since 1970, n * INTERVAL 1 DAY for a duration, epoch(…) for a number, or a date in quotes, as in '2024-12-31'";
  return undefined;
}

function cannotConvert(value: TypedExpr, type: StrictType, site: TypeSite): never {
  return refuseAt(
    site,
    `a value of the type ${strictType(value)} cannot be converted to ${type} here`,
  );
}

/** The text of `::varchar`. */
export function strictText(value: TypedExpr, site: TypeSite): string {
  const { text, scale } = value;
  switch (strictType(value)) {
    case 'boolean':
      return `case ${withTruth(value).text} when 1 then 'true' when 0 then 'false' end`;
    case 'integer':
      return `cast(${text} as text)`;
    case 'double':
      return `real_text(${text})`;
    case 'decimal':
      if (value.isInferred) return `real_text(${asPlain(value)})`;
      if (scale === undefined)
        refuseAt(
          site,
          'the places of this decimal are not known; cast it to decimal(p, s) before it becomes a string',
        );
      return `padded_digits(${text}, ${scale})`;
    case 'date':
    case 'time':
    case 'timestamp':
      site.demand(value, 'zoneless');
      return momentCast(value, momentType(value), site).text;
    case 'list':
    case 'nested':
      return refuseAt(
        site,
        "a list or struct cannot become a string; write to_json(x), or array_to_string(x, ',')",
      );
    default:
      return asPlain(value);
  }
}

function strictMoment(
  value: TypedExpr,
  type: MomentType,
  site: TypeSite,
  lenience: number,
): TypedExpr {
  const from = strictType(value);
  if (from === 'timestamp' || (from === 'date' && type !== 'time'))
    return momentCast(value, type, site);
  if (from !== 'text') cannotConvert(value, type, site);
  const isPlain = /^[\d-]{10}([ T][\d:.]{5,15}Z?)?$/.test(value.literal ?? '');
  return (
    (isPlain ? fixedMoment(value.literal, type) : undefined) ??
    isoValue(
      type,
      `cast_${type}(local_moment(${value.text}, ${lenience}, ${Number(type === 'time')}))`,
    )
  );
}

/** A cast. One to a decimal keeps all places. @param lenience - 1 if a misfit gives NULL. */
export function castTo(
  value: TypedExpr,
  type: StrictType,
  site: TypeSite,
  lenience = 0,
): TypedExpr {
  const from = strictType(value);
  if (from === type || from === 'unknown') return value;
  if (from === 'null') return { ...ofType(type, value.text), scale: 0 };
  if (type === 'text') return computed('text', strictText(value, site));
  if (type === 'date' || type === 'time' || type === 'timestamp')
    return strictMoment(value, type, site, lenience);
  if (type === 'interval') return intervalOperand(value, site);
  if (!/^(boolean|integer|decimal|double|text)$/.test(from)) cannotConvert(value, type, site);
  const plain =
    from === 'text'
      ? `plain_digits(${value.text}, ${Number(type === 'integer')})`
      : asPlain(withTruth(value));
  if (type === 'boolean')
    return truthValue(
      from === 'text' ? `word_truth(${value.text}, ${lenience})` : `to_truth(${plain})`,
    );
  if (type === 'double') return computed('real', `cast_real(${plain}, ${lenience})`);
  if (type === 'decimal' && from === 'integer') return { ...value, kind: 'decimal', scale: 0 };
  if (type === 'integer' && from === 'boolean') return computed('integer', plain);
  if (type === 'integer' && from === 'text')
    return computed(
      'integer',
      `cast_integer(${plain}, ${lenience}, ${-(2n ** 63n)}, ${2n ** 63n - 1n})`,
    );
  return cannotConvert(value, type, site);
}

/** A decimal, unless it has an exponent or is an integer of 64 bits. */
export function strictNumber(digits: string, text: string): TypedExpr {
  if (/e/i.test(digits) || digits.length > 39) return computed('real', text);
  if (/^-?\d+$/.test(digits) && fits64Bits(digits))
    return computed('integer', text, { bound: Math.abs(Number(digits)) });
  const scale = digits.split('.')[1]?.length ?? 0;
  return digits.length > 16
    ? computed('exact', `to_decimal('${digits}')`, { scale })
    : computed('decimal', text, { scale });
}

/** Gives a string literal the type of the values beside it. */
export function adapted(value: TypedExpr, type: StrictType, site: TypeSite): TypedExpr {
  const literal = value.literal?.trim();
  if (literal === undefined) return value;
  const refuse = (advice: string): never =>
    typeError(site.span, `${stringLiteral(literal.slice(0, 80))} is used as ${type}: ${advice}`);
  if (type === 'timestamp' && /:[^:\n\r\u2028\u2029]*[+-][0:]*[1-9]/.test(literal))
    refuse('write it in UTC, without an offset');
  if (!/integer|decimal|double/.test(type)) return castTo(value, type, site);
  if (!(type === 'integer' ? /^-?\d{1,18}$/ : /^-?\d+(\.\d+)?$/).test(literal))
    refuse('write a number without quotes, or cast it');
  return strictNumber(literal, `(${literal})`);
}

/** Each type converts implicitly to those after it. */
const widenings: readonly (readonly StrictType[])[] = [
  ['boolean', 'integer'],
  ['integer', 'decimal', 'double'],
  ['date', 'timestamp'],
];

/** The type to which all values convert implicitly. */
export function widestType(values: readonly TypedExpr[], site: TypeSite): StrictType {
  const typed = values.filter(({ kind, literal }) => kind !== 'null' && literal === undefined);
  const types = [...new Set(typed.map(strictType))];
  if (types.length <= 1)
    return types[0] ?? (values.some(({ kind }) => kind !== 'null') ? 'text' : 'null');
  const family = widenings.find((one) => types.every((type) => one.includes(type)));
  return (
    family?.findLast((type) => types.includes(type)) ??
    typeError(
      site.span,
      `the types ${types.join(' and ')} do not mix here: ${conversionAdvice(types) ?? 'cast one of the values'}`,
    )
  );
}

/** Converts values of which one is chosen, as in CASE, and returns them with their common type. */
export function unified(
  given: readonly TypedExpr[],
  site: TypeSite,
): { readonly values: readonly TypedExpr[]; readonly type: TypedExpr } {
  const widest = widestType(given, site);
  const cast = given.map((value) =>
    value.kind === 'null' ? value : castTo(adapted(value, widest, site), widest, site),
  );
  const present = cast.filter(({ kind }) => kind !== 'null');
  const scale = Math.max(0, ...present.map((value) => value.scale ?? Number.NaN));
  const type = { ...commonType(cast), scale: Number.isNaN(scale) ? undefined : scale };
  if (strictType(type) !== widest)
    typeError(site.span, 'these lists have elements of different types');
  return { type, values: cast.map((value) => ({ ...type, text: converted(value, type) })) };
}
