/** Sends the batches of bulk operations, imports and the building of indexes. */

import { unhex } from '../../../protocol/bytes.ts';
import { unlessThrown } from '../../../protocol/errors.ts';
import { checkFields, demand } from '../../definition/checks.ts';
import { sliceCount } from '../../definition/keys.ts';
import type { DefinitionOutline, PreparedBulk } from '../../definition/program.ts';
import { readRefusal } from '../../definition/refusals.ts';
import { idRules } from '../../definition/row-ids.ts';
import type { RowId } from '../../definition/types.ts';
import {
  batchesOf,
  checkedValue,
  type Streamed,
  type TableMessage,
} from '../../verifier/tables/batch.ts';
import { quoted, TableError } from '../../verifier/tables/error.ts';
import type { AppliedBatch } from '../tables/write/result.ts';
import { batchName, type TicketKeeper } from '../tables/write/tickets.ts';
import { asWriteError } from '../tables/write/write-error.ts';
import type { BulkCallOptions, SentBatch, TableAccess, TicketedOptions } from './access.ts';
import { beforeWrite } from './calls.ts';
import { outlineKey } from './outline.ts';
import { askProgram } from './reads.ts';

/** `line` is for refusals. Default: the row's position, from 1. */
export type ImportedRow<Value = unknown, Id = string> = {
  readonly id: Id;
  readonly value: Value;
  readonly line?: number | undefined;
};
export type RefusedImport = ReturnType<typeof readRefusal> & {
  readonly id: string;
  readonly line: number | null;
};

declare module '../../verifier/tables/error.ts' {
  interface TableErrorDetail {
    /** Set for TABLE_ROWS_REFUSED. `rows` lists the first of the refused rows. */
    readonly import?: {
      readonly imported: number;
      readonly refused: number;
      readonly rows: readonly RefusedImport[];
    };
  }
}

/** `batches` has the receipt and the cost of each batch, and is empty for a table in memory. */
export type BulkOutcome = { readonly version: number; readonly batches: readonly AppliedBatch[] };

const optionNames = ['fuel', 'budget', 'onProgress', 'timeoutMs', 'signal'];
/** A line's entry in one index is less than eight times as long as the line, and a round has 64 MiB. */
const importBytesPerIndex = 8 * 1024 * 1024;
const listedRefusalsMax = 10_000;
/** About half of what fits into a round with short keys. */
const entriesPerBatch = 500_000;
/** The fuel for each row is first estimated from a sample, which can miss the collection. */
const laterFuels = [2n ** 20n, 2n ** 23n, 2n ** 26n];

function hasFailedWith(error: unknown, code: string): boolean {
  return error instanceof TableError && error.code === code && !Reflect.get(error, 'mayBeApplied');
}

export async function applyToEach(
  access: TableAccess,
  each: unknown,
  options: TicketedOptions,
): Promise<SentBatch> {
  const fuels = options.fuel === undefined ? [undefined, ...laterFuels] : [options.fuel];
  for (;;) {
    try {
      return await access.apply(null, { ...options, each, fuel: fuels.shift() });
    } catch (error) {
      if (fuels.length === 0 || !hasFailedWith(error, 'STEP_OUT_OF_FUEL')) throw error;
    }
  }
}

function bulkOutcomeOf(sent: readonly SentBatch[], before: number): BulkOutcome {
  const batches = sent.flatMap(({ applied }) => applied ?? []);
  return { version: sent.at(-1)?.version ?? before, batches };
}

/** Asks the installed program, before anything is paid. */
function askFirst<T>(access: TableAccess, line: TableMessage, options: BulkCallOptions) {
  return beforeWrite(() => {
    checkFields('a bulk call', options, optionNames);
    return askProgram<T>(access, line, { signal: options.signal });
  });
}

export async function describeTable(
  access: TableAccess,
  options: BulkCallOptions = {},
): Promise<DefinitionOutline> {
  const line = { key: outlineKey, message: null };
  return (await askFirst<DefinitionOutline>(access, line, options)).value;
}

/** The batch cannot name its ticket, because its copy of the settings and its fuel can differ between attempts. */
function operationTicket(
  { address, writer }: TableAccess,
  key: string,
  input: unknown,
  tickets: TicketKeeper,
): TicketKeeper {
  const each = `${key} ${checkedValue({ prepare: input ?? null }, key, null)}`;
  const name = batchName(unhex(writer)!, {
    table: unhex(address)!,
    cid: null,
    each,
    isEdit: false,
  });
  return {
    get: () => tickets.get(name),
    set: (_, ticket) => tickets.set(name, { ...ticket, terms: {} }),
  };
}

