/** Splits a query into what runs on each item, how results merge, and what runs at the end. */

import type { AstNode, Expr, Select, SelectFrom, SelectTable } from 'sqlite3-parser';
import { parameterBytesMax } from '../../../../protocol/params.ts';
import { SqlError } from '../../../base/sql-error.ts';
import { cutText } from '../../../base/text.ts';
import { functionName, givesJson, isAggregate, mergeableAggregates } from './allowed-functions.ts';
import { tooLong } from './dialect/advice.ts';
import { scanFilters } from './filters.ts';
import { type Identities, identitiesOf } from './identities.ts';
import { fileName, joinBits, joinType, positionOf, type SqlNames } from './names.ts';
import { noLimit, type SqlShape, type SqlSteps, wholeSteps } from './parameters.ts';
import {
  argumentsOf,
  bare,
  findNode,
  folded,
  integerOf,
  isCall,
  operandsOf,
  quoted,
  type SqlCall,
  type SqlEdit,
  type SqlRange,
  textOf,
} from './syntax.ts';
import { columnType, isTagged, storageType, typedCollation } from './types/typed.ts';

export type SqlSplit = {
  readonly steps: SqlSteps;
  readonly explanation: readonly string[];
  /** What its values show beyond the result and the counts and sums of its groups. */
  readonly disclosure: string | null;
};

type Splitter = Identities & {
  readonly text: string;
  readonly select: Select;
  readonly core: SelectFrom;
  readonly names: SqlNames;
  /** Prints part of the query as the engine reads it, with aliases replaced by their expressions. */
  readonly print: (range: SqlRange) => string;
  /** Whether a group key that is JSON stays JSON inside another JSON function. */
  readonly keepsJsonKeys: boolean;
};

class Unsplittable extends Error {}

function refuse(reason: string): never {
  throw new Unsplittable(reason);
}

/** Returns the split, or the reason why the query cannot be split. */
export function splitQuery(
  text: string,
  select: Select,
  names: SqlNames,
  input: string,
  keepsJsonKeys = false,
): SqlSplit | string {
  try {
    const core = checkClauses(select, names);
    checkJoins(core, names, input);
    const splitter = newSplitter(text, select, core, names, keepsJsonKeys);
    const isGrouped = core.groupBy !== undefined || core.columns.some(hasAggregate);
    if (isGrouped) return splitGroups(splitter, groupKeys(splitter));
    if (core.having !== undefined || select.orderBy?.some(hasAggregate))
      refuse('it has HAVING or sorts by an aggregate, but selects none and has no GROUP BY');
    // Run DISTINCT as grouping where possible: hashing is faster than sorting, but cannot stop at a
    // LIMIT.
    const isListed = core.columns.every(({ type }) => type === 'ExprResultColumn');
    if (core.distinctness !== 'Distinct' || select.limit !== undefined || !isListed)
      return splitRows(splitter);
    return splitGroups(
      splitter,
      names.outputs.all.map(({ expr }) => expr!),
    );
  } catch (error) {
    if (error instanceof Unsplittable) return error.message;
    throw error;
  }
}

const hasAggregate = (root: AstNode): boolean =>
  findNode(root, (node) => isCall(node) && isAggregate(node)) !== undefined;

function checkClauses(select: Select, names: SqlNames): SelectFrom {
  const core = select.select;
  if (select.with !== undefined) refuse('it has WITH');
  if (select.compounds !== undefined) refuse('it has UNION, INTERSECT or EXCEPT');
  if (core.type === 'SelectValues') refuse('it reads no file');
  const merged = [core.columns, core.groupBy ?? [], core.having ?? [], select.orderBy ?? []].flat();
  const has = (test: (node: AstNode) => boolean): boolean =>
    merged.some((part) => findNode(part, test));
  if (has(({ type }) => type === 'Select' || type === 'InTableExpr'))
    refuse('it has a subquery outside of WHERE and ON');
  if (has((node) => node.type === 'FunctionTail' && node.overClause !== undefined))
    refuse('it has a window function (OVER)');
  if (has((node) => node.type === 'CollateExpr' && node.collation !== typedCollation))
    refuse('it has COLLATE outside of WHERE and ON; lower() does the work of NOCASE');
  if (names.usesOuterAlias) refuse('a subquery uses the name of a column of the result');
  return core;
}

