/** Ends a stage by storing a fragment's rows, and begins the next one by reading them. */
import type { SqlShape } from '../parameters.ts';
import { type Fragment, fragmentOf, neededColumns, type Planning } from './fragment.ts';
import {
  type ExchangedTable,
  newStage,
  type Partitioning,
  partitionCountMax,
  type Stage,
} from './stage.ts';
import { stageOf } from './statements.ts';
import {
  byteKey,
  distinctTerms,
  indexOfTerm,
  isColumn,
  isHashable,
  newColumn,
  oneTerm,
  type SortTerm,
  type Term,
  type TermTable,
  termsOf,
} from './terms.ts';

/** Rows or partial groups. The stages run only if the last stage comes to depend on them. */
export type StoredRows = {
  readonly stages: readonly Stage[];
  /** The term of each cell, and the column by which it is read back. */
  readonly cells: readonly Term[];
  readonly columns: readonly Term[];
  /** Set if its reader depends on the order of the rows. */
  readonly sort?: SqlShape['sort'] | undefined;
};

/** A column keeps its identity where it first appears. */
export function columnsFor(cells: readonly Term[]): Term[] {
  return cells.map((cell, at) =>
    isColumn(cell) && cells.indexOf(cell) === at ? cell : newColumn(cell),
  );
}

/** The stored rows that a fragment reads, if it does nothing else. */
export function alreadyStored({ driver, isDirect, where }: Fragment): StoredRows | null {
  if (!isDirect || where.length > 0 || typeof driver?.from !== 'object') return null;
  const {
    from: { sources: stages },
    columns,
  } = driver;
  return stages[0]!.steps.shape.mode === 'groups' ? null : { stages, cells: columns, columns };
}

/** Stores exactly these cells. */
export function storeCells(
  planning: Planning,
  fragment: Fragment,
  given: readonly Term[],
): StoredRows {
  const cells = given.length > 0 ? given : [oneTerm];
  const stored = alreadyStored(fragment);
  if (stored?.cells.length === cells.length && cells.every((cell, at) => cell === stored.cells[at]))
    return stored;
  return { stages: [stageOf(planning, fragment, { cells })], cells, columns: columnsFor(cells) };
}

export type CellRequest = {
  readonly needed: readonly Term[];
  /** Terms that become cells too. */
  readonly keys?: readonly Term[];
  /** If set, the rows are read in this order, and then in the order of the needed columns. */
  readonly order?: readonly SortTerm[] | undefined;
};

export function store(
  planning: Planning,
  fragment: Fragment,
  { needed, keys = [], order }: CellRequest,
): StoredRows {
  const stored = order === undefined && keys.every(isColumn) ? alreadyStored(fragment) : null;
  if (stored !== null) return stored;
  const cells = distinctTerms([
    ...neededColumns(fragment, needed),
    ...keys,
    ...termsOf(order ?? []).map(byteKey),
  ]);
  return { ...storeCells(planning, fragment, cells), sort: order && sortKeys(cells, order) };
}

export function sortKeys(cells: readonly Term[], order: readonly SortTerm[]): SqlShape['sort'] {
  return order.map(({ term, isDescending, areNullsLast }) => [
    indexOfTerm(cells, byteKey(term)),
    Number(isDescending),
    Number(areNullsLast),
  ]);
}

/** The column that has a stored term. */
export function storedColumn({ cells, columns }: StoredRows, term: Term): Term {
  return columns[indexOfTerm(cells, term)]!;
}

type StoredTable = Omit<TermTable, 'from'> & { readonly from: ExchangedTable };

function tableOf(
  { stages, columns, sort }: StoredRows,
  isBroadcast: boolean,
  purpose: string,
): StoredTable {
  return {
    columns,
    from: { sources: stages, isBroadcast, order: sort && 'sorted', sort, purpose },
  };
}

export const broadcast = (rows: StoredRows, purpose: string): StoredTable =>
  tableOf(rows, true, purpose);
export const spread = (rows: StoredRows): Fragment => fragmentOf(tableOf(rows, false, 'one row'));

/** A stage that packs rows into larger items, and merges them there if they are partial groups. */
export function repacked(planning: Planning, rows: StoredRows): StoredRows {
  const { shape } = rows.stages[0]!.steps;
  const copy = stageOf(planning, spread({ ...rows, sort: undefined }), { cells: rows.columns });
  const stage =
    shape.mode === 'groups'
      ? newStage({ ...copy, kind: 'merge', steps: { ...copy.steps, shape } })
      : { ...copy, label: 'repack' };
  return { ...rows, stages: [stage] };
}

/** Applies `reduce` for as long as the submitter wants the rows smaller. */
export function reduced(
  { choose }: Planning,
  given: StoredRows,
  reduce: (rows: StoredRows) => StoredRows,
): StoredRows {
  let rows = given;
  let previous: readonly Stage[] | null = null;
  while (choose(2, () => ({ kind: 'reduce', rows: rows.stages, previous })) === 1) {
    previous = rows.stages;
    rows = reduce(rows);
  }
  return rows;
}

export function choosePartitions({ choose }: Planning, ...tables: readonly StoredRows[]): number {
  return (
    1 +
    choose(partitionCountMax, () => ({
      kind: 'partitions',
      rows: tables.flatMap(({ stages }) => stages),
    }))
  );
}

export type PartitionRequest = Omit<Partitioning, 'keys'> & {
  readonly keys: readonly Term[];
  readonly purpose: string;
};

/** Makes the stages that write the rows partition them by some of their cells. */
export function partitioned(
  planning: Planning,
  given: StoredRows,
  { count, keys, scattersNulls, purpose }: PartitionRequest,
): StoredTable {
  if (count === 1) return broadcast(given, purpose);
  const isRepacked =
    planning.choose(2, () => ({ kind: 'repack', rows: given.stages, partitions: count })) === 1;
  const rows = isRepacked ? repacked(planning, given) : given;
  const partitioning = {
    count,
    keys: keys.map((key) => indexOfTerm(rows.cells, key)),
    scattersNulls,
  };
  const stages = rows.stages.map((stage) =>
    newStage({ ...stage, partitioning, label: `${stage.label}, make ${count} partitions` }),
  );
  return tableOf({ ...rows, stages }, false, purpose);
}

/** Brings rows with equal keys into one item, sorted, so that the packing cannot change their order. */
export function collected(
  planning: Planning,
  fragment: Fragment,
  request: Required<CellRequest>,
  purpose: string,
): Fragment {
  const keys = request.keys.map(byteKey).filter(isHashable);
  const rows = store(planning, fragment, { ...request, keys });
  const count = keys.length === 0 ? 1 : choosePartitions(planning, rows);
  return fragmentOf(
    partitioned(planning, rows, { count, keys, scattersNulls: false, purpose }),
    keys,
  );
}
