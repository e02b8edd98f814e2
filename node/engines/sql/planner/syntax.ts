/** Walks and prints the syntax tree of a query, and reports positions in its text. */
import type {
  AstNode,
  Expr,
  FunctionCallExpr,
  FunctionCallStarExpr,
  OneSelect,
  Select,
  Span,
} from 'sqlite3-parser';
import { SqlError } from '../../../base/sql-error.ts';

export type SqlCall = FunctionCallExpr | FunctionCallStarExpr;

export function isCall(node: AstNode): node is SqlCall {
  return node.type === 'FunctionCallExpr' || node.type === 'FunctionCallStarExpr';
}

/** The simple SELECTs of a query: one, or those that UNION, INTERSECT or EXCEPT combine. */
export const coresOf = ({ select, compounds = [] }: Select): OneSelect[] => [
  select,
  ...compounds.map((next) => next.select),
];

export function argumentsOf(call: SqlCall): readonly Expr[] {
  return call.type === 'FunctionCallExpr' ? (call.args ?? []) : [];
}

export function isExpr(node: AstNode): node is Expr {
  return node.type === 'Id' || /(?<!CommonTable)Expr$|Literal$/.test(node.type);
}

/** The direct children of a node, excluding a function's name. */
export function childrenOf(node: AstNode): AstNode[] {
  const children: AstNode[] = [];
  for (const [key, value] of Object.entries(node)) {
    if (key === 'name' && isCall(node)) continue;
    for (const one of Array.isArray(value) ? value : [value])
      if (typeof one?.type === 'string') children.push(one);
  }
  return children;
}

/** The nearest expressions below a node. */
export function operandsOf(node: AstNode): Expr[] {
  return childrenOf(node).flatMap((child) => (isExpr(child) ? [child] : operandsOf(child)));
}

/** The first node at or below `node` that passes the test. */
export function findNode(node: AstNode, test: (node: AstNode) => boolean): AstNode | undefined {
  if (test(node)) return node;
  for (const child of childrenOf(node)) {
    const found = findNode(child, test);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** An expression without the parentheses around it. */
export function bare(expr: Expr): Expr {
  return expr.type === 'ParenthesizedExpr' && expr.exprs.length === 1 ? bare(expr.exprs[0]!) : expr;
}

/** The text of a number with its sign, or null for any other expression. */
export function numberText(expr: Expr): string | null {
  const inner = bare(expr);
  if (inner.type === 'NumericLiteral') return inner.value;
  if (inner.type !== 'UnaryExpr' || (inner.op !== 'Negative' && inner.op !== 'Positive'))
    return null;
  const text = numberText(inner.expr);
  if (text === null || inner.op === 'Positive') return text;
  return text.startsWith('-') ? text.slice(1) : `-${text}`;
}

/** The value of an integer literal, or null. */
export function integerOf(expr: Expr): number | null {
  const [, sign, digits] = /^(-?)(\d{1,18}|0x[\da-f]{1,15})$/i.exec(numberText(expr) ?? '') ?? [];
  return digits === undefined ? null : sign === '-' ? 0 - Number(digits) : Number(digits);
}

/** SQLite ignores the case of ASCII letters only. */
export function folded(name: string): string {
  return name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

export function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

export type SqlRange = Pick<Span, 'offset' | 'length'>;
export type SqlEdit = { readonly span: SqlRange; readonly text: string };

export function isInside(inner: SqlRange, { offset, length }: SqlRange): boolean {
  return inner.offset >= offset && inner.offset + inner.length <= offset + length;
}

/** A range of the query text, with the edits inside it applied. Edits do not overlap. */
export function textOf(text: string, range: SqlRange, edits: readonly SqlEdit[] = []): string {
  const inside = edits.filter(({ span }) => isInside(span, range));
  let out = '';
  let at = range.offset;
  for (const { span, text: other } of inside.sort((a, b) => a.span.offset - b.span.offset)) {
    out += text.slice(at, span.offset) + other;
    at = span.offset + span.length;
  }
  return out + text.slice(at, range.offset + range.length);
}

export function withPosition({ line, col }: Span, reason: string): string {
  return `${reason} (line ${line}, column ${col + 1} of the query)`;
}

export function errorAt(code: string, span: Span, reason: string): SqlError {
  return new SqlError(code, withPosition(span, reason));
}
