/**
 * Plans subqueries in expressions.
 *
 * What does not depend on the outer row runs first and becomes a
 * table. The rest stays in the outer statement, as a query of that table.
 */
import { blockOf, isLimited, limitOf, type RowLimit, type SelectBlock, tailOf } from './block.ts';
import {
  type Fragment,
  type Planning,
  readsFile,
  restricted,
  sourceClauses,
  tableName,
  withStep,
} from './fragment.ts';
import { planFrom, without } from './from.ts';
import { aggregatesOf, collectedGroups, mergedGroups, stateOf, windowsOf } from './groups.ts';
import { indexable, meet } from './joins.ts';
import { sortedRows } from './order.ts';
import { broadcast, type StoredRows, spread, store, storeCells } from './stored.ts';
import {
  asKey,
  calledName,
  clause,
  comparesBytes,
  equality,
  isHashable,
  isNumeric,
  isRowValue,
  isWithin,
  type KeyPair,
  keyPairs,
  oneTerm,
  operands,
  orderClause,
  type Replacements,
  replaced,
  separated,
  sql,
  standIn,
  subqueriesOf,
  type Term,
} from './terms.ts';
import { verbatim } from './verbatim.ts';

type PlannedSubquery = {
  readonly rows: StoredRows;
  /** Terms of the outer row, and the cells that must equal them in every row that matters. */
  readonly pairs: readonly KeyPair[];
  readonly purpose: string;
  readonly statement: (table: Term) => Term;
};

/** @param member - The left side of IN, where it makes no difference whether IN is false or NULL. */
function planSubquery(
  planning: Planning,
  placeholder: Term,
  member?: Term,
): PlannedSubquery | Term {
  const { select, use } = placeholder.subquery!;
  const { binder } = planning;
  if (placeholder.columns.length === 0) return independent(planning, placeholder, member);
  const limit = limitOf(select);
  const isSimple =
    select.compounds === undefined &&
    (select.with === undefined || binder.outerFields(select.with).length === 0);
  const given = isSimple ? blockOf(binder, select.select, select.orderBy) : null;
  if (given === null || limit === null || given.from.children.length === 0)
    return verbatim(
      planning,
      select,
      'a correlated subquery with UNION, WITH or an outer column in FROM',
    );
  const isPlain = !given.isGrouped && windowsOf(tailOf(given)).length === 0 && !isLimited(limit);
  const block = use === 'exists' && isPlain ? { ...given, items: [oneTerm], order: [] } : given;
  const own = block.where.filter((one) => isWithin(one, block.from.columns));
  const outer = without(block.where, own);
  const pairs = keyPairs(outer, new Set(placeholder.columns), block.from.columns);
  const correlated = { block, limit, own, outer, pairs };
  const byKey =
    pairs.length === outer.length && pairs.length > 0 && pairs.every(keepsGroups)
      ? groupedByKey(planning, correlated, use === 'exists' && isPlain)
      : null;
  return byKey ?? rowByRow(planning, correlated, use !== 'value' && isPlain && !block.isDistinct);
}

function independent(
  planning: Planning,
  { subquery }: Term,
  member: Term | undefined,
): PlannedSubquery {
  const { select, use } = subquery!;
  const relation = planning.select(select, () => use !== 'exists');
  const { fragment, items } = relation;
  if (use !== 'in') {
    const source = use === 'exists' ? { fragment, items: [oneTerm], order: [] } : relation;
    const rows = sortedRows(planning, source, { offset: 0, limit: 1 });
    const list = rows.columns.slice(0, source.items.length);
    return {
      rows,
      pairs: [],
      purpose: 'one row',
      statement: (table) => sql`select ${separated(list)} from ${table}`,
    };
  }
  const left = member === undefined ? [] : isRowValue(member) ? operands(member) : [member];
  // 1 and 1.0 are one group, but differ if they are compared as strings.
  const isMerged =
    items.every(({ affinity }) => affinity !== 'none') ||
    (left.length > 0 && left.every(({ affinity }) => affinity !== 'text'));
  const groups =
    isMerged &&
    planning.choose(2, () => ({
      kind: 'deduplicate',
      rows: storeCells(planning, fragment, items).stages,
    })) === 1
      ? mergedGroups(planning, fragment, items, [])
      : { fragment, columns: items };
  const rows = storeCells(planning, groups.fragment, groups.columns);
  const pairs =
    left.length === items.length
      ? left
          .map((key, at): KeyPair => [key, rows.cells[at]!])
          .filter((pair) => pair.every(isHashable))
      : [];
  const list = items.map((item, at) => standIn(item, rows.columns[at]!));
  return {
    rows,
    pairs,
    purpose:
      'the values of NOT IN, or of an IN outside of WHERE or inside OR (EXISTS has no such limit)',
    statement: (table) => sql`select ${separated(list)} from ${table}`,
  };
}

