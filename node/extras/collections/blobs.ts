/** Large values in a collection, stored as trees of permanent entries keyed by the hash of their bytes. */
import { mark } from '../../../protocol/assert.ts';
import { hex } from '../../../protocol/bytes.ts';
import {
  type EntryValue,
  entryValueBytesMax,
  type NamedEntry,
} from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { keepDraft } from '../../../protocol/collections/verbs.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { nullIfError } from '../../../protocol/errors.ts';
import { wholeOf } from '../../base/async.ts';
import type { Collection } from './collection.ts';

/** Payload bytes of a piece: a whole number of digests, leaving room for the level byte. */
const pieceBytes = entryValueBytesMax - 32;
export const collectionBlobBytesMax = 2 ** 32;
/** Maximum pieces per transaction. */
const writtenCountMax = 32;

/** Stores bytes and returns their id. Equal pieces are stored once. */
export async function putBlob(
  { replicator }: Collection,
  source: Uint8Array | AsyncIterable<Uint8Array>,
): Promise<string> {
  return blobId(source, (draft) => replicator.write(draft));
}

/** Computes the blob id of some bytes. @param write - Receives the pieces. */
export async function blobId(
  source: Uint8Array | AsyncIterable<Uint8Array>,
  write: (draft: ReturnType<typeof keepDraft>) => unknown = () => {},
): Promise<string> {
  mark('P16');
  let chunks = source instanceof Uint8Array ? [source] : source;
  for (let level = 0; ; level++) {
    const digests: Uint8Array[] = [];
    const drafts: ReturnType<typeof keepDraft>[] = [];
    const flush = () => Promise.all(drafts.splice(0).map(write));
    for await (const piece of piecesOf(chunks, level)) {
      if (digests.length * pieceBytes >= collectionBlobBytesMax)
        throw tooLong(collectionBlobBytesMax);
      digests.push(hash('piece', piece));
      if (drafts.push(keepDraft(`$blob/${hex(digests.at(-1)!)}`, piece)) === writtenCountMax)
        await flush();
    }
    await flush();
    if (digests.length === 1) return hex(digests[0]!);
    chunks = digests;
  }
}

async function* piecesOf(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  level: number,
): AsyncGenerator<Uint8Array> {
  const piece = new Uint8Array(1 + pieceBytes).fill(level, 0, 1);
  let filled = 1;
  for await (const chunk of chunks)
    for (let at = 0; at < chunk.length; ) {
      if (filled === piece.length) {
        yield piece.slice();
        filled = 1;
      }
      const part = chunk.subarray(at, at + piece.length - filled);
      piece.set(part, filled);
      filled += part.length;
      at += part.length;
    }
  yield piece.slice(0, filled);
}

type HeldPiece = Omit<NamedEntry, 'value'> & { readonly value: Uint8Array };

/** Checks the hashes, because a writer can put anything under the key of a piece. */
function piecesAmong(held: readonly NamedEntry[], name: string): HeldPiece[] {
  return held.filter(
    (one): one is HeldPiece =>
      one.value instanceof Uint8Array && hex(hash('piece', one.value)) === name,
  );
}

/**
 * Yields the copies of each piece of the blobs whose ids occur in a value.
 * @param visited - Pieces to skip. Newly visited pieces are added to it.
 */
export async function* piecesNamed(
  read: (key: string) => Promise<readonly NamedEntry[]>,
  value: EntryValue,
  visited: Set<string>,
): AsyncGenerator<readonly HeldPiece[]> {
  const names: string[] = (typeof value === 'string' && value.match(/[0-9a-f]{64}/g)) || [];
  for (let name = names.pop(); name !== undefined; name = names.pop()) {
    if (visited.has(name)) continue;
    const copies = piecesAmong(await read(`$blob/${name}`), name);
    if (copies.length === 0) continue;
    visited.add(name);
    yield copies;
    const piece = copies[0]!.value;
    if (piece[0] !== 0)
      for (let at = 1; at < piece.length; at += 32) names.push(hex(piece.subarray(at, at + 32)));
  }
}

/**
 * Reads a blob from a collection, one chunk at a time.
 * @throws CollectionError COLLECTION_BLOB_MISSING, COLLECTION_ENTRY_INVALID
 */
export function streamBlob(
  { replicator }: Collection,
  id: string,
  bytesMax: number = collectionBlobBytesMax,
): AsyncGenerator<Uint8Array> {
  // Limit the reads: a tree that references one piece many times is small, but takes forever to read.
  let readsLeft = Math.ceil((1.01 * bytesMax) / pieceBytes) + 4;
  async function* below(name: string, above: number): AsyncGenerator<Uint8Array> {
    if (readsLeft-- === 0) throw tooLong(bytesMax);
    const [held] = piecesAmong(await replicator.read(`$blob/${name}`), name);
    const piece = held?.value;
    const level = piece?.[0] ?? above;
    if (piece === undefined || level >= above)
      throw new CollectionError('COLLECTION_BLOB_MISSING', 'a part of the blob has not arrived');
    if (level === 0) yield piece.slice(1);
    else
      for (let at = 1; at < piece.length; at += 32)
        yield* below(hex(piece.subarray(at, at + 32)), level);
  }
  return below(id, 3);
}

/**
 * Reads a whole blob from a collection.
 * Returns null while a piece is missing. @throws CollectionError COLLECTION_ENTRY_INVALID if too long
 */
export async function getBlob(
  collection: Collection,
  id: string,
  bytesMax: number = 2 ** 29,
): Promise<Uint8Array | null> {
  return wholeOf(streamBlob(collection, id, bytesMax)).catch(
    nullIfError(CollectionError, 'COLLECTION_BLOB_MISSING'),
  );
}

/**
 * Like {@link getBlob} for an untrusted id: also returns null for an invalid id or an oversized blob.
 */
export async function claimedBlob(
  collection: Collection,
  id: unknown,
  bytesMax: number,
): Promise<Uint8Array | null> {
  if (typeof id !== 'string') return null;
  return getBlob(collection, id, bytesMax).catch(
    nullIfError(CollectionError, 'COLLECTION_ENTRY_INVALID'),
  );
}

function tooLong(bytesMax: number): CollectionError {
  return new CollectionError(
    'COLLECTION_ENTRY_INVALID',
    `the blob has more than ${bytesMax} bytes`,
  );
}
