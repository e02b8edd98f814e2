/** Translates function calls, including those with keywords between their arguments, and windows. */

import { folded } from '../syntax.ts';
import { dialectFunctions, isWrittenAggregate } from '../types/dialect-functions.ts';
import { stringLiteral } from '../types/typed.ts';
import { constructAdvice, functionAdvice } from './advice.ts';
import { commaList, emit, type FragmentPiece, type SqlFragment, sequence } from './fragment.ts';
import type { DialectScope } from './scope.ts';
import { elementIn, withoutAliases } from './scope.ts';
import { isName, type TokenCursor, unquoted } from './tokens.ts';

type ExpressionReader = (scope: DialectScope, weakest?: string) => SqlFragment;

export type OrderTerm = { readonly expr: SqlFragment; readonly direction: FragmentPiece };

export function readTypeName(cursor: TokenCursor): FragmentPiece {
  const parts: FragmentPiece[] = [cursor.name()];
  cursor.take('precision|varying');
  if (cursor.sees('('))
    parts.push(
      cursor.next(),
      commaList(cursor, () => cursor.next()),
      cursor.expect(')'),
    );
  if (cursor.syntax.isDuckdb && cursor.sees('with', 'time'))
    cursor.refuse(constructAdvice.timeZone);
  cursor.take('with|without', 'time', 'zone');
  if (/^\[(\d*\])?$/.test(cursor.peek().key)) cursor.refuse(constructAdvice.list);
  return parts;
}

export function readDirection({ cursor, hasNullsLast }: DialectScope): FragmentPiece {
  const order = cursor.take('asc|desc');
  const isLast = hasNullsLast || (cursor.syntax.isDuckdb && order?.[0]?.key !== 'desc');
  return [order, cursor.take('nulls', 'first|last') ?? (isLast ? ' nulls last' : undefined)];
}

function readOrder(scope: DialectScope, read: ExpressionReader): FragmentPiece {
  const words = scope.cursor.take('order', 'by');
  return words && [words, commaList(scope.cursor, () => [read(scope), readDirection(scope)])];
}

export function readWindow(scope: DialectScope, read: ExpressionReader): FragmentPiece {
  const { cursor } = scope;
  const parts: FragmentPiece[] = [cursor.expect('(')];
  if (!cursor.sees(')|partition|order|rows|range|groups')) parts.push(cursor.name());
  if (cursor.sees('partition'))
    parts.push(
      cursor.next(),
      cursor.expect('by'),
      commaList(cursor, () => read(scope)),
    );
  parts.push(readOrder(scope, read));
  const frameWords =
    'rows|range|groups|between|and|unbounded|preceding|following|current|row|exclude|no|others|group|ties';
  if (cursor.sees('rows|range|groups'))
    while (!cursor.sees(')')) parts.push(cursor.take(frameWords) ?? read(scope));
  return [parts, cursor.expect(')')];
}

/** Whether one of these keywords separates the arguments of the call that comes next. */
function hasKeyword(cursor: TokenCursor, pattern: RegExp): boolean {
  for (let ahead = 2; !/^[,)]?$/.test(cursor.peek(ahead).key); ahead = cursor.after(ahead))
    if (pattern.test(cursor.peek(ahead).key) && cursor.peek(ahead - 1).key !== 'distinct')
      return true;
  return false;
}