type CorrelatedBlock = {
  readonly block: SelectBlock;
  readonly limit: RowLimit;
  /** The conditions on its own tables, and those that also read the outer row. */
  readonly own: readonly Term[];
  readonly outer: readonly Term[];
  readonly pairs: readonly KeyPair[];
};

function statementOf({ block, limit }: CorrelatedBlock, table: Term, where: readonly Term[]): Term {
  const { items, keys, having, order, isDistinct } = block;
  const range = isLimited(limit) ? ` limit ${limit.limit} offset ${limit.offset}` : '';
  const grouping = [...clause('group by', keys.map(asKey)), ...clause('having', having, ' and ')];
  return sql`select ${isDistinct ? 'distinct ' : ''}${separated(items)}${sourceClauses({ from: [table], where })}${grouping}${orderClause(order)}${range}`;
}

function rowByRow(
  planning: Planning,
  correlated: CorrelatedBlock,
  isUnordered: boolean,
): PlannedSubquery {
  const { block, own, outer, pairs } = correlated;
  const needed = [...tailOf(block), ...block.keys, ...outer];
  const { fragment, order } = planFrom(planning, block.from, own, needed);
  const rows = store(planning, fragment, {
    needed,
    keys: pairs.map(([, key]) => key),
    order: isUnordered ? undefined : order,
  });
  // SQLite may search once for each branch of an OR or an IN, which changes the order of the rows.
  // Whether it does depends on the statement around it, so `+` hides such conditions from its planner.
  const condition = (one: Term): Term =>
    one.isEquality || isUnordered ? indexable(one, rows) : sql`+(${one})`;
  return {
    rows,
    pairs,
    purpose:
      pairs.length > 0
        ? 'the rows with one key of a correlated subquery'
        : 'the table of a correlated subquery without =',
    statement: (table) => planning.resolve(statementOf(correlated, table, outer.map(condition))),
  };
}

/** Whether `=` leaves the inner key as it is, so that an outer row matches at most one group. */
function keepsGroups([outer, inner]: KeyPair): boolean {
  return (
    isNumeric(inner) ||
    (!isNumeric(outer) && (outer.affinity !== 'text' || inner.affinity !== 'none'))
  );
}

/** The aggregates that are not NULL without rows. */
const emptyValues: Readonly<Record<string, string>> = {
  count: '0',
  total: '0.0',
  decimal_total: "to_decimal('0.0')",
};

