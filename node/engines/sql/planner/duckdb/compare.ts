/** The comparisons of the DuckDB dialect. */
import { type ComparisonSite, comparable, noteComparison } from '../types/compare.ts';
import { refuseAt } from '../types/definition.ts';
import { adapted, castTo, strictType, widestType } from '../types/strict.ts';
import { type TypedExpr, withTruth } from '../types/typed.ts';

export function duckdbComparable(
  given: readonly TypedExpr[],
  site: ComparisonSite,
): readonly string[] {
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
