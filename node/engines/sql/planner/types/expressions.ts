/** Infers the type of an expression, and rewrites it for the engine. */

import type {
  AstNode,
  BinaryExpr,
  CaseExpr,
  Expr,
  Id,
  InTableExpr,
  QualifiedExpr,
  Select,
  UnaryExpr,
} from 'sqlite3-parser';
import { fits64Bits } from '../../../reader/cells/numbers.ts';
import { functionName } from '../allowed-functions.ts';
import {
  argumentsOf,
  bare,
  isCall,
  numberText,
  operandsOf,
  type SqlCall,
  type SqlEdit,
  type SqlRange,
} from '../syntax.ts';
import { typeCall, typeCast } from './calls.ts';
import { type ComparisonSite, comparable } from './compare.ts';
import { dateArithmetic, scaledInterval } from './dates.ts';
import { type DialectCall, refuseAt } from './definition.ts';
import { isWrittenAggregate, lowerCall } from './dialect-functions.ts';
import { formulaOf, formulaSteps, formulaText, withoutOverflow } from './formulas.ts';
import { listValue } from './lists.ts';
import { unified } from './strict.ts';
import {
  asCondition,
  asPlain,
  asString,
  commonType,
  computed,
  converted,
  isDecimal,
  isExactNumber,
  mayBeInteger,
  numberOperand,
  stringLiteral,
  type TypeContext,
  type TypedExpr,
  type TypeSite,
} from './typed.ts';

/** One side of a comparison: a value, a row of values, or the columns of a subquery. */
export type ValueRow = {
  readonly values: readonly TypedExpr[];
  /** The edits that replace the values with these expressions. */
  readonly edits: (texts: readonly string[]) => readonly SqlEdit[];
};

/** The places where a dialect with strict types replaces SQLite's meaning. */
export type StrictRules = {
  /** Undefined leaves the expression to the common code. */
  readonly expression: (expr: Expr, typer: QueryTyper) => TypedExpr | undefined;
  readonly call: (call: DialectCall) => TypedExpr;
  readonly comparable: (values: readonly TypedExpr[], site: ComparisonSite) => readonly string[];
  /** The type of a column of a UNION, and the conversion of one part to it. */
  readonly unitedType: (values: readonly TypedExpr[], site: TypeSite) => TypedExpr;
  readonly toType: (value: TypedExpr, type: TypedExpr, site: TypeSite) => string;
};

/** What expressions need from the query around them. */
export type QueryTyper = TypeContext & {
  readonly strict: StrictRules | undefined;
  readonly print: (range: SqlRange, edits: readonly SqlEdit[]) => string;
  readonly typeOf: (expr: Expr) => TypedExpr;
  readonly column: (name: Id | QualifiedExpr) => TypedExpr;
  readonly subquery: (source: Select | InTableExpr) => ValueRow;
  /** The edits for a subquery that is used as a value. */
  readonly scalar: (select: Select) => readonly SqlEdit[];
  /** The edits for a part of a query that is not an expression, such as a window. */
  readonly clause: (node: AstNode) => readonly SqlEdit[];
  /** Whether the planners may have to find keys of GROUP BY among the parts of this expression. */
  readonly mayHaveKeys: (range: SqlRange) => boolean;
};

function replacing(nodes: readonly AstNode[], texts: readonly string[]): SqlEdit[] {
  return nodes.map(({ span }, at) => ({ span, text: texts[at]! }));
}

const truthOperations =
  /^(Between|In\w+|Exists|Like|IsNull|NotNull)Expr$|^(Is|Less|Greater|Not|And|Or|Equals)/;

export function typeExpr(expr: Expr, typer: QueryTyper): TypedExpr {
  const operands: TypedExpr[] = [];
  const typeOf = (operand: Expr): TypedExpr => operands[operands.push(typer.typeOf(operand)) - 1]!;
  const { strict } = typer;
  const value =
    strict?.expression(expr, { ...typer, typeOf }) ?? rewritten(expr, { ...typer, typeOf });
  if (strict && value.kind === 'unknown')
    refuseAt(
      { ...typer, span: expr.span },
      'this expression is not available in the DuckDB dialect',
    );
  const has = (flag: 'isVariable' | 'isInferred'): boolean =>
    [value, ...operands].some((one) => one[flag]);
  const readsRows =
    isCall(expr) &&
    (expr.filterOver !== undefined || isWrittenAggregate(functionName(expr), operands.length > 1));
  return {
    ...value,
    isVariable: readsRows || has('isVariable'),
    isInferred: strict
      ? value.isInferred
      : isDecimal(value) && expr.type !== 'CastExpr' && has('isInferred'),
    isTruth:
      value.isTruth ||
      truthOperations.test('op' in expr && expr.type !== 'LikeExpr' ? expr.op : expr.type),
  };
}

