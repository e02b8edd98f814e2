/** Cuts the state into pieces that can each be checked against one hash. */
import { mark } from '../assert.ts';
import { compareBytes, concatBytes, sameBytes } from '../bytes.ts';
import { leavesOf, mapPath, mapSize, type StateMap, subtreeOf, turnsRight } from '../merkle/map.ts';
import {
  leafNode,
  leafTag,
  type MapLeaf,
  type MapNode,
  mapInnerHash,
  nodeHash,
  pathBytes,
} from '../merkle/map-node.ts';
import { digestBytes } from '../params.ts';
import { type PieceRequest, pieceBytesTarget } from './wire.ts';

export type StateRequest = Extract<PieceRequest, { kind: 'state' }>;

/** A whole subtree, or the requests for its two halves if it is too large for one piece. */
export type StatePiece =
  | { readonly kind: 'subtree'; readonly top: MapNode }
  | { readonly kind: 'halves'; readonly halves: readonly [StateRequest, StateRequest] };

const tags = { entries: 0, halves: 1 };
const entryCountMax = 2_048;
/** Each entry starts with the length of its key (2 bytes) and of its value (4 bytes). */
const lengthBytes = 6;

/** The response to a request; null if this state has a different subtree there. */
export function writeStatePiece({ top }: StateMap, request: StateRequest): Uint8Array | null {
  let node = top;
  for (let depth = 0; depth < request.depth && node?.kind === 'inner'; depth++)
    node = turnsRight(request.path, depth) ? node.right : node.left;
  if (node === null || !sameBytes(nodeHash(node), request.hash)) return null;
  if (node.kind === 'leaf') return writeEntries([node]);
  if (mapSize({ top: node }) <= entryCountMax) {
    const leaves = [...leavesOf(node)];
    if (entriesBytes(leaves) <= pieceBytesTarget) return writeEntries(leaves);
  }
  return concatBytes(Uint8Array.of(tags.halves), nodeHash(node.left), nodeHash(node.right));
}

function valueBytes({ packed, valueAt, value }: MapLeaf): number {
  return value?.length ?? packed.length - valueAt;
}

function entriesBytes(leaves: readonly MapLeaf[]): number {
  return leaves.reduce(
    (sum, leaf) => sum + lengthBytes + leaf.valueAt - pathBytes + valueBytes(leaf),
    1,
  );
}

/** Copies straight from the leaves, because allocating each key and value takes several times longer. */
function writeEntries(leaves: readonly MapLeaf[]): Uint8Array {
  const bytes = new Uint8Array(entriesBytes(leaves));
  const view = new DataView(bytes.buffer);
  bytes[0] = tags.entries;
  let to = 1;
  for (const leaf of leaves) {
    const { packed, valueAt, value } = leaf;
    view.setUint16(to, valueAt - pathBytes);
    view.setUint32(to + 2, valueBytes(leaf));
    to += lengthBytes;
    const end = value === null ? packed.length : valueAt;
    for (let at = pathBytes; at < end; at++) bytes[to++] = packed.charCodeAt(at);
    if (value === null) continue;
    bytes.set(value, to);
    to += value.length;
  }
  return bytes;
}

/**
 * Reads a response; null unless it has the requested hash.
 * @see spec/protocol/sync.md Y12
 */
export function readStatePiece(bytes: Uint8Array, request: StateRequest): StatePiece | null {
  mark('Y12');
  if (bytes[0] === tags.halves) return readHalves(bytes, request);
  const leaves = bytes[0] === tags.entries ? readEntries(bytes, request) : null;
  const top = leaves && subtreeOf(leaves, request.depth);
  return top !== null && sameBytes(nodeHash(top), request.hash) ? { kind: 'subtree', top } : null;
}

function readHalves(bytes: Uint8Array, request: StateRequest): StatePiece | null {
  if (bytes.length !== 1 + 2 * digestBytes) return null;
  const left = bytes.slice(1, 1 + digestBytes);
  const right = bytes.slice(1 + digestBytes);
  // A leaf is the hash of a pair too. Nobody could serve its "halves", so the download would never end.
  if (sameBytes(right, leafTag) || !sameBytes(mapInnerHash(left, right), request.hash)) return null;
  const path = request.path.slice();
  path[request.depth >> 3]! |= 128 >> (request.depth & 7);
  const below = { ...request, depth: request.depth + 1 };
  return {
    kind: 'halves',
    halves: [
      { ...below, hash: left },
      { ...below, path, hash: right },
    ],
  };
}

/** Keys of the state are far shorter. The limit keeps a false piece from overflowing the stack. */
const keyBytesMax = 1_024;

/** Null unless the entries are in ascending order of path, and all inside the requested subtree. */
function readEntries(bytes: Uint8Array, request: StateRequest): readonly MapLeaf[] | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const leaves: MapLeaf[] = [];
  let previous = request.path;
  for (let at = 1; at < bytes.length; ) {
    const keyAt = at + lengthBytes;
    if (keyAt > bytes.length || leaves.length === entryCountMax) return null;
    const valueAt = keyAt + view.getUint16(at);
    at = valueAt + view.getUint32(at + 2);
    if (at > bytes.length || valueAt - keyAt > keyBytesMax) return null;
    const key = bytes.subarray(keyAt, valueAt);
    const path = mapPath(key);
    if (compareBytes(previous, path) >= 0) return null;
    leaves.push(leafNode(path, key, bytes.subarray(valueAt, at)));
    previous = path;
  }
  for (let depth = 0; depth < request.depth; depth++)
    if (turnsRight(previous, depth) !== turnsRight(request.path, depth)) return null;
  return leaves;
}
