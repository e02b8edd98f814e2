/** Translates expressions. An operator that SQLite lacks becomes a call of DuckDB's function for it. */

import { folded, quoted } from '../syntax.ts';
import { stringLiteral } from '../types/typed.ts';
import { constructAdvice } from './advice.ts';
import { readCall, readTypeName } from './calls.ts';
import {
  commaList,
  emit,
  type FragmentPiece,
  keyAt,
  type SqlFragment,
  sequence,
  termsOf,
  withCommas,
} from './fragment.ts';
import { type DialectScope, elementIn, lateralSource, mayBeColumn } from './scope.ts';
import { isName, type TokenCursor, unquoted } from './tokens.ts';

/** DuckDB's precedence, lowest first. In the SQLite dialect, copied operators keep their own. */
const levels = [
  'or',
  'and',
  'is isnull notnull',
  '= == != <> < <= > >=',
  'not between in like ilike glob regexp match similar',
  '|| & | << >> -> ->> ~ ~* !~ !~* ^@',
  '+ -',
  '* / // %',
  '^ **',
  'collate',
  '::',
];
const precedence: ReadonlyMap<string, number> = new Map(
  levels.flatMap((keys, level) => keys.split(' ').map((key) => [key, level] as const)),
);
const operatorFunctions: Readonly<Record<string, string>> = {
  '//': 'divide',
  '^': 'pow',
  '**': 'pow',
  '^@': 'starts_with',
};

/** @param weakest - The expression ends before an operator of lower precedence than this one. */
export function readExpression(scope: DialectScope, weakest = 'or'): SqlFragment {
  return readFromLevel(scope, precedence.get(weakest)!);
}

function readFromLevel(scope: DialectScope, least: number): SqlFragment {
  const { cursor } = scope;
  return cursor.nested(() => {
    let left = readOperand(scope);
    for (;;) {
      const { key, gap } = cursor.peek();
      const subscript = readSubscript(scope, left);
      if (subscript !== undefined) {
        left = subscript;
        continue;
      }
      // SQLite would take a subscript as an alias in brackets.
      if (gap === '' && /^\[([-\d: ]+|'.*')\]$/.test(key)) cursor.refuse(constructAdvice.subscript);
      if (
        gap === '' &&
        key[0] === '[' &&
        scope.sources.some(({ keys }) => keys.has(key.slice(1, -1)))
      )
        cursor.refuse(constructAdvice.subscript);
      if (cursor.sees('at', 'time', 'zone')) cursor.unsupported(constructAdvice.timeZone);
      if (key === '.') cursor.unsupported(constructAdvice.method);
      const level = precedence.get(key) ?? -1;
      if (level < least) return left;
      left = readOperation(scope, left, level);
      if (key !== 'and' && key !== 'or') left = withPrecedence(cursor, left);
    }
  });
}

function withPrecedence({ syntax }: TokenCursor, operation: SqlFragment): SqlFragment {
  return syntax.isDuckdb ? emit` (${operation})` : operation;
}

