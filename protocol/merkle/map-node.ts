/** The nodes of the state map and their hashes, which are computed one tree level at a time. */
import { assert, mark } from '../assert.ts';
import { sameBytes, utf8 } from '../bytes.ts';
import { type Digest, sha256, sha256OfParts, zeroDigest } from '../crypto/hash.ts';

/** A hash stored as eight words in its node: a separate array would be twice as large as the node. */
type HashWords = Record<`h${0 | 1 | 2 | 3 | 4 | 5 | 6 | 7}`, number> & { isHashed: boolean };

export type MapLeaf = HashWords & {
  readonly kind: 'leaf';
  /** Path, key and a short value, one character per byte. An array would add 200 bytes of overhead. */
  readonly packed: string;
  readonly valueAt: number;
  /** A long value, or a short one that has been looked up by its key. */
  value: Uint8Array | null;
};

/** A node with at least two leaves below it. */
export type MapInner = HashWords & {
  readonly kind: 'inner';
  readonly left: MapNode | null;
  readonly right: MapNode | null;
  /** The number of leaves below this node. */
  readonly size: number;
  /**
   * A child that was already hashed when this node was created. In a large map, checking the child
   * itself would be a cache miss.
   */
  readonly hashedChild: 'left' | 'right' | null;
};

/** A node's hash is computed on first use. */
export type MapNode = MapLeaf | MapInner;

export const pathBytes = 32;
const packedValueBytesMax = 128;

/** Creates a leaf, copying the bytes. */
export function leafNode(path: Digest, key: Uint8Array, bytes: Uint8Array): MapLeaf {
  const value = bytes.length > packedValueBytesMax ? new Uint8Array(bytes) : null;
  const packed = value === null ? pack(path, key, bytes) : pack(path, key);
  // biome-ignore format: one line for the hash
  return {
    kind: 'leaf', packed, valueAt: pathBytes + key.length, value,
    isHashed: false, h0: 0, h1: 0, h2: 0, h3: 0, h4: 0, h5: 0, h6: 0, h7: 0,
  };
}

export function pack(...parts: readonly Uint8Array[]): string {
  const codes = new Array<number>(parts.reduce((sum, { length }) => sum + length, 0));
  let to = 0;
  for (const part of parts) for (let at = 0; at < part.length; at++) codes[to++] = part[at]!;
  return String.fromCharCode.apply(null, codes);
}

function unpack(packed: string, from: number, to: number): Uint8Array {
  const bytes = new Uint8Array(to - from);
  for (let at = from; at < to; at++) bytes[at - from] = packed.charCodeAt(at);
  return bytes;
}

export const leafPath = ({ packed }: MapLeaf): Uint8Array => unpack(packed, 0, pathBytes);
export const leafKey = ({ packed, valueAt }: MapLeaf): Uint8Array =>
  unpack(packed, pathBytes, valueAt);
export const leafValue = ({ packed, valueAt, value }: MapLeaf): Uint8Array =>
  value ?? unpack(packed, valueAt, packed.length);

export function isLeafAt({ packed }: MapLeaf, path: Uint8Array): boolean {
  for (let at = 0; at < pathBytes; at++) if (packed.charCodeAt(at) !== path[at]) return false;
  return true;
}

export function sameLeaves(a: MapLeaf, b: MapLeaf): boolean {
  return a === b || (a.packed === b.packed && sameBytes(leafValue(a), leafValue(b)));
}

export function innerNode(
  left: MapNode | null,
  right: MapNode | null,
  size: number,
  hashedChild: MapInner['hashedChild'] = null,
): MapInner {
  // biome-ignore format: one line for the hash
  return {
    kind: 'inner', left, right, size, hashedChild,
    isHashed: false, h0: 0, h1: 0, h2: 0, h3: 0, h4: 0, h5: 0, h6: 0, h7: 0,
  };
}

/** Writes the SHA-256 of each 64 bytes of `pairs` to the next 32 of `digests`. */
export type PairHasher = (pairs: Uint8Array, digests: Uint8Array) => void;

const oneByOne: PairHasher = (pairs, digests) => {
  for (let at = 0; at < digests.length; at += 32)
    digests.set(sha256(pairs.subarray(2 * at, 2 * at + 64)), at);
};
let hashPairs = oneByOne;

