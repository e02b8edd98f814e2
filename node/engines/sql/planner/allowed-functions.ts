/** The functions that a query may call: the SQLite functions that give every validator the same value. */
import type { Expr } from 'sqlite3-parser';
import { argumentsOf, folded, isCall, type SqlCall } from './syntax.ts';

const words = (text: string): readonly string[] => text.trim().split(/\s+/);

/** Aggregates whose partial results can be merged, each with its letter code in the engine. */
export const mergeableAggregates: ReadonlyMap<string, string> = new Map([
  ['count', 'c'],
  ['sum', 's'],
  ['avg', 'a'],
  ['total', 't'],
  ['min', 'l'],
  ['max', 'g'],
  // Only the planner writes these.
  ['decimal_sum', 'd'],
  ['decimal_avg', 'e'],
  ['decimal_total', 'f'],
]);

const percentiles = words('median percentile percentile_cont percentile_disc');
const wholeAggregates = [
  ...words('group_concat string_agg json_group_array json_group_object'),
  ...percentiles,
];
/** Version 2 of the engine adds these. They need all rows of a group too. */
const engineAggregates = words('mode quantile_disc');
const windowFunctions = words(`
  row_number rank dense_rank percent_rank cume_dist ntile lag lead first_value last_value nth_value`);
const mathFunctions = words(`
  abs acos acosh asin asinh atan atan2 atanh ceil ceiling cos cosh degrees exp floor ln log log10
  log2 mod pi pow power radians round sign sin sinh sqrt tan tanh trunc`);
const textFunctions = words(`
  char concat concat_ws format glob hex instr length like lower ltrim octet_length printf quote
  replace rtrim substr substring trim typeof unhex unicode unistr upper`);
const jsonFunctions = words(`
  json json_array json_array_length json_error_position json_extract json_insert json_object
  json_patch json_pretty json_quote json_remove json_replace json_set json_type json_valid`);
const choices = words('coalesce if ifnull iif nullif');

export const dateFunctions = words('date datetime julianday strftime time timediff unixepoch');

export const allowedFunctions: readonly string[] = [
  ...[...words('count sum avg total min max'), ...wholeAggregates, ...windowFunctions],
  ...[...mathFunctions, ...textFunctions, ...jsonFunctions, ...dateFunctions, ...choices],
];

/** Table-valued functions, for use in FROM. Their columns come from SQLite's JSON extension. */
export const tableFunctions = words('json_each json_tree');
export const tableFunctionColumns = words('key value type atom id parent fullkey path');
/** The only column of the engine's table function `unnest`. `*` leaves it out. */
export const elementColumn = '#element';

/** `computing` functions do arithmetic on their arguments. `choosing` functions return one of them. */
export const computing = [...mathFunctions, ...percentiles, 'sum', 'avg', 'total'];
export const choosing = [...choices, ...words('min max lag lead first_value last_value nth_value')];

export const functionName = (call: SqlCall): string => folded(call.name.name);

/** `min` and `max` with several arguments are not aggregates. */
export function isAggregateName(name: string, hasSeveralArguments: boolean): boolean {
  if (name === 'min' || name === 'max') return !hasSeveralArguments;
  return (
    mergeableAggregates.has(name) ||
    wholeAggregates.includes(name) ||
    engineAggregates.includes(name)
  );
}

/** Whether a call in a lowered query is an aggregate. */
export function isAggregate(call: SqlCall): boolean {
  return isAggregateName(functionName(call), argumentsOf(call).length > 1);
}

/** Whether SQLite marks the value as JSON. A value loses that mark when it is stored. */
export function givesJson(expr: Expr): boolean {
  if (expr.type === 'BinaryExpr') return expr.op === 'ArrowRight';
  return isCall(expr) && /^json(_(group_)?(array|object))?$/.test(functionName(expr));
}
