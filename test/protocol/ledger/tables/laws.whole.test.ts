// Goal: with at most K liars, crashes, partitions and changing seats, a table equals what a simple
// interpreter computes from its batches, and its pages are kept.
// Method: run seeded table lifetimes on a bare ledger, checked after each block. laws.apart.test.ts
// plants a bug for each law.
import { expect, test } from 'vitest';
import { rounds, seedsUpTo } from '../../../support/effort.ts';
import { liveTable } from '../../../support/tables/laws.ts';

test('all laws hold through failures and seat changes', () => {
  const lives = seedsUpTo(rounds(96, 6)).map((seed) => liveTable(seed, rounds(10, 5)));
  expect(lives.flatMap(({ broken }) => broken)).toEqual([]);
  const ends = lives.flatMap((life) => life.ends);
  expect(ends.filter((end) => end === 'done').length).toBeGreaterThan(10);
  expect(new Set(ends).size).toBeGreaterThan(3);
  expect(lives.filter(({ seatSets }) => seatSets > 1).length).toBeGreaterThan(2);
});
