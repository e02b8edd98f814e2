/** The state proofs of all orders of a group. They are from the block of its receipt, whose header and votes they share. */
import { sameBytes } from '../../protocol/bytes.ts';
import { type Codec, codec, tryDecode } from '../../protocol/codec/codec.ts';
import { bytesUpTo, list, type ShapeOf, struct } from '../../protocol/codec/schema.ts';
import {
  type EndedOrder,
  isGroup,
  orderEntryCodec,
  orderKeys,
} from '../../protocol/ledger/tables/order-store.ts';
import type { TransitionRecord } from '../../protocol/ledger/tables/store.ts';
import { mapProofShape, verifyMapProof } from '../../protocol/merkle/proof.ts';
import { tableProofCodec } from '../../protocol/receipt/table/proof.ts';
import { groupOrderCountMax } from '../../protocol/table/encoding/orders.ts';

/** The length of the longest id by which an archive finds a call. */
export const callIdLengthMax = 256;

/** A full group needs less than 1 MiB. */
const entriesBytesMax = 4 * 1024 * 1024;
const entriesShape = list(
  struct({ value: bytesUpTo(orderEntryCodec.bytesMax), mapProof: mapProofShape }),
  groupOrderCountMax,
);
/** For each order, by place: its entry in the state, and the path from the state's root to that entry. */
export type OrderEntries = ShapeOf<typeof entriesShape>;
export const orderEntriesCodec: Codec<OrderEntries> = codec(
  'order entries',
  entriesBytesMax,
  entriesShape,
);

export type OrderProofs = { readonly receipt: Uint8Array; readonly entries: OrderEntries };
export const orderProofsCodec: Codec<OrderProofs> = codec(
  'order proofs',
  tableProofCodec.bytesMax + entriesBytesMax,
  struct({ receipt: bytesUpTo(tableProofCodec.bytesMax), entries: entriesShape }),
);

/** A group that has failed makes no version, so nodes keep neither its log nor the proofs of its orders. */
export function hasOrderProofs(record: TransitionRecord): boolean {
  return isGroup(record) && record.outcome.kind === 'done' && record.batch !== null;
}

/** Decodes an entry of the state. Null unless it is that of an order which this group has run. */
export function orderOfGroup(
  { number, batch }: TransitionRecord,
  value: Uint8Array,
): EndedOrder | null {
  const entry = tryDecode(orderEntryCodec, value);
  if (entry?.kind !== 'ended' || entry.log === null || batch === null) return null;
  return entry.record.number === number && sameBytes(entry.log.cid, batch.cid) ? entry : null;
}

/** The state keys of the entries. Null unless the state has them, and they are all orders of the group, by place. */
export function provedOrderKeys(
  group: { readonly table: Uint8Array; readonly record: TransitionRecord },
  stateRoot: Uint8Array,
  entries: OrderEntries,
): readonly Uint8Array[] | null {
  const keys: Uint8Array[] = [];
  for (const [place, { value, mapProof }] of entries.entries()) {
    const entry = orderOfGroup(group.record, value);
    if (entry?.place !== place || entry.count !== entries.length) return null;
    const key = orderKeys.order(group.table, entry.record);
    if (!verifyMapProof(stateRoot, key, value, mapProof)) return null;
    keys.push(key);
  }
  return keys.length > 0 ? keys : null;
}
