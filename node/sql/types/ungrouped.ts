/** Finds the columns of a grouped query that SQLite would read from an arbitrary row. */
import type { AstNode, Expr, Select, SelectFrom } from 'sqlite3-parser';
import { functionName, isAggregate } from '../allowed-functions.ts';
import { positionOf, type SqlField, type SqlNames } from '../names.ts';
import { bare, childrenOf, findNode, folded, isCall } from '../syntax.ts';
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

/** A selected column that is neither grouped nor aggregated. Next to min or max, its row is defined. */
export function ungroupedColumn(core: SelectFrom, names: SqlNames): Expr | undefined {
  const selected = names.results.get(core)!.flatMap(({ expr }) => expr ?? []);
  const picksRow = (node: AstNode): boolean =>
    isCall(node) && /^(min|max)$/.test(functionName(node));
  if (!core.groupBy || selected.some((expr) => findNode(expr, picksRow))) return undefined;
  const grouped = groupedFields(core, names);
  return selected
    .map(bare)
    .find((expr) => names.fields.has(expr) && !grouped.has(names.fields.get(expr)));
}
