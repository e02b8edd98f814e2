/** Stores the handovers between epochs, which receipts and state proofs of later epochs include. */
import { mark } from '../../../../protocol/assert.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import { isClosed } from '../../../../protocol/ledger/epochs/epoch-change.ts';
import {
  type Handover,
  handoverCodec,
  proveHandover,
} from '../../../../protocol/receipt/handover.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';
import { type CertifiedChain, pages } from './records.ts';

/**
 * The handover row for an epoch that ends with these newly final blocks, if the seats change. No
 * handover is missed, because a single step never finalizes blocks across an epoch boundary. The votes
 * may be for a block above the end of the epoch, which has the same state.
 * @see spec/protocol/storage.md B19
 */
export function handoverChanges({
  chain,
  certificate,
  overrun,
}: CertifiedChain): readonly StoreChange[] {
  if (!isClosed(chain)) return [];
  const handover = proveHandover(overrun.at(-1)?.header ?? chain.header, certificate, chain.map);
  if (handover === null) return [];
  mark('B19');
  return [handoverChange(handover)];
}

export function handoverChange(handover: Handover): StoreChange {
  const key = uint64(handover.header.epoch);
  return { bucket: 'handover', key, value: handoverCodec.encode(handover) };
}

/** The handovers from genesis up to the seats of an epoch, in order. */
export async function readHandovers(store: Store, epoch: number): Promise<readonly Handover[]> {
  const found: Handover[] = [];
  for await (const page of pages(store, 'handover', new Uint8Array(0), uint64(epoch)))
    for (const [, value] of page) found.push(handoverCodec.decode(value));
  return found;
}
