/** Content ids and manifests of blobs: each block can be verified as it arrives. */
import { assert, mark, unreachable } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import { codec, tryDecode } from '../codec/codec.ts';
import { CodecError } from '../codec/error.ts';
import { fixedBytes, list, type Shape, struct, uint } from '../codec/schema.ts';
import { type Digest, sha256 } from '../crypto/hash.ts';
import { ProtocolError } from '../errors.ts';
import { blobBlockBytes, blobBytesMax, cidBytes } from '../params.ts';
import {
  type Cid,
  cidCodec,
  cidDigest,
  cidOf,
  isCid,
  listCodec,
  manifestBlockCodec,
  rawCid,
  rawCodec,
} from './cid.ts';
import { isListBlob } from './list-blob.ts';

export {
  type Cid,
  cidCodec,
  cidDigest,
  formatCid,
  isCid,
  listCid,
  parseCid,
  rawCid,
} from './cid.ts';
export {
  isListBlob,
  listBlob,
  listBlobBytesMax,
  listBlobCodec,
  listBlobStretches,
  listEntryBytesMax,
  listEntryCountMax,
  type PackedList,
  readListStretches,
  verifyListBlob,
} from './list-blob.ts';

/** Maximum number of blocks of a blob, and maximum length of its manifest. */
export const blobBlockCountMax = blobBytesMax / blobBlockBytes;
export const manifestBytesMax = blobBlockCountMax * (cidBytes + 2) + 16;
assert(Number.isInteger(blobBlockCountMax), 'the longest blob is whole blocks');

const manifestVersion = 1;

/** The blocks of a multi-block blob, in order. All but the last are full. */
export type BlobManifest = {
  readonly version: number;
  /** Bytes of the blob. */
  readonly size: number;
  readonly blocks: readonly Uint8Array[];
};

const fields = struct<BlobManifest>({
  version: uint(manifestVersion, manifestVersion),
  size: uint(blobBytesMax, blobBlockBytes + 1),
  blocks: list(fixedBytes(cidBytes), blobBlockCountMax, 2),
});

const manifestShape: Shape<BlobManifest> = {
  write: (manifest) => fields.write(whole(manifest, '')),
  read: (wire, at) => whole(fields.read(wire, at), at),
};

/** The canonical encoding of a manifest. Decoding rejects one whose blocks do not match its size. */
export const manifestCodec = codec('blob manifest', manifestBytesMax, manifestShape);

/**
 * The content id of a blob: that of its bytes if they fit into one block, otherwise that of its
 * manifest.
 * @throws {@link BlobError} `BLOB_TOO_LONG`.
 * @see spec/protocol/merkle.md M25, M26
 */
export function blobCid(bytes: Uint8Array): Cid {
  return finishBlob(draftOf(bytes)).cid;
}

/**
 * The manifest of a blob, or null if it fits into one block and so needs none.
 * @throws {@link BlobError} `BLOB_TOO_LONG`.
 */
export function manifestOf(bytes: Uint8Array): BlobManifest | null {
  return draftManifest(draftOf(bytes));
}

/** The state of computing a content id from a stream of blocks. Immutable. */
export type BlobDraft = {
  /** Bytes so far. */
  readonly size: number;
  /** Hashes of the blocks so far. */
  readonly blocks: readonly Digest[];
};

/** The empty blob. */
export const emptyBlob: BlobDraft = { size: 0, blocks: [] };

/** The content id of a blob, and its manifest if it has one. */
export type FinishedBlob = {
  readonly cid: Cid;
  readonly size: number;
  readonly manifest: Uint8Array | null;
};

/**
 * Adds a block, of which only the hash (plain SHA-256) and the length are needed. Every block but
 * the last has exactly `blobBlockBytes`; none is empty.
 * @throws {@link BlobError} `BLOB_TOO_LONG`.
 */
