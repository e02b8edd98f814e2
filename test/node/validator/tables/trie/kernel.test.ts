// Goal: the trie kernel has the results of the reference or declines, and each of its calls is short.
// Method: apply the same seeded changes to a trie in memory, and with the kernel to real files. The
// reference reads those files, and writes some of their versions.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import { hasClang } from '../../../../../node/authoring/languages/c.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../../../node/base/temporary.ts';
import { driveTable, TableBlobs } from '../../../../../node/program/local-table.ts';
import { placeOfStub } from '../../../../../node/sandbox/trie/chunks.ts';
import { OpenFiles, Segments } from '../../../../../node/validator/tables/trie/store/segments.ts';
import {
  bucketsOf,
  TrieVersions,
  updateBuckets,
} from '../../../../../node/validator/tables/trie/store/versions.ts';
import { buildTrieKernel, trieKernelPath } from '../../../../../programs/runtime/trie/build.ts';
import { AssertionError } from '../../../../../protocol/assert.ts';
import { sameBytes, utf8 } from '../../../../../protocol/bytes.ts';
import { hash } from '../../../../../protocol/crypto/hash.ts';
import { type Stream, stream } from '../../../../../protocol/crypto/stream.ts';
import { unpaced } from '../../../../../protocol/pace.ts';
import type { UpdateRequest } from '../../../../../protocol/table/host.ts';
import { bytesOfLines } from '../../../../../protocol/table/row.ts';
import {
  applyByShortcuts,
  type RowChange,
  withChanges,
} from '../../../../../protocol/table/trie/changes.ts';
import { isSameTrie, TrieNode, trieRoot } from '../../../../../protocol/table/trie/node.ts';
import { changesIn } from '../../../../../protocol/table/trie/patch.ts';
import {
  allPaths,
  bucketIndexOf,
  inPathOrder,
  sideOf,
  triePathOf,
} from '../../../../../protocol/table/trie/path.ts';
import { grains, pathQuery, spanQuery, TrieView } from '../../../../../protocol/table/trie/view.ts';
import { witnessOf } from '../../../../../protocol/table/trie/witness.ts';
import { rounds } from '../../../../support/effort.ts';
import {
  deepChain,
  drawOddKey,
  numberedRows,
  type Separator,
  separators,
} from '../../../../support/tables/trie-model.ts';

const folder = temporaryFolder('trie-kernel');
const files = new OpenFiles();
afterAll(() => {
  files.close();
  return removeTemporaryFolder(folder);
});
let storeCount = 0;
const seed = Number(process.env.SEED ?? 1);

type Rows = Iterable<readonly [key: string, value: unknown]>;

const changesOf = (rows: Rows, separator: Separator = '/'): RowChange[] =>
  [...new Map(rows)]
    .map((row) => ({ path: triePathOf(row[0], separator), line: JSON.stringify(row) }))
    .sort(inPathOrder);
const listOf = (changes: readonly RowChange[]) => bytesOfLines(changes.map(({ line }) => line));
const changed = (top: TrieNode | null, changes: readonly RowChange[]) =>
  withChanges(top, changes, (node) => node);

function newStore(separator: Separator = '/'): TrieVersions {
  const segments = new Segments(join(folder, `${storeCount++}`), files, 2 ** 22);
  return new TrieVersions(segments, separator, [], () => {});
}

function drawKey(random: Stream, separator: Separator): string {
  const { below } = random;
  if (below(3) === 0) return drawOddKey(random, separator);
  if (below(2) === 0) return `p${below(3)}${separator ?? ''}${below(300)}`;
  // Up to 200 bytes, either in the partition or after it.
  const long = ['éé', '\u{1f600}', '語a'][below(3)]!.repeat(below(48)) + 'x'.repeat(1 + below(4));
  return below(2) === 0 ? long + (separator ?? '') : (separator ?? '') + long;
}

