/**
 * Translates ROLLUP, CUBE and GROUPING SETS.
 *
 * An inner query repeats each row once for each set, with NULL for the keys that the set lacks, and groups
 * by the set's number and all keys. An empty set has a row even without input, so it gets its own SELECT.
 * The user's select list, HAVING and ORDER BY then read the keys and aggregates from that inner query.
 */

import { folded, quoted } from '../syntax.ts';
import type { OrderTerm } from './calls.ts';
import { readKey } from './expressions.ts';
import {
  emit,
  type FragmentPiece,
  innerFragments,
  inParentheses,
  keyAt,
  namedColumns,
  readItems,
  replaceFragments,
  type SqlFragment,
  sequence,
  termsOf,
  withCommas,
} from './fragment.ts';
import type { SelectCore } from './row-filters.ts';
import { type DialectScope, elementIn, isCalled, repeatRows, withoutAliases } from './scope.ts';
import type { SelectList } from './select-list.ts';
import type { TokenCursor } from './tokens.ts';

type KeySets = readonly (readonly SqlFragment[])[];

/** That of a CUBE of eight keys. */
const setCountMax = 256;

/** Undefined, and reads nothing, unless a GROUP BY with sets follows. */
export function readGroupingSets(
  scope: DialectScope,
  { columns }: SelectList,
): Pick<SelectCore, 'groupBy' | 'sets'> | undefined {
  const { cursor } = scope;
  if (!cursor.syntax.hasReshaping || !cursor.sees('group', 'by') || !seesSets(cursor))
    return undefined;
  cursor.at += 2;
  const written: SqlFragment[] = [];
  const keysOf = (term: SqlFragment): readonly SqlFragment[] => {
    if (keyAt(term, 0) === '(' && keyAt(term, 2) === ',')
      return innerFragments(term).flatMap(keysOf);
    written.push(term);
    const listed = term.parts.length === 1 ? columns[Number(keyAt(term, 0)) - 1] : undefined;
    return [listed?.expr ?? withoutAliases(term, scope)];
  };
  const readKeys = (): readonly SqlFragment[] =>
    cursor.take('(', ')') ? [] : keysOf(readKey(scope));
  const product = (left: KeySets, right: KeySets): KeySets => {
    if (left.length * right.length > setCountMax)
      cursor.refuse(
        `a query has at most ${setCountMax} grouping sets`,
        cursor.peek(-1),
        'SQL_TOO_LARGE',
      );
    cursor.spend(left.flat().length * right.length + right.flat().length * left.length);
    return left.flatMap((keys) => right.map((more) => [...keys, ...more]));
  };
  const readSets = (): KeySets => {
    if (cursor.take('grouping', 'sets'))
      return cursor.nested(() => inParentheses(cursor, readSets).flat());
    if (!cursor.sees('rollup|cube', '(')) return [readKeys()];
    const isCube = cursor.next().key === 'cube';
    const units = inParentheses(cursor, readKeys);
    if (isCube) return units.map((keys): KeySets => [keys, []]).reduce(product);
    return [[], ...units.slice(0, setCountMax).map((_, at) => units.slice(0, at + 1).flat())];
  };
  const sets = readItems(cursor, readSets).reduce(product, [[]]);
  return { sets, groupBy: written.length > 0 ? [' group by ', withCommas(written)] : [''] };
}

function seesSets(cursor: TokenCursor): boolean {
  if (cursor.syntax.isDuckdb && cursor.sees('group', 'by', '(', ')')) return true;
  for (let ahead = 2; !/^(|\)|select)$/.test(cursor.peek(ahead).key); ahead = cursor.after(ahead))
    if (
      /^((rollup|cube) \(|grouping sets)$/.test(
        `${cursor.peek(ahead).key} ${cursor.peek(ahead + 1).key}`,
      )
    )
      return true;
  return false;
}

function ownerOf(
  { sources }: DialectScope,
  { name, table }: NonNullable<SqlFragment['column']>,
): number {
  return sources.findIndex((source) => isCalled(source, table) && source.keys.has(folded(name)));
}

function hasOuterTables({ outer }: DialectScope): boolean {
  return outer !== undefined && (outer.sources.length > 0 || hasOuterTables(outer));
}

/** The same for expressions that differ only in spaces, letter case, parentheses and qualifiers. */
function spelling(scope: DialectScope, fragment: SqlFragment): string {
  const { column, parts } = fragment;
  scope.cursor.spend(parts.length + (fragment.size >> 6));
  if (column !== undefined) {
    // After an outer join, the column of USING differs from those of both tables.
    const isMerged = scope.sources.some(({ merged }) => merged.has(folded(column.name)));
    const owner = ownerOf(scope, column);
    return `${owner < 0 || isMerged ? column.table : owner}.${quoted(folded(column.name))}`;
  }
  const words = parts
    .map((part) => {
      if (typeof part === 'string') return part.trim();
      return 'parts' in part
        ? spelling(scope, part)
        : part.kind === 'string'
          ? part.text
          : part.key;
    })
    .filter((word) => word !== '');
  return words.length === 3 && words[0] === '(' ? words[1]! : `<${words.join(' ')}>`;
}

