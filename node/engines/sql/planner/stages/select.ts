/** Plans a SELECT that reads no outer row, clause by clause, and combines the parts of a UNION. */

import type { CompoundOperator, OneSelect, Select } from 'sqlite3-parser';
import { SqlError } from '../../../../base/sql-error.ts';
import { noLimit } from '../parameters.ts';
import { coresOf } from '../syntax.ts';
import {
  blockOf,
  isLimited,
  limitOf,
  type RowLimit,
  referredTerm,
  type SelectBlock,
  tailOf,
  uncollated,
} from './block.ts';
import { sortTerm } from './expressions.ts';
import {
  type Fragment,
  neededColumns,
  type Planning,
  type Relation,
  restricted,
} from './fragment.ts';
import { type OrderedRows, planFrom } from './from.ts';
import {
  aggregatesOf,
  collectedGroups,
  type GroupedRows,
  mergedGroups,
  stateOf,
  windowed,
} from './groups.ts';
import { jobCountMax, tooManyJobs } from './stage.ts';
import { spread, storeCells } from './stored.ts';
import { withSubqueries } from './subqueries.ts';
import {
  ascending,
  byteKey,
  comparesBytes,
  distinctTerms,
  indexOfTerm,
  isColumn,
  newColumn,
  nullTerm,
  type Replacements,
  replaced,
  sql,
  standIn,
  subqueriesOf,
  type Term,
  type TermType,
  termsOf,
} from './terms.ts';
import { verbatim, verbatimRows } from './verbatim.ts';

/** The rows of a SELECT before its LIMIT. */
export type Unlimited = { readonly relation: Relation; readonly limit: RowLimit };

type IsNeeded = (index: number) => boolean;

export function planSelect(planning: Planning, select: Select, wanted: IsNeeded): Unlimited {
  const { binder } = planning;
  const limit = limitOf(select);
  // LIMIT breaks ties by all columns.
  const isNeeded = limit !== null && isLimited(limit) ? () => true : wanted;
  if (limit !== null && select.compounds !== undefined)
    return { relation: planCompound(planning, select, isNeeded), limit };
  const block = blockOf(binder, select.select, select.compounds ? [] : select.orderBy);
  if (limit !== null && block !== null)
    return { relation: planBlock(planning, block, isNeeded), limit };
  const statement = verbatim(
    planning,
    select,
    limit === null ? 'a query with a computed LIMIT' : unusualSource,
  );
  return {
    relation: verbatimRows(planning, statement, binder.typesOf(select)),
    limit: { offset: 0, limit: noLimit },
  };
}

const unusualSource = 'VALUES, or of a join that refers to a table on its right';

function rewritten(block: SelectBlock, by: Replacements): SelectBlock {
  return {
    ...block,
    items: block.items.map((item) => replaced(item, by)),
    having: block.having.map((condition) => replaced(condition, by)),
    order: block.order.map((key) => ({ ...key, term: replaced(key.term, by) })),
  };
}

function planBlock(planning: Planning, given: SelectBlock, isNeeded: IsNeeded): Relation {
  // An unused max() still decides the row of a bare column.
  const keepsAll = given.isDistinct || given.isGrouped;
  let block: SelectBlock = {
    ...given,
    items: given.items.map((item, at) => (keepsAll || isNeeded(at) ? item : nullTerm)),
  };
  let { fragment, order } = planFrom(planning, block.from, block.where, [
    ...block.keys,
    ...tailOf(block),
  ]);
  const group = (keys: readonly Term[], calls: readonly Term[]): void => {
    const grouped = groupBy(planning, { fragment, order }, keys, calls, tailOf(block));
    block = rewritten(block, grouped.results);
    fragment = grouped.fragment;
    // DISTINCT keeps the order of a subquery if it selects the columns of that order.
    if (given.isGrouped || !termsOf(order).every((column) => keys.includes(column))) order = [];
  };
  if (block.isGrouped) {
    group(block.keys, aggregatesOf(tailOf(block)));
    const { having } = block;
    block = { ...block, having: [] };
    fragment = planning.filter(fragment, having, tailOf(block));
  }
  const windows = windowed(planning, { fragment, order }, tailOf(block));
  block = rewritten(block, windows.results);
  fragment = windows.fragment;
  if (block.isDistinct) group(distinctTerms(block.items), []);
  const attached = withSubqueries(planning, fragment, tailOf(block), termsOf(order));
  block = rewritten(block, attached.statements);
  return { fragment: attached.fragment, items: block.items, order: [...block.order, ...order] };
}

