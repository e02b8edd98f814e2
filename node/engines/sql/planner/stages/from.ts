/** Plans FROM and WHERE: pushes each condition down to its tables, and joins them one by one. */
import type { Expr, FromClause, SelectTable, TableCallSelectTable } from 'sqlite3-parser';
import { fileName, joinBits, joinType } from '../names.ts';
import { folded, quoted } from '../syntax.ts';
import type { QueryBinder } from './binder.ts';
import type { JoinCandidate } from './choices.ts';
import {
  type Definition,
  type Fragment,
  fragmentOf,
  neededColumns,
  type Planning,
  projected,
  readsFile,
  singleRow,
  unchanged,
} from './fragment.ts';
import { joined } from './joins.ts';
import { spread, store } from './stored.ts';
import {
  clause,
  columnsOf,
  distinctTerms,
  equality,
  indexOfTerm,
  isColumn,
  isWithin,
  keyPairs,
  newColumn,
  operands,
  replaced,
  type SortTerm,
  separated,
  sql,
  subqueriesOf,
  type Term,
  termsOf,
} from './terms.ts';

export type JoinTree = { readonly columns: ReadonlySet<Term> } & (
  | { readonly kind: 'table'; readonly node: SelectTable }
  | { readonly kind: 'inner'; readonly children: readonly JoinTree[]; readonly on: readonly Term[] }
  | {
      readonly kind: 'left' | 'full';
      readonly left: JoinTree;
      readonly right: JoinTree;
      readonly on: readonly Term[];
    }
  | {
      readonly kind: 'call';
      readonly left: JoinTree;
      readonly node: TableCallSelectTable;
      readonly isOuter: boolean;
      readonly on: readonly Term[];
    }
);

export type InnerJoin = Extract<JoinTree, { readonly kind: 'inner' }>;

const noTables: InnerJoin = { kind: 'inner', columns: new Set(), children: [], on: [] };

function asInner(tree: JoinTree): InnerJoin {
  return tree.kind === 'inner' ? tree : { ...noTables, columns: tree.columns, children: [tree] };
}

function split(term: Term, operator: 'And' | 'Or'): Term[] {
  const { node } = term;
  return node?.type === 'BinaryExpr' && node.op === operator
    ? operands(term).flatMap((one) => split(one, operator))
    : [term];
}

const branchesOf = (condition: Term): Term[][] =>
  split(condition, 'Or').map((branch) => split(branch, 'And'));

/** The operands of AND, and the conditions that every branch of an OR repeats. */
export function conditionsOf(binder: QueryBinder, expr: Expr | undefined): Term[] {
  return (expr === undefined ? [] : split(binder.term(expr), 'And')).flatMap((condition) => {
    const [first, ...others] = branchesOf(condition);
    const shared = first!.filter((one) => others.every((branch) => indexOfTerm(branch, one) >= 0));
    return distinctTerms([...shared, condition]);
  });
}

/** Null if FROM has something that cannot be planned apart from the rest of its query. */
export function joinTree(binder: QueryBinder, from: FromClause | undefined): InnerJoin | null {
  if (from?.select === undefined) return noTables;
  let left: JoinTree = noTables;
  for (const join of [null, ...(from.joins ?? [])]) {
    const node = join?.table ?? from.select;
    const fields = binder.names.sources.get(node)?.fields ?? [];
    const right: JoinTree | null =
      node.type === 'SubSelectTable'
        ? joinTree(binder, node.from)
        : { kind: 'table', node, columns: new Set(fields.map(binder.field)) };
    if (
      right === null ||
      (node.type === 'SelectSelectTable' && binder.outerFields(node).length > 0)
    )
      return null;
    const using = (join && binder.names.using.get(join)) ?? [];
    const on = [
      ...conditionsOf(
        binder,
        join?.constraint?.type === 'OnJoinConstraint' ? join.constraint.expr : undefined,
      ),
      ...using.map(([a, b]) => equality(binder.field(a), binder.field(b))),
    ];
    const keepsLeft = join !== null && (joinType(join) & joinBits.left) !== 0;
    const keepsRight = join !== null && (joinType(join) & joinBits.right) !== 0;
    const columns: ReadonlySet<Term> = new Set([...left.columns, ...right.columns]);
    const sides: readonly InnerJoin[] = [asInner(left), asInner(right)];
    if (node.type !== 'TableCallSelectTable' && !keepsLeft && !keepsRight) {
      left = {
        kind: 'inner',
        columns,
        children: sides.flatMap((side) => side.children),
        on: [...sides.flatMap((side) => side.on), ...on],
      };
      continue;
    }
    if (
      ![...sides, { on, columns }].every((part) =>
        part.on.every((one) => isWithin(one, part.columns)),
      )
    )
      return null;
    if (node.type === 'TableCallSelectTable') {
      if (
        keepsRight ||
        !(node.args ?? []).every((one) => isWithin(binder.term(one), sides[0]!.columns))
      )
        return null;
      left = { kind: 'call', columns, left, node, isOuter: keepsLeft, on };
    } else if (keepsLeft) left = { kind: keepsRight ? 'full' : 'left', columns, left, right, on };
    else left = { kind: 'left', columns, left: right, right: left, on };
  }
  return asInner(left);
}

