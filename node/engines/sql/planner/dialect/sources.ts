/** Translates FROM, and makes its tables visible. */

import { elementColumn, tableFunctionColumns, tableFunctions } from '../allowed-functions.ts';
import { folded, quoted } from '../syntax.ts';
import { constructAdvice, functionAdvice } from './advice.ts';
import { readExpression, readLabel, seesSubquery } from './expressions.ts';
import { isFileFunction, readFileFunction } from './file-functions.ts';
import { commaList, emit, type FragmentPiece, sequence, termsOf } from './fragment.ts';
import { readPivotClause } from './reshape.ts';
import type { DialectScope, SourceTable } from './scope.ts';
import { isName, type TokenCursor, unquoted } from './tokens.ts';

const joinWords = 'natural|left|right|full|inner|cross|outer';

export function readAlias(cursor: TokenCursor): { sql: FragmentPiece; name: string } | undefined {
  const as = cursor.take('as');
  if (
    !as &&
    (!isName(cursor.peek()) || cursor.sees(`${joinWords}|qualify|window|offset|fetch|indexed`))
  )
    return undefined;
  return { name: unquoted(cursor.peek()), sql: [as, readLabel(cursor)] };
}

/** Reads names in parentheses. */
export function readNames(cursor: TokenCursor): { sql: FragmentPiece; names: readonly string[] } {
  const names: string[] = [];
  const open = cursor.expect('(');
  const list = commaList(cursor, () => {
    names.push(unquoted(cursor.peek()));
    return readLabel(cursor);
  });
  return { sql: [open, list, cursor.expect(')')], names };
}

/** A list of names may be shorter than the table. The other columns keep their names. */
export function completeNames(
  cursor: TokenCursor,
  names: readonly string[],
  columns: readonly string[],
): string[] {
  if (names.length > columns.length)
    cursor.refuse(
      `${names.length} names are given for a table of ${columns.length} columns`,
      cursor.peek(-1),
      'SQL_UNKNOWN_NAME',
    );
  return distinctNames(columns.map((name, at) => names[at] ?? name));
}

/** SQLite adds a number to duplicate names in a subquery. */
export function distinctNames(names: readonly string[]): string[] {
  const seen = new Map<string, number>();
  return names.map((name) => {
    const count = seen.get(folded(name)) ?? 0;
    seen.set(folded(name), count + 1);
    return count === 0 ? name : `${name}:${count}`;
  });
}

/** In DuckDB, JOIN comes before the comma. That matters for these joins, if they follow this comma. */
function seesSensitiveJoin(cursor: TokenCursor): boolean {
  const end = /^(|[,)]|select|where|group|order|union|intersect|except)$/;
  for (let ahead = 1; !end.test(cursor.peek(ahead).key); ahead = cursor.after(ahead))
    if (/^(right|full|natural|using)$/.test(cursor.peek(ahead).key)) return true;
  return false;
}

/** @param isOperand - Whether to stop at a comma. */
export function readSources(scope: DialectScope, isOperand = false): FragmentPiece {
  const { cursor, sources } = scope;
  const first = sources.length;
  const parts = [readSource(scope)];
  while (cursor.sees(`,|join|${joinWords}`)) {
    if (cursor.sees(',') && isOperand) break;
    if (cursor.sees(',') && cursor.syntax.isDuckdb && seesSensitiveJoin(cursor)) {
      parts.push(cursor.next(), ' (', readSources(scope, true), ')');
      continue;
    }
    const isNatural = cursor.sees('natural');
    while (cursor.sees(joinWords)) parts.push(cursor.next());
    refuseExtensions(cursor);
    const start = sources.length;
    parts.push(cursor.expect('join|,'), readSource(scope));
    let merged = isNatural
      ? sources.slice(first, start).flatMap(({ keys }) => [...keys.keys()])
      : [];
    if (cursor.sees('on')) parts.push(cursor.next(), readExpression(scope));
    else if (cursor.sees('using')) {
      const word = cursor.next();
      const { sql, names } = readNames(cursor);
      parts.push(word, sql);
      merged = names.map(folded);
    }
    const added = sources.slice(start);
    if (sources.some(({ isLateral, keys }) => isLateral && merged.some((key) => keys.has(key))))
      cursor.refuse(
        'join the elements of a list with ON, instead of USING or NATURAL',
        cursor.peek(-1),
      );
    cursor.spend(merged.length * added.length);
    for (const key of merged) added.find(({ keys }) => keys.has(key))?.merged.add(key);
    refuseExtensions(cursor);
  }
  return parts;
}

/** SQLite would take ANTI in `a ANTI JOIN b` as an alias, and run an inner join. */
function refuseExtensions(cursor: TokenCursor): void {
  const { key } = cursor.peek();
  if (cursor.sees('semi|anti|asof|positional', 'join|left')) {
    cursor.spend(cursor.text.length);
    if (cursor.syntax.isDuckdb || !folded(cursor.text).includes(`${key}.`))
      cursor.refuse(constructAdvice[key as 'semi' | 'anti' | 'asof' | 'positional']);
  }
  if (cursor.sees('pivot|unpivot', '('))
    cursor.unsupported(constructAdvice[key as 'pivot' | 'unpivot']);
  if (cursor.sees('tablesample') || cursor.sees('using', 'sample'))
    cursor.unsupported(constructAdvice.sample);
}

