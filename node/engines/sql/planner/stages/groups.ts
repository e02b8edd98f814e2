/** Plans GROUP BY, aggregates and window functions. */
import { groupBy } from '../../../../../protocol/group-by.ts';
import { isAggregate, mergeableAggregates } from '../allowed-functions.ts';
import { argumentsOf, isCall, type SqlCall } from '../syntax.ts';
import {
  type Definition,
  type Fragment,
  fragmentOf,
  neededColumns,
  type Planning,
  projected,
  unchanged,
  withStep,
} from './fragment.ts';
import type { OrderedRows } from './from.ts';
import { stageOf } from './statements.ts';
import {
  choosePartitions,
  collected,
  columnsFor,
  partitioned,
  reduced,
  repacked,
  type StoredRows,
} from './stored.ts';
import {
  asKey,
  calledName,
  clause,
  comparesBytes,
  findTerms,
  newColumn,
  nullTerm,
  oneTerm,
  operands,
  type Replacements,
  replaced,
  sql,
  standIn,
  type Term,
  termsOf,
} from './terms.ts';

/** A mergeable aggregate: its letter in the engine, which is upper case for DISTINCT, and its argument. */
export type GroupState = { readonly letter: string; readonly argument: Term };

/** One row for each group. The columns are the keys, followed by the aggregates. */
export type GroupedRows = { readonly fragment: Fragment; readonly columns: readonly Term[] };

export function aggregatesOf(terms: readonly Term[]): Term[] {
  return findTerms(
    terms,
    ({ node, window }) =>
      window === undefined && node !== undefined && isCall(node) && isAggregate(node),
  );
}

export const windowsOf = (terms: readonly Term[]): Term[] =>
  findTerms(terms, ({ window }) => window !== undefined);

/** Null if the aggregate needs all rows of a group at once. */
export function stateOf(call: Term): GroupState | null {
  const node = call.node as SqlCall;
  const letter = mergeableAggregates.get(calledName(call));
  const value = argumentsOf(node).length === 0 ? oneTerm : operands(call)[0]!;
  const isDistinct = node.type === 'FunctionCallExpr' && node.distinctness === 'Distinct';
  if (letter === undefined || !comparesBytes(value)) return null;
  const isFiltered = node.filterOver?.filterClause !== undefined;
  return {
    letter:
      isDistinct && !'lg'.includes(letter)
        ? letter.toUpperCase()
        : value === oneTerm && !isFiltered
          ? 'n'
          : letter,
    argument: isFiltered ? sql`case when ${operands(call).at(-1)!} then ${value} end` : value,
  };
}

const isSet = ({ letter }: GroupState): boolean => letter < 'a';

function partialGroups(
  planning: Planning,
  fragment: Fragment,
  keys: readonly Term[],
  states: readonly GroupState[],
): StoredRows {
  const cells = [...keys, ...states.map(({ argument }) => argument)];
  const shape = {
    mode: 'groups',
    keys: keys.length,
    states: states.map(({ letter }) => letter).join(''),
  } as const;
  const stage = stageOf(planning, withStep(fragment, 'group'), { cells, shape });
  const columns = [...columnsFor(keys), ...states.map(() => newColumn())];
  return { stages: [stage], cells: columns, columns };
}

/** Each item gathers partial groups, and the stage that reads them merges them. */
export function mergedGroups(
  planning: Planning,
  fragment: Fragment,
  keys: readonly Term[],
  states: readonly GroupState[],
): GroupedRows {
  let rows = partialGroups(planning, fragment, keys, states);
  if (
    states.some(isSet) &&
    planning.choose(2, () => ({ kind: 'distinct', rows: rows.stages })) === 1
  )
    rows = {
      ...rows,
      stages: withoutSets(planning, fragment, keys, states).flatMap(({ stages }) => stages),
    };
  if (keys.length === 0) rows = reduced(planning, rows, (some) => repacked(planning, some));
  const count = keys.length === 0 ? 1 : choosePartitions(planning, rows);
  const own = rows.columns.slice(0, keys.length);
  const table = partitioned(planning, rows, {
    count,
    keys: own,
    scattersNulls: false,
    purpose: 'the partial aggregates of one group',
  });
  return { fragment: fragmentOf(table, own), columns: rows.columns };
}

