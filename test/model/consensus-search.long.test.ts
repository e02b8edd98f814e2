// Goal: within the bounds, no schedule and no Byzantine seat makes the real consensus engines disagree.
// Method: explore every reachable state. The twins have two Byzantine seats, or a planted bug.
import { expect, test } from 'vitest';
import { someOf } from '../support/effort.ts';
import { forgottenVotes, uncheckedGap } from './consensus-bugs.ts';
import { type Bounds, searchConsensus } from './consensus-search.ts';
import { callWithBug } from './planted-bug.ts';
import type { SearchResult } from './search.ts';

const twoViews: Bounds = { views: 2, byzantine: [0], restarts: true, singleMessages: false };

// spec/model/README.md lists these counts.
const searches = [
  // Views, Byzantine seat, restarts, single messages, network states, engine states.
  [1, 0, true, true, 97, 6_494],
  [2, 0, true, false, 6_577, 6_232],
  [1, 1, false, true, 482, 188_868],
  [2, 1, true, false, 32_130, 47_348],
  [2, 2, true, false, 49_617, 266_868],
  [3, 0, false, false, 1_479_489, 37_528],
] as const;

test.each(someOf(searches, 2))(
  'no violation up to view %i if seat %i is Byzantine',
  (views, seat, restarts, singleMessages, states, engineStates) => {
    const result = searchConsensus({ views, byzantine: [seat], restarts, singleMessages });
    expect(result).toMatchObject({ violation: null, finalHeight: views, states, engineStates });
  },
);

test('finds a fork with two Byzantine seats', () => {
  const { violation } = searchConsensus({ ...twoViews, views: 1, byzantine: [0, 1] });
  expect(violation?.invariant).toBe('agreement');
});

test.each([
  {
    ...uncheckedGap,
    bounds: { ...twoViews, byzantine: [2], restarts: false },
    violates: 'agreement',
  },
  { ...forgottenVotes, bounds: twoViews, violates: 'noEvidence' },
])('finds a violation of $violates if $name', ({ bounds, violates, ...bug }) => {
  const result = callWithBug<SearchResult>(bug, 'consensus-search.ts', 'searchConsensus', bounds);
  expect(result.violation?.invariant).toBe(violates);
});
