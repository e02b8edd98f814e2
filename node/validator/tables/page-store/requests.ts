/** The requests by which peers exchange the pages of tables, and learn which seat a peer is. */
import { mark } from '../../../../protocol/assert.ts';
import { concatBytes, sameBytes } from '../../../../protocol/bytes.ts';
import { CodecError } from '../../../../protocol/codec/error.ts';
import { type Cid, cidDigest, rawCid } from '../../../../protocol/merkle/blob.ts';
import { blobBlockBytes, digestBytes } from '../../../../protocol/params.ts';
import { encodeBatchAnswer, readBatchAnswer } from '../../network/fetch/blob-batch.ts';
import { applyPageDelta, pageDelta } from '../legacy/page-delta.ts';
import { isTrieRequest } from '../trie/requests.ts';
import type { NamedPage, PageStore } from './page-store.ts';

/** The first byte of each request in the `blob` protocol. */
const marks = { pages: 3, presence: 4, seat: 5, deltas: 6 } as const;
/** The first byte of each entry in the answer to a request for deltas. */
const forms = { whole: 0, delta: 1 } as const;
/**
 * Maximum pages per request: for their contents (at most 6 MiB, including the blobs of a round), and for
 * their presence.
 */
export const askedPageCountMax = { pages: 24, presence: 1_024 } as const;

export const seatRequest: Uint8Array = Uint8Array.of(marks.seat);

export const isTableRequest = (body: Uint8Array): boolean =>
  Object.values<number>(marks).includes(body[0]!) || isTrieRequest(body);

/** The number of pages whose contents a request asks for; 0 for any other request. */
export function requestedPageCount(body: Uint8Array): number {
  // The first digest is the address of the table.
  const digests = (body.length - 1) / digestBytes - 1;
  return body[0] === marks.pages ? digests : body[0] === marks.deltas ? digests / 2 : 0;
}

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

/** For each requested page, an earlier version that the requester has, or null. */
export type PageBases = readonly (NamedPage | null)[];

/** Like a request for pages, followed by the digest of each base, or by zeros where there is none. */
export function encodeDeltaRequest(
  table: Uint8Array,
  cids: readonly Uint8Array[],
  bases: PageBases,
): Uint8Array {
  const known = bases.map((base) =>
    base ? cidDigest(base.cid as Cid) : new Uint8Array(digestBytes),
  );
  return concatBytes(Uint8Array.of(marks.deltas), table, ...digestsOf(cids), ...known);
}

/** Like {@link readPageAnswer}. Each page is rebuilt and then verified against its id. */
export function readDeltaAnswer(
  cids: readonly Uint8Array[],
  bases: PageBases,
  answer: Uint8Array,
): readonly (Uint8Array | null)[] | null {
  const found = readBatchAnswer(digestsOf(cids), answer, 1 + blobBlockBytes, (entry, at) => {
    if (entry[0] === forms.whole) return entry.subarray(1);
    const base = bases[at];
    return entry[0] === forms.delta && base ? applyPageDelta(base.bytes, entry.subarray(1)) : null;
  });
  return found?.length === cids.length ? found : null;
}

/** @see spec/protocol/network.md W95 */
async function answerDeltas(
  pageStore: Pick<PageStore, 'read'>,
  table: Uint8Array,
  cids: readonly Uint8Array[],
  baseCids: readonly Uint8Array[],
): Promise<Uint8Array> {
  mark('W95');
  const pages = await pageStore.read(table, cids);
  const bases = await pageStore.read(
    table,
    baseCids.filter((_, at) => pages[at] !== null),
  );
  const entries = pages.map((page) => {
    if (page === null) return null;
    const base = bases.shift();
    const delta = base && pageDelta(base, page);
    return concatBytes(Uint8Array.of(delta ? forms.delta : forms.whole), delta ?? page);
  });
  return encodeBatchAnswer(entries);
}

/**
 * Pages are sent like a batch of blobs. Presence is sent as one byte per page, 1 or 0.
 * @param seatProof - Empty for a node without keys.
 * @throws {@link CodecError}
 * @see spec/protocol/network.md W73
 */
export async function answerTableRequest(
  pageStore: Pick<PageStore, 'has' | 'read'>,
  seatProof: () => Uint8Array,
  body: Uint8Array,
): Promise<Uint8Array> {
  if (sameBytes(body, seatRequest)) return seatProof();
  const kind = body[0] === marks.presence ? 'presence' : 'pages';
  const count = kind === 'pages' ? requestedPageCount(body) : (body.length - 1) / digestBytes - 1;
  const countMax = askedPageCountMax[kind];
  if (!Number.isInteger(count) || count < 1 || count > countMax)
    throw new CodecError({
      code: 'CODEC_SHAPE',
      at: '',
      expected: `a table and 1 to ${countMax} digests`,
    });
  mark('W73');
  const field = (at: number) => body.subarray(1 + at * digestBytes, 1 + (at + 1) * digestBytes);
  const table = field(0);
  const cids = Array.from({ length: count }, (_, at) => rawCid(field(at + 1)));
  if (kind === 'presence') return Uint8Array.from(cids, (cid) => Number(pageStore.has(table, cid)));
  if (body[0] === marks.pages) return encodeBatchAnswer(await pageStore.read(table, cids));
  const bases = cids.map((_, at) => rawCid(field(count + at + 1)));
  return answerDeltas(pageStore, table, cids, bases);
}
