/** Translates a query: WITH, its SELECTs and their clauses, set operations, ORDER BY and LIMIT. */

import { folded, quoted } from '../syntax.ts';
import { constructAdvice } from './advice.ts';
import { type OrderTerm, readDirection, readWindow } from './calls.ts';
import { readExpression, readKey } from './expressions.ts';
import {
  commaList,
  emit,
  type FragmentPiece,
  innerFragments,
  keyAt,
  type SqlFragment,
  sequence,
  termsOf,
  withCommas,
} from './fragment.ts';
import { readGroupingSets, withoutSets } from './grouping-sets.ts';
import { readReshaping } from './reshape.ts';
import { clausesOf, filterRows, type SelectCore } from './row-filters.ts';
import {
  type DialectScope,
  type KnownColumns,
  type TranslatedSelect,
  withoutAliases,
} from './scope.ts';
import { impliedList, readSelectList, type SelectList } from './select-list.ts';
import { completeNames, distinctNames, readNames, readSources, readTable } from './sources.ts';
import { type TokenCursor, unquoted } from './tokens.ts';

const setOperators = 'union|intersect|except';

export function readSelect(outer: DialectScope): TranslatedSelect {
  const { cursor } = outer;
  return cursor.nested(() => {
    const { scope, sql: withClause } = readWith({ ...outer, hasNullsLast: false, unnested: null });
    let hasParentheses = cursor.sees('(');
    const first = readPart(scope, true);
    const parts: FragmentPiece[] = [withClause, first.sql];
    let isMixed = false;
    while (cursor.sees(setOperators)) {
      if (cursor.sees('intersect|except', 'all')) cursor.unsupported(constructAdvice.exceptAll);
      const operator = cursor.next();
      parts.push(operator, cursor.take('all') ?? (cursor.take('distinct') && ''));
      if (cursor.sees('by', 'name')) cursor.unsupported(constructAdvice.byName);
      hasParentheses ||= cursor.sees('(');
      if (operator.key !== 'intersect') isMixed = true;
      else if (isMixed && cursor.syntax.isDuckdb) {
        // INTERSECT comes first, so it takes only the previous part.
        parts.push(emit` select * from (${parts.splice(-3)}${readPart(scope, false).sql})`);
        continue;
      } else if (isMixed && hasParentheses) cursor.refuse(constructAdvice.intersect, operator);
      parts.push(readPart(scope, false).sql);
    }
    const order = readOrderBy(scope, first.columns).sql;
    return { sql: sequence(parts, order, readLimit(scope)), columns: first.columns };
  });
}

function readWith(outer: DialectScope): { scope: DialectScope; sql?: FragmentPiece } {
  const { cursor } = outer;
  if (!cursor.sees('with')) return { scope: outer };
  cursor.spend(outer.common.size);
  const common = new Map(outer.common);
  const renamed = new Map(outer.renamed);
  const scope = { ...outer, common, renamed };
  const mentioned = scope.mentions.length;
  const words = [cursor.next(), cursor.take('recursive')];
  const tables = commaList(cursor, () => {
    const name = cursor.name();
    const key = folded(unquoted(name));
    const list = cursor.sees('(') ? readNames(cursor) : undefined;
    // SQLite sees a table in all of its WITH. DuckDB sees it only afterwards, and in itself with RECURSIVE.
    const declare = (): void => {
      cursor.spend(scope.mentions.length);
      const hides = cursor.syntax.isDuckdb && scope.mentions.includes(key, mentioned);
      renamed.set(key, hides ? quoted(`${key} #${name.offset}`) : undefined);
      common.set(key, list?.names ?? null);
    };
    const seesItself = !cursor.syntax.isDuckdb || words[1] !== undefined;
    if (seesItself) declare();
    const head = [
      cursor.expect('as'),
      cursor.take('not'),
      cursor.take('materialized'),
      cursor.expect('('),
    ];
    const { sql, columns } = readSelect(scope);
    if (!seesItself) declare();
    let names = list?.sql;
    if (list === undefined) common.set(key, columns && distinctNames(columns));
    else if (columns === null && scope.files.length === 0) {
      // The list may be incomplete, so the table stays open until its files are read.
      common.set(key, null);
      names = '';
    } else if (columns !== null && columns.length > list.names.length) {
      common.set(key, completeNames(cursor, list.names, columns));
      names = `(${common.get(key)!.map(quoted).join(', ')})`;
    }
    return [renamed.get(key) ?? name, names, head, sql, cursor.expect(')')];
  });
  return { scope, sql: [words, tables] };
}