function rewritten(expr: Expr, typer: QueryTyper): TypedExpr {
  const { typeOf } = typer;
  const { span } = expr;
  const print = (edits: readonly SqlEdit[] = []): string => typer.print(span, edits);
  const comparison = (operands: Parameters<typeof compared>[0], isOrdered: boolean): TypedExpr =>
    computed('integer', print(compared(operands, isOrdered, typer)));
  const number = numberText(expr)?.replaceAll('_', '');
  if (number !== undefined) return numberLiteral(number, print());
  if (isCall(expr)) return call(expr, typer);
  switch (expr.type) {
    case 'Id':
    case 'QualifiedExpr':
      return typer.column(expr);
    case 'NullLiteral':
      return computed('null', print());
    case 'StringLiteral':
      return computed('text', print(), { literal: expr.value });
    case 'UnaryExpr':
      return unary(expr, typer);
    case 'BinaryExpr':
      if (/^Is/.test(expr.op) && /^(true|false)$/i.test(typeOf(expr.right).text))
        return computed(
          'integer',
          print(replacing([expr.left], [asCondition(typeOf(expr.left), typer)])),
        );
      if (!/Equals$|^(Less|Greater|Is)/.test(expr.op)) return binary(expr, typer);
      return comparison([expr.left, expr.right], /Less|Greater/.test(expr.op));
    case 'BetweenExpr':
      return comparison([expr.lhs, expr.start, expr.end], true);
    case 'InListExpr':
      return comparison([expr.lhs, ...(expr.rhs ?? [])], false);
    case 'InSelectExpr':
    case 'InTableExpr': {
      const test = comparison(
        [expr.lhs, typer.subquery(expr.type === 'InTableExpr' ? expr : expr.rhs)],
        false,
      );
      // Without the sign, SQLite searches a table for each value, and forgets its affinity and collation.
      return typer.rules.hasCorrections && !expr.not
        ? computed('integer', `(+(${test.text}))`)
        : test;
    }
    case 'CaseExpr':
      return caseExpr(expr, typer);
    case 'CastExpr':
      return typeCast(expr, typeOf(expr.expr), {
        ...typer,
        span,
        print: (texts) => print(replacing([expr.expr], texts)),
      });
    case 'ExistsExpr':
      return computed('integer', print(typer.clause(expr.select)));
    case 'SubqueryExpr': {
      const value = typer.subquery(expr.select).values[0]!;
      return computed(value.kind, print(typer.scalar(expr.select)), {
        ...value,
        fieldText: undefined,
      });
    }
    default:
      return otherExpr(expr, typer);
  }
}

function numberLiteral(digits: string, text: string): TypedExpr {
  if (/x/i.test(digits) || (/^-?\d+$/.test(digits) && fits64Bits(digits)))
    return computed('integer', text, { bound: Math.abs(Number(digits)) });
  return /e[+-]?\d{3}/i.test(digits)
    ? computed('real', text)
    : computed('constant', text, { exactText: stringLiteral(digits) });
}

function otherExpr(expr: Expr, { demand, typeOf, print }: QueryTyper): TypedExpr {
  const operands = operandsOf(expr);
  const values = operands.map(typeOf);
  const [first] = values;
  const written = (texts: readonly string[]): string =>
    print(expr.span, replacing(operands, texts));
  if (expr.type === 'ParenthesizedExpr' && values.length === 1)
    return { ...first!, text: written([first!.text]) };
  if (expr.type === 'IsNullExpr' || expr.type === 'NotNullExpr')
    return computed('integer', written([first!.text]));
  if (expr.type === 'LikeExpr' && first!.kind === 'moment') demand(first!, 'spelling');
  if (expr.type !== 'CollateExpr')
    return computed(
      expr.type === 'LikeExpr' ? 'integer' : 'unknown',
      written(values.map(asString)),
    );
  // A collation is for strings. It would replace the one that tagged values need.
  return asPlain(first!) === first!.text
    ? {
        ...first!,
        text: written([first!.text]),
        fieldText: first!.fieldText && written([first!.fieldText]),
      }
    : first!;
}

