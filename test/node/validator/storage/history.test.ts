// Goal: the proofs and the frontier that are read from the store equal those of the whole list.
// Method: append in batches of any length and compare with the list itself; then read with pieces
// missing.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  appendHashes,
  readFrontier,
  readHistory,
} from '../../../../node/validator/storage/chain/history.ts';
import { sha256, uint64 } from '../../../../protocol/crypto/hash.ts';
import { emptyFrontier, inclusionProof } from '../../../../protocol/merkle/list.ts';
import { historyProofs } from '../../../../protocol/receipt/inclusion.ts';
import { frontierOf } from '../../../support/frontier.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';

const hashes = Array.from({ length: 80 }, (_, height) => sha256(uint64(height)));

async function written(runs: readonly number[]) {
  const store = openMemoryStore();
  let frontier = emptyFrontier;
  let size = 0;
  for (const run of runs) {
    const { changes, after } = appendHashes(frontier, hashes.slice(size, size + run));
    await store.batch(changes, { durable: false });
    frontier = after;
    size += run;
  }
  return { store, frontier, size };
}

test('frontier and proofs match the list at every size, however it was appended', async () => {
  const runs = fc.array(fc.integer({ min: 0, max: 9 }), { maxLength: 8 });
  const law = fc.asyncProperty(runs, async (grown) => {
    const { store, frontier, size: all } = await written(grown);
    expect(frontier).toEqual(frontierOf(hashes.slice(0, all)));
    for (const size of new Set([0, Math.floor(all / 2), all])) {
      expect(await readFrontier(store, size)).toEqual(frontierOf(hashes.slice(0, size)));
      if (size === 0) continue;
      const heights = [0, Math.floor(size / 3), size - 1];
      const proofs = historyProofs(await readHistory(store, size, heights), size, heights);
      for (const height of heights)
        expect(proofs?.get(height)).toEqual(inclusionProof(hashes.slice(0, size), height));
    }
  });
  await fc.assert(law, { numRuns: 60 });
});

test('returns null if the store lacks a piece', async () => {
  const { store } = await written([20]);
  expect(await readFrontier(store, 21)).toBeNull();
  expect(historyProofs(await readHistory(store, 21, [3]), 21, [3])).toBeNull();
});

test("a proof reads a number of pieces that is logarithmic in the history's length", async () => {
  const { store } = await written([80]);
  let reads = 0;
  const counted = {
    ...store,
    get: (...asked: Parameters<typeof store.get>) => {
      reads += 1;
      return store.get(...asked);
    },
  };
  await readHistory(counted, 80, [0]);
  expect(reads).toBeLessThan(12);
});