/** Returns what has differed from the reference. */
function differences(separator: Separator, kernelSeparator: Separator): string[] {
  const random = stream(hash('dev', 'trie kernel', seed, `${separator}`));
  const { below } = random;
  const { kernel, chunks, segments } = newStore(kernelSeparator);
  const found = new Set<string>();
  const keys = ['first'];
  const anyKey = () => (below(2) === 0 ? keys[below(keys.length)]! : drawKey(random, separator));
  const anyValue = () =>
    below(4) === 0 ? null : 'v'.repeat(below(below(60) === 0 ? 16_383 : 140));
  let model: TrieNode | null = null;
  let top: TrieNode | null | undefined = null;
  for (let round = 1; round <= rounds(600, 50); round++) {
    const length = 1 + below(below(4) === 0 ? 200 : 8);
    const rows = new Map(Array.from({ length }, () => [anyKey(), anyValue()]));
    keys.push(...rows.keys());
    if (round % 23 === 0) for (const key of keys.splice(1 + below(2))) rows.set(key, null);
    const changes = changesOf(rows, separator);
    const buckets = Map.groupBy(changes, ({ path }) => bucketIndexOf(path));
    const parts = unpaced(kernel.split(listOf(changes)));
    if (parts?.size !== buckets.size) return ['buckets'];
    for (const [bucket, own] of buckets)
      if (!sameBytes(parts.get(bucket) ?? utf8(''), listOf(own))) return ['buckets'];

    model = changed(model, changes);
    if (below(5) > 0) top = unpaced(kernel.update(top, listOf(changes)));
    else top = model && chunks.save(withChanges(top, changes, chunks.open)!);
    if (top && below(4) === 0)
      top = kernel.relocate(top, below(segments.end), chunks.writeCount + 20);
    if (top === undefined || !isSameTrie(model, top)) return ['root'];
    if (top === null) continue;

    const expected = new TrieView(separator, model);
    const paths = Array.from({ length: 12 }, () => expected.pathOf(anyKey()));
    for (const path of paths.filter((one) => sideOf(one, top!) === 0)) {
      const { row, depth } = expected.find(path);
      const own = kernel.find(top, path);
      if (own?.depth !== depth || own.row?.line !== row?.line) found.add('lookup');
    }
    const stored = new TrieView(separator, top, chunks.open);
    const range = spanQuery(grains.rows, { from: paths[0]!, to: null }, 20);
    const linesIn = (view: TrieView) =>
      view
        .pieces(range)
        .map(({ line }) => line)
        .join();
    if (linesIn(stored) !== linesIn(expected)) found.add('range');
    const queries = [range, pathQuery(paths[1]!)];
    if (!sameBytes(witnessOf(stored, queries), witnessOf(expected, queries))) found.add('proof');
  }
  return [...found];
}

test.each([...separators, '"'])('it matches the reference with the separator %j', (separator) => {
  expect(differences(separator, separator)).toEqual([]);
});

test('twin: it does not with another separator', () => {
  expect(differences('::', ':')).not.toEqual([]);
});

test('it writes and relocates the same bytes as the reference', () => {
  const own = newStore();
  const { chunks, segments } = newStore();
  const bytesOf = (of: Segments): string => {
    const bytes = Buffer.alloc(of.end);
    expect(of.read({ offset: 0, length: of.end }, bytes)).toBe(true);
    return bytes.toString('latin1');
  };
  let top: TrieNode | null = null;
  for (const rows of [
    numberedRows(700, 1),
    numberedRows(9, 'x'.repeat(3_000)),
    numberedRows(99, null),
  ]) {
    const changes = changesOf(rows);
    const updated = unpaced(own.kernel.update(top, listOf(changes)))!;
    top = chunks.save(withChanges(top, changes, chunks.open)!);
    const limits = [segments.end / 2, chunks.writeCount + 30] as const;
    top = chunks.relocate(top, ...limits);
    expect(own.kernel.relocate(updated, ...limits)!.place).toEqual(top.place);
  }
  expect(bytesOf(own.segments)).toBe(bytesOf(segments));
});

test('it declines a damaged list, unless the reference has the same result', () => {
  const { below } = stream(hash('dev', 'damaged lists', seed));
  const { kernel, chunks } = newStore();
  const model = changed(null, changesOf(numberedRows(9, 1, 'p/')))!;
  const top = chunks.save(model);
  const rows = { 'p/1': null, 'p/2': 'é', 'p/"': 3, 'p/é\n': 4 };
  const bytes = [...utf8('"\\\n[],/12u\0'), 0xc3, 0xff];
  const outcomes = new Set<boolean>();
  for (let round = 0; round < rounds(20_000, 1_000); round++) {
    const list = listOf(changesOf(Object.entries(rows)));
    for (let count = 1 + below(2); count > 0; count--)
      list[below(list.length)] = bytes[below(bytes.length)]!;
    const updated = unpaced(kernel.update(top, list));
    outcomes.add(updated === undefined);
    if (updated === undefined) continue;
    const expected = changed(model, unpaced(changesIn(list, '/', allPaths)));
    expect(isSameTrie(updated, expected)).toBe(true);
  }
  expect(outcomes.size).toBe(2);
});

test.each([
  ['a repeated key', '["a",1]\n["a",2]\n'],
  ['keys out of order', '["/b",1]\n["/a",1]\n'],
  ['a line without an end', '["/a",1]\n["/b",1]'],
  ['an empty line', '\n'],
  ['a key that is too long', `["/${'k'.repeat(200)}",1]\n`],
  ['such a key with an escape', `["/\\n${'k'.repeat(199)}",1]\n`],
  ['a line that is too long', `["a","${'x'.repeat(40_000)}"]\n`],
])('it declines %s', (_, text) => {
  const { kernel } = newStore();
  expect(unpaced(kernel.split(utf8(text)))).toBeUndefined();
  expect(unpaced(kernel.update(null, utf8(text)))).toBeUndefined();
});

test('a lane leaves all of a list with a repeated path to the reference', async () => {
  const store = newStore();
  const view = store.laneView(store.get(trieRoot('/', null))!);
  const changes = changesOf(numberedRows(9, 1));
  const { signal } = new AbortController();
  const host = {
    blobs: new TableBlobs(),
    sandbox: null,
    updateBuckets: (request: UpdateRequest) => updateBuckets(request, signal),
  };
  const restOf = async (all: readonly RowChange[]) =>
    (await driveTable(applyByShortcuts(view, all), host)).rest.length;
  expect([await restOf(changes), await restOf([changes[0]!, ...changes])]).toEqual([0, 10]);
});