export function pushBlock(draft: BlobDraft, blockHash: Digest, blockBytes: number): BlobDraft {
  const fits = Number.isSafeInteger(blockBytes) && blockBytes > 0 && blockBytes <= blobBlockBytes;
  assert(fits, 'a block has between 1 byte and a full block');
  assert(draft.size % blobBlockBytes === 0, 'only the last block of a blob may be short');
  const size = draft.size + blockBytes;
  if (size > blobBytesMax) throw new BlobError({ code: 'BLOB_TOO_LONG', bytesMax: blobBytesMax });
  return { size, blocks: [...draft.blocks, blockHash] };
}

/** Computes the content id. */
export function finishBlob(draft: BlobDraft): FinishedBlob {
  const { size, blocks } = draft;
  const manifest = draftManifest(draft);
  if (manifest === null) {
    mark('M25');
    return { cid: rawCid(blocks[0] ?? sha256(new Uint8Array(0))), size, manifest: null };
  }
  mark('M26');
  const bytes = manifestCodec.encode(manifest);
  return { cid: cidOf(manifestBlockCodec, sha256(bytes)), size, manifest: bytes };
}

/**
 * Whether bytes match a content id: a block, a manifest, or a whole list. Never throws. For a long
 * blob this checks the manifest, whose blocks are then checked one by one.
 * @see spec/protocol/merkle.md M28 to M30
 */
export function verifyBlock(cid: Uint8Array, bytes: Uint8Array): boolean {
  if (!isCid(cid)) return false;
  const codecOfCid = cidCodec(cid);
  switch (codecOfCid) {
    case rawCodec:
      mark('M28');
      return bytes.length <= blobBlockBytes && sameBytes(sha256(bytes), cidDigest(cid));
    case manifestBlockCodec:
      return readManifest(cid, bytes) !== null;
    case listCodec:
      return isListBlob(cid, bytes);
    default:
      return unreachable(codecOfCid);
  }
}

/**
 * The manifest for a content id, or null if the bytes do not match. Never throws.
 * @see spec/protocol/merkle.md M29
 */
export function readManifest(cid: Uint8Array, bytes: Uint8Array): BlobManifest | null {
  mark('M29');
  if (!isCid(cid) || cidCodec(cid) !== manifestBlockCodec) return null;
  if (bytes.length > manifestBytesMax || !sameBytes(sha256(bytes), cidDigest(cid))) return null;
  return tryDecode(manifestCodec, bytes);
}

/** Length of block `index` of a manifest. */
export function manifestBlockBytes({ size, blocks }: BlobManifest, index: number): number {
  const isLast = index === blocks.length - 1;
  return isLast ? size - (blocks.length - 1) * blobBlockBytes : blobBlockBytes;
}

function draftOf(bytes: Uint8Array): BlobDraft {
  let draft = emptyBlob;
  for (let at = 0; at < bytes.length; at += blobBlockBytes) {
    const block = bytes.subarray(at, at + blobBlockBytes);
    draft = pushBlock(draft, sha256(block), block.length);
  }
  return draft;
}

function draftManifest({ size, blocks }: BlobDraft): BlobManifest | null {
  return blocks.length < 2 ? null : { version: manifestVersion, size, blocks: blocks.map(rawCid) };
}

/** Rejects a manifest whose blocks are not raw ids, or whose block count does not match its size. */
function whole(manifest: BlobManifest, at: string): BlobManifest {
  const { size, blocks } = manifest;
  const raw = blocks.every((block) => isCid(block) && cidCodec(block) === rawCodec);
  const short = size <= (blocks.length - 1) * blobBlockBytes;
  if (!raw || short || size > blocks.length * blobBlockBytes) {
    mark('M27');
    throw new CodecError({
      code: 'CODEC_SHAPE',
      at,
      expected: `one raw block id for every ${blobBlockBytes} bytes of its size, rounded up`,
    });
  }
  return manifest;
}

export type BlobErrorDetail = Readonly<{ code: 'BLOB_TOO_LONG'; bytesMax: number }>;

/** A blob that is too long. */
export class BlobError extends ProtocolError<BlobErrorDetail> {
  constructor(detail: BlobErrorDetail) {
    super(
      detail,
      `the blob exceeds the limit of ${detail.bytesMax} bytes: split it into several blobs, ` +
        'and reference them in a list',
    );
  }
}
