/** The functions that a query may call beside those of SQLite. */

import { isAggregateName } from '../allowed-functions.ts';
import {
  holisticDefinitions,
  joinedStrings,
  mergeableDefinitions,
  temporalAggregate,
} from './aggregates.ts';
import { momentType } from './calendar.ts';
import { typeCall } from './calls.ts';
import { momentCast } from './casts.ts';
import { dateDefinitions, formattedMoment } from './dates.ts';
import { asNumber, type DialectCall, type FunctionDefinition, fromTemplate } from './definition.ts';
import { collectedList, jsonOf, listDefinitions, measuredList } from './lists.ts';
import { ofType, strictText, strictType, typeTitle } from './strict.ts';
import { stringDefinitions } from './strings.ts';
import {
  asPlain,
  asString,
  commonType,
  computed,
  isDecimal,
  isMoment,
  isNumber,
  mayBeInteger,
  stringLiteral,
  type TypedExpr,
  typeError,
} from './typed.ts';

/** Treats a call as one of another function of SQLite. */
const synonymOf =
  (name: string) =>
  (call: DialectCall): TypedExpr =>
    lowerCall({ ...call, name, print: (args, other = name) => call.print(args, other) });

function quotient(call: DialectCall): TypedExpr {
  const [left, right] = call.args.map((value) => asNumber(value, call));
  const isWhole = call.args.every(({ kind }) => kind === 'integer');
  // A mix of types, as from CASE, is an integer in some rows.
  const isReal = call.args.some(
    (one) => !mayBeInteger(one) || isDecimal(one) || one.kind === 'constant',
  );
  return computed(
    isWhole ? 'integer' : 'real',
    `(${isReal ? '1.0 * ' : ''}(${left}) / (${right}))`,
  );
}

/** Moments are compared as one type, and shown in its ISO form. */
function extremeValue(call: DialectCall): TypedExpr {
  const { name, args } = call;
  if (args.some(isNumber) && args.some((one) => one.kind === 'text' || isMoment(one)))
    typeError(call.span, `${name}() compares a number with a string or date: cast one of them`);
  const type = momentType(commonType(args));
  const result = typeCall(
    name,
    args.some(isMoment) ? args.map((one) => momentCast(one, type, call)) : args,
    call,
  );
  // SQLite would keep an integer among reals, and divide it as one.
  if (!/real|decimal|constant/.test(result.kind) || args.every(mayBeInteger)) return result;
  return { ...result, text: `(1.0 * ${result.text})`, hasIntegers: false };
}

const numberDefinitions: readonly FunctionDefinition[] = [
  ['greatest least', 'x, …', extremeValue],
  ['divide', 'a, b', quotient],
  ['cbrt', 'x', fromTemplate('real', '(sign(#0) * pow(abs(#0), 1.0 / 3))')],
  ['isfinite', 'x', fromTemplate('truth', '(abs(#0) < 9e999)')],
  ['isinf', 'x', fromTemplate('truth', '(abs(#0) = 9e999)')],
];

export type DialectFunction = {
  /** A holistic aggregate needs all rows of a group. */
  readonly kind: 'scalar' | 'mergeable' | 'holistic';
  readonly parameters: string;
  readonly lower: FunctionDefinition[2];
};

function entries(
  kind: DialectFunction['kind'],
  definitions: readonly FunctionDefinition[],
): [string, DialectFunction][] {
  return definitions.flatMap(([names, parameters, lower]) =>
    names.split(' ').map((name): [string, DialectFunction] => [name, { kind, parameters, lower }]),
  );
}

/** Those of SQL version 2. */
export const basicFunctions: ReadonlyMap<string, DialectFunction> = new Map([
  ...entries('mergeable', [...mergeableDefinitions, ['mean', 'x', synonymOf('avg')]]),
  ...entries('holistic', [
    ...holisticDefinitions,
    ['listagg', 'text, separator?', synonymOf('string_agg')],
  ]),
  ...entries('scalar', [...dateDefinitions, ...stringDefinitions, ...numberDefinitions]),
]);

/** The parts of a cell that SUMMARIZE works with. */
const summaryDefinitions: readonly FunctionDefinition[] = [
  ['#type', 'x', ({ args }) => computed('text', stringLiteral(typeTitle(args[0])))],
  [
    '#number',
    'x',
    ({ args: [value] }) =>
      computed('real', isNumber(value) && !value.isTruth ? asPlain(value) : 'null'),
  ],
  [
    '#text',
    'x',
    (call) => {
      const value = { ...call.args[0], origins: [] };
      return computed(
        'text',
        /date|time|boolean/.test(strictType(value))
          ? strictText(value, call)
          : `cast(${asString(value)} as text)`,
      );
    },
  ],
];

export const dialectFunctions: ReadonlyMap<string, DialectFunction> = new Map([
  ...basicFunctions,
  ...entries('mergeable', [
    [
      'approx_count_distinct',
      'x',
      (call) => computed('integer', call.aggregate('count', `distinct ${call.args[0].text}`)),
    ],
  ]),
  ...entries('holistic', [['list array_agg', 'x', collectedList]]),
  ...entries('scalar', [
    ...listDefinitions,
    ...summaryDefinitions,
    ['md5', 'text', fromTemplate('text', 'md5($0)')],
    ['to_json', 'x', (call) => ofType('json', jsonOf(call.args[0], call))],
    // With grouping sets, the translation has replaced it. The sum keeps it from being read as a position.
    ['grouping grouping_id', 'key, …', () => computed('integer', '(0 + 0)')],
  ]),
]);

/** Functions of SQLite that have more forms in DuckDB. Each gives undefined for SQLite's forms. */
const extended: ReadonlyMap<string, (call: DialectCall) => TypedExpr | undefined> = new Map([
  ['strftime', formattedMoment],
  ['string_agg', joinedStrings],
  ['group_concat', joinedStrings],
  ['sum', temporalAggregate],
  ['avg', temporalAggregate],
  ['median', temporalAggregate],
]);

export function lowerCall(call: DialectCall): TypedExpr {
  const { name, args } = call;
  return (
    measuredList(call) ??
    (dialectFunctions.get(name)?.lower ?? extended.get(name))?.(call) ??
    typeCall(name, args, call)
  );
}

/** Whether a call in the user's query is an aggregate. */
export function isWrittenAggregate(name: string, hasSeveralArguments: boolean): boolean {
  return (
    isAggregateName(name, hasSeveralArguments) ||
    (dialectFunctions.get(name)?.kind ?? 'scalar') !== 'scalar'
  );
}