/** Each row of the join must come from exactly one row of the input. */
function checkJoins({ from }: SelectFrom, names: SqlNames, input: string): void {
  const joins = from?.joins ?? [];
  const tables: SelectTable[] = [from?.select ?? [], joins.map(({ table }) => table)].flat();
  if (tables.some(({ type }) => type === 'SelectSelectTable')) refuse('it has a subquery in FROM');
  if (tables.some(({ type }) => type === 'SubSelectTable')) refuse('it has a join in parentheses');
  if (names.references.filter((name) => name === input).length > 1)
    refuse(`it reads ${input} more than once`);
  const place = tables.findIndex(
    (table) => table.type === 'TableSelectTable' && fileName(table.tblName) === input,
  );
  if (place < 0) refuse(`${input} is not in its outermost FROM`);
  const isOptional = joins.some((join, at) => {
    const side = at + 1 === place ? joinBits.left : at + 1 > place ? joinBits.right : 0;
    return (joinType(join) & side) !== 0;
  });
  if (isOptional) refuse(`an outer join keeps rows that have no match in ${input}`);
}

/** Limits the length, because many uses of a long alias could expand to a statement of any size. */
function bounded(statement: string): string {
  if (statement.length <= parameterBytesMax) return statement;
  throw new SqlError('SQL_TOO_LARGE', tooLong);
}

function newSplitter(
  text: string,
  select: Select,
  core: SelectFrom,
  names: SqlNames,
  keepsJsonKeys: boolean,
): Splitter {
  const written = new Map<Expr, string>();
  const edits: SqlEdit[] = [...names.edits.filter(({ span }) => span.length > 0)];
  const renames = [...edits];
  for (const [{ span }, expr] of names.aliases) {
    if (!written.has(expr)) written.set(expr, `(${textOf(text, expr.span, renames)})`);
    edits.push({ span, text: written.get(expr)! });
  }
  const print = (range: SqlRange): string => bounded(textOf(text, range, edits));
  return { text, select, core, names, print, keepsJsonKeys, ...identitiesOf(names) };
}

/** The index of the input column that an expression refers to, or -1 if it is not such a column. */
function inputColumn({ names, meaning }: Splitter, expr: Expr): number {
  const column = names.fields.get(meaning(expr))?.column;
  return column?.table === 0 ? column.index : -1;
}

/** FROM and WHERE, without the conditions that the engine tests as it reads the rows. */
function sourceOf(splitter: Splitter) {
  const { core, print, text } = splitter;
  const { filters, tested, rest } = scanFilters(core.whereClause, (expr) => {
    const column = splitter.names.fields.get(splitter.meaning(expr))?.column;
    return column?.table === 0 ? column : undefined;
  });
  const where = rest.map(({ span }) => `(${print(span)})`).join(' and ');
  const conditions = tested.map(({ span }) => textOf(text, span)).join(' and ');
  return {
    filters,
    clauses: print(core.from!.span) + (where === '' ? '' : ` where ${where}`),
    isPlain: rest.length === 0 && core.from!.joins === undefined,
    told: conditions === '' ? [] : [`each item: keep the rows where ${conditions}`],
  };
}

