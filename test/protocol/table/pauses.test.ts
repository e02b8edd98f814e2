// Goal: no writer or reader can make table work run long without a pause, and pauses change no result.
// Method: count the rules that work reaches between two requests to its host, such as parsed values (Z2)
// and hashed branches (Z102). Compare the functions that pause with those that do not.
import { afterEach, expect, test, vi } from 'vitest';
import type { ApiDeps } from '../../../node/validator/api/dependencies.ts';
import { hasPage, tableReader } from '../../../node/validator/api/table-pages.ts';
import { observeMarks } from '../../../protocol/assert.ts';
import { sameBytes, utf8 } from '../../../protocol/bytes.ts';
import { codec, tryDecode } from '../../../protocol/codec/codec.ts';
import { bytesUpTo, type Shape, struct, uint } from '../../../protocol/codec/schema.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { isDue, mapPaced, unpaced } from '../../../protocol/pace.ts';
import type { TableWork } from '../../../protocol/table/host.ts';
import { emptyTableList } from '../../../protocol/table/legacy/page.ts';
import { decodeLines, encodeLines } from '../../../protocol/table/lines.ts';
import { bytesOfLines, linesOfBytes } from '../../../protocol/table/row.ts';
import { runTransition } from '../../../protocol/table/table.ts';
import { OrderRows } from '../../../protocol/table/transact/rows.ts';
import { applyChanges, withChanges } from '../../../protocol/table/trie/changes.ts';
import { TrieOverlay } from '../../../protocol/table/trie/overlay.ts';
import { outlineQuery, pagesOfOutline } from '../../../protocol/table/trie/pages.ts';
import { emptyTrieRoot } from '../../../protocol/table/trie/patch.ts';
import { inPathOrder } from '../../../protocol/table/trie/path.ts';
import { grains, spanQuery } from '../../../protocol/table/trie/view.ts';
import { checkWitness, witnessOf } from '../../../protocol/table/trie/witness.ts';
import { TableHost } from '../../support/tables/model.ts';
import { deepChain, numberedRows, viewOf } from '../../support/tables/trie-model.ts';

afterEach(() => {
  observeMarks(null);
  vi.restoreAllMocks();
});

/** How often work reaches a rule: in all, and at most between two requests. */
function measure<T>(rule: string, work: TableWork<T>, host = new TableHost()) {
  const counts = { all: 0, most: 0 };
  const next: TableWork<T>['next'] = (...reply) => {
    const before = counts.all;
    observeMarks((line) => (counts.all += Number(line === rule)));
    const step = work.next(...reply);
    observeMarks(null);
    counts.most = Math.max(counts.most, counts.all - before);
    return step;
  };
  return { result: host.run({ next } as TableWork<T>), ...counts };
}

const chain = deepChain();
const partitions = [...'abcdef'];
const deepRows = new Map(
  partitions.flatMap((one) =>
    [...chain.rows.keys()].filter((key) => key.length < 200).map((key) => [one + key, 1] as const),
  ),
);
const deepKeys = partitions.map((one) => `${one}${chain.key.slice(0, 198)}}`);
const deep = viewOf(deepRows, '/');
const deepRoot = deep.root;

test.each([
  [1, emptyTableList.cid],
  [2, emptyTrieRoot],
])('format %i pauses between the long lines of a batch and of an output', (_, root) => {
  const host = new TableHost();
  const line = `["k","${'x'.repeat(16_000)}"]\n`;
  host.program = () => ({ kind: 'ok', value: utf8(`>${line}`.repeat(40)), fuel: 1n });
  const zero = new Uint8Array(32);
  const terms = {
    table: zero,
    writer: zero,
    timeMs: 0,
    each: null,
    isEdit: false,
    fuel: 1n,
    rounds: 1,
  };
  const work = runTransition({ ...terms, root, batch: host.batch(utf8(line.repeat(40))) });
  const { result, all, most } = measure('Z2', work, host);
  expect(result).toMatchObject({ failure: { code: 'STEP_OUTPUT', key: 'k' } });
  expect(all).toBe(80);
  expect(most).toBeLessThanOrEqual(3);
});

