/** Finds a transaction by its id, among the blocks that this node has applied. Also completes ids from their first digits. */
import { transactionId } from '../../../../protocol/account/transaction.ts';
import { concatBytes, type Hex, hex, joinBytes, unhex } from '../../../../protocol/bytes.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import { transactionsIn } from '../../../../protocol/ledger/block.ts';
import { type Charge, chargeCodec } from '../../../../protocol/ledger/state.ts';
import { digestBytes } from '../../../../protocol/params.ts';
import type { SealedBlock } from '../../../../protocol/replica/wire.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';
import { pages, readUint64 } from './records.ts';

/** `charge` is null if the transaction succeeded at its lowest price. */
export type IndexedTransaction = { readonly height: number; readonly charge: Charge | null };

const idLead = Uint8Array.of(1);
const idKey = (id: Uint8Array): Uint8Array => concatBytes(idLead, id);
/** Holds the ids of one block, so that pruning reads only what it deletes. */
const heightKey = (height: number): Uint8Array => concatBytes(Uint8Array.of(2), uint64(height));
const change = (key: Uint8Array, value: Uint8Array | null): StoreChange => ({
  bucket: 'transaction',
  key,
  value,
});

export function transactionChanges(
  blocks: readonly SealedBlock[],
  charges: ReadonlyMap<Hex, Charge> | undefined,
): readonly StoreChange[] {
  return blocks.flatMap(({ header: { height }, items }) => {
    const ids = transactionsIn(items).map(({ transaction }) => transactionId(transaction));
    const entries = ids.map((id) => {
      const charge = charges?.get(hex(id));
      return change(
        idKey(id),
        concatBytes(uint64(height), ...(charge ? [chargeCodec.encode(charge)] : [])),
      );
    });
    return ids.length === 0 ? [] : [...entries, change(heightKey(height), joinBytes(ids))];
  });
}

export async function readTransaction(
  store: Store,
  id: Uint8Array,
): Promise<IndexedTransaction | null> {
  const value = await store.get('transaction', idKey(id));
  return (
    value && {
      height: readUint64(value),
      charge: value.length > 8 ? chargeCodec.decode(value.subarray(8)) : null,
    }
  );
}

export async function pruneTransactions(store: Store, belowHeight: number): Promise<void> {
  for await (const page of pages(store, 'transaction', heightKey(0), heightKey(belowHeight))) {
    const deleted = page.flatMap(([key, ids]) => [
      change(key, null),
      ...Array.from({ length: ids.length / digestBytes }, (_, at) =>
        change(idKey(ids.subarray(at * digestBytes, (at + 1) * digestBytes)), null),
      ),
    ]);
    await store.batch(deleted, { durable: false });
  }
}

export type IdKind = 'block' | 'job' | 'transaction';

/** @param digits - Up to 64, in lowercase hexadecimal. */
export async function completeId(
  store: Store,
  kind: IdKind,
  digits: string,
  limit: number,
): Promise<readonly Hex[]> {
  const lead = kind === 'transaction' ? idLead : new Uint8Array(0);
  const from = concatBytes(lead, unhex(digits.padEnd(2 * digestBytes, '0'))!);
  const to = concatBytes(lead, unhex(digits.padEnd(2 * digestBytes + 2, 'f'))!);
  const found = await store.range(kind === 'block' ? 'height' : kind, { from, to, limit });
  return found.map(([key]) => hex(key.subarray(lead.length)));
}
