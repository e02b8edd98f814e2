/** Finds the columns of a grouped query that SQLite would read from an arbitrary row. */
import type { AstNode, Expr, Select, SelectFrom } from 'sqlite3-parser';
import { functionName, isAggregate } from '../allowed-functions.ts';
import { positionOf, type SqlField, type SqlNames } from '../names.ts';
import { childrenOf, findNode, folded, isCall, type SqlCall } from '../syntax.ts';
import { dialectFunctions } from './dialect-functions.ts';

function isAggregateCall(node: AstNode): boolean {
  return (
    isCall(node) &&
    (isAggregate(node) || (dialectFunctions.get(functionName(node))?.kind ?? 'scalar') !== 'scalar')
  );
}

/**
 * In `select sum(x) as x … having x > 2`, SQLite would test the column x of an arbitrary row. Unless
 * that column is grouped, DuckDB takes the alias. Returns the expression for each such name.
 */
export function shadowedAliases(select: Select, names: SqlNames): ReadonlyMap<AstNode, Expr> {
  const found = new Map<AstNode, Expr>();
  findNode(select, (query) => {
    const core = query.type === 'Select' && !query.compounds ? query.select : query;
    if (core.type !== 'SelectFrom') return false;
    const clauses =
      query.type === 'Select' ? core.groupBy && query.orderBy : core.having && [core.having];
    if (clauses === undefined) return false;
    const outputs = names.results.get(core)!;
    const aggregates = new Map(
      outputs
        .toReversed()
        .flatMap(({ alias, expr }) =>
          alias && findNode(expr!, isAggregateCall) ? [[folded(alias), expr!] as const] : [],
        ),
    );
    const grouped = groupedFields(core, names);
    const visit = (node: AstNode): void => {
      const field = names.fields.get(node);
      const aliased = node.type === 'Id' ? aggregates.get(folded(node.name)) : undefined;
      if (aliased && field && !grouped.has(field)) found.set(node, aliased);
      if (node.type !== 'Select' && !isAggregateCall(node)) childrenOf(node).forEach(visit);
    };
    for (const clause of clauses) visit(clause);
    return false;
  });
  return found;
}

function groupedFields(core: SelectFrom, names: SqlNames): ReadonlySet<SqlField | undefined> {
  const outputs = names.results.get(core)!;
  const keys = (core.groupBy ?? []).map(
    (key) => outputs[(positionOf(key) ?? 0) - 1]?.expr ?? names.aliases.get(key) ?? key,
  );
  const grouped = new Set<SqlField | undefined>();
  for (const key of new Set(keys))
    findNode(key, (node) => {
      grouped.add(names.fields.get(node));
      return false;
    });
  return grouped;
}

/** The nodes of an expression that are evaluated once per group: not inside aggregates or subqueries. */
function perGroup(node: AstNode): readonly AstNode[] {
  if (node.type === 'Select') return [];
  return isGroupAggregate(node) ? [node] : [node, ...childrenOf(node).flatMap(perGroup)];
}

function isGroupAggregate(node: AstNode): node is SqlCall {
  return isCall(node) && isAggregateCall(node) && node.filterOver?.overClause === undefined;
}

/**
 * Where an aggregate query selects a column that is neither grouped nor aggregated. Next to a single
 * min or max, that column's row is defined.
 */
export function ungroupedColumn(core: SelectFrom, names: SqlNames): AstNode | undefined {
  const outputs = names.results.get(core)!;
  const nodes = outputs.flatMap(({ expr }) => (expr ? perGroup(expr) : []));
  const aggregates = nodes.filter(isGroupAggregate).map(functionName);
  if (!core.groupBy && aggregates.length === 0) return undefined;
  if (aggregates.filter((name) => name === 'min' || name === 'max').length === 1) return undefined;
  const grouped = groupedFields(core, names);
  const positions = new Set(core.groupBy?.map(positionOf));
  if (outputs.some((one, at) => !one.expr && !grouped.has(one) && !positions.has(at + 1)))
    return core.columns.find(({ type }) => type !== 'ExprResultColumn');
  // A column of an enclosing query is constant here.
  const own = new Set<SqlField | undefined>();
  if (core.from)
    findNode(core.from, (node) => {
      for (const field of names.sources.get(node)?.fields ?? []) own.add(field);
      return false;
    });
  return nodes.find((node) => {
    const field = names.fields.get(node);
    return own.has(field) && !grouped.has(field);
  });
}
