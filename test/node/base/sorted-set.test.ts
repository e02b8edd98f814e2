// Goal: a sorted set has the same members as a plain set, in ascending order from any starting point.
// Method: apply seeded sequences of additions and deletions, long enough to split and empty its chunks.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { SortedSet } from '../../../node/base/sorted-set.ts';

test('agrees with a plain set that is sorted', () => {
  const member = fc.integer({ min: 0, max: 3_000 });
  const run = fc.record({
    isAdded: fc.boolean(),
    first: member,
    count: fc.integer({ min: 1, max: 1_500 }),
    step: fc.constantFrom(1, -1, 7),
  });
  const property = fc.property(fc.array(run), member, (runs, least) => {
    const set = new SortedSet<number>();
    const model = new Set<number>();
    for (const { isAdded, first, count, step } of runs)
      for (let at = 0; at < count; at++)
        for (const one of [set, model]) one[isAdded ? 'add' : 'delete'](first + at * step);
    const sorted = [...model].sort((a, b) => a - b);
    expect([...set.from()].join()).toBe(sorted.join());
    expect([...set.from(least)].join()).toBe(sorted.filter((one) => one >= least).join());
    expect(set.isEmpty).toBe(model.size === 0);
  });
  fc.assert(property, { seed: 34, numRuns: 50 });
});
