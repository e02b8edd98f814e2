/** Finds the columns of a grouped query that SQLite would read from an arbitrary row. */

import type { AstNode, Expr, Select, SelectFrom } from 'sqlite3-parser';
import { functionName, isAggregate } from '../allowed-functions.ts';
import { identitiesOf } from '../identities.ts';
import { positionOf, type SqlField, type SqlNames } from '../names.ts';
import {
  childrenOf,
  coresOf,
  findNode,
  folded,
  integerOf,
  isCall,
  isExpr,
  type SqlCall,
} from '../syntax.ts';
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
  const own = ownFields(core, names);
  return nodes.find((node) => {
    const field = names.fields.get(node);
    return own.has(field) && !grouped.has(field);
  });
}

/** A column of an enclosing query is not among them: it is constant here. */
function ownFields({ from }: SelectFrom, names: SqlNames): ReadonlySet<SqlField | undefined> {
  const own = new Set<SqlField | undefined>();
  if (from)
    findNode(from, (node) => {
      for (const field of names.sources.get(node)?.fields ?? []) own.add(field);
      return false;
    });
  return own;
}

/**
 * Like `ungroupedColumn`, but in all clauses after grouping, and a key covers only its whole expression.
 * The columns of a `*` are represented by their SELECT.
 * @param followsExtreme - Whether a single min or max defines the row, as it does in SQLite.
 */
export function looseColumns(
  select: Select,
  names: SqlNames,
  shadowed: ReadonlyMap<AstNode, Expr>,
  followsExtreme: boolean,
): readonly AstNode[] {
  const { identity, meaning } = identitiesOf(names);
  const found: AstNode[] = [];
  for (const core of coresOf(select)) {
    if (core.type !== 'SelectFrom') continue;
    const outputs = names.results.get(core)!;
    const order = select.compounds ? [] : (select.orderBy ?? []);
    const clauses = [core.columns, core.having ?? [], core.windowClause ?? [], order].flat();
    const aggregates = clauses.flatMap(perGroup).filter(isGroupAggregate);
    const extremes = new Set(
      aggregates.filter((call) => /^(min|max)$/.test(functionName(call))).map(identity),
    );
    if ((!core.groupBy && aggregates.length === 0) || (followsExtreme && extremes.size === 1))
      continue;
    const keys = new Set<unknown>();
    for (const term of core.groupBy ?? []) {
      const output = outputs[(positionOf(term) ?? 0) - 1];
      const key = meaning(output?.expr ?? term);
      keys
        .add(output)
        .add(identity(key))
        .add(names.fields.get(key.type === 'CollateExpr' ? key.expr : key));
    }
    if (outputs.some((one) => !one.expr && !keys.has(one))) found.push(core);
    const own = ownFields(core, names);
    const isOwn = (field: SqlField | undefined): boolean =>
      own.has(field) || field?.sides?.some(isOwn) === true;
    const loose = (node: AstNode): readonly AstNode[] => {
      if (
        isGroupAggregate(node) ||
        shadowed.has(node) ||
        (isExpr(node) && keys.has(identity(node)))
      )
        return [];
      const field = names.fields.get(node);
      return isOwn(field) && !keys.has(field) ? [node] : childrenOf(node).flatMap(loose);
    };
    found.push(...clauses.flatMap(loose));
  }
  return found;
}

/** Whether a query has at most one row, whatever its tables hold. */
export function hasOneRow({ select: core, compounds, limit }: Select): boolean {
  if (limit && integerOf(limit.expr) === 1) return true;
  if (compounds || core.type !== 'SelectFrom') return false;
  return !core.from || (!core.groupBy && core.columns.flatMap(perGroup).some(isGroupAggregate));
}

/** Whether a query selects from nothing but a subquery or a WITH table that has at most one row. */
export function readsOneRow({ select: core, compounds }: Select, names: SqlNames): boolean {
  if (compounds || core.type !== 'SelectFrom' || !core.from?.select || core.from.joins)
    return false;
  const source = names.sources.get(core.from.select)?.select;
  return source !== undefined && hasOneRow(source);
}

/** The only item of a SELECT that just filters and joins, if an aggregate can take its place. */
export function plainItem(
  { select: core, compounds, limit, orderBy }: Select,
  names: SqlNames,
): Expr | undefined {
  if (
    core.type !== 'SelectFrom' ||
    (compounds ?? limit ?? orderBy ?? core.groupBy ?? core.distinctness)
  )
    return undefined;
  const [{ expr, alias } = {}] = names.results.get(core)!;
  const own = ownFields(core, names);
  const isPlain = expr && !alias && !findNode(expr, ({ type }) => type === 'FunctionTail');
  return isPlain && findNode(expr, (node) => own.has(names.fields.get(node))) ? expr : undefined;
}
