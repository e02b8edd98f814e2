/** Finds the names in HAVING and ORDER BY that mean an alias although a column has the same name. */
import type { AstNode, Expr, Select } from 'sqlite3-parser';
import { functionName, isAggregate } from '../allowed-functions.ts';
import { positionOf, type SqlField, type SqlNames } from '../names.ts';
import { childrenOf, findNode, folded, isCall } from '../syntax.ts';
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
    const keys = (core.groupBy ?? []).map(
      (key) => outputs[(positionOf(key) ?? 0) - 1]?.expr ?? names.aliases.get(key) ?? key,
    );
    const grouped = new Set<SqlField | undefined>();
    for (const key of new Set(keys))
      findNode(key, (node) => {
        grouped.add(names.fields.get(node));
        return false;
      });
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