/** Rows, and the order that they have from the ORDER BY of a subquery. */
export type OrderedRows = { readonly fragment: Fragment; readonly order: readonly SortTerm[] };

export function planFrom(
  planning: Planning,
  tree: JoinTree,
  conditions: readonly Term[],
  needed: readonly Term[],
): OrderedRows {
  if (tree.kind === 'table') {
    const { fragment, order } = planTable(planning, tree.node, [...needed, ...conditions]);
    return {
      fragment: planning.filter(fragment, conditions, [...needed, ...termsOf(order)]),
      order,
    };
  }
  if (tree.kind === 'inner') {
    const all = [...tree.on, ...conditions];
    if (tree.children.length === 1) return planFrom(planning, tree.children[0]!, all, needed);
    return { fragment: innerJoin(planning, tree.children, all, needed), order: [] };
  }
  const pushed =
    tree.kind === 'full' ? [] : conditions.filter((one) => isWithin(one, tree.left.columns));
  const rest = without(conditions, pushed);
  const later = [...needed, ...rest];
  if (tree.kind === 'call')
    return {
      fragment: planning.filter(callJoin(planning, tree, pushed, later), rest, needed),
      order: [],
    };
  const local =
    tree.kind === 'full' ? [] : tree.on.filter((one) => isWithin(one, tree.right.columns));
  const on = without(tree.on, local);
  const left = planFrom(planning, tree.left, pushed, [...later, ...on]).fragment;
  const right = planFrom(planning, tree.right, local, [...later, ...on]).fragment;
  const fragment = joined(planning, left, right, { kind: tree.kind, on, needed: later });
  return { fragment: planning.filter(fragment, rest, needed), order: [] };
}

export function without<T>(all: readonly T[], some: readonly T[]): T[] {
  const dropped = new Set(some);
  return all.filter((one) => !dropped.has(one));
}

function planTable(planning: Planning, node: SelectTable, needed: readonly Term[]): OrderedRows {
  const { fields, file, select } = planning.binder.names.sources.get(node)!;
  const columns = fields.map(planning.binder.field);
  if (file !== undefined) return { fragment: fragmentOf({ columns, from: file }), order: [] };
  const used = new Set(columnsOf(needed));
  const { fragment, items, order } = planning.select(select!, (index) => used.has(columns[index]!));
  const definitions = columns.flatMap((column, at): Definition[] =>
    used.has(column) ? [[column, items[at]!]] : [],
  );
  const columnFor = (term: Term): Term => {
    const known = definitions.find(([, other]) => other.key === term.key);
    return (known ?? definitions[definitions.push([newColumn(term), term]) - 1]!)[0];
  };
  const kept = order.map((key) => ({ ...key, term: columnFor(key.term) }));
  return { fragment: projected(fragment, definitions), order: kept };
}