/** Installs a faster batch hasher, which must give the same results. The default uses `sha256`. */
export function installPairHasher(next: PairHasher = oneByOne): void {
  // Libraries have separate code paths for batches of 16, 8, 4, 2 and 1; 31 exercises all of them.
  const count = 31;
  const sample = Uint8Array.from({ length: 64 * count }, (_, at) => at % 251);
  const found = new Uint8Array(32 * count);
  const expected = new Uint8Array(32 * count);
  next(sample, found);
  oneByOne(sample, expected);
  assert(sameBytes(found, expected), 'the hasher of pairs computes SHA-256');
  hashPairs = next;
}

export const leafTag = sha256(utf8('anwansi/leaf/v1'));

/**
 * Hash of a leaf. It is hashed twice, the second time with a tag on the right, because no node can
 * have the tag as its child: a leaf cannot pass as an inner node, or vice versa.
 */
export function mapLeafHash(path: Uint8Array, valueHash: Uint8Array): Digest {
  mark('M15');
  return sha256OfParts(sha256OfParts(path, valueHash), leafTag);
}

/** Hash of an inner node. */
export function mapInnerHash(left: Uint8Array, right: Uint8Array): Digest {
  mark('M16');
  return sha256OfParts(left, right);
}

/** The number of nodes that are hashed in one call; their 24 KiB fit in the CPU's L1 cache. */
const groupCount = 256;
const pairs = new Uint8Array(64 * groupCount);
const digests = new Uint8Array(32 * groupCount);
// Words are only converted back to bytes on the same host, so its byte order does not matter.
const pairWords = new Int32Array(pairs.buffer);
const digestWords = new Int32Array(digests.buffer);

/**
 * Hash of a node, or of an empty subtree; computed once.
 * @see spec/protocol/merkle.md M14 to M16
 */
export function nodeHash(node: MapNode | null): Digest {
  if (node === null) {
    mark('M14');
    return zeroDigest;
  }
  if (!node.isHashed) hashBelow(node);
  putHash(node, 0);
  return pairs.slice(0, 32) as Digest;
}

function hashBelow(top: MapNode): void {
  const leaves: MapLeaf[] = [];
  const levels: MapInner[][] = [];
  const gather = (node: MapNode | null, depth: number): void => {
    if (node === null || node.isHashed) return;
    if (node.kind === 'leaf') leaves.push(node);
    else {
      (levels[depth] ??= []).push(node);
      if (node.hashedChild !== 'left') gather(node.left, depth + 1);
      if (node.hashedChild !== 'right') gather(node.right, depth + 1);
    }
  };
  gather(top, 0);
  mark('M15');
  hashEach(leaves, (leaf, index) => {
    for (let at = 0; at < pathBytes; at++) pairs[64 * index + at] = leaf.packed.charCodeAt(at);
    pairs.set(sha256(leafValue(leaf)), 64 * index + 32);
  });
  hashEach(leaves, (leaf, index) => {
    putHash(leaf, 16 * index);
    pairs.set(leafTag, 64 * index + 32);
  });
  for (const level of levels.reverse()) {
    mark('M16');
    hashEach(level, ({ left, right }, index) => {
      putHash(left, 16 * index);
      putHash(right, 16 * index + 8);
    });
  }
}

/** Gives each node the hash of the pair that `put` writes for it. */
function hashEach<T extends MapNode>(
  nodes: readonly T[],
  put: (node: T, index: number) => void,
): void {
  for (let first = 0; first < nodes.length; first += groupCount) {
    const count = Math.min(groupCount, nodes.length - first);
    for (let index = 0; index < count; index++) put(nodes[first + index]!, index);
    hashPairs(pairs.subarray(0, 64 * count), digests.subarray(0, 32 * count));
    for (let index = 0; index < count; index++) takeHash(nodes[first + index]!, 8 * index);
  }
}

function putHash(node: MapNode | null, at: number): void {
  if (node === null) {
    pairWords.fill(0, at, at + 8);
    return;
  }
  pairWords[at] = node.h0;
  pairWords[at + 1] = node.h1;
  pairWords[at + 2] = node.h2;
  pairWords[at + 3] = node.h3;
  pairWords[at + 4] = node.h4;
  pairWords[at + 5] = node.h5;
  pairWords[at + 6] = node.h6;
  pairWords[at + 7] = node.h7;
}

function takeHash(node: MapNode, at: number): void {
  node.h0 = digestWords[at]!;
  node.h1 = digestWords[at + 1]!;
  node.h2 = digestWords[at + 2]!;
  node.h3 = digestWords[at + 3]!;
  node.h4 = digestWords[at + 4]!;
  node.h5 = digestWords[at + 5]!;
  node.h6 = digestWords[at + 6]!;
  node.h7 = digestWords[at + 7]!;
  node.isHashed = true;
}
