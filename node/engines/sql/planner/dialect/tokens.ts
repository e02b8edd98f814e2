/** Splits a query into tokens, and reads them one by one. */
import type { Span } from 'sqlite3-parser';
import { SqlError } from '../../../../base/sql-error.ts';
import { cutText } from '../../../../base/text.ts';
import { depthMax, tooDeep } from '../names.ts';
import { errorAt, folded } from '../syntax.ts';

const patterns = {
  blob: /[xX]'[^']*'/y,
  word: /[A-Za-z_\x80-\uffff][\w$\x80-\uffff]*/y,
  number: /(?:\d[\d_]*\.?|\.\d)[\d_]*(?:[eE][+-]\d)?\w*/y,
  string: /(?:'[^']*')+/y,
  name: /(?:"[^"]*")+|(?:`[^`]*`)+|\[[^\]]*\]?/y,
  symbol: /::|:=|=>|->>?|\|\||\/\/|\*\*|!?~\*?|\^@|[<>!=]=|<[<>]|>>|./sy,
  end: /$/y,
} as const;
const kinds = Object.keys(patterns) as readonly (keyof typeof patterns)[];
const gapPattern = /(?:[ \t\n\f\r\ufeff]+|--[^\n]*|\/\*.*?(?:\*\/|$))*/sy;

export type QueryToken = {
  readonly kind: (typeof kinds)[number];
  readonly text: string;
  /** The text in lower case, for comparing it with keywords. */
  readonly key: string;
  /** The spaces and comments before it. */
  readonly gap: string;
  readonly offset: number;
};

/** What the version and the settings of a query decide about its syntax. */
export type QuerySyntax = {
  readonly hasReshaping: boolean;
  readonly hasSheets: boolean;
  readonly isDuckdb: boolean;
  /** Null in the versions without parameters. */
  readonly params: ReadonlyMap<string, string | number | boolean | null> | null;
};

/** Brackets enclose a list in DuckDB, and a name in SQLite. */
function tokenize(query: string, isDuckdb: boolean): QueryToken[] {
  const tokens: QueryToken[] = [];
  let offset = 0;
  const match = (pattern: RegExp): string | undefined => {
    pattern.lastIndex = offset;
    return pattern.exec(query)?.[0];
  };
  while (tokens.at(-1)?.kind !== 'end') {
    const gap = match(gapPattern)!;
    if (isDuckdb && /\/\*(?:(?!\*\/).)*\/\*/s.test(gap))
      throw new SqlError(
        'SQL_UNSUPPORTED',
        'a comment contains /*; nested comments are not available',
      );
    offset += gap.length;
    const kind =
      isDuckdb && query[offset] === '['
        ? 'symbol'
        : kinds.find((one) => match(patterns[one]) !== undefined)!;
    const text = match(patterns[kind])!;
    tokens.push({ kind, text, key: folded(text), gap, offset });
    offset += text.length;
  }
  return tokens;
}

/** A name or a string without its quotes. */
export function unquoted({ kind, text }: QueryToken): string {
  if (kind !== 'name' && kind !== 'string') return text;
  const quote = text.at(-1)!;
  return text.slice(1, -1).replaceAll(quote + quote, quote);
}

const reserved =
  /^(all|and|as|between|case|collate|distinct|else|escape|except|exists|from|group|having|in|intersect|is|isnull|join|limit|not|notnull|null|on|or|order|select|then|union|using|values|when|where)$/;

export function isName({ kind, key }: QueryToken): boolean {
  return kind === 'name' || kind === 'string' || (kind === 'word' && !reserved.test(key));
}

/** The query does not fit the grammar of the dialect. SQLite's own grammar may still accept it. */
export class SyntaxMismatch extends Error {
  readonly offset: number;
  readonly refusal: SqlError;

  constructor(offset: number, refusal: SqlError) {
    super('the query does not fit the dialect');
    this.offset = offset;
    this.refusal = refusal;
  }
}

/** Bounds the work for a hostile query: tokens searched, columns listed and characters visited. */
const stepCountMax = 4_000_000;

export class TokenCursor {
  /** The index of the next token. */
  at = 0;
  readonly text: string;
  readonly syntax: QuerySyntax;
  readonly usedParams: string[] = [];
  readonly #tokens: readonly QueryToken[];
  readonly #lineStarts: readonly number[];
  /** For the index of each opening parenthesis, that of the closing one. */
  readonly #closers = new Map<number, number>();
  #depth = 0;
  #steps = 0;

