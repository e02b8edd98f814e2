/**
 * DuckDB's aggregates, in terms of those that the planners know.
 *
 * A statistic is a scalar function of exact sums, and `arg_min` is the minimum of packed values. So they
 * can be merged, and give the same bits for every division of the rows.
 */
import { fieldsOf, fromMicros } from './calendar.ts';
import { microsOf, roundedInterval } from './dates.ts';
import {
  asNumber,
  type DialectCall,
  type FunctionDefinition,
  refuseAt,
  truthValue,
} from './definition.ts';
import {
  asCondition,
  asString,
  commonType,
  computed,
  isDecimal,
  isMoment,
  numberOperand,
  type TypedExpr,
} from './typed.ts';

function refuseDistinct(call: DialectCall): void {
  if (call.isDistinct)
    refuseAt(
      call,
      `${call.name}() does not take DISTINCT; apply it to a subquery with SELECT DISTINCT`,
    );
}

/**
 * In the template, `{xy}` is the sum of that product and `{}` is the count, over the rows without NULL.
 * As in `regr_slope(y, x)`, the last argument is x.
 */
function statistic(template: string): FunctionDefinition[2] {
  return (call) => {
    refuseDistinct(call);
    const values = call.args.toReversed().map((value) => numberOperand(value, call.span, call));
    const [x, y] = values.map(({ text }) => text);
    const digitOf = (at: number): string => `${at + (isDecimal(values[at]!) ? 1 : 3)}`;
    const text = template.replace(/\{(\w*)\}/g, (_, factors: string) => {
      if (factors === '')
        return call.aggregate('count', y === undefined ? x! : `iif((${y}) is null, null, ${x})`);
      if (factors === 'x' && y === undefined && /integer|decimal|exact/.test(values[0]!.kind))
        return call.aggregate('decimal_sum', x!);
      const digits = factors.replace(/./g, (letter) => digitOf(Number(letter === 'y')));
      return call.aggregate(
        'decimal_sum',
        `stat_term(${values.map((one) => one.text).join(', ')}, ${digits})`,
      );
    });
    return computed(template === '{}' ? 'integer' : 'real', text);
  };
}

/** An aggregate that gives one of the values of its first argument. */
function chosen({ args: [value] }: DialectCall, text: string): TypedExpr {
  return computed(value.kind, text, commonType([value]));
}

function sortable(value: TypedExpr, call: DialectCall): string {
  if (/ collate +(nocase|rtrim)\)*$/i.test(value.text))
    refuseAt(call, `${call.name}() does not take COLLATE; write lower(x)`);
  call.demand(value, 'order');
  return value.text;
}

/** The same bits as in programs/runtime/sql/source/ordered.c. */
const packFlags = { isDescending: 1, isNullLast: 2, skipsNull: 4 } as const;

type PackedKey = readonly [value: TypedExpr, flags: number];

function orderKeys({ order }: DialectCall): PackedKey[] {
  return order.map(({ value, order, nulls }) => [
    value,
    (order === 'Desc' ? packFlags.isDescending : 0) |
      (nulls === 'First' ? 0 : packFlags.isNullLast),
  ]);
}

/** The first argument in the first row by these keys. Among equal rows, it is the smallest. */
function firstBy(call: DialectCall, keys: readonly PackedKey[], skipsNull: boolean): TypedExpr {
  const flags = [
    ...keys.map(([, own]) => own),
    skipsNull ? packFlags.skipsNull : packFlags.isNullLast,
  ].join('');
  const cells = [...keys.map(([value]) => sortable(value, call)), call.args[0].text].join(', ');
  return chosen(call, `unpack_value(${call.aggregate('min', `pack_value('${flags}', ${cells})`)})`);
}

function extremeRow(call: DialectCall): TypedExpr {
  const flags = packFlags.skipsNull | (call.name.includes('max') ? packFlags.isDescending : 0);
  return firstBy(call, [[call.args[1]!, flags], ...orderKeys(call)], !call.name.endsWith('_null'));
}

function firstOrLast(call: DialectCall): TypedExpr {
  const { name, args, order, isWindow } = call;
  const turned = name === 'last' ? packFlags.isDescending | packFlags.isNullLast : 0;
  if (order.length > 0)
    return firstBy(
      call,
      orderKeys(call).map(([value, flags]) => [value, flags ^ turned]),
      name === 'any_value',
    );
  if (name !== 'first' && name !== 'last') return chosen(call, call.aggregate('min', args[0].text));
  if (isWindow) return chosen(call, call.aggregate(`${name}_value`, args[0].text));
  return refuseAt(
    call,
    `rows have no order of their own; write ${name}(x ORDER BY y), or any_value(x)`,
  );
}

function overTruths(name: string, call: DialectCall): string {
  return call.print([`not not (${asCondition(call.args[0], call)})`], name);
}

