/** Decides up to which size a query that cannot be split is better run unchanged, in one item. */

import type { AstNode, Expr } from 'sqlite3-parser';
import { itemBytesMax } from '../../../../../protocol/params.ts';
import { plannerFeatures } from '../../features.ts';
import type { LoweredQuery } from '../lower.ts';
import { joinBits, joinType } from '../names.ts';
import { findNode } from '../syntax.ts';
import { hasOneRow } from '../types/ungrouped.ts';
import { QueryBinder } from './binder.ts';
import { uncollated } from './block.ts';

/** About 10,000 rows, whose pairs an item has enough fuel to compare. */
const quadraticBytesMax = 256 * 1024;

/**
 * One item keeps the order of the files. But there, SQLite evaluates a correlated subquery again for
 * each row, and compares all pairs of rows in a join on computed keys. Stages do neither.
 */
export function oneItemBytesMax(query: LoweredQuery): number {
  const binder = new QueryBinder(query);
  const readsColumns = (key: Expr): boolean => binder.outerFields(key).length > 0;
  const isComputed = (key: Expr): boolean => !query.names.fields.has(uncollated(key));
  const hasComputedKey = (node: AstNode): boolean =>
    node.type === 'BinaryExpr' &&
    node.op === 'Equals' &&
    [node.left, node.right].every(readsColumns) &&
    [node.left, node.right].some(isComputed);
  const isQuadratic = (node: AstNode): boolean => {
    if (node.type === 'SubqueryExpr') return readsColumns(node);
    const conditions =
      node.type === 'ExistsExpr'
        ? [node]
        : node.type === 'SelectFrom' && node.from?.joins
          ? [node.from, node.whereClause]
          : [];
    return conditions.some((one) => one && findNode(one, hasComputedKey));
  };
  // SQLite builds no index on a subquery that a right or full join preserves. A query that shows the
  // order of its files keeps it for as long as it has the fuel.
  const isUnindexed = (node: AstNode): boolean =>
    node.type === 'JoinedSelectTable' &&
    (joinType(node) & joinBits.right) !== 0 &&
    query.names.sources.get(node.table)?.file === undefined;
  if (
    binder.unsupported === null &&
    plannerFeatures(query.versions).corrections &&
    (query.select.orderBy || hasOneRow(query.select)) &&
    findNode(query.select, isUnindexed)
  )
    return quadraticBytesMax / 16;
  return binder.unsupported === null && findNode(query.select, isQuadratic)
    ? quadraticBytesMax
    : itemBytesMax;
}
