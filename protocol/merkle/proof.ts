/** Proofs that a state map has a value under a key, or that the key is absent. */
import { mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import { bytesUpTo, fixedBytes, list, nullable, type ShapeOf, struct } from '../codec/schema.ts';
import { type Digest, sha256, zeroDigest } from '../crypto/hash.ts';
import { digestBytes } from '../params.ts';
import {
  type MapNode,
  mapInnerHash,
  mapLeafHash,
  mapPath,
  nodeHash,
  type StateMap,
  turnsRight,
} from './map.ts';
import { isLeafAt, leafPath, leafValue } from './map-node.ts';

/** Maximum number of turns in a path: the number of bits in a digest. */
export const mapDepthMax = 256;

/**
 * The encoding of a proof.
 *
 * `bitmap` has a bit for each turn from the root, most significant first: 1 if the sibling at that turn
 * is not empty. The last set bit marks the last turn, and the bitmap ends with the byte that contains
 * it. `siblings` lists the non-empty siblings, from the root down. In a proof of absence, `other` is the
 * leaf that occupies the position where the key's leaf would be.
 */
export const mapProofShape = struct({
  bitmap: bytesUpTo(mapDepthMax / 8),
  siblings: list(fixedBytes(digestBytes), mapDepthMax),
  other: nullable(struct({ path: fixedBytes(digestBytes), valueHash: fixedBytes(digestBytes) })),
});

/** The proof of one key of a map against its root. */
export type MapProof = ShapeOf<typeof mapProofShape>;

/** Proves the value of a key, or its absence. */
export function proveKey(map: StateMap, key: Uint8Array): MapProof {
  const path = mapPath(key);
  const bitmap: number[] = [];
  const siblings: Digest[] = [];
  let node: MapNode | null = map.top;
  let depth = 0;
  for (; node?.kind === 'inner'; depth++) {
    const right = turnsRight(path, depth);
    const sibling: MapNode | null = right ? node.left : node.right;
    if (depth % 8 === 0) bitmap.push(0);
    if (sibling !== null) {
      bitmap[depth >> 3]! |= 0x80 >> (depth & 7);
      siblings.push(nodeHash(sibling));
    }
    node = right ? node.right : node.left;
  }
  const otherLeaf = node !== null && !isLeafAt(node, path) ? node : null;
  const other = otherLeaf && { path: leafPath(otherLeaf), valueHash: sha256(leafValue(otherLeaf)) };
  return { bitmap: Uint8Array.from(bitmap), siblings, other };
}

/**
 * Whether the map under `root` holds exactly `value` under `key`; a null value checks that the key is
 * absent. Never throws. Exactly one proof is valid for a given map and key, so that no byte of it can be
 * changed.
 * @see spec/protocol/merkle.md M17 to M22
 */
export function verifyMapProof(
  root: Uint8Array,
  key: Uint8Array,
  value: Uint8Array | null,
  proof: MapProof,
): boolean {
  const { bitmap, siblings } = proof;
  const depth = depthOf(bitmap);
  if (depth === null || !siblings.every(isSibling)) {
    mark('M17');
    return false;
  }
  const path = mapPath(key);
  let node = terminal(path, value, proof, depth);
  if (node === null) return false;
  let next = siblings.length;
  for (let at = depth - 1; at >= 0; at--) {
    const sibling = turnsRight(bitmap, at) ? siblings[--next] : zeroDigest;
    if (sibling === undefined) {
      mark('M17');
      return false;
    }
    node = turnsRight(path, at) ? mapInnerHash(sibling, node) : mapInnerHash(node, sibling);
  }
  mark('M22');
  return next === 0 && sameBytes(node, root);
}

/** The hash at the end of the path, or null if the proof does not fit the claim. */
function terminal(
  path: Digest,
  value: Uint8Array | null,
  { other }: MapProof,
  depth: number,
): Digest | null {
  if (value !== null) {
    mark('M18');
    return other === null ? mapLeafHash(path, sha256(value)) : null;
  }
  if (other === null) {
    mark('M19');
    return zeroDigest;
  }
  mark('M20');
  const { path: otherPath, valueHash } = other;
  const sized = otherPath.length === digestBytes && valueHash.length === digestBytes;
  if (!sized || sameBytes(otherPath, path) || !meet(otherPath, path, depth)) {
    mark('M21');
    return null;
  }
  return mapLeafHash(otherPath, valueHash);
}

/** Whether two paths take the same first `depth` turns. */
function meet(a: Uint8Array, b: Uint8Array, depth: number): boolean {
  for (let at = 0; at < depth; at++) if (turnsRight(a, at) !== turnsRight(b, at)) return false;
  return true;
}

/** Number of turns in a bitmap, or null if it is too long or not minimal. */
function depthOf(bitmap: Uint8Array): number | null {
  if (bitmap.length === 0) return 0;
  if (bitmap.length > mapDepthMax / 8) return null;
  const last = bitmap[bitmap.length - 1]!;
  if (last === 0) return null;
  let depth = bitmap.length * 8;
  while (!turnsRight(bitmap, depth - 1)) depth--;
  return depth;
}

// An empty subtree is a zero in the bitmap, never a zero hash.
const isSibling = (sibling: Uint8Array): boolean =>
  sibling.length === digestBytes && !sameBytes(sibling, zeroDigest);
