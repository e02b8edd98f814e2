/** Translates the list after SELECT, including `*` with EXCLUDE, REPLACE and RENAME. */

import { columnCountMax } from '../names.ts';
import { folded, quoted } from '../syntax.ts';
import { readExpression, readLabel } from './expressions.ts';
import {
  commaList,
  type FragmentPiece,
  namedColumns,
  type SqlFragment,
  sequence,
} from './fragment.ts';
import {
  type DialectScope,
  elementIn,
  isCalled,
  type VisibleTable,
  withoutAliases,
} from './scope.ts';
import { readAlias } from './sources.ts';
import { isName, unquoted } from './tokens.ts';

export type ListedColumn = {
  readonly expr: SqlFragment;
  readonly name: string;
  readonly isAliased?: boolean;
};

/** `isOpen` means that a `*` stands for more columns, which are not known yet. */
export type SelectList = { sql: FragmentPiece; readonly columns: ListedColumn[]; isOpen: boolean };

export function readSelectList(scope: DialectScope): SelectList {
  const { cursor } = scope;
  const list: SelectList = { sql: [], columns: [], isOpen: false };
  list.sql = commaList(cursor, () => {
    const isStar = cursor.sees('*') || (cursor.peek(1).key === '.' && cursor.peek(2).key === '*');
    return isStar ? readStar(scope, list) : readListed(scope, list);
  });
  return list;
}

/** The list of a query that has only FROM. */
export function impliedList(scope: DialectScope): SelectList {
  const columns = starColumns(scope, undefined);
  return {
    sql: columns && scope.sources.some(({ isLateral }) => isLateral) ? namedColumns(columns) : ' *',
    columns: columns ?? [],
    isOpen: columns === null,
  };
}

function readListed(scope: DialectScope, { columns }: SelectList): FragmentPiece {
  const { cursor, aliases } = scope;
  const prefix =
    isName(cursor.peek()) && cursor.peek(1).key === ':' ? unquoted(cursor.next()) : undefined;
  if (prefix !== undefined) cursor.next();
  const start = cursor.peek();
  if (start.key === 'top' && cursor.peek(1).kind === 'number')
    cursor.unsupported('TOP is not available; write LIMIT at the end');
  const written = readExpression(scope);
  const text = cursor.textFrom(start);
  const expr = withoutAliases(written, scope);
  if (expr.isChanged) cursor.spend(expr.size);
  const alias =
    prefix === undefined ? readAlias(cursor) : { name: prefix, sql: ` as ${quoted(prefix)}` };
  const name = alias?.name ?? (written.column ? declaredName(scope, written.column.name) : text);
  columns.push({ expr, name, isAliased: alias !== undefined });
  if (alias && cursor.syntax.isDuckdb && aliases.has(folded(name)))
    cursor.refuse(`the alias ${quoted(name)} is given twice; choose another`, start);
  if (alias && !aliases.has(folded(name))) aliases.set(folded(name), expr);
  return [expr, alias?.sql ?? (expr.isChanged ? ` as ${quoted(name)}` : undefined)];
}

/** A result shows a column in the letter case of its table. */
function declaredName({ cursor, sources }: DialectScope, name: string): string {
  cursor.spend(sources.length);
  const key = folded(name);
  return sources.find(({ keys }) => keys.has(key))?.keys.get(key) ?? name;
}

/** Listing a column takes about as long as so many lookups. */
const columnSteps = 16;

type StarColumn = ListedColumn & { readonly source: VisibleTable };

function starColumns(
  { cursor, sources }: DialectScope,
  qualifier: string | undefined,
): StarColumn[] | null {
  const meant = sources.filter((source) => isCalled(source, qualifier));
  if (meant.length === 0 || meant.some(({ columns }) => columns === null)) return null;
  return meant.flatMap((source) =>
    source.columns!.flatMap((name) => {
      cursor.spend(
        columnSteps + sources.length + ((name.length + (source.qualifiers[0]?.length ?? 0)) >> 3),
      );
      const key = folded(name);
      if (qualifier === undefined && source.merged.has(key)) return [];
      const owners = sources.filter(
        ({ keys, merged }) => keys.has(key) && (qualifier || !merged.has(key)),
      );
      const table = owners.length > 1 ? source.qualifiers.slice(0, 1) : [];
      const text = source.isLateral
        ? elementIn(source.qualifiers[0]!)
        : ` ${[...table, name].map(quoted).join('.')}`;
      return [
        {
          name,
          source,
          expr: {
            ...sequence(text),
            column: { name, isQualified: true, table: source.qualifiers[0] },
          },
        },
      ];
    }),
  );
}

function readStar(scope: DialectScope, list: SelectList): FragmentPiece {
  const { cursor } = scope;
  const tokens = cursor.take('*') ?? [cursor.name(), cursor.next(), cursor.next()];
  let columns = starColumns(scope, tokens.length > 1 ? folded(unquoted(tokens[0]!)) : undefined);
  if (cursor.sees('like|ilike|similar|glob'))
    cursor.unsupported('* takes no pattern; list the columns, or write * EXCLUDE (…)');
  if (cursor.sees('except', '(')) cursor.unsupported('write * EXCLUDE (…) instead of EXCEPT');
  const isModified = cursor.sees('exclude|replace|rename');
  const replacements: FragmentPiece[] = [];
  while (cursor.sees('exclude|replace|rename')) {
    const { key } = cursor.next();
    const modify = (): undefined => {
      const expr = key === 'replace' ? readExpression(scope) : undefined;
      if (expr) replacements.push(cursor.expect('as') && [',', expr]);
      const table = cursor.peek(1).key === '.' ? folded(unquoted(cursor.name())) : undefined;
      cursor.take('.');
      const token = cursor.peek();
      readLabel(cursor);
      const renamed = key === 'rename' ? cursor.expect('as') && unquoted(cursor.name()) : undefined;
      if (columns === null) return;
      const wanted = folded(unquoted(token));
      const isMeant = ({ name, source }: StarColumn): boolean => {
        cursor.spend(4 + (name.length >> 3));
        return folded(name) === wanted && isCalled(source, table);
      };
      if (!columns.some(isMeant))
        cursor.refuse(`* has no column ${token.text} to ${key}`, token, 'SQL_UNKNOWN_NAME');
      columns = columns.flatMap((one) => {
        if (!isMeant(one)) return [one];
        return key === 'exclude'
          ? []
          : [{ ...one, expr: expr ?? one.expr, name: renamed ?? one.name, isAliased: true }];
      });
    };
    if (cursor.take('(')) {
      commaList(cursor, modify);
      cursor.expect(')');
    } else modify();
  }
  list.isOpen ||= columns === null;
  for (const column of columns ?? []) list.columns.push(column);
  if (list.columns.length > columnCountMax)
    cursor.refuse(`a result has at most ${columnCountMax} columns`, tokens[0], 'SQL_TOO_LARGE');
  if (!isModified && !columns?.some(({ source }) => source.isLateral)) return tokens;
  if (columns === null) return ['', tokens, replacements];
  if (columns.length === 0) cursor.refuse('EXCLUDE leaves no column; remove this *', tokens[0]);
  return namedColumns(columns);
}
