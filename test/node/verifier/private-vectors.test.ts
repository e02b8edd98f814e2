// Goal: the format of private fields never changes, and the library agrees with its specification.
// Method: a second implementation computes the vectors, which must equal the file. `UPDATE_VECTORS=1`
// rewrites the file; released cases must not change. The Python package and programs meet the same cases.
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { hideField, openField } from '../../../node/client/tables/private-fields.ts';
import { checkOpening } from '../../../node/verifier/tables/opening.ts';
import { privateVectors } from '../../support/spec/private-vectors.ts';

const file = new URL('../../../spec/vectors/private-fields.json', import.meta.url);
const results: Readonly<Record<string, string>> = {
  PRIVATE_FIELD_INVALID: 'malformed',
  PRIVATE_FIELD_MISMATCH: 'rejected',
  PRIVATE_FIELD_UNREADABLE: 'unreadable',
};
const resultOf = (work: () => unknown): Promise<unknown> =>
  Promise.resolve()
    .then(work)
    .catch((error) => results[error.code] ?? error);

test('the file has the vectors', () => {
  const text = `${JSON.stringify(privateVectors, null, 2)}\n`;
  if (process.env.UPDATE_VECTORS === '1') writeFileSync(file, text);
  expect(readFileSync(file, 'utf8')).toBe(text);
});

test.each(privateVectors.hidden)('hides and reads $name', async (one) => {
  const { groupKey, place, variant, salt, stored } = one;
  expect(await hideField(groupKey, place, JSON.parse(one.json), { variant })).toEqual(stored);
  const value = JSON.parse(one.canonical);
  expect(await openField(groupKey, place, stored)).toEqual({ ...place, salt, value });
});

test.each(privateVectors.openings)('the check of $name gives $gives', async (one) => {
  const check = () => checkOpening(one.place, one.stored, JSON.parse(one.opening));
  expect(await resultOf(check)).toBe(one.gives);
});

test.each(privateVectors.boxes)('reads or refuses $name', async (one) => {
  expect(await resultOf(() => openField(one.groupKeys, one.place, one.stored))).toEqual(one.gives);
});
