/** Translates PIVOT, UNPIVOT and SUMMARIZE. Until its file is read, each stands for all columns of its table. */

import { folded, quoted } from '../syntax.ts';
import { stringLiteral } from '../types/typed.ts';
import { readExpression } from './expressions.ts';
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
import {
  type DialectScope,
  elementIn,
  repeatRows,
  type SourceTable,
  type TranslatedSelect,
} from './scope.ts';
import { isName, type TokenCursor, unquoted } from './tokens.ts';

type Labeled = { readonly expr: SqlFragment; readonly name: string; readonly isAliased: boolean };
type Pivot = {
  readonly key: SqlFragment;
  readonly values: readonly Labeled[];
  readonly measures: readonly Labeled[];
  readonly groups: readonly string[] | undefined;
};
type Unpivot = {
  readonly columns: readonly Labeled[];
  readonly name: string;
  readonly value: string;
  readonly keepsNulls: boolean;
};

/** Reads a statement that begins with one of the three keywords. */
export function readReshaping(
  scope: DialectScope,
  readTable: (scope: DialectScope) => SourceTable,
): TranslatedSelect {
  const { cursor } = scope;
  const { key } = cursor.next();
  if (key === 'summarize' && cursor.sees('select|from|with'))
    return summary(scope, asTable(scope.readSelect(scope)));
  cursor.take('table');
  const table = readTable(scope);
  if (key === 'summarize') return summary(scope, table);
  cursor.expect('on');
  if (key === 'pivot') {
    const on = readPivotKey(scope);
    const count = {
      expr: { ...sequence(' count(*)'), role: 'aggregate' },
      name: '',
      isAliased: false,
    } as const;
    const measures = cursor.take('using') ? readItems(cursor, () => readLabeled(scope)) : [count];
    return pivot(scope, table, { ...on, measures, groups: readGroups(cursor) });
  }
  const columns = readItems(cursor, () => readLabeled(scope));
  const isNamed = cursor.take('into', 'name');
  const name = isNamed ? unquoted(cursor.name()) : 'name';
  const value = isNamed ? cursor.expect('value|values') && unquoted(cursor.name()) : 'value';
  return unpivot(scope, table, { columns, name, value, keepsNulls: false });
}

/** Reads the standard's PIVOT (…) or UNPIVOT (…), which follows a table. */
export function readPivotClause(scope: DialectScope, table: SourceTable): SourceTable {
  const { cursor } = scope;
  const { key } = cursor.next();
  const keepsNulls = cursor.take('include|exclude', 'nulls')?.[0]?.key === 'include';
  cursor.expect('(');
  let result: TranslatedSelect;
  if (key === 'pivot') {
    const measures = readItems(cursor, () => readLabeled(scope));
    cursor.expect('for');
    result = pivot(scope, table, { measures, ...readPivotKey(scope), groups: readGroups(cursor) });
  } else {
    const value = unquoted(cursor.name());
    const name = cursor.expect('for') && unquoted(cursor.name());
    const columns = cursor.expect('in') && inParentheses(cursor, () => readLabeled(scope));
    result = unpivot(scope, table, { columns, name, value, keepsNulls });
  }
  cursor.expect(')');
  return asTable(result);
}

function asTable({ sql, columns }: TranslatedSelect): SourceTable {
  return { sql: emit` (${sql})`, columns, qualifiers: [] };
}

function readLabeled(scope: DialectScope): Labeled {
  const { cursor } = scope;
  const start = cursor.peek();
  const expr = readExpression(scope);
  if (cursor.take('as') || (isName(cursor.peek()) && !cursor.sees('for|into|offset|fetch')))
    return { expr, name: unquoted(cursor.next()), isAliased: true };
  const name = start === cursor.peek(-1) ? unquoted(start) : cursor.textFrom(start);
  return { expr, name: start.key === 'null' ? 'NULL' : name, isAliased: false };
}

function readPivotKey(scope: DialectScope): Pick<Pivot, 'key' | 'values'> {
  const { cursor } = scope;
  const key = readExpression(scope, '||');
  const advice = 'PIVOT takes one key with a list of its values, as in ON year IN (2023, 2024)';
  if (!cursor.take('in') || cursor.seesQuery()) cursor.refuse(advice);
  const values = inParentheses(cursor, () => readLabeled(scope));
  if (cursor.sees(',')) cursor.refuse(advice);
  // DuckDB takes a name in this list as a string.
  const asValue = (one: Labeled): Labeled =>
    one.expr.column ? { ...one, expr: sequence(stringLiteral(one.expr.column.name)) } : one;
  return { key, values: values.map(asValue) };
}

function readGroups(cursor: TokenCursor): readonly string[] | undefined {
  return cursor.take('group', 'by') && readItems(cursor, () => unquoted(cursor.name()));
}

function openTable(
  { cursor, files }: DialectScope,
  table: SourceTable,
  used: readonly FragmentPiece[] = [],
): TranslatedSelect {
  if (files.length > 0) cursor.refuse('name the columns of the recursive table', cursor.peek(-1));
  return { sql: emit` select ${withCommas(['*', ...used])} from ${table.sql}`, columns: null };
}

/** The columns of a table that none of the expressions reads. */
function otherColumns(columns: readonly string[], used: readonly SqlFragment[]): readonly string[] {
  const named = ({ column, ...rest }: SqlFragment): string[] =>
    column ? [folded(column.name)] : innerFragments(rest).flatMap(named);
  const taken = new Set(used.flatMap(named));
  return columns.filter((name) => !taken.has(folded(name)));
}

