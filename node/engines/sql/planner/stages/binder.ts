/** Gives each column of a query its term, and finds what a SELECT uses of the queries around it. */

import type { AstNode, Expr, OneSelect, Over, Select, SelectFrom, Window } from 'sqlite3-parser';
import { SqlError } from '../../../../base/sql-error.ts';
import type { TypedColumn } from '../../../reader/column-type.ts';
import { plannerFeatures } from '../../features.ts';
import { isAggregate } from '../allowed-functions.ts';
import type { LoweredQuery } from '../lower.ts';
import type { SqlField, SqlNames, SqlOutput } from '../names.ts';
import { bare, childrenOf, coresOf, errorAt, findNode, folded, isCall } from '../syntax.ts';
import { columnType, isTagged, storageType, typedCollation } from '../types/typed.ts';
import { type TermScope, termOfExpr } from './expressions.ts';
import {
  collated,
  columnsOf,
  isNumeric,
  newColumn,
  nullTerm,
  sql,
  type Term,
  type TermType,
  uniqueTerm,
  untyped,
} from './terms.ts';

export function fileColumn(column: TypedColumn): Term {
  const collation = isTagged(columnType(column).kind) ? typedCollation : 'binary';
  return newColumn({ affinity: storageType(column), collation });
}

const sidesOf = (field: SqlField): readonly SqlField[] => field.sides?.flatMap(sidesOf) ?? [field];

export class QueryBinder implements TermScope {
  readonly text: string;
  readonly names: SqlNames;
  /** Set if the query has something that only SQLite can resolve, so that it must run unchanged. */
  unsupported: string | null = null;
  readonly #terms = new Map<Expr | SqlField, Term>();
  readonly #types = new Map<Select, readonly TermType[]>();
  readonly #outerFields = new Map<AstNode, readonly SqlField[]>();
  /** The SELECT that has a field in its FROM, or a window in its expressions. */
  readonly #owners = new Map<SqlField | Over, SelectFrom | undefined>();
  /** For the column `value` of each `json_each`, its column `type`. */
  readonly #jsonTypes = new Map<SqlField | undefined, SqlField>();
  /** Whether IN with a subquery has a sign before it, which only a query that runs unchanged needs. */
  readonly #hasSignedIn: boolean;
  readonly #used: ReadonlySet<SqlField>;

