/** Expressions whose columns each have an identity, so that they can move between statements. */

import type { Expr, Select } from 'sqlite3-parser';
import { parameterBytesMax } from '../../../../../protocol/params.ts';
import { functionName, givesJson } from '../allowed-functions.ts';
import { isCall } from '../syntax.ts';
import { type ExchangedTable, statementTooLong } from './stage.ts';

/** How SQLite compares a value. A computed value has no affinity, which differs from `blob`. */
export type TermType = {
  readonly affinity: 'integer' | 'real' | 'numeric' | 'text' | 'blob' | 'none';
  readonly collation: string;
};

/** A table of a statement: a file, or the output of earlier stages. */
export type TermTable = {
  readonly columns: readonly Term[];
  /** The names of the columns, where the user's own text refers to them. */
  readonly names?: readonly string[] | undefined;
  /** The index of the file, or the stages. */
  readonly from: number | ExchangedTable;
};

export type TermPiece = string | Term;

export type Term = TermType & {
  /** The same for equal expressions. */
  readonly key: string;
  readonly parts: readonly TermPiece[];
  /** The columns that it reads. A column lists itself. */
  readonly columns: readonly Term[];
  /** Whether its collation comes from COLLATE, which takes precedence over that of a column. */
  readonly isCollated?: boolean | undefined;
  readonly node?: Expr | undefined;
  /** Whether it is `=` between two operands. */
  readonly isEquality?: boolean;
  /** For a window function: the range of its operands that are the keys of PARTITION BY. */
  readonly window?: { readonly start: number; readonly end: number; readonly isOrdered: boolean };
  /** Set if it stands for a subquery that is not planned yet. */
  readonly subquery?: { readonly select: Select; readonly use: 'exists' | 'in' | 'value' };
  /** Set if it is printed as the name of this table, or as the bare name of this column. */
  readonly table?: TermTable;
  readonly nameOf?: Term;
};

export type SortTerm = {
  readonly term: Term;
  readonly isDescending: boolean;
  readonly areNullsLast: boolean;
};

/** Two expressions that a condition requires to be equal. */
export type KeyPair = readonly [left: Term, right: Term];

export const untyped: TermType = { affinity: 'none', collation: 'binary' };

/** Only tells terms apart. It never appears in a statement. */
let identities = 0;
/** Stops aliases from expanding without bound, long after a statement could no longer fit. */
const keyLengthMax = 16 * parameterBytesMax;

/**
 * The planner sorts keys, limits their length, and searches them for words such as `json`. A plan must not
 * depend on earlier queries, so identities ascend, have one length, and use digits outside ASCII.
 */
function nextIdentity(): string {
  let digits = '';
  for (let rest = identities++; digits.length < 8; rest = Math.floor(rest / 128))
    digits = String.fromCharCode(128 + (rest % 128)) + digits;
  return `#${digits};`;
}

export function uniqueTerm(fields: Partial<Term>): Term {
  return { ...untyped, parts: [], columns: [], ...fields, key: nextIdentity() };
}

export function newColumn({ affinity, collation }: TermType = untyped): Term {
  const columns: Term[] = [];
  columns.push(uniqueTerm({ affinity, collation, columns }));
  return columns[0]!;
}

export const isColumn = (term: Term): boolean => term.columns[0] === term;

export function operands({ parts }: Pick<Term, 'parts'>): Term[] {
  return parts.filter((part) => typeof part !== 'string');
}

export function columnsOf(terms: readonly Term[]): Term[] {
  return [...new Set(terms.flatMap(({ columns }) => columns))];
}

export function newTerm(parts: readonly TermPiece[], fields: Partial<Term> = {}): Term {
  let key = '';
  for (const part of parts) {
    key += typeof part === 'string' ? part : part.key;
    if (key.length > keyLengthMax) throw statementTooLong();
  }
  const below = operands({ parts });
  const { collation = 'binary', isCollated } = below.find((one) => one.isCollated) ?? {};
  return {
    affinity: 'none',
    collation,
    isCollated,
    ...fields,
    key,
    parts,
    columns: columnsOf(below),
  };
}

/** Builds a term from a template, as in sql`min(${column})`. */
export function sql(
  texts: TemplateStringsArray,
  ...values: readonly (TermPiece | readonly TermPiece[])[]
): Term {
  return newTerm(texts.flatMap((text, at) => [text, values[at] ?? []].flat()));
}

export const nullTerm: Term = sql`null`;
export const oneTerm: Term = sql`1`;

export function separated(terms: readonly Term[], separator = ','): TermPiece[] {
  return terms.flatMap((term, at) => (at === 0 ? [term] : [separator, term]));
}