function readOperation(scope: DialectScope, left: SqlFragment, level: number): SqlFragment {
  const { cursor } = scope;
  const right = (): SqlFragment => readFromLevel(scope, level + 1);
  const not = cursor.take('not');
  if (not && !cursor.sees(`null|${levels[level]!.replaceAll(' ', '|')}`)) cursor.mismatch();
  const operator = cursor.next();
  const { key } = operator;
  const copied = (...rest: FragmentPiece[]): SqlFragment => sequence(left, not, operator, rest);
  const test = (call: SqlFragment): SqlFragment =>
    not || key[0] === '!' ? emit` (not${call})` : call;
  if (cursor.sees('any|some|all', '(')) {
    const quantifier = cursor.next();
    const isAll = quantifier.key === 'all';
    if (!seesSubquery(cursor) || !(isAll ? /^(<>|!=)$/ : /^==?$/).test(key))
      cursor.refuse(constructAdvice.quantifier, quantifier);
    return sequence(left, isAll ? ' not in' : ' in', readOperand(scope));
  }
  if (key in operatorFunctions) return emit` ${operatorFunctions[key]}(${left},${right()})`;
  if (key.includes('~')) {
    if (cursor.sees('~|~*')) cursor.unsupported('~~ is not available; write LIKE or ILIKE');
    return test(emit` regexp_matches(${left},${right()}${key.endsWith('*') ? ", 'i'" : ''})`);
  }
  switch (key) {
    case '::':
      return emit` cast(${left} as strict ${readTypeName(cursor)})`;
    case '||': {
      const parts = [left, operator, right()];
      while (cursor.sees('||')) parts.push(cursor.next(), right());
      // SQLite concatenates before it adds. That stays so only for operands in its own dialect.
      if (!sequence(parts).isChanged) return sequence(parts);
      return sequence(
        parts.map((part) =>
          'parts' in part && /^[-+*/%]$/.test(keyAt(part, 1)) ? emit` (${part})` : part,
        ),
      );
    }
    case 'null':
    case 'isnull':
    case 'notnull':
      return copied();
    case 'collate':
      return copied(cursor.name());
    case 'is': {
      const words = [cursor.take('not'), cursor.take('distinct', 'from')];
      const isUnknown = cursor.sees('unknown') && !mayBeColumn(scope, 'unknown');
      if (cursor.syntax.isDuckdb && !words[1] && !isUnknown)
        return copied(words, cursor.take('unknown') ? ' null' : cursor.expect('null|true|false'));
      // Otherwise SQLite would take `IS DISTINCT FROM true` for a test of truth.
      if (cursor.syntax.isDuckdb && cursor.sees('true|false'))
        return copied(words, emit` (not not ${right()})`);
      return copied(words, isUnknown ? cursor.next() && ' null' : right());
    }
    case 'between':
      if (cursor.sees('symmetric')) cursor.unsupported(constructAdvice.symmetric);
      return copied(readExpression(scope, 'is'), cursor.expect('and'), right());
    case 'in':
      if (cursor.syntax.isDuckdb && !cursor.sees('('))
        return test(emit` contains(${right()}, ${left})`);
      if (listPattern.test(cursor.peek().text)) return copied(` (${unquoted(cursor.next())})`);
      if (cursor.sees('(')) return copied(cursor.take('(', ')') ?? readOperand(scope));
      return copied(cursor.name(), cursor.sees('.') ? [cursor.next(), cursor.name()] : []);
    case 'similar':
      cursor.expect('to');
      return test(emit` regexp_full_match(${left},${right()})`);
    case 'regexp':
      return test(emit` regexp_matches(${left},${right()})`);
    case 'ilike':
      return test(
        emit` ilike_escape(${left},${right()}${cursor.take('escape') && [',', right()]})`,
      );
    case 'like':
      return copied(right(), cursor.sees('escape') ? [cursor.next(), right()] : []);
    default:
      return copied(right());
  }
}