const chain = deepChain();
const deepKeys = [...'abcdef'].map((one) => `${one}${chain.key.slice(0, 198)}}`);
const deepRows = [...'abcdef'].flatMap((one) =>
  [...chain.rows.keys()].filter((key) => key.length < 200).map((key) => [one + key, 1] as const),
);

test.each<[string, Rows, Rows]>([
  ['one large partition', [], numberedRows(20_000, 'x'.repeat(150), 'p/')],
  ['a few deep rows', deepRows, deepKeys.map((key) => [key, 2])],
])('it changes and relocates %s in short calls', (_, before, after) => {
  const { kernel, segments, chunks } = newStore();
  const first = changesOf(before);
  const second = changesOf(after);
  const base = unpaced(kernel.update(null, listOf(first)))!;
  const appends = vi.spyOn(segments, 'append');
  const work = kernel.update(base, listOf(second));
  let next = work.next();
  for (let pauses = 1; !next.done; next = work.next())
    expect(appends.mock.calls.length).toBe(pauses++);
  const top = next.value!;
  const model = new TrieView('/', changed(changed(null, first), second));
  expect(isSameTrie(top, model.top)).toBe(true);
  expect(kernel.find(top, second[0]!.path)!.depth).toBe(model.find(second[0]!.path).depth);
  expect(kernel.relocate(top, segments.end, chunks.writeCount + 2 ** 20)).toBeDefined();
  const lengths = appends.mock.calls.map(([bytes]) => bytes.length);
  expect(Math.max(...lengths)).toBeLessThan(1.25 * 2 ** 20);
  // Twin: a single call would have been longer.
  expect(lengths.slice(0, -1).reduce((a, b) => a + b)).toBeGreaterThan(1.25 * 2 ** 20);
});

test('it declines a chunk that is damaged or belongs to another stub', () => {
  const { kernel, chunks } = newStore();
  const changes = changesOf(numberedRows(3, 1, 'p/'));
  const top = chunks.save(changed(null, changes)!);
  const other = chunks.save(changed(null, changesOf(numberedRows(3, 1, 'q/')))!);
  const place = placeOfStub(top)!;
  for (const given of [
    place,
    other.place,
    { ...place, offset: 1 },
    { ...place, offset: 2 ** 40 },
  ]) {
    const stub = TrieNode.stub(top, given);
    const results = [
      kernel.find(stub, changes[0]!.path),
      unpaced(kernel.update(stub, listOf(changes))),
    ];
    expect(results.map(Boolean)).toEqual([given === place, given === place]);
  }
});

test('its cache returns no chunk of another table, or of a write that has failed', () => {
  const stores = [newStore(), newStore()];
  vi.spyOn(stores[0]!.segments, 'append').mockImplementationOnce(() => {
    throw new Error('full');
  });
  expect(() => unpaced(stores[0]!.kernel.update(null, utf8('["a",9]\n')))).toThrow('full');
  for (const [value, { kernel, chunks }] of stores.entries()) {
    const top = chunks.save(changed(null, changesOf([['a', value]]))!);
    expect(kernel.find(top, top.prefix)!.row!.line).toBe(`["a",${value}]`);
  }
});

test('its cache forgets a chunk after at most 64 MiB of others', () => {
  const { kernel, segments } = newStore();
  const top = unpaced(kernel.update(null, utf8('["a",1]\n')))!;
  const reads = vi.spyOn(segments, 'read');
  const lookUp = () => [kernel.find(top, top.prefix)!.row!.line, reads.mock.calls.length];
  expect(lookUp()).toEqual(['["a",1]', 0]);
  const other = newStore();
  other.segments.append = () => 0;
  const list = listOf(changesOf(numberedRows(16, 'x'.repeat(2_000))));
  for (let bytes = 0; bytes < 2 ** 26; bytes += list.length)
    unpaced(other.kernel.update(null, list));
  expect(lookUp()).toEqual(['["a",1]', 1]);
});

test('the store refuses to break its invariants', async () => {
  const store = newStore();
  const top = store.chunks.save(changed(null, changesOf([['a', 1]]))!);
  const root = trieRoot('/', top);
  const buckets = bucketsOf([top]);
  expect(store.put(root, buckets).top).toBe(top);
  expect(() => store.put(trieRoot(null, top), buckets)).toThrow(AssertionError);
  expect(() => store.put(root, buckets.toReversed())).toThrow(AssertionError);
  const { segments } = store;
  await expect(segments.flush([{ root, offset: segments.end, length: 1 }])).rejects.toThrow(
    AssertionError,
  );
  await expect(segments.removeOldest()).rejects.toThrow(AssertionError);
});

test('kernel.wasm is built from its source', async (context) => {
  if (!hasClang()) context.skip('clang is missing');
  expect(sameBytes(readFileSync(trieKernelPath), await buildTrieKernel())).toBe(true);
});
