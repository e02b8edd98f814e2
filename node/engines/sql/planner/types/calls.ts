/** The types of function calls and casts, and what they need of their arguments. */
import type { CastExpr, Span } from 'sqlite3-parser';
import { computing, dateFunctions } from '../allowed-functions.ts';
import { folded, integerOf } from '../syntax.ts';
import { intervalOperand } from './calendar.ts';
import { checkedCast, momentCast } from './casts.ts';
import { comparable } from './compare.ts';
import { formulaText } from './formulas.ts';
import {
  asCondition,
  asDecimal,
  asPlain,
  asString,
  commonType,
  computed,
  converted,
  isDecimal,
  isNumber,
  isTagged,
  mayBeInteger,
  numberOperand,
  type TypeContext,
  type TypedExpr,
  type ValueKind,
  withTruth,
} from './typed.ts';

export type CallSite = TypeContext & {
  readonly span: Span;
  readonly isDistinct?: boolean;
  /** Prints the call with other arguments, and optionally another name. */
  readonly print: (args: readonly string[], name?: string) => string;
};

const integerFunctions =
  /^(count|row_number|(dense_)?rank|ntile|instr|(octet_|json_array_)?length|unicode|sign|like|glob|json_valid)$/;
const stringFunctions =
  /^(char|concat(_ws)?|format|printf|hex|lower|upper|[lr]?trim|replace|substr(ing)?|group_concat|string_agg|typeof|quote)$/;

