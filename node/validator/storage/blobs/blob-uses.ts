/**
 * The rows that record who uses a blob.
 *
 * A row is written before its blobs are, and holds only content ids. A job names its item list, and the
 * entries of that list are copied once for all jobs, because the list itself can be evicted.
 * @see spec/protocol/storage.md B33
 */
import { mark } from '../../../../protocol/assert.ts';
import { concatBytes, type Hex, hex, joinBytes } from '../../../../protocol/bytes.ts';
import { codec } from '../../../../protocol/codec/codec.ts';
import { bytesUpTo, struct, uint } from '../../../../protocol/codec/schema.ts';
import { type Cid, isCid } from '../../../../protocol/merkle/cid.ts';
import { cidBytes, digestBytes, publicKeyBytes, timeMsMax } from '../../../../protocol/params.ts';
import { nativeSha256 } from '../../../base/crypto.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';
import { pages } from '../chain/records.ts';

/**
 * In the order of their numbers in the store. `earlier` has the blobs that were there before uses were
 * recorded, and `started` marks that this was done. `forgotten` marks a job. `upload` has the blobs of a job
 * that may still come.
 */
const useKinds = ['started', 'earlier', 'data-put', 'job', 'forgotten', 'list', 'upload'] as const;
export type UseKind = (typeof useKinds)[number];

export const useCidCountMax = 512;
/** Small, because a page is processed without a pause. */
const pageRowCount = 32;

const useCodec = codec(
  'use of blobs',
  useCidCountMax * cidBytes + 128,
  struct({
    atMs: uint(timeMsMax),
    submitter: bytesUpTo(publicKeyBytes),
    cids: bytesUpTo(useCidCountMax * cidBytes),
  }),
);

export type BlobUser = {
  readonly kind: UseKind;
  /** The id of a job, the root of a list, or the submitter of an upload. */
  readonly id?: Uint8Array;
  readonly submitter?: Uint8Array;
};

/** An older client does not say whether its upload is from `data put`, so no submitter may delete it. */
export const olderClient: BlobUser = { kind: 'earlier', id: new Uint8Array(digestBytes).fill(1) };

export type UseRow = {
  readonly kind: UseKind;
  readonly key: Uint8Array;
  readonly id: Hex;
  readonly submitter: Uint8Array;
  readonly atMs: number;
  readonly cids: readonly Cid[];
};

/** At least one row. The same blobs of the same user always get the same key. */
export function useChanges(
  { kind, id = new Uint8Array(digestBytes), submitter = new Uint8Array() }: BlobUser,
  given: readonly Uint8Array[],
  atMs: number,
): readonly StoreChange[] {
  mark('B33');
  const valid = given.filter(isCid);
  return Array.from({ length: Math.ceil(valid.length / useCidCountMax) || 1 }, (_, at) => {
    const cids = joinBytes(valid.slice(at * useCidCountMax, (at + 1) * useCidCountMax));
    const key = concatBytes(prefixOf(kind, id), nativeSha256(cids));
    return { bucket: 'use', key, value: useCodec.encode({ atMs, submitter, cids }) };
  });
}

/** The rows of a kind, or of one job or list, in the order of their ids. */
export async function* readUses(
  store: Store,
  kind: UseKind,
  id?: Uint8Array,
): AsyncGenerator<UseRow> {
  const from = prefixOf(kind, id);
  const to = concatBytes(from, new Uint8Array(2 * digestBytes + 1).fill(0xff));
  for await (const page of pages(store, 'use', from, to, pageRowCount))
    for (const [key, value] of page) {
      const { cids: joined, ...fields } = useCodec.decode(value);
      const cids = Array.from(
        { length: joined.length / cidBytes },
        (_, at) => joined.subarray(at * cidBytes, (at + 1) * cidBytes) as Cid,
      );
      yield { ...fields, kind, key, id: hex(key.subarray(1, 1 + digestBytes)), cids };
    }
}

export async function firstUse(
  store: Store,
  kind: UseKind,
  id?: Uint8Array,
): Promise<UseRow | null> {
  for await (const row of readUses(store, kind, id)) return row;
  return null;
}

function prefixOf(kind: UseKind, id: Uint8Array = new Uint8Array()): Uint8Array {
  return concatBytes(Uint8Array.of(useKinds.indexOf(kind)), id);
}
