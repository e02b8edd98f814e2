/** The functions of the DuckDB dialect. A test compares each name in this file with DuckDB. */

import {
  type DialectCall,
  type FunctionDefinition,
  fromTemplate,
  refuseAt,
  truthValue,
} from '../types/definition.ts';
import { lowerCall } from '../types/dialect-functions.ts';
import { jsonArray } from '../types/lists.ts';
import { adapted, castTo, conversionAdvice, ofType, strictType, unified } from '../types/strict.ts';
import {
  asPlain,
  computed,
  isDecimal,
  type StrictType,
  type TypedExpr,
  typeError,
} from '../types/typed.ts';
import { arithmetic, constantOf, rounded, wholeNumber } from './arithmetic.ts';
import { duckdbComparable } from './compare.ts';
import { formatted } from './formats.ts';
import { jsonField, jsonLength, jsonObject } from './json.ts';

/**
 * The names, the types of the parameters, and a translation if that of the SQLite dialect is wrong.
 * `?` marks an optional parameter, and `…` a repeated one. All parameters `T` get their common type,
 * which is that of the result.
 */
type Signature = readonly [names: string, parameters: string, lower?: FunctionDefinition[2]];

/** The types that each parameter accepts. NULL and a string literal get the first one. */
const accepted: Readonly<Record<string, readonly StrictType[]>> = {
  text: ['text', 'json'],
  integer: ['integer'],
  number: ['double', 'decimal', 'integer'],
  boolean: ['boolean'],
  moment: ['timestamp', 'date'],
  temporal: ['timestamp', 'date', 'time', 'interval'],
  interval: ['interval'],
  summed: ['integer', 'double', 'decimal', 'boolean', 'interval'],
  measured: ['double', 'decimal', 'integer', 'timestamp', 'date', 'time', 'interval'],
  sized: ['text', 'json', 'list'],
};

const text = (template: string, omitted?: string) => fromTemplate('text', template, omitted);
/** Unicode's space separators. */
const spaces =
  "' \u00a0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a\u202f\u205f\u3000'";

function logarithm({ name, args }: DialectCall): TypedExpr {
  const [first, second] = args
    .map(asPlain)
    .map((x) => `iif((${x}) = 0, -9e999, ${name === 'log' ? 'log10' : name}(${x}))`);
  return computed('real', second === undefined ? first! : `real_divide(${second}, ${first})`);
}

/** The result keeps the places of the first argument. */
function likeFirst(call: DialectCall): TypedExpr {
  const { scale, isInferred, nesting, element } = call.args[0];
  return { ...lowerCall(call), scale, isInferred, nesting, element };
}

function orderedChoice(call: DialectCall): TypedExpr {
  for (const value of call.args) call.demand(value, 'order');
  const [first] = call.args;
  return computed(first.kind, call.print(call.args.map((value) => value.text)), first);
}

function withOffset(call: DialectCall): TypedExpr {
  const [value, offset, other] = call.args;
  if (offset !== undefined && !(constantOf(offset) >= 0))
    refuseAt(call, `${call.name}() takes its offset as a literal that is not negative`);
  if (other === undefined) return likeFirst(call);
  // DuckDB casts the default to the type of the value, instead of finding a common type.
  const { values, type } = unified([value, other], call);
  if (
    strictType(type) !== strictType(value) ||
    (!value.isInferred && isDecimal(type) && (other.scale ?? 0) > (value.scale ?? 0))
  )
    refuseAt(call, `the default of ${call.name}() needs the type of its value`);
  return likeFirst({ ...call, args: [values[0]!, offset!, values[1]!] });
}

function anyValue(call: DialectCall): TypedExpr {
  return call.isWindow
    ? refuseAt(call, `${call.name}() does not take OVER; write first_value() or min()`)
    : lowerCall(call);
}

function nullIfEqual(call: DialectCall): TypedExpr {
  const [value] = call.args;
  const [left, right] = duckdbComparable(call.args, { ...call, isOrdered: false });
  const chosen =
    left === value.text
      ? call.print([left, right!])
      : `iif((${left}) = (${right}), null, ${value.text})`;
  return computed(value.kind, chosen, { ...unified([value], call).type, isCleaned: true });
}

function containing(call: DialectCall): TypedExpr {
  return lowerCall(call.args[0].element ? call : withParameters(call, 'text text'));
}