/** The order and limits of the result, and the ORDER BY expressions that are not in the output. */
function orderOf({ select, core, names, identity }: Splitter) {
  const { all } = names.outputs;
  const hidden: Expr[] = [];
  const sort = (select.orderBy ?? []).map(({ expr, order, nulls }): SqlShape['sort'][number] => {
    let column = names.places.get(expr) ?? -1;
    const field = names.fields.get(bare(expr));
    if (column < 0)
      column = all.findIndex((one) =>
        one.expr ? identity(one.expr) === identity(expr) : one === field,
      );
    if (column < 0) column = all.length + hidden.push(expr) - 1;
    const isLast = nulls === undefined ? order === 'Desc' : nulls === 'Last';
    return [column, order === 'Desc' ? 1 : 0, isLast ? 1 : 0];
  });
  const isDistinct = core.distinctness === 'Distinct';
  if (isDistinct && hidden.length > 0)
    refuse('it has DISTINCT, and sorts by something that it does not select');
  const count = (expr: Expr | undefined, otherwise: number): number => {
    const value = expr === undefined ? -1 : integerOf(expr);
    if (value === null) refuse('its LIMIT or OFFSET is not a plain integer');
    return value < 0 ? otherwise : Math.min(value, noLimit);
  };
  const shape = {
    width: all.length + hidden.length,
    shown: all.length,
    sort: sort.length > 0 ? sort : [[0, 0, 0] as const],
    distinct: isDistinct ? 1 : 0,
    offset: count(select.limit?.offset, 0),
    limit: count(select.limit?.expr, noLimit),
  };
  return { shape, hidden };
}

function orderText({ select, text }: Splitter, shape: Pick<SqlShape, 'distinct'>): string {
  const terms = (select.orderBy ?? []).map(({ expr, order, nulls }) => {
    const way = `${order === 'Desc' ? ' desc' : ''}${nulls ? ` nulls ${folded(nulls)}` : ''}`;
    return `${textOf(text, expr.span)}${way}, then by `;
  });
  return `sort by ${terms.join('')}all columns${shape.distinct ? ', drop repeated rows' : ''}`;
}

function limitText({ offset, limit }: Pick<SqlShape, 'offset' | 'limit'>): string {
  return `${offset > 0 ? `, skip ${offset}` : ''}${limit < noLimit ? `, keep ${limit}` : ''}`;
}

function hiddenByOrder({
  offset,
  limit,
  width,
  shown,
}: Pick<SqlShape, 'offset' | 'limit' | 'width' | 'shown'>): string | null {
  if (offset > 0 || limit < noLimit) return 'rows that LIMIT or OFFSET removes';
  return width > shown ? 'the values that ORDER BY sorts by' : null;
}

/** False for `case when count(*) > 4 then avg(x) end`, which hides the values of small groups. */
function showsItsAggregate(given: Expr): boolean {
  const expr = bare(given);
  if (!hasAggregate(expr) || (isCall(expr) && isAggregate(expr))) return true;
  const isRounded = isCall(expr) && /^(decimal_)?round$/.test(functionName(expr));
  return (isRounded || expr.type === 'CollateExpr') && operandsOf(expr).every(showsItsAggregate);
}

function hiddenInGroups(
  { core, names, identity }: Splitter,
  keys: readonly Expr[],
  states: string,
): string | null {
  if (/[A-Z]/.test(states)) return 'the values behind DISTINCT aggregates';
  if (core.having !== undefined) return 'the groups that HAVING removes';
  if (!names.outputs.all.every(({ expr }) => showsItsAggregate(expr!)))
    return 'the counts and sums behind its computed columns';
  const shown = names.outputs.all.map(({ expr }) => identity(expr!));
  return keys.every((key) => shown.includes(identity(key))) ? null : 'the keys of its groups';
}

/** The sum of a group with one row in a part is that row's cell. */
export const partialSums = 'exact sums or counts of parts of the input, which can be single cells';
export const partialExtremes = 'the smallest or largest values of parts of the input';

function hiddenInParts({ names }: Splitter, states: string): string | null {
  if (/[lg]/.test(states)) return partialExtremes;
  const isRounded = (expr: Expr): boolean =>
    hasAggregate(expr) && !(isCall(expr) && isAggregate(expr));
  const hasOnlyCounts = /^[cn]*$/.test(states);
  return hasOnlyCounts && !names.outputs.all.some(({ expr }) => isRounded(bare(expr!)))
    ? null
    : partialSums;
}

/** An expression of the select list, with the name that SQLite would have given it. */
function aliased(printed: string, name: string): string {
  return printed === name ? printed : `${printed} as ${quoted(name)}`;
}

