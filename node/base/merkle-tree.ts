/** Builds the tree of a list (RFC 9162) with merkletreejs. */

import { hash } from 'node:crypto';
import { MerkleTree } from 'merkletreejs';
import { assert } from '../../protocol/assert.ts';
import { listRoot, verifyInclusion } from '../../protocol/merkle/list.ts';
import type { ProofTree } from './interfaces.ts';

export function merkleTree(leaves: readonly Uint8Array[]): ProofTree {
  // The two prefixes keep an inner node from passing as a leaf. merkletreejs adds none by default.
  const tree = new MerkleTree(
    leaves.map((leaf) => prefixed(0, leaf)),
    (pair: Buffer) => prefixed(1, pair),
    { hashLeaves: false, sortLeaves: false, sortPairs: false, duplicateOdd: false },
  );
  // An empty merkletreejs tree has no root.
  const root = leaves.length === 0 ? listRoot([]) : new Uint8Array(tree.getRoot());
  return {
    root,
    proof: (index) => {
      const leaf = leaves[index];
      assert(leaf !== undefined, 'a leaf is in its list');
      // A lookup by value would scan all leaves and return the first of any duplicates.
      const proof = tree
        .getProof(tree.getLeaf(index), index)
        .map(({ data }) => new Uint8Array(data));
      assert(
        verifyInclusion({ root, size: leaves.length, index, leaf, proof }),
        'the protocol accepts what merkletreejs proves',
      );
      return proof;
    },
  };
}

function prefixed(prefix: number, bytes: Uint8Array): Buffer {
  return hash('sha256', Buffer.concat([Uint8Array.of(prefix), bytes]), 'buffer');
}
