/** Imports the rows of a new table: validates them, divides them into batches, and applies those as edits. */
import { ProtocolError } from '../../../../protocol/errors.ts';
import { isDue } from '../../../../protocol/pace.ts';
import { isSliceOver, nextSlice } from '../../../base/async.ts';
import {
  batchesOf,
  type Streamed,
  type TableBatch,
  type TableRow,
} from '../../../verifier/tables/batch.ts';
import { checkedLines, type NewTable } from '../options.ts';
import type { TableSession } from '../session.ts';
import { checkRows } from './check-rows.ts';

/** The size of one edit, and of what is sorted at once. Fewer edits are faster, but each is held in memory. */
const loadBatchBytes = 16 * 1024 * 1024;

/** Rows that are valid and have distinct keys. */
export type PreparedRows = {
  readonly rows: number;
  readonly bytes: number;
  /** Null after the last batch. */
  readonly next: () => Promise<TableBatch | null>;
  readonly close: () => Promise<void>;
};

export type RowSorting = {
  readonly separator: string | null;
  readonly batchBytes: number;
  /** The bytes of lines that are sorted in memory. */
  readonly runBytes: number;
  readonly signal: AbortSignal;
};
export type RowSorter = (rows: Streamed<TableRow>, sorting: RowSorting) => Promise<PreparedRows>;

/**
 * @param sort - Without it, or without temporary space, the rows keep their order.
 * @throws TableError TABLE_BATCH, TABLE_KEY_TWICE; TEMPORARY_FOLDER
 */
export async function prepareRows(
  { signal, advise }: Pick<TableSession, 'signal' | 'advise'>,
  requested: NewTable,
  sort: RowSorter | undefined,
): Promise<PreparedRows> {
  const { batchBytes = loadBatchBytes, separator = null } = requested;
  const checked = () => checkedLines('a row', givenRows(requested));
  let diskError: unknown;
  if (sort !== undefined)
    try {
      return await sort(checked(), { separator, batchBytes, runBytes: loadBatchBytes, signal });
    } catch (error) {
      if (!(error instanceof ProtocolError && error.code === 'TEMPORARY_FOLDER')) throw error;
      diskError = error;
      advise?.(
        `${error.message}. The import continues without sorting, which is slower. To avoid this, set TMPDIR to a folder with more space`,
      );
    }
  const size = await checkRows(checked);
  // The sort has used up a stream that can be read only once, which must not pass for an empty table.
  if (diskError !== undefined && size.rows === 0) throw diskError;
  const batches = batchesOf(rowsOfNewTable(requested), batchBytes);
  return {
    ...size,
    next: async () => (await batches.next()).value ?? null,
    close: async () => void (await batches.return(null)),
  };
}

const givenRows = ({ rows = [] }: NewTable): Streamed<TableRow> =>
  typeof rows === 'function' ? rows() : rows;

/** Pauses now and then, because rows from memory would block the requests of the running batch. */
export async function* rowsOfNewTable(requested: NewTable): AsyncGenerator<TableRow> {
  for await (const { key, value, line } of givenRows(requested)) {
    // A batch would take a field named `message` in place of the value.
    yield { key, value, ...(line !== undefined && { line }) };
    if (isDue() && isSliceOver()) await nextSlice();
  }
}

/**
 * Applies the batches in turn. While one runs, the next is encoded and uploaded, but not yet ordered.
 * @param apply - Calls `onSent`, any number of times, once the batch needs no more bandwidth.
 */
export async function loadBatches(
  { node, signal }: Pick<TableSession, 'signal'> & { node: Pick<TableSession['node'], 'putBlob'> },
  { next }: Pick<PreparedRows, 'next'>,
  apply: (batch: TableBatch, onSent: () => void) => Promise<void>,
): Promise<void> {
  const stop = new AbortController();
  const putting = { signal: AbortSignal.any([signal, stop.signal]), ifLacking: true };
  const uploadNext = async (): Promise<TableBatch | null> => {
    const batch = await next();
    // The node may lack room for two batches. `apply` uploads what is missing, and reports any error.
    if (batch !== null) await node.putBlob(batch.bytes, putting).catch(() => undefined);
    return batch;
  };
  for (let batch = await next(); batch !== null; ) {
    let ahead: Promise<TableBatch | null> | undefined;
    let settled: Promise<unknown> | undefined;
    try {
      await apply(batch, () => {
        ahead ??= uploadNext();
        // An error in the next batch is reported only after the outcome of this one.
        settled ??= Promise.allSettled([ahead]);
      });
    } catch (error) {
      stop.abort();
      await settled;
      throw error;
    }
    batch = await (ahead ?? next());
  }
}