/** An ORDER BY may follow, so the result is a subquery. */
function resultOf(sql: SqlFragment, columns: readonly string[], where = ''): TranslatedSelect {
  return { sql: emit` select * from (${sql})${where}`, columns };
}

function pivot(
  scope: DialectScope,
  table: SourceTable,
  { key, values, measures, groups }: Pivot,
): TranslatedSelect {
  const { cursor } = scope;
  const used = [key, ...measures.map(({ expr }) => expr)];
  if (table.columns === null) return openTable(scope, table, used);
  const cells = values.flatMap((value) =>
    measures.map(({ expr, name, isAliased }) => {
      cursor.spend(expr.size + key.size);
      const terms = termsOf(expr);
      if (
        terms.length !== 1 ||
        terms[0]!.role !== 'aggregate' ||
        terms[0]!.parts.some((_, at) => keyAt(terms[0]!, at) === 'filter')
      )
        cursor.refuse('each value of PIVOT needs exactly one aggregate, without FILTER', expr);
      // DuckDB compares the key and the value as strings.
      const compared = (one: SqlFragment): SqlFragment =>
        cursor.syntax.isDuckdb ? emit`cast(${one} as strict text)` : one;
      const filter = emit` filter (where (${compared(key)}) is (${compared(value.expr)}))`;
      return {
        expr: replaceFragments(expr, (part) =>
          part.role === 'aggregate' ? [part, filter] : undefined,
        ),
        name: isAliased || measures.length > 1 ? `${value.name}_${name}` : value.name,
      };
    }),
  );
  const rows = groups ?? otherColumns(table.columns, used);
  const groupBy = rows.length > 0 ? ` group by ${rows.map(quoted).join(', ')}` : '';
  return resultOf(
    emit` select ${withCommas([...rows.map(quoted), namedColumns(cells)])} from ${table.sql}${groupBy}`,
    [...rows, ...cells.map(({ name }) => name)],
  );
}

const columnNumber = elementIn('#columns');

/** The expression for the column whose turn it is. */
function byColumn(choices: readonly FragmentPiece[], number = columnNumber): SqlFragment {
  return emit` case ${number}${choices.map((choice, at) => [` when ${at} then `, choice])} end`;
}

function unpivot(
  scope: DialectScope,
  table: SourceTable,
  { columns, name, value, keepsNulls }: Unpivot,
): TranslatedSelect {
  const used = columns.map(({ expr }) => expr);
  if (table.columns === null) return openTable(scope, table, used);
  const declared = new Map(table.columns.map((title) => [folded(title), title]));
  const labels = columns.map((one) => {
    const title =
      declared.get(folded(one.expr.column?.name ?? '')) ??
      scope.cursor.refuse('UNPIVOT takes columns of its table', one.expr);
    return stringLiteral(one.isAliased ? one.name : title);
  });
  const kept = otherColumns(table.columns, used);
  const all = [...kept, name, value];
  if (new Set(all.map(folded)).size < all.length)
    scope.cursor.refuse(
      'UNPIVOT repeats the name of a column; choose others with INTO NAME … VALUE …',
      scope.cursor.peek(-1),
    );
  const added = namedColumns([
    { expr: byColumn(labels), name },
    { expr: byColumn(used), name: value },
  ]);
  return resultOf(
    emit` select ${withCommas([...kept.map(quoted), added])} from ${table.sql}${repeatRows(used.length, '#columns')}`,
    all,
    keepsNulls ? '' : ` where ${quoted(value)} is not null`,
  );
}

/** Each cell is a string `s`, and also a number `n` if its column has numbers. */
const statistics = {
  column_type: 'min(kind)',
  min: 'coalesce(arg_min(s, n), min(s))',
  max: 'coalesce(arg_max(s, n), max(s))',
  approx_unique: 'count(distinct s)',
  avg: 'avg(n)',
  std: 'stddev(n)',
  q25: 'min(q25)',
  q50: 'min(q50)',
  q75: 'min(q75)',
  count: 'count(*)',
  null_percentage: 'round(100.0 * (count(*) - count(s)) / count(*), 2)',
};

function summary(scope: DialectScope, table: SourceTable): TranslatedSelect {
  const { columns } = table;
  if (columns === null) return openTable(scope, table);
  const part = (name: string): SqlFragment =>
    byColumn(columns.map((column) => `"#${name}"(${quoted(column)})`));
  const cells = emit`select ${columnNumber} as place, ${part('type')} as kind, ${part('text')} as s, ${part('number')} as n from ${table.sql}${repeatRows(columns.length, '#columns')}`;
  // Quantiles need all numbers of a column in one item, so they are computed without the strings.
  const quantiles = [25, 50, 75]
    .map((percent) => `quantile_cont(n, 0.${percent}) as q${percent}`)
    .join(', ');
  const list = Object.entries(statistics)
    .map(([name, value]) => `${value} as ${quoted(name)}`)
    .join(', ');
  return resultOf(
    emit`with "#cells" as (${cells}) select ${byColumn(columns.map(stringLiteral), 'place')} as column_name, ${list} from "#cells" left join (select place, ${quantiles} from "#cells" where n is not null group by place) using (place) group by place order by place`,
    ['column_name', ...Object.keys(statistics)],
  );
}
