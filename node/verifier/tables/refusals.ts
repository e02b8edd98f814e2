/** Decides what a file shows about refused messages. A receipt has their number, but no replies. */

import { isGroup } from '../../../protocol/ledger/tables/order-store.ts';
import type { ProvedOfTable } from '../../../protocol/receipt/table/released.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import { counted } from '../../base/text.ts';

type ProvedBatch = Extract<ProvedOfTable, { kind: 'transition' | 'outcome' }>;

/** Whether the reader's copy of a batch has signed requests. Undefined if there is no copy. */
export type BatchRequests = 'none' | 'some' | undefined;

export const receiptLimitText =
  'a receipt has no replies, so it cannot show the outcome of a signed request';
const advice = 'ask for the outcome proof of the transaction that matters';

/** The receipt of a whole group does not say which of its orders had transactions. */
export function mayHaveTransactions({ record, order }: ProvedBatch): boolean {
  return order === undefined ? isGroup(record) && formatOf(record) === 2 : Boolean(order.outcomes);
}

export function refusedText({ record }: ProvedBatch): string {
  return `${record.refused} of ${counted(record.messages, 'message')} had no effect`;
}

/** Why a file that proves no failure does not rule out a refusal; null if it does. */
export function refusalObjection(proved: ProvedBatch, requests: BatchRequests): string | null {
  const { kind, record } = proved;
  // A reader who gives the batch asks about all of it, so the sender cannot pick one good outcome.
  if (kind === 'outcome' && (requests === undefined || record.messages === 1)) return null;
  if (record.refused > 0) return refusedText(proved);
  if (isGroup(record))
    return 'the receipt of a group does not show whether each order succeeded; ask for the receipt of the order';
  if (!mayHaveTransactions(proved) || requests === 'none') return null;
  if (kind === 'outcome')
    return 'your input has signed requests, and the file shows only one outcome; verify the proof of each outcome without the input';
  return requests === 'some'
    ? `${receiptLimitText}, and your input has one; ${advice}`
    : `${receiptLimitText}; give your copy of the input to show that it has none, or ${advice}`;
}
