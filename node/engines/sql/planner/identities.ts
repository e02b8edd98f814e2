/** Tells which expressions of a query are the same, whatever their spelling. */
import type { AstNode, Expr } from 'sqlite3-parser';
import { functionName } from './allowed-functions.ts';
import type { SqlNames } from './names.ts';
import { bare, folded, isCall, isExpr } from './syntax.ts';

export type Identities = {
  /** Strips the parentheses from an expression, and resolves it if it is an alias. */
  readonly meaning: (expr: Expr) => Expr;
  /** Returns the same number for equal expressions. */
  readonly identity: (expr: Expr) => number;
};

/** Node types whose text is case-insensitive, such as `TRUE`, `1E3` and `x'AB'`. */
const caseless = ['Id', 'NumericLiteral', 'BlobLiteral'];

export function identitiesOf(names: SqlNames): Identities {
  const meaning = (expr: Expr): Expr => bare(names.aliases.get(bare(expr)) ?? expr);
  const numbers = new Map<unknown, number>();
  const numberOf = (key: unknown): number => {
    if (!numbers.has(key)) numbers.set(key, numbers.size);
    return numbers.get(key)!;
  };
  const known = new Map<Expr, number>();
  const identity = (given: Expr): number => {
    const expr = meaning(given);
    const part = (key: string, value: unknown): unknown => {
      if (key === 'span') return undefined;
      if (key === 'name' && isCall(expr)) return functionName(expr);
      const node = value as AstNode | undefined;
      if (node?.type === 'Type') return folded(node.name);
      if (typeof value === 'string' && caseless.includes(expr.type)) return folded(value);
      return key !== '' && typeof node?.type === 'string' && isExpr(node) ? identity(node) : value;
    };
    if (!known.has(expr))
      known.set(expr, numberOf(names.fields.get(expr) ?? JSON.stringify(expr, part)));
    return known.get(expr)!;
  };
  return { meaning, identity };
}
