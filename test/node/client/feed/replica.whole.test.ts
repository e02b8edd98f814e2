// Goal: a replica finds exactly the rows that differ between two versions, in any formats, and fetches only
// those. It applies edits to a table of which it has all rows, or none.
// Method: compare with maps of rows. The node is a source in memory whose answers end early.
import { expect, test } from 'vitest';
import { emptyVersion, type TextChange } from '../../../../node/client/feed/format-replica.ts';
import { buildPages } from '../../../../node/client/feed/paged-replica.ts';
import { buildVersion, Replica } from '../../../../node/client/feed/replica.ts';
import type { FeedSource } from '../../../../node/client/feed/source.ts';
import { TableBlobs } from '../../../../node/program/local-table.ts';
import { LocalTries } from '../../../../node/program/local-tries.ts';
import { bytesOfLines } from '../../../../protocol/table/row.ts';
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

test('compares versions through every change of format and separator', async () => {
  const { source, publish } = newNode();
  const replica = new Replica(source);
  let last = { at: emptyVersion, rows: new Map() as Rows };
  const checks: (() => void)[] = [];
  for (const format of [null, null, '/', '/', '/', undefined, undefined, '/', null]) {
    const old = last.rows;
    const rows = edited(old, randomEdit(random.below(600), someKeys(old, 1 + random.below(9))));
    const at = await publish(rows, format);
    const changes = await replica.compare(last.at, at);
    await replica.keepOnly(at);
    checks.push(() => expectChanges(changes, old, rows));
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

test.each([true, false])('applies bulk edits, given the rows: %s', async (hasRows) => {
  const { source, sent, publish } = newNode();
  let rows = randomEdit(1_000);
  let at = await publish(rows, '/');
  const built = hasRows ? await buildVersion([linesOf(rows)], at.root, '/') : undefined;
  const replica = new Replica(source, built!);
  for (const [count, oneIn] of [
    [3, 200],
    [1_500, 5],
    [0, 2],
    [0, 1],
  ] as const) {
    const edit = randomEdit(count, someKeys(rows, oneIn));
    const input = bytesOfLines(linesOf(edit));
    const batch = { cid: replica.blobs.put(input), bytes: input.length };
    const table = new Uint8Array(32);
    const terms = {
      table,
      writer: table,
      timeMs: 0,
      each: null,
      isEdit: true,
      fuel: 1n,
      rounds: 1,
    };
    const end = await replica.run(at, runTransition({ ...terms, root: at.root, batch }), null);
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
