/** The expressions of the DuckDB dialect, other than calls and comparisons. */
import type { BinaryExpr, CastExpr, Expr, LikeExpr } from 'sqlite3-parser';
import { bare, isCall, numberText, operandsOf } from '../syntax.ts';
import { castTarget, checkedCast } from '../types/casts.ts';
import { refuseAt, truthValue } from '../types/definition.ts';
import type { QueryTyper } from '../types/expressions.ts';
import { jsonOf } from '../types/lists.ts';
import { castTo, ofType, strictNumber, strictText, strictType } from '../types/strict.ts';
import {
  computed,
  type StrictType,
  type TypedExpr,
  type TypeSite,
  typeError,
} from '../types/typed.ts';
import { arithmetic, signed } from './arithmetic.ts';
import { jsonField } from './json.ts';

/** Undefined if SQLite's own form is right, given DuckDB's rules for its operands. */
export function duckdbExpression(expr: Expr, typer: QueryTyper): TypedExpr | undefined {
  const site = { ...typer, span: expr.span };
  const digits = numberText(expr)?.replaceAll('_', '');
  if (digits !== undefined)
    return /x/i.test(digits)
      ? refuseAt(site, 'write the number in decimal')
      : strictNumber(digits, typer.print(expr.span, []));
  const isRow = (one: Expr): boolean => bare(one).type === 'ParenthesizedExpr';
  if (!isCall(expr) && expr.type !== 'InSelectExpr' && operandsOf(expr).some(isRow))
    refuseAt(site, 'rows of values cannot be compared; compare each column');
  switch (expr.type) {
    case 'BinaryExpr':
      return binary(expr, typer);
    case 'UnaryExpr':
      return expr.op === 'Not' ? undefined : signed(expr.op, typer.typeOf(expr.expr), site);
    case 'CastExpr':
      return explicitCast(expr, typer.typeOf(expr.expr), site);
    case 'LikeExpr':
      return like(expr, typer);
    case 'CollateExpr':
      return refuseAt(site, 'COLLATE is not available in the DuckDB dialect; write lower(x)');
    default:
      return undefined;
  }
}

function binary({ op, span, ...operands }: BinaryExpr, typer: QueryTyper): TypedExpr | undefined {
  if (/^(And|Or|Is|Less|Greater)|Equals$/.test(op)) return undefined;
  const site = { ...typer, span };
  const left = typer.typeOf(operands.left);
  const right = typer.typeOf(operands.right);
  if (op === 'Concat')
    return computed('text', `((${strictText(left, site)}) || (${strictText(right, site)}))`);
  if (op.startsWith('Arrow')) return jsonField(left, right, op === 'ArrowRightShift', site);
  return arithmetic(op, left, right, site, !typer.mayHaveKeys(span));
}

function like(expr: LikeExpr, typer: QueryTyper): TypedExpr | undefined {
  const values = [expr.lhs, expr.rhs, expr.escape ?? []].flat().map(typer.typeOf);
  const [text, pattern, sign = "''"] = values.map((value) => value.text);
  if (values.some((value) => !/text|json|null/.test(strictType(value))))
    typeError(expr.span, 'a pattern applies to a string: write x::varchar');
  const { literal } = values[1]!;
  if (expr.op === 'Glob' && /[[?\\]/.test(literal ?? '?'))
    refuseAt(
      { ...typer, span: expr.span },
      'GLOB takes a literal whose only wildcard is *; write LIKE or regexp_matches()',
    );
  if (expr.op === 'Glob' || (!expr.escape && !/[a-z]/i.test(literal ?? 'a'))) return undefined;
  return truthValue(`(${expr.not ? 'not ' : ''}text_like(${text}, ${pattern}, ${sign}))`);
}

const castTypes: readonly (readonly [names: RegExp, type: StrictType])[] = [
  [/^(n?varchar|char(acter)?|bpchar|text|string)$/, 'text'],
  [/^bool(ean)?$/, 'boolean'],
  [/^(double|float8)$/, 'double'],
  [/^date$/, 'date'],
  [/^time$/, 'time'],
  [/^(timestamp|datetime)$/, 'timestamp'],
  [/^interval$/, 'interval'],
];

function explicitCast({ typeName }: CastExpr, given: TypedExpr, site: TypeSite): TypedExpr {
  const { name, lenience } = castTarget(typeName!);
  const type = castTypes.find(([names]) => names.test(name))?.[1];
  if (/^(real|float4?)$/.test(name))
    refuseAt(site, `${name} has only 32 bits in DuckDB; write double`);
  if (lenience && /huge|^u(bigint|int64)/.test(name))
    refuseAt(site, `${name} has only 64 bits here; write try_cast(x as decimal(38, 0))`);
  if (
    name === 'timestamptz' ||
    (lenience && name.includes('json')) ||
    (typeName!.size && type && type !== 'text')
  )
    refuseAt(site, `this cast to ${name} is not available in the DuckDB dialect`);
  if (name === 'json')
    return ofType('json', strictType(given) === 'text' ? `(${given.text})` : jsonOf(given, site));
  if (strictType(given) === 'json' && type !== 'text')
    refuseAt(site, 'JSON cannot be cast; write ->> instead of ->');
  if (type !== undefined) return { ...castTo(given, type, site, lenience), literal: undefined };
  const isToDecimal = /^(dec|num)/.test(name);
  const from = strictType(given);
  if (!/null|boolean|integer|decimal|double|text/.test(from))
    refuseAt(site, `a value of the type ${from} cannot be cast to ${name}`);
  const value =
    from === 'text'
      ? computed('text', `plain_digits(${given.text}, ${Number(!isToDecimal)})`)
      : given;
  const cast = checkedCast(typeName!, value, site);
  return from === 'double' && isToDecimal
    ? checkedCast(typeName!, computed('real', `real_round(${value.text}, ${cast.scale})`), site)
    : cast;
}
