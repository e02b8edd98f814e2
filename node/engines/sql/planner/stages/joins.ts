/** Joins two fragments, after bringing the rows that can match into the same items. */
import type { JoinMethod } from './choices.ts';
import {
  type Fragment,
  fragmentOf,
  type Planning,
  readsFile,
  tableName,
  withStep,
} from './fragment.ts';
import {
  alreadyStored,
  broadcast,
  choosePartitions,
  partitioned,
  type StoredRows,
  spread,
  store,
  storedColumn,
} from './stored.ts';
import {
  clause,
  equality,
  isColumn,
  type KeyPair,
  keyPairs,
  operands,
  sql,
  standIn,
  type Term,
  type TermTable,
} from './terms.ts';

export type Meeting = {
  /** An inner join may swap its sides. In a full join, each right row must be in only one item. */
  readonly kind: 'inner' | 'left' | 'full';
  /** The right term of each is a cell of the right rows. */
  readonly pairs: readonly KeyPair[];
  readonly needed: readonly Term[];
  /** Describes the rows that must fit into one item. */
  readonly purpose: string;
  /** Whether the left rows must stay in their items, because other tables are already aligned with them. */
  readonly isFixed?: boolean;
};

/** A fragment, and a table that has all its matches in each item. */
type Met = { readonly fragment: Fragment; readonly table: TermTable; readonly rows: StoredRows };

export function meet(
  planning: Planning,
  left: Fragment,
  right: StoredRows,
  { kind, pairs, needed, purpose, isFixed }: Meeting,
): Met {
  const aligned = left.keys.map((key) => pairs.find(([one]) => one.key === key.key)?.[1]);
  const possible: Readonly<Record<JoinMethod, boolean>> = {
    extend: kind !== 'full' && !readsFile(left),
    align: kind !== 'full' && aligned.length > 0 && !aligned.includes(undefined),
    'broadcast-right': kind !== 'full' && !isFixed,
    'broadcast-left': kind === 'inner',
    'broadcast-both': !isFixed,
    partition: pairs.length > 0 && !isFixed,
  };
  const methods = (Object.keys(possible) as JoinMethod[]).filter((one) => possible[one]);
  const leftKeys = pairs.map(([key]) => key);
  const stored = (): StoredRows => store(planning, left, { needed, keys: leftKeys });
  const choice = planning.choose(methods.length, () => ({
    kind: 'join',
    methods,
    left: stored().stages,
    right: right.stages,
    isLeftStored: alreadyStored(left) !== null,
  }));
  const byKeys = (rows: StoredRows, count: number, keys: readonly Term[]): TermTable =>
    partitioned(planning, rows, { count, keys, scattersNulls: true, purpose });
  const beside = (
    fragment: Fragment,
    rows: StoredRows,
    table: TermTable = broadcast(rows, purpose),
  ): Met => ({ fragment, rows, table });
  switch (methods[choice]!) {
    case 'extend':
      return beside(left, right);
    case 'align':
      return beside(left, right, byKeys(right, left.partitions, aligned as Term[]));
    case 'broadcast-right':
      return beside(spread(stored()), right);
    case 'broadcast-left':
      return beside(spread(right), stored());
    case 'broadcast-both':
      return beside(fragmentOf(broadcast(stored(), purpose)), right);
    case 'partition': {
      const own = stored();
      const count = choosePartitions(planning, own, right);
      const fragment = fragmentOf(byKeys(own, count, leftKeys), leftKeys);
      return beside(
        fragment,
        right,
        byKeys(
          right,
          count,
          pairs.map(([, key]) => key),
        ),
      );
    }
  }
}

/** An index needs a column, so an equality reads a computed key from the cell that stores it. */
export function indexable(condition: Term, rows: StoredRows): Term {
  if (!condition.isEquality) return condition;
  const [left, right] = operands(condition).map((key) => {
    const column: Term | undefined =
      isColumn(key) || key.columns.length === 0 ? undefined : storedColumn(rows, key);
    return column === undefined ? key : standIn(key, column);
  });
  return equality(left!, right!);
}

export type JoinRequest = Pick<Meeting, 'kind' | 'needed'> & { readonly on: readonly Term[] };

export function joined(
  planning: Planning,
  left: Fragment,
  right: Fragment,
  { kind, on, ...request }: JoinRequest,
): Fragment {
  const pairs = keyPairs(on, left.columns, right.columns);
  const needed = [...request.needed, ...on];
  const stored = store(planning, right, { needed, keys: pairs.map(([, key]) => key) });
  const purpose =
    pairs.length > 0 ? 'the rows with one key of a join' : 'one side of a join without =';
  const { fragment, table, rows } = meet(planning, left, stored, { kind, pairs, needed, purpose });
  const conditions = on.map((condition) => planning.resolve(indexable(condition, rows)));
  // CROSS JOIN keeps the order of the tables, so that the index is built on the second one.
  const join = sql` ${kind === 'inner' ? 'cross' : kind} join ${tableName(table)}${clause('on', conditions, ' and ')}`;
  const columns = new Set([...fragment.columns, ...table.columns]);
  return withStep(
    {
      ...fragment,
      from: [...fragment.from, join],
      columns,
      isDirect: false,
      keys: kind === 'full' ? [] : fragment.keys,
    },
    'join',
  );
}
