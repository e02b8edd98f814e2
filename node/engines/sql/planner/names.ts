/**
 * Resolves the names in a query, following SQLite's rules.
 *
 * SQLite does the same when the query runs. The planner needs the result earlier: to report an unknown
 * column, to learn which columns are read and how, and to compare expressions with those in GROUP BY.
 */

import type {
  AstNode,
  CommonTableExpr,
  Expr,
  FromClause,
  Id,
  JoinedSelectTable,
  OneSelect,
  QualifiedExpr,
  QualifiedName,
  Select,
  SelectFrom,
  SelectTable,
  Span,
} from 'sqlite3-parser';
import { SqlError } from '../../../base/sql-error.ts';
import type { TypedColumn } from '../../reader/column-type.ts';
import type { SqlTable } from '../table.ts';
import {
  choosing,
  computing,
  elementColumn,
  functionName,
  tableFunctionColumns,
} from './allowed-functions.ts';
import {
  argumentsOf,
  bare,
  childrenOf,
  errorAt,
  findNode,
  folded,
  integerOf,
  isCall,
  isExpr,
  isInside,
  numberText,
  quoted,
  type SqlEdit,
  textOf,
} from './syntax.ts';
import { unknownColumn, unknownTable } from './unknown-names.ts';

/** From the weakest to the strongest. */
const columnUses = ['plain', 'order', 'arithmetic'] as const;
export type SqlColumnUse = (typeof columnUses)[number];

/** A column of a file, with the index of its table in the plan and its own index in that table. */
export type SqlOrigin = TypedColumn & { readonly table: number; readonly index: number };

/** A column of a FROM source or of a result. */
export type SqlField = {
  readonly name: string;
  /** The file columns whose cells it may pass through unchanged. */
  readonly origins: readonly SqlOrigin[];
  /** Set if the field is itself a column of a file. */
  readonly column?: SqlOrigin;
  /** Set if it is a column of a subquery. */
  readonly source?: { readonly select: Select; readonly index: number };
  /** Set if it is a column of USING in a full join, which has the value of either side. */
  readonly sides?: readonly SqlField[];
  /** Set if it is the column of `unnest`. */
  readonly elementOf?: Expr | undefined;
};

/** A column of a result: an expression, or a field that `*` stands for. */
export type SqlOutput = SqlField & { readonly expr?: Expr; readonly alias?: string | undefined };

/** `isOpen` means that there are more fields, because the columns of a file are not known yet. */
export type SqlFields<Field = SqlField> = {
  readonly all: readonly Field[];
  readonly isOpen: boolean;
};

/** A table where the query mentions it: a file by its index, a subquery or WITH table, or a function. */
export type SqlFromSource = {
  readonly fields: readonly SqlField[];
  readonly file?: number;
  readonly select?: Select;
};

export type SqlNames = {
  readonly sources: Map<AstNode, SqlFromSource>;
  /** The file names that the query refers to, with one element per reference. */
  readonly references: string[];
  readonly fields: Map<AstNode, SqlField>;
  /** The expressions that result column aliases stand for. */
  readonly aliases: Map<AstNode, Expr>;
  /** The index of the result column that an ORDER BY term refers to. */
  readonly places: Map<Expr, number>;
  /** Whether a subquery uses a result column alias of the enclosing query. */
  usesOuterAlias: boolean;
  /** Edits that adapt the query text to the engine, whose tables are named `t0`, `t1` and so on. */
  readonly edits: SqlEdit[];
  readonly uses: Map<SqlOrigin, SqlColumnUse>;
  /** The columns of each part of each SELECT, and of each table after IN. */
  readonly results: Map<AstNode, readonly SqlOutput[]>;
  /** The columns that USING and NATURAL compare, in all joins and in each. */
  readonly joinedFields: (readonly [SqlField, SqlField])[];
  readonly using: Map<AstNode, SqlNames['joinedFields']>;
  outputs: SqlFields<SqlOutput>;
};

/** The bits of the parser's `JoinType`. */
export const joinBits = { natural: 4, left: 8, right: 16 } as const;

