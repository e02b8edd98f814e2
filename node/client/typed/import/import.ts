/**
 * Imports rows into a collection, for the typed client and the command.
 *
 * An import never changes a stored row, so a second one cannot repair what the first has lost. Every row
 * therefore runs through the installed program on this computer before it is sent.
 *
 * 1. `prepare.ts` asks the program for the collection and the form of its ids.
 * 2. `exported.ts` selects the collection's rows from an export, and applies the declared migrations.
 * 3. `check.ts` runs the rows with `trial.ts`, and stops at a lost value, or a repeated id or unique value.
 * 4. This file sends them in batches.
 */
import { type BigintPlaces, toStored } from '../../../definition/bigints.ts';
import { readRefusal } from '../../../definition/refusals.ts';
import type { RowId } from '../../../definition/types.ts';
import {
  batchesOf,
  checkedValue,
  type Streamed,
  type TableMessage,
} from '../../../verifier/tables/batch.ts';
import { quoted, TableError } from '../../../verifier/tables/error.ts';
import { writeError } from '../../tables/order/outcome.ts';
import type { BulkCallOptions, SentBatch, TableAccess } from '../access.ts';
import { type BulkOutcome, bulkOutcomeOf } from '../bulk-calls.ts';
import { checkedRows, type ImportCheck } from './check.ts';
import type { GivenRow } from './exported.ts';
import { type ImportedRow, type PreparedImport, prepareImport } from './prepare.ts';

export type RefusedImport = ReturnType<typeof readRefusal> & {
  readonly id: string;
  readonly line: number | null;
};

declare module '../../../verifier/tables/error.ts' {
  interface TableErrorDetail {
    /** Set for TABLE_ROWS_REFUSED. `rows` lists the first of the refused rows. */
    readonly import?: {
      readonly imported: number;
      readonly refused: number;
      readonly rows: readonly RefusedImport[];
    };
  }
}

/** The options of an import. */
export type ImportOptions = BulkCallOptions & {
  /** The fields whose values the schema may drop or change, as `TABLE_IMPORT_LOSS` names them. */
  readonly acceptLossOf?: readonly string[] | undefined;
};
/** A function returns the same rows each time that it is called. */
export type ImportInput<Row> = Streamed<Row> | (() => Streamed<Row>);
export type ImportOutcome = BulkOutcome & { readonly imported: number };

/** A line's entry in one index is less than eight times as long as the line, and a round has 64 MiB. */
const importBytesPerIndex = 8 * 1024 * 1024;
const listedRefusalsMax = 10_000;
/** The length of the JSON that is kept in memory for the check, if the rows can be read only once. */
const checkedPartLength = 16 * 1024 * 1024;
/** What a row counts beyond its value, which limits the number of tiny rows. */
const rowOverhead = 64;

/** Copies the rows, because an iterator may change an object that it has yielded. */
async function* partsOf(rows: Streamed<GivenRow>): AsyncGenerator<GivenRow[]> {
  let part: GivenRow[] = [];
  let length = 0;
  let count = 0;
  for await (const row of rows) {
    count++;
    const { line = count } = row;
    const text = checkedValue(row.value ?? null, null, line);
    part.push({ ...row, value: JSON.parse(text), line });
    length += text.length + rowOverhead;
    if (length < checkedPartLength) continue;
    yield part;
    [part, length] = [[], 0];
  }
  yield part;
}

/** The rows of an export have the stored form already. */
function storedInput(input: ImportInput<GivenRow>, bigints: BigintPlaces): ImportInput<GivenRow> {
  const stored = (row: GivenRow): GivenRow =>
    'id' in row ? { ...row, value: toStored(row.value, bigints) } : row;
  async function* all(rows: Streamed<GivenRow>): AsyncGenerator<GivenRow> {
    for await (const row of rows) yield stored(row);
  }
  if (typeof input === 'function') return () => all(input());
  return Array.isArray(input) ? () => all(input) : all(input);
}

/** Yields no row before the whole input is checked, or else the part of an iterator that has the row. */
async function* afterCheck(
  access: TableAccess,
  prepared: PreparedImport,
  input: ImportInput<GivenRow>,
  check: ImportCheck,
): AsyncGenerator<ImportedRow<unknown, RowId>> {
  const isRepeatable = typeof input === 'function' || Array.isArray(input);
  for await (const part of isRepeatable ? [input] : partsOf(input)) {
    const open = typeof part === 'function' ? part : () => part;
    yield* (await checkedRows(access, prepared, open, check))();
  }
}

/**
 * @param options - `into` names the collection, if the import does not.
 * @throws TableError TABLE_IMPORT_LOSS, TABLE_KEY_TWICE, TABLE_UNIQUE_TWICE, TABLE_ROWS_REFUSED
 */
export async function importRows(
  access: TableAccess,
  name: string,
  input: ImportInput<GivenRow>,
  { into, acceptLossOf, ...options }: ImportOptions & { readonly into?: string | undefined } = {},
): Promise<ImportOutcome> {
  const prepared = await prepareImport(access, name, { ...options, into });
  const given = prepared.bigints === null ? input : storedInput(input, prepared.bigints);
  const rows = afterCheck(access, prepared, given, { acceptLossOf, signal: options.signal });
  return sendRows(access, prepared, rows, options);
}

/**
 * Sends rows that `checkedRows` has returned.
 * @throws TableError TABLE_ROWS_REFUSED, after the other rows have been imported
 */
export async function sendRows(
  access: TableAccess,
  prepared: PreparedImport,
  rows: Streamed<ImportedRow<unknown, RowId>>,
  options: BulkCallOptions,
): Promise<ImportOutcome> {
  const { name, collection, indexes, lineOf, idOfKey } = prepared;
  const indexCount = indexes[collection]?.length || 1;
  async function* lines(): AsyncGenerator<TableMessage> {
    for await (const row of rows) yield lineOf(row);
  }
  const sent: SentBatch[] = [];
  const totals = { imported: 0, refused: 0, rows: [] as RefusedImport[] };
  try {
    for await (const batch of batchesOf(lines(), importBytesPerIndex / indexCount)) {
      const one = await access.apply(batch, options);
      totals.imported += batch.count - one.refused;
      totals.refused += one.refused;
      if (totals.refused === 0) sent.push(one);
      const inOrder = (one.refusals ?? []).toSorted((a, b) => a.line! - b.line!);
      for (const { key, line, reason } of inOrder.slice(0, listedRefusalsMax - totals.rows.length))
        totals.rows.push({ id: idOfKey(key) ?? '', line, ...readRefusal(reason) });
    }
  } catch (error) {
    throw writeError(error, totals.imported > 0);
  }
  const { imported, refused } = totals;
  if (refused === 0) return { ...bulkOutcomeOf(sent, prepared.version), imported };
  const [first] = totals.rows;
  const example =
    first && `; line ${first.line}, ${quoted(first.id)}: ${first.refusal}: ${first.reason}`;
  const message = `${name} refused ${refused} of ${imported + refused} rows, and imported ${imported}${example ?? ''}`;
  const error = new TableError('TABLE_ROWS_REFUSED', message, { import: totals });
  throw writeError(error, imported > 0);
}
