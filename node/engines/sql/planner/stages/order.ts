/** Plans ORDER BY and LIMIT. Ties are broken by all cells, so the rows do not depend on the packing. */
import { noLimit } from '../parameters.ts';
import type { RowLimit } from './block.ts';
import { type Fragment, fragmentOf, type Planning, type Relation, withStep } from './fragment.ts';
import { stageOf } from './statements.ts';
import {
  broadcast,
  columnsFor,
  reduced,
  type StoredRows,
  sortKeys,
  spread,
  storeCells,
  storedColumn,
} from './stored.ts';
import { byteKey, distinctTerms, indexOfTerm, type Term, termsOf } from './terms.ts';

/** @param names - If set, the stage renders the result of the query. */
export function sortedRows(
  planning: Planning,
  { fragment, items, order }: Relation,
  { offset, limit }: RowLimit,
  names?: readonly string[],
): StoredRows {
  const hidden = distinctTerms(termsOf(order).map(byteKey)).filter(
    (key) => indexOfTerm(items, key) < 0,
  );
  const cells = [...items, ...hidden];
  const sort = order.length > 0 ? sortKeys(cells, order) : ([[0, 0, 0]] as const);
  const first = (
    source: Fragment,
    terms: readonly Term[],
    range: RowLimit,
    titles?: readonly string[],
  ): StoredRows => {
    const step = range.limit < noLimit ? `keep the first ${range.limit}` : 'sort';
    const stage = stageOf(planning, withStep(source, step), {
      cells: terms,
      shape: { mode: 'rows', sort, ...range },
      names: titles,
    });
    return { stages: [stage], cells, columns: columnsFor(cells) };
  };
  if (fragment.partitions === 1) return first(fragment, cells, { offset, limit }, names);
  const inEachItem = { offset: 0, limit: offset + limit };
  const rows =
    inEachItem.limit >= noLimit
      ? storeCells(planning, fragment, cells)
      : reduced(planning, first(fragment, cells, inEachItem), (some) =>
          first(spread(some), some.columns, inEachItem),
        );
  const purpose =
    names && offset === 0 ? 'the rows of the result' : 'the rows up to LIMIT and OFFSET';
  return first(fragmentOf(broadcast(rows, purpose)), rows.columns, { offset, limit }, names);
}

export function limited(planning: Planning, relation: Relation, range: RowLimit): Relation {
  const rows = sortedRows(planning, relation, range);
  const items = rows.columns.slice(0, relation.items.length);
  const order = relation.order.map((key) => ({
    ...key,
    term: storedColumn(rows, byteKey(key.term)),
  }));
  return { fragment: fragmentOf(broadcast(rows, 'the rows up to LIMIT')), items, order };
}
