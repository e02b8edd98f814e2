/** Spells out, in plain SQLite, the three comparisons in which the engine differs on purpose. */
import type { AstNode, Expr } from 'sqlite3-parser';
import { parseSelect } from '../../../../node/engines/sql/planner/parse.ts';
import {
  argumentsOf,
  bare,
  childrenOf,
  integerOf,
  isExpr,
  quoted,
  type SqlEdit,
  textOf,
} from '../../../../node/engines/sql/planner/syntax.ts';
import type { Table } from './run-query.ts';

/** A `field` is the result of `->>`. The value of `json_each` and the maximum of a field are `untyped`. */
type Kind = 'number' | 'string' | 'text column' | 'field' | 'untyped';

const stringFunctions = /^(lower|upper|trim|typeof|quote|substr|coalesce|strftime)$/i;

function comparedBy(node: AstNode): { operands: readonly Expr[]; isEquality: boolean } {
  if (node.type === 'InListExpr')
    return { operands: [node.lhs, ...(node.rhs ?? [])], isEquality: true };
  if (node.type === 'BetweenExpr')
    return { operands: [node.lhs, node.start, node.end], isEquality: false };
  if (node.type === 'BinaryExpr' && /Equals|Less|Greater|Is/.test(node.op))
    return { operands: [node.left, node.right], isEquality: !/Less|Greater/.test(node.op) };
  return { operands: [], isEquality: false };
}

function kindOf(given: Expr, names: ReadonlyMap<string, Kind>): Kind {
  const expr = bare(given);
  switch (expr.type) {
    case 'Id':
      return names.get(expr.name) ?? 'number';
    case 'QualifiedExpr':
      return names.get(expr.column.text) ?? 'number';
    case 'StringLiteral':
      return 'string';
    case 'CastExpr':
      return expr.typeName?.name === 'text' ? 'string' : 'number';
    case 'BinaryExpr':
      return expr.op === 'Concat' ? 'string' : expr.op === 'ArrowRightShift' ? 'field' : 'number';
    case 'FunctionCallExpr': {
      const { name } = expr.name;
      const [first, second] = argumentsOf(expr);
      if (name === 'min' || name === 'max') {
        const kind = kindOf(first!, names);
        return kind === 'field' ? 'untyped' : kind === 'text column' ? 'string' : kind;
      }
      if (name === 'iif') return kindOf(second!, names);
      return stringFunctions.test(name) ? 'string' : 'number';
    }
    default:
      return 'number';
  }
}

/**
 * Rewrites a query of `queryOf` for `node:sqlite`. It uses the planner's parser, but none of its types.
 *
 * 1. A number in quotes is a number when it is compared with one.
 * 2. A text column that is tested for equality with integer literals of up to 15 digits is read as
 *    numbers, where its cells are numbers.
 * 3. A JSON field is a string when it is compared with strings only.
 */
export function withCorrections(query: string, tables: readonly Table[]): string {
  const names = new Map<string, Kind>([['value', 'untyped']]);
  for (const { name, type } of tables.flatMap(({ columns }) => columns))
    if (type === 'text') names.set(name, 'text column');
  const corrected = (operand: Expr, parent: AstNode): string => {
    const text = textOf(query, operand.span, editsIn(operand));
    const { operands, isEquality } = comparedBy(parent);
    const ofKind = (...kinds: Kind[]) =>
      operands.filter((one) => kinds.includes(kindOf(one, names)));
    const kind = kindOf(operand, names);
    const numbers = ofKind('number');
    if (numbers.length === 0)
      return kind === 'field' && ofKind('string', 'text column').length > 0
        ? `(${text} || '')`
        : text;
    if (operand.type === 'StringLiteral' && /^ ?\d[\d.e]*$/.test(operand.value))
      return operand.value;
    const areCodes =
      isEquality && numbers.every((one) => Math.abs(integerOf(one) ?? Infinity) < 1e15);
    // A string equals its own cast only if all of it is a number.
    return areCodes && kind === 'text column'
      ? `iif(${text} = cast(${text} as real), ${text} + 0, ${text})`
      : text;
  };
  const editsIn = (node: AstNode): SqlEdit[] => {
    if (node.type !== 'ExprResultColumn')
      return childrenOf(node).flatMap((child) =>
        isExpr(child) ? [{ span: child.span, text: corrected(child, node) }] : editsIn(child),
      );
    const { expr, alias } = node;
    if (alias) names.set(alias.name.text, kindOf(expr, names));
    const written = textOf(query, expr.span);
    const text = corrected(expr, node);
    return [
      { span: expr.span, text: alias || text === written ? text : `${text} as ${quoted(written)}` },
    ];
  };
  return textOf(query, { offset: 0, length: query.length }, editsIn(parseSelect(query)));
}