/** Fails for NUL, where SQLite's string functions would stop. */
function character(call: DialectCall): TypedExpr {
  const [code] = call.args;
  if (constantOf(code) > 0) return lowerCall(call);
  const checked = computed('integer', `cast_integer(${code.text}, 0, 1, ${0x10ffff})`);
  return lowerCall({ ...call, args: [checked] });
}

function caselessLike({ args }: DialectCall): TypedExpr {
  const [value, pattern, sign = "''"] = args.map(asPlain);
  return truthValue(`text_like(lcase(${value}), lcase(${pattern}), ${sign})`);
}

function formattedDate(call: DialectCall): TypedExpr {
  const [first, second = first] = call.args;
  const ordered = first.literal === undefined ? call : { ...call, args: [second, first] as const };
  return lowerCall(withParameters(ordered, 'moment text'));
}

const signatures: readonly Signature[] = [
  ['count approx_count_distinct', 'any'],
  ['grouping grouping_id list_value', 'any…'],
  ['sum', 'summed', likeFirst],
  ['avg mean', 'number'],
  ['median', 'measured'],
  ['min max', 'T', orderedChoice],
  ['greatest least', 'T…', orderedChoice],
  ['stddev stddev_samp stddev_pop variance var_samp var_pop sem skewness kurtosis', 'number'],
  [
    'covar_samp covar_pop corr regr_r2 regr_slope regr_intercept regr_count regr_avgx regr_avgy regr_sxx regr_syy regr_sxy',
    'number number',
  ],
  ['count_if countif bool_and bool_or', 'boolean'],
  ['arg_min argmin min_by arg_min_null arg_max argmax max_by arg_max_null', 'T any'],
  ['first last mode first_value last_value', 'T'],
  ['any_value', 'T', anyValue],
  ['quantile_cont', 'measured number'],
  ['quantile_disc quantile', 'T number?'],
  ['string_agg group_concat listagg', 'string text?'],
  ['list array_agg', 'any'],
  ['row_number rank dense_rank percent_rank cume_dist pi', ''],
  ['ntile', 'integer'],
  ['lag lead', 'any integer? any?', withOffset],
  ['nth_value', 'any integer', withOffset],

  ['coalesce', 'T T…'],
  ['ifnull', 'T T'],
  ['if', 'boolean T T'],
  ['nullif', 'any any', nullIfEqual],

  ['abs', 'number', likeFirst],
  [
    'acos acosh asin asinh atan atanh cos cosh sin sinh tan tanh degrees radians exp sqrt cbrt sign isfinite isinf',
    'number',
  ],
  ['atan2 pow power', 'number number'],
  ['ln log2 log10', 'number', logarithm],
  ['log', 'number number?', logarithm],
  ['round', 'number integer?', rounded],
  ['floor ceil ceiling trunc', 'number', wholeNumber],
  [
    'mod divide',
    'any any',
    (call) =>
      arithmetic(call.name === 'mod' ? 'Modulus' : 'Quotient', call.args[0], call.args[1]!, call),
  ],

  ['lower lcase', 'text', text('lcase($0)')],
  ['upper ucase', 'text', text('ucase($0)')],
  ['length len', 'sized', (call) => lowerCall({ ...call, name: 'len' })],
  ['char_length character_length strlen ascii md5', 'text'],
  ['unicode', 'text', fromTemplate('integer', 'ifnull(unicode($0), length($0) - 1)')],
  ['chr', 'integer', character],
  ['reverse', 'text', text('checked_reverse($0)')],
  ['trim ltrim rtrim', 'text text?', (call) => text(`${call.name}($0, $1)`, spaces)(call)],
  ['substr substring', 'text integer integer?'],
  ['left right repeat', 'text integer'],
  ['lpad rpad', 'text integer text'],
  ['instr strpos position starts_with prefix ends_with suffix', 'text text'],
  ['contains', 'any any', containing],
  [
    'replace',
    'text text text',
    (call) =>
      text(
        call.args[1]!.literal ? 'replace($0, $1, $2)' : '(replace($0, $1, $2) || substr($2, 1, 0))',
      )(call),
  ],
  ['translate', 'text text text'],
  ['split_part', 'text text integer'],
  ['concat', 'string…'],
  ['concat_ws', 'text string…'],
  ['printf format', 'text any…', formatted],
  ['ilike_escape', 'text text text?', caselessLike],
  ['regexp_matches regexp_full_match', 'text text text?'],
  ['regexp_extract', 'text text any? text?'],
  ['regexp_replace', 'text text text text?'],

  [
    'millennium century decade year isoyear quarter month week weekofyear yearweek day dayofmonth dayofweek weekday isodow dayofyear hour minute second millisecond microsecond epoch epoch_us',
    'temporal',
  ],
  ['date_part datepart', 'text temporal'],
  ['date_trunc datetrunc', 'text moment'],
  ['date_diff datediff date_sub datesub', 'text moment moment'],
  ['date_add', 'moment any', (call) => arithmetic('Add', call.args[0], call.args[1]!, call)],
  ['date', 'any', (call) => castTo(call.args[0], 'date', call)],
  ['time_bucket', 'interval moment'],
  ['last_day dayname monthname', 'moment'],
  ['strftime', 'any any', formattedDate],
  ['strptime try_strptime', 'text text'],
  ['make_date', 'integer integer integer'],
  ['make_time', 'integer integer number'],
  ['make_timestamp', 'integer integer? integer? integer? integer? number?'],
  ['to_timestamp', 'number'],
  ['epoch_ms', 'measured'],
  [
    'to_centuries to_decades to_years to_quarters to_months to_weeks to_days to_hours to_minutes to_seconds to_milliseconds to_microseconds',
    'number',
  ],

  [
    'json_extract json_extract_string',
    'any any',
    (call) => jsonField(call.args[0], call.args[1]!, call.name !== 'json_extract', call),
  ],
  ['json_array_length', 'any text?', jsonLength],
  ['json_object', 'any…', jsonObject],
  ['json_array', 'any…', (call) => ofType('json', jsonArray(call.args, call))],
  ['to_json', 'any'],

  ['generate_series range', 'any any? any?'],
  ['string_split str_split string_to_array split', 'text text'],
  [
    'array_length list_sort list_reverse_sort list_reverse list_distinct list_unique list_min list_max list_sum list_avg',
    'any',
  ],
  ['list_extract list_element array_extract', 'any integer'],
  ['list_slice array_slice', 'any integer integer'],
  [
    'list_contains list_has array_contains list_position array_position list_concat array_concat list_append array_append',
    'any any',
  ],
  ['array_to_string', 'any text'],
];

