/**
 * The DuckDB dialect: a query gives DuckDB's answer, or is refused.
 *
 * `../types/` walks the query, and asks these rules wherever the dialects can differ. Every value has one
 * of DuckDB's types (`../types/strict.ts`). An operator (`expressions.ts`, `arithmetic.ts`) or a function
 * (`functions.ts`) is allowed only for the types that are listed for it, and its operands are converted
 * first, so that SQLite's own conversions never apply. `../dialect/` has already spelled out precedence
 * and the order of NULL.
 */
import { type ComparisonSite, comparable, noteComparison } from '../types/compare.ts';
import { refuseAt } from '../types/definition.ts';
import type { StrictRules } from '../types/rules.ts';
import { adapted, castTo, strictType, unified, widestType } from '../types/strict.ts';
import {
  computed,
  converted,
  isDecimal,
  type TypedExpr,
  type TypeSite,
  withTruth,
} from '../types/typed.ts';
import { duckdbExpression } from './expressions.ts';
import { duckdbCall } from './functions.ts';

function compared(given: readonly TypedExpr[], site: ComparisonSite): readonly string[] {
  // Only a test for equality converts a string that is not a literal.
  const others = given.filter((value) => strictType(value) !== 'text' && value.kind !== 'null');
  const type = widestType(site.isOrdered || others.length === 0 ? given : others, site);
  if (/json|nested|list|unknown/.test(type))
    refuseAt(
      site,
      `values of the type ${type} cannot be compared; compare their elements, or use ->> for a field`,
    );
  if (type === 'text') {
    noteComparison(given, site);
    return given.map(({ text }) => text);
  }
  const values = given.map((one) => {
    const value = adapted(one, type, site);
    return strictType(value) === 'text' ? castTo(value, type, site) : withTruth(value);
  });
  return comparable(values, site);
}

/** A UNION converts any value to a string if another part has one. */
function unitedType(values: readonly TypedExpr[], site: TypeSite): TypedExpr {
  const hasText = values.some((value) => strictType(value) === 'text');
  return unified(hasText ? values.map((value) => castTo(value, 'text', site)) : values, site).type;
}

function toType(value: TypedExpr, type: TypedExpr, site: TypeSite): string {
  const wanted = strictType(type);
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
  comparable: compared,
  unitedType,
  toType,
};
