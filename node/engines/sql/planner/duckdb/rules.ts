/**
 * The DuckDB dialect: a query gives DuckDB's answer, or is refused.
 *
 * `../types/` walks the query, and asks these rules wherever the dialects can differ. Every value has one
 * of DuckDB's types (`../types/strict.ts`). An operator (`expressions.ts`, `arithmetic.ts`) or a function
 * (`functions.ts`) is allowed only for the types that are listed for it, and its operands are converted
 * first, so that SQLite's own conversions never apply. `../dialect/` has already spelled out precedence
 * and the order of NULL.
 *
 *     n / 2, s like 'a%'        real_divide(n, 2), text_like(s, 'a%', '')
 *     'x' || (n > 5)            'x' || case n > 5 when 1 then 'true' when 0 then 'false' end
 *
 * Where SQLite's form is right, it is kept, so that `node/engines/sql/agreement.ts` finds equal statements.
 */
import { refuseAt } from '../types/definition.ts';
import type { StrictRules } from '../types/expressions.ts';
import { castTo, strictType, unified } from '../types/strict.ts';
import { computed, converted, isDecimal, type TypedExpr, type TypeSite } from '../types/typed.ts';
import { duckdbComparable } from './compare.ts';
import { duckdbExpression } from './expressions.ts';
import { duckdbCall } from './functions.ts';

/** A UNION converts any value to a string if another part has one. */
function unitedType(values: readonly TypedExpr[], site: TypeSite): TypedExpr {
  const hasText = values.some((value) => strictType(value) === 'text');
  // DuckDB would first unite the others, and only then make them strings.
  if (hasText && new Set(['null', ...values.map(strictType)]).size > 3)
    refuseAt(site, 'a column of this UNION mixes strings with several other types; cast its parts');
  return unified(hasText ? values.map((value) => castTo(value, 'text', site)) : values, site).type;
}

function toType(value: TypedExpr, type: TypedExpr, site: TypeSite): string {
  const wanted = strictType(type);
  if (value.element && value.element !== 'null' && value.element !== type.element)
    refuseAt(site, 'these lists have elements of different types');
  const cast = value.kind === 'null' ? value : castTo(value, wanted, site);
  // The first part of a recursive query also decides the places of a decimal.
  if (
    isDecimal(cast) &&
    type.scale !== undefined &&
    !type.isInferred &&
    !(cast.scale! <= type.scale)
  )
    return converted(computed('exact', `decimal_round(${cast.text}, ${type.scale})`), type);
  return converted(cast, type);
}

export const duckdbRules: StrictRules = {
  expression: duckdbExpression,
  call: duckdbCall,
  comparable: duckdbComparable,
  unitedType,
  toType,
};
