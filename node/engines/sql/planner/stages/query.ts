/**
 * Turns a lowered query into stages. A release freezes this folder, because verifiers plan again.
 *
 * `binder.ts` converts expressions to *terms* (`terms.ts`), in which every column has an identity.
 * `select.ts` then follows the order in which SQL evaluates clauses: `from.ts` and `joins.ts`,
 * `groups.ts`, `subqueries.ts` and `order.ts`. Each step extends a *fragment* (`fragment.ts`), which is
 * an unfinished statement. Where rows have to move between items, the fragment is stored as a stage
 * (`stored.ts`, `statements.ts`), and a new fragment reads it. What cannot be taken apart, such as a
 * recursive WITH, runs as it is written (`verbatim.ts`).
 *
 * Two rules keep the submitter from influencing a result:
 *
 * - A choice (`choices.ts`) only selects between plans that give the same multiset of rows.
 * - Whatever depends on the order of rows reads tables that are sorted by all their cells. Which
 *   cells these tables have, and in which order, does not depend on any choice.
 */
import type { CommonTableExpr, Select } from 'sqlite3-parser';
import { SqlError } from '../../../../base/sql-error.ts';
import type { SqlTable } from '../../table.ts';
import type { LoweredQuery } from '../lower.ts';
import { findNode, folded, isInside, quoted } from '../syntax.ts';
import { QueryBinder } from './binder.ts';
import { isLimited } from './block.ts';
import type { Choose } from './choices.ts';
import { type Planning, type Relation, singleRow } from './fragment.ts';
import { limited, sortedRows } from './order.ts';
import { planSelect } from './select.ts';
import type { RowOrder, Stage } from './stage.ts';
import { stageOf } from './statements.ts';
import { filtered, resolved } from './subqueries.ts';
import { nullTerm, sql } from './terms.ts';
import { verbatim, verbatimRows } from './verbatim.ts';

/** Bounds the work for a hostile query, whose aliases can repeat subqueries at every level. */
const stepCountMax = 20_000;

/** @throws SqlError */
export function planLastStage(
  query: LoweredQuery,
  tables: readonly SqlTable[],
  rowOrder: RowOrder,
  choose: Choose,
): { readonly last: Stage; readonly warnings: readonly string[] } {
  const planning = newPlanning(query, tables, choose);
  const names = query.names.outputs.all.map(({ name }) => name);
  const cause =
    rowOrder === 'file' ? 'a query that keeps the order of its files' : planning.binder.unsupported;
  if (cause !== null) {
    const statement = verbatim(planning, query.select, cause, rowOrder);
    const fragment = { ...singleRow, steps: ['run in one item'] };
    return {
      last: stageOf(planning, fragment, { cells: names.map(() => nullTerm), names, statement }),
      warnings: [],
    };
  }
  const { relation, limit } = planSelect(planning, query.select, () => true);
  return {
    last: sortedRows(planning, relation, limit, names).stages[0]!,
    warnings: [...planning.warnings],
  };
}

function newPlanning(query: LoweredQuery, tables: readonly SqlTable[], choose: Choose): Planning {
  const definitions = new Map<Select, CommonTableExpr>();
  findNode(query.select, (node) => {
    if (node.type === 'CommonTableExpr') definitions.set(node.select, node);
    return false;
  });
  const planned = new Map<Select, Relation>();
  let steps = 0;
  const counted = <T>(work: () => T): T => {
    if (++steps > stepCountMax)
      throw new SqlError('SQL_TOO_LARGE', 'the query has too many joins and subqueries');
    return work();
  };
  const planning: Planning = {
    tables,
    choose,
    read: query.read,
    resultTypes: query.resultTypes,
    showsIso: query.showsIso,
    versions: query.versions,
    binder: new QueryBinder(query),
    prefix: freePrefix(
      [query.text, ...tables.flatMap(({ columns }) => columns.map(({ name }) => name))].join(),
    ),
    warnings: new Set(),
    select: (select, isNeeded = () => true) => {
      if (!planned.has(select))
        planned.set(select, planNested(planning, select, definitions.get(select), isNeeded));
      return planned.get(select)!;
    },
    filter: (fragment, conditions, needed) =>
      counted(() => filtered(planning, fragment, conditions, needed)),
    resolve: (term) => counted(() => resolved(planning, term)),
  };
  return planning;
}

function freePrefix(names: string): string {
  const taken = new Set(folded(names).match(/\bc_*(?=\d)/g));
  let prefix = 'c';
  while (taken.has(prefix)) prefix += '_';
  return prefix;
}

/** Each subquery is planned once, so a WITH table gets the columns of all its readers. */
function planNested(
  planning: Planning,
  select: Select,
  definition: CommonTableExpr | undefined,
  isNeeded: (index: number) => boolean,
): Relation {
  const { binder } = planning;
  const types = binder.typesOf(select);
  const readers = [...binder.names.sources].filter(([, source]) => source.select === select);
  if (definition !== undefined) {
    const name = quoted(definition.tblName.text);
    if ((definition.columns ?? types).length !== types.length)
      throw new SqlError(
        'SQL_UNSUPPORTED',
        `${name} names ${definition.columns!.length} columns, but has ${types.length}`,
      );
    if (readers.some(([{ span }]) => isInside(span, select.span)))
      return verbatimRows(
        planning,
        sql`with recursive ${verbatim(planning, definition, 'a recursive WITH')} select * from ${name}`,
        types,
      );
  }
  const isRead = (at: number): boolean =>
    readers.some(([, { fields }]) => binder.isUsed(fields[at]!));
  const { relation, limit } = planSelect(planning, select, readers.length > 1 ? isRead : isNeeded);
  return isLimited(limit) ? limited(planning, relation, limit) : relation;
}
