/** The requests by which peers exchange the pages of tables, and learn which seat a peer is. */
import { mark } from '../../protocol/assert.ts';
import { concatBytes, sameBytes } from '../../protocol/bytes.ts';
import { CodecError } from '../../protocol/codec/error.ts';
import { type Cid, cidDigest, rawCid } from '../../protocol/merkle/blob.ts';
import { blobBlockBytes, digestBytes } from '../../protocol/params.ts';
import type { TableShelf } from '../storage/page-store.ts';
import { encodeBatchAnswer, readBatchAnswer } from './blob-batch.ts';

/** The first byte of each request in the `blob` protocol. Older nodes refuse these requests. */
const marks = { pages: 3, presence: 4, seat: 5 } as const;
/**
 * Maximum pages per request: for their contents (at most 6 MiB, including the blobs of a round), and for
 * their presence.
 */
export const askedPageCountMax = { pages: 24, presence: 1_024 } as const;

export const seatRequest: Uint8Array = Uint8Array.of(marks.seat);

export const isTableRequest = (body: Uint8Array): boolean =>
  body[0] === marks.pages || body[0] === marks.presence || body[0] === marks.seat;

export const isPagesRequest = (body: Uint8Array): boolean => body[0] === marks.pages;

const digestsOf = (cids: readonly Uint8Array[]) => cids.map((cid) => cidDigest(cid as Cid));

/** Encodes the marker byte, the table, and then the page digests. */
export function encodePageRequest(
  kind: 'pages' | 'presence',
  table: Uint8Array,
  cids: readonly Uint8Array[],
): Uint8Array {
  return concatBytes(Uint8Array.of(marks[kind]), table, ...digestsOf(cids));
}

/** The verified pages, with null for each that the peer lacks. Returns null if the answer is invalid. */
export function readPageAnswer(
  cids: readonly Uint8Array[],
  answer: Uint8Array,
): readonly (Uint8Array | null)[] | null {
  const found = readBatchAnswer(digestsOf(cids), answer, blobBlockBytes);
  return found?.length === cids.length ? found : null;
}

/**
 * Pages are sent like a batch of blobs. Presence is sent as one byte per page, 1 or 0.
 * @param seatProof - Empty for a node without keys.
 * @throws {@link CodecError}
 * @see spec/protocol/network.md W73
 */
export async function answerTableRequest(
  shelf: Pick<TableShelf, 'has' | 'read'>,
  seatProof: () => Uint8Array,
  body: Uint8Array,
): Promise<Uint8Array> {
  if (sameBytes(body, seatRequest)) return seatProof();
  const kind = body[0] === marks.pages ? 'pages' : 'presence';
  const count = (body.length - 1) / digestBytes - 1;
  const countMax = askedPageCountMax[kind];
  if (body[0] === marks.seat || !Number.isInteger(count) || count < 1 || count > countMax)
    throw new CodecError({
      code: 'CODEC_SHAPE',
      at: '',
      expected: `a table and 1 to ${countMax} digests`,
    });
  mark('W73');
  const field = (at: number) => body.subarray(1 + at * digestBytes, 1 + (at + 1) * digestBytes);
  const table = field(0);
  const cids = Array.from({ length: count }, (_, at) => rawCid(field(at + 1)));
  if (kind === 'presence') return Uint8Array.from(cids, (cid) => Number(shelf.has(table, cid)));
  return encodeBatchAnswer(await shelf.read(table, cids));
}
