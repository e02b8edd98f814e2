/** The requests of the stream protocol `snapshot`, and the responses that are encoded as CBOR. */
import { type Codec, codec } from '../codec/codec.ts';
import {
  bytesUpTo,
  fixedBytes,
  list,
  nullable,
  type ShapeOf,
  struct,
  uint,
  union,
} from '../codec/schema.ts';
import { blockBytesMax, digestBytes, heightMax } from '../params.ts';
import { type SealedBlock, sealedBlockShape } from '../replica/wire.ts';

/** The target size of a response. Building one takes a few milliseconds, so votes are not delayed. */
export const pieceBytesTarget = 256 * 1024;
export const pieceBlockCountMax = 256;

const digest = fixedBytes(digestBytes);
const height = uint(heightMax, 1);
const byteCount = uint(2 ** 32);

const requestShape = union({
  /** A part of a manifest of at least this height, preferably that of the given block. */
  manifest: struct({ height, block: nullable(digest), offset: byteCount }),
  /** The subtree with this hash at the first `depth` bits of `path`, in the state of a block. */
  state: struct({ block: digest, path: digest, depth: uint(256), hash: digest }),
  /** Blocks in descending order, starting with the one that has this hash and height. */
  blocks: struct({ hash: digest, height, lowest: height }),
  /** The history base below a height. */
  history: struct({ height }),
});
export type SnapshotRequest = ShapeOf<typeof requestShape>;
export type PieceRequest = Exclude<SnapshotRequest, { kind: 'manifest' }>;
export const snapshotRequestCodec: Codec<SnapshotRequest> = codec(
  'snapshot request',
  128,
  requestShape,
);

const partShape = struct({
  block: digest,
  totalBytes: byteCount,
  bytes: bytesUpTo(pieceBytesTarget),
});
export const manifestPartCodec: Codec<ShapeOf<typeof partShape>> = codec(
  'manifest part',
  pieceBytesTarget + 128,
  partShape,
);

export const blockPieceCodec: Codec<readonly SealedBlock[]> = codec(
  'block piece',
  blockBytesMax + 2 * pieceBytesTarget,
  list(sealedBlockShape, pieceBlockCountMax, 1),
);
