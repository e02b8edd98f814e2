/** The requests and responses by which peers exchange blobs. */
import { mark } from '../../../../protocol/assert.ts';
import { type CodecOf, codec } from '../../../../protocol/codec/codec.ts';
import { CodecError } from '../../../../protocol/codec/error.ts';
import { type Shape, struct, uint, union } from '../../../../protocol/codec/schema.ts';
import {
  blobBlockCountMax,
  type Cid,
  isCid,
  listBlobBytesMax,
  manifestBytesMax,
} from '../../../../protocol/merkle/blob.ts';
import { blobBlockBytes, cidBytes } from '../../../../protocol/params.ts';

/** Maximum number of pieces of a list. */
export const listPieceCountMax = Math.ceil(listBlobBytesMax / blobBlockBytes);

/** A piece of a blob or list; the content id is that of the whole. */
export type BlobRequest = CodecOf<typeof blobRequestCodec>;

/**
 * The requested piece, or `absent`. A piece of a list includes the total size, because a list has no
 * manifest.
 */
export type BlobAnswer =
  | { readonly kind: 'absent' }
  | { readonly kind: 'piece'; readonly bytes: Uint8Array }
  | { readonly kind: 'listPiece'; readonly size: number; readonly bytes: Uint8Array };

const cidShape: Shape<Cid> = {
  write: (cid) => cid,
  read: (wire, at) => {
    if (wire instanceof Uint8Array && isCid(wire)) return wire;
    mark('W26');
    throw new CodecError({ code: 'CODEC_SHAPE', at, expected: 'a content id' });
  },
};

/** @see spec/protocol/network.md W26 */
export const blobRequestCodec = codec(
  'blob request',
  cidBytes + 16,
  union({
    manifest: struct({ cid: cidShape }),
    block: struct({ cid: cidShape, index: uint(blobBlockCountMax - 1) }),
    list: struct({ cid: cidShape, index: uint(listPieceCountMax - 1) }),
  }),
);

/** The first byte of an answer: its kind. */
const kinds = { absent: 0, piece: 1, listPiece: 2 } as const;
/** Length of the header of a piece: its kind and, for a list, the size (4 bytes). */
const pieceHeaderBytes = 1;
const listPieceHeaderBytes = 1 + 4;
const pieceBytesMax = Math.max(blobBlockBytes, manifestBytesMax);
export const blobAnswerBytesMax = listPieceHeaderBytes + pieceBytesMax;

/**
 * Encodes an answer. This is not dag-cbor, because a canonical decoder encodes every block again,
 * which took two thirds of the processor time of a fetch.
 * @see spec/protocol/network.md W27 to W29
 */
export function encodeBlobAnswer(answer: BlobAnswer): Uint8Array {
  if (answer.kind === 'absent') return Uint8Array.of(kinds.absent);
  const headerBytes = answer.kind === 'piece' ? pieceHeaderBytes : listPieceHeaderBytes;
  const body = new Uint8Array(headerBytes + answer.bytes.length);
  body[0] = kinds[answer.kind];
  if (answer.kind === 'listPiece') new DataView(body.buffer).setUint32(1, answer.size);
  body.set(answer.bytes, headerBytes);
  return body;
}

/** Reads what {@link encodeBlobAnswer} wrote. Returns null for anything else. */
export function decodeBlobAnswer(body: Uint8Array): BlobAnswer | null {
  switch (body[0]) {
    case kinds.absent:
      return body.length === 1 ? { kind: 'absent' } : null;
    case kinds.piece:
      if (body.length > pieceHeaderBytes + pieceBytesMax) return null;
      return { kind: 'piece', bytes: body.subarray(pieceHeaderBytes) };
    case kinds.listPiece: {
      if (body.length < listPieceHeaderBytes || body.length > listPieceHeaderBytes + blobBlockBytes)
        return null;
      const size = new DataView(body.buffer, body.byteOffset).getUint32(1);
      if (size > listBlobBytesMax) return null;
      return { kind: 'listPiece', size, bytes: body.subarray(listPieceHeaderBytes) };
    }
    default:
      return null;
  }
}
