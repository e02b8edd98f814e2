/** The state proofs of the orders of each group, which a mirror keeps so that it can prove any call later. */
import { deflateSync, inflateSync } from 'node:zlib';
import { codec } from '../../protocol/codec/codec.ts';
import { bytesUpTo, list, nullable, struct } from '../../protocol/codec/schema.ts';
import type { TransitionRecord } from '../../protocol/ledger/tables/store.ts';
import { mapPath } from '../../protocol/merkle/map.ts';
import { mapProofShape } from '../../protocol/merkle/proof.ts';
import { stateProofBytesMax, stateProofCodec } from '../../protocol/receipt/state/proof.ts';
import { groupOrderCountMax } from '../../protocol/table/encoding/orders.ts';
import type { FeedSource } from '../client/feed/source.ts';

/** Null if the node lacks them, and empty for a version that is not a group. */
export type GroupProofs = readonly Uint8Array[] | null;

/** A node that has just started, or is a few blocks behind, gets the proofs within these pauses. */
const retryPausesMs = [250, 500, 1_000, 2_000, 4_000];

/** The proofs of one group differ only in these fields, and what they share can be larger than deflate's window. */
const ownShape = struct({
  key: bytesUpTo(stateProofBytesMax),
  value: nullable(bytesUpTo(stateProofBytesMax)),
  mapProof: mapProofShape,
});
const storedCodec = codec(
  'stored order proofs',
  2 * stateProofBytesMax,
  struct({ first: bytesUpTo(stateProofBytesMax), others: list(ownShape, groupOrderCountMax) }),
);

/** @param dictionary - The version's own proof, which usually has the same genesis, header and votes. */
export function packProofs(
  [first, ...rest]: readonly Uint8Array[],
  dictionary: Uint8Array,
): Uint8Array {
  const others = rest
    .map((proof) => stateProofCodec.decode(proof))
    .map(({ key, value, mapProof }) => ({ key, value, mapProof }));
  return deflateSync(storedCodec.encode({ first: first!, others }), { dictionary });
}

export function unpackProofs(packed: Uint8Array, dictionary: Uint8Array): readonly Uint8Array[] {
  const bytes = inflateSync(packed, { dictionary, maxOutputLength: storedCodec.bytesMax });
  const { first, others } = storedCodec.decode(new Uint8Array(bytes));
  const shared = stateProofCodec.decode(first);
  return [
    first,
    ...others.map((own) => stateProofCodec.encode({ ...shared, ...own, path: mapPath(own.key) })),
  ];
}

/** Fetches the proofs of each version while a feed runs that version again. */
export class OrderProofFetcher {
  /** The source for the feed, which asks for a record's input when it begins the rerun. */
  readonly source: FeedSource;
  readonly #pause: (ms: number) => Promise<void>;
  readonly #onMissing: ((version: number) => void) | undefined;
  #started?: { readonly record: TransitionRecord; readonly proofs: Promise<GroupProofs> };
  /** Waiting has not helped for the versions up to this one, so a long backlog costs only one wait. */
  #waitedThrough = -1;

  constructor(
    source: FeedSource,
    pause: (ms: number) => Promise<void>,
    onMissing?: (version: number) => void,
  ) {
    this.#pause = pause;
    this.#onMissing = onMissing;
    this.source = {
      ...source,
      input: (record) => {
        this.#started = { record, proofs: source.orders(record) };
        // `take` reports the error, unless the rerun fails first.
        this.#started.proofs.catch(() => undefined);
        return source.input(record);
      },
    };
  }

  /** The proofs of the version of orders that the feed has just yielded. @param latest - The head's version. */
  async take(latest: number): Promise<GroupProofs> {
    const { record, proofs: firstTry } = this.#started!;
    let proofs = await firstTry;
    for (const ms of record.version < this.#waitedThrough ? [] : retryPausesMs) {
      if (proofs !== null) break;
      await this.#pause(ms);
      proofs = await this.source.orders(record);
    }
    if (proofs === null && this.#waitedThrough < 0) this.#onMissing?.(record.version + 1);
    if (proofs?.length !== 0) this.#waitedThrough = proofs === null ? latest : -1;
    return proofs;
  }
}
