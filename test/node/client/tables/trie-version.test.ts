// Goal: a client reads a version in format 2 through witnesses, and a lying node gives a typed error.
// Method: a table in memory, served by a fake node that answers as a validator does, or wrongly.
import { describe, expect, test } from 'vitest';
import { openRows, openVersion } from '../../../../node/client/tables/read/version.ts';
import type { TableSession } from '../../../../node/client/tables/session.ts';
import { pagesOf } from '../../../../node/verifier/tables/pages.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import { trieOf } from '../../../../protocol/table/trie/node.ts';
import {
  grains,
  spanQuery,
  type TrieQuery,
  TrieView,
} from '../../../../protocol/table/trie/view.ts';
import {
  answerBytes,
  encodeWitness,
  rowOfLine,
  witnessOf,
} from '../../../../protocol/table/trie/witness.ts';

const table = new Uint8Array(32);
const keyOf = (at: number): string => `p${at % 7}/${at}`;
const lines = Array.from({ length: 9_000 }, (_, at) => `["${keyOf(at)}",${at}]`);

function viewOf(given: readonly string[], separator: string | null = '/'): TrieView {
  const rows = given.map((line) => rowOfLine(line, separator));
  return new TrieView(separator, trieOf(rows.sort((a, b) => (a.prefix < b.prefix ? -1 : 1))));
}
const view = viewOf(lines);
const rows = view.pieces(spanQuery(grains.rows));
const name = { version: 3, root: view.root };

type Answer = (queries: readonly TrieQuery[]) => Uint8Array;
const honest: Answer = (queries) => witnessOf(view, queries, answerBytes);

function nodeOf(answer: Answer) {
  const sizes: number[] = [];
  const witness = async (_table: Uint8Array, _version: number, queries: readonly TrieQuery[]) => {
    const bytes = answer(queries);
    sizes.push(bytes.length);
    return bytes;
  };
  return { ask: { witness } as unknown as TableSession['ask'], sizes };
}

async function exported(node: Pick<TableSession, 'ask'>, of = name): Promise<readonly string[]> {
  const read: string[] = [];
  for await (const page of pagesOf(await openVersion(node, table, of)))
    read.push(...linesOfBytes(page));
  return read;
}

test('an export has every row in path order, and fetches several pages in a request', async () => {
  const node = nodeOf(honest);
  expect(await exported(node)).toEqual(rows.map(({ line }) => line));
  expect(node.sizes).toHaveLength(3);
  const { pages, page, find, pathOf } = await openVersion(node, table, name);
  expect(pages.length).toBeGreaterThan(9);
  expect(linesOfBytes(await page(find(pathOf(keyOf(77)))))).toContain(lines[77]);
  expect(find(pathOf('other/1'))).toBe(-1);
});

test('small answers are continued, and an empty table has no pages', async () => {
  const small: Answer = (queries) => witnessOf(view, queries, 200_000);
  expect(await exported(nodeOf(small))).toHaveLength(lines.length);
  const empty = viewOf([]);
  const node = nodeOf((queries) => witnessOf(empty, queries));
  expect(await exported(node, { version: 0, root: empty.root })).toEqual([]);
});

test('a few rows need neither the outline nor a page', async () => {
  const node = nodeOf(honest);
  const version = await openRows(node, table, name);
  expect(await version.valuesOf([keyOf(5), 'p1/none', 'none'])).toEqual(['5', null, null]);
  const keys = await version.someKeys();
  expect(keys.length).toBeGreaterThan(1);
  expect(await version.valuesOf(keys)).not.toContain(null);
  expect(Math.max(...node.sizes)).toBeLessThan(8_000);
});

describe('a lying node', () => {
  const lies: Record<string, Answer> = {
    'no witness': () => Uint8Array.of(1, 2, 3),
    'another value': () =>
      encodeWitness('/', rows.with(0, rowOfLine(rows[0]!.line!.replace(',', ',1'), '/'))),
    'another separator': (queries) => witnessOf(new TrieView(':', view.top), queries),
    'an omitted row': () => encodeWitness('/', rows.slice(1)),
    'no progress': () => witnessOf(view, []),
  };
  test.each(Object.entries(lies))('sends %s, at once or after its first answer', async (_, lie) => {
    for (const honestCount of [0, 1]) {
      const lying = () => {
        let count = 0;
        return nodeOf((queries) => (count++ < honestCount ? honest : lie)(queries));
      };
      const wrong = { code: 'TABLE_ANSWER_WRONG' };
      await expect(exported(lying())).rejects.toMatchObject(wrong);
      const version = await openRows(lying(), table, name);
      await expect(version.valuesOf([keyOf(5)])).rejects.toMatchObject(wrong);
    }
  });
});

test('a page that has failed can be read again', async () => {
  let isLying = false;
  const node = nodeOf((queries) => (isLying ? new Uint8Array(0) : honest(queries)));
  const { page, pages } = await openVersion(node, table, name);
  isLying = true;
  await expect(page(0)).rejects.toMatchObject({ code: 'TABLE_ANSWER_WRONG' });
  isLying = false;
  expect(await page(0)).toHaveLength(pages[0]!.bytes);
});