export function joinType({ operator }: JoinedSelectTable): number {
  return operator.type === 'TypedJoinJoinOperator' ? (operator.joinType ?? 0) : 0;
}

/** `flights.csv` without quotes looks like a table in a schema. */
export function fileName({ dbName, objName }: QualifiedName): string {
  return dbName === undefined ? objName.text : `${dbName.text}.${objName.text}`;
}

/** SQLite's limit. */
export const columnCountMax = 2_000;
/** Maximum nesting of expressions and queries, including through WITH. It bounds this code's stack. */
export const depthMax = 500;
/** Maximum column and table lookups. A short query can cause very many, which would stall verifiers. */
const stepCountMax = 2_000_000;

type FromSource = SqlFields & {
  readonly qualifiers: readonly string[];
  /** The engine's name for the source, if that may differ from the name in the query. */
  readonly renamed?: string;
  readonly byName: ReadonlyMap<string, SqlField>;
  /** For each column of USING or NATURAL, what its unqualified name refers to. */
  readonly merged: Map<string, SqlField>;
};

type CommonTable = { readonly node: CommonTableExpr; scope: NameScope; fields?: SqlFields | null };

type NameScope = {
  readonly outer?: NameScope;
  readonly sources?: readonly FromSource[];
  readonly aliases?: ReadonlyMap<string, SqlOutput>;
  readonly common?: ReadonlyMap<string, CommonTable>;
};

type Resolver = SqlNames & {
  readonly text: string;
  readonly tables: readonly SqlTable[] | null;
  readonly origins: readonly (readonly SqlOrigin[])[];
  depth: number;
  steps: number;
};

/**
 * @param tables - In the order of the plan; null if the files have not been read.
 * @throws SqlError SQL_UNKNOWN_NAME, SQL_TOO_LARGE
 */
export function resolveNames(
  text: string,
  select: Select,
  tables: readonly SqlTable[] | null,
): SqlNames {
  const origins = (tables ?? []).map(({ columns }, table) =>
    columns.map((column, index) => ({ ...column, table, index })),
  );
  const names: Resolver = {
    text,
    tables,
    origins,
    places: new Map(),
    depth: 0,
    steps: 0,
    usesOuterAlias: false,
    references: [],
    fields: new Map(),
    aliases: new Map(),
    edits: [],
    uses: new Map(),
    results: new Map(),
    joinedFields: [],
    using: new Map(),
    sources: new Map(),
    outputs: { all: [], isOpen: false },
  };
  names.outputs = resolveSelect(names, select, {});
  return names;
}

function spend(names: Resolver, steps: number): void {
  names.steps += steps;
  if (names.steps > stepCountMax)
    throw new SqlError('SQL_TOO_LARGE', 'the query refers to columns too many times');
}

function use(names: Resolver, origins: readonly SqlOrigin[], how: SqlColumnUse): void {
  spend(names, origins.length);
  for (const origin of origins)
    if (columnUses.indexOf(how) >= columnUses.indexOf(names.uses.get(origin) ?? 'plain'))
      names.uses.set(origin, how);
}

function union(names: Resolver, lists: readonly (readonly SqlOrigin[])[]): SqlOrigin[] {
  for (const list of lists) spend(names, list.length);
  return [...new Set(lists.flat())];
}

function deeper<T>(names: Resolver, span: Span, work: () => T): T {
  if (++names.depth > depthMax) throw tooDeep(span);
  const result = work();
  names.depth--;
  return result;
}

export function tooDeep(span: Span): SqlError {
  return errorAt('SQL_TOO_LARGE', span, `the query is nested more than ${depthMax} levels deep`);
}

