/** The value of a lane of parts: the content ids of the pieces of its records, which peers fetch by hash. */
import { mark } from '../../assert.ts';
import { joinBytes } from '../../bytes.ts';
import { cidCodec, isCid, rawCodec } from '../../merkle/cid.ts';
import type { Paced } from '../../pace.ts';
import { blobBlockBytes, cidBytes } from '../../params.ts';
import { TableFault } from '../failure.ts';
import { blobsOf, type TableWork } from '../host.ts';
import { decodeLines, encodeLines } from '../lines.ts';
import { InvalidRow } from '../row.ts';

/** A piece is one block of a blob, and the records of all parts fit into the most pieces. */
const pieceBytes = blobBlockBytes;
const pieceCountMax = 64;

/** Stores the records of a lane's parts, one part after another. @see spec/protocol/parts.md PT9 */
export function* writeLaneValue(records: readonly string[]): TableWork<Uint8Array> {
  mark('PT9');
  const bytes = yield* encodeLines(records);
  const blobs: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += pieceBytes)
    blobs.push(bytes.subarray(at, at + pieceBytes));
  return joinBytes(yield* blobsOf({ kind: 'write', of: 'other', blobs }));
}

/** Null unless the value names pieces. That of a lane which could not read its table is the byte 0. */
export function piecesOfValue(value: Uint8Array): readonly Uint8Array[] | null {
  if (value.length % cidBytes !== 0 || value.length > pieceCountMax * cidBytes) return null;
  const cids = Array.from({ length: value.length / cidBytes }, (_, at) =>
    value.slice(at * cidBytes, (at + 1) * cidBytes),
  );
  return cids.every((cid) => isCid(cid) && cidCodec(cid) === rawCodec) ? cids : null;
}

/** The records of each part, given the number of its calls; null unless the pieces have a line for each call. */
export function* recordsOfParts(
  pieces: readonly Uint8Array[],
  sizes: readonly number[],
): Paced<(readonly string[])[] | null> {
  const calls = sizes.reduce((sum, size) => sum + size, 0);
  if (pieces.some(({ length }) => length > pieceBytes)) return null;
  try {
    const lines = yield* decodeLines(joinBytes(pieces), calls);
    return lines.length === calls ? sizes.map((size) => lines.splice(0, size)) : null;
  } catch (error) {
    if (error instanceof InvalidRow || error instanceof TableFault) return null;
    throw error;
  }
}
