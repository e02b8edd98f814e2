/** The state map: a compact sparse Merkle tree whose root depends on its content alone. */

import { assert, mark } from '../assert.ts';
import { byteText, compareBytes } from '../bytes.ts';
import { type Digest, hash } from '../crypto/hash.ts';
import {
  innerNode,
  isLeafAt,
  leafKey,
  leafNode,
  leafPath,
  leafValue,
  type MapLeaf,
  type MapNode,
  nodeHash,
  pack,
  pathBytes,
  sameLeaves,
} from './map-node.ts';

export {
  type MapInner,
  type MapLeaf,
  type MapNode,
  mapInnerHash,
  mapLeafHash,
  nodeHash,
} from './map-node.ts';

/** A key and its value. */
export type MapEntry = { readonly key: Uint8Array; readonly value: Uint8Array };

/** A key and its next value; null deletes. */
export type MapChange = { readonly key: Uint8Array; readonly value: Uint8Array | null };

/**
 * The state map. Immutable: a new version shares all unchanged nodes with the old one, so that a
 * block only costs its own changes.
 */
export type StateMap = { readonly top: MapNode | null };

export const emptyMap: StateMap = { top: null };

const pathBits = 256;

/**
 * The path of a key: its bits, most significant first, are the turns from the root.
 * @see spec/protocol/merkle.md M9
 */
export function mapPath(key: Uint8Array): Digest {
  mark('M9');
  return hash('state-key', key);
}

/** A cache of paths, since blocks keep using the same few keys. Clearing it all at once is cheapest. */
const paths = new Map<string, Digest>();
const pathCountMax = 16_384;

function knownPath(key: Uint8Array, name = byteText(key)): Digest {
  let path = paths.get(name);
  if (path === undefined) {
    if (paths.size >= pathCountMax) paths.clear();
    paths.set(name, (path = mapPath(key)));
  }
  return path;
}

/**
 * The value under a key, or null. The bytes are shared with the map; do not change them.
 * @param name - The key's `byteText`, if the caller has it.
 */
export function mapGet(map: StateMap, key: Uint8Array, name?: string): Uint8Array | null {
  const path = knownPath(key, name);
  let node = map.top;
  for (let depth = 0; node?.kind === 'inner'; depth++)
    node = path[depth >> 3]! & (128 >> (depth & 7)) ? node.right : node.left;
  if (node === null || !isLeafAt(node, path)) return null;
  node.value ??= leafValue(node);
  return node.value;
}

/**
 * The map after a batch of changes; if a key appears twice, the later change wins.
 *
 * A batch without changes returns the same map. Only the paths of the keys are hashed here: of `n`
 * keys, `k` changes leave about k (log2(n/k) + 2) nodes for {@link mapRoot}.
 * @see spec/protocol/merkle.md M10 to M13
 */
export function mapUpdate(map: StateMap, changes: readonly MapChange[]): StateMap {
  const turns = arrange(changes);
  const top = update(map.top, turns, 0, turns.length, 0);
  return top === map.top ? map : { top };
}

/** Digest of the whole content; 32 zero bytes when empty. */
export function mapRoot(map: StateMap): Digest {
  return nodeHash(map.top);
}

/** The number of keys in the map. */
export function mapSize({ top }: StateMap): number {
  return leafCount(top);
}

/** Every key with its value, in ascending order of path. */
export function* mapEntries({ top }: StateMap): Generator<MapEntry, void, undefined> {
  for (const leaf of leavesOf(top)) yield { key: leafKey(leaf), value: leafValue(leaf) };
}

/** Passes `count` keys, from the path `from` on, and visits those that begin with `tag`. */
export type MapScan = {
  readonly from: Uint8Array;
  readonly count: number;
  readonly tag: string;
  /** Returns true to end the scan. */
  readonly visit: (key: Uint8Array) => boolean;
};

