/** Fetches many small blobs in one request, because a round trip takes longer than a small blob. */
import { mark } from '../../../../protocol/assert.ts';
import { concatBytes, sameBytes } from '../../../../protocol/bytes.ts';
import { CodecError } from '../../../../protocol/codec/error.ts';
import { type Cid, cidCodec, cidDigest, rawCid } from '../../../../protocol/merkle/blob.ts';
import { rawCodec } from '../../../../protocol/merkle/cid.ts';
import { digestBytes, smallBlobBytesMax } from '../../../../protocol/params.ts';
import { awakeTimeout } from '../../../base/awake.ts';
import { nativeSha256 } from '../../../base/crypto.ts';
import type { Blobs } from '../../storage/blobs/blobs.ts';
import { isRoute } from '../requests/route.ts';
import { type Requests, transfer } from '../requests/silence.ts';

/** The first byte of a batch request. Other blob requests start with a dag-cbor header byte. */
const batchMark = 0;
/** The first byte of a batch answer, distinct from the kinds in `blob-codec.ts`. */
const answerKind = 3;
/** Maximum number of blobs per request. */
export const batchCountMax = 1_024;
/** Milliseconds of silence that end a request, and how many peers (and routes) are asked. */
const silenceMs = 10_000;
const batchPeerCountMax = 4;
const extraMsMax = 3_600_000;
/** Bytes to buffer before the blobs are stored together. */
const heldBytesMax = 1024 * 1024;

export const isBatchRequest = (body: Uint8Array): boolean => body[0] === batchMark;

/** Encodes a request: the marker byte, then the digests. */
export function encodeBatchRequest(digests: readonly Uint8Array[]): Uint8Array {
  return concatBytes(Uint8Array.of(batchMark), ...digests);
}

/**
 * Answers a request from a store. The answer has the number of blobs that it covers, then each blob's
 * length plus one (0 if the blob is missing or not small), then the blobs' bytes.
 * @throws {@link CodecError}
 * @see spec/protocol/network.md W48
 */
export async function answerBatch(
  store: Pick<Blobs, 'readAll'>,
  body: Uint8Array,
): Promise<Uint8Array> {
  const count = (body.length - 1) / digestBytes;
  if (!Number.isInteger(count) || count < 1 || count > batchCountMax)
    throw new CodecError({
      code: 'CODEC_SHAPE',
      at: '',
      expected: `1 to ${batchCountMax} digests`,
    });
  const cids = Array.from({ length: count }, (_, at) =>
    rawCid(body.subarray(1 + at * digestBytes, 1 + (at + 1) * digestBytes)),
  );
  const found = await store.readAll(cids);
  mark('W48');
  return encodeBatchAnswer(found);
}

export function encodeBatchAnswer(found: readonly (Uint8Array | null)[]): Uint8Array {
  const head = new DataView(new ArrayBuffer(1 + 4 + 4 * found.length));
  head.setUint8(0, answerKind);
  head.setUint32(1, found.length);
  for (const [at, bytes] of found.entries())
    head.setUint32(5 + 4 * at, bytes === null ? 0 : bytes.length + 1);
  return concatBytes(new Uint8Array(head.buffer), ...found.filter((bytes) => bytes !== null));
}

/**
 * The blobs in an answer, with null for each that the peer does not have. If there are fewer than
 * requested, the rest must be requested again. Returns null if the answer is invalid for this request.
 * @param rebuild - Turns an entry into its blob; returns null if the entry is malformed.
 */
export function readBatchAnswer(
  digests: readonly Uint8Array[],
  answer: Uint8Array,
  bytesMax: number = smallBlobBytesMax,
  rebuild: (entry: Uint8Array, index: number) => Uint8Array | null = (entry) => entry,
): readonly (Uint8Array | null)[] | null {
  if (answer.length < 5 || answer[0] !== answerKind) return null;
  const view = new DataView(answer.buffer, answer.byteOffset, answer.length);
  const count = view.getUint32(1);
  if (count < 1 || count > digests.length || answer.length < 5 + 4 * count) return null;
  const found: (Uint8Array | null)[] = [];
  let at = 5 + 4 * count;
  for (let index = 0; index < count; index++) {
    const length = view.getUint32(5 + 4 * index) - 1;
    if (length < 0) {
      found.push(null);
      continue;
    }
    const bytes = length > bytesMax ? null : rebuild(answer.subarray(at, at + length), index);
    at += length;
    if (bytes === null || !sameBytes(nativeSha256(bytes), digests[index]!)) return null;
    found.push(bytes);
  }
  return at === answer.length ? found : null;
}

export type BatchFetch = {
  readonly network: Requests;
  readonly store: Pick<Blobs, 'putAll'>;
  readonly cids: readonly Cid[];
  /** Peers that may have them, best first. */
  readonly peers: readonly string[];
  /** Peers that failed to answer a batch request. They are skipped, and new failures are added. */
  readonly unfit: Set<string>;
  /** The time that the job declares for its input. It bounds what a deliberately slow peer can cost. */
  readonly extraMs?: number;
  readonly signal: AbortSignal;
};

/**
 * Fetches small blobs into the store on a best-effort basis, asking each peer until it has no more.
 * Blobs that are still missing afterward must be fetched individually.
 * @throws errors of the store; the signal's reason
 * @see spec/protocol/network.md W49
 */
export async function fetchBatch(fetch: BatchFetch): Promise<void> {
  const { network, store: blobs, cids, peers, unfit, signal, extraMs = 0 } = fetch;
  const peerMsMax = silenceMs + Math.min(extraMs, extraMsMax);
  let held: Uint8Array[] = [];
  let heldBytes = 0;
  const store = async (): Promise<void> => {
    if (held.length > 0) await blobs.putAll(held);
    [held, heldBytes] = [[], 0];
  };
  let wanted = cids.filter((cid) => cidCodec(cid) === rawCodec).map(cidDigest);
  const fit = peers.filter((one) => !unfit.has(one));
  const kinds = [fit.filter((one) => !isRoute(one)), fit.filter(isRoute)];
  for (const peer of kinds.flatMap((kind) => kind.slice(0, batchPeerCountMax))) {
    const either = AbortSignal.any([signal, awakeTimeout(peerMsMax)]);
    const missing: Uint8Array[] = [];
    let given = 0;
    while (wanted.length > 0) {
      const asked = wanted.slice(0, batchCountMax);
      const found = await askBatch(network, peer, asked, either);
      signal.throwIfAborted();
      if (found === null) {
        unfit.add(peer);
        break;
      }
      for (const bytes of found) {
        if (bytes === null) continue;
        held.push(bytes);
        heldBytes += bytes.length;
        given += 1;
      }
      // Buffer the blobs, because storing many of them in one file is the point of batching.
      if (heldBytes >= heldBytesMax) await store();
      missing.push(...asked.slice(0, found.length).filter((_, at) => found[at] === null));
      wanted = wanted.slice(found.length);
      if (given === 0) break; // This peer does not have these blobs.
    }
    await store();
    wanted = [...missing, ...wanted];
    if (wanted.length === 0) return;
  }
  mark('W49');
}

/** Returns null if the peer refuses, disconnects, times out or sends invalid data. */
async function askBatch(
  network: Requests,
  peer: string,
  digests: readonly Uint8Array[],
  signal: AbortSignal,
): Promise<readonly (Uint8Array | null)[] | null> {
  try {
    const body = encodeBatchRequest(digests);
    const answer = await transfer(network, peer, 'blob', body, { silenceMs, signal });
    return readBatchAnswer(digests, answer);
  } catch {
    return null;
  }
}
