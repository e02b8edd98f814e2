/** Fetches the outcomes of an order's transactions, and accepts only those that its receipt commits to. */

import { sameBytes } from '../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import { outcomesRootOf } from '../../../../protocol/table/encoding/orders.ts';
import { InvalidRow } from '../../../../protocol/table/row.ts';
import {
  type OrderOutcomes,
  orderOutcomesCodec,
  outcomesRoot,
} from '../../../../protocol/table/transact/outcomes.ts';
import { wrongAnswer } from '../../../verifier/tables/error.ts';
import { checkedAnswer } from '../endpoints.ts';
import type { ProvedRecord } from '../read/read.ts';
import type { TableSession } from '../session.ts';

function hasRoot({ lines, outcomes }: OrderOutcomes, root: Uint8Array): boolean {
  try {
    return sameBytes(outcomesRoot(lines, outcomes), root);
  } catch (error) {
    if (error instanceof InvalidRow) return false;
    throw error;
  }
}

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
    if (given === null || !hasRoot(given, root))
      throw wrongAnswer('outcomes that do not match the receipt');
    return given;
  });
}