  constructor(text: string, syntax: QuerySyntax) {
    this.syntax = syntax;
    this.text = text;
    this.#tokens = tokenize(text, syntax.isDuckdb);
    // In the translation, the quote of a parameter's value would close it.
    if (syntax.params?.size && this.#tokens.some(({ text }) => /^(['"`]|\[[^\]]+)$/.test(text)))
      throw new SqlError('SQL_SYNTAX', 'the query has a quote or bracket that is never closed');
    this.#lineStarts = [0, ...[...text.matchAll(/\n/g)].map(({ index }) => index + 1)];
    const open: number[] = [];
    for (const [at, { key }] of this.#tokens.entries())
      if (key === '(' || (key === '[' && syntax.isDuckdb)) open.push(at);
      else if (key === ')' || (key === ']' && syntax.isDuckdb))
        this.#closers.set(open.pop() ?? -1, at);
  }

  /** Whether the token is an opening parenthesis, followed by the start of a query. */
  seesQuery(): boolean {
    if (this.sees('(', 'select|with|values|from')) return true;
    // These words can also name a column or a table.
    return (
      this.syntax.hasReshaping &&
      this.sees('(', 'pivot|unpivot|summarize') &&
      (/^(\(|select|from)$/.test(this.peek(2).key) ||
        (isName(this.peek(2)) &&
          !/^(i?like|glob|regexp|similar|left|inner|cross)$/.test(this.peek(2).key)))
    );
  }

  peek(ahead = 0): QueryToken {
    return this.#tokens[this.at + ahead] ?? this.#tokens.at(-1)!;
  }

  next(): QueryToken {
    if (this.peek().kind === 'end') this.mismatch();
    return this.#tokens[this.at++]!;
  }

  /** Whether these tokens come next. A key may list alternatives, as in `asc|desc`. */
  sees(...keys: readonly string[]): boolean {
    return keys.every((key, at) => key.split('|').includes(this.peek(at).key));
  }

  take(...keys: readonly string[]): QueryToken[] | undefined {
    return this.sees(...keys) ? keys.map(() => this.next()) : undefined;
  }

  expect(key: string): QueryToken {
    return this.sees(key) ? this.next() : this.mismatch(key.toUpperCase().replaceAll('|', ' or '));
  }

  name(): QueryToken {
    return isName(this.peek()) ? this.next() : this.mismatch('a name');
  }

  /** How far ahead the token after this one is, or after its closing parenthesis if it opens one. */
  after(ahead: number): number {
    this.spend(1);
    return (this.#closers.get(this.at + ahead) ?? this.at + ahead) + 1 - this.at;
  }

  /** The text from a token to the last one that was read. */
  textFrom({ offset }: QueryToken): string {
    const last = this.peek(-1);
    return this.text.slice(offset, last.offset + last.text.length);
  }

  spanAt(offset: number): Span {
    let line = 0;
    for (let step = 1 << 16; step > 0; step >>= 1)
      if ((this.#lineStarts[line + step] ?? Number.POSITIVE_INFINITY) <= offset) line += step;
    return { offset, length: 0, line: line + 1, col: offset - this.#lineStarts[line]! };
  }

  nested<T>(read: () => T): T {
    if (++this.#depth > depthMax) throw tooDeep(this.spanAt(this.peek().offset));
    const result = read();
    this.#depth--;
    return result;
  }

  spend(steps: number): void {
    this.#steps += steps;
    if (this.#steps > stepCountMax)
      throw new SqlError('SQL_TOO_LARGE', 'the query refers to columns too many times');
  }

  mismatch(expected?: string): never {
    const { text, offset } = this.peek();
    const found = text === '' ? 'end of the query' : JSON.stringify(cutText(text, 40));
    const reason = `unexpected ${found}${expected ? `; expected ${expected}` : ''}`;
    throw new SyntaxMismatch(offset, errorAt('SQL_SYNTAX', this.spanAt(offset), reason));
  }

  /** Refuses a construct, unless the query has a meaning in SQLite's grammar. */
  unsupported(reason: string, { offset } = this.peek()): never {
    const refusal = errorAt('SQL_UNSUPPORTED', this.spanAt(offset), reason);
    throw new SyntaxMismatch(Number.POSITIVE_INFINITY, refusal);
  }

  refuse(
    reason: string,
    { offset }: { offset: number } = this.peek(),
    code = 'SQL_UNSUPPORTED',
  ): never {
    throw errorAt(code, this.spanAt(offset), reason);
  }
}