/** Reads one operand of a set operation, or a single SELECT together with its ORDER BY. */
function readPart(outer: DialectScope, isFirst: boolean): TranslatedSelect {
  const { cursor } = outer;
  if (cursor.sees('(')) {
    const open = cursor.next();
    const { sql, columns } = readSelect(outer);
    return { sql: emit` select * from ${open}${sql}${cursor.expect(')')}`, columns };
  }
  if (cursor.sees('values')) return readValues(outer);
  if (cursor.sees('pivot|unpivot|summarize') && cursor.syntax.hasReshaping)
    return readReshaping({ ...outer, outer, sources: [], aliases: new Map() }, readTable);
  if (cursor.sees('pivot|unpivot|summarize'))
    cursor.unsupported(constructAdvice[cursor.peek().key as 'pivot' | 'unpivot' | 'summarize']);
  const hasNullsLast = cursor.sees('select', 'distinct', 'on');
  const scope: DialectScope = {
    ...outer,
    outer,
    sources: [],
    aliases: new Map(),
    hasNullsLast: hasNullsLast || findClause(cursor, 'qualify') !== null,
  };
  const core = readCore(scope);
  const { list } = core;
  const columns = list.isOpen ? null : list.columns.map(({ name }) => name);
  const order =
    isFirst && !cursor.sees(setOperators)
      ? readOrderBy(scope, columns, list)
      : { sql: undefined, terms: [] };
  if (order.sql && cursor.sees(`order|${setOperators}`)) cursor.mismatch();
  if (cursor.syntax.isDuckdb || core.sets) dropHiddenAliases(scope, core);
  const { core: plain, terms } = withoutSets(scope, core, order.terms);
  if (core.qualify !== undefined || core.distinctOn.length > 0)
    return { sql: filterRows(scope, plain, terms), columns };
  const orderBy =
    plain === core
      ? order.sql
      : order.sql && [
          ' order by ',
          withCommas(terms.map(({ expr, direction }) => [expr, direction])),
        ];
  return { sql: sequence(plain.head, plain.list.sql, clausesOf(plain), orderBy), columns };
}

/** After grouping, a column that is a key comes before an alias of its name. */
function dropHiddenAliases(
  { aliases, sources }: DialectScope,
  { groupBy, list }: SelectCore,
): void {
  for (const { column } of [
    ...innerFragments(sequence(groupBy)),
    ...list.columns.map(({ expr }) => expr),
  ])
    if (column && sources.some(({ keys }) => keys.has(folded(column.name))))
      aliases.delete(folded(column.name));
}

function readValues(scope: DialectScope): TranslatedSelect {
  const { cursor } = scope;
  let columns: string[] = [];
  const cell = (): SqlFragment => {
    columns.push(`column${columns.length + 1}`);
    return readExpression(scope);
  };
  const row = (): FragmentPiece => {
    columns = [];
    return [cursor.expect('('), commaList(cursor, cell), cursor.expect(')')];
  };
  return { sql: sequence(cursor.next(), commaList(cursor, row)), columns };
}

