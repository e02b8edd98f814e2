/** Builds the frontier of a Merkle list from all its leaves. */
import { appendLeaf, emptyFrontier, type ListFrontier } from '../../protocol/merkle/list.ts';

/** The frontier of a list, from all its leaves. */
export function frontierOf(leaves: Iterable<Uint8Array>): ListFrontier {
  let frontier = emptyFrontier;
  for (const leaf of leaves) frontier = appendLeaf(frontier, leaf);
  return frontier;
}
