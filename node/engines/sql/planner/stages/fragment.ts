/** A fragment is a statement under construction: a FROM and a WHERE without a select list. */
import type { Select } from 'sqlite3-parser';
import type { SqlTable } from '../../table.ts';
import { scanFilters } from '../filters.ts';
import type { LoweredQuery } from '../lower.ts';
import type { SqlFilter } from '../parameters.ts';
import type { QueryBinder } from './binder.ts';
import type { Choose } from './choices.ts';
import {
  clause,
  columnsOf,
  isColumn,
  newColumn,
  oneTerm,
  replaced,
  type SortTerm,
  separated,
  sql,
  type Term,
  type TermPiece,
  type TermTable,
  uniqueTerm,
} from './terms.ts';

export type Fragment = {
  readonly from: readonly TermPiece[];
  readonly where: readonly Term[];
  readonly columns: ReadonlySet<Term>;
  /** The first table of FROM, and whether FROM is nothing else. */
  readonly driver: TermTable | null;
  readonly isDirect: boolean;
  /** Conditions that the engine tests as it reads a file. */
  readonly filters: readonly SqlFilter[];
  /** 0 if its rows are spread over items in any way, 1 if they are in one item. */
  readonly partitions: number;
  /** If there are more partitions: the terms whose hash selects them, unless one is NULL. */
  readonly keys: readonly Term[];
  /** What it does, for people. */
  readonly steps: readonly string[];
};

/** The result of a SELECT. Its rows are not sorted yet. */
export type Relation = {
  readonly fragment: Fragment;
  readonly items: readonly Term[];
  readonly order: readonly SortTerm[];
};

/** What all parts of the planner share. The functions let them call one another. */
export type Planning = Pick<LoweredQuery, 'read' | 'versions' | 'showsIso' | 'resultTypes'> & {
  readonly tables: readonly SqlTable[];
  readonly binder: QueryBinder;
  readonly choose: Choose;
  /** The start of generated column names. No name of the user looks like one. */
  readonly prefix: string;
  readonly warnings: Set<string>;
  /** Plans a SELECT that reads no outer row. Items that are not needed may be NULL. */
  readonly select: (select: Select, isNeeded?: (index: number) => boolean) => Relation;
  /** Applies conditions that may have subqueries, and keeps the columns of `needed`. */
  readonly filter: (
    fragment: Fragment,
    conditions: readonly Term[],
    needed: readonly Term[],
  ) => Fragment;
  /** Plans the subqueries of a term with broadcast tables. */
  readonly resolve: (term: Term) => Term;
};

/** The one row of a SELECT without FROM. */
export const singleRow: Fragment = {
  from: ['(select 1)'],
  where: [],
  columns: new Set(),
  driver: null,
  isDirect: false,
  filters: [],
  partitions: 1,
  keys: [],
  steps: [],
};

export const tableName = (table: TermTable): Term => uniqueTerm({ table });
export const columnName = (nameOf: Term): Term => uniqueTerm({ nameOf });

export function fragmentOf(table: TermTable, keys: readonly Term[] = []): Fragment {
  const { from, columns } = table;
  const fragment = {
    ...singleRow,
    from: [tableName(table)],
    columns: new Set(columns),
    driver: table,
    isDirect: true,
  };
  if (typeof from === 'number') return { ...fragment, partitions: 0 };
  const [{ partitioning, steps }] = from.sources as [(typeof from.sources)[number]];
  const partitions = from.isBroadcast ? 1 : keys.length === 0 ? 0 : partitioning!.count;
  return {
    ...fragment,
    partitions,
    keys: partitions > 1 ? keys : [],
    steps: steps.shape.mode === 'groups' ? ['merge groups'] : [],
  };
}

/** The items of a file have no room for other tables. */
export const readsFile = ({ driver }: Fragment): boolean => typeof driver?.from === 'number';

export function withStep(fragment: Fragment, step: string): Fragment {
  return fragment.steps.at(-1) === step
    ? fragment
    : { ...fragment, steps: [...fragment.steps, step] };
}

/** The columns of a fragment that some terms read. */
export function neededColumns({ columns }: Fragment, needed: readonly Term[]): Term[] {
  return columnsOf(needed).filter((column) => columns.has(column));
}

export function sourceClauses({ from, where }: Pick<Fragment, 'from' | 'where'>): TermPiece[] {
  return [' from ', ...from, ...clause('where', where, ' and ')];
}

/** @param conditions - Their subqueries are already planned. */
export function restricted(
  { binder, tables }: Planning,
  fragment: Fragment,
  conditions: readonly Term[],
): Fragment {
  if (conditions.length === 0) return fragment;
  const { driver, isDirect } = fragment;
  const file = isDirect && typeof driver?.from === 'number' ? tables[driver.from] : undefined;
  const filters = [...fragment.filters];
  const rest = conditions.filter(({ node }) => {
    if (file === undefined || node === undefined) return true;
    const found = scanFilters(node, (expr) => {
      const index = driver!.columns.indexOf(binder.term(expr));
      return index < 0 ? undefined : { ...file.columns[index]!, table: 0, index };
    });
    filters.push(...found.filters);
    return found.rest.length > 0;
  });
  return withStep({ ...fragment, filters, where: [...fragment.where, ...rest] }, 'filter');
}

/** A new column, and the term that computes it. */
export type Definition = readonly [column: Term, term: Term];

export const unchanged = (columns: readonly Term[]): Definition[] =>
  columns.map((column) => [column, column]);

/**
 * A fragment with exactly these columns.
 * @param tail - Further clauses. With them, SQLite must not merge the statement into the one around it.
 */
export function projected(
  fragment: Fragment,
  definitions: readonly Definition[],
  tail?: readonly TermPiece[],
): Fragment {
  const renames = new Map(definitions.map(([column, term]) => [term.key, column]));
  const keys = fragment.keys.map((key) => renames.get(key.key) ?? newColumn());
  const columns = new Set(definitions.map(([column]) => column));
  if (
    fragment.isDirect &&
    !tail &&
    renames.size === definitions.length &&
    definitions.every(([, term]) => isColumn(term))
  ) {
    const own = fragment.driver!.columns;
    for (const column of own)
      if (!renames.has(column.key)) renames.set(column.key, newColumn(column));
    const driver = { ...fragment.driver!, columns: own.map(({ key }) => renames.get(key)!) };
    const where = fragment.where.map((term) => replaced(term, renames));
    // A subquery may read the same WITH table, whose columns must keep their names there.
    if (!fragment.where.some(({ key }) => key.includes('select ')))
      return { ...fragment, from: [tableName(driver)], where, driver, columns, keys };
  }
  const list = definitions.map(([column, term]) => sql`${term} as ${columnName(column)}`);
  // Merged statements would also pass on the mark of JSON values, which stored rows lose.
  const isFenced = tail !== undefined || definitions.some(([, { key }]) => /json|->/.test(key));
  const fence = isFenced ? ' limit -1 offset 0' : '';
  const from = sql`(select ${separated(list.length > 0 ? list : [oneTerm])}${sourceClauses(fragment)}${tail ?? []}${fence})`;
  return { ...fragment, from: [from], where: [], isDirect: false, columns, keys };
}
