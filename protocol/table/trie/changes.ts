/** Applies changed rows to a trie. The work depends only on their number and depth. */

import { assert } from '../../assert.ts';
import { isDue, mapPaced, type Paced, pause } from '../../pace.ts';
import { digestBytes } from '../../params.ts';
import { bucketBits } from '../holders.ts';
import type { TableWork, UpdatedBuckets } from '../host.ts';
import { TrieNode, trieOf } from './node.ts';
import { bitAt, bucketIndexOf, sharedBits, sideOf } from './path.ts';
import { grains, pathQuery, type RowChange, type TrieQuery, type TrieView } from './view.ts';

export type { RowChange };

/** The most changes between two pauses, and the most levels within partitions that they can pass. */
const stretchChangeCount = 256;
const stretchLevelCount = 2_048;

function rowsOf(changes: readonly RowChange[], from: number, to: number): TrieNode[] {
  const rows: TrieNode[] = [];
  for (let at = from; at < to; at++) {
    const { path, line } = changes[at]!;
    if (!line.endsWith(',null]')) rows.push(TrieNode.row(path, line));
  }
  return rows;
}

/**
 * @param changes - In path order, each path once.
 * @param open - Called for the branches on the way to each path.
 */
export function withChanges(
  top: TrieNode | null,
  changes: readonly RowChange[],
  open: TrieView['open'],
): TrieNode | null {
  /** The first index whose path is not below some bound. */
  const search = (from: number, to: number, isBelow: (path: string) => boolean): number => {
    let low = from;
    for (let high = to; low < high; ) {
      const middle = (low + high) >> 1;
      if (isBelow(changes[middle]!.path)) low = middle + 1;
      else high = middle;
    }
    return low;
  };
  /** All of these changes begin with the node's prefix. */
  const changeWithin = (node: TrieNode, from: number, to: number): TrieNode | null => {
    if (from === to) return node;
    if (node.rows === 1) return trieOf(rowsOf(changes, from, to));
    const opened = open(node);
    const middle = search(from, to, (path) => bitAt(path, node.bits) === 0);
    const left = change(opened.left!, from, middle, node.bits);
    const right = change(opened.right!, middle, to, node.bits);
    return left === null || right === null ? (left ?? right) : TrieNode.branch(left, right);
  };
  const change = (node: TrieNode, from: number, to: number, known: number): TrieNode | null => {
    if (from === to) return node;
    const side = (path: string): number => sideOf(path, node, known);
    if (side(changes[from]!.path) === 0 && side(changes[to - 1]!.path) === 0)
      return changeWithin(node, from, to);
    const first = search(from, to, (path) => side(path) < 0);
    const end = search(first, to, (path) => side(path) === 0);
    const inner = changeWithin(node, first, end) ?? [];
    return trieOf(rowsOf(changes, from, first).concat(inner, rowsOf(changes, end, to)));
  };
  if (top === null) return trieOf(rowsOf(changes, 0, changes.length));
  return change(top, 0, changes.length, 0);
}

/**
 * Only a damaged list has a path twice. Whether that fails its transition depends on the multiples of
 * `stretchChangeCount`, so a stretch ends at each of them, and nowhere else between equal paths.
 */
function stretchEnd(changes: readonly RowChange[], from: number): number {
  let end = from + 1;
  for (let levels = 0; end < changes.length && end % stretchChangeCount !== 0; end++) {
    const { path } = changes[end]!;
    const before = changes[end - 1]!.path;
    const bits = 8 * path.length;
    levels += bits - Math.max(sharedBits(path, before, bits), 8 * digestBytes);
    if (levels > stretchLevelCount && path !== before) break;
  }
  return end;
}

/** Like {@link withChanges}, with pauses. */
export function* applyChanges(
  { top, open }: Pick<TrieView, 'top' | 'open'>,
  changes: readonly RowChange[],
  { hashes } = { hashes: true },
): Paced<TrieNode | null> {
  let changed = top;
  for (let at = 0; at < changes.length; ) {
    const end = stretchEnd(changes, at);
    changed = withChanges(changed, changes.slice(at, end), open);
    if (hashes) void changed?.digest;
    at = end;
    yield pause;
  }
  return changed;
}

/** The queries that open what {@link applyChanges} needs. */
export function changeQueries(changes: readonly RowChange[]): Paced<TrieQuery[]> {
  return mapPaced(changes, ({ path }) => pathQuery(path, grains.whole));
}

/** The index of a bucket, and its new subtree. */
export type BucketChange = readonly [number, TrieNode | null];

/** Replaces buckets of a trie that is open above its buckets. The other branches keep their digests. */
export function withBuckets(
  top: TrieNode | null,
  changes: BucketChange[],
  bit = 0,
): TrieNode | null {
  if (changes.length === 0) return top;
  if (bit === bucketBits) return changes[0]![1];
  assert(top?.bits !== bit || !top.isStub, 'the branches above the buckets are open');
  const halves = top?.bits === bit ? [top.left, top.right] : [null, null];
  if (top !== null && top.bits > bit) halves[bitAt(top.prefix, bit)] = top;
  const sides: BucketChange[][] = [[], []];
  for (const change of changes) sides[(change[0] >> (bucketBits - 1 - bit)) & 1]!.push(change);
  const left = withBuckets(halves[0]!, sides[0]!, bit + 1);
  const right = withBuckets(halves[1]!, sides[1]!, bit + 1);
  return left === null || right === null ? (left ?? right) : TrieNode.branch(left, right);
}

/** Lets the host change the buckets that it stores. The caller applies the `rest` of the changes to `top`. */
export function* applyByShortcuts(
  view: TrieView,
  changes: readonly RowChange[],
): TableWork<{ readonly top: TrieNode | null; readonly rest: readonly RowChange[] }> {
  const unchanged = { top: view.top, rest: changes };
  if (view.shortcuts === null || changes.length === 0) return unchanged;
  const byBucket = new Map<number, RowChange[]>();
  for (const [at, change] of changes.entries()) {
    // The result for a repeated path depends on its position in the whole list: see `stretchEnd`.
    if (at > 0 && change.path === changes[at - 1]!.path) return unchanged;
    const bucket = bucketIndexOf(change.path);
    if (!byBucket.has(bucket)) byBucket.set(bucket, []);
    byBucket.get(bucket)!.push(change);
    if (isDue()) yield pause;
  }
  const stored = (yield { kind: 'update', view, changes: byBucket }) as UpdatedBuckets | undefined;
  const rest = [...byBucket].flatMap(([bucket, own]) => (stored?.has(bucket) ? [] : own));
  return { top: withBuckets(view.top, [...(stored ?? [])]), rest };
}