/** A clause such as ` where a and b`; nothing if it has no terms. */
export function clause(keyword: string, terms: readonly Term[], separator = ','): TermPiece[] {
  return terms.length === 0 ? [] : [` ${keyword} `, ...separated(terms, separator)];
}

/** In GROUP BY and ORDER BY, an integer would be taken as a position. */
export function asKey(term: Term): Term {
  return term.columns.length === 0 ? sql`coalesce(${term},null)` : term;
}

export function orderClause(order: readonly SortTerm[]): TermPiece[] {
  const terms = order.map(
    ({ term, isDescending, areNullsLast }) =>
      sql`${asKey(term)}${isDescending ? ' desc' : ''} nulls ${areNullsLast ? 'last' : 'first'}`,
  );
  return clause('order by', terms);
}

export const ascending = (term: Term): SortTerm => ({
  term,
  isDescending: false,
  areNullsLast: false,
});
export const termsOf = (order: readonly SortTerm[]): Term[] => order.map(({ term }) => term);

export function equality(left: Term, right: Term): Term {
  return newTerm(['(', left, ' = ', right, ')'], { isEquality: true });
}

export function collated(term: Term, collation: string): Term {
  return newTerm(['(', term, ` collate ${collation})`], {
    affinity: term.affinity,
    collation,
    isCollated: true,
  });
}

export function distinctTerms(terms: readonly Term[]): Term[] {
  return [...new Map(terms.map((term) => [term.key, term])).values()];
}

export function indexOfTerm(terms: readonly Term[], { key }: Term): number {
  return terms.findIndex((term) => term.key === key);
}

/** The outermost terms that pass a test, each once. */
export function findTerms(terms: readonly Term[], test: (term: Term) => boolean): Term[] {
  const found = new Map<string, Term>();
  const visit = (term: Term): void => {
    if (test(term)) found.set(term.key, term);
    else for (const operand of operands(term)) visit(operand);
  };
  for (const term of terms) visit(term);
  return [...found.values()];
}

export const subqueriesOf = (terms: readonly Term[]): Term[] =>
  findTerms(terms, ({ subquery }) => subquery !== undefined);

/** For each key of a term, what takes its place. */
export type Replacements = ReadonlyMap<string, Term>;

export function replaced(term: Term, by: Replacements): Term {
  const other = by.size === 0 ? term : by.get(term.key);
  if (other !== undefined) return other;
  const parts = term.parts.map((part) => (typeof part === 'string' ? part : replaced(part, by)));
  return parts.every((part, at) => part === term.parts[at]) ? term : newTerm(parts, term);
}

export function calledName({ node }: Term): string {
  return node !== undefined && isCall(node) ? functionName(node) : '';
}

/** Reads a computed term back from a column. SQLite marks JSON in a way that a column loses. */
export function standIn(term: Term, column: Term): Term {
  if (term.node !== undefined && givesJson(term.node)) return sql`json(${column})`;
  return term.isCollated ? collated(column, term.collation) : column;
}

/** Whether the engine's own comparison of cells is right for it. */
export function comparesBytes({ collation }: TermType): boolean {
  return collation !== 'nocase' && collation !== 'rtrim';
}

/** A term whose bytes compare as this one does under its collation. */
export function byteKey(term: Term): Term {
  if (comparesBytes(term)) return term;
  const name = term.collation === 'nocase' ? 'lower' : 'rtrim';
  return collated(sql`iif(typeof(${term}) = 'text',${name}(${term}),${term})`, 'binary');
}

export const isNumeric = ({ affinity }: TermType): boolean => /integer|real|numeric/.test(affinity);
export const isRowValue = ({ node }: Term): boolean => node?.type === 'ParenthesizedExpr';

export function isWithin(term: Term, columns: ReadonlySet<Term>): boolean {
  return term.columns.every((column) => columns.has(column));
}

/** Whether rows can be partitioned by a term, and looked up by its hash. */
export function isHashable(term: Term): boolean {
  return (
    term.columns.length > 0 &&
    comparesBytes(term) &&
    !isRowValue(term) &&
    subqueriesOf([term]).length === 0
  );
}

/** The equalities between the columns of two tables. */
export function keyPairs(
  conditions: readonly Term[],
  left: ReadonlySet<Term>,
  right: ReadonlySet<Term>,
): KeyPair[] {
  return conditions.flatMap((condition) => {
    if (!condition.isEquality) return [];
    const [a, b] = operands(condition) as [Term, Term];
    const pair: KeyPair = isWithin(a, left) ? [a, b] : [b, a];
    return isWithin(pair[0], left) && isWithin(pair[1], right) && pair.every(isHashable)
      ? [pair]
      : [];
  });
}