/**
 * Groups by the keys and each DISTINCT argument first. Every branch then writes the same plain
 * aggregates, and passes NULL to those of the other branches.
 */
function withoutSets(
  planning: Planning,
  fragment: Fragment,
  keys: readonly Term[],
  states: readonly GroupState[],
): StoredRows[] {
  const branches = groupBy(states, (state) => (isSet(state) ? state.argument.key : null));
  return [...branches].map(([set, own]) => {
    const source =
      set === null
        ? { fragment, columns: keys }
        : mergedGroups(planning, fragment, [...keys, own[0]!.argument], []);
    const plain = states.map((state) => ({
      letter: state.letter.toLowerCase().replace('n', 'c'),
      argument: own.includes(state) ? (source.columns[keys.length] ?? state.argument) : nullTerm,
    }));
    return partialGroups(planning, source.fragment, source.columns.slice(0, keys.length), plain);
  });
}

export const orderDependent: RegExp =
  /^(group_concat|string_agg|json_group_\w+|row_number|ntile|lag|lead|\w+_value)$/;

function warnOfOrder({ warnings }: Planning, { order }: OrderedRows, calls: readonly Term[]): void {
  for (const call of order.length > 0 ? [] : calls) {
    const isOrdered =
      call.window?.isOrdered ??
      (call.node?.type === 'FunctionCallExpr' && call.node.orderBy !== undefined);
    if (
      !isOrdered &&
      (orderDependent.test(calledName(call)) ||
        (call.window && call.key.includes(' rows between ')))
    )
      warnings.add(
        `${calledName(call)}() has no ORDER BY, so it takes the rows sorted by their values, not in the order of the file`,
      );
  }
}

/** SQLite computes `others`, which are aggregates or bare columns, from all rows of each group. */
export function collectedGroups(
  planning: Planning,
  rows: OrderedRows,
  keys: readonly Term[],
  others: readonly Term[],
): GroupedRows {
  warnOfOrder(planning, rows, others);
  const needed = [...keys, ...others];
  const call = aggregatesOf(others).find((one) => stateOf(one) === null);
  const cause = call
    ? `${calledName(call)}()`
    : keys.every(comparesBytes)
      ? 'a column that is neither grouped nor aggregated'
      : 'COLLATE';
  const fragment = collected(
    planning,
    rows.fragment,
    { needed, keys, order: rows.order },
    `the rows of one group, for ${cause}`,
  );
  const columns = columnsFor(needed);
  const terms = needed.map(planning.resolve);
  const tail = clause('group by', terms.slice(0, keys.length).map(asKey));
  return {
    fragment: withStep(
      projected(
        fragment,
        terms.map((term, at) => [columns[at]!, term]),
        tail,
      ),
      'group',
    ),
    columns,
  };
}

/** Computes the window functions in some terms, with one exchange for each PARTITION BY. */
export function windowed(
  planning: Planning,
  rows: OrderedRows,
  terms: readonly Term[],
): { readonly fragment: Fragment; readonly results: Replacements } {
  const keysOf = (call: Term): Term[] => operands(call).slice(call.window!.start, call.window!.end);
  const results = new Map<string, Term>();
  const needed = (): Term[] => [
    ...terms.map((term) => replaced(term, results)),
    ...termsOf(rows.order),
  ];
  let { fragment } = rows;
  for (const calls of groupBy(windowsOf(terms), (call) =>
    keysOf(call)
      .map(({ key }) => key)
      .sort()
      .join(),
  ).values()) {
    warnOfOrder(planning, rows, calls);
    const keys = keysOf(calls[0]!);
    const purpose =
      keys.length > 0
        ? 'the rows of one partition of a window'
        : 'the rows of a window without PARTITION BY';
    fragment = collected(
      planning,
      fragment,
      { needed: needed(), keys, order: rows.order },
      purpose,
    );
    const computed = calls.map((call): Definition => {
      const column = newColumn(call);
      results.set(call.key, standIn(call, column));
      return [column, planning.resolve(call)];
    });
    fragment = withStep(
      projected(fragment, [...unchanged(neededColumns(fragment, needed())), ...computed], []),
      'window',
    );
  }
  return { fragment, results };
}
