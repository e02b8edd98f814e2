/** The hashes of all final headers on disk, with the roots of their full subtrees. */

import { assert, mark } from '../../../../protocol/assert.ts';
import { concatBytes, hex, sameBytes } from '../../../../protocol/bytes.ts';
import { type Digest, uint64, zeroDigest } from '../../../../protocol/crypto/hash.ts';
import type { ChainState } from '../../../../protocol/ledger/chain.ts';
import type { Recent } from '../../../../protocol/lru.ts';
import { type ListFrontier, leafHash, listNodeHash } from '../../../../protocol/merkle/list.ts';
import { type History, historyProofs } from '../../../../protocol/receipt/inclusion.ts';
import {
  basePositions,
  type HistoryBase,
  type HistoryPosition,
  peakPositions,
} from '../../../../protocol/snapshot/history-base.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';
import { pages } from './records.ts';

/** Level of the header hashes themselves; the other numbers are levels of the tree. */
const hashLevel = 255;

/** Level k, index i: the RFC 9162 root over heights i 2^k to (i + 1) 2^k - 1. */
function historyKey(level: number, index: number): Uint8Array {
  return concatBytes(Uint8Array.of(level), uint64(index));
}

/** The database changes for appending header hashes to a history, and the resulting history. */
export function appendHashes(
  { size: first, peaks: before }: ListFrontier,
  hashes: readonly Uint8Array[],
): { readonly changes: readonly StoreChange[]; readonly after: ListFrontier } {
  const changes: StoreChange[] = [];
  const peaks = before.slice();
  let size = first;
  for (const hash of hashes) {
    changes.push({ bucket: 'history', key: historyKey(hashLevel, size), value: hash });
    let node = leafHash(hash);
    let level = 0;
    let rest = size;
    while (rest % 2 === 1) {
      rest = (rest - 1) / 2;
      level += 1;
      node = listNodeHash(peaks.pop()!, node);
      mark('B4');
      changes.push({ bucket: 'history', key: historyKey(level, rest), value: node });
    }
    peaks.push(node);
    size += 1;
  }
  return { changes, after: { size, peaks } };
}

/** The frontier of the lowest `size` heights; null if the store lacks a part of it. */
export async function readFrontier(store: Store, size: number): Promise<ListFrontier | null> {
  const peaks: Digest[] = [];
  for (const { level, index } of peakPositions(size)) {
    const peak = await readSubtree(store, level, index);
    if (peak === null) return null;
    peaks.push(peak);
  }
  return { size, peaks };
}

/** Adds what a block knows of its history to a cache for {@link readHistory}: its parent, and the peaks. */
export function rememberHistory(known: Recent<Digest>, { header, history }: ChainState): void {
  const { size, peaks } = history;
  if (size > 0) known.set(`${hashLevel}/${size - 1}`, header.parent as Digest);
  for (const [at, { level, index }] of peakPositions(size).entries())
    known.set(`${level}/${index}`, peaks[at]!);
}

/**
 * Reads everything needed to prove the given heights in a history of `size` heights.
 * @param known - A cache of this store's hashes, which never change.
 */
export async function readHistory(
  store: Store,
  size: number,
  heights: readonly number[],
  known?: Recent<Digest>,
): Promise<History> {
  const asked = new Map<string, readonly [level: number, index: number]>();
  const ask = (level: number, index: number): Digest => {
    asked.set(`${level}/${index}`, [level, index]);
    return zeroDigest;
  };
  // What a proof reads does not depend on the values, so a dry run collects all keys.
  historyProofs(
    {
      hash: (height) => ask(hashLevel, height),
      subtree: (first, count) => ask(levelOf(count), first / count),
    },
    size,
    heights,
  );
  const found = new Map<string, Digest | null>();
  for (const [name, [level, index]] of asked) {
    const digest =
      known?.get(name) ??
      (level === hashLevel
        ? ((await readHeaderHash(store, index)) as Digest | null)
        : await readSubtree(store, level, index));
    if (digest !== null) known?.set(name, digest);
    found.set(name, digest);
  }
  return {
    hash: (height) => found.get(`${hashLevel}/${height}`) ?? null,
    subtree: (first, count) => found.get(`${levelOf(count)}/${first / count}`) ?? null,
  };
}

/** The hash of the final header at a height; null if the store lacks it. */
export function readHeaderHash(store: Store, height: number): Promise<Uint8Array | null> {
  return store.get('history', historyKey(hashLevel, height));
}

function levelOf(count: number): number {
  const level = Math.log2(count);
  assert(Number.isInteger(level), 'a full subtree is asked for');
  return level;
}

async function readSubtree(store: Store, level: number, index: number): Promise<Digest | null> {
  const bytes = await store.get('history', positionKey({ level, index }));
  if (bytes === null) return null;
  return level === 0 ? leafHash(bytes) : (bytes as Digest);
}

function positionKey({ level, index }: HistoryPosition): Uint8Array {
  return historyKey(level === 0 ? hashLevel : level, index);
}

/** The history base below a height, as a snapshot has it; null if the store lacks a part of it. */
export async function readHistoryBaseBytes(
  store: Store,
  height: number,
): Promise<Uint8Array | null> {
  const hashes = await Promise.all(
    basePositions(height).map((position) => store.get('history', positionKey(position))),
  );
  return hashes.every((hash) => hash !== null) ? concatBytes(...hashes) : null;
}

export function historyBaseChanges({ frontier, hashes }: HistoryBase): readonly StoreChange[] {
  return basePositions(frontier.size).map((position, at) => ({
    bucket: 'history',
    key: positionKey(position),
    value: hashes[at]!,
  }));
}

/** The keys of the rows that only the proofs of headers between 0 and `height` need. */
export async function* obsoleteHistory(
  store: Store,
  height: number,
): AsyncGenerator<readonly Uint8Array[]> {
  const kept = new Set(basePositions(height).map((position) => hex(positionKey(position))));
  for (let level = 0; 2 ** level <= height; level++) {
    const from = positionKey({ level, index: 0 });
    const to = positionKey({ level, index: Math.floor(height / 2 ** level) });
    for await (const page of pages(store, 'history', from, to))
      yield page.map(([key]) => key).filter((key) => !kept.has(hex(key)));
  }
}

/**
 * Compares the base of another history with the stored one, whose last header is at `height`.
 * `unknown` means that they agree as far as the base shows, which is not up to that header.
 */
export async function compareHistory(
  store: Store,
  height: number,
  { frontier, hashes }: HistoryBase,
): Promise<Ancestry> {
  let ancestry: Ancestry = 'unknown';
  for (const [at, position] of basePositions(frontier.size).entries()) {
    const own = await store.get('history', positionKey(position));
    if (own === null) continue;
    if (!sameBytes(own, hashes[at]!)) return 'forked';
    if (lastHeightOf(position) === height) ancestry = 'descends';
  }
  return ancestry;
}

/** How another chain relates to the stored final block. */
export type Ancestry = 'descends' | 'forked' | 'unknown';

export function lastHeightOf({ level, index }: HistoryPosition): number {
  return (index + 1) * 2 ** level - 1;
}