function splitRows(splitter: Splitter): SqlSplit {
  const { core, names, print } = splitter;
  const { shape, hidden } = orderOf(splitter);
  const { filters, clauses, told } = sourceOf(splitter);
  const outputNames = new Map(names.outputs.all.map(({ expr, name }) => [expr, name]));
  const columns = core.columns.map((column) => {
    if (column.type === 'StarResultColumn') return '*';
    if (column.type === 'TableStarResultColumn') return `${print(column.table.span)}.*`;
    return aliased(print(column.expr.span), outputNames.get(column.expr)!);
  });
  const list = [...columns, ...hidden.map(({ span }) => print(span))];
  const partial = `select ${list.join(', ')} ${clauses}`;
  const [first] = shape.sort[0]!;
  const shown = names.outputs.all[first]?.column;
  const extra = hidden[first - shape.shown];
  const bound = extra ? inputColumn(splitter, extra) : shown?.table === 0 ? shown.index : -1;
  const isLimited = shape.limit < noLimit;
  const kept =
    orderText(splitter, shape) + (isLimited ? `, keep ${shape.offset + shape.limit}` : '');
  return {
    steps: {
      ...wholeSteps(partial),
      filters,
      bound: isLimited ? bound : -1,
      shape: { mode: 'rows', keys: 0, states: '', ...shape },
    },
    disclosure: hiddenByOrder(shape),
    explanation: [
      ...[...told, `each item: ${partial}`, `merge: ${kept}`],
      `at the end: show the rows${limitText(shape)}`,
    ],
  };
}

/** A key or an aggregate. Its value is a parameter of the final statement. */
type GroupTerm = {
  /** The letter code of its aggregate state; empty for a key. */
  readonly state: string;
  /** The input column that the engine reads directly, or -1. */
  readonly source: number;
  /** Otherwise, the expression that SQLite computes for each row. */
  readonly computed: string | null;
  readonly written: string;
};

function aggregatePart(splitter: Splitter, call: SqlCall): GroupTerm {
  const { print, names, meaning, text } = splitter;
  const name = functionName(call);
  const letter = mergeableAggregates.get(name) ?? refuse(`${name}() needs all rows of a group`);
  if (call.type === 'FunctionCallExpr' && call.orderBy !== undefined)
    refuse(`it has ORDER BY inside ${name}()`);
  const [argument] = argumentsOf(call);
  const filter = call.filterOver?.filterClause;
  const written = textOf(text, call.span);
  const isDistinct = call.type === 'FunctionCallExpr' && call.distinctness === 'Distinct';
  const state = isDistinct && name !== 'min' && name !== 'max' ? letter.toUpperCase() : letter;
  const value = argument === undefined ? '1' : print(argument.span);
  if (filter !== undefined)
    return {
      state,
      source: -1,
      computed: `case when ${print(filter.span)} then ${value} end`,
      written,
    };
  if (argument === undefined) return { state: 'n', source: -1, computed: null, written };
  // Leave the conversion of a string to a number to SQLite, which defines it.
  const isConverted =
    'sat'.includes(state) && names.fields.get(meaning(argument))?.column?.type === 'text';
  return { state, ...readOrComputed(splitter, argument, isConverted), written };
}

function readOrComputed(splitter: Splitter, expr: Expr, isComputed = false) {
  const source = isComputed ? -1 : inputColumn(splitter, expr);
  return { source, computed: source < 0 ? splitter.print(expr.span) : null };
}

/**
 * Adds a cast, because a parameter has no affinity, while a column or a CAST has one that affects
 * comparisons.
 */
function keyParameter(
  { names, meaning, text, keepsJsonKeys }: Splitter,
  key: Expr,
  place: number,
): string {
  const expr = meaning(key);
  if (keepsJsonKeys && givesJson(expr)) return `json(?${place})`;
  const cast = expr.type === 'CastExpr' && expr.typeName && textOf(text, expr.typeName.span);
  const { column } = names.fields.get(expr) ?? {};
  if (expr.type === 'CollateExpr' || (column && isTagged(columnType(column).kind)))
    return `(?${place} collate ${typedCollation})`;
  const type = cast || (column && storageType(column));
  return type === undefined ? `(?${place})` : `(cast(?${place} as ${type}))`;
}

