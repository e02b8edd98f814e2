/**
 * How the command runs a query over tables of given sizes.
 *
 * The forms of a query can give different results, so the verifier repeats this decision.
 */

import { itemBytesMax } from '../../../protocol/params.ts';
import { singleJobFault } from './planner/job-faults.ts';
import type { LoweredQuery } from './planner/lower.ts';
import { partialSums, splitQuery } from './planner/split.ts';
import { oneItemBytesMax } from './planner/stages/one-item.ts';
import type { RowOrder } from './planner/stages/stage.ts';
import { keepsFileOrder, type PlanKnowledge } from './stages/advice.ts';

/** Above this size, sums run in two stages, whose items are transferred and computed in parallel. */
const summedItemBytesMax = 4 * 1024 * 1024;

/** A single job is chosen only if it is right, and its receipt reveals nothing but the result. */
export function defaultForm(
  query: LoweredQuery,
  tables: PlanKnowledge['tables'],
): 'job' | 'one-item' | 'stages' {
  if (tables.length > 1) return 'stages';
  const { name, bytes } = tables[0]!;
  const split = splitQuery(query.text, query.select, query.names, name);
  if (singleJobFault(query, typeof split !== 'string') !== null) return 'stages';
  if (typeof split === 'string')
    return bytes <= Math.min(oneItemBytesMax(query), itemBytesMax) ? 'job' : 'stages';
  if (split.disclosure === null) return 'job';
  return bytes <= (split.disclosure === partialSums ? summedItemBytesMax : itemBytesMax)
    ? 'one-item'
    : 'stages';
}

/** @param rowOrder - Null for a single job. */
export function isDefaultPlan(
  query: LoweredQuery,
  tables: PlanKnowledge['tables'],
  rowOrder: RowOrder | null,
): boolean {
  if (defaultForm(query, tables) !== 'stages') return rowOrder === null;
  const canSplit = (table: string): boolean =>
    typeof splitQuery(query.text, query.select, query.names, table) !== 'string';
  return (
    rowOrder ===
    (keepsFileOrder({ canSplit, bytesMax: oneItemBytesMax(query) }, tables) ? 'file' : 'sorted')
  );
}