/** Returns one row for each group, and what replaces the keys and aggregates in the terms that come later. */
function groupBy(
  planning: Planning,
  rows: OrderedRows,
  keys: readonly Term[],
  calls: readonly Term[],
  later: readonly Term[],
): { readonly fragment: Fragment; readonly results: Replacements } {
  // A constant stays as it is, because it may also be the size of a window's frame.
  const isReplaced = (term: Term): boolean =>
    term.columns.length > 0 || calls.includes(term) || subqueriesOf([term]).length > 0;
  const computed = [...keys, ...calls];
  const blanks = new Map(computed.filter(isReplaced).map(({ key }) => [key, nullTerm]));
  const bare = neededColumns(
    rows.fragment,
    later.map((term) => replaced(term, blanks)),
  ).filter((column) => !keys.includes(column));
  const states = calls.map(stateOf);
  let grouped: GroupedRows;
  if (bare.length === 0 && keys.every(comparesBytes) && states.every((state) => state !== null)) {
    const { fragment, statements } = withSubqueries(planning, rows.fragment, [
      ...keys,
      ...states.map(({ argument }) => argument),
    ]);
    const planned = states.map((state) => ({
      ...state,
      argument: replaced(state.argument, statements),
    }));
    grouped = mergedGroups(
      planning,
      fragment,
      keys.map((key) => replaced(key, statements)),
      planned,
    );
  } else grouped = collectedGroups(planning, rows, keys, [...calls, ...bare]);
  const results = computed.flatMap((term, at) =>
    isReplaced(term) && !isColumn(term)
      ? [[term.key, standIn(term, grouped.columns[at]!)] as const]
      : [],
  );
  return { fragment: grouped.fragment, results: new Map(results) };
}

function planCompound(planning: Planning, select: Select, wanted: IsNeeded): Relation {
  const { binder } = planning;
  const { compounds = [], orderBy = [] } = select;
  const types = binder.typesOf(select);
  if (coresOf(select).some((core) => binder.names.results.get(core)!.length !== types.length))
    throw new SqlError(
      'SQL_UNSUPPORTED',
      'the parts of a UNION, INTERSECT or EXCEPT have different numbers of columns',
    );
  const places = orderBy.map(({ expr }) => {
    const found = (core: OneSelect): number =>
      indexOfTerm(binder.outputs(core), binder.term(uncollated(expr)));
    const place =
      binder.names.places.get(expr) ??
      coresOf(select)
        .map(found)
        .find((at) => at >= 0);
    if (place !== undefined) return place;
    throw new SqlError(
      'SQL_UNKNOWN_NAME',
      'ORDER BY after a UNION must name a column of its result',
    );
  });
  const comparesRows = compounds.some(({ operator }) => operator !== 'UnionAll');
  const planCore = (core: OneSelect): Relation => {
    const block = blockOf(binder, core);
    if (block === null)
      return verbatimRows(planning, verbatim(planning, core, unusualSource), types);
    return planBlock(planning, block, (at) => comparesRows || wanted(at) || places.includes(at));
  };
  let parts = [planCore(select.select)];
  for (const [at, { operator, select: core }] of compounds.entries()) {
    parts.push(planCore(core));
    const isDeferred =
      operator === 'UnionAll' || (operator === 'Union' && compounds[at + 1]?.operator === 'Union');
    if (!isDeferred) parts = [setOperation(planning, parts, operator, types)];
  }
  const relation = parts.length === 1 ? parts[0]! : concatenated(planning, parts, types);
  const order = orderBy.map((key, at) =>
    sortTerm(key, referredTerm(binder, key.expr, relation.items[places[at]!])),
  );
  return { ...relation, order: [...order, ...relation.order] };
}

/** UNION ALL. The order of the result is the number of the part, and then the part's own order. */
function concatenated(
  planning: Planning,
  parts: readonly Relation[],
  types: readonly TermType[],
): Relation {
  const stages = parts.flatMap(({ fragment, items }, at) => {
    const keys = parts.flatMap(({ order }, other) =>
      order.map(({ term }) => (other === at ? byteKey(term) : nullTerm)),
    );
    return storeCells(planning, fragment, [...items, sql`${String(at)}`, ...keys]).stages;
  });
  if (stages.length > jobCountMax) throw tooManyJobs();
  const items = types.map(newColumn);
  const order = [ascending(nullTerm), ...parts.flatMap((part) => part.order)].map((key) => ({
    ...key,
    term: newColumn(),
  }));
  const columns = [...items, ...termsOf(order)];
  return { fragment: spread({ stages, cells: columns, columns }), items, order };
}

/** Applies an operator between the last part and all others, by grouping their rows. */
function setOperation(
  planning: Planning,
  parts: readonly Relation[],
  operator: CompoundOperator,
  types: readonly TermType[],
): Relation {
  const { fragment, items, order } = concatenated(
    planning,
    parts.map((part) => ({ ...part, order: [] })),
    types,
  );
  const part = order[0]!.term;
  const groups = items.every(comparesBytes)
    ? mergedGroups(
        planning,
        fragment,
        items,
        [...'lg'].map((letter) => ({ letter, argument: part })),
      )
    : collectedGroups(planning, { fragment, order }, items, [sql`min(${part})`, sql`max(${part})`]);
  const [first, last] = groups.columns.slice(-2) as [Term, Term];
  const right = String(parts.length - 1);
  const conditions =
    operator === 'Except'
      ? [sql`${last} < ${right}`]
      : operator === 'Intersect'
        ? [sql`${first} < ${right}`, sql`${last} = ${right}`]
        : [];
  return { fragment: restricted(planning, groups.fragment, conditions), items, order: [] };
}
