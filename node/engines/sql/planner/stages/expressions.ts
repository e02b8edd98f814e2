/** Converts the syntax tree of an expression to a term. Every operation gets its own parentheses. */
import type {
  Expr,
  FrameBound,
  Operator,
  Over,
  Select,
  SortedColumn,
  Window,
} from 'sqlite3-parser';
import { functionName } from '../allowed-functions.ts';
import { argumentsOf, errorAt, folded, isCall, quoted, type SqlCall, textOf } from '../syntax.ts';
import {
  clause,
  collated,
  equality,
  newTerm,
  operands,
  orderClause,
  type SortTerm,
  separated,
  sql,
  type Term,
  type TermPiece,
  type TermType,
} from './terms.ts';

/** What an expression needs from the query around it. */
export type TermScope = {
  readonly text: string;
  readonly term: (expr: Expr) => Term;
  /** An argument that becomes part of a JSON value, with the mark that SQLite gives nested JSON. */
  readonly json: (argument: Expr) => Term;
  readonly subquery: (select: Select, use: 'exists' | 'in' | 'value') => Term;
  /** A window, followed by the named windows that it extends. */
  readonly windows: (over: Over) => readonly Window[];
};

const operators: Readonly<Record<Operator, string>> = {
  Add: '+',
  And: 'and',
  ArrowRight: '->',
  ArrowRightShift: '->>',
  BitwiseAnd: '&',
  BitwiseOr: '|',
  Concat: '||',
  Divide: '/',
  Equals: '=',
  Greater: '>',
  GreaterEquals: '>=',
  Is: 'is',
  IsNot: 'is not',
  LeftShift: '<<',
  Less: '<',
  LessEquals: '<=',
  Modulus: '%',
  Multiply: '*',
  NotEquals: '<>',
  Or: 'or',
  RightShift: '>>',
  Subtract: '-',
};
const prefixes = { BitwiseNot: '~', Negative: '-', Not: 'not ', Positive: '+' } as const;

/** @param expr - Not a column, and not in parentheses unless it is a row value. */
export function termOfExpr(expr: Expr, scope: TermScope): Term {
  const { term } = scope;
  const not = 'not' in expr && expr.not ? ' not' : '';
  const optional = (keyword: string, operand: Expr | undefined): TermPiece[] =>
    clause(keyword, operand ? [term(operand)] : []);
  if (isCall(expr)) return callTerm(expr, scope);
  switch (expr.type) {
    case 'BinaryExpr':
      if (expr.op === 'Equals') return equality(term(expr.left), term(expr.right));
      return sql`(${term(expr.left)} ${operators[expr.op]} ${term(expr.right)})`;
    case 'UnaryExpr': {
      const operand = term(expr.expr);
      const result = sql`(${prefixes[expr.op]}${operand})`;
      return expr.op === 'Positive' ? { ...result, collation: operand.collation } : result;
    }
    case 'BetweenExpr':
      return sql`(${term(expr.lhs)}${not} between ${term(expr.start)} and ${term(expr.end)})`;
    case 'LikeExpr':
      return sql`(${term(expr.lhs)}${not} ${folded(expr.op)} ${term(expr.rhs)}${optional('escape', expr.escape)})`;
    case 'IsNullExpr':
      return sql`(${term(expr.expr)} is null)`;
    case 'NotNullExpr':
      return sql`(${term(expr.expr)} is not null)`;
    case 'InListExpr':
      return sql`(${term(expr.lhs)}${not} in (${separated((expr.rhs ?? []).map(term))}))`;
    case 'ParenthesizedExpr':
      return sql`(${separated(expr.exprs.map(term))})`;
    case 'CaseExpr': {
      const branches = expr.whenThenPairs.map(
        (pair) => sql` when ${term(pair.when)} then ${term(pair.then)}`,
      );
      return sql`case${optional('', expr.base)}${branches}${optional('else', expr.elseExpr)} end`;
    }
    case 'CastExpr': {
      const operand = term(expr.expr);
      const affinity = affinityOf(folded(expr.typeName?.name ?? ''));
      return { ...sql`cast(${operand} as ${affinity})`, affinity, collation: operand.collation };
    }
    case 'CollateExpr':
      return collated(term(expr.expr), folded(expr.collation).replace(/\W/g, ''));
    case 'InSelectExpr':
      return sql`(${term(expr.lhs)}${not} in (${scope.subquery(expr.rhs, 'in')}))`;
    case 'ExistsExpr':
      return sql`exists (${scope.subquery(expr.select, 'exists')})`;
    case 'SubqueryExpr': {
      const subquery = scope.subquery(expr.select, 'value');
      return { ...sql`(${subquery})`, affinity: subquery.affinity };
    }
    case 'StringLiteral':
      return newTerm([textOf(scope.text, expr.span)]);
    case 'Id':
    case 'NullLiteral':
    case 'NumericLiteral':
    case 'BlobLiteral':
      return newTerm([folded(textOf(scope.text, expr.span))]);
    default:
      throw errorAt('SQL_UNSUPPORTED', expr.span, 'this expression cannot run in stages');
  }
}

