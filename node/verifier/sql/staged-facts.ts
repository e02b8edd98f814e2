/** The rows of a report that describe a staged query: its tables, its stages and its row order. */

import { hex } from '../../../protocol/bytes.ts';
import { counted, oneLine } from '../../base/text.ts';
import type { SqlQuestion } from '../../engines/sql/question.ts';
import type { Dependency, Fact } from '../evidence.ts';
import { copyToGive } from '../jobs/job-description.ts';
import { dateText } from '../text.ts';
import { queryRows, shownName } from './query-facts.ts';
import type { StagedQuery } from './staged-audit.ts';
import type { ComparedTables } from './staged-input.ts';

const rowOrders = {
  file: 'rows are in file order, except where ORDER BY applies',
  sorted: 'rows are sorted by value, except where ORDER BY applies',
} as const;

export function stagedRows(
  query: StagedQuery,
  sql: SqlQuestion,
  compared: ComparedTables,
  timeMs: number,
): readonly (Fact | Dependency)[] {
  const { tables, stages, rowOrder } = query;
  return [
    ...queryRows(sql, tables),
    ...tables.map((_, at) => tableRow(query, at, compared)),
    {
      name: 'stages',
      text: `${stages.length}, in ${counted(stages.flatMap(({ jobs }) => jobs).length, 'job')}`,
      details: stages.map(({ label }, at) => `${at + 1}. ${oneLine(label)}`),
    },
    { name: 'row order', text: rowOrders[rowOrder] },
    { name: 'date', text: dateText(timeMs) },
  ];
}

function tableRow(
  { tables, scans }: StagedQuery,
  at: number,
  { comparisons, notes }: ComparedTables,
): Dependency {
  const { name, columns } = tables[at]!;
  const comparison = comparisons[at]!;
  const roots = scans
    .get(name)
    ?.map(({ items, root }) => `${counted(items, 'item')} with the root ${hex(root)}`);
  const isSame = comparison.status === 'same';
  const typed = columns.map((column) => `${shownName(column.name)} ${column.type}`).join(', ');
  return {
    role: roots === undefined ? 'columns' : 'table',
    description: oneLine(shownName(name)),
    details: [
      `${isSame ? 'columns' : 'claimed columns'}: ${typed}`,
      ...(roots ?? ['no stage reads the rows of this table']),
      ...(isSame ? (notes.get(name) ?? []) : []),
    ].map(oneLine),
    give: copyToGive(comparison),
    ...comparison,
  };
}
