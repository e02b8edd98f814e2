// Goal: the explorer counts and lists collections correctly, and reads only a part of a large table.
// Method: the worker's code reads tables in memory, and the rows that it opens are counted.
import { describe, expect, test } from 'vitest';
import type { OpenedVersion } from '../../node/client/typed/access.ts';
import {
  type RowSelection,
  readCollections,
  scanLimits,
} from '../../pages/explorer/workers/collections.ts';
import { checkedOutline } from '../../pages/explorer/workers/operations.ts';
import { grains } from '../../protocol/table/trie/view.ts';
import { itemsScene } from '../support/definition/scene.ts';

/** Each item has four index entries, which lie in a few large partitions. */
async function tableOf(itemCount: number) {
  const { table, access } = await itemsScene();
  await table.load(
    Array.from({ length: itemCount }, (_, at) => ({
      id: `item ${at}`,
      value: { tag: `${at % 2}`, rank: -at },
    })),
  );
  await table.count(1);
  const opened = await access.latest({});
  const read = { rows: 0 };
  const open: OpenedVersion['open'] = async (queries, known) => {
    const view = await opened.open(queries, known);
    for (const query of queries)
      if (query.grain.rows === grains.rows.rows) read.rows += view.pieces(query).length;
    return view;
  };
  const page = (selection: RowSelection, counted: readonly string[] = [], limit = 20) => {
    read.rows = 0;
    return readCollections({ ...opened, open }, { counted, selection, limit });
  };
  const keysOf = async (selection: RowSelection, limit = 20): Promise<string[]> => {
    const keys: string[] = [];
    for (let pages = 0, after: string | undefined; pages < 100; pages++) {
      const { rows, next } = await page({ ...selection, after }, [], limit);
      expect(read.rows).toBeLessThan(scanLimits.rows + 1_000);
      keys.push(...rows.map(({ key }) => key));
      if (next === null) break;
      after = next;
    }
    return keys;
  };
  return { opened, page, keysOf, read, rowCount: opened.rowCount };
}

const names = ['items', 'firms', 'counters'];
const itemKeys = (count: number) => Array.from({ length: count }, (_, at) => `items:item ${at}`);

describe('a small table', async () => {
  const { opened, page, keysOf } = await tableOf(45);

  test('has exact counts', async () => {
    expect(await page({ collection: 'items' }, names)).toMatchObject({
      counts: [45, 0, 1],
      sampled: null,
      index: 'all',
    });
  });

  test('is listed by id, or by an index', async () => {
    const all = itemKeys(45);
    expect(await keysOf({ collection: 'items', index: null })).toEqual(all.toSorted());
    expect(await keysOf({ collection: 'items', index: 'byRank' })).toEqual(all.toReversed());
    expect(await keysOf({ collection: 'items', index: 'byTag', group: '1' })).toEqual(
      all.filter((_, at) => at % 2 === 1).sort(),
    );
    expect(await keysOf({ collection: 'items', index: 'bySign', group: 'true' })).toHaveLength(44);
    expect(await keysOf({ collection: 'firms' })).toEqual([]);
  });

  test('says whether a former collection still has rows', async () => {
    const task = { counted: [], selection: { collection: 'firms' }, limit: 1 };
    expect((await readCollections(opened, { ...task, sources: ['items'] })).isMoving).toBe(true);
    expect((await readCollections(opened, { ...task, sources: ['gone'] })).isMoving).toBe(false);
  });

  test('refuses an index that has not been built', async () => {
    await expect(page({ collection: 'items', index: 'other' })).rejects.toThrow('index-incomplete');
  });
});

describe('a large table', async () => {
  const { page, keysOf, read, rowCount } = await tableOf(4_400);

  test('has estimates from a sample, which large partitions do not distort', async () => {
    const { counts, sampled } = await page({ collection: 'items' }, names);
    expect(rowCount).toBeGreaterThan(scanLimits.rows);
    expect(sampled).toBe(512);
    expect(Math.abs(counts[0]! - 4_400)).toBeLessThan(rowCount / 20);
    expect(read.rows).toBeLessThan(rowCount / 4);
  });

  test('is searched in limited steps, which miss and repeat no row', async () => {
    const keys = await keysOf({ collection: 'items', index: null }, 500);
    expect(keys.sort()).toEqual(itemKeys(4_400).sort());
    expect(await page({ collection: 'counters' })).toMatchObject({ next: expect.any(String) });
    expect(await keysOf({ collection: 'counters' })).toEqual(['counters:all']);
  });
});

test('a program that only poses as a definition is rejected', () => {
  const outline = { operations: { pay: 'transaction' }, indexes: { accounts: [] } } as const;
  expect(checkedOutline(outline)).toBe(outline);
  for (const other of [null, { ...outline, indexes: { accounts: 7 } }])
    expect(() => checkedOutline(other as never)).toThrow('does not describe a definition');
});