/** Scans in ascending order of path. Returns the path of the last key, or null if the keys ran out before. */
export function mapScan(
  { top }: StateMap,
  { from, count, tag, visit }: MapScan,
): Uint8Array | null {
  const open: (MapNode | null)[] = [];
  let node = top;
  for (let depth = 0; node?.kind === 'inner'; depth++) {
    const isRight = turnsRight(from, depth);
    if (!isRight) open.push(node.right);
    node = isRight ? node.right : node.left;
  }
  if (node !== null && compareBytes(leafPath(node), from) >= 0) open.push(node);
  for (let left = count; open.length > 0; ) {
    const next = open.pop()!;
    if (next === null) continue;
    if (next.kind === 'inner') open.push(next.right, next.left);
    else {
      const hasTag =
        next.packed.startsWith(tag, pathBytes) && next.valueAt >= pathBytes + tag.length;
      if ((hasTag && visit(leafKey(next))) || --left === 0) return leafPath(next);
    }
  }
  return null;
}

/** A node's store and each of its indexes ask for the changes of the same final block. */
let compared = { before: emptyMap, after: emptyMap, changes: [] as readonly MapChange[] };

/**
 * The changes that turn `before` into `after`, in ascending order of path. Shared nodes are skipped:
 * after a batch of `k` changes of `n` keys it costs about k log2(n) steps.
 */
export function mapChanges(before: StateMap, after: StateMap): readonly MapChange[] {
  if (compared.before !== before || compared.after !== after)
    compared = { before, after, changes: [...eachMapChange(before, after)] };
  return compared.changes;
}

/** Like {@link mapChanges}, without holding all changes in memory. */
export function* eachMapChange(before: StateMap, after: StateMap): Generator<MapChange> {
  const open: (readonly [MapNode | null, MapNode | null, number])[] = [[before.top, after.top, 0]];
  while (open.length > 0) {
    const [old, next, depth] = open.pop()!;
    if (old === next) continue;
    if (
      old?.kind === 'inner' ||
      next?.kind === 'inner' ||
      (old && next && comparePaths(old, next))
    ) {
      const was = halvesOf(old, depth);
      const is = halvesOf(next, depth);
      open.push([was.right, is.right, depth + 1], [was.left, is.left, depth + 1]);
    } else if (next === null) yield { key: leafKey(old!), value: null };
    else if (old === null || !sameLeaves(old, next))
      yield { key: leafKey(next), value: leafValue(next) };
  }
}

/** The children of a node. A leaf is its own child, on the side of its path. */
function halvesOf(node: MapNode | null, depth: number): Record<'left' | 'right', MapNode | null> {
  if (node?.kind === 'inner') return node;
  return node && goesRight(node, depth) ? { left: null, right: node } : { left: node, right: null };
}

/** The leaves below a node, in ascending order of path. */
export function* leavesOf(top: MapNode | null): Generator<MapLeaf, void, undefined> {
  const open: (MapNode | null)[] = [top];
  while (open.length > 0) {
    const node = open.pop()!;
    if (node === null) continue;
    if (node.kind === 'inner') open.push(node.right, node.left);
    else yield node;
  }
}

/** Whether a path turns right at a depth. */
export function turnsRight(path: Uint8Array, depth: number): boolean {
  return ((path[depth >> 3]! >> (7 - (depth & 7))) & 1) === 1;
}

/** An update that starts with a path: a leaf to store, or a bare path to delete. */
type Turn = MapLeaf | { readonly kind: 'delete'; readonly packed: string };

function comparePaths({ packed: a }: Turn, { packed: b }: Turn): number {
  let order = 0;
  for (let at = 0; at < pathBytes && order === 0; at++) order = a.charCodeAt(at) - b.charCodeAt(at);
  return order;
}

function goesRight({ packed }: Turn, depth: number): boolean {
  return ((packed.charCodeAt(depth >> 3) >> (7 - (depth & 7))) & 1) === 1;
}

