/**
 * Rewrites a query so that SQLite works with booleans, dates, times and exact decimals.
 *
 * SQLite has none of these types. The engine passes such a value as a *tagged* string: a key that sorts
 * like the value, followed by its spelling in the file (programs/runtime/sql/source/cell.h). So sorting, grouping
 * and showing it need no change. Everywhere else, this pass inserts a conversion:
 *
 *     where day >= '1/15/2024' and active     where day >= '2024-01-15' and to_truth(active)
 *     substr(day, 1, 2), strftime('%Y', day)  substr(to_plain(day), 1, 2), strftime('%Y', to_iso(day))
 *     sum(price)                              (decimal_sum(price) collate typed)
 *
 * It also lists what the query demands of each column, so that the submitter can refuse a column that
 * the files leave open. This file follows types through SELECTs; `expressions.ts` through expressions.
 * The functions of DuckDB (`dialect-functions.ts`) depend on types, so this pass translates them too.
 */

import type {
  AstNode,
  Expr,
  InTableExpr,
  OneSelect,
  Select,
  SelectFrom,
  SelectValues,
  SortedColumn,
  Span,
  Window,
} from 'sqlite3-parser';
import { parameterBytesMax } from '../../../../../protocol/params.ts';
import { SqlError } from '../../../../base/sql-error.ts';
import { type ColumnDemand, nullsFirstAdvice } from '../../../reader/check-column.ts';
import { tooLong } from '../dialect/advice.ts';
import {
  depthMax,
  fileName,
  type SqlField,
  type SqlNames,
  type SqlOrigin,
  type SqlOutput,
  tooDeep,
} from '../names.ts';
import {
  bare,
  childrenOf,
  coresOf,
  findNode,
  isExpr,
  isInside,
  quoted,
  type SqlEdit,
  type SqlRange,
  textOf,
  withPosition,
} from '../syntax.ts';
import { dayMicros, fieldsOf, intervalOperand } from './calendar.ts';
import { comparable } from './compare.ts';
import { microsOf } from './dates.ts';
import { refuseAt } from './definition.ts';
import { type QueryTyper, type StrictRules, typeExpr, type ValueRow } from './expressions.ts';
import { elementOf, listOperand } from './lists.ts';
import { leadingNulls } from './null-order.ts';
import { unified } from './strict.ts';
import {
  asCondition,
  asPlain,
  columnType,
  commonType,
  computed,
  converted,
  isDecimal,
  isMoment,
  isNumber,
  isTagged,
  type TypedExpr,
  type TypeRules,
  type TypeSite,
  typeError,
} from './typed.ts';
import {
  hasOneRow,
  looseColumns,
  plainItem,
  readsOneRow,
  shadowedAliases,
  ungroupedColumn,
} from './ungrouped.ts';

/** What a query demands of a column, and the strings that it tests the column for. */
export type ColumnUsage = { readonly demands: Set<ColumnDemand>; readonly literals: Set<string> };

/** Bounds the work for a hostile query: characters printed, and columns followed. */
const stepCountMax = 20_000_000;

/** @throws SqlError SQL_CELL, SQL_TOO_LARGE */
export function rewriteTypes(
  query: { readonly text: string; readonly select: Select },
  names: SqlNames,
  rules: TypeRules,
  strict: StrictRules | undefined,
): {
  readonly text: string;
  readonly usages: ReadonlyMap<SqlOrigin, ColumnUsage>;
  readonly warnings: readonly string[];
  readonly differences: readonly string[];
  readonly arbitrary: string | undefined;
  readonly types: readonly TypedExpr[];
} {
  const rewriter = new TypeRewriter(query.text, query.select, names, rules, strict);
  const text = rewriter.print(
    { offset: 0, length: query.text.length },
    rewriter.clause(query.select),
  );
  rewriter.checkJoins(query.select);
  return {
    text,
    usages: rewriter.usages,
    warnings: [...rewriter.warnings.values()],
    differences: rewriter.differences,
    arbitrary: rewriter.arbitrary,
    types: rewriter.subquery(query.select).values,
  };
}

/** A reference to a value that is computed elsewhere. */
function referenceTo(value: TypedExpr, text: string): TypedExpr {
  return {
    ...value,
    text,
    literal: undefined,
    exactText: undefined,
    fixed: undefined,
    fields: undefined,
    formula: undefined,
    bound: undefined,
    unchecked: undefined,
    fieldText: value.fieldText && `cast(${text} as text)`,
    isVariable: true,
  };
}