/** Computes an aggregate or EXISTS once for each key, instead of once for each outer row. */
function groupedByKey(
  planning: Planning,
  correlated: CorrelatedBlock,
  isExists: boolean,
): PlannedSubquery | null {
  const { block, own, pairs } = correlated;
  const calls = aggregatesOf(tailOf(block));
  const blanks = new Map(calls.map(({ key }) => [key, oneTerm]));
  const isBare = tailOf(block).some((term) =>
    replaced(term, blanks).columns.some((column) => block.from.columns.has(column)),
  );
  const isOwn = (call: Term): boolean =>
    isWithin(call, block.from.columns) &&
    comparesBytes(call) &&
    !calledName(call).startsWith('json');
  if (
    !isExists &&
    (!block.isGrouped ||
      block.keys.length > 0 ||
      isBare ||
      !calls.every(isOwn) ||
      subqueriesOf(calls).length > 0)
  )
    return null;
  const keys = pairs.map(([, key]) => key);
  const source = planFrom(planning, block.from, own, [...keys, ...calls]);
  const states = calls.map(stateOf);
  const { fragment, columns } = states.every((state) => state !== null)
    ? mergedGroups(planning, source.fragment, keys, states)
    : collectedGroups(planning, source, keys, calls);
  // The subquery stays an aggregate, so that it has a row even if no group matches.
  const values = new Map(
    calls.map((call, at) => [
      call.key,
      sql`ifnull(min(${columns[keys.length + at]!}),${emptyValues[calledName(call)] ?? 'null'})`,
    ]),
  );
  const where = pairs.map(([key, inner], at) => equality(standIn(inner, columns[at]!), key));
  return {
    rows: storeCells(planning, fragment, columns),
    pairs: pairs.map(([key], at) => [key, columns[at]!]),
    purpose: 'the rows with one key of a correlated subquery',
    statement: (table) => planning.resolve(replaced(statementOf(correlated, table, where), values)),
  };
}

/** Plans the subqueries of a term with broadcast tables, which suits a statement of any partitioning. */
export function resolved(planning: Planning, term: Term): Term {
  const statements = subqueriesOf([term]).map((placeholder) => {
    const planned = planSubquery(planning, placeholder);
    const purpose =
      'the table of a subquery inside a correlated subquery, a window or an outer join';
    return [
      placeholder.key,
      'rows' in planned ? planned.statement(tableName(broadcast(planned.rows, purpose))) : planned,
    ] as const;
  });
  return replaced(term, new Map(statements));
}

type AttachedSubqueries = { readonly fragment: Fragment; readonly statements: Replacements };

/**
 * Brings the tables of the subqueries in some terms into the items of a fragment. The statements
 * must be evaluated in that fragment, before its rows move again.
 */
export function withSubqueries(
  planning: Planning,
  given: Fragment,
  terms: readonly Term[],
  later: readonly Term[] = [],
  isCondition = false,
): AttachedSubqueries {
  const needed = [...terms, ...later];
  const statements = new Map<string, Term>();
  const node = isCondition ? terms[0]!.node : undefined;
  const [member, list] = node?.type === 'InSelectExpr' && !node.not ? operands(terms[0]!) : [];
  let fragment = given;
  let isFixed = false;
  for (const placeholder of subqueriesOf(terms)) {
    const planned = planSubquery(planning, placeholder, placeholder === list ? member : undefined);
    if (!('rows' in planned)) {
      if (readsFile(fragment) && hasTable(planned))
        fragment = spread(store(planning, fragment, { needed }));
      statements.set(placeholder.key, planned);
      continue;
    }
    const met = meet(planning, fragment, planned.rows, {
      ...planned,
      kind: 'left',
      needed,
      isFixed,
    });
    fragment = withStep(met.fragment, 'subquery');
    isFixed ||= typeof met.table.from === 'object' && !met.table.from.isBroadcast;
    statements.set(placeholder.key, planned.statement(tableName(met.table)));
  }
  return { fragment, statements };
}

const hasTable = (term: Term): boolean => term.table !== undefined || operands(term).some(hasTable);

export function filtered(
  planning: Planning,
  given: Fragment,
  conditions: readonly Term[],
  needed: readonly Term[],
): Fragment {
  const nested = conditions.filter((one) => subqueriesOf([one]).length > 0);
  return nested.reduce(
    (before, condition, at) => {
      const { fragment, statements } = withSubqueries(
        planning,
        before,
        [condition],
        [...needed, ...nested.slice(at)],
        true,
      );
      return { ...fragment, where: [...fragment.where, replaced(condition, statements)] };
    },
    restricted(planning, given, without(conditions, nested)),
  );
}
