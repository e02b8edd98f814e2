/** Finds the queries for which the released engine has a known fault. */
import type { AstNode, Expr, Select } from 'sqlite3-parser';
import { plannerFeatures } from '../features.ts';
import type { QuerySettings } from '../settings.ts';
import { functionName } from './allowed-functions.ts';
import { identitiesOf } from './identities.ts';
import type { LoweredQuery } from './lower.ts';
import { positionOf } from './names.ts';
import { orderDependent } from './stages/groups.ts';
import { bare, findNode, isCall, operandsOf } from './syntax.ts';

export const sqliteAdvice = 'To accept SQLite’s answer, add --dialect sqlite';

/** What would go wrong in a single job but not in stages, and how to avoid it; null if nothing. */
export function singleJobFault(query: LoweredQuery, isSplit: boolean): string | null {
  // The earlier versions keep their choice of plans.
  if (!plannerFeatures(query.versions).corrections) return null;
  if (isSplit)
    return comparesJsonKey(query)
      ? 'a group key from json_each would equal a string with the same digits; cast the key to one type'
      : null;
  const { select, names } = query;
  const isList = (node: AstNode): boolean =>
    (node.type === 'InListExpr' || node.type === 'InSelectExpr') &&
    !node.not &&
    names.fields.has(bare(node.lhs));
  // The engine looks up each value of the list in turn, instead of scanning the file.
  return hasFilter(select, isList) && takesFileOrder(select)
    ? 'a filter with IN would change the order in which the query takes the rows; add ORDER BY'
    : null;
}

/** Why the result is likely to be wrong in any plan; null if it is not, or if the user has named a dialect. */
export function mistakeIn(query: LoweredQuery, { dialect }: QuerySettings): string | null {
  if (dialect !== undefined || !plannerFeatures(query.versions).corrections) return null;
  const mistake = followsOrTerms(query)
    ? 'a filter with OR changes the order of the rows that a function without ORDER BY takes; add ORDER BY, or write the filter with IN'
    : query.warnings[0];
  return mistake === undefined ? null : `${mistake}. ${sqliteAdvice}`;
}

/** Whether a function takes its rows in the order of the terms of an OR, which stages do not prevent. */
function followsOrTerms({ select, names }: LoweredQuery): boolean {
  const isLookup = (given: Expr): boolean => {
    const node = bare(given);
    if (node.type !== 'BinaryExpr') return false;
    const sides = [node.left, node.right];
    if (node.op === 'Equals') return sides.some((side) => names.fields.has(bare(side)));
    return node.op === 'Or' ? sides.every(isLookup) : node.op === 'And' && sides.some(isLookup);
  };
  const isChoice = (node: AstNode): boolean =>
    node.type === 'BinaryExpr' && node.op === 'Or' && isLookup(node);
  return hasFilter(select, isChoice) && takesFileOrder(select);
}

/** After the groups are merged, such a key has lost the affinity that keeps SQLite from converting it. */
function comparesJsonKey({ select, names }: LoweredQuery): boolean {
  const core = select.select;
  if (core.type !== 'SelectFrom') return false;
  const { meaning } = identitiesOf(names);
  const fieldOf = (expr: Expr) => names.fields.get(meaning(expr));
  const keys = (core.groupBy ?? [])
    .map((term) => fieldOf(names.outputs.all[(positionOf(term) ?? 0) - 1]?.expr ?? term))
    .filter((field) => field !== undefined && field.column === undefined);
  const isComparison = (node: AstNode): boolean => {
    if (!/^(Binary|Between|InList|Case)Expr$/.test(node.type)) return false;
    const typed = operandsOf(node).filter(
      (one) => fieldOf(one) || meaning(one).type === 'CastExpr',
    );
    return typed.length > 1 && typed.some((one) => keys.includes(fieldOf(one)));
  };
  const clauses = [core.columns, core.having ?? [], select.orderBy ?? []].flat();
  return clauses.some((clause) => findNode(clause, isComparison));
}

function hasFilter(select: Select, test: (node: AstNode) => boolean): boolean {
  const filters = (node: AstNode): boolean =>
    node.type === 'SelectFrom' && !!node.whereClause && !!findNode(node.whereClause, test);
  return findNode(select, filters) !== undefined;
}

/** Whether a function depends on the order of its rows, which no ORDER BY of a subquery or a named window may give. */
function takesFileOrder(select: Select): boolean {
  const sorts = (node: AstNode): boolean => !!findNode(node, ({ type }) => type === 'SortedColumn');
  const givesOrder = (node: AstNode): boolean =>
    node.type === 'Select'
      ? node !== select && node.orderBy !== undefined
      : node.type === 'SelectFrom' && (node.windowClause ?? []).some(sorts);
  const isUnordered = (node: AstNode): boolean =>
    isCall(node) && orderDependent.test(functionName(node)) && !sorts(node);
  return !findNode(select, givesOrder) && !!findNode(select, isUnordered);
}
