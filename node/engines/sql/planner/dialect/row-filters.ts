/** Translates QUALIFY and DISTINCT ON, which filter the rows of a SELECT, to queries around that SELECT. */
import { folded, quoted } from '../syntax.ts';
import type { OrderTerm } from './calls.ts';
import { emit, type FragmentPiece, keyAt, type SqlFragment, withCommas } from './fragment.ts';
import { type DialectScope, withoutAliases } from './scope.ts';
import type { SelectList } from './select-list.ts';

export type SelectCore = {
  /** SELECT, and DISTINCT if it applies to whole rows. */
  readonly head: FragmentPiece;
  readonly distinctOn: readonly SqlFragment[];
  readonly list: SelectList;
  readonly from: FragmentPiece;
  readonly where: FragmentPiece;
  readonly groupBy: FragmentPiece;
  /** The keys of each set, if GROUP BY has ROLLUP, CUBE or GROUPING SETS. */
  readonly sets?: readonly (readonly SqlFragment[])[] | undefined;
  readonly having: readonly [keyword: FragmentPiece, condition: SqlFragment] | undefined;
  readonly windows: FragmentPiece;
  readonly qualify: SqlFragment | undefined;
};

export function clausesOf({ from, where, groupBy, having, windows }: SelectCore): FragmentPiece {
  return [from, where, groupBy, having, windows];
}

export function filterRows(
  scope: DialectScope,
  core: SelectCore,
  order: readonly OrderTerm[],
): SqlFragment {
  const { cursor } = scope;
  const { head, distinctOn, list, qualify } = core;
  const clauses = clausesOf(core);
  if (list.isOpen) {
    if (scope.files.length > 0)
      cursor.refuse('the columns of * are not known here; list them', cursor.peek(-1));
    // Until the files are read, it only matters which names and functions occur.
    const mentioned = [qualify ?? [], distinctOn, order.map(({ expr }) => expr)].flat();
    return emit`${head}${list.sql}, ${withCommas(mentioned)}${clauses}`;
  }
  const inner: FragmentPiece[] = [];
  const select = (expr: SqlFragment, name = `#${inner.length + 1}`): string => {
    cursor.spend(expr.size);
    inner.push([expr, ` as ${quoted(name)}`]);
    return `"#rows".${quoted(name)}`;
  };
  const places = new Map<string, number>();
  // Aliases stay, because WHERE, GROUP BY and HAVING may use them.
  const shown = list.columns.map(({ expr, name, isAliased }, at) => {
    if (isAliased && /^#(\d+|rank)$/i.test(name))
      cursor.refuse(
        `the alias ${quoted(name)} is reserved with QUALIFY and DISTINCT ON; choose another`,
        cursor.peek(-1),
      );
    const isFirst = isAliased && !list.columns[places.get(folded(name)) ?? -1]?.isAliased;
    if (isFirst || !places.has(folded(name))) places.set(folded(name), at);
    return select(expr, isFirst ? name : undefined);
  });
  const reference = (expr: SqlFragment): string => {
    const position = expr.parts.length === 1 ? keyAt(expr, 0) : '';
    if (/^\d+$/.test(position))
      return (
        shown[Number(position) - 1] ??
        cursor.refuse(`the result has no column ${position}`, expr, 'SQL_UNKNOWN_NAME')
      );
    const place =
      expr.column?.isQualified === false ? places.get(folded(expr.column.name)) : undefined;
    return shown[place ?? -1] ?? select(withoutAliases(expr, scope, true));
  };
  const terms = order.map(({ expr, direction }) => [reference(expr), direction]);
  const orderBy = terms.length > 0 ? [' order by ', withCommas(terms)] : [];
  const keys = distinctOn.map(reference).join(', ');
  const where = qualify && ` where ${select(withoutAliases(qualify, scope, true))}`;
  let rows = emit`(select ${withCommas(inner)} ${clauses}) as "#rows"${where}`;
  if (keys !== '')
    rows = emit`(select *, row_number() over (partition by ${keys}${orderBy}) as "#rank" from ${rows}) as "#rows" where "#rank" = 1`;
  const outer = list.columns.map(({ name }, at) => `${shown[at]} as ${quoted(name)}`);
  return emit`${head} ${outer.join(', ')} from ${rows}${orderBy}`;
}
