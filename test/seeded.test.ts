// Goal: a property that names no seed tries the same values in every run.
// Method: draw twice without a seed; another seed must give other values.
import fc from 'fast-check';
import { expect, test } from 'vitest';

test('properties are seeded', () => {
  const values = fc.sample(fc.integer());
  expect(fc.sample(fc.integer())).toEqual(values);
  expect(fc.sample(fc.integer(), { seed: -1 })).not.toEqual(values);
});
