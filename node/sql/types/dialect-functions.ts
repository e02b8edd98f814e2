/** The functions that a query may call beside those of SQLite. */
import { isAggregateName } from '../allowed-functions.ts';
import {
  holisticDefinitions,
  joinedStrings,
  mergeableDefinitions,
  temporalAggregate,
} from './aggregates.ts';
import { typeCall } from './calls.ts';
import { dateDefinitions, formattedMoment } from './dates.ts';
import { asNumber, type DialectCall, type FunctionDefinition, fromTemplate } from './definition.ts';
import { stringDefinitions } from './strings.ts';
import { computed, isNumber, type TypedExpr } from './typed.ts';

/** Treats a call as one of another function of SQLite. */
const synonymOf =
  (name: string) =>
  (call: DialectCall): TypedExpr =>
    lowerCall({ ...call, name, print: (args, other = name) => call.print(args, other) });

function quotient(call: DialectCall): TypedExpr {
  const [left, right] = call.args.map((value) => asNumber(value, call));
  const isWhole = call.args.every(({ kind }) => kind === 'integer');
  // A mix of types, as from CASE, may be an integer in some rows.
  const isReal = !isWhole && call.args.every(isNumber);
  return computed(
    isWhole ? 'integer' : 'real',
    `(${isReal ? '1.0 * ' : ''}(${left}) / (${right}))`,
  );
}

const numberDefinitions: readonly FunctionDefinition[] = [
  ['greatest least', 'x, …', (call) => typeCall(call.name, call.args, call)],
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

export const dialectFunctions: ReadonlyMap<string, DialectFunction> = new Map([
  ...entries('mergeable', [...mergeableDefinitions, ['mean', 'x', synonymOf('avg')]]),
  ...entries('holistic', [
    ...holisticDefinitions,
    ['listagg', 'text, separator?', synonymOf('string_agg')],
  ]),
  ...entries('scalar', [...dateDefinitions, ...stringDefinitions, ...numberDefinitions]),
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
    (dialectFunctions.get(name)?.lower ?? extended.get(name))?.(call) ?? typeCall(name, args, call)
  );
}

/** Whether a call in the user's query is an aggregate. */
export function isWrittenAggregate(name: string, hasSeveralArguments: boolean): boolean {
  return (
    isAggregateName(name, hasSeveralArguments) ||
    (dialectFunctions.get(name)?.kind ?? 'scalar') !== 'scalar'
  );
}