export function typeCall(name: string, args: readonly TypedExpr[], site: CallSite): TypedExpr {
  const [first, second] = args;
  if (name === 'count') return computed('integer', site.print(args.map(({ text }) => text)));
  if (name === 'nullif' && first && second && args.length === 2) return nullIf(first, second, site);
  if (name === 'format' && /^[^%{]*\{[^%]*$/.test(first?.literal?.slice(0, 200) ?? ''))
    site.differs(site.span, 'format() does not replace {}; write %s, %d or %.2f');
  if (/^(min|max|greatest|least)$/.test(name))
    for (const value of args) site.demand(value, 'order');
  if (/^(min|max|greatest|least|coalesce|ifnull)$/.test(name))
    return choice(args, () => null, site);
  if (/^(lag|lead|\w+_value)$/.test(name))
    return choice(args, (value, at) => (at === 1 ? asPlain(value) : null), site);
  if (/^i?if$/.test(name))
    return choice(
      args,
      (value, at) => (at % 2 === 0 && at + 1 < args.length ? asCondition(value, site) : null),
      site,
    );
  if (computing.includes(name))
    return mathCall(
      name,
      args.map((value) => numberOperand(value, site.span, site)),
      site,
    );
  if (dateFunctions.includes(name)) return dateCall(name, args, site);
  if (/^[lr]?trim$/.test(name) && first && args.length === 1 && !isNumber(first)) {
    const text = site.print([asPlain(first)]);
    if (first.kind === 'moment')
      return computed('moment', `to_moment(${text}, '${first.order?.[0] ?? '-'}')`, first);
    return computed(first.kind === 'boolean' ? 'flag' : first.kind, text, {
      origins: first.origins,
      isCleaned: true,
    });
  }
  // Removing a currency symbol from a plain number is harmless. Removing its point or a digit is not.
  const source = first?.replaced ?? first;
  if (
    source &&
    (/^(substr|instr)/.test(name) ||
      (name === 'replace' && second?.literal === '.' && args[2]?.literal === ''))
  )
    site.demand(source, 'spelling');
  const takesStrings = stringFunctions.test(name) && !/typeof|quote/.test(name);
  const kind = integerFunctions.test(name)
    ? 'integer'
    : stringFunctions.test(name)
      ? 'text'
      : 'unknown';
  return computed(kind, site.print(args.map(takesStrings ? asString : asPlain)), {
    // Without its percent sign, 9,5% still has a comma that a cast would stop at.
    ...(first &&
      second?.literal === '%' &&
      kind === 'text' && { origins: first.origins, isCleaned: true }),
    replaced: name === 'replace' ? source : undefined,
    isJson: name === 'json_extract',
    isJsonText: /^json(_(group_)?(array|object)|_set|_insert|_replace|_remove|_patch)?$/.test(name),
    order: name === 'concat' ? first?.order : undefined,
  });
}

/** @param other - Rewrites an argument that is not one of the possible results; null for the others. */
function choice(
  args: readonly TypedExpr[],
  other: (value: TypedExpr, at: number) => string | null,
  site: CallSite,
): TypedExpr {
  const others = args.map(other);
  const type = commonType(args.filter((_, at) => others[at] === null));
  return computed(
    type.kind,
    site.print(args.map((value, at) => others[at] ?? converted(value, type))),
    type,
  );
}

function nullIf(first: TypedExpr, second: TypedExpr, site: CallSite): TypedExpr {
  const [left, right] = comparable([first, second], { ...site, isOrdered: false });
  const text =
    left === first.text
      ? site.print([left, right!])
      : `iif((${left}) = (${right}), null, ${first.text})`;
  return computed(first.kind, text, { ...commonType([first]), isCleaned: true });
}

function mathCall(name: string, args: readonly TypedExpr[], site: CallSite): TypedExpr {
  const [first, second] = args;
  if (name === 'round' && Number(second?.text) < 0)
    site.differs(site.span, 'round() ignores negative places; write round(x / 100.0) * 100');
  if (first && isDecimal(first)) {
    const term =
      first.formula && !site.isDistinct ? formulaText(first.formula, 'decimal_term') : first.text;
    if (/^(sum|avg|total|abs)$/.test(name) && second === undefined)
      return computed(
        name === 'avg' ? 'real' : 'exact',
        site.print([name === 'abs' ? first.text : term], `decimal_${name}`),
      );
    if (name === 'round' && args.length <= 2)
      return computed('exact', `decimal_round(${first.text}, ${second ? asPlain(second) : 0})`);
  }
  if (name === 'round' && site.rules.hasCorrections && first && args.length <= 2) {
    const given = second ? asPlain(second) : '0';
    const places = /^\d+$/.test(given) ? given : `max(cast(${given} as integer), 0)`;
    return computed(
      'real',
      first.exactText
        ? `to_plain(decimal_round(${first.exactText}, ${places}))`
        : `real_round(${first.text}, ${places})`,
    );
  }
  const isInteger = name === 'sign' || (first?.kind === 'integer' && /^(sum|abs)$/.test(name));
  return computed(isInteger ? 'integer' : 'real', site.print(args.map(asPlain)), {
    hasIntegers: /^(sum|abs|floor|ceil|trunc)/.test(name) && args.every(mayBeInteger),
  });
}

function dateCall(name: string, args: readonly TypedExpr[], site: CallSite): TypedExpr {
  const takesNumbers = args.some(({ literal = '' }) =>
    /^(unixepoch|julianday|auto)$/i.test(literal),
  );
  const texts = args.map((value, at) => {
    if (name !== 'timediff' && at !== (name === 'strftime' ? 1 : 0)) return asPlain(value);
    if (!takesNumbers) site.demand(value, 'date');
    if (value.kind === 'text' && value.order)
      return `to_iso(${converted(value, { kind: 'moment' })})`;
    return ['moment', 'text', 'unknown'].includes(value.kind)
      ? `to_iso(${value.text})`
      : asPlain(value);
  });
  if (name === 'julianday' || name === 'unixepoch')
    return computed('real', site.print(texts), { hasIntegers: name === 'unixepoch' });
  if (name === 'strftime' || name === 'timediff') return computed('text', site.print(texts));
  return computed('iso', site.print(texts), {
    isDate: name === 'date',
    isTime: name === 'time',
    order: args[0]?.order,
  });
}

/** More places than any decimal has. */
const allPlaces = 999;

/** SQLite would take every type that it does not know as a number. */
export function typeCast({ typeName }: CastExpr, value: TypedExpr, site: CallSite): TypedExpr {
  const name = folded(typeName?.name ?? '');
  if (/^(strict|try)\s/.test(name)) return checkedCast(typeName!, value, site);
  if (name === 'interval') return intervalOperand(value, site);
  if (/^(date|time)/.test(name)) {
    const target =
      name === 'date' ? name : /^(datetime|timestamp)/.test(name) ? 'timestamp' : 'time';
    return momentCast(value, target, site);
  }
  if (/^bool/.test(name))
    return computed('integer', `cast_boolean(${asCondition(value, site)})`, { isTruth: true });
  if (/^(string|uuid|jsonb?)$/.test(name))
    return computed('unknown', `cast(${asString(value)} as text)`);
  if (/char|clob|text|blob|^$/.test(name))
    return computed('unknown', site.print([asString(value)]));
  site.demand(value, 'cast');
  const number =
    value.kind === 'interval' ? numberOperand(value, site.span, site) : withTruth(value);
  const { size } = typeName!;
  if (
    /^(decimal|dec|number|money)$/.test(name) ||
    (name === 'numeric' && (size || number.kind === 'exact'))
  ) {
    const places =
      size === undefined ? allPlaces : size.type === 'TypeSizeTypeSize' ? integerOf(size.size2) : 0;
    const digits =
      isTagged(number.kind) && number.kind !== 'exact' ? asPlain(number) : asDecimal(number);
    return computed('exact', `decimal_round(${digits}, ${places ?? 0})`);
  }
  const kind: ValueKind = name.includes('int')
    ? 'integer'
    : name === 'numeric' && isDecimal(number)
      ? 'decimal'
      : 'real';
  if (
    kind === 'integer' &&
    value.isVariable &&
    (isDecimal(value) || value.kind === 'real') &&
    !/^(decimal_|real_)?(round|floor|ceil|trunc|unixepoch)/i.test(value.text.replace('(', ''))
  )
    site.differs(
      site.span,
      'CAST to an integer drops the fraction; write x::bigint to round, or trunc(x)::bigint',
    );
  return computed(kind, site.print([kind === 'integer' ? asString(number) : asPlain(number)]), {
    isColumn: number.isColumn,
    hasIntegers: name === 'numeric',
  });
}