/** Until the files are read, the plain GROUP BY of all keys stands in for the sets. */
export function withoutSets(
  scope: DialectScope,
  core: SelectCore,
  terms: readonly OrderTerm[],
): { readonly core: SelectCore; readonly terms: readonly OrderTerm[] } {
  const { cursor } = scope;
  const { sets, list, having, qualify } = core;
  if (sets === undefined) return { core, terms };
  if (scope.sources.some(({ columns }) => columns === null)) {
    if (scope.files.length > 0)
      cursor.refuse('name the columns of the recursive table', cursor.peek(-1));
    return { core, terms };
  }
  const groups = new SetGroups(scope, sets);
  const afterGrouping = (expr: SqlFragment): SqlFragment =>
    groups.read(withoutAliases(expr, scope, true));
  const columns = list.columns.map(({ expr, name }) => ({ expr: groups.read(expr), name }));
  const sortKey = (expr: SqlFragment): SqlFragment => {
    const name = expr.column?.isQualified === false ? folded(expr.column.name) : null;
    const at = columns.findIndex((column) => folded(column.name) === name);
    return at < 0 ? afterGrouping(expr) : sequence(` ${at + 1}`);
  };
  const sorted = terms.map((term) => ({ ...term, expr: sortKey(term.expr) }));
  const outer = {
    head: core.head,
    distinctOn: core.distinctOn.map(sortKey),
    list: { sql: namedColumns(columns), columns, isOpen: false },
    where: having && [' where ', afterGrouping(having[1])],
    groupBy: undefined,
    having: undefined,
    windows: groups.read(sequence(core.windows)),
    qualify: qualify && afterGrouping(qualify),
  };
  return { core: { ...outer, from: emit` from (${groups.query(core)})` }, terms: sorted };
}

/** The inner query, which collects the aggregates that the outer one reads. */
class SetGroups {
  readonly #scope: DialectScope;
  readonly #keys: ReadonlyMap<string, SqlFragment>;
  readonly #aggregates = new Map<string, SqlFragment>();
  /** The spellings of each set's keys. The empty sets come last. */
  readonly #sets: readonly (readonly string[])[];

  constructor(scope: DialectScope, sets: KeySets) {
    this.#scope = scope;
    this.#keys = new Map(sets.flat().map((key) => [spelling(scope, key), key]));
    this.#sets = sets
      .map((keys) => keys.map((key) => spelling(scope, key)))
      .sort((a, b) => b.length - a.length);
  }

  /** Rewrites an expression for the outer query. */
  read(expr: SqlFragment): SqlFragment {
    const { cursor } = this.#scope;
    return replaceFragments(expr, (part) => {
      const own = spelling(this.#scope, part);
      if (this.#keys.has(own) && termsOf(part).length > 0)
        return ` "#key${[...this.#keys.keys()].indexOf(own)}"`;
      if (part.role === 'aggregate')
        return ` "#value${[...this.#aggregates.set(own, part).keys()].indexOf(own)}"`;
      if (/^grouping(_id)?$/.test(keyAt(part, 0)) && keyAt(part, 1) === '(')
        return this.#grouping(part);
      // The keys have other names here, so a subquery could mistake an outer column for one.
      if (part.role === 'subquery' && hasOuterTables(this.#scope))
        cursor.refuse('move this subquery out of the SELECT that has the grouping sets', part);
      if (part.column && ownerOf(this.#scope, part.column) >= 0)
        cursor.refuse(`${part.column.name} is neither in GROUP BY nor in an aggregate`, part);
      return undefined;
    });
  }

  #grouping(call: SqlFragment): string {
    const keys = innerFragments(call).map((key) => spelling(this.#scope, key));
    if (keys.length === 0 || keys.length > 53 || !keys.every((key) => this.#keys.has(key)))
      this.#scope.cursor.refuse('grouping() takes keys of GROUP BY', call);
    this.#scope.cursor.spend(keys.length * this.#sets.flat().length);
    const branches = this.#sets.map(
      (set, at) =>
        `when ${at} then ${keys.reduce((bits, key) => 2 * bits + Number(!set.includes(key)), 0)}`,
    );
    return ` case "#set" ${branches.join(' ')} end`;
  }

  query(core: SelectCore): FragmentPiece {
    const { cursor, sources } = this.#scope;
    if (sources.length === 0 || [...this.#keys.values()].some((key) => termsOf(key).length === 0))
      cursor.refuse(
        'the keys of grouping sets must depend on the rows of a table',
        cursor.peek(-1),
      );
    const where = withoutAliases(sequence(core.where), this.#scope);
    const values = [...this.#aggregates.values()].map((call, at) => [call, ` as "#value${at}"`]);
    const select = (set: string, keys: readonly FragmentPiece[]): SqlFragment =>
      emit` select ${withCommas([`${set} as "#set"`, ...keys.map((key, at) => [key, ` as "#key${at}"`]), ...values])}${values.length > 0 ? '' : ', count(*)'} ${core.from}`;
    const number = elementIn('#sets');
    cursor.spend((this.#keys.size * this.#sets.flat().length) >> 3);
    const keys = [...this.#keys].map(([own, key]) => {
      const sets = this.#sets.flatMap((set, at) => (set.includes(own) ? [at] : []));
      return emit` case when ${number} in (${sets.join(', ')}) then ${key} end`;
    });
    const count = this.#sets.filter((set) => set.length > 0).length;
    const positions = [number, ...keys].map((_, at) => at + 1).join(', ');
    const parts = [
      ...(count > 0
        ? [emit`${select(number, keys)}${repeatRows(count, '#sets')}${where} group by ${positions}`]
        : []),
      ...this.#sets.slice(count).map((_, at) => [
        select(
          `${count + at}`,
          keys.map(() => 'null'),
        ),
        where,
      ]),
    ];
    return parts.map((part, at) => [at > 0 ? ' union all' : '', part]);
  }
}