/** SQLite's rules for the name of a type. */
function affinityOf(name: string): TermType['affinity'] {
  if (name.includes('int')) return 'integer';
  if (/char|clob|text/.test(name)) return 'text';
  if (name.includes('blob')) return 'blob';
  return /real|floa|doub/.test(name) ? 'real' : 'numeric';
}

export function sortTerm({ order, nulls }: SortedColumn, term: Term): SortTerm {
  const isDescending = order === 'Desc';
  return {
    term,
    isDescending,
    areNullsLast: nulls === undefined ? isDescending : nulls === 'Last',
  };
}

/** The arguments are its first operands. In an aggregate, the filter is the last one. */
function callTerm(call: SqlCall, { term, json, windows }: TermScope): Term {
  const sorted = (columns: readonly SortedColumn[] = []): TermPiece[] =>
    orderClause(columns.map((column) => sortTerm(column, term(column.expr))));
  const { distinctness, orderBy } =
    call.type === 'FunctionCallExpr' ? call : ({} as Partial<Record<string, never>>);
  const { filterClause, overClause } = call.filterOver ?? {};
  if (orderBy?.type === 'WithinGroupFunctionCallOrder')
    throw errorAt('SQL_UNSUPPORTED', call.span, 'this function has no WITHIN GROUP');
  const name = functionName(call);
  const list = separated(
    argumentsOf(call).map(
      /^json_((group_)?(array|object)|set|insert|replace|quote)$/.test(name) ? json : term,
    ),
  );
  const start = `${/^[^\W_]*_\w*$/.test(name) ? name : quoted(name)}(${distinctness === 'Distinct' ? 'distinct ' : ''}`;
  const { collation, isCollated } = newTerm(list);
  const parts = [start, ...list, ...sorted(orderBy?.columns), ')'];
  if (filterClause !== undefined) parts.push(' filter (where ', term(filterClause), ')');
  if (overClause === undefined) return newTerm(parts, { collation, isCollated });

  const chain = windows(overClause);
  const keys = chain.find((one) => one.partitionBy)?.partitionBy?.map(term) ?? [];
  const order = sorted(chain.find((one) => one.orderBy)?.orderBy);
  const { length } = operands({ parts });
  parts.push(' over (', ...clause('partition by', keys), ...order);
  const frame = chain.find((one) => one.frameClause)?.frameClause;
  if (frame !== undefined) {
    const bound = (one: FrameBound | undefined): Term =>
      sql`${one && 'expr' in one ? term(one.expr) : ''}${keywords((one?.type ?? 'CurrentRow').replace('FrameBound', ''))}`;
    parts.push(sql`${keywords(frame.mode)} between ${bound(frame.start)} and ${bound(frame.end)}`);
    if (frame.exclude !== undefined) parts.push(` exclude${keywords(frame.exclude)}`);
  }
  const window = { start: length, end: length + keys.length, isOrdered: order.length > 0 };
  return newTerm([...parts, ')'], { collation, isCollated, window });
}

/** The parser's `UnboundedPreceding` is ` unbounded preceding`. */
const keywords = (name: string): string => folded(name.replace(/[A-Z]/g, ' $&'));