/** @param own - The WITH table that this query defines, which its later parts may read recursively. */
function resolveSelect(
  names: Resolver,
  select: Select,
  outer: NameScope,
  own?: CommonTable,
): SqlFields<SqlOutput> {
  const common = new Map<string, CommonTable>();
  const scope = { outer, common };
  for (const node of select.with?.ctes ?? [])
    common.set(folded(node.tblName.text), { node, scope });
  for (const table of common.values()) commonFields(names, table, table.node.tblName.span);
  const first = resolveCore(names, select.select, scope);
  if (own !== undefined) own.fields = withColumnNames(own.node, first.outputs);
  const others = (select.compounds ?? []).map((next) => resolveCore(names, next.select, scope));
  const all = first.outputs.all.map((one, at) => {
    const more = others.map(({ outputs }) => outputs.all[at]?.origins ?? []);
    return more.length === 0 ? one : { ...one, origins: union(names, [one.origins, ...more]) };
  });
  for (const { expr } of select.orderBy ?? [])
    resolveSortTerm(names, expr, [first, ...others], all);
  if (select.limit !== undefined) resolveBelow(names, select.limit, scope);
  return { all, isOpen: first.outputs.isOpen };
}

type ResolvedCore = { readonly outputs: SqlFields<SqlOutput>; readonly scope: NameScope };

/**
 * A bare name refers to the first result column that has this name as an alias or from `*`. After a
 * UNION, a term may belong to any of the parts.
 */
function resolveSortTerm(
  names: Resolver,
  expr: Expr,
  parts: readonly [ResolvedCore, ...ResolvedCore[]],
  result: readonly SqlOutput[],
): void {
  let term = bare(expr);
  while (term.type === 'CollateExpr') term = bare(term.expr);
  const name = term.type === 'Id' ? folded(term.name) : null;
  const isNamed = (one: SqlOutput): boolean =>
    (one.alias !== undefined || one.expr === undefined) && folded(one.name) === name;
  checkPosition(parts[0].outputs, term, 'ORDER BY');
  let place = (positionOf(term) ?? 0) - 1;
  for (const { outputs } of parts) {
    if (place >= 0 || name === null) break;
    spend(names, outputs.all.length);
    place = outputs.all.findIndex(isNamed);
  }
  if (place >= 0) {
    names.places.set(expr, place);
    use(names, result[place]?.origins ?? [], 'order');
    return;
  }
  // The name may be a column that `*` expands to in a later part.
  if (parts.length > 1 && name !== null && parts.some(({ outputs }) => outputs.isOpen)) return;
  const { scope } = parts.find((part) => hasColumnsOf(names, part.scope, term)) ?? parts[0];
  use(names, resolveExpr(names, expr, scope), 'order');
}

function hasColumnsOf(names: Resolver, { sources = [], aliases }: NameScope, term: Expr): boolean {
  const isForeign = (node: AstNode): boolean => {
    spend(names, 1 + sources.length);
    if (node.type !== 'Id' && node.type !== 'QualifiedExpr') return false;
    const { name, qualifier, isTruth } = columnName(names, node);
    if (isTruth || (qualifier === null && aliases?.has(name))) return false;
    const meant = qualifier === null ? sources : qualified(sources, qualifier);
    return !meant.some(({ isOpen }) => isOpen) && fieldsNamed(meant, name).length !== 1;
  };
  return findNode(term, isForeign) === undefined;
}

/** The 1-based position that an ORDER BY or GROUP BY term refers to; null for an expression. */
export function positionOf(term: Expr): number | null {
  const position = integerOf(term);
  return position !== null && Math.abs(position) < 2 ** 31 ? position : null;
}

function checkPosition({ all, isOpen }: SqlFields, term: Expr, clause: string): void {
  const position = positionOf(term);
  if (position === null || (position >= 1 && (isOpen || position <= all.length))) return;
  const reason = `${clause} ${position} names no column of the result; they count from 1`;
  throw errorAt('SQL_UNKNOWN_NAME', term.span, isOpen ? reason : `${reason} to ${all.length}`);
}

function withColumnNames({ columns, select }: CommonTableExpr, fields: SqlFields): SqlFields {
  if (columns === undefined) return derived(select, fields);
  const all = columns.map(({ colName }, at) => ({
    name: colName.text,
    source: { select, index: at },
    origins: fields.all[at]?.origins ?? [],
  }));
  return { all, isOpen: false };
}

/** The result of a subquery as a table. SQLite adds a number to duplicate names. */
function derived(select: Select, { all, isOpen }: SqlFields): SqlFields {
  const seen = new Map<string, number>();
  const fields = all.map(({ name, origins }, index) => {
    const count = seen.get(folded(name)) ?? 0;
    seen.set(folded(name), count + 1);
    return { name: count === 0 ? name : `${name}:${count}`, origins, source: { select, index } };
  });
  return { all: fields, isOpen };
}

