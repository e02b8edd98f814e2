/** Finds the transitions that changed one row, by reading it in one version after another, backward. */
import type {
  TableHead,
  TableStore,
  TransitionRecord,
} from '../../../protocol/ledger/tables/store.ts';
import { type RowChangesView, rowChangeCountMax } from '../../api-schema/routes/tables.ts';
import { immediate } from '../../base/async.ts';
import { ApiServerError } from './error.ts';
import { oldestRecord, type TableReader } from './table-pages.ts';

/** One request ends at either limit. Its work does not depend on how many rows a version has changed. */
export const searchLimits = { transitions: 1_024, ms: 1_000 };

export type RowSearch = {
  readonly store: TableStore;
  readonly table: Uint8Array;
  readonly head: TableHead;
  readonly key: string;
  /** Only transitions with a lower number are searched. */
  readonly before: number;
};

export async function searchRowChanges(
  reader: TableReader,
  { store, table, head, key, before }: RowSearch,
  signal: AbortSignal,
  limits = searchLimits,
): Promise<RowChangesView> {
  const endMs = performance.now() + limits.ms;
  const recordAt = (number: number): TransitionRecord => store.transition(table, number).existing();
  const valueAt = async (root: Uint8Array): Promise<string> =>
    (await reader.of({ root }).row({ table, head: { ...head, root }, key }, signal)).value();
  const changes: number[] = [];
  const start = Math.min(before, head.transitions);
  let reached = start;
  const ended = (end: RowChangesView['end']): RowChangesView => ({ changes, reached, end });
  if (start < oldestRecord(head)) return ended('expiry');
  let { version, root } = start === head.transitions ? head : recordAt(start);
  try {
    let value = await valueAt(root);
    for (; reached > oldestRecord(head); reached--) {
      const record = recordAt(reached - 1);
      const isDone = record.outcome.kind === 'done';
      // A deletion makes a version without a record (Z57).
      if (record.version + Number(isDone) !== version || record.endedHeight < head.createdHeight)
        return ended('creation');
      const isLate = reached < start && performance.now() >= endMs;
      if (isLate || start - reached === limits.transitions || changes.length === rowChangeCountMax)
        return ended('limit');
      // Reads from a cache would otherwise keep consensus waiting.
      await immediate();
      signal.throwIfAborted();
      ({ version, root } = record);
      const earlier = isDone ? await valueAt(root) : value;
      if (earlier !== value) changes.push(record.number);
      value = earlier;
    }
  } catch (error) {
    if (error instanceof ApiServerError && error.detail.code === 'API_TABLE_UNAVAILABLE')
      return ended('expiry');
    throw error;
  }
  return ended(reached === 0 ? 'creation' : 'expiry');
}
