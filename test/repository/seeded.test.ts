// Goal: a property test without an explicit seed tries the same values in every run.
// Method: sample twice without a seed. A different seed must give different values.
import fc from 'fast-check';
import { expect, test } from 'vitest';

test('properties are seeded', () => {
  const values = fc.sample(fc.integer());
  expect(fc.sample(fc.integer())).toEqual(values);
  expect(fc.sample(fc.integer(), { seed: -1 })).not.toEqual(values);
});