function commonFields(names: Resolver, table: CommonTable, span: Span): SqlFields {
  if (table.fields === null)
    throw errorAt('SQL_UNKNOWN_NAME', span, `${table.node.tblName.text} refers to itself`);
  if (table.fields !== undefined) return table.fields;
  table.fields = null;
  const { node, scope } = table;
  const fields = deeper(names, span, () => resolveSelect(names, node.select, scope, table));
  table.fields = withColumnNames(node, fields);
  return table.fields;
}

function resolveCore(names: Resolver, core: OneSelect, outer: NameScope): ResolvedCore {
  if (core.type === 'SelectValues') {
    resolveBelow(names, core, outer);
    const all = core.values[0]!.values.map((_, at) => ({ name: `column${at + 1}`, origins: [] }));
    names.results.set(core, all);
    return { outputs: { all, isOpen: false }, scope: outer };
  }
  const sources: FromSource[] = [];
  const conditions: Expr[] = [];
  if (core.from !== undefined) resolveFrom(names, core.from, { outer, sources, conditions });
  const outputs = resolveOutputs(names, core, { outer, sources });
  names.results.set(core, outputs.all);
  const aliases = new Map<string, SqlOutput>();
  for (const output of outputs.all.toReversed())
    if (output.alias !== undefined) aliases.set(folded(output.alias), output);
  const scope = { outer, sources, aliases };
  for (const term of core.groupBy ?? []) checkPosition(outputs, term, 'GROUP BY');
  for (const expr of [...conditions, core.whereClause, ...(core.groupBy ?? []), core.having])
    if (expr !== undefined) resolveExpr(names, expr, scope);
  for (const window of core.windowClause ?? []) resolveBelow(names, window, scope);
  return { outputs, scope };
}

function resolveOutputs(names: Resolver, core: SelectFrom, scope: NameScope): SqlFields<SqlOutput> {
  const all: SqlOutput[] = [];
  let isOpen = false;
  for (const column of core.columns) {
    if (column.type === 'ExprResultColumn') {
      all.push(resolveOutput(names, column.expr, column.alias?.name.text, scope));
      continue;
    }
    let sources = scope.sources ?? [];
    if (column.type === 'TableStarResultColumn') {
      const { text, span } = column.table;
      sources = qualified(sources, text).slice(0, 1);
      if (sources.length === 0) throw unknownTable(scope, text, span);
      const { renamed } = sources[0]!;
      if (renamed !== undefined) names.edits.push({ span, text: quoted(renamed) });
    } else if (sources.length === 0)
      throw errorAt('SQL_UNKNOWN_NAME', core.span, '* needs a table in FROM');
    for (const source of sources) {
      isOpen ||= source.isOpen;
      for (const field of source.all) {
        if (field.elementOf !== undefined) continue;
        if (column.type === 'StarResultColumn' && source.merged.has(folded(field.name))) continue;
        use(names, field.origins, 'plain');
        // After a RIGHT JOIN, a column of USING has the value of the other table.
        const named = fieldsNamed(sources, folded(field.name));
        spend(names, sources.length);
        all.push(named.length === 1 && sources.length > 1 ? named[0]! : field);
      }
    }
    if (all.length > columnCountMax)
      throw errorAt('SQL_TOO_LARGE', core.span, `a result has at most ${columnCountMax} columns`);
  }
  return { all, isOpen };
}

function resolveOutput(
  names: Resolver,
  expr: Expr,
  alias: string | undefined,
  scope: NameScope,
): SqlOutput {
  const editsBefore = names.edits.length;
  const origins = resolveExpr(names, expr, scope);
  const field = names.fields.get(bare(expr));
  const name = alias ?? field?.name ?? textOf(names.text, expr.span);
  const isEdited = names.edits.slice(editsBefore).some(({ span }) => isInside(span, expr.span));
  // SQLite names a column after the text of its expression, so preserve the original text as an alias.
  if (alias === undefined && field === undefined && isEdited) {
    const span = { offset: expr.span.offset + expr.span.length, length: 0 };
    names.edits.push({ span, text: ` as ${quoted(name)}` });
  }
  return { name, origins, expr, alias, ...(field?.column && { column: field.column }) };
}