  constructor({ text, select, names, versions }: LoweredQuery) {
    this.#hasSignedIn = plannerFeatures(versions).corrections;
    this.text = text;
    this.names = names;
    const lists = [[...names.fields.values()], ...names.results.values(), ...names.joinedFields];
    this.#used = new Set(lists.flat().flatMap(sidesOf));
    const aggregates = new Map<AstNode, SelectFrom | undefined>();
    const visit = (node: AstNode, outer?: SelectFrom): void => {
      const first = node.type === 'Select' ? node.select : node;
      const core = first.type === 'SelectFrom' ? first : outer;
      for (const field of names.sources.get(node)?.fields ?? []) this.#owners.set(field, core);
      if (node.type === 'NameOver' || node.type === 'WindowOver') this.#owners.set(node, core);
      if (node.type === 'TableCallSelectTable') {
        const [, value, type] = names.sources.get(node)!.fields;
        this.#jsonTypes.set(value, type!);
      }
      if (node.type === 'InTableExpr') this.unsupported = 'IN followed by the name of a table';
      if (isCall(node) && isAggregate(node) && !node.filterOver?.overClause)
        aggregates.set(node, core);
      for (const child of childrenOf(node)) visit(child, core);
    };
    visit(select);
    if (names.usesOuterAlias) this.unsupported = 'a subquery that uses an alias of the outer query';
    for (const [call, core] of aggregates) {
      const fields = this.outerFields(call);
      if (fields.length > 0 && fields.every((field) => this.#owners.get(field) !== core))
        this.unsupported = 'an aggregate of the outer query inside a subquery';
    }
  }

  readonly term = (given: Expr): Term => {
    const node = bare(given);
    if (
      this.#hasSignedIn &&
      node.type === 'UnaryExpr' &&
      node.op === 'Positive' &&
      bare(node.expr).type === 'InSelectExpr'
    )
      return this.term(node.expr);
    const aliased = this.names.aliases.get(node);
    if (aliased !== undefined) return this.term(aliased);
    const field = this.names.fields.get(node);
    if (field !== undefined) return this.field(field);
    if (!this.#terms.has(node)) this.#terms.set(node, { ...termOfExpr(node, this), node });
    return this.#terms.get(node)!;
  };

  readonly json = (argument: Expr): Term => {
    const value = this.term(argument);
    const type = this.#jsonTypes.get(this.names.fields.get(bare(argument)));
    return type === undefined
      ? value
      : sql`case when ${this.field(type)} in ('array','object') then json(${value}) else ${value} end`;
  };

  readonly field = (field: SqlOutput): Term => {
    if (field.expr !== undefined) return this.term(field.expr);
    if (!this.#terms.has(field)) this.#terms.set(field, this.#newField(field));
    return this.#terms.get(field)!;
  };

  readonly subquery: TermScope['subquery'] = (select, use) =>
    uniqueTerm({
      subquery: { select, use },
      affinity: this.typesOf(select)[0]!.affinity,
      columns: columnsOf(this.outerFields(select).map(this.field)),
    });

  readonly windows = (over: Over): readonly Window[] => {
    const chain = over.type === 'WindowOver' ? [over.window] : [];
    const defined = this.#owners.get(over)?.windowClause ?? [];
    for (let base = over.type === 'NameOver' ? over.name : over.window.base; base; ) {
      const { text, span } = base;
      const window = defined.findLast(({ name }) => folded(name.text) === folded(text))?.window;
      if (window === undefined || chain.includes(window))
        throw errorAt('SQL_UNKNOWN_NAME', span, `there is no window ${text}`);
      if (findNode(window, ({ type }) => type === 'NameOver' || type === 'WindowOver'))
        throw new SqlError(
          'SQL_UNSUPPORTED',
          `the window ${text} contains a window function; compute that in a subquery`,
        );
      chain.push(window);
      base = window.base;
    }
    return chain;
  };

  isUsed(field: SqlField): boolean {
    return this.#used.has(field);
  }

  outputs(core: OneSelect): readonly Term[] {
    return this.names.results.get(core)!.map(this.field);
  }

  /** The fields that a node reads from tables outside of itself. */
  outerFields(root: AstNode): readonly SqlField[] {
    if (this.#outerFields.has(root)) return this.#outerFields.get(root)!;
    const read = new Set<SqlField>();
    const own = new Set<SqlField>();
    findNode(root, (node) => {
      const field = this.names.fields.get(node);
      for (const side of field ? sidesOf(field) : []) read.add(side);
      for (const defined of this.names.sources.get(node)?.fields ?? []) own.add(defined);
      return false;
    });
    return this.#outerFields
      .set(
        root,
        [...read].filter((field) => !own.has(field)),
      )
      .get(root)!;
  }

  typesOf(select: Select): readonly TermType[] {
    if (this.#types.has(select)) return this.#types.get(select)!;
    const outputsOf = (core: OneSelect): readonly Term[] =>
      core.type === 'SelectValues' ? core.values[0]!.values.map(this.term) : this.outputs(core);
    const first = outputsOf(select.select);
    // A recursive query asks for its own types meanwhile.
    this.#types.set(select, first);
    const parts = coresOf(select).map(outputsOf);
    const types = first.map((_, at) => unitedType(parts.flatMap((part) => part[at] ?? [])));
    this.#types.set(select, types);
    return types;
  }

  #newField({ column, source, sides }: SqlField): Term {
    if (column !== undefined) return fileColumn(column);
    if (source !== undefined) return newColumn(this.typesOf(source.select)[source.index]);
    if (sides === undefined) return newColumn({ ...untyped, affinity: 'blob' });
    const [left, right] = sides.map(this.field) as [Term, Term];
    const either = sql`coalesce(${left},${right})`;
    // SQLite gives it the affinity and the collation of the left side.
    const isCast = left.affinity === right.affinity && /integer|real|text/.test(left.affinity);
    const typed = isCast
      ? { ...sql`cast(${either} as ${left.affinity})`, affinity: left.affinity }
      : either;
    return left.collation === 'binary' ? typed : collated(typed, left.collation);
  }
}

/** A column of a UNION keeps an affinity only if the values of all its parts can have it. */
function unitedType(terms: readonly Term[]): TermType {
  const { collation } = terms.find((term) => term.collation !== 'binary') ?? untyped;
  const typed = terms.filter((term) => term.key !== nullTerm.key);
  const { affinity } = typed[0] ?? untyped;
  if (typed.every((term) => term.affinity === affinity)) return { affinity, collation };
  if (typed.every((term) => isNumeric(term) || term.node?.type === 'NumericLiteral'))
    return { affinity: 'numeric', collation };
  const isText = typed.every(
    (term) => term.affinity === 'text' || term.node?.type === 'StringLiteral',
  );
  return { affinity: isText ? 'text' : 'blob', collation };
}
