/**
 * Merkle lists according to RFC 9162: one root for a list, and proofs of its leaves.
 *
 * This folder has three structures that are identified by a hash:
 *
 * - *lists* (this file): items of a block, header history, results of a lane. A root does not fix the
 *   size of its list, so the size must be authenticated separately.
 * - the *state map* (`map.ts`): accounts, jobs and lanes by key, as a sparse Merkle tree. Its root
 *   depends on the content alone; `proof.ts` proves that a key has a value, or is absent.
 * - *blobs* (`blob.ts`): programs, inputs and results by content id (`cid.ts`). Long blobs are split
 *   into blocks, each of which is verified as it arrives.
 *
 * No check here throws on hostile input: it returns true or false. `tree.ts` keeps a list in memory for
 * many proofs, `list-blob.ts` encodes a list so that it can be transferred with its root as its id.
 *
 * The rules are in spec/protocol/merkle.md.
 */
import { assert, mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import { fixedBytes, list } from '../codec/schema.ts';
import { type Digest, sha256, sha256OfParts } from '../crypto/hash.ts';
import { digestBytes } from '../params.ts';

/** Maximum number of digests in a proof: a list has fewer than 2^53 leaves. */
export const listProofDigestCountMax = 54;

/** The encoding of an inclusion proof. */
export const listProofShape = list(fixedBytes(digestBytes), listProofDigestCountMax);

/** The claim that `leaf` (data, not its hash) is at `index` of the list under `root`. */
export type InclusionClaim = {
  readonly root: Uint8Array;
  /**
   * Number of leaves. The root does not determine it, so it must come from the same trusted source.
   */
  readonly size: number;
  readonly index: number;
  readonly leaf: Uint8Array;
  readonly proof: readonly Uint8Array[];
};

const leafPrefix = Uint8Array.of(0);
const nodePrefix = Uint8Array.of(1);
const emptyRoot = sha256(new Uint8Array(0));

/** Hash of a leaf's data: SHA-256(0x00 || data). */
export function leafHash(data: Uint8Array): Digest {
  return sha256OfParts(leafPrefix, data);
}

/** Hash of an inner node: SHA-256(0x01 || left || right). */
export function listNodeHash(left: Uint8Array, right: Uint8Array): Digest {
  return sha256OfParts(nodePrefix, left, right);
}

/**
 * Root of a list of data; for the empty list, the SHA-256 of no bytes.
 * @see spec/protocol/merkle.md M1, M2; RFC 9162, 2.1.1
 */
export function listRoot(leaves: readonly Uint8Array[]): Digest {
  return listRootOfHashes(leaves.map(leafHash));
}

/** Root of a list whose leaves were hashed already (by {@link leafHash}). */
export function listRootOfHashes(leafHashes: readonly Digest[]): Digest {
  if (leafHashes.length === 0) {
    mark('M1');
    return emptyRoot;
  }
  mark('M2');
  let level = leafHashes;
  while (level.length > 1) level = parents(level);
  return level[0]!;
}

/**
 * Siblings of a leaf, from the leaf up: what {@link verifyInclusion} needs. Hashes the whole list.
 * @see RFC 9162, 2.1.3.1
 */
export function inclusionProof(leaves: readonly Uint8Array[], index: number): Digest[] {
  return hashedList(leaves).proof(index);
}

export type HashedList = { readonly root: Digest; readonly proof: (index: number) => Digest[] };

/** Keeps every node of a list's tree, so that its proofs need no further hashes. */
export function hashedList(leaves: readonly Uint8Array[]): HashedList {
  const levels = [leaves.map(leafHash)];
  while (levels.at(-1)!.length > 1) levels.push(parents(levels.at(-1)!));
  return {
    root: levels.at(-1)![0] ?? emptyRoot,
    proof: (index) => {
      assert(count(index) && index < leaves.length, 'a leaf is in its list');
      const proof: Digest[] = [];
      let at = index;
      for (const level of levels) {
        const sibling = level[odd(at) ? at - 1 : at + 1];
        if (sibling !== undefined) proof.push(sibling);
        at = half(at);
      }
      return proof;
    },
  };
}

/**
 * Whether a leaf is in a list. Never throws.
 *
 * The leaf's hash is computed here, so that an inner node cannot pass as a leaf. `size` is trusted,
 * not proved: take it from the same source as the root.
 * @see spec/protocol/merkle.md M3, M4; RFC 9162, 2.1.3.2
 */
export function verifyInclusion({ root, size, index, leaf, proof }: InclusionClaim): boolean {
  if (!count(size) || !count(index) || index >= size || !wellFormed(proof)) {
    mark('M3');
    return false;
  }
  mark('M4');
  let at = index;
  let last = size - 1;
  let node = leafHash(leaf);
  for (const sibling of proof) {
    if (last === 0) return false;
    if (odd(at) || at === last) {
      node = listNodeHash(sibling, node);
      while (!odd(at) && at !== 0) [at, last] = [half(at), half(last)];
    } else node = listNodeHash(node, sibling);
    [at, last] = [half(at), half(last)];
  }
  return last === 0 && sameBytes(node, root);
}

/**
 * A list of `size` leaves, of which only the roots of its full subtrees are kept: one for each
 * one-bit of `size`, widest first. Immutable.
 */
export type ListFrontier = {
  readonly size: number;
  readonly peaks: readonly Digest[];
};

/** The list without leaves. */
export const emptyFrontier: ListFrontier = { size: 0, peaks: [] };

/**
 * Appends a leaf, with at most O(log size) hashes and one on average.
 * @see spec/protocol/merkle.md M8
 */
export function appendLeaf(frontier: ListFrontier, data: Uint8Array): ListFrontier {
  mark('M8');
  const { size } = frontier;
  assert(size < Number.MAX_SAFE_INTEGER, 'a list has fewer than 2^53 leaves');
  const peaks = frontier.peaks.slice();
  let peak = leafHash(data);
  for (let rest = size; rest % 2 === 1; rest = (rest - 1) / 2) {
    const left = peaks.pop();
    assert(left !== undefined, 'a frontier has a peak for each one-bit of its size');
    peak = listNodeHash(left, peak);
  }
  return { size: size + 1, peaks: [...peaks, peak] };
}

/** The root of the list: what `listRoot` gives for all its leaves. */
export function frontierRoot({ peaks }: ListFrontier): Digest {
  if (peaks.length === 0) return listRootOfHashes([]);
  return peaks.reduceRight((right, left) => listNodeHash(left, right));
}

/** The next level: pairs are hashed, and a node without a partner moves up as it is. */
function parents(level: readonly Digest[]): Digest[] {
  const above: Digest[] = [];
  for (let i = 0; i < level.length; i += 2) {
    const left = level[i]!;
    const right = level[i + 1];
    above.push(right === undefined ? left : listNodeHash(left, right));
  }
  return above;
}

// No bit operators: they would truncate sizes to 32 bits.
const odd = (n: number): boolean => n % 2 === 1;
const half = (n: number): number => (n - (n % 2)) / 2;
const count = (n: number): boolean => Number.isSafeInteger(n) && n >= 0;

// Siblings of other lengths would make the hashed bytes ambiguous.
const wellFormed = (proof: readonly Uint8Array[]): boolean =>
  proof.length <= listProofDigestCountMax && proof.every(({ length }) => length === digestBytes);