function rowOf(expr: Expr, typer: QueryTyper): ValueRow {
  const inner = bare(expr);
  const subquery = inner.type === 'SubqueryExpr' ? typer.subquery(inner.select) : undefined;
  if (subquery !== undefined && subquery.values.length > 1) return subquery;
  const parts = inner.type === 'ParenthesizedExpr' ? inner.exprs : [expr];
  return { values: parts.map(typer.typeOf), edits: (texts) => replacing(parts, texts) };
}

/** Rewrites the operands of a comparison. Rows are compared column by column. */
function compared(
  operands: readonly [Expr, ...(Expr | ValueRow)[]],
  isOrdered: boolean,
  typer: QueryTyper,
): SqlEdit[] {
  const rows = operands.map((one) => ('edits' in one ? one : rowOf(one, typer)));
  const { length } = rows[0]!.values;
  // SQLite reports rows of different widths.
  if (rows.some(({ values }) => values.length !== length)) return [];
  const site = { ...typer, span: operands[0].span, isOrdered };
  const columns = Array.from({ length }, (_, at) =>
    (typer.strict?.comparable ?? comparable)(
      rows.map(({ values }) => values[at]!),
      site,
    ),
  );
  return rows.flatMap(({ edits }, at) => edits(columns.map((texts) => texts[at]!)));
}

function call(expr: SqlCall, typer: QueryTyper): TypedExpr {
  const args = argumentsOf(expr);
  const clauses = [expr.filterOver, expr.type === 'FunctionCallExpr' ? expr.orderBy : undefined];
  const edits = clauses.flatMap((node) => (node === undefined ? [] : typer.clause(node)));
  const print = (texts: readonly string[], name?: string): string =>
    typer.print(expr.span, [
      ...edits,
      ...replacing(args, texts),
      ...(name === undefined ? [] : replacing([expr.name], [name])),
    ]);
  const name = functionName(expr);
  const site = { ...typer, span: expr.span, print };
  const row =
    args.length === 1 && /^(count|string_agg|group_concat|listagg)$/.test(name)
      ? bare(args[0]!)
      : undefined;
  const [first, ...others] = (row?.type === 'ParenthesizedExpr' ? row.exprs : args).map(
    typer.typeOf,
  );
  if (first === undefined && name === 'list_value') return listValue([], site);
  if (typer.strict && first === undefined && /^(percent_rank|cume_dist)$/.test(name))
    return computed('real', print([]));
  if (first === undefined || expr.type !== 'FunctionCallExpr') return typeCall(name, [], site);
  const { filterOver: tail, orderBy, distinctness } = expr;
  if (others.length >= args.length && distinctness !== 'Distinct')
    refuseAt(site, `${name}() takes a row of values only after DISTINCT`);
  if (name === 'count' && others.length > 0) {
    const cells = [first, ...others].map(({ text }) => text);
    return computed(
      'integer',
      print([`sort_key('${'0'.repeat(cells.length)}', ${cells.join(', ')})`]),
    );
  }
  const terms = orderBy?.type === 'SortListFunctionCallOrder' ? orderBy.columns : [];
  return (typer.strict?.call ?? lowerCall)({
    ...site,
    name,
    args: [first, ...others],
    isDistinct: distinctness === 'Distinct',
    isWindow: tail?.overClause !== undefined,
    order: terms.map((term) => ({ ...term, value: typer.typeOf(term.expr) })),
    aggregate: (other, list) =>
      `${other}(${list})${tail ? ` ${typer.print(tail.span, edits)}` : ''}`,
  });
}

function unary({ op, expr, span }: UnaryExpr, typer: QueryTyper): TypedExpr {
  const given = typer.typeOf(expr);
  const print = (text: string): string => typer.print(span, replacing([expr], [text]));
  if (op === 'Not') return computed('integer', print(asCondition(given, typer)));
  if (op === 'Positive') return { ...given, text: print(given.text), isColumn: false };
  if (op === 'Negative' && given.kind === 'interval') return scaledInterval(given, '-1');
  const value = numberOperand(given, span, typer);
  if (op === 'BitwiseNot') return computed('integer', print(asPlain(value)));
  if (typer.rules.hasCorrections && value.kind === 'integer')
    return computed(
      'integer',
      ...withoutOverflow(
        'Subtract',
        [computed('integer', '0', { bound: 0 }), value],
        ([, operand]) => print(operand!),
      ),
    );
  const negated = formulaText(formulaOf('Subtract', [computed('integer', '0'), value], false));
  if (value.kind === 'exact') return computed('exact', negated);
  const exactText = value.exactText && negated;
  return computed(isExactNumber(value) ? value.kind : 'real', print(value.text), { exactText });
}