/** The words after which `qualify` is a name, and `from` is part of an operator. */
const beforeOperand =
  /^([^\w'"`[)\x80-\uffff]+|select|distinct|all|as|from|join|on|where|by|having|and|or|not|is|in|between|like|glob|escape|case|when|then|else|over|window)$/;

/** The index of the keyword that begins a clause of the current SELECT, or null. */
function findClause(cursor: TokenCursor, keyword: 'from' | 'qualify'): number | null {
  for (
    let ahead = 0;
    !/^(|\)|union|intersect|except)$/.test(cursor.peek(ahead).key);
    ahead = cursor.after(ahead)
  ) {
    if (cursor.peek(ahead).key !== keyword) continue;
    const before = cursor.peek(ahead - 1).key;
    const isClause =
      keyword === 'from'
        ? ahead === 0 || before !== 'distinct'
        : !beforeOperand.test(before) || cursor.peek(ahead - 2).key + before === 'byall';
    if (isClause) return cursor.at + ahead;
  }
  return null;
}

function readCore(scope: DialectScope): SelectCore {
  const { cursor } = scope;
  if (!cursor.sees('select|from')) cursor.mismatch('SELECT');
  // FROM is read first, because the select list depends on its columns.
  const start = cursor.at;
  const fromStart = findClause(cursor, 'from');
  cursor.at = fromStart ?? start;
  const from: FragmentPiece[] = fromStart === null ? [] : [cursor.next(), readSources(scope)];
  const fromEnd = cursor.at;
  const isFromFirst = fromStart === start;
  if (!isFromFirst) cursor.at = start;
  const select = cursor.take('select');
  const distinctOn: SqlFragment[] = [];
  if (cursor.take('distinct', 'on', '(')) {
    commaList(cursor, () => void distinctOn.push(readExpression(scope)));
    cursor.expect(')');
  }
  const head = [isFromFirst ? ' select' : select, cursor.take('distinct|all')];
  const unnested: SqlFragment[] = [];
  const list = select ? readSelectList({ ...scope, unnested }) : impliedList(scope);
  if (fromStart !== null && !isFromFirst) {
    if (cursor.at !== fromStart) cursor.mismatch('a comma or FROM');
    cursor.at = fromEnd;
  }
  const condition = (keyword: string): SelectCore['having'] =>
    cursor.sees(keyword) ? [cursor.next(), readExpression(scope)] : undefined;
  const where = condition('where');
  const grouping = readGroupingSets(scope, list) ?? { groupBy: readGroupBy(scope, list) };
  const having = condition('having');
  const windows = readWindows(scope);
  const qualify = cursor.take('qualify') && readExpression(scope);
  if (cursor.sees('using', 'sample')) cursor.unsupported(constructAdvice.sample);
  for (const argument of unnested) {
    const terms = [argument, ...list.columns.map(({ expr }) => expr)].flatMap((one) =>
      termsOf(one),
    );
    if (
      grouping.groupBy ||
      having ||
      qualify ||
      terms.some(({ role }) => role && role !== 'subquery')
    )
      cursor.refuse(constructAdvice.unnest, argument);
    from.push(
      emit` ${fromStart === null ? 'from' : 'cross join'} unnest(${argument}) as "#unnest"`,
    );
  }
  return {
    head,
    list,
    distinctOn,
    qualify,
    from,
    where,
    ...grouping,
    having,
    windows: [windows, readWindows(scope)],
  };
}

function readWindows(scope: DialectScope): FragmentPiece {
  const { cursor } = scope;
  const definition = (): FragmentPiece => [
    cursor.name(),
    cursor.expect('as'),
    withoutAliases(sequence(readWindow(scope, readExpression)), scope),
  ];
  return cursor.sees('window') ? [cursor.next(), commaList(cursor, definition)] : [];
}

function readGroupBy(scope: DialectScope, list: SelectList): FragmentPiece {
  const { cursor } = scope;
  const words = cursor.take('group', 'by');
  if (words === undefined) return undefined;
  if (cursor.take('(', ')')) return '';
  if (cursor.take('all|*')) return groupByAll(scope, list);
  const terms = commaList(cursor, () => {
    if (cursor.sees('grouping', 'sets')) cursor.unsupported(constructAdvice.rollup);
    const term = readKey(scope);
    return keyAt(term, 0) === '(' && keyAt(term, 2) === ',' ? [' ', term.parts.slice(1, -1)] : term;
  });
  if (cursor.sees('with', 'rollup|cube')) cursor.unsupported(constructAdvice.rollup);
  return [words, terms];
}

/** Groups by each result column that depends on the row and has no aggregate. */
function groupByAll({ cursor, sources }: DialectScope, { columns, isOpen }: SelectList): string {
  const terms = columns.map(({ expr }) => termsOf(expr));
  const isKey = (own: readonly SqlFragment[]): boolean =>
    own.length > 0 && own.every(({ role }) => role !== 'aggregate' && role !== 'window');
  const grouped = new Set(
    terms
      .filter(isKey)
      .flat()
      .map(({ column }) => column && folded(column.name)),
  );
  const loose = terms.flat().find(({ column }) => column && !grouped.has(folded(column.name)));
  if (loose !== undefined && sources.every((source) => source.columns !== null))
    cursor.refuse(
      `GROUP BY ALL cannot tell whether to group by ${loose.column!.name}; select it as a column of its own, or list the keys`,
      loose,
    );
  if (grouped.size === 1 && grouped.has(undefined) && !isOpen)
    cursor.refuse(
      'GROUP BY ALL cannot tell whether to group by a subquery; list the keys, or leave out GROUP BY',
      cursor.peek(-1),
    );
  const positions = terms.flatMap((own, at) => (isKey(own) ? [at + 1] : []));
  return positions.length === 0 ? '' : ` group by ${positions.join(', ')}`;
}

function readOrderBy(
  scope: DialectScope,
  columns: KnownColumns,
  listed?: SelectList,
): { sql: FragmentPiece; terms: readonly OrderTerm[] } {
  const { cursor } = scope;
  const words = cursor.take('order', 'by');
  const terms: OrderTerm[] = [];
  if (words === undefined) return { sql: undefined, terms };
  const add = (expr: SqlFragment, direction: FragmentPiece): FragmentPiece => {
    terms.push({ expr, direction });
    return [expr, direction];
  };
  if (cursor.take('all|*')) {
    const direction = readDirection({ ...scope, hasNullsLast: true });
    const all = (columns ?? ['']).map((_, at) => add(sequence(` ${at + 1}`), direction));
    return { sql: [words, withCommas(all)], terms };
  }
  const keys = columns?.map(folded) ?? [];
  const list = commaList(cursor, () => {
    const expr = readKey(scope);
    // A name that several tables have means the column of the result.
    const key = expr.column?.isQualified === false ? folded(expr.column.name) : '';
    cursor.spend(cursor.syntax.isDuckdb ? keys.length : 0);
    // In DuckDB, an alias comes before an earlier column of the same name.
    const aliased = cursor.syntax.isDuckdb
      ? keys.findIndex((one, at) => one === key && listed?.columns[at]?.isAliased)
      : -1;
    if (aliased > 0 && aliased > keys.indexOf(key))
      return add(sequence(` ${aliased + 1}`), readDirection(scope));
    if (scope.aliases.has(key) && scope.sources.some(({ isLateral }) => isLateral))
      return add({ ...sequence(` ${quoted(key)}`), column: expr.column }, readDirection(scope));
    const isShared =
      scope.sources.filter((one) => one.keys.has(key) && !one.merged.has(key)).length > 1;
    if (isShared) cursor.spend(keys.length);
    const at = isShared && !scope.aliases.has(key) ? keys.indexOf(key) : -1;
    return add(
      at < 0 || keys.lastIndexOf(key) > at ? expr : sequence(` ${at + 1}`),
      readDirection(scope),
    );
  });
  return { sql: [words, list], terms };
}

function readLimit(scope: DialectScope): FragmentPiece {
  const { cursor } = scope;
  const readOffset = (): FragmentPiece =>
    cursor.sees('offset')
      ? [cursor.next(), readExpression(scope), cursor.take('row|rows') && '']
      : undefined;
  const early = readOffset();
  let limit: FragmentPiece;
  if (cursor.take('limit', 'all|null')) limit = ' limit -1';
  else if (cursor.sees('limit')) {
    if (/^(%|percent)$/.test(cursor.peek(2).key)) cursor.unsupported(constructAdvice.percent);
    limit = [cursor.next(), commaList(cursor, () => readExpression(scope))];
  } else if (cursor.take('fetch', 'first|next')) {
    limit = [' limit', cursor.sees('row|rows') ? ' 1' : readExpression(scope)];
    cursor.expect('rows|row');
    if (cursor.sees('with', 'ties')) cursor.unsupported(constructAdvice.ties);
    cursor.expect('only');
  }
  return early ? ['', limit ?? ' limit -1', early] : [limit, readOffset()];
}