type FromDraft = { readonly outer: NameScope; sources: FromSource[]; conditions: Expr[] };

function resolveFrom(names: Resolver, from: FromClause, draft: FromDraft): void {
  const start = draft.sources.length;
  if (from.select !== undefined) resolveTable(names, from.select, draft);
  for (const join of from.joins ?? []) {
    const left = draft.sources.slice(start);
    resolveTable(names, join.table, draft);
    const right = draft.sources.slice(start + left.length);
    const { constraint } = join;
    const before = names.joinedFields.length;
    if (constraint?.type === 'OnJoinConstraint') draft.conditions.push(constraint.expr);
    if (constraint?.type === 'UsingJoinConstraint')
      for (const { text, span } of constraint.columns) {
        const lacking = [left, right].find((side) => !side.some((one) => mayHave(one, text)));
        if (lacking !== undefined) throw unknownColumn(lacking, text, span);
        mergeColumn(names, { left, right }, folded(text), joinType(join));
      }
    if (joinType(join) & joinBits.natural)
      for (const name of right.flatMap(({ byName }) => [...byName.keys()]))
        mergeColumn(names, { left, right }, name, joinType(join));
    names.using.set(join, names.joinedFields.slice(before));
  }
}

const mayHave = ({ isOpen, byName }: FromSource, name: string): boolean =>
  isOpen || byName.has(folded(name));

function mergeColumn(
  names: Resolver,
  sides: Readonly<Record<'left' | 'right', readonly FromSource[]>>,
  name: string,
  type: number,
): void {
  spend(names, sides.left.length);
  const source = sides.right.find(({ byName }) => byName.has(name));
  const left = fieldsNamed(sides.left, name)[0];
  const right = source?.byName.get(name);
  if (source === undefined || left === undefined || right === undefined) return;
  const origins = union(names, [left.origins, right.origins]);
  use(names, origins, 'plain');
  names.joinedFields.push([left, right]);
  const preserved =
    type & joinBits.left ? { name: left.name, origins, sides: [left, right] } : right;
  source.merged.set(name, type & joinBits.right ? preserved : left);
}

function resolveTable(names: Resolver, table: SelectTable, draft: FromDraft): void {
  const alias = table.alias?.name.text;
  const add = (fields: SqlFields, qualifiers: readonly string[], renamed?: string): void => {
    spend(names, fields.all.length);
    const byName = new Map(fields.all.toReversed().map((field) => [folded(field.name), field]));
    draft.sources.push({
      ...fields,
      byName,
      merged: new Map(),
      ...(renamed !== undefined && { renamed }),
      qualifiers: alias === undefined ? qualifiers : [alias],
    });
    if (draft.sources.length > 64)
      throw errorAt('SQL_TOO_LARGE', table.span, 'a query joins at most 64 tables');
  };
  if (table.type === 'SubSelectTable') {
    if (alias !== undefined) {
      const reason = 'a join in parentheses cannot have a name; write (SELECT * FROM …)';
      throw errorAt('SQL_UNSUPPORTED', table.alias!.span, reason);
    }
    resolveFrom(names, table.from, draft);
  } else if (table.type === 'SelectSelectTable') {
    const { select } = table;
    const fields = derived(
      select,
      deeper(names, select.span, () => resolveSelect(names, select, draft.outer)),
    );
    names.sources.set(table, { fields: fields.all, select });
    add(fields, []);
  } else if (table.type === 'TableCallSelectTable') {
    draft.conditions.push(...(table.args ?? []));
    const all =
      folded(fileName(table.tblName)) === 'unnest'
        ? [{ name: elementColumn, origins: [], elementOf: table.args?.[0] }]
        : tableFunctionColumns.map((name) => ({ name, origins: [] }));
    names.sources.set(table, { fields: all });
    add({ all, isOpen: false }, [table.tblName.objName.text]);
  } else {
    const name = fileName(table.tblName);
    const { fields, engineName } = findTable(names, table, table.tblName, draft.outer);
    if (engineName === undefined) add(fields, [name]);
    else {
      const text = alias === undefined ? `${engineName} as ${quoted(name)}` : engineName;
      names.edits.push({ span: table.tblName.span, text: ` ${text} ` });
      const stem = name.replace(/^.*[/\\]/s, '').replace(/(?<=.)\..*/s, '');
      add(fields, [name, stem], alias === undefined ? name : undefined);
    }
  }
}

