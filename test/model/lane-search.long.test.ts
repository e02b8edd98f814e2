// Goal: with one Byzantine validator of four, no reachable state of the real lane logic violates an invariant.
// Method: exhaustive search within bounds. The same search must find planted bugs, and a lie by two validators.

import { expect, test } from 'vitest';
import { someOf } from '../support/effort.ts';
import { bugs } from './lane.ts';
import { type LaneBounds, searchLane } from './lane-search.ts';
import { callWithBug } from './planted-bug.ts';
import type { SearchResult } from './search.ts';

/** The third wave is the first that can reopen a lane without spare seats. */
const plain = (seat: number): LaneBounds => ({ waves: 3, first: 2, byzantine: [[seat]] });
const spare: LaneBounds = { waves: 2, first: 3 };
const sampled: LaneBounds = { waves: 2, first: 1, isSampled: true };

// Seats 0 and 1 are interchangeable, because both are in wave 0 and any two votes are enough.
test.each(someOf([sampled, spare, ...[0, 2, 3].map(plain)]))(
  'the invariants hold for %j',
  (bounds) => {
    const before = process.cpuUsage();
    const { violation, outcomes, states, transitions } = searchLane(bounds);
    const { user, system } = process.cpuUsage(before);
    console.log({ states, transitions, cpuSeconds: (user + system) / 1e6 });
    expect(violation).toBeNull();
    expect(outcomes).toEqual(expect.arrayContaining(['abstained', 'accepted', 'expired']));
  },
);

test('two Byzantine validators can publish a lie', () => {
  const { violation } = searchLane({ ...plain(0), byzantine: [[0, 1]] }, 'correctResult');
  expect(violation?.invariant).toBe('correctResult');
});

test.each([
  { ...bugs.reopened, bounds: plain(0), invariant: 'correctResult' },
  // A table that always needs K + 1 votes has equal rows, so only a sampled lane shows this bug.
  { ...bugs.row, bounds: sampled, invariant: 'correctResult' },
  { ...bugs.proof, bounds: spare, invariant: 'independentVotes' },
  { ...bugs.lateCommit, bounds: spare, invariant: 'blindCommits' },
  { ...bugs.abstention, bounds: spare, invariant: 'honestAbstention' },
  { ...bugs.ended, bounds: spare, invariant: 'finalOutcome' },
])('$invariant fails if $name', ({ bounds, invariant, ...bug }) => {
  const result = callWithBug<SearchResult>(bug, 'lane-search.ts', 'searchLane', bounds, invariant);
  expect(result.violation?.invariant).toBe(invariant);
});