/** `json_each` and `json_tree`, which make rows from each row on their left. */
function callJoin(
  planning: Planning,
  { left, node, on, isOuter }: Extract<JoinTree, { readonly kind: 'call' }>,
  conditions: readonly Term[],
  later: readonly Term[],
): Fragment {
  const { binder, resolve } = planning;
  const args = (node.args ?? []).map(binder.term);
  const needed = [...later, ...args, ...on];
  let { fragment } = planFrom(planning, left, conditions, needed);
  if (readsFile(fragment) && subqueriesOf([...args, ...on]).length > 0)
    fragment = spread(store(planning, fragment, { needed }));
  const alias = `${planning.prefix}0_rows`;
  const own = binder.names.sources
    .get(node)!
    .fields.map((field): Definition => [binder.field(field), sql`${alias}.${quoted(field.name)}`]);
  const names = new Map(own.map(([column, name]) => [column.key, name]));
  const constraint = clause(
    'on',
    on.map((one) => replaced(resolve(one), names)),
    ' and ',
  );
  const join = sql` ${isOuter ? 'left' : 'cross'} join ${folded(fileName(node.tblName))}(${separated(args.map(resolve))}) as ${alias}${constraint}`;
  const used = columnsOf(later);
  const definitions = [
    ...unchanged(neededColumns(fragment, later)),
    ...own.filter(([column]) => used.includes(column)),
  ];
  return projected({ ...fragment, from: [...fragment.from, join] }, definitions, []);
}

/** What an OR over several tables demands of one of them: `(a.x and b.y) or (a.z and b.w)` gives `a.x or a.z`. */
function implied(condition: Term, columns: ReadonlySet<Term>): Term[] {
  const branches = branchesOf(condition).map((branch) =>
    branch.filter((one) => isWithin(one, columns) && isSafe(one)),
  );
  if (branches.length < 2 || branches.some((branch) => branch.length === 0)) return [];
  return [
    sql`(${separated(
      branches.map((branch) => sql`${separated(branch, ' and ')}`),
      ' or ',
    )})`,
  ];
}

/** Whether a condition can be tested without its neighbors. A function may fail on rows that they reject. */
function isSafe(term: Term): boolean {
  return (
    isColumn(term) ||
    (term.subquery === undefined &&
      term.node?.type !== 'FunctionCallExpr' &&
      operands(term).every(isSafe))
  );
}

function innerJoin(
  planning: Planning,
  children: readonly JoinTree[],
  conditions: readonly Term[],
  later: readonly Term[],
): Fragment {
  if (children.length === 0) return planning.filter(singleRow, conditions, later);
  // Correlated subqueries are expensive, so they come last, when the fewest rows are left.
  const correlated = conditions.filter((one) => columnsOf(subqueriesOf([one])).length > 0);
  let open = without(conditions, correlated);
  const take = (columns: ReadonlySet<Term>): Term[] => {
    const taken = open.filter((one) => isWithin(one, columns));
    open = without(open, taken);
    return taken;
  };
  const locals = children.map(({ columns }) => take(columns));
  const last = [...open.filter((one) => subqueriesOf([one]).length > 0), ...correlated];
  open = without(open, last);
  const needed = (): Term[] => columnsOf([...later, ...last, ...open]);
  const rest = children.map((child, at) => {
    const own = [...locals[at]!, ...open.flatMap((one) => implied(one, child.columns))];
    return planFrom(planning, child, own, needed()).fragment;
  });
  const next = (kind: 'first-table' | 'next-table', left: Fragment): Fragment => {
    const candidate = (right: Fragment): JoinCandidate => {
      const keys = keyPairs(open, left.columns, right.columns).map(([, key]) => key);
      const { stages, cells } = store(planning, right, { needed: needed(), keys });
      return { rows: stages, keys: keys.map((key) => indexOfTerm(cells, key)) };
    };
    return rest.splice(
      planning.choose(rest.length, () => ({ kind, candidates: rest.map(candidate) })),
      1,
    )[0]!;
  };
  let fragment = next('first-table', singleRow);
  while (rest.length > 0) {
    const right = next('next-table', fragment);
    const on = take(new Set([...fragment.columns, ...right.columns]));
    fragment = joined(planning, fragment, right, { kind: 'inner', on, needed: needed() });
  }
  return planning.filter(fragment, last, later);
}
