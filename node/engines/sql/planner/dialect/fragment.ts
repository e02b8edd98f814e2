/** Translated SQL, as a tree of the user's tokens and of generated strings. */

import { parameterBytesMax } from '../../../../../protocol/params.ts';
import { SqlError } from '../../../../base/sql-error.ts';
import { depthMax } from '../names.ts';
import { quoted } from '../syntax.ts';
import { tooLong } from './advice.ts';
import type { QueryToken, TokenCursor } from './tokens.ts';

export type SqlFragment = {
  readonly parts: readonly (SqlFragment | QueryToken | string)[];
  /** Where it begins in the user's text; infinite if all of it is generated. */
  readonly offset: number;
  readonly size: number;
  readonly depth: number;
  /** Whether it contains a generated string. An empty one marks omitted tokens, or a function that SQLite lacks. */
  readonly isChanged: boolean;
  readonly role?: 'aggregate' | 'window' | 'subquery' | undefined;
  /** Set if it is a reference to a column. */
  readonly column?:
    | { readonly name: string; readonly isQualified: boolean; readonly table?: string | undefined }
    | undefined;
};

export type FragmentPiece = SqlFragment['parts'][number] | undefined | readonly FragmentPiece[];

/** @throws SqlError SQL_TOO_LARGE */
export function sequence(...given: readonly FragmentPiece[]): SqlFragment {
  const parts: SqlFragment['parts'][number][] = [];
  const made = { parts, offset: Number.POSITIVE_INFINITY, size: 0, depth: 0, isChanged: false };
  const add = (part: FragmentPiece): void => {
    if (part === undefined) return;
    if (typeof part === 'string') {
      parts.push(part);
      made.size += part.length;
      made.isChanged = true;
    } else if ('offset' in part) {
      parts.push(part);
      made.offset = Math.min(made.offset, part.offset);
      made.size += 'parts' in part ? part.size : part.gap.length + part.text.length;
      made.depth = Math.max(made.depth, 'parts' in part ? part.depth + 1 : 0);
      made.isChanged ||= 'parts' in part && part.isChanged;
    } else part.forEach(add);
  };
  add(given);
  if (made.size > 4 * parameterBytesMax) throw new SqlError('SQL_TOO_LARGE', tooLong);
  if (made.depth > 3 * depthMax)
    throw new SqlError('SQL_TOO_LARGE', `the query is nested more than ${depthMax} levels deep`);
  return made;
}

/** A template tag for generated SQL. */
export function emit(
  strings: TemplateStringsArray,
  ...parts: readonly FragmentPiece[]
): SqlFragment {
  return sequence(strings.map((text, at) => [text, parts[at]]));
}

/** The text of a token or of a generated string among the direct parts; empty for any other part. */
export function keyAt({ parts }: SqlFragment, at: number): string {
  const part = parts[at] ?? '';
  return typeof part === 'string' ? part.trim() : 'key' in part ? part.key : '';
}

export function withCommas(parts: readonly FragmentPiece[]): FragmentPiece {
  return parts.map((part, at) => (at === 0 ? part : [', ', part]));
}

/** Reads a list with commas, and leaves out a comma at its end. */
export function commaList(cursor: TokenCursor, item: () => FragmentPiece): FragmentPiece[] {
  const parts = [item()];
  while (cursor.sees(',')) {
    const comma = cursor.next();
    if (cursor.sees('|;|)|from|where|group|having|order|limit|union')) return [...parts, ''];
    parts.push(comma, item());
  }
  return parts;
}

/** The columns, aggregates, windows and subqueries of an expression. Only windows are searched inside. */
export function termsOf(fragment: SqlFragment, found: SqlFragment[] = []): SqlFragment[] {
  if (fragment.role ?? fragment.column) found.push(fragment);
  if (fragment.role === 'aggregate' || fragment.role === 'subquery' || fragment.column)
    return found;
  for (const part of fragment.parts)
    if (typeof part !== 'string' && 'parts' in part) termsOf(part, found);
  return found;
}

/** The text, and for each of its characters an offset in the user's text. */
export function printFragment(root: SqlFragment): { text: string; origins: readonly number[] } {
  const pieces: string[] = [];
  const origins: number[] = [];
  const add = (text: string, origin: number): void => {
    if (text === '') return;
    const touches = /^[\w$"'\x80-\uffff]{2}/.test(`${pieces.at(-1)?.at(-1) ?? ' '}${text[0]}`);
    pieces.push(touches ? ` ${text}` : text);
    for (let count = pieces.at(-1)!.length; count > 0; count--) origins.push(origin);
  };
  const visit = ({ parts, offset }: SqlFragment, outer: number): void => {
    const origin = Number.isFinite(offset) ? offset : outer;
    for (const part of parts)
      if (typeof part === 'string') add(part, origin);
      else if ('parts' in part) visit(part, origin);
      else add(part.gap + part.text, part.offset);
  };
  visit(root, 0);
  return { text: pieces.join(''), origins };
}

/** The direct parts that are fragments, such as the arguments of a call. */
export function innerFragments({ parts }: SqlFragment): SqlFragment[] {
  return parts.filter((part) => typeof part !== 'string' && 'parts' in part);
}

/** Replaces the outermost fragments for which `replace` returns something. Subqueries stay as they are. */
export function replaceFragments(
  fragment: SqlFragment,
  replace: (fragment: SqlFragment) => FragmentPiece,
): SqlFragment {
  const other = replace(fragment);
  if (other !== undefined) return sequence(other);
  if (fragment.role === 'subquery') return fragment;
  const parts = fragment.parts.map((part) =>
    typeof part !== 'string' && 'parts' in part ? replaceFragments(part, replace) : part,
  );
  return { ...fragment, ...sequence(parts), offset: fragment.offset };
}

/** Reads a list with commas, and returns only its items. */
export function readItems<T>(cursor: TokenCursor, item: () => T): T[] {
  const items: T[] = [];
  commaList(cursor, () => void items.push(item()));
  return items;
}

export function inParentheses<T>(cursor: TokenCursor, item: () => T): T[] {
  cursor.expect('(');
  const items = readItems(cursor, item);
  cursor.expect(')');
  return items;
}

export function namedColumns(
  columns: readonly { readonly expr: SqlFragment; readonly name: string }[],
): FragmentPiece {
  return withCommas(columns.map(({ expr, name }) => [expr, ` as ${quoted(name)}`]));
}