export const duckdbFunctions: ReadonlyMap<string, Signature> = new Map(
  signatures.flatMap((signature) =>
    signature[0].split(' ').map((name) => [name, signature] as const),
  ),
);

function argumentFor(parameter: string, given: TypedExpr, call: DialectCall): TypedExpr {
  if (parameter === 'string') return castTo(given, 'text', call);
  const types = accepted[parameter];
  if (types === undefined) return given;
  const value =
    given.kind === 'null' ? castTo(given, types[0]!, call) : adapted(given, types[0]!, call);
  if (!types.includes(strictType(value)))
    typeError(
      call.span,
      `${call.name}() takes ${types.join(' or ')} here, not ${strictType(value)}: ${conversionAdvice([strictType(value), types[0]!]) ?? 'cast the argument'}`,
    );
  return value;
}

/** Checks and converts the arguments. `common` is set if the parameters include `T`. */
function withParameters(
  call: DialectCall,
  parameters: string,
): DialectCall & { readonly common?: TypedExpr } {
  const all = parameters.split(' ').filter(Boolean);
  const { length } = call.args;
  if (
    length < all.filter((one) => !one.endsWith('?')).length ||
    (length > all.length && !parameters.endsWith('…'))
  )
    refuseAt(call, `${call.name}() has the wrong number of arguments`);
  const wanted = call.args.map((_, at) => (all[at] ?? all.at(-1)!).replace(/[?…]/, ''));
  const { values, type } = unified(
    call.args.filter((_, at) => wanted[at] === 'T'),
    call,
  );
  let taken = 0;
  const [first, ...others] = call.args.map((value, at) =>
    wanted[at] === 'T' ? values[taken++]! : argumentFor(wanted[at]!, value, call),
  );
  return { ...call, args: [first!, ...others], ...(taken > 0 && { common: type }) };
}

export function duckdbCall(given: DialectCall): TypedExpr {
  if (given.name.startsWith('#')) return lowerCall(given);
  const [, parameters, lower = lowerCall] =
    duckdbFunctions.get(given.name) ??
    refuseAt(
      given,
      `the function ${given.name}() is not available in the DuckDB dialect; see docs/reference/sql.md`,
    );
  const call = withParameters(given, parameters);
  const result = lower(call);
  return call.common ? { ...result, scale: call.common.scale } : result;
}