/** Selects expressions from a query, whose columns they call c0, c1 and so on. */
function selectFrom(query: string, list: readonly string[]): string {
  const columns = list.map((_, at) => `c${at}`).join(', ');
  return `select * from (with "typed rows"(${columns}) as (${query}) select ${list.join(', ')} from "typed rows")`;
}

/** The value that all rows have. The query fails if they differ. */
function agreedValue(text: string): string {
  return `only_value(min(${text}), count(distinct ${text}) + max((${text}) is null))`;
}

class TypeRewriter implements QueryTyper {
  readonly usages = new Map<SqlOrigin, ColumnUsage>();
  /** Each kind of warning, with the first place that it applies to. */
  readonly warnings = new Map<string, string>();
  readonly differences: string[] = [];
  arbitrary: string | undefined;
  readonly rules: TypeRules;
  readonly strict: StrictRules | undefined;
  readonly #grouped: Select[] = [];
  readonly #text: string;
  readonly #names: SqlNames;
  readonly #types = new Map<Expr, TypedExpr>();
  readonly #results = new Map<Select, { types: readonly TypedExpr[]; isRead: boolean }>();
  /** Result columns that are converted to the type of their UNION. */
  readonly #converted = new Map<Expr, TypedExpr>();
  readonly #edits = new Map<Select, readonly SqlEdit[]>();
  readonly #shadowed: ReadonlyMap<AstNode, Expr>;
  /** With `checksRows`, the columns that are neither grouped nor aggregated. */
  readonly #checked = new Set<AstNode>();
  #steps = 0;
  /** Of expressions, also through the columns of subqueries. */
  #depth = 0;

