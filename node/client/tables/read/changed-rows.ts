/** Finds the rows that differ between two versions of a table, or that an edit wrote. */
import { parseJson } from '../../../../protocol/json.ts';
import type { TransitionRecord } from '../../../../protocol/ledger/tables/store.ts';
import { isConversion } from '../../../../protocol/table/encoding/change.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import { fetchBlob } from '../entry.ts';
import type { TableSession } from '../session.ts';
import { nullIfUnavailable } from './read.ts';
import { readerOf } from './version.ts';
import type { RowValues } from './version-reader.ts';

/** A comparison stops after this many rows, so that it does not download a whole table. */
const rowCountMax = 1_000;

/** A null value means that the row does not exist. `before` is absent if it is unknown. */
export type ChangedRow = {
  readonly key: string;
  readonly before?: unknown;
  readonly after: unknown;
};
export type ChangedRows = {
  readonly rows: readonly ChangedRow[];
  /** Whether there may be more rows than these. */
  readonly truncated: boolean;
};

/** Stops reading once it has enough rows. */
export async function firstChanges(found: AsyncIterable<RowValues>): Promise<ChangedRows> {
  const rows: ChangedRow[] = [];
  for await (const [key, before, after] of found) {
    if (before === after) continue;
    if (rows.length === rowCountMax) return { rows, truncated: true };
    rows.push({ key, before: parseJson(before), after: parseJson(after) });
  }
  return { rows, truncated: false };
}

/** The rows of a complete edit, from its two versions or else its batch; null if neither is available. */
export async function editedRows(
  session: TableSession,
  table: Uint8Array,
  record: TransitionRecord,
): Promise<ChangedRows | null> {
  const { version, outcome, batch, each } = record;
  if (outcome.kind !== 'done') return null;
  if (isConversion(record)) return { rows: [], truncated: false };
  const made = { version: version + 1, root: outcome.root };
  const differing = readerOf(record).compare(session.ask, table, record, made);
  const compared = await firstChanges(differing).catch(nullIfUnavailable);
  if (compared !== null || batch === null) return compared;
  const bytes = await fetchBlob(session, 'batch', batch.cid, batch.bytes).catch(nullIfUnavailable);
  if (bytes === null) return null;
  const written = new Map<string, unknown>();
  let truncated = each !== null;
  for (const line of linesOfBytes(bytes)) {
    const [key, value] = parseJson(line) as [string, unknown];
    if (written.has(key) || written.size < rowCountMax) written.set(key, value);
    else truncated = true;
  }
  return { rows: [...written].map(([key, after]) => ({ key, after })), truncated };
}