export async function runBulkOperation(
  access: TableAccess,
  name: string,
  input: unknown,
  { tickets, ...options }: TicketedOptions = {},
): Promise<BulkOutcome> {
  const line = { key: name, message: { prepare: input } };
  const { value, version } = await askFirst<PreparedBulk>(access, line, options).catch(
    (error: unknown) => {
      // This may be the retry of a batch whose ticket has not been looked at.
      throw Object.assign(Object(error), tickets && { mayBeApplied: true });
    },
  );
  const each = { bulk: name, settings: value.settings, input };
  const terms = { ...options, tickets: tickets && operationTicket(access, name, input, tickets) };
  return bulkOutcomeOf([await applyToEach(access, each, terms)], version);
}

export type PreparedImport = Pick<DefinitionOutline, 'indexes'> & {
  readonly collection: string;
  readonly version: number;
  /** An id with parts can be given as its JSON, which is how a file has it. */
  readonly lineOf: (row: ImportedRow<unknown, RowId>) => TableMessage;
  /** The id of a key of the collection, as a string or as JSON. Null for any other key. */
  readonly idOfKey: (key: string) => string | null;
};

/** `into` names the collection, if the import does not. */
export type ImportOptions = BulkCallOptions & { readonly into?: string | undefined };

/** Leaves a text that is not JSON to the message about the form of an id. */
function parsedId(id: RowId): unknown {
  return typeof id === 'string' ? (unlessThrown(SyntaxError, () => JSON.parse(id)) ?? id) : id;
}

export async function prepareImport(
  access: TableAccess,
  name: string,
  { into, ...options }: ImportOptions = {},
): Promise<PreparedImport> {
  const question = { key: name, message: { prepare: into ?? null } };
  const { value, version } = await askFirst<PreparedBulk>(access, question, options);
  const { collection, settings } = value;
  const { indexes, idParts } = await describeTable(access, options);
  const parts = idParts?.[collection];
  const { keyOf, textOf, textOfKey, idOf } = idRules(collection, parts);
  const idOfKey = (key: string): string | null => {
    const text = textOfKey(key);
    return text === null || parts === undefined ? text : JSON.stringify(idOf(text));
  };
  const lineOf: PreparedImport['lineOf'] = ({ id, value: input, line }) => ({
    key: keyOf(textOf(parts === undefined ? id : parsedId(id))),
    message: { bulk: name, settings, input },
    ...(line !== undefined && { line }),
  });
  return { collection, indexes, version, lineOf, idOfKey };
}

/** @throws TableError TABLE_ROWS_REFUSED, after the other rows have been imported */
export async function importRows(
  access: TableAccess,
  name: string,
  rows: Streamed<ImportedRow<unknown, RowId>>,
  { into, ...options }: ImportOptions = {},
): Promise<BulkOutcome & { readonly imported: number }> {
  const prepared = await prepareImport(access, name, { ...options, into });
  const { collection, indexes, lineOf, idOfKey } = prepared;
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
    throw asWriteError(error, totals.imported > 0);
  }
  const { imported, refused } = totals;
  if (refused === 0) return { ...bulkOutcomeOf(sent, prepared.version), imported };
  const [first] = totals.rows;
  const example =
    first && `; line ${first.line}, ${quoted(first.id)}: ${first.refusal}: ${first.reason}`;
  const message = `${name} refused ${refused} of ${imported + refused} rows, and imported ${imported}${example ?? ''}`;
  const error = new TableError('TABLE_ROWS_REFUSED', message, { import: totals });
  throw Object.assign(error, { mayBeApplied: imported > 0 });
}

/** Builds all indexes of a collection, in as many batches as their entries need. It is safe to repeat. */
export async function buildIndexes(
  access: TableAccess,
  input: { readonly collection: string },
  options: BulkCallOptions = {},
): Promise<BulkOutcome> {
  const { indexes } = await describeTable(access, options);
  const collection = input?.collection;
  const names = Object.keys(indexes);
  const { rowCount, version } = await beforeWrite(() => {
    demand(names.includes(collection), `reindex needs { collection }, one of: ${names.join(', ')}`);
    return access.latest({ signal: options.signal });
  });
  const entryCountMax = Math.max(1, rowCount * indexes[collection]!.length);
  let width = Math.ceil(sliceCount / Math.ceil(entryCountMax / entriesPerBatch));
  const sent: SentBatch[] = [];
  for (let from = 0; from < sliceCount; ) {
    const to = Math.min(sliceCount, from + width);
    try {
      sent.push(await applyToEach(access, { reindex: collection, from, to }, options));
      from = to;
    } catch (error) {
      if (width === 1 || !hasFailedWith(error, 'TABLE_TOO_LARGE')) throw error;
      width = Math.ceil(width / 2);
    }
  }
  return bulkOutcomeOf(sent, version);
}