function groupKeys({ core, names }: Splitter): Expr[] {
  const { all } = names.outputs;
  return (core.groupBy ?? []).map((term) => all[(positionOf(term) ?? 0) - 1]?.expr ?? term);
}

function splitGroups(splitter: Splitter, groupBy: readonly Expr[]): SqlSplit {
  const { core, names, text, identity, meaning } = splitter;
  if (core.columns.some(({ type }) => type !== 'ExprResultColumn'))
    refuse('it selects * from groups; name the columns');
  const { all } = names.outputs;
  const parts: GroupTerm[] = [];
  const parameters = new Map<number, string>();
  for (const key of groupBy) {
    if (parameters.has(identity(key))) continue;
    parts.push({ state: '', ...readOrComputed(splitter, key), written: textOf(text, key.span) });
    parameters.set(identity(key), keyParameter(splitter, key, parts.length));
  }
  const keys = parts.length;
  const printed = new Map<Expr, string>();
  const ofGroup = (given: Expr): string => {
    const expr = meaning(given);
    if (!printed.has(expr)) printed.set(expr, bounded(rewritten(expr)));
    return expr === given ? printed.get(expr)! : `(${printed.get(expr)})`;
  };
  const rewritten = (expr: Expr): string => {
    const isColumn = names.fields.has(expr);
    const operands = operandsOf(expr);
    if (isCall(expr) && isAggregate(expr) && !parameters.has(identity(expr)))
      parameters.set(identity(expr), `(?${parts.push(aggregatePart(splitter, expr))})`);
    const isConstant = !isColumn && !isCall(expr) && operands.length === 0;
    const parameter = isConstant ? undefined : parameters.get(identity(expr));
    if (parameter !== undefined) return parameter;
    if (isColumn)
      refuse(`${cutText(textOf(text, expr.span), 80)} is neither in GROUP BY nor in an aggregate`);
    const inner = expr.type === 'CastExpr' ? [expr.expr] : operands;
    const edits = inner.map((operand) => ({ span: operand.span, text: ofGroup(operand) }));
    return textOf(text, expr.span, edits);
  };
  const { shape, hidden } = orderOf(splitter);
  const list = [
    ...all.map(({ expr, name }) => aliased(ofGroup(expr!), name)),
    ...hidden.map(ofGroup),
  ];
  const having = core.having === undefined ? '' : ` where ${ofGroup(core.having)}`;
  const final = `select ${list.join(', ')}${having}`;
  const { filters, clauses, isPlain, told } = sourceOf(splitter);
  const computed = parts.flatMap((part) => part.computed ?? []);
  const partial =
    isPlain && computed.length === 0 ? '' : `select gather(${computed.join(', ')}) ${clauses}`;
  const states = parts.map(({ state }) => state).join('');
  const numbered = parts.map(({ written }, at) => `?${at + 1} = ${written}`);
  const gathered = [
    ...(keys > 0 ? [`group by ${numbered.slice(0, keys).join(', ')}`] : []),
    ...(parts.length > keys ? [`compute ${numbered.slice(keys).join(', ')}`] : []),
  ];
  return {
    steps: {
      filters,
      sources: parts.map(({ source }) => source),
      bound: -1,
      partial,
      final,
      shape: { mode: 'groups', keys, states, ...shape },
    },
    disclosure:
      hiddenInGroups(splitter, groupBy, states) ??
      hiddenByOrder(shape) ??
      hiddenInParts(splitter, states),
    explanation: [
      ...[...told, ...(partial === '' ? [] : [`each item: ${partial}`])],
      `each item: ${gathered.join('; ')}`,
      'merge: unite equal groups; sums stay exact',
      `at the end, for each group: ${final}`,
      `at the end: ${orderText(splitter, shape)}${limitText(shape)}`,
    ],
  };
}
