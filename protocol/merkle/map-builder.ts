/** Builds a large state map from its entries, without sorting them and without intermediate versions. */
import { assert } from '../assert.ts';
import { joinHalves, mapPath, type StateMap } from './map.ts';
import {
  innerNode,
  leafNode,
  type MapLeaf,
  type MapNode,
  nodeHash,
  pathBytes,
} from './map-node.ts';

/** Leading path bits that select a leaf's bin. With a million leaves, one bin fits in the CPU cache. */
const binBits = 12;

export type MapBuilder = {
  /** Adds an entry. Each key must be added only once, in any order. The bytes are copied. */
  readonly add: (key: Uint8Array, value: Uint8Array) => void;
  /** Returns the same map that `mapUpdate` would build from these entries. */
  readonly finish: () => StateMap;
};

export function mapBuilder(): MapBuilder {
  const bins = new Array<MapLeaf[] | undefined>(2 ** binBits);
  const above = (bin: number, depth: number): MapNode | null => {
    if (depth < binBits)
      return joinHalves(above(2 * bin, depth + 1), above(2 * bin + 1, depth + 1));
    const leaves = bins[bin];
    if (leaves === undefined) return null;
    const top = subtree(leaves, 0, leaves.length, depth);
    // Hash the subtree now, while its nodes are in the CPU cache.
    nodeHash(top);
    return top;
  };
  return {
    add: (key, value) => {
      const path = mapPath(key);
      const bin = ((path[0]! << 8) | path[1]!) >> (16 - binBits);
      (bins[bin] ??= []).push(leafNode(path, key, value));
    },
    finish: () => ({ top: above(0, 0) }),
  };
}

/** Reorders the leaves in `from..to`. */
function subtree(leaves: MapLeaf[], from: number, to: number, depth: number): MapNode | null {
  if (to - from < 2) return from === to ? null : leaves[from]!;
  assert(depth < 8 * pathBytes, 'two keys have two paths');
  let middle = from;
  for (let at = from; at < to; at++) {
    const leaf = leaves[at]!;
    if ((leaf.packed.charCodeAt(depth >> 3) & (128 >> (depth & 7))) !== 0) continue;
    leaves[at] = leaves[middle]!;
    leaves[middle++] = leaf;
  }
  const left = subtree(leaves, from, middle, depth + 1);
  return innerNode(left, subtree(leaves, middle, to, depth + 1), to - from);
}
