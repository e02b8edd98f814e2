// Goal: comparing two versions in format 2 finds exactly the changed rows, and reads few others.
// Method: seeded changes to tables in memory, compared with their maps.
import { expect, test } from 'vitest';
import { firstChanges } from '../../../../node/client/tables/read/changed-rows.ts';
import { differingRows } from '../../../../node/client/tables/read/trie-changes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { stream } from '../../../../protocol/crypto/stream.ts';
import { all } from '../../../support/nodes/client-answers.ts';
import { type AnyRows, type Separator, viewOf } from '../../../support/tables/trie-model.ts';

const keyOf = (at: number): string => `p${at % 5}/${at}`;
const numbered = (length: number) => new Map(Array.from({ length }, (_, at) => [keyOf(at), at]));

function compare(before: AnyRows, after: AnyRows, separator: Separator) {
  const old = viewOf(before, separator);
  const made = viewOf(after, separator);
  return differingRows(
    async () => old,
    async () => made,
  );
}

test.each([0, 1, 2, 9, 80, 700])('finds the changes to a table of %i rows', async (count) => {
  const random = stream(hash('dev', `changes ${count}`));
  for (const separator of [null, '/', '/1'])
    for (const changeCount of [0, 1, 40]) {
      const before = numbered(count);
      const after = new Map(before);
      for (let at = 0; at < changeCount; at++) {
        const key = keyOf(random.below(2 * count + 2));
        if (random.below(2) === 0) after.delete(key);
        else after.set(key, -1);
      }
      const expected = [...new Set([...before.keys(), ...after.keys()])]
        .map((key) => ({ key, before: before.get(key) ?? null, after: after.get(key) ?? null }))
        .filter((row) => row.before !== row.after);
      const { rows } = await firstChanges(compare(before, after, separator));
      expect([rows.length, new Set(rows)]).toEqual([expected.length, new Set(expected)]);
    }
});

test('reads only the neighbors of a changed row', async () => {
  const before = numbered(2_000);
  const read = await all(compare(before, new Map(before).set(keyOf(7), -1), null));
  expect(read).toContainEqual([keyOf(7), '7', '-1']);
  expect(read.length).toBeLessThan(8);
});
