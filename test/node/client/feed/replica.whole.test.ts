// Goal: a replica finds exactly the rows that differ between two versions, in any formats, and fetches only
// those. It applies edits to a table of which it has all rows, or none. A mirror's replica does the same
// on disk, where its files stay bounded.
// Method: compare with maps of rows. The node is a source in memory whose answers end early.
import { readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { emptyVersion, type TextChange } from '../../../../node/client/feed/format-replica.ts';
import { buildPages } from '../../../../node/client/feed/legacy/paged-replica.ts';
import { buildVersion, Replica } from '../../../../node/client/feed/replica.ts';
import type { FeedSource } from '../../../../node/client/feed/source.ts';
import { StoredReplica } from '../../../../node/mirror/stored-replica.ts';
import { StoredTries } from '../../../../node/mirror/stored-tries.ts';
import { TableBlobs } from '../../../../node/program/local-table.ts';
import { LocalTries } from '../../../../node/program/local-tries.ts';
import { bytesOfLines, InvalidRow } from '../../../../protocol/table/row.ts';
import { runTransition } from '../../../../protocol/table/table.ts';
import { trieOf } from '../../../../protocol/table/trie/node.ts';
import { TrieView } from '../../../../protocol/table/trie/view.ts';
import { rowOfLine, viewOfWitness, witnessOf } from '../../../../protocol/table/trie/witness.ts';
import { chance } from '../../../simulation/random.ts';

type Rows = ReadonlyMap<string, string>;
/** A separator of format 2, or undefined for format 1. */
type Format = string | null | undefined;

const random = chance(Number(process.env.SEED ?? 1), 'replica');
const linesOf = (rows: Rows): string[] => [...rows].map(([key, value]) => `["${key}",${value}]`);
const randomKey = (): string => `${random.below(2) * random.below(40)}/${random.below(4_000)}`;
const randomValue = (): string =>
  `"${'é'.repeat(random.below(50) === 0 ? 5_000 : random.below(9))}"`;
const randomEdit = (count: number, deleted: readonly string[] = []): Rows =>
  new Map([
    ...Array.from({ length: count }, () => [randomKey(), randomValue()] as const),
    ...deleted.map((key) => [key, 'null'] as const),
  ]);
const edited = (rows: Rows, edit: Rows): Rows =>
  new Map([...new Map([...rows, ...edit])].filter(([, value]) => value !== 'null'));
const someKeys = (rows: Rows, oneIn: number): string[] =>
  [...rows.keys()].filter(() => random.below(oneIn) === 0);

function newNode() {
  const blobs = new TableBlobs();
  const tries = new LocalTries();
  const sent = { bytes: 0 };
  const source: Pick<FeedSource, 'list' | 'page' | 'witness'> = {
    list: async (_, root) => blobs.get(root)!,
    page: async (_, __, { cid }) => blobs.get(cid)!,
    witness: async (_, root, queries) => {
      const bytes = witnessOf(tries.get(root)!, queries, 60_000);
      sent.bytes += bytes.length;
      return viewOfWitness(root, bytes);
    },
  };
  const publish = async (rows: Rows, format: Format) => {
    if (format === undefined) return { version: 1, ...(await buildPages([linesOf(rows)], blobs)) };
    const nodes = linesOf(rows).map((line) => rowOfLine(line, format));
    const view = new TrieView(format, trieOf(nodes.sort((a, b) => (a.prefix < b.prefix ? -1 : 1))));
    tries.add(view);
    return { version: 1, root: view.root };
  };
  return { source: source as FeedSource, sent, publish };
}

function expectChanges(changes: Iterable<TextChange>, old: Rows, next: Rows): void {
  const expected = [...new Set([...old.keys(), ...next.keys()])]
    .filter((key) => old.get(key) !== next.get(key))
    .map((key) => `${key} ${old.get(key) ?? null} ${next.get(key) ?? null}`);
  const found = [...changes].map(({ key, before, after }) => `${key} ${before} ${after}`);
  expect(found.sort()).toEqual(expected.sort());
}

function onDisk(source: FeedSource) {
  const tries = new StoredTries(new AbortController().signal);
  onTestFinished(() => tries.close());
  const replica = new Replica(
    source,
    undefined,
    (_, blobs) => new StoredReplica(tries, source, blobs),
  );
  return { tries, replica };
}

function runEdit(replica: Replica, at: typeof emptyVersion, edit: Rows) {
  const input = bytesOfLines(linesOf(edit));
  const batch = { cid: replica.blobs.put(input), bytes: input.length };
  const table = new Uint8Array(32);
  const terms = { table, writer: table, timeMs: 0, each: null, isEdit: true, fuel: 1n, rounds: 1 };
  return replica.run(at, runTransition({ ...terms, root: at.root, batch }), null);
}

test.each(['memory', 'disk'])('compares across formats and separators, in %s', async (place) => {
  const { source, publish } = newNode();
  const replica = place === 'disk' ? onDisk(source).replica : new Replica(source);
  let last = { at: emptyVersion, rows: new Map() as Rows };
  const checks: (() => void)[] = [];
  for (const format of [null, null, '/', '/', '/', undefined, undefined, '/', null]) {
    const old = last.rows;
    const rows = edited(old, randomEdit(random.below(600), someKeys(old, 1 + random.below(9))));
    const at = await publish(rows, format);
    const changes = await replica.compare(last.at, at);
    expectChanges(changes, old, rows);
    await replica.keepOnly(at);
    // A caller of `watch` can read the changes at any later time.
    if (place === 'memory') checks.push(() => expectChanges(changes, old, rows));
    last = { at, rows };
  }
  for (const check of checks) check();
});

test.each([null, '/'])(
  'fetches little for one changed row, with the separator %j',
  async (format) => {
    const { source, sent, publish } = newNode();
    const old = new Map(
      Array.from({ length: 3_000 }, (_, at) => [`0/${at}`, `"${'x'.repeat(200)}"`]),
    );
    const next = edited(old, new Map([['0/7', '1']]));
    const from = await publish(old, format);
    const to = await publish(next, format);
    expectChanges(await new Replica(source).compare(from, to), old, next);
    expect(sent.bytes).toBeLessThan(30_000);

    const replica = new Replica(source, (await buildVersion([linesOf(old)], from.root, format))!);
    await replica.compare(from, to);
    await replica.keepOnly(to);
    sent.bytes = 0;
    expectChanges(await replica.compare(emptyVersion, to), new Map(), next);
    expect(sent.bytes).toBe(0);
  },
);

test.each([
  ['memory', true],
  ['memory', false],
  ['disk', true],
  ['disk', false],
])('applies bulk edits in %s, given the rows: %s', async (place, hasRows) => {
  const { source, sent, publish } = newNode();
  let rows = randomEdit(1_000);
  let at = await publish(rows, '/');
  const built = hasRows ? await buildVersion([linesOf(rows)], at.root, '/') : undefined;
  const disk = onDisk(source);
  const replica = place === 'disk' ? disk.replica : new Replica(source, built!);
  if (hasRows) expect(await disk.tries.add([linesOf(rows)], '/')).toEqual(at.root);
  for (const [count, oneIn] of [
    [3, 200],
    [1_500, 5],
    [0, 2],
    [0, 1],
  ] as const) {
    const edit = randomEdit(count, someKeys(rows, oneIn));
    const end = await runEdit(replica, at, edit);
    const next = edited(rows, edit);
    const to = await publish(next, '/');
    expect(end).toMatchObject({ root: to.root });
    expectChanges(await replica.compare(at, to), rows, next);
    await replica.keepOnly(to);
    [rows, at] = [next, to];
  }
  expect(sent.bytes === 0).toBe(hasRows);
});

test('builds no version from a repeated row, a null row or another separator', async () => {
  const rows = randomEdit(20);
  const lines = linesOf(rows);
  const { root } = await newNode().publish(rows, '/');
  expect(await buildVersion([lines], root, '/')).not.toBeNull();
  for (const more of [lines[0]!, '["new",null]'])
    expect(await buildVersion([lines, [more]], root, '/')).toBeNull();
  expect(await buildVersion([lines], root, null)).toBeNull();
});

test('stores no version from a repeated row, a null row, two rows in one line or a long line', async () => {
  const { tries } = onDisk(newNode().source);
  const long = `["long","${'x'.repeat(70_000)}"]`;
  for (const more of [
    '["a",2]',
    '["b",null]',
    '["b",1]\n["c",1]',
    long,
    `["${'k'.repeat(300)}",1]`,
  ])
    await expect(tries.add([['["a",1]'], [more]], '/')).rejects.toThrow(InvalidRow);
  expect(tries.view(await tries.add([['["a",1]'], ['["b",1]']], '/')).top!.rows).toBe(2);
});

/** One partition, which is larger than what is sorted in memory or fetched at once. */
const largeRows = (turn: number, count = 12_000): Rows =>
  new Map(Array.from({ length: count }, (_, at) => [`0/${at}`, `"${`${turn}`.repeat(200)}"`]));

test('on disk, fetches only the sections that differ', async () => {
  const { source, sent, publish } = newNode();
  const { tries, replica } = onDisk(source);
  const old = largeRows(0);
  const next = edited(old, new Map([['0/7', '1']]));
  const from = await publish(old, '/');
  const to = await publish(next, '/');
  expect(await tries.add([linesOf(old)], '/')).toEqual(from.root);
  expectChanges(await replica.compare(from, to), old, next);
  expect(sent.bytes).toBeLessThan(tries.view(to.root).top!.bytes / 4);
});

test('on disk, rejects a node that never sends the requested rows', async () => {
  const { source, publish } = newNode();
  const at = await publish(randomEdit(100), '/');
  const { replica } = onDisk({ ...source, witness: (_, root) => source.witness(1, root, []) });
  await expect(replica.compare(emptyVersion, at)).rejects.toMatchObject({
    code: 'TABLE_ANSWER_WRONG',
  });
});

test('on disk, deletes replaced rows, and notices damaged files', async () => {
  const folder = temporaryFolder('replica');
  const { TMPDIR } = process.env;
  process.env.TMPDIR = folder;
  onTestFinished(async () => {
    if (TMPDIR === undefined) delete process.env.TMPDIR;
    else process.env.TMPDIR = TMPDIR;
    await removeTemporaryFolder(folder);
  });
  const files = () =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.trie'))
      .map((name) => join(folder, name));
  const { source, sent } = newNode();
  const { tries, replica } = onDisk(source);
  let rows = largeRows(0);
  let at = { version: 1, root: await tries.add([linesOf(rows)], '/') };
  // Half of the rows never change, so their chunks have to be moved.
  for (let turn = 1; turn < 40; turn++) {
    const edit = largeRows(turn % 10, 6_000);
    at = { version: 1, root: Object(await runEdit(replica, at, edit)).root };
    rows = edited(rows, edit);
    await replica.keepOnly(at);
  }
  const { segments } = tries.get(at.root).versions;
  const bytes = files().reduce((sum, file) => sum + statSync(file).size, 0);
  expect(bytes).toBeLessThan(segments.end / 2);
  const changes = await replica.compare(emptyVersion, at);
  expectChanges(changes, new Map(), rows);
  expect([sent.bytes, tries.damageBehind(new Error('another cause'))]).toEqual([0, null]);

  const fileCount = files().length;
  const few = { version: 1, root: await tries.add([['["0/1",1]']], '/') };
  const kept = files().map((file) => [file, readFileSync(file)] as const);
  for (const file of files()) truncateSync(file);
  const error = await (async () => [...changes])().catch((thrown: unknown) => thrown);
  expect(tries.damageBehind(error)).toMatchObject({ code: 'MIRROR_UNREACHABLE' });

  // A table that shrinks frees its files, although it writes little.
  for (const [file, bytes] of kept) writeFileSync(file, bytes);
  await replica.keepOnly(few);
  expect([fileCount > 2, files().length <= 2]).toEqual([true, true]);
});