export const mergeableDefinitions: readonly FunctionDefinition[] = [
  ['stddev stddev_samp', 'x', statistic('sqrt(stat_variance({}, {x}, {xx}, 1))')],
  ['stddev_pop', 'x', statistic('sqrt(stat_variance({}, {x}, {xx}, 0))')],
  ['variance var_samp', 'x', statistic('stat_variance({}, {x}, {xx}, 1)')],
  ['var_pop', 'x', statistic('stat_variance({}, {x}, {xx}, 0)')],
  ['sem', 'x', statistic('sqrt(stat_variance({}, {x}, {xx}, 0) / {})')],
  ['skewness', 'x', statistic('stat_skewness({}, {x}, {xx}, {xxx})')],
  ['kurtosis', 'x', statistic('stat_kurtosis({}, {x}, {xx}, {xxx}, {xxxx})')],
  ['covar_samp', 'y, x', statistic('stat_covariance({}, {x}, {y}, {xy}, 1)')],
  ['covar_pop', 'y, x', statistic('stat_covariance({}, {x}, {y}, {xy}, 0)')],
  ['corr', 'y, x', statistic('stat_correlation({}, {x}, {y}, {xy}, {xx}, {yy}, 0)')],
  ['regr_r2', 'y, x', statistic('stat_correlation({}, {x}, {y}, {xy}, {xx}, {yy}, 1)')],
  ['regr_slope', 'y, x', statistic('stat_slope({}, {x}, {y}, {xy}, {xx})')],
  ['regr_intercept', 'y, x', statistic('stat_intercept({}, {x}, {y}, {xy}, {xx})')],
  ['regr_count', 'y, x', statistic('{}')],
  ['regr_avgx', 'y, x', statistic('(1.0 * to_plain({x}) / {})')],
  ['regr_avgy', 'y, x', statistic('(1.0 * to_plain({y}) / {})')],
  ['regr_sxx', 'y, x', statistic('stat_variance({}, {x}, {xx}, {} - 1)')],
  ['regr_syy', 'y, x', statistic('stat_variance({}, {y}, {yy}, {} - 1)')],
  ['regr_sxy', 'y, x', statistic('stat_covariance({}, {x}, {y}, {xy}, {} - 1)')],
  ['count_if countif', 'condition', (call) => computed('integer', overTruths('sum', call))],
  ['bool_and every', 'condition', (call) => truthValue(overTruths('min', call))],
  ['bool_or', 'condition', (call) => truthValue(overTruths('max', call))],
  [
    'arg_min argmin min_by arg_min_null arg_max argmax max_by arg_max_null',
    'value, key',
    extremeRow,
  ],
  ['any_value arbitrary first last', 'x', firstOrLast],
];

/** Applies an average or a quantile to moments or intervals, by way of their microseconds. */
function overMicros(call: DialectCall, aggregate: (micros: string) => string): TypedExpr {
  const [value] = call.args;
  const micros = `round(${aggregate(microsOf(value, call))})`;
  if (value.kind === 'interval') return computed('interval', `interval_of_micros(${micros})`);
  return fromMicros(value.isTime ? 'time' : 'timestamp', micros);
}

/** `sum`, `avg` and `median` of moments and intervals; undefined for numbers. */
export function temporalAggregate(call: DialectCall): TypedExpr | undefined {
  const {
    name,
    args: [value],
  } = call;
  if (value.kind === 'interval' && name !== 'median') {
    refuseDistinct(call);
    return roundedInterval(
      fieldsOf({ ...value, fields: undefined }).map((field) => call.aggregate(name, field)),
    );
  }
  if (name === 'sum' || (!isMoment(value) && value.kind !== 'interval')) return undefined;
  return overMicros(call, (micros) => call.print([micros], name));
}

function fractionOf(call: DialectCall): string {
  refuseDistinct(call);
  if (call.order.length > 0)
    refuseAt(call, `${call.name}() sorts its values itself; leave out ORDER BY`);
  const fraction = call.args[1] ? asNumber(call.args[1], call) : '0.5';
  if (Math.abs(Number(fraction)) > 1)
    refuseAt(call, `${call.name}() takes a fraction from 0 to 1, such as 0.95`);
  return fraction;
}

function continuousQuantile(call: DialectCall): TypedExpr {
  const [value] = call.args;
  const given = fractionOf(call);
  const fraction = Number(given) >= 0 ? given : `(${given}) + ((${given}) < 0)`;
  const quantile = (number: string): string =>
    call.aggregate('percentile_cont', `${number}, ${fraction}`);
  return isMoment(value) || value.kind === 'interval'
    ? overMicros(call, quantile)
    : computed('real', quantile(asNumber(value, call)));
}

function mostFrequent(call: DialectCall): TypedExpr {
  fractionOf(call);
  return chosen(call, call.aggregate('mode', call.args[0].text));
}

/** SQLite's `string_agg` needs a separator, and takes none with DISTINCT. Undefined for its other calls. */
export function joinedStrings(call: DialectCall): TypedExpr | undefined {
  const [value, separator] = call.args.map(asString);
  if (separator === undefined) return computed('text', call.print([value!], 'group_concat'));
  if (!call.isDistinct) return undefined;
  const terms = call.order.map(
    ({ value: { text }, order = 'Asc', nulls = 'Last' }) => `${text} ${order} nulls ${nulls}`,
  );
  // The byte F5 does not occur in UTF-8, so it marks the commas that separate values.
  const joined = call.aggregate(
    'group_concat',
    `distinct (${value}) || x'f5'${terms.length > 0 ? ` order by ${terms.join(', ')}` : ''}`,
  );
  return computed('text', `replace(replace(${joined}, x'f52c', ${separator}), x'f5', '')`);
}

/** These need all rows of a group. */
export const holisticDefinitions: readonly FunctionDefinition[] = [
  ['quantile_cont', 'x, fraction', continuousQuantile],
  [
    'quantile_disc quantile',
    'x, fraction?',
    (call) =>
      chosen(
        call,
        call.aggregate('quantile_disc', `${sortable(call.args[0], call)}, ${fractionOf(call)}`),
      ),
  ],
  ['mode', 'x', mostFrequent],
];