function binary({ left, op, right, span }: BinaryExpr, typer: QueryTyper): TypedExpr {
  const given = [left, right].map(typer.typeOf);
  const print = (texts: readonly string[]): string =>
    typer.print(span, replacing([left, right], texts));
  if (op === 'And' || op === 'Or')
    return computed('integer', print(given.map((value) => asCondition(value, typer))));
  if (op === 'Concat') return concatenation(given[0]!, given[1]!, print(given.map(asString)));
  if (op.startsWith('Arrow')) {
    const [json, path] = given.map(asPlain);
    const fieldText =
      op === 'ArrowRight' ? undefined : `nested_text(nested_respelled((${json}) -> (${path})))`;
    return computed('unknown', print([json!, path!]), {
      isJson: true,
      isJsonText: op === 'ArrowRight',
      fieldText,
    });
  }
  if ([left, right].some((one) => one.type === 'BinaryExpr' && one.op === 'Concat'))
    typer.differs(span, "|| is applied before arithmetic; write parentheses, as in 'Q' || (n + 1)");
  const temporal = dateArithmetic(op, given[0]!, given[1]!, { ...typer, span });
  if (temporal !== undefined) return temporal;
  const values = given.map((value) => numberOperand(value, span, typer));
  if (given.some(({ isVariable }) => isVariable)) {
    if (op === 'Divide' && values.every(mayBeInteger))
      typer.differs(
        span,
        'integer division drops the remainder, so 1 / 2 is 0; write 1.0 * a / b to keep it, or a // b if you mean to drop it',
      );
    if (
      op === 'Modulus' &&
      values.some(
        (value) =>
          isDecimal(value) ||
          value.kind === 'constant' ||
          (value.kind === 'real' && value.isColumn),
      )
    )
      typer.differs(span, '% drops the fractions of its operands; write mod(a, b) to keep them');
  }
  const written = print(values.map(asPlain));
  const mayOverflow =
    typer.rules.hasCorrections && op in formulaSteps && values.every(mayBeInteger);
  const [plain, rest] = mayOverflow ? withoutOverflow(op, values, print) : [written];
  if (values.every(({ kind }) => kind === 'integer') || /Bitwise|Shift/.test(op))
    return computed('integer', plain, rest);
  if (!(op in formulaSteps) || !values.every(isExactNumber))
    return computed('real', plain, { hasIntegers: values.every(mayBeInteger) });
  const formula = formulaOf(op, values, true);
  const exactText = formulaText(typer.mayHaveKeys(span) ? formulaOf(op, values, false) : formula);
  if (values.some(isDecimal)) return computed('exact', exactText, { formula });
  return computed('constant', plain, { exactText });
}

/** `day || ' ' || time` is a timestamp in the notation of its date. */
function concatenation({ isTime, order }: TypedExpr, right: TypedExpr, text: string): TypedExpr {
  const joined = computed('text', text, isTime === false ? { isTime, order } : {});
  if (isTime !== false || right.isTime !== true) return joined;
  return { ...joined, kind: 'moment', text: converted(joined, { kind: 'moment' }) };
}

function caseExpr({ base, whenThenPairs, elseExpr, span }: CaseExpr, typer: QueryTyper): TypedExpr {
  const tests = whenThenPairs.map(({ when }) => when);
  const results = [...whenThenPairs.map((pair) => pair.then), elseExpr ?? []].flat();
  const given = results.map(typer.typeOf);
  const { values, type } = typer.strict
    ? unified(given, { ...typer, span })
    : { values: given, type: commonType(given) };
  const edits = [
    ...(base === undefined
      ? replacing(
          tests,
          tests.map((test) => asCondition(typer.typeOf(test), typer)),
        )
      : compared([base, ...tests], false, typer)),
    ...replacing(
      results,
      values.map((value) => converted(value, type)),
    ),
  ];
  return computed(type.kind, typer.print(span, edits), type);
}
