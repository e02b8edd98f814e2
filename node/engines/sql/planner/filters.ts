/** Finds the WHERE conditions that the engine can test itself, before SQLite sees a row. */
import type { Expr } from 'sqlite3-parser';
import type { SqlOrigin } from './names.ts';
import type { SqlFilter } from './parameters.ts';
import { bare, numberText } from './syntax.ts';
import { storageType } from './types/typed.ts';

const below = 1;
const equal = 2;
const above = 4;
const missing = 8;
const accepted: Readonly<Record<string, number>> = {
  Less: below,
  LessEquals: below | equal,
  Equals: equal,
  Greater: above,
  GreaterEquals: above | equal,
  NotEquals: below | above,
};
/** The engine tries the constants one by one. For more than this, SQLite's index is faster. */
const constantCountMax = 12;

type ColumnOf = (expr: Expr) => SqlOrigin | undefined;

/** @param columnOf - Returns the input column that an expression refers to, if it is a plain column. */
export function scanFilters(
  where: Expr | undefined,
  columnOf: ColumnOf,
): { filters: SqlFilter[]; tested: Expr[]; rest: Expr[] } {
  const found = { filters: [] as SqlFilter[], tested: [] as Expr[], rest: [] as Expr[] };
  for (const condition of where === undefined ? [] : conditionsOf(where)) {
    const filters = filtersOf(condition, columnOf);
    if (filters.every((filter) => filter !== null)) {
      found.filters.push(...filters);
      found.tested.push(condition);
    } else found.rest.push(condition);
  }
  return found;
}

function conditionsOf(where: Expr): Expr[] {
  const expr = bare(where);
  if (expr.type !== 'BinaryExpr' || expr.op !== 'And') return [expr];
  return [...conditionsOf(expr.left), ...conditionsOf(expr.right)];
}

function filtersOf(expr: Expr, columnOf: ColumnOf): (SqlFilter | null)[] {
  const filter = (operand: Expr, bits: number, values: readonly Expr[] = []): SqlFilter | null => {
    const column = columnOf(operand);
    if (column === undefined) return null;
    const constants = values.map((value) => constantFor(column, bare(value)));
    return constants.every((one) => one !== null) ? [column.index, bits, constants] : null;
  };
  switch (expr.type) {
    case 'IsNullExpr':
      return [filter(expr.expr, missing)];
    case 'NotNullExpr':
      return [filter(expr.expr, equal)];
    case 'BetweenExpr': {
      const { lhs, start, end } = expr;
      if (expr.not) return [null];
      return [filter(lhs, above | equal, [start]), filter(lhs, below | equal, [end])];
    }
    case 'InListExpr': {
      const { lhs, rhs = [] } = expr;
      if (rhs.length === 0 || rhs.length > constantCountMax) return [null];
      return expr.not
        ? rhs.map((one) => filter(lhs, below | above, [one]))
        : [filter(lhs, equal, rhs)];
    }
    case 'BinaryExpr': {
      const { left, op, right } = expr;
      if (right.type === 'NullLiteral' && (op === 'Is' || op === 'IsNot'))
        return [filter(left, op === 'Is' ? missing : equal)];
      const bits = accepted[op];
      if (bits === undefined) return [null];
      const mirrored = (bits & equal) | (bits & below ? above : 0) | (bits & above ? below : 0);
      return [filter(left, bits, [right]) ?? filter(right, mirrored, [left])];
    }
    default:
      return [null];
  }
}

/** Accepts only a constant of the column's type, because SQLite would convert any other. */
function constantFor(column: SqlOrigin, expr: Expr): string | null {
  if (storageType(column) === 'text') return expr.type === 'StringLiteral' ? expr.value : null;
  const text = numberText(expr);
  return text !== null && /^-?[\d.]{1,18}(e[+-]?\d+)?$/i.test(text) ? text : null;
}
