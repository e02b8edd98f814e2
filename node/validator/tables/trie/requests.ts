/** The requests by which peers exchange parts of tables in format 2, and say which buckets they have. */
import { mark } from '../../../../protocol/assert.ts';
import { concatBytes } from '../../../../protocol/bytes.ts';
import { codec, tryDecode } from '../../../../protocol/codec/codec.ts';
import { addressShape } from '../../../../protocol/codec/common.ts';
import { bool, list, type ShapeOf, struct } from '../../../../protocol/codec/schema.ts';
import { cidShape, countShape } from '../../../../protocol/table/encoding/rounds.ts';
import { bucketCount } from '../../../../protocol/table/holders.ts';
import type { TrieQuery } from '../../../../protocol/table/trie/view.ts';
import { queriesShape, queryCountMax } from '../../../../protocol/table/trie/witness.ts';
import { requestBytesMax } from '../../network/limits.ts';

/** The first byte of each request in the `blob` protocol. */
const marks = { witness: 7, claim: 8 } as const;

/** The most that a query takes apart from its two paths. */
const queryOverheadBytes = 40;

const witnessRequestShape = struct({ table: addressShape, root: cidShape, queries: queriesShape });
export type WitnessRequest = ShapeOf<typeof witnessRequestShape>;
const witnessRequestCodec = codec(
  'request for a witness',
  requestBytesMax,
  witnessRequestShape,
  16 * queryCountMax,
);
const claimRequestCodec = codec('request for buckets', 64, addressShape);

const claimShape = struct({ version: countShape, buckets: list(bool, bucketCount, bucketCount) });
/** A final version, and which of its buckets a node has flushed. */
export type BucketClaim = ShapeOf<typeof claimShape>;
const claimCodec = codec('held buckets', 128, claimShape);

export const isWitnessRequest = (body: Uint8Array): boolean => body[0] === marks.witness;
export const isTrieRequest = (body: Uint8Array): boolean =>
  isWitnessRequest(body) || body[0] === marks.claim;

/** The first queries, as many as fit into one request. */
export function fittingQueries(queries: readonly TrieQuery[]): readonly TrieQuery[] {
  let bytes = 128;
  return queries.filter(({ from, to }) => {
    bytes += from.length + (to?.length ?? 0) + queryOverheadBytes;
    return bytes <= requestBytesMax;
  });
}

export function encodeWitnessRequest(request: WitnessRequest): Uint8Array {
  return concatBytes(Uint8Array.of(marks.witness), witnessRequestCodec.encode(request));
}

export function encodeClaimRequest(table: Uint8Array): Uint8Array {
  return concatBytes(Uint8Array.of(marks.claim), claimRequestCodec.encode(table));
}

export function readClaim(answer: Uint8Array): BucketClaim | null {
  return tryDecode(claimCodec, answer);
}

/** Null means that the node has nothing of the version, or of the table. */
export type TrieAnswers = {
  readonly witness: (request: WitnessRequest) => Promise<Uint8Array | null>;
  readonly claim: (table: Uint8Array) => Promise<BucketClaim | null>;
};

/** @throws CodecError @see spec/protocol/network.md W119 */
export async function answerTrieRequest(own: TrieAnswers, body: Uint8Array): Promise<Uint8Array> {
  mark('W119');
  const nothing = new Uint8Array(0);
  if (isWitnessRequest(body))
    return (await own.witness(witnessRequestCodec.decode(body.subarray(1)))) ?? nothing;
  const claim = await own.claim(claimRequestCodec.decode(body.subarray(1)));
  return claim === null ? nothing : claimCodec.encode(claim);
}
