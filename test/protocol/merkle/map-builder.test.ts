// Goal: the builder produces the same tree as updates do, whether its bins are empty or full.
// Method: give both the same entries, and then the same changes.
import { expect, test } from 'vitest';
import { utf8 } from '../../../protocol/bytes.ts';
import { emptyMap, mapChanges, mapRoot, mapSize, mapUpdate } from '../../../protocol/merkle/map.ts';
import { mapBuilder } from '../../../protocol/merkle/map-builder.ts';

test.each([0, 1, 2, 3, 100, 3_000])(
  'the builder matches updates for a map of %i entries',
  (count) => {
    const entries = Array.from({ length: count }, (_, at) => ({
      key: utf8(`key ${at}`),
      value: utf8('v'.repeat(at % 200)),
    }));
    const builder = mapBuilder();
    for (const { key, value } of entries) builder.add(key, value);
    const [built, updated] = [builder.finish(), mapUpdate(emptyMap, entries)];
    expect([mapRoot(built), mapSize(built)]).toEqual([mapRoot(updated), count]);
    const changes = [
      { key: utf8('key 0'), value: null },
      { key: utf8('further'), value: utf8('1') },
    ];
    const later = mapUpdate(built, changes);
    expect(mapRoot(later)).toEqual(mapRoot(mapUpdate(updated, changes)));
    expect(mapChanges(updated, later), 'twin').toHaveLength(count === 0 ? 1 : 2);
  },
);

test('a duplicate key throws', () => {
  const builder = mapBuilder();
  for (const value of ['a', 'b']) builder.add(utf8('key'), utf8(value));
  expect(builder.finish).toThrow('two keys have two paths');
});
