/** The clauses of one SELECT as terms. */
import type { Expr, OneSelect, Select, SortedColumn } from 'sqlite3-parser';
import { SqlError } from '../../../../base/sql-error.ts';
import { positionOf } from '../names.ts';
import { noLimit } from '../parameters.ts';
import { bare, integerOf } from '../syntax.ts';
import type { QueryBinder } from './binder.ts';
import { sortTerm } from './expressions.ts';
import { conditionsOf, type InnerJoin, joinTree } from './from.ts';
import { aggregatesOf, windowsOf } from './groups.ts';
import {
  calledName,
  collated,
  distinctTerms,
  operands,
  type SortTerm,
  type Term,
  termsOf,
} from './terms.ts';

export type SelectBlock = {
  /** The conditions of its inner joins are in `where`. */
  readonly from: InnerJoin;
  readonly where: readonly Term[];
  readonly keys: readonly Term[];
  readonly having: readonly Term[];
  readonly items: readonly Term[];
  readonly order: readonly SortTerm[];
  readonly isGrouped: boolean;
  readonly isDistinct: boolean;
};

export type RowLimit = { readonly offset: number; readonly limit: number };

/** The terms that are evaluated after grouping. */
export function tailOf({ items, having, order }: SelectBlock): Term[] {
  return [...items, ...having, ...termsOf(order)];
}

/** Null if the SELECT has to run unchanged. @throws SqlError SQL_UNSUPPORTED for a misplaced aggregate */
export function blockOf(
  binder: QueryBinder,
  core: OneSelect,
  orderBy: readonly SortedColumn[] = [],
): SelectBlock | null {
  if (core.type === 'SelectValues') return null;
  const from = joinTree(binder, core.from);
  if (from === null) return null;
  const items = binder.outputs(core);
  const keys = (core.groupBy ?? []).map((expr) =>
    referredTerm(binder, expr, items[(positionOf(uncollated(expr)) ?? 0) - 1]),
  );
  const block = {
    from: { ...from, on: [] },
    where: [...from.on, ...conditionsOf(binder, core.whereClause)],
    keys: distinctTerms(keys),
    having: conditionsOf(binder, core.having),
    items,
    order: orderBy.map((key) =>
      sortTerm(key, referredTerm(binder, key.expr, items[binder.names.places.get(key.expr) ?? -1])),
    ),
    isGrouped: keys.length > 0 || aggregatesOf(items).length > 0,
    isDistinct: core.distinctness === 'Distinct',
  };
  const calls = aggregatesOf(tailOf(block));
  const perRow = [...block.where, ...keys, ...(block.isGrouped ? calls.flatMap(operands) : calls)];
  const [misplaced] = [
    ...aggregatesOf(perRow),
    ...windowsOf([...perRow, ...block.having, ...windowsOf(tailOf(block)).flatMap(operands)]),
  ];
  if (misplaced !== undefined || (!block.isGrouped && block.having.length > 0))
    throw new SqlError(
      'SQL_UNSUPPORTED',
      misplaced
        ? `${calledName(misplaced)}() cannot be used in this place; filter on an aggregate with HAVING and on a window with QUALIFY, or compute it in a subquery`
        : 'HAVING needs GROUP BY or an aggregate; use WHERE',
    );
  return block;
}

export function uncollated(given: Expr): Expr {
  const expr = bare(given);
  return expr.type === 'CollateExpr' ? uncollated(expr.expr) : expr;
}

/** A term of GROUP BY or ORDER BY, which may refer to an item of the select list. */
export function referredTerm(binder: QueryBinder, given: Expr, item: Term | undefined): Term {
  if (item === undefined) return binder.term(given);
  const expr = bare(given);
  return expr.type === 'CollateExpr'
    ? collated(item, expr.collation.toLowerCase().replace(/\W/g, ''))
    : item;
}

/** Null unless LIMIT and OFFSET are plain integers. */
export function limitOf(select: Select): RowLimit | null {
  const limit = select.limit ? integerOf(select.limit.expr) : -1;
  const offset = select.limit?.offset ? integerOf(select.limit.offset) : 0;
  if (limit == null || offset == null) return null;
  return {
    offset: Math.min(Math.max(offset, 0), noLimit),
    limit: limit < 0 ? noLimit : Math.min(limit, noLimit),
  };
}

export const isLimited = ({ offset, limit }: RowLimit): boolean => offset > 0 || limit < noLimit;