test('lines have the same contents and errors wherever their bytes are cut', () => {
  const { below } = stream(hash('dev', 'lines'));
  const endOf = (read: () => string[]): string => {
    try {
      return JSON.stringify(read());
    } catch (error) {
      return `${error}`;
    }
  };
  const letters = ['\n', 'a', 'é', '\ufeff', '\u{1f600}'];
  const kinds = new Set<string>();
  for (let round = 0; round < 300; round++) {
    const odd = Array.from({ length: 8 }, () => letters[below(5)]).join('');
    const bytes = utf8(`\n${'a'.repeat(65_530 - below(8))}${odd}${below(4) ? '\n' : ''}`);
    if (below(3) === 0) bytes[65_532 + below(8)] = [0x80, 0xf0][below(2)]!;
    const countMax = below(8);
    const expected = endOf(() => linesOfBytes(bytes, countMax));
    expect(endOf(() => unpaced(decodeLines(bytes, countMax)))).toBe(expected);
    kinds.add(expected[0] === '[' ? 'valid' : expected);
  }
  expect(kinds.size).toBe(4);
  const lines = Array.from({ length: 99 }, () => 'é'.repeat(below(4_000)));
  expect(sameBytes(unpaced(encodeLines(lines)), bytesOfLines(lines))).toBe(true);
  expect([...decodeLines(utf8(`${'a'.repeat(2 ** 20)}\n`))].length).toBeGreaterThanOrEqual(16);
});

test('a loop makes up for the pauses that the work in it has skipped', () => {
  unpaced(mapPaced(new Array(2_000), String));
  expect([isDue(), isDue()]).toEqual([true, false]);
});

test('a long encoding is still refused unless it is canonical', () => {
  const rounded: Shape<number> = { ...uint(9), read: () => 0 };
  const format = codec('long', 2 ** 25, struct({ rounded, bytes: bytesUpTo(2 ** 24) }));
  const bytes = new Uint8Array(2 ** 24);
  const isAccepted = (rounded: number) =>
    tryDecode(format, format.encode({ rounded, bytes })) !== null;
  expect([isAccepted(0), isAccepted(1)]).toEqual([true, false]);
});

test('a few changes of deep rows are hashed with pauses', () => {
  const changes = deepKeys
    .map((key) => ({ path: deep.pathOf(key), line: `["${key}",2]` }))
    .sort(inPathOrder);
  const { result, all, most } = measure('Z102', applyChanges(deep, changes));
  expect(result!.digest).toBe(withChanges(deep.top, changes, deep.open)!.digest);
  expect(all).toBeGreaterThan(9_000);
  expect(most).toBeLessThan(4_000);
});

test('a witness is checked with pauses', () => {
  const witness = witnessOf(deep, [spanQuery(grains.rows)]);
  const { result, most } = measure('Z102', checkWitness(deepRoot, witness));
  expect(result!.top!.rows).toBe(deepRows.size);
  expect(most).toBeLessThan(256);
});

test('the API lists the pages of deep keys with pauses, and finds the changed ones', async () => {
  const pages = pagesOfOutline(deep);
  expect([...deep.pacedPieces(outlineQuery)].length).toBeGreaterThan(pages.length / 1_024);
  const node = { tables: { openTrie: async () => deep } } as unknown as ApiDeps['node'];
  const listed = await tableReader(node)
    .of({ root: deepRoot })
    .pages({ table: deepRoot, root: deepRoot }, new AbortController().signal);
  expect([listed.length, listed.at(pages.length)]).toEqual([pages.length, undefined]);
  for (const index of [0, 1, 4_321, pages.length - 1]) {
    const page = pages[index]!;
    expect(listed.at(index)).toEqual(page);
    const asked = [page, { ...page, cid: deepRoot }, { ...page, prefix: `${page.prefix}0` }];
    expect(asked.map((one) => hasPage(listed, one))).toEqual([true, false, false]);
  }
});

function deepOrderRows(): OrderRows {
  return new OrderRows({ overlay: new TrieOverlay(deepRoot, null, deep), hintBytes: 0 });
}

test('a range applies the earlier writes with pauses', () => {
  const rows = deepOrderRows();
  rows.write([...numberedRows(5_000, '1', 'p/')]);
  const range = rows.pacedRange({ prefix: 'p/', from: 'p/', limit: 2 }, [['p/', '2']]);
  const { result, most } = measure('Z100', range);
  expect(result!.lines).toEqual(['["p/",2]', '["p/0",1]']);
  expect(most).toBeLessThanOrEqual(1_024);
});