function arrange(changes: readonly MapChange[]): Turn[] {
  const pathOf = changes.length > pathCountMax / 4 ? mapPath : knownPath;
  const turns = changes.map(({ key, value }): Turn => {
    const path = pathOf(key);
    return value === null ? { kind: 'delete', packed: pack(path) } : leafNode(path, key, value);
  });
  turns.sort(comparePaths); // stable: later changes stay later
  return turns.filter((turn, at) => {
    const next = turns[at + 1];
    const counts = next === undefined || comparePaths(turn, next) !== 0;
    if (!counts) mark('M10');
    return counts;
  });
}

function update(
  node: MapNode | null,
  turns: readonly Turn[],
  from: number,
  to: number,
  depth: number,
): MapNode | null {
  if (from === to) return node;
  if (node === null || node.kind === 'leaf') {
    const leaves = merge(node, turns, from, to);
    return grow(leaves, 0, leaves.length, depth);
  }
  const middle = firstRight(turns, from, to, depth);
  if (middle > from && middle < to) {
    const left = update(node.left, turns, from, middle, depth + 1);
    const right = update(node.right, turns, middle, to, depth + 1);
    return left === node.left && right === node.right ? node : joinHalves(left, right);
  }
  // The unchanged half is not read, not even for a comparison.
  const isRight = middle === from;
  const old = isRight ? node.right : node.left;
  const next = update(old, turns, from, to, depth + 1);
  if (next === old) return node;
  const left = isRight ? node.left : next;
  const right = isRight ? next : node.right;
  if (left === null || right === null) return joinHalves(left, right);
  const stays = isRight ? 'left' : 'right';
  return innerNode(
    left,
    right,
    node.size + leafCount(next) - leafCount(old),
    node.isHashed ? stays : null,
  );
}

/** The leaves, in order of path, after applying changes to a single leaf or an empty subtree. */
function merge(
  old: MapLeaf | null,
  turns: readonly Turn[],
  from: number,
  to: number,
): readonly MapLeaf[] {
  const leaves: MapLeaf[] = [];
  let waiting = old;
  for (let at = from; at < to; at++) {
    const turn = turns[at]!;
    const order = waiting === null ? 1 : comparePaths(waiting, turn);
    if (order < 0) leaves.push(waiting!);
    if (turn.kind === 'leaf') leaves.push(order === 0 ? kept(waiting!, turn) : turn);
    if (order <= 0) waiting = null;
  }
  if (waiting !== null) leaves.push(waiting);
  return leaves;
}

/** The old leaf if the new one is equal, so that it is not hashed again. */
function kept(old: MapLeaf, next: MapLeaf): MapLeaf {
  if (!sameLeaves(old, next)) return next;
  mark('M11');
  return old;
}

/** The subtree at a depth, from distinct leaves that share that many bits, in ascending order of path. */
export function subtreeOf(leaves: readonly MapLeaf[], depth: number): MapNode | null {
  return grow(leaves, 0, leaves.length, depth);
}

function grow(leaves: readonly MapLeaf[], from: number, to: number, depth: number): MapNode | null {
  if (from === to) return null;
  if (to - from === 1) {
    mark('M12');
    return leaves[from]!;
  }
  assert(depth < pathBits, 'two keys have two paths');
  const middle = firstRight(leaves, from, to, depth);
  return joinHalves(grow(leaves, from, middle, depth + 1), grow(leaves, middle, to, depth + 1));
}

/** A subtree of two halves; a single leaf moves up, so that its position depends on the content alone. */
export function joinHalves(left: MapNode | null, right: MapNode | null): MapNode | null {
  if (left === null || right === null) {
    const only = left ?? right;
    if (only === null || only.kind === 'leaf') {
      mark('M13');
      return only;
    }
  }
  return innerNode(left, right, leafCount(left) + leafCount(right));
}

/** The first index in `from..to` whose path turns right; all earlier paths turn left. */
function firstRight(sorted: readonly Turn[], from: number, to: number, depth: number): number {
  let low = from;
  let high = to;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (goesRight(sorted[middle]!, depth)) high = middle;
    else low = middle + 1;
  }
  return low;
}

function leafCount(node: MapNode | null): number {
  return node === null ? 0 : node.kind === 'leaf' ? 1 : node.size;
}