  constructor(
    text: string,
    select: Select,
    names: SqlNames,
    rules: TypeRules,
    strict: StrictRules | undefined,
  ) {
    this.strict = strict;
    this.rules = rules;
    this.#shadowed = shadowedAliases(select, names);
    findNode(select, (node) => {
      if (
        node.type === 'Select' &&
        coresOf(node).some((core) => core.type === 'SelectFrom' && core.groupBy)
      )
        this.#grouped.push(node);
      if (node.type === 'Select' && rules.checksRows)
        for (const one of looseColumns(node, names, this.#shadowed, true)) this.#checked.add(one);
      return false;
    });
    this.#text = text;
    this.#names = names;
    for (const origin of names.uses.keys())
      this.usages.set(origin, { demands: new Set(['plain']), literals: new Set() });
  }

  readonly demand: QueryTyper['demand'] = ({ origins, element, nesting }, demand) => {
    if (this.strict && demand === 'order' && (element || nesting))
      throw new SqlError(
        'SQL_UNSUPPORTED',
        'lists, structs and JSON cannot be sorted; sort by an element or a field',
      );
    this.#spend(origins.length);
    for (const origin of origins) this.usages.get(origin)?.demands.add(demand);
  };

  readonly mention: QueryTyper['mention'] = ({ origins }, literal) => {
    this.#spend(origins.length);
    for (const origin of origins) this.usages.get(origin)?.literals.add(literal);
  };

  readonly warn: QueryTyper['warn'] = (span, warning) => {
    if (!this.warnings.has(warning)) this.warnings.set(warning, withPosition(span, warning));
  };

  readonly differs: QueryTyper['differs'] = (span, warning) => {
    if (!this.rules.hasCorrections) this.warn(span, warning);
    else if (!this.rules.isDialectNamed && !this.differences.some((one) => one.startsWith(warning)))
      this.differences.push(withPosition(span, warning));
  };

  /** SQLite takes the first row, where DuckDB fails if there are more. */
  readonly scalar: QueryTyper['scalar'] = (select) => {
    const edits = this.clause(select);
    if (!this.rules.hasCorrections || hasOneRow(select)) return edits;
    if (!this.strict) {
      if (select.orderBy || readsOneRow(select, this.#names)) return edits;
      const advice =
        'a subquery that is used as a value gives an arbitrary row if it has several; aggregate it, or add LIMIT 1';
      if (this.rules.isDialectNamed) this.warn(select.span, advice);
      else this.arbitrary ??= withPosition(select.span, advice);
      if (!this.rules.checksRows) return edits;
    }
    const only = (text: string): string =>
      this.strict ? `only_value(min(${text}), count(*))` : agreedValue(text);
    // Stages can run a correlated aggregate once for each key, but not a nested query.
    const item = plainItem(select, this.#names);
    if (item === undefined)
      return [
        { span: select.span, text: selectFrom(this.print(select.span, edits), [only('c0')]) },
      ];
    return edits.map((edit) =>
      edit.span === item.span ? { ...edit, text: only(this.typeOf(item).text) } : edit,
    );
  };

  readonly mayHaveKeys: QueryTyper['mayHaveKeys'] = (range) =>
    this.#grouped.some(
      ({ span, select: core }) =>
        isInside(range, span) &&
        !(core.type === 'SelectFrom' && core.from && isInside(range, core.from.span)),
    );

  readonly print = (range: SqlRange, edits: readonly SqlEdit[]): string => {
    const spaced = edits
      .filter(({ span, text }) => text !== textOf(this.#text, span))
      .map(({ span, text }) => {
        const gap = (at: number): string => (/[\w"']/.test(this.#text[at] ?? '') ? ' ' : '');
        return { span, text: gap(span.offset - 1) + text + gap(span.offset + span.length) };
      });
    const text = textOf(this.#text, range, spaced);
    this.#spend(text.length > 4 * parameterBytesMax ? stepCountMax : text.length);
    return text;
  };

  readonly typeOf = (expr: Expr): TypedExpr => {
    if (++this.#depth > depthMax) throw tooDeep(expr.span);
    const value = this.#types.get(expr) ?? typeExpr(expr, this);
    const { length } = value.text;
    this.#spend(length > 4 * parameterBytesMax ? stepCountMax : length + value.origins.length);
    this.#types.set(expr, value);
    this.#depth--;
    return value;
  };

  readonly column: QueryTyper['column'] = (name) => {
    const meant = this.#shadowed.get(name);
    if (meant !== undefined) return { ...this.typeOf(meant), text: `(${this.typeOf(meant).text})` };
    const text = textOf(this.#text, name.span);
    const aliased = this.#names.aliases.get(name);
    if (aliased !== undefined)
      return referenceTo(this.#converted.get(aliased) ?? this.typeOf(aliased), text);
    const field = this.#names.fields.get(name);
    // TRUE and FALSE are names too.
    return field === undefined
      ? computed('integer', text, { isTruth: true })
      : referenceTo(this.#fieldType(field), this.#checked.has(name) ? agreedValue(text) : text);
  };

  readonly subquery = (source: Select | InTableExpr): ValueRow => {
    const isSelect = source.type === 'Select';
    const types = isSelect
      ? this.#resultOf(source)
      : this.#names.results.get(source)!.map((field) => this.#fieldType(field));
    const values = types.map((type, at) => referenceTo(type, `c${at}`));
    const edits: ValueRow['edits'] = (texts) => {
      const own = isSelect ? this.clause(source) : [];
      if (texts.every((text, at) => text === values[at]!.text)) return own;
      const { span } = isSelect ? source : source.rhs;
      const written = this.print(span, own);
      return [
        {
          span,
          text: isSelect
            ? selectFrom(written, texts)
            : `(${selectFrom(`select * from ${written}`, texts)})`,
        },
      ];
    };
    return { values, edits };
  };

  readonly clause = (node: AstNode): readonly SqlEdit[] => {
    if (isExpr(node)) return [{ span: node.span, text: asPlain(this.typeOf(node)) }];
    switch (node.type) {
      case 'Select':
        if (!this.#edits.has(node)) this.#edits.set(node, this.#selectEdits(node));
        return this.#edits.get(node)!;
      case 'TableCallSelectTable':
        if (fileName(node.tblName) === 'unnest')
          listOperand(this.typeOf(node.args![0]!), this.#site(node));
        else if (this.strict)
          refuseAt(
            this.#site(node.tblName),
            `${fileName(node.tblName)}() is not available in the DuckDB dialect; write unnest() for a list`,
          );
        return childrenOf(node).flatMap(this.clause);
      case 'OnJoinConstraint':
        return this.#condition(node.expr);
      case 'FunctionTail':
        return [...this.#condition(node.filterClause), ...this.#clauses(node.overClause)];
      case 'SortedColumn':
        this.demand(this.typeOf(node.expr), 'order');
        return this.#keys([node.expr]);
      case 'Window':
        return [...this.#keys(node.partitionBy), ...this.#frame(node)];
      default:
        return childrenOf(node).flatMap(this.clause);
    }
  };

  /** USING has no place for a conversion, so its columns must be comparable as they are. */
  checkJoins({ span }: Select): void {
    for (const sides of this.#names.joinedFields) {
      const values = sides.map((field) => referenceTo(this.#fieldType(field), 'column'));
      const [left, right] = values.map(({ kind }) => kind);
      // A computed timestamp is a string with 00:00:00, which the key of a midnight lacks.
      const haveClocks = values.map((one) => one.kind === 'iso' && !one.isDate && !one.isTime);
      if (values.every(isMoment) && haveClocks[0] !== haveClocks[1])
        typeError(
          span,
          `only one table has a computed timestamp in the column ${quoted(sides[0].name)}: join them with ON instead of USING or NATURAL, or cast both with ::date`,
        );
      if (left === right) continue;
      const texts = (this.strict?.comparable ?? comparable)(values, {
        ...this.#site({ span }),
        isOrdered: false,
      });
      const areStrings = values.every(({ kind }) => /moment|iso|text|unknown/.test(kind));
      // An ISO date is its own key, and so equals the same date as a string.
      if (areStrings) for (const value of values) this.demand(value, 'own-key');
      else if (texts.some((text) => text !== 'column'))
        typeError(
          span,
          `the tables have different types in the column ${quoted(sides[0].name)}: join them with ON instead of USING or NATURAL`,
        );
    }
  }

  #site({ span }: { readonly span: Span }): TypeSite {
    const { demand, mention, warn, differs, rules } = this;
    return { demand, mention, warn, differs, rules, span };
  }

  #spend(steps: number): void {
    this.#steps += steps;
    if (this.#steps >= stepCountMax) throw new SqlError('SQL_TOO_LARGE', tooLong);
  }

  #clauses(...nodes: readonly (AstNode | undefined)[]): SqlEdit[] {
    return nodes.flatMap((node) => (node === undefined ? [] : this.clause(node)));
  }

  /** SQLite measures the distances of RANGE between numbers, so moments become microseconds. */
  #frame({ orderBy = [], frameClause: frame }: Window): SqlEdit[] {
    const bounds = frame?.mode === 'Range' ? [frame.start, frame.end] : [];
    const distances = bounds.flatMap((bound) => (bound && 'expr' in bound ? [bound.expr] : []));
    if (distances.length === 0) return this.#clauses(frame, ...orderBy);
    const keys = orderBy.map(({ expr }) => expr);
    const types = [...keys, ...distances].map(this.typeOf);
    const key = keys.length > 0 ? types[0] : undefined;
    if (this.strict && (!key || (isDecimal(key) && !key.isInferred)))
      refuseAt(
        this.#site(distances[0]!),
        'RANGE with a distance needs its own ORDER BY, by an integer, a double or a date',
      );
    if (!types.some((type) => isMoment(type) || type.kind === 'interval'))
      return this.#clauses(frame, ...keys);
    const lengthOf = (expr: Expr): string => {
      const [months, days, micros] = fieldsOf(
        intervalOperand(this.typeOf(expr), this.#site(expr)),
      ).map(Number);
      if (months !== 0 || keys.length !== 1 || !(days! + micros! >= 0))
        typeError(
          expr.span,
          'RANGE needs its own ORDER BY and an interval of a fixed length: write INTERVAL 30 DAY, or order by 12 * year(day) + month(day)',
        );
      return `${days! * dayMicros + micros!}`;
    };
    return [
      ...keys.map((expr) => ({
        span: expr.span,
        text: microsOf(this.typeOf(expr), this.#site(expr)),
      })),
      ...distances.map((expr) => ({ span: expr.span, text: lengthOf(expr) })),
    ];
  }

  #condition(expr: Expr | undefined): SqlEdit[] {
    return expr === undefined
      ? []
      : [{ span: expr.span, text: asCondition(this.typeOf(expr), this) }];
  }

  /** Tagged values are sorted and grouped as they are. */
  #keys(exprs: readonly Expr[] = []): SqlEdit[] {
    return exprs.map((expr) => ({ span: expr.span, text: this.typeOf(expr).text }));
  }

  #fieldType({
    column,
    source,
    sides,
    expr,
    elementOf: list,
  }: SqlField & Pick<SqlOutput, 'expr'>): TypedExpr {
    if (expr !== undefined) return this.typeOf(expr);
    if (list !== undefined) return elementOf(this.typeOf(list), '');
    if (column !== undefined)
      return { ...columnType(column), text: '', origins: [column], isColumn: true };
    if (sides !== undefined) return commonType(sides.map((side) => this.#fieldType(side)));
    return (source && this.#resultOf(source.select)[source.index]) ?? computed('unknown', '');
  }

  #coreTypes(core: OneSelect): readonly TypedExpr[] {
    const outputs = this.#names.results.get(core)!;
    if (core.type !== 'SelectValues') return outputs.map((output) => this.#fieldType(output));
    // The cells of VALUES are plain values, and only dates need to be known as such.
    return outputs.map((_, at) => {
      this.#spend(core.values.length);
      const cells = core.values.flatMap(({ values }) => values[at] ?? []).map(this.typeOf);
      if (this.strict) return unified(cells, this.#site(core)).type;
      const type = commonType(cells);
      return type.kind === 'iso' ? { ...type, isTimestamp: false } : computed('unknown', '');
    });
  }

  /** The types of a result. A recursive query reads its own result, so its first part decides them. */
  #resultOf(select: Select): readonly TypedExpr[] {
    const known = this.#results.get(select);
    if (known !== undefined) {
      known.isRead = true;
      return known.types;
    }
    const first = this.#coreTypes(select.select);
    const isCompound = select.compounds !== undefined;
    const widened = (type: TypedExpr): TypedExpr =>
      isCompound && !this.strict && /null|text/.test(type.kind)
        ? { ...type, kind: 'unknown' }
        : type;
    const result = { types: first.map(widened), isRead: false };
    this.#results.set(select, result);
    const parts = coresOf(select).map((core) => this.#coreTypes(core));
    // SQLite applies a recursive step to each row, and DuckDB to all rows of a level.
    if (
      this.strict &&
      result.isRead &&
      select.compounds?.some(({ select: core }) => 'distinctness' in core && core.distinctness)
    )
      refuseAt(
        this.#site(select),
        'a recursive step cannot have DISTINCT; write UNION instead of UNION ALL',
      );
    if (isCompound && !result.isRead)
      result.types = first.map((_, at) =>
        (this.strict?.unitedType ?? commonType)(
          parts.flatMap((part) => part[at] ?? []),
          this.#site(select),
        ),
      );
    return result.types;
  }

  #selectEdits(select: Select): readonly SqlEdit[] {
    const types = this.#resultOf(select);
    if (!this.strict) this.#checkParts(select);
    if (this.rules.hasCorrections) this.#checkGrouped(select);
    const { origins, shift } = leadingNulls(select, this.#names);
    if (!this.rules.isDialectNamed)
      for (const origin of origins) this.usages.get(origin)?.demands.add('lowest');
    if (shift) this.differs(shift.span, `lag and lead return some NULLs, ${nullsFirstAdvice}`);
    const cores = coresOf(select).flatMap((core) => this.#coreEdits(core, types));
    const terms = (select.orderBy ?? []).flatMap((term) => {
      const type = types[this.#names.places.get(term.expr) ?? -1];
      if (type === undefined) return this.#sortTerm(select, term);
      this.demand(type, 'order');
      const { expr } = term;
      return expr.type === 'CollateExpr' && isTagged(type.kind)
        ? [{ span: expr.span, text: textOf(this.#text, expr.expr.span) }]
        : [];
    });
    return [...cores, ...terms, ...this.#clauses(select.with, select.limit)];
  }

  /** After a UNION, SQLite finds a term among the columns by its text, which a conversion changes. */
  #sortTerm(select: Select, term: SortedColumn): readonly SqlEdit[] {
    const identity = (expr: Expr): unknown =>
      this.#names.fields.get(bare(expr)) ?? this.typeOf(bare(expr)).text;
    for (const core of select.compounds ? coresOf(select) : []) {
      const at = this.#names.results
        .get(core)!
        .findIndex((one) => (one.expr ? identity(one.expr) : one) === identity(term.expr));
      const type = this.#resultOf(select)[at];
      if (type === undefined) continue;
      this.demand(type, 'order');
      return [{ span: term.expr.span, text: `${at + 1}` }];
    }
    return this.clause(term);
  }

  /** UNION, INTERSECT and EXCEPT compare the values of their parts. */
  #checkParts(select: Select): void {
    if (!select.compounds?.some(({ operator }) => operator !== 'UnionAll')) return;
    const parts = coresOf(select).map((core) => this.#coreTypes(core));
    for (const at of parts[0]!.keys()) {
      const values = parts.flatMap((part) => part[at] ?? []);
      if (values.some((one) => isNumber(one) && one.origins.length > 0))
        for (const value of values) this.demand(value, 'number');
    }
  }

  #coreEdits(core: OneSelect, types: readonly TypedExpr[]): readonly SqlEdit[] {
    const ungrouped =
      !this.rules.hasCorrections &&
      core.type === 'SelectFrom' &&
      ungroupedColumn(core, this.#names);
    if (ungrouped)
      this.warn(
        ungrouped.span,
        'a selected column is not in GROUP BY, so its value comes from an arbitrary row of each group; group by it too, or aggregate it',
      );
    const outputs = this.#names.results.get(core)!;
    const own = this.#coreTypes(core);
    const target = (at: number): TypedExpr => types[at] ?? own[at]!;
    const convert = (value: TypedExpr, type: TypedExpr): string =>
      (this.strict?.toType ?? converted)(value, type, this.#site(core));
    const outer = own.map((type, at) => convert(referenceTo(type, `c${at}`), target(at)));
    // The columns of * and VALUES can only be converted by a query around them.
    const isWrapped = outputs.some(({ expr }, at) => expr === undefined && outer[at] !== `c${at}`);
    const columns = outputs.flatMap(({ expr, alias, name }, at): SqlEdit[] => {
      if (expr === undefined) return [];
      const text = isWrapped ? own[at]!.text : convert(own[at]!, target(at));
      if (text !== own[at]!.text) this.#converted.set(expr, target(at));
      const isRenamed = alias === undefined && text !== textOf(this.#text, expr.span);
      return [{ span: expr.span, text: isRenamed ? `${text} as ${quoted(name)}` : text }];
    });
    const edits =
      core.type === 'SelectValues'
        ? this.#valueEdits(core, own)
        : [...columns, ...this.#checkedStars(core), ...this.#sourceEdits(core)];
    if (!isWrapped) return edits;
    const list = outer.map((text, at) => `${text} as ${quoted(outputs[at]!.name)}`);
    return [{ span: core.span, text: selectFrom(this.print(core.span, edits), list) }];
  }

  #checkedStars(core: SelectFrom): readonly SqlEdit[] {
    if (!this.#checked.has(core)) return [];
    const names = this.#names.results
      .get(core)!
      .flatMap((one) => (one.expr ? [] : quoted(one.name)));
    return core.columns.flatMap(({ type, span }) => {
      if (type === 'ExprResultColumn') return [];
      const table = textOf(this.#text, span).slice(0, -1);
      return { span, text: names.map((name) => `${agreedValue(table + name)} as ${name}`).join() };
    });
  }

  #valueEdits(core: SelectValues, types: readonly TypedExpr[]): readonly SqlEdit[] {
    if (!this.strict) return this.clause(core);
    return types.flatMap((_, at) => {
      const cells = core.values.flatMap(({ values }) => values[at] ?? []);
      return unified(cells.map(this.typeOf), this.#site(core)).values.map(({ text }, row) => ({
        span: cells[row]!.span,
        text,
      }));
    });
  }

  #checkGrouped(select: Select): void {
    const { strict } = this;
    const [loose] = looseColumns(select, this.#names, this.#shadowed, !strict);
    if (loose && strict)
      refuseAt(
        this.#site(loose),
        'a column is neither in GROUP BY nor in an aggregate; group by it too, or write any_value()',
      );
    if (loose === undefined) return;
    const advice =
      'a column is not in GROUP BY, so its value comes from an arbitrary row of each group; group by it too, or aggregate it';
    if (this.rules.isDialectNamed) this.warn(loose.span, advice);
    else {
      this.arbitrary ??= withPosition(loose.span, advice);
      this.differs(loose.span, advice);
    }
  }

  #sourceEdits({ from, whereClause, groupBy, having, windowClause = [] }: SelectFrom): SqlEdit[] {
    return [
      ...this.#clauses(from, ...windowClause),
      ...this.#condition(whereClause),
      ...this.#keys(groupBy),
      ...this.#condition(having),
    ];
  }
}