function readSource(scope: DialectScope): FragmentPiece {
  const { cursor } = scope;
  const { offset } = cursor.peek();
  if (cursor.sees('(') && !seesSubquery(cursor) && !cursor.sees('(', 'pivot|unpivot'))
    return cursor.nested(() => [
      cursor.next(),
      readSources(scope),
      cursor.expect(')'),
      readAlias(cursor)?.sql,
    ]);
  if (cursor.syntax.hasReshaping && seesListTable(cursor)) return readListTable(scope);
  let table = readTable(scope);
  const isReshaped = (): boolean =>
    cursor.syntax.hasReshaping && cursor.sees('pivot|unpivot', '(|include|exclude');
  if (!isReshaped()) refuseExtensions(cursor);
  let alias = isReshaped() ? undefined : readAlias(cursor);
  if (isReshaped()) {
    if (scope.sources.length > 0)
      cursor.refuse('put the table and its PIVOT or UNPIVOT into a subquery');
    table = readPivotClause(scope, { ...table, sql: [table.sql, alias?.sql] });
    alias = readAlias(cursor);
  }
  let { sql, columns, qualifiers } = table;
  if (alias !== undefined && cursor.sees('(')) {
    const { names } = readNames(cursor);
    const own = quoted(`${alias.name} #${offset}`);
    columns &&= completeNames(cursor, names, columns);
    const list = columns ? `(${columns.map(quoted).join(', ')})` : '';
    sql = emit` (with ${own}${list} as (select * from ${sql}) select * from ${own})`;
  }
  refuseExtensions(cursor);
  for (const name of columns ?? []) cursor.spend(4 + (name.length >> 3));
  scope.sources.push({
    qualifiers: (alias ? [alias.name] : qualifiers).map(folded),
    columns,
    keys: new Map(columns?.map((name) => [folded(name), name])),
    merged: new Set(),
    isLateral: false,
  });
  if (scope.sources.length > 64)
    cursor.refuse('a query joins at most 64 tables', { offset }, 'SQL_TOO_LARGE');
  return [sql, alias?.sql ?? table.alias, cursor.take('not', 'indexed')];
}

function seesListTable(cursor: TokenCursor): boolean {
  const names = 'unnest|generate_series|range';
  return cursor.sees(names, '(') || cursor.sees('lateral', names, '(');
}

/** `unnest`, `generate_series` or `range`, with its alias. */
function readListTable(scope: DialectScope): FragmentPiece {
  const { cursor } = scope;
  cursor.take('lateral');
  const { key } = cursor.next();
  const args = sequence(
    cursor.next(),
    commaList(cursor, () => readExpression(scope)),
    cursor.expect(')'),
  );
  const call = key === 'unnest' ? emit` unnest${args}` : emit` unnest(${quoted(key)}${args})`;
  const alias = readAlias(cursor)?.name ?? key;
  const columns = completeNames(cursor, cursor.sees('(') ? readNames(cursor).names : [], [alias]);
  const name = columns[0]!;
  const isLateral = termsOf(args).some(({ column }) => column) && scope.sources.length > 0;
  scope.sources.push({
    qualifiers: [folded(alias)],
    columns,
    keys: new Map([[folded(name), name]]),
    merged: new Set(),
    isLateral,
  });
  const rows = isLateral
    ? call
    : emit` (select ${quoted(elementColumn)} as ${quoted(name)} from ${call})`;
  return [rows, ` as ${quoted(alias)}`];
}

export function readTable(scope: DialectScope): SourceTable {
  const { cursor } = scope;
  if (cursor.sees('(')) {
    const open = cursor.next();
    const { sql, columns } = scope.readSelect(scope.outer!);
    return {
      sql: [open, sql, cursor.expect(')')],
      columns: columns && distinctNames(columns),
      qualifiers: [],
    };
  }
  if (cursor.sees('values'))
    cursor.unsupported('write VALUES in parentheses: FROM (VALUES (1), (2)) AS t(x)');
  const token = cursor.name();
  if (token.key === 'lateral' && (cursor.sees('(') || cursor.peek(1).key === '('))
    cursor.refuse(constructAdvice.lateral, token);
  if (!cursor.sees('(')) {
    const tokens = cursor.sees('.') ? [token, cursor.next(), cursor.name()] : [token];
    const name = tokens.map(unquoted).join('');
    if (cursor.sees('/|-')) cursor.mismatch("a file's name in single quotes");
    const common = scope.common.get(folded(name));
    const own = scope.renamed.get(folded(name));
    scope.mentions.push(folded(name));
    if (own !== undefined)
      return {
        sql: ` ${own}`,
        alias: ` as ${quoted(name)}`,
        columns: common ?? null,
        qualifiers: [name],
      };
    if (common !== undefined) return { sql: tokens, columns: common, qualifiers: [name] };
    if (!/\.(parquet|jsonl?)$/i.test(name))
      scope.readings.push({ options: {}, offset: token.offset });
    return fileTable(scope, name, tokens);
  }
  const name = folded(unquoted(token));
  if (isFileFunction(name)) {
    const path = readFileFunction(name, scope);
    if (scope.common.has(folded(unquoted(path))))
      cursor.refuse('a WITH table has the name of this file; rename the WITH table', path);
    return fileTable(scope, unquoted(path), sequence(' ', path));
  }
  if (!tableFunctions.includes(name))
    cursor.refuse(
      functionAdvice(name, cursor.syntax.isDuckdb) ??
        `${name}() is not a supported table function; name a file as in FROM 'data.csv'`,
      token,
    );
  const sql = [
    token,
    cursor.next(),
    commaList(cursor, () => readExpression(scope)),
    cursor.expect(')'),
  ];
  return { sql, columns: tableFunctionColumns, qualifiers: [name] };
}

function fileTable({ files }: DialectScope, name: string, sql: FragmentPiece): SourceTable {
  const columns =
    files.find((file) => file.name === name)?.columns.map((column) => column.name) ?? null;
  return {
    sql,
    columns,
    qualifiers: [name, name.replace(/^.*[/\\]/s, '').replace(/(?<=.)\..*/s, '')],
  };
}
