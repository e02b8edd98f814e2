/** Stores the fence of a seat that has resumed after a halt. It is lost together with the votes. */
import { codec } from '../../../../protocol/codec/codec.ts';
import { fixedBytes, nullable, struct, uint } from '../../../../protocol/codec/schema.ts';
import { digestBytes, epochMax, heightMax, viewMax } from '../../../../protocol/params.ts';
import type { Fence } from '../../../../protocol/replica/fence.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';

const fenceKey = Uint8Array.of(253);

const fenceCodec = codec<Fence>(
  'fence',
  128,
  struct<Fence>({
    epoch: uint(epochMax),
    view: uint(viewMax),
    height: uint(heightMax),
    block: nullable(fixedBytes(digestBytes)),
  }),
);

/** Null removes the fence. */
export function fenceChange(fence: Fence | null): StoreChange {
  return { bucket: 'meta', key: fenceKey, value: fence && fenceCodec.encode(fence) };
}

/** @throws CodecError if the row is damaged */
export async function readFence(store: Store): Promise<Fence | null> {
  const bytes = await store.get('meta', fenceKey);
  return bytes && fenceCodec.decode(bytes);
}