/** Reads what is between the parentheses. */
function readKeywordCall(name: string, scope: DialectScope, read: ExpressionReader): SqlFragment {
  const { cursor } = scope;
  const after = (keyword: string): SqlFragment => cursor.expect(keyword) && read(scope);
  const optional = (keyword: string): SqlFragment | undefined =>
    cursor.take(keyword) && read(scope);
  switch (name) {
    case 'try_cast':
      return emit` cast(${read(scope)}${cursor.expect('as')} try ${readTypeName(cursor)})`;
    case 'extract':
      return emit` date_part(${stringLiteral(unquoted(cursor.name()))},${after('from')})`;
    case 'position': {
      const sought = read(scope, '||');
      return emit` strpos(${after('in')}, ${sought})`;
    }
    case 'trim': {
      const side = cursor.take('leading|trailing|both')?.[0]?.key;
      const first = cursor.sees('from') ? undefined : read(scope);
      const text = optional('from');
      const prefix = side === 'leading' ? 'l' : side === 'trailing' ? 'r' : '';
      return emit` ${`${prefix}trim`}(${text && first ? [text, ',', first] : (text ?? first)})`;
    }
    default: {
      const text = read(scope);
      if (/^'\D/.test(cursor.peek(1).key))
        cursor.refuse(
          'SUBSTRING takes positions; for a pattern, write regexp_extract(text, pattern)',
        );
      const early = optional('for');
      const start = optional('from');
      const length = optional('for') ?? early;
      return emit` substr(${text},${start ?? '1'}${length && [',', length]})`;
    }
  }
}

const keywordCalls: ReadonlyMap<string, RegExp> = new Map([
  ['try_cast', /^as$/],
  ['extract', /^from$/],
  ['position', /^in$/],
  ['trim', /^from$/],
  ['substring', /^(from|for)$/],
]);

export function readCall(scope: DialectScope, read: ExpressionReader): SqlFragment {
  const { cursor } = scope;
  const token = cursor.peek();
  const name = folded(unquoted(token));
  const { hasReshaping, isDuckdb } = cursor.syntax;
  if (hasReshaping && name === 'unnest') return readUnnest(scope, read);
  const advice =
    hasReshaping && dialectFunctions.has(name) ? undefined : functionAdvice(name, isDuckdb);
  if (advice !== undefined) cursor.refuse(advice);
  if (keywordCalls.has(name) && hasKeyword(cursor, keywordCalls.get(name)!)) {
    cursor.at += 2;
    const call = readKeywordCall(name, scope, read);
    cursor.expect(')');
    return { ...call, offset: token.offset };
  }
  const head = [cursor.next(), cursor.next(), cursor.take('distinct|all')];
  const isDistinct = cursor.peek(-1).key === 'distinct';
  if (name === 'cast') {
    const parts: FragmentPiece[] = [head, read(scope), cursor.expect('as')];
    if (isDuckdb) return sequence(parts, ' strict ', readTypeName(cursor), cursor.expect(')'));
    while (!cursor.sees(')'))
      parts.push(Array.from({ length: cursor.after(0) }, () => cursor.next()));
    if (cursor.peek(-1).key === '[]') cursor.refuse(constructAdvice.list);
    return sequence(parts, cursor.next());
  }
  const args = cursor.sees(')') ? [] : (cursor.take('*') ?? commaList(cursor, () => read(scope)));
  // SQLite's parser refuses DISTINCT with a second argument, so the arguments become one row.
  const isRow = isDistinct && args.length > 1 && /^(string_agg|group_concat|listagg)$/.test(name);
  const nullTreatment = (): FragmentPiece => {
    if (cursor.sees('ignore', 'nulls')) cursor.unsupported(constructAdvice.ignoreNulls);
    return cursor.take('respect', 'nulls') && '';
  };
  if (cursor.sees(':=|=>'))
    cursor.unsupported('named arguments are not supported; pass them by position');
  let call: FragmentPiece = [
    head,
    isRow ? [' (', args, ')'] : args,
    readOrder(scope, read),
    nullTreatment(),
    cursor.expect(')'),
    nullTreatment(),
  ];
  if (cursor.take('within', 'group', '(')) {
    if (/^(percentile_(cont|disc)|mode)$/.test(name))
      call = readOrderedSet(name, args, scope, read);
    else if (/agg$|concat$/.test(name))
      call = [head, args, readOrder({ ...scope, hasNullsLast: true }, read), ')'];
    else
      cursor.refuse(
        'WITHIN GROUP is for percentile_cont, percentile_disc, mode and string_agg',
        token,
      );
    cursor.expect(')');
  }
  const filter = cursor.take('filter', '(');
  const condition = filter && [
    filter,
    cursor.take('where') ?? 'where ',
    read(scope),
    cursor.expect(')'),
  ];
  const isWindow = cursor.sees('over', '(') || (cursor.sees('over') && isName(cursor.peek(1)));
  const over = isWindow
    ? [cursor.next(), cursor.sees('(') ? readWindow(scope, read) : cursor.name()]
    : [];
  const role = isWindow
    ? 'window'
    : isWrittenAggregate(name, args.length > 1)
      ? 'aggregate'
      : undefined;
  if (isWindow && isDistinct) cursor.refuse(constructAdvice.distinctWindow, token);
  const mark = dialectFunctions.has(name) ? '' : undefined;
  return { ...sequence(call, condition, over, mark), offset: token.offset, role };
}

/** The SELECT joins the list's elements to its rows. */
function readUnnest(scope: DialectScope, read: ExpressionReader): SqlFragment {
  const { cursor, unnested } = scope;
  if (unnested === null || unnested.length > 0) return cursor.refuse(constructAdvice.unnest);
  cursor.at += 2;
  unnested.push(withoutAliases(read({ ...scope, unnested: null }), scope));
  cursor.expect(')');
  return sequence(elementIn('#unnest'));
}

function readOrderedSet(
  name: string,
  fraction: FragmentPiece,
  scope: DialectScope,
  read: ExpressionReader,
): FragmentPiece {
  const { cursor } = scope;
  cursor.expect('order');
  cursor.expect('by');
  const value = read(scope);
  const isDescending = cursor.sees('desc');
  if (name === 'mode' && isDescending)
    cursor.refuse('mode() gives the smallest of equally frequent values; leave out DESC');
  readDirection(scope);
  if (name === 'mode') return [' mode(', value, ')'];
  // A negative fraction counts from the largest value.
  const signed = isDescending
    ? emit`${cursor.syntax.isDuckdb ? 'if' : 'iif'}((${fraction}) = 0, 1, -(${fraction}))`
    : fraction;
  return [` ${name.replace('percentile', 'quantile')}(`, value, ', ', signed, ')'];
}
