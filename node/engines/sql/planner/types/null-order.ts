/** Finds the values whose NULLs would fill the top of `ORDER BY … LIMIT`, where DuckDB sorts them last. */

import type { AstNode, Select } from 'sqlite3-parser';
import { functionName } from '../allowed-functions.ts';
import type { SqlNames, SqlOrigin } from '../names.ts';
import { argumentsOf, childrenOf, findNode, isCall } from '../syntax.ts';
import { isWrittenAggregate } from './dialect-functions.ts';

export type LeadingNulls = {
  /** File columns whose missing values would sort first. */
  readonly origins: readonly SqlOrigin[];
  /** A call of `lag` or `lead`, which is NULL at the edge of its window. */
  readonly shift?: AstNode | undefined;
};

export function leadingNulls(select: Select, names: SqlNames): LeadingNulls {
  const [term] = select.orderBy ?? [];
  if (!select.limit || !term || term.order === 'Desc' || term.nulls) return { origins: [] };
  const output = names.results.get(select.select)![names.places.get(term.expr) ?? -1];
  const nodes = nullableParts(output?.expr ?? term.expr);
  const originsOf = (node: AstNode): readonly SqlOrigin[] => names.fields.get(node)?.origins ?? [];
  const origins = new Set(output && !output.expr ? output.origins : nodes.flatMap(originsOf));
  // A condition on a column almost always removes its NULLs, or asks for them.
  findNode(select, (core) => {
    if (core.type === 'SelectFrom' && core.whereClause)
      findNode(core.whereClause, (node) => {
        for (const origin of originsOf(names.aliases.get(node) ?? node)) origins.delete(origin);
        return false;
      });
    return false;
  });
  const shift = nodes.find(
    (node) =>
      isCall(node) && /^(lag|lead)$/.test(functionName(node)) && argumentsOf(node).length < 3,
  );
  return { origins: [...origins], shift };
}

/** The parts of an expression that make it NULL if they are; for an aggregate, in all rows of a group. */
function nullableParts(node: AstNode): readonly AstNode[] {
  const isNullable = isCall(node)
    ? propagatesNull(functionName(node))
    : node.type === 'BinaryExpr'
      ? /^(Add|Subtract|Multiply|Divide)$/.test(node.op)
      : /^(Unary|Parenthesized|Cast|Collate)Expr$/.test(node.type);
  return isNullable ? childrenOf(node).flatMap(nullableParts) : [node];
}

function propagatesNull(name: string): boolean {
  // Counts, `total` and the JSON aggregates have a value even if all their inputs are NULL.
  return isWrittenAggregate(name, false)
    ? !/count|^total$|^json/.test(name)
    : /^(round|abs)$/.test(name);
}
