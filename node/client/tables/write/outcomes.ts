/** Fetches the outcomes of an order's transactions, and accepts only those that its receipt commits to. */

import { sameBytes } from '../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import { outcomesRootOf } from '../../../../protocol/table/encoding/orders.ts';
import {
  type OrderOutcomes,
  orderOutcomesCodec,
  outcomesRoot,
} from '../../../../protocol/table/transact/outcomes.ts';
import { unlessInvalid } from '../../../verifier/tables/batch.ts';
import { wrongAnswer } from '../../../verifier/tables/error.ts';
import { checkedAnswer } from '../endpoints.ts';
import type { ProvedRecord } from '../read/read.ts';
import type { TableSession } from '../session.ts';

/** Null unless the receipt is that of a successful order of transactions. */
export async function provedOutcomes(
  { ask }: TableSession,
  table: Uint8Array,
  { record: { writer, tag }, order }: ProvedRecord,
): Promise<OrderOutcomes | null> {
  const root = outcomesRootOf(order);
  if (root === null) return null;
  return checkedAnswer(ask, async ({ orderOutcomes }) => {
    const given = tryDecode(orderOutcomesCodec, await orderOutcomes(table, writer, `${tag}`));
    const found = given && unlessInvalid(() => outcomesRoot(given.lines, given.outcomes));
    if (found !== null && sameBytes(found, root)) return given;
    throw wrongAnswer('outcomes that do not match the receipt');
  });
}
