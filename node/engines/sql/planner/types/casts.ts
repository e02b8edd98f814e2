/** The casts of `::`, `try_cast` and typed literals, which have DuckDB's meaning. */
import type { Type } from 'sqlite3-parser';
import { folded, integerOf } from '../syntax.ts';
import { fixedMoment, intervalOperand, isoValue, type MomentType, momentType } from './calendar.ts';
import { refuseAt, truthValue } from './definition.ts';
import {
  asDecimal,
  asPlain,
  asString,
  computed,
  converted,
  isDecimal,
  isMoment,
  numberOperand,
  type TypedExpr,
  type TypeSite,
  withTruth,
} from './typed.ts';

const integerTypes: readonly (readonly [names: RegExp, bits: bigint])[] = [
  [/^(u?tinyint|int1)$/, 8n],
  [/^(u?smallint|int2|u?int16|short)$/, 16n],
  [/^(u?integer|int4?|u?int32|signed)$/, 32n],
  [/^(u?(big|huge)int|int8|u?int64|long)$/, 64n],
];

export function momentCast(value: TypedExpr, type: MomentType, site: TypeSite): TypedExpr {
  site.demand(value, 'date');
  const text =
    value.kind === 'moment' || value.order ? converted(value, { kind: 'moment' }) : asPlain(value);
  return (
    fixedMoment(value.fixed ?? value.literal, type) ??
    isoValue(type, `cast_${type}(${text})`, { order: value.order })
  );
}

function textCast(value: TypedExpr, site: TypeSite): TypedExpr {
  if (isMoment(value)) return computed('text', momentCast(value, momentType(value), site).text);
  if (value.isTruth || value.kind === 'boolean')
    return computed(
      'text',
      `case ${withTruth(value).text} when 1 then 'true' when 0 then 'false' end`,
    );
  if (value.scale !== undefined)
    return computed('text', `padded_digits(${value.text}, ${value.scale})`);
  site.demand(value, 'spelling');
  if (value.kind === 'text')
    return {
      ...value,
      text: `(${value.text})`,
      element: undefined,
      nesting: undefined,
      isJsonText: false,
    };
  return computed('text', `cast(${asString(value)} as text)`);
}

/** The translation of the syntax has put `strict` or `try` before the name of the type. */
export function castTarget({ name }: Type): { readonly name: string; readonly lenience: number } {
  return {
    name: /\b\w+(?=\W*$)/.exec(folded(name).slice(-64))?.[0] ?? '',
    lenience: Number(name.startsWith('try')),
  };
}

export function checkedCast(target: Type, value: TypedExpr, site: TypeSite): TypedExpr {
  const { size } = target;
  const { name, lenience: isLenient } = castTarget(target);
  if (/^(n?varchar|char(acter)?|bpchar|text|string)$/.test(name)) return textCast(value, site);
  if (name === 'interval') return intervalOperand(value, site);
  if (/^jsonb?$/.test(name) && !isLenient) return computed('unknown', `(${asString(value)})`);
  if (/^(date(time)?|time(stamp(tz)?)?)$/.test(name)) {
    const type = name === 'date' || name === 'time' ? name : 'timestamp';
    if (!isLenient || isMoment(value)) return momentCast(value, type, site);
    return isoValue(
      type,
      `cast_${type}(valid_moment(${asString(value)}, ${Number(type === 'time')}))`,
    );
  }
  if (/^bool(ean)?$/.test(name))
    return truthValue(`${isLenient ? 'to_truth' : 'cast_boolean'}(${asPlain(value)})`);
  const bits = integerTypes.find(([names]) => names.test(name))?.[1];
  const isReal = /^(double|real|float[48]?)$/.test(name);
  if (bits === undefined && !isReal && !/^(dec(imal)?|numeric)$/.test(name))
    refuseAt(
      site,
      `there is no type ${name}; write integer, bigint, double, decimal(p, s), varchar, boolean, date, time, timestamp or interval`,
    );
  if (!isLenient) site.demand(value, 'cast');
  const number = numberOperand({ ...value, origins: [] }, site.span, site);
  if (isReal) return computed('real', `cast_real(${number.text}, ${isLenient})`);
  if (bits !== undefined) {
    const isUnsigned = name[0] === 'u';
    const limit = 1n << (isUnsigned && bits < 64n ? bits : bits - 1n);
    const given = !isDecimal(number)
      ? asDecimal(number)
      : number.isInferred
        ? asPlain(number)
        : converted(number, { kind: 'exact' });
    return computed(
      'integer',
      `cast_integer(${given}, ${isLenient}, ${isUnsigned ? 0 : -limit}, ${limit - 1n})`,
    );
  }
  const [precision, scale] =
    size === undefined
      ? [18, 3]
      : size.type === 'TypeSizeTypeSize'
        ? [integerOf(size.size1), integerOf(size.size2)]
        : [integerOf(size.size), 0];
  if (!precision || scale === null || scale < 0 || scale > precision || precision > 38)
    refuseAt(site, 'write decimal(p, s) with 0 <= s <= p <= 38');
  return computed(
    'exact',
    `cast_decimal(${asDecimal(number)}, ${isLenient}, ${precision}, ${scale})`,
    { scale },
  );
}