function findTable(
  names: Resolver,
  node: AstNode,
  written: QualifiedName,
  scope: NameScope,
): { fields: SqlFields; engineName?: string } {
  const name = fileName(written);
  for (let at: NameScope | undefined = scope; at && !written.dbName; at = at.outer) {
    const common = at.common?.get(folded(name));
    if (common === undefined) continue;
    const { all, isOpen } = commonFields(names, common, written.span);
    // Each mention has its own fields.
    const fields = all.map((field) => ({ ...field }));
    names.sources.set(node, { fields, select: common.node.select });
    return { fields: { all: fields, isOpen } };
  }
  names.references.push(name);
  if (names.tables === null) return { fields: { all: [], isOpen: true }, engineName: '' };
  const place = names.tables.findIndex((table) => table.name === name);
  if (place < 0) throw errorAt('SQL_UNKNOWN_NAME', written.span, `no table ${name} was given`);
  const all = names.origins[place]!.map((column) => ({
    name: column.name,
    column,
    origins: [column],
  }));
  names.sources.set(node, { fields: all, file: place });
  // Qualify the name with its schema, so that it cannot refer to a WITH table.
  return { fields: { all, isOpen: false }, engineName: `main.t${place}` };
}

/** The sources that a qualifier may refer to. A full name wins over the stem of another name. */
function qualified(sources: readonly FromSource[], qualifier: string): FromSource[] {
  const by = (at: number): FromSource[] =>
    sources.filter(({ qualifiers }) => folded(qualifiers[at] ?? '\0') === folded(qualifier));
  return by(0).length > 0 ? by(0) : by(1);
}

function fieldsNamed(sources: readonly FromSource[], name: string): SqlField[] {
  let found: SqlField[] = [];
  for (const { byName, merged } of sources) {
    const field = byName.get(name);
    if (field === undefined) continue;
    found = found.length === 1 && merged.has(name) ? [merged.get(name)!] : [...found, field];
  }
  return found;
}

function columnName(names: Resolver, node: Id | QualifiedExpr) {
  const written = node.type === 'Id' ? node.name : node.column.text;
  const name = folded(written);
  const parts = node.type === 'Id' ? [] : [node.schema ?? [], node.table].flat();
  const qualifier = parts.length === 0 ? null : parts.map(({ text }) => text).join('.');
  const isTruth = /^(true|false)$/i.test(textOf(names.text, node.span));
  return { written, name, parts, qualifier, isTruth };
}

function resolveColumn(names: Resolver, node: Id | QualifiedExpr, from: NameScope): SqlField {
  const { written, name, parts, qualifier, isTruth } = columnName(names, node);
  const searched: FromSource[] = [];
  for (let scope: NameScope | undefined = from; scope; scope = scope.outer) {
    const all = scope.sources ?? [];
    const sources = qualifier === null ? all : qualified(all, qualifier);
    searched.push(...sources);
    spend(names, 1 + all.length);
    const isOpen = sources.some((source) => source.isOpen) && !isTruth;
    const [known, second] = fieldsNamed(sources, name);
    if (second !== undefined && !isOpen) {
      const reason = `several tables have a column ${written}; write the table's name before it`;
      throw errorAt('SQL_UNKNOWN_NAME', node.span, reason);
    }
    const output = qualifier === null ? scope.aliases?.get(name) : undefined;
    if (known === undefined && output !== undefined) {
      names.aliases.set(node, output.expr!);
      names.usesOuterAlias ||= scope !== from;
      return output;
    }
    if (known === undefined && !isOpen) continue;
    const field = known ?? { name: written, origins: [] };
    const { renamed } = sources.find((source) => mayHave(source, name))!;
    if (qualifier !== null && renamed !== undefined) {
      const [{ offset }, last] = [parts[0]!.span, parts.at(-1)!.span];
      const span = { offset, length: last.offset + last.length - offset };
      names.edits.push({ span, text: quoted(renamed) });
    }
    names.fields.set(node, field);
    use(names, field.origins, 'plain');
    return field;
  }
  if (isTruth) return { name, origins: [] };
  if (qualifier !== null && searched.length === 0) throw unknownTable(from, qualifier, node.span);
  const hint = names.text[node.span.offset] === '"' ? '; write a string in single quotes' : '';
  throw unknownColumn(searched, written, node.span, hint);
}

