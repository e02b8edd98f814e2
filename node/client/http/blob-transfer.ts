/** Uploads and downloads blobs as streams, and verifies their content ids. */
import { sameBytes } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import {
  type Cid,
  cidCodec,
  emptyBlob,
  finishBlob,
  formatCid,
  listBlobBytesMax,
  pushBlock,
  verifyListBlob,
} from '../../../protocol/merkle/blob.ts';
import { listCodec } from '../../../protocol/merkle/cid.ts';
import { blobBlockBytes } from '../../../protocol/params.ts';
import { type AwakeTimer, awakeTimer, wholeWithin } from '../../base/async.ts';
import { ClientError } from '../../program/error.ts';

/** The content of a blob: bytes in memory, or a stream that is read once. */
export type BlobSource = Uint8Array | ReadableStream<Uint8Array> | AsyncIterable<Uint8Array>;

/** Regroups chunks of any size into blocks, buffering one block at a time. */
async function* blocksOf(
  pieces: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  let block = new Uint8Array(blobBlockBytes);
  let held = 0;
  for await (const piece of pieces)
    for (let at = 0; at < piece.length; ) {
      const part = piece.subarray(at, at + blobBlockBytes - held);
      block.set(part, held);
      held += part.length;
      at += part.length;
      if (held < blobBlockBytes) continue;
      yield block;
      block = new Uint8Array(blobBlockBytes);
      held = 0;
    }
  if (held > 0) yield block.subarray(0, held);
}

/**
 * Yields the chunks of a blob while verifying them. The last chunk is held back until the whole content
 * matches the content id, so a caller that reads to the end has the right blob.
 * @throws ClientError CLIENT_BLOB_MISMATCH; {@link BlobError} if the maximum blob size is exceeded
 */
export async function* checkedBlob(
  cid: Cid,
  pieces: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  if (cidCodec(cid) === listCodec) {
    yield await checkedList(cid, pieces);
    return;
  }
  let draft = emptyBlob;
  let last: Uint8Array | null = null;
  for await (const block of blocksOf(pieces)) {
    if (last !== null) yield last;
    draft = pushBlock(draft, sha256(block), block.length);
    last = block;
  }
  const found = finishBlob(draft).cid;
  if (!sameBytes(found, cid)) throw mismatch(cid, formatCid(found));
  if (last !== null) yield last;
}

async function checkedList(cid: Cid, pieces: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const whole = await wholeWithin(pieces, listBlobBytesMax);
  if (whole === null) throw mismatch(cid, 'a response that exceeds the size limit for a list');
  if (verifyListBlob(cid, whole) === null) throw mismatch(cid, 'something else');
  return whole;
}

/** The error for bytes that do not match their content id. */
export function mismatch(cid: Cid, found: string): ClientError {
  return new ClientError({ code: 'CLIENT_BLOB_MISMATCH', cid: formatCid(cid), found });
}

/** An upload in progress: the request body and its outcome. */
export type Upload = {
  readonly body: ReadableStream<Uint8Array>;
  /** Fires when the node stops reading, or does not respond, for too long. */
  readonly signal: AbortSignal;
  /** The content id of everything that was sent; null until the source has ended. */
  readonly cid: () => Cid | null;
  /** The error thrown by the source, which `fetch` only sees as a broken body. */
  readonly failure: () => unknown;
  /** Stops reading from the source, even if the body is still being pulled. */
  readonly end: () => void;
};

/** Sends a source block by block and computes its content id. Buffers one block at a time. */
export function startUpload(source: BlobSource, url: string, idleMs: number): Upload {
  const blocks = blocksOf(piecesOf(source));
  const control = new AbortController();
  let draft = emptyBlob;
  let cid: Cid | null = null;
  let failure: unknown;
  let timer: AwakeTimer | undefined;
  let over = false;
  const wait = (what: string): void => {
    timer?.clear();
    const error = new ClientError({ code: 'CLIENT_TIMEOUT', url, ms: idleMs, what });
    timer = awakeTimer(idleMs, () => control.abort(error));
  };
  wait('the node is not accepting the upload');
  const body = new ReadableStream<Uint8Array>(
    {
      pull: async (controller) => {
        timer?.clear();
        try {
          // JavaScript runtimes keep pulling the body for a while after they have stopped sending.
          if (over) throw new Error('the upload was canceled');
          const { done, value } = await blocks.next();
          if (done === true) {
            cid = finishBlob(draft).cid;
            controller.close();
            wait('no response');
            return;
          }
          draft = pushBlock(draft, sha256(value), value.length);
          controller.enqueue(value);
          wait('the upload stalled');
        } catch (error) {
          if (!over) failure = error;
          controller.error(error);
        }
      },
      cancel: async () => {
        timer?.clear();
        await blocks.return();
      },
    },
    { highWaterMark: 0 },
  );
  return {
    body,
    signal: control.signal,
    cid: () => cid,
    failure: () => failure,
    end: () => {
      over = true;
      timer?.clear();
      void blocks.return().catch(() => {});
    },
  };
}

async function* piecesOf(source: BlobSource): AsyncGenerator<Uint8Array, void, undefined> {
  if (source instanceof Uint8Array) {
    yield source;
    return;
  }
  if (!(source instanceof ReadableStream)) {
    yield* source;
    return;
  }
  // Not every browser can iterate over a stream.
  const reader = source.getReader();
  try {
    for (let read = await reader.read(); !read.done; read = await reader.read()) yield read.value;
  } finally {
    void reader.cancel().catch(() => {});
  }
}
