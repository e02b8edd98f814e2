/** Runs a part of a query as it is written, in one item that has all rows of its tables. */
import type { AstNode } from 'sqlite3-parser';
import { fileName, type SqlFromSource } from '../names.ts';
import { findNode, isInside, quoted, type SqlRange, textOf } from '../syntax.ts';
import { fileColumn } from './binder.ts';
import {
  columnName,
  fragmentOf,
  type Planning,
  type Relation,
  singleRow,
  tableName,
} from './fragment.ts';
import type { RowOrder } from './stage.ts';
import { broadcast, sortKeys, storeCells } from './stored.ts';
import {
  ascending,
  byteKey,
  newColumn,
  newTerm,
  separated,
  sql,
  type Term,
  type TermPiece,
  type TermType,
  termsOf,
} from './terms.ts';

/** The text of a node, with its files, outer WITH tables and outer columns replaced. */
export function verbatim(
  planning: Planning,
  root: AstNode,
  cause: string,
  rowOrder: RowOrder = 'sorted',
): Term {
  const { binder } = planning;
  const { names, text } = binder;
  const outer = new Set(binder.outerFields(root).map(binder.field));
  const changes: { readonly span: SqlRange; readonly term: Term }[] = [];
  const tables = new Map<unknown, Term>();
  findNode(root, (node) => {
    const field = outer.size > 0 ? names.fields.get(node) : undefined;
    if (field !== undefined && outer.has(binder.field(field).columns[0]!))
      changes.push({ span: node.span, term: binder.field(field) });
    if (node.type !== 'TableSelectTable' && node.type !== 'InTableExpr') return false;
    const source = names.sources.get(node)!;
    if (source.select !== undefined && isInside(source.select.span, root.span)) return false;
    const identity = source.file ?? source.select;
    if (!tables.has(identity))
      tables.set(identity, wholeTable(planning, source, `the tables of ${cause}`, rowOrder));
    const name = node.type === 'InTableExpr' ? node.rhs : node.tblName;
    const alias = node.type === 'InTableExpr' || node.alias ? '' : ` as ${quoted(fileName(name))}`;
    changes.push({ span: name.span, term: sql`${tables.get(identity)!}${alias}` });
    return false;
  });
  const parts: TermPiece[] = [];
  let { offset } = root.span;
  const copyUpTo = (end: number): string =>
    textOf(text, { offset, length: end - offset }, names.edits);
  for (const { span, term } of changes.sort((a, b) => a.span.offset - b.span.offset)) {
    parts.push(`${copyUpTo(span.offset)} `, term, ' ');
    offset = span.offset + span.length;
  }
  return newTerm([...parts, copyUpTo(root.span.offset + root.span.length)]);
}

function wholeTable(
  planning: Planning,
  { file, select, fields }: SqlFromSource,
  purpose: string,
  order: RowOrder,
): Term {
  if (file !== undefined) {
    const all = planning.tables[file]!.columns;
    const columns = all.map(fileColumn);
    const used = [...planning.binder.names.uses.keys()]
      .filter(({ table }) => table === file)
      .sort((a, b) => a.index - b.index);
    const table = broadcast(
      storeCells(
        planning,
        fragmentOf({ columns, from: file }),
        used.map(({ index }) => columns[index]!),
      ),
      purpose,
    );
    return tableName({
      ...table,
      from: { ...table.from, order },
      names: used.map(({ name }) => name),
    });
  }
  const relation = planning.select(select!);
  const cells = [...relation.items, ...termsOf(relation.order).map(byteKey)];
  const rows = {
    ...storeCells(planning, relation.fragment, cells),
    sort: sortKeys(cells, relation.order),
  };
  const list = fields.map(({ name }, at) => sql`${rows.columns[at]!} as ${quoted(name)}`);
  return sql`(select ${separated(list)} from ${tableName(broadcast(rows, purpose))})`;
}

/** Stores the rows of a complete statement, with their positions as their order. */
export function verbatimRows(
  planning: Planning,
  statement: Term,
  types: readonly TermType[],
): Relation {
  const items = types.map(newColumn);
  const position = newColumn();
  const name = `${planning.prefix}0_rows`;
  const from = sql`(with ${name}(${separated(items.map(columnName))}) as (${statement}) select *, row_number() over () as ${columnName(position)} from ${name})`;
  const rows = storeCells(planning, { ...singleRow, from: [from], steps: ['run in one item'] }, [
    ...items,
    position,
  ]);
  return {
    fragment: fragmentOf(broadcast(rows, 'the rows of a subquery')),
    items,
    order: [ascending(position)],
  };
}