/** A list of literals. For SQLite, it is a name in brackets. */
const listPattern = /^\[(?=.*[,'])(?:'[^']*'|-?\d|[\s.,])*\]$/s;

/** Whether the next token opens parentheses around a query. */
export function seesSubquery(cursor: TokenCursor): boolean {
  if (!cursor.sees('(', '(')) return cursor.seesQuery();
  return /^(union|intersect|except|order|limit)$/.test(cursor.peek(cursor.after(1)).key);
}

function readOperand(scope: DialectScope): SqlFragment {
  const { cursor } = scope;
  const { kind, key } = cursor.peek();
  if (key === 'not')
    return withPrecedence(cursor, sequence(cursor.next(), readExpression(scope, 'is')));
  if (key === '~' && cursor.syntax.isDuckdb)
    return sequence(cursor.next(), readExpression(scope, '+'));
  if (cursor.sees('-|+|~|exists')) return sequence(cursor.next(), readExpression(scope, '::'));
  if (key === 'case') return readCase(scope);
  if (seesSubquery(cursor))
    return {
      ...sequence(cursor.next(), scope.readSelect(scope).sql, cursor.expect(')')),
      role: 'subquery',
    };
  if (key === '(') {
    const open = cursor.next();
    const items = commaList(cursor, () => readExpression(scope));
    const column = items.length === 1 ? (items[0] as SqlFragment).column : undefined;
    return { ...sequence(open, items, cursor.expect(')')), column };
  }
  if (key === '{') cursor.unsupported(constructAdvice.struct);
  if (key === '@') cursor.unsupported('@ is not available; write abs(x)');
  if (cursor.sees('$', '$')) cursor.refuse('write a string in single quotes instead of $$');
  if (key === '$' && cursor.syntax.params !== null) return readParameter(cursor);
  if (cursor.syntax.isDuckdb && (cursor.take('[') ?? cursor.take('array', '['))) {
    const items = cursor.sees(']') ? [] : commaList(cursor, () => readExpression(scope));
    return cursor.expect(']') && emit` list_value(${items})`;
  }
  const following = cursor.peek(1);
  if (
    kind === 'number' ||
    kind === 'blob' ||
    key === 'null' ||
    (kind === 'string' && following.key !== '.')
  )
    return sequence(cursor.next());
  if (!isName(cursor.peek())) cursor.mismatch('an expression');
  const isList =
    key === 'array'
      ? /^\[[-\d']/.test(following.key)
      : listPattern.test(key) && !mayBeColumn(scope, unquoted(cursor.peek()));
  if (isList && cursor.syntax.hasReshaping && listPattern.test(key))
    return emit` list_value(${unquoted(cursor.next())})`;
  if (isList) cursor.refuse(constructAdvice.list);
  return (
    readInterval(scope) ??
    readTypedLiteral(scope) ??
    (following.key === '(' ? readCall(scope, readExpression) : readColumn(scope))
  );
}

/** Keywords of SQLite that are ordinary names in DuckDB. */
const freeKeywords = /^(add|alter|commit|delete|drop|index|insert|nothing|set|transaction|update)$/;

function readColumn(scope: DialectScope): SqlFragment {
  const { cursor } = scope;
  if (cursor.sees('true|false')) return sequence(cursor.next());
  const tokens = [cursor.name()];
  while (cursor.sees('.')) tokens.push(cursor.next(), cursor.name());
  if (cursor.sees('(')) cursor.unsupported(constructAdvice.method);
  const table = tokens.length > 1 ? folded(unquoted(tokens[0]!)) : undefined;
  const column = { name: unquoted(tokens.at(-1)!), isQualified: tokens.length > 1, table };
  const lateral = cursor.syntax.hasReshaping && lateralSource(scope, column.name, table);
  if (lateral) return { ...sequence(elementIn(lateral.qualifiers[0]!)), column };
  const parts = tokens.map((one) =>
    freeKeywords.test(one.key) ? ['', { ...one, text: quoted(one.text) }] : one,
  );
  return { ...sequence(parts), column };
}

/** The name after AS, which in DuckDB may be any keyword. */
export function readLabel(cursor: TokenCursor): FragmentPiece {
  const token = cursor.peek();
  const isKeyword =
    freeKeywords.test(token.key) ||
    cursor.sees('all|check|default|group|limit|order|table|to|unique|values');
  return isKeyword ? quoted(cursor.next().text) : cursor.name();
}

/** A value becomes one literal of the translation, after the query has been split into tokens. */
function readParameter(cursor: TokenCursor): SqlFragment {
  const sign = cursor.next();
  const isCount = /^(limit|offset|first|next)$/.test(cursor.peek(-2).key);
  const { text: name, gap } = cursor.next();
  const value = gap === '' ? cursor.syntax.params!.get(name) : undefined;
  if (value === undefined)
    cursor.refuse(`the parameter $${name} has no value; add --param ${name}=VALUE`, sign);
  cursor.usedParams.push(name);
  const isString = typeof value === 'string' && !(isCount && /^\d+$/.test(value));
  const literal = sequence(` (${isString ? stringLiteral(value) : value})`);
  cursor.spend(`${value}`.length);
  return { ...literal, offset: sign.offset };
}

/** A term of GROUP BY or ORDER BY. An integer parameter would be taken as the position of a column. */
export function readKey(scope: DialectScope): SqlFragment {
  const { cursor } = scope;
  const start = cursor.peek();
  const { length } = cursor.usedParams;
  const key = readExpression(scope);
  if (cursor.usedParams.length > length && termsOf(key).length === 0)
    cursor.refuse('a parameter is a value, and cannot name the column to sort or group by', start);
  return key;
}

function readCase(scope: DialectScope): SqlFragment {
  const { cursor } = scope;
  const parts: FragmentPiece[] = [cursor.next(), cursor.sees('when') ? [] : readExpression(scope)];
  while (cursor.sees('when|then|else')) parts.push(cursor.next(), readExpression(scope));
  return sequence(parts, cursor.expect('end'));
}

const intervalUnit =
  /^((year|quarter|month|week|day|hour|minute|(milli|micro)?second|decade)s?|century|centuries)$/;

function readInterval(scope: DialectScope): SqlFragment | undefined {
  const { cursor } = scope;
  if (!cursor.sees('interval')) return undefined;
  const hasUnit = intervalUnit.test(cursor.peek(cursor.after(1)).key);
  if (!hasUnit || !/^(\.?\d|['(])/.test(cursor.peek(1).key)) return undefined;
  const { offset } = cursor.next();
  const count = readOperand(scope);
  const unit = cursor.next().key.replace('century', 'centuries').replace(/s?$/, 's');
  if (cursor.sees('to')) cursor.unsupported("write an interval as in INTERVAL '1 year 2 months'");
  return { ...emit` ${`to_${unit}`}(${count})`, offset };
}

const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', f: '\f' };

/** For SQLite, `date 'Day'` is a column with an alias. So it is a literal only if it cannot be meant as that. */
function readTypedLiteral(scope: DialectScope): SqlFragment | undefined {
  const { cursor } = scope;
  const { key } = cursor.peek();
  const value = cursor.peek(cursor.sees('timestamp|time', 'with|without', 'time', 'zone') ? 4 : 1);
  if (value.kind !== 'string') return undefined;
  const isType =
    /^(date(time)?|time(stamp(tz)?)?|interval|(big|small)?int|integer|double|real|float|decimal|numeric|bool(ean)?|text|varchar)$/.test(
      key,
    );
  if (!isType && (key !== 'e' || value.gap !== '')) return undefined;
  const form =
    key === 'e' ? /\\/ : key === 'interval' ? /^' *-?\d.*[a-z:]/i : /^'(\d+[-/]\d+[-/]|\d+:)\d/;
  const isInList = /^(select|distinct|all|[,+*/%-]|\|\|)$/.test(cursor.peek(-1).key);
  const mayBeAlias =
    /^(,|from|\))$/.test(cursor.peek(2).key) && (isInList || scope.files.length > 0);
  if (!cursor.syntax.isDuckdb && !form.test(value.text) && mayBeAlias && mayBeColumn(scope, key))
    return undefined;
  if (isType) {
    const type = readTypeName(cursor);
    return emit` cast(${cursor.next()} as strict ${type})`;
  }
  if (/\\[\dxuU]|\\$/.test(unquoted(value).replaceAll('\\\\', '')))
    cursor.refuse("this escape is not available; write chr(code), or '' for a quote");
  cursor.at += 2;
  return sequence(
    stringLiteral(unquoted(value).replace(/\\(.)/gs, (_, one) => escapes[one] ?? one)),
  );
}

/** Reads `[n]` or `[first:last]`. In the SQLite dialect that is one token, and takes only numbers. */
function readSubscript(scope: DialectScope, left: SqlFragment): SqlFragment | undefined {
  const { cursor } = scope;
  const { key, gap } = cursor.peek();
  let bounds: readonly FragmentPiece[];
  if (cursor.syntax.isDuckdb && cursor.take('[')) {
    const first = cursor.sees(':') ? '1' : readExpression(scope);
    bounds = cursor.take(':') ? [first, cursor.sees(']') ? '-1' : readExpression(scope)] : [first];
    cursor.expect(']');
  } else if (
    cursor.syntax.hasReshaping &&
    gap === '' &&
    /^\[(-?\d+|(-?\d+)?:(-?\d+)?)\]$/.test(key)
  )
    bounds = unquoted(cursor.next())
      .split(':')
      .map((bound, at) => bound || (at === 0 ? '1' : '-1'));
  else return undefined;
  return emit` ${bounds.length > 1 ? 'list_slice' : 'list_extract'}(${withCommas([left, ...bounds])})`;
}
