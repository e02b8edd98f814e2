/** Reads what the receipt of a write says: its failure, or the outcomes of its messages. */
import { assert } from '../../../../protocol/assert.ts';
import { sameBytes } from '../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import {
  requestField,
  type SignedOutcome,
} from '../../../../protocol/receipt/table/signed-outcome.ts';
import { notSmallCode, outcomesRootOf } from '../../../../protocol/table/encoding/orders.ts';
import type { TableFailure } from '../../../../protocol/table/failure.ts';
import { linesOfBytes, textAt } from '../../../../protocol/table/row.ts';
import {
  type OrderOutcomes,
  orderOutcomesCodec,
  outcomesRoot,
  parseOutcome,
} from '../../../../protocol/table/transact/outcomes.ts';
import { transitionView } from '../../../api-schema/table-views.ts';
import type { MessageNote } from '../../../base/interfaces.ts';
import { type TableBatch, unlessInvalid } from '../../../verifier/tables/batch.ts';
import {
  quoted,
  TableError,
  type TableErrorDetail,
  wrongAnswer,
} from '../../../verifier/tables/error.ts';
import { checkedAnswer } from '../endpoints.ts';
import type { TableSession } from '../session.ts';
import {
  nullIfUnavailable,
  type ProvedRecord,
  provedReceipt,
  provedRefusals,
  type TableRefusal,
} from './read.ts';

declare module '../../../verifier/tables/error.ts' {
  interface TableErrorDetail {
    /** Set if an order of transactions has failed. */
    readonly entry?: 'transact';
  }
}

/** What a transaction has returned. `line` is as in a refusal. */
export type TransactionReply = {
  readonly key: string;
  readonly line: number;
  readonly reply: unknown;
  /** Set for a signed request, which can be refused although its message has a reply. */
  readonly request?: SignedOutcome;
};

/** `refusals` is null if no holder provided them. Only transactions have `replies`. */
export type MessageOutcomes = {
  readonly refusals: readonly TableRefusal[] | null;
  readonly replies?: readonly TransactionReply[] | null;
};

export function failureCodeOf({ record: { outcome } }: ProvedRecord): string | null {
  return outcome.kind === 'failed' ? outcome.failure.code : null;
}

/** Whether a transaction has failed in the program, instead of being refused by it. */
export function isFailure({ cause = 'refused' }: TableRefusal): boolean {
  return cause !== 'refused';
}

export function isOfTransactions({ order }: ProvedRecord): boolean {
  return order?.entry === 'transact';
}

export function namesBatch(
  { record }: ProvedRecord,
  { bytes }: Pick<TableBatch, 'bytes'>,
): boolean {
  assert(record.batch !== null, 'the record of an order names its lines');
  return sameBytes(record.batch.cid, blobCid(bytes));
}

/** @param notes - Those of a run on this computer. */
export function transactionOutcomes(
  lines: readonly string[],
  outcomes: readonly string[],
  lineOf: (line: number) => number = (line) => line,
  notes: readonly MessageNote[] = [],
): { readonly replies: TransactionReply[]; readonly refusals: TableRefusal[] } {
  const replies: TransactionReply[] = [];
  const refusals: TableRefusal[] = [];
  for (const [at, text] of outcomes.entries()) {
    const place = { key: textAt(lines[at]!), line: lineOf(at + 1) };
    const outcome = parseOutcome(text);
    if (outcome.cause === null)
      replies.push({ ...place, reply: outcome.reply, ...requestField(lines[at]!, outcome.reply) });
    else refusals.push({ ...place, ...outcome, source: notes[at]?.source || null });
  }
  return { replies, refusals };
}

export async function fetchOutcomes(
  session: TableSession,
  table: Uint8Array,
  proved: ProvedRecord,
  lineOf?: TableBatch['lineOf'],
): Promise<MessageOutcomes> {
  if (!isOfTransactions(proved))
    return {
      refusals: await provedRefusals(session, table, proved, lineOf).catch(nullIfUnavailable),
    };
  const found = await provedOutcomes(session, table, proved).catch(nullIfUnavailable);
  if (found === null) return { replies: null, refusals: null };
  const { lines, outcomes } = found;
  return transactionOutcomes(linesOfBytes(lines), linesOfBytes(outcomes, outcomes.length), lineOf);
}

/** Fetches the refusals and replies of a write whose result lacked them. */
export async function outcomesOf(
  session: TableSession,
  table: Uint8Array,
  { receipt }: Pick<ProvedRecord, 'receipt'>,
): Promise<MessageOutcomes> {
  return fetchOutcomes(session, table, provedReceipt(session, table, receipt));
}

/** @param describe - Makes the start of the message from the place of the failure. */
export function failureError(
  failure: TableFailure,
  batch: TableBatch | null,
  describe: (place: string) => string,
  more: Partial<TableErrorDetail> = {},
): TableError {
  const { code, detail, key } = failure;
  const line = failure.line && (batch?.lineOf(failure.line) ?? failure.line);
  const place = `${line === null ? '' : ` in line ${line}`}${key === null ? '' : ` at the key ${quoted(key)}`}`;
  return new TableError(code, `${describe(place)}: ${detail || code}`, { key, line, ...more });
}

/** The error of a batch whose record shows a failure. */
export function failureOf(
  proved: ProvedRecord,
  batch: TableBatch | null = null,
  cost: TableErrorDetail['cost'] = null,
): TableError {
  const { record, receipt, order } = proved;
  const transition = transitionView(record);
  const failure = transition.failure!;
  const describe = (place: string): string =>
    (order?.count ?? 1) > 1 || failure.code === notSmallCode
      ? `the batch failed${place}, and had no effect`
      : `transition ${record.number} failed${place}; the table is unchanged`;
  const entry = isOfTransactions(proved) && ({ entry: 'transact' } as const);
  return failureError(failure, batch, describe, { transition, receipt, cost, ...entry });
}

/** Accepts only the outcomes that the receipt commits to. Null unless its transactions have run. */
export async function provedOutcomes(
  { ask }: TableSession,
  table: Uint8Array,
  { record: { writer, tag }, order, unverifiedOutcomes }: ProvedRecord,
): Promise<OrderOutcomes | null> {
  const root = outcomesRootOf(order);
  if (root === null) return null;
  const verified = (bytes: Uint8Array): OrderOutcomes | null => {
    const given = tryDecode(orderOutcomesCodec, bytes);
    const found = given && unlessInvalid(() => outcomesRoot(given.lines, given.outcomes));
    return found !== null && sameBytes(found, root) ? given : null;
  };
  const attached = unverifiedOutcomes && verified(unverifiedOutcomes);
  if (attached) return attached;
  return checkedAnswer(ask, async ({ orderOutcomes }) => {
    const outcomes = verified(await orderOutcomes(table, writer, `${tag}`));
    if (outcomes !== null) return outcomes;
    throw wrongAnswer('outcomes that do not match the receipt');
  });
}
