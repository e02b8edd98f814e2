/** Tells whether a query read its rows in the order that the command chooses for tables of these sizes. */
import type { AstNode } from 'sqlite3-parser';
import type { LoweredQuery } from './planner/lower.ts';
import { splitQuery } from './planner/split.ts';
import { oneItemBytesMax } from './planner/stages/one-item.ts';
import type { RowOrder } from './planner/stages/stage.ts';
import { findNode } from './planner/syntax.ts';
import { keepsFileOrder, type PlanKnowledge } from './stages/advice.ts';

/** @param rowOrder - Null for a single job, whose input is the first table. */
export function hasDefaultOrder(
  query: LoweredQuery,
  tables: PlanKnowledge['tables'],
  rowOrder: RowOrder | null,
): boolean {
  const { text, select, names } = query;
  const canSplit = (table: string): boolean =>
    typeof splitQuery(text, select, names, table) !== 'string';
  const isFileOrder = keepsFileOrder({ canSplit, bytesMax: oneItemBytesMax(query) }, tables);
  const hasSubquery = findNode(select.select, isSubquery) !== undefined;
  // Such a subquery makes its own rows, as json_each does. Stages sort them, and a single job does not.
  if (hasSubquery && tables.length === 1 && canSplit(tables[0]!.name)) return false;
  if (rowOrder !== null) return isFileOrder === (rowOrder === 'file');
  // SQLite's order of joins depends on which table is the input, and the submitter selects that.
  if (!canSplit(tables[0]!.name)) return isFileOrder && tables.length === 1;
  // A split job sorts its result, but its subqueries read the linked tables in file order.
  return !isFileOrder && !hasSubquery;
}

function isSubquery({ type }: AstNode): boolean {
  return type === 'Select' || type === 'InTableExpr';
}