const arithmetic = ['Add', 'Subtract', 'Multiply', 'Divide', 'Modulus'];
const comparisons = /^(Less|Greater)?(Equals)?$|^NotEquals$/;

/** Resolves everything below a node, and returns the origins of its children. */
function resolveBelow(names: Resolver, node: AstNode, scope: NameScope): Map<AstNode, SqlOrigin[]> {
  const found = new Map<AstNode, SqlOrigin[]>();
  for (const child of childrenOf(node)) {
    if (isExpr(child)) found.set(child, resolveExpr(names, child, scope));
    else if (child.type === 'Select')
      found.set(
        child,
        union(
          names,
          resolveSelect(names, child, scope).all.map(({ origins }) => origins),
        ),
      );
    else
      for (const [below, origins] of resolveBelow(names, child, scope)) found.set(below, origins);
  }
  if (node.type === 'SortedColumn') use(names, found.get(node.expr)!, 'order');
  return found;
}

/** Returns the file columns whose cells the expression may pass through unchanged. */
function resolveExpr(names: Resolver, expr: Expr, scope: NameScope): SqlOrigin[] {
  if (expr.type === 'Id' || expr.type === 'QualifiedExpr')
    return [...resolveColumn(names, expr, scope).origins];
  const below = deeper(names, expr.span, () => resolveBelow(names, expr, scope));
  const of = (nodes: readonly (AstNode | undefined)[]): SqlOrigin[] =>
    union(
      names,
      nodes.map((node) => (node && below.get(node)) ?? []),
    );
  const compared = (operands: readonly Expr[]): void => {
    if (operands.some((one) => numberText(one) !== null)) use(names, of(operands), 'order');
  };
  if (isCall(expr)) {
    const name = functionName(expr);
    const origins = of(argumentsOf(expr));
    if (computing.includes(name)) use(names, origins, 'arithmetic');
    if (name === 'min' || name === 'max') use(names, origins, 'order');
    // `nullif(x, 'NA')` shows that the query handles such cells, so its origins are not passed on.
    return choosing.includes(name) && name !== 'nullif' ? origins : [];
  }
  switch (expr.type) {
    case 'ParenthesizedExpr':
    case 'CollateExpr':
    case 'SubqueryExpr':
      return of([...below.keys()]);
    case 'CaseExpr':
      return of([...expr.whenThenPairs.map((pair) => pair.then), expr.elseExpr]);
    case 'UnaryExpr':
      if (expr.op === 'Negative') use(names, of([expr.expr]), 'arithmetic');
      return expr.op === 'Positive' ? of([expr.expr]) : [];
    case 'BinaryExpr':
      if (arithmetic.includes(expr.op)) use(names, of([expr.left, expr.right]), 'arithmetic');
      if (comparisons.test(expr.op)) compared([expr.left, expr.right]);
      return [];
    case 'BetweenExpr':
      compared([expr.lhs, expr.start, expr.end]);
      return [];
    case 'InListExpr':
      compared([expr.lhs, ...(expr.rhs ?? [])]);
      return [];
    case 'InTableExpr': {
      const { fields, engineName } = findTable(names, expr, expr.rhs, scope);
      spend(names, fields.all.length);
      names.results.set(expr, fields.all);
      for (const { origins } of fields.all) use(names, origins, 'plain');
      if (engineName) names.edits.push({ span: expr.rhs.span, text: ` ${engineName} ` });
      return [];
    }
    default:
      return [];
  }
}
