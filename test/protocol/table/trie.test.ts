// Goal: the root of format 2 depends only on the rows, and a witness shows only what is true.
// Method: compare seeded changes with a top-down definition, and damage the witnesses of seeded queries.

import * as dagCbor from '@ipld/dag-cbor';
import { describe, expect, test } from 'vitest';
import { fillView } from '../../../node/program/local-tries.ts';
import { byteText, hex, utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { unpaced } from '../../../protocol/pace.ts';
import { pathOf } from '../../../protocol/table/holders.ts';
import { compareKeys, textAt } from '../../../protocol/table/row.ts';
import { withChanges } from '../../../protocol/table/trie/changes.ts';
import { summariesOf, TrieNode } from '../../../protocol/table/trie/node.ts';
import { inPathOrder, spanOf, triePathOf } from '../../../protocol/table/trie/path.ts';
import {
  grains,
  pathQuery,
  select,
  spanQuery,
  TrieView,
} from '../../../protocol/table/trie/view.ts';
import {
  answerBytes,
  answerBytesMax,
  encodeWitness,
  readWitness,
  viewOfWitness,
  witnessOf,
} from '../../../protocol/table/trie/witness.ts';
import { rounds } from '../../support/effort.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';
import {
  byPrefix,
  deepChain,
  definedPath,
  definedTrie,
  drawOddKey,
  numberedRows,
  separators,
  viewOf,
} from '../../support/tables/trie-model.ts';

reachEveryLine('table', linesElsewhere('table', [[100, 104]]));

function changed(view: TrieView, values: ReadonlyMap<string, unknown>): TrieView {
  const changes = [...values]
    .map((row) => ({ path: view.pathOf(row[0]), line: JSON.stringify(row) }))
    .sort(inPathOrder);
  return new TrieView(view.separator, withChanges(view.top, changes, view.open));
}

const keysOf = (rows: readonly TrieNode[]): string[] => rows.map(({ line }) => textAt(line!));

function oddTable(seed: number) {
  const chance = stream(hash('dev', 'odd table', seed));
  const separator = separators[seed % separators.length]!;
  const key = (): string => drawOddKey(chance, separator);
  const rows = new Map(Array.from({ length: 1 + chance.below(60) }, (_, at) => [key(), at]));
  return { chance, separator, key, rows, view: viewOf(rows, separator) };
}

test('a path begins with the hash of format 1, whatever the length and letters of its key', () => {
  const ascii = (length: number) => 'abcdefg'.repeat(40).slice(0, length);
  // The hashed keys share one buffer, so each length follows both a longer and a shorter one.
  const lengths = Array.from({ length: 202 }, (_, length) => [length, 201 - length]).flat();
  const ends = ['\0', '\x7f', '\x80', 'ÿ', '\u0100', '\u0161', '\uff5e', '\u{1f600}'];
  const odd = ends.flatMap((end) => [end, `${end}a`, ascii(196) + end, ascii(199) + end]);
  for (const key of [...lengths.map(ascii), ...odd, 'é'.repeat(100), ascii(256), 'a']) {
    const hashed = byteText(pathOf(key));
    expect(triePathOf(key, null), key).toBe(`${hashed}\0`);
    expect(triePathOf(`${key}/x`, '/'), key).toBe(`${hashed}0y\0`);
  }
});

describe('the root', () => {
  test('equals its definition after any sequence of inserts and deletions', () => {
    let emptied = 0;
    for (let seed = 0; seed < rounds(1_200, 24); seed++) {
      const { chance, separator, key } = oddTable(seed);
      const rows = new Map<string, unknown>();
      let view = new TrieView(separator, null);
      for (let turn = 0; turn < 8; turn++) {
        // The last two values end almost like the line of a deletion.
        const value = () => [null, turn, [1, null], ',null]'][chance.below(4)];
        const values = new Map(Array.from({ length: chance.below(30) }, () => [key(), value()]));
        const kept = chance.below(4);
        for (const old of rows.keys()) if (chance.below(4) >= 2 * kept) values.set(old, null);
        if (turn === 7 && seed % 2 === 0) for (const one of values.keys()) values.set(one, null);
        for (const [one, now] of values)
          if (now === null) rows.delete(one);
          else rows.set(one, now);
        view = changed(view, values);
        const { root, depthOf } = definedTrie(rows, separator);
        expect(hex(view.root), `seed ${seed}`).toBe(hex(root));
        for (const one of values.keys()) {
          const { row, depth } = view.find(view.pathOf(one));
          expect([row !== null, depth]).toEqual([rows.has(one), depthOf(one)]);
        }
        emptied += Number(turn > 0 && rows.size === 0);
      }
    }
    expect(emptied).toBeGreaterThan(0);
  });

  test('differs with the separator, a key or a value', () => {
    const one = (key: string, value: number) => new Map([[key, value]]);
    const views = [
      ...separators.flatMap((separator) =>
        [new Map(), one('a', 1)].map((rows) => viewOf(rows, separator)),
      ),
      viewOf(one('a', 2), null),
      viewOf(one('b', 1), null),
    ];
    expect(new Set(views.map(({ root }) => hex(root))).size).toBe(views.length);
  });

  test('the rows of a partition are adjacent, and in key order', () => {
    for (let seed = 0; seed < rounds(600, 24); seed++) {
      const { separator, rows, view } = oddTable(seed);
      const partition = (key: string): string => definedPath(key, separator).slice(0, 256);
      const expected = [...rows.keys()].sort(
        (a, b) => compareKeys(partition(a), partition(b)) || compareKeys(a, b),
      );
      expect(keysOf(view.pieces(spanQuery(grains.rows))), `seed ${seed}`).toEqual(expected);
    }
  });

  test('a chain of 1,592 levels is built, proved and taken apart', () => {
    const { key, rows } = deepChain();
    const view = changed(new TrieView('/', null), rows);
    expect(view.root).toEqual(definedTrie(rows, '/').root);
    const witness = witnessOf(view, [pathQuery(view.pathOf(key))], answerBytes);
    const { row, depth } = viewOfWitness(view.root, witness)!.find(view.pathOf(key));
    expect([row?.line, depth]).toEqual([`["${key}",1]`, 1_592]);
    const others = [...rows.keys()].slice(1).map((one) => [one, null] as const);
    expect(changed(view, new Map(others)).root).toEqual(definedTrie(new Map([[key, 1]]), '/').root);
  });
});

describe('queries', () => {
  const rows = new Map([...numberedRows(2_000, 1), ...numberedRows(8_000, 1, 'log/')]);
  const view = viewOf(rows, '/');
  const sortedLog = [...rows.keys()].filter((key) => key.startsWith('log/')).sort();

  test.each([1, 10, 100, 1_000])('a range of %i rows opens twice as many nodes', (count) => {
    const span = { from: view.pathOf('log/2'), to: view.pathOf('log/7') };
    const query = spanQuery(grains.rows, span, count);
    let opened = 0;
    const { pieces } = select(view.top, query, (node) => {
      opened++;
      return node;
    });
    const first = sortedLog.indexOf('log/2');
    expect(keysOf(pieces)).toEqual(sortedLog.slice(first, first + count));
    expect(opened).toBeLessThan(2 * count + 40);
    expect(witnessOf(view, [query]).length).toBeLessThan(15 * count + 3_000);
  });

  test('a witness shows exactly the rows between any two paths', () => {
    for (let seed = 0; seed < rounds(3_000, 120); seed++) {
      const { chance, separator, key, rows, view } = oddTable(seed);
      const ends = [key(), key()].map((one) => view.pathOf(one));
      const [from, to] = ends.sort();
      const query = spanQuery(grains.rows, { from: from!, to: to! }, 1 + chance.below(30));
      const expected = keysOf(view.pieces(spanQuery(grains.rows)))
        .filter((one) => view.pathOf(one) >= from! && view.pathOf(one) < to!)
        .slice(0, query.count);
      const shown = viewOfWitness(definedTrie(rows, separator).root, witnessOf(view, [query]))!;
      expect(keysOf(shown.pieces(query)), `seed ${seed}`).toEqual(expected);
      const all = select(shown.top, spanQuery(grains.rows), shown.tryOpen);
      expect(keysOf(all.pieces), 'no other row').toEqual(expected);
    }
  });

  test('pages are the largest subtrees within their limits, and cover all rows', () => {
    const pages = view.pieces(spanQuery(grains.pages));
    const within = pages.flatMap((page) => view.pieces(spanQuery(grains.rows, spanOf(page))));
    expect(keysOf(within)).toEqual(keysOf(view.pieces(spanQuery(grains.rows))));
    expect(Math.max(...pages.map((page) => page.rows))).toBeLessThanOrEqual(1_024);
    expect(pages.length).toBeLessThan(40);
  });

  test('short answers fill a view step by step, and an answer for another root does not', async () => {
    const all = [spanQuery(grains.rows, { from: view.pathOf('log/2'), to: view.pathOf('log/3') })];
    const closed = () => new TrieView('/', TrieNode.stub(view.top!));
    let answers = 0;
    const filled = closed();
    const isFilled = await fillView(filled, all, async (queries) => {
      answers++;
      return witnessOf(view, queries, 16_384);
    });
    expect([isFilled, answers > 2]).toEqual([true, true]);
    expect(keysOf(filled.pieces(all[0]!))).toEqual(sortedLog.filter((key) => key[4] === '2'));
    const other = changed(view, new Map([['k0', 2]]));
    expect(await fillView(closed(), all, async (queries) => witnessOf(other, queries))).toBe(false);
    expect(await fillView(closed(), all, async () => witnessOf(view, []))).toBe(false);
  });

  test('an answer stays within its limit, whatever is asked', () => {
    const wide = viewOf(numberedRows(200, 'x'.repeat(16_000)), null);
    const queries = new Array(2_048).fill(spanQuery(grains.rows));
    const answer = witnessOf(wide, queries, answerBytes);
    expect(viewOfWitness(wide.root, answer)).not.toBeNull();
    expect([answer.length < answerBytesMax, wide.top!.bytes > answerBytesMax]).toEqual([
      true,
      true,
    ]);
  });
});

describe('a witness', () => {
  const view = viewOf(
    new Map<string, unknown>([...numberedRows(12, 1), ...numberedRows(12, 'é', 'p/')]),
    '/',
  );
  const queries = ['k3', 'p/1', 'p/10', 'nobody'].map((key) => pathQuery(view.pathOf(key)));
  const honest = witnessOf(view, queries);
  const shown = viewOfWitness(view.root, honest)!;
  const { pieces: rows, gaps } = select(shown.top, spanQuery(grains.rows), shown.tryOpen);
  const stubs = gaps.map(({ stub }) => stub);
  const matches = (bytes: Uint8Array): boolean => viewOfWitness(view.root, bytes) !== null;
  const matchesWith = (pieces: readonly TrieNode[]) => matches(encodeWitness('/', pieces));

  test('does not match with any changed byte, or if it is cut off', () => {
    const { below } = stream(hash('dev', 'changed witness'));
    expect(matches(honest)).toBe(true);
    for (const [at, byte] of honest.entries()) {
      expect(matches(honest.with(at, byte ^ (1 << below(8)))), `byte ${at}`).toBe(false);
      expect(matches(honest.subarray(0, at))).toBe(false);
    }
  });

  test('does not match with an omitted, repeated, reordered or overlapping piece', () => {
    const pieces = [...rows, ...stubs];
    expect([rows.length, matchesWith(pieces)]).toEqual([3, true]);
    for (const [at, piece] of pieces.entries()) {
      expect(matchesWith(pieces.toSpliced(at, 1))).toBe(false);
      expect(matchesWith(pieces.toSpliced(at, 0, piece))).toBe(false);
      const next = pieces[at + 1];
      if (next?.isStub === piece.isStub)
        expect(matchesWith(pieces.toSpliced(at, 2, next, piece))).toBe(false);
    }
    const whole = TrieNode.stub(view.top!);
    expect([[whole], [whole, rows[0]!], [whole, stubs[0]!]].map(matchesWith)).toEqual([
      true,
      false,
      false,
    ]);
  });

  test('that closes a row no longer shows it, or its absence', () => {
    const hidden = [...stubs, TrieNode.stub(rows[0]!)].sort(byPrefix);
    const closed = viewOfWitness(view.root, encodeWitness('/', [...hidden, ...rows.slice(1)]))!;
    expect([shown.gaps(queries).length, closed.gaps(queries).length]).toEqual([0, 1]);
  });

  test('is decoded or rejected without an exception, whatever its pieces are', () => {
    const { below } = stream(hash('dev', 'wild witness'));
    const pick = <T>(all: readonly T[]): T => all[below(all.length)]!;
    const lines = ['', '[', '["', '["a"', '["a",', '["a",1]', '["",1]', '["\\u0061",1]', '["\\'];
    lines.push('["\\ud800",1]', `["${'a'.repeat(201)}",1]`, `["b","${'x'.repeat(40_000)}"]`);
    const stub = () => {
      const bits = pick([0, 1, 7, 8, 9, 256, 264, 1_864, 1_865]);
      const prefix = pick(['\0', '\x80', '\xff']).padEnd(Math.ceil(bits / 8), '\0');
      const count = () => pick([0, 1, 2, 2 ** 47, 2 ** 48 - 1]);
      return { bits, prefix, rows: count(), bytes: count(), digest: byteText(hash('dev', bits)) };
    };
    const outcomes = new Set<boolean>();
    for (let turn = 0; turn < rounds(50_000, 2_000); turn++) {
      const text = Array.from({ length: below(3) }, () => `${pick(lines)}\n`).join('');
      const summaries = summariesOf(Array.from({ length: below(3) }, stub));
      const bytes = dagCbor.encode([pick([null, utf8('a')]), summaries, utf8(text)]);
      outcomes.add(unpaced(readWitness(bytes)) === null);
      expect(matches(bytes)).toBe(false);
    }
    expect(outcomes.size).toBe(2);
  });
});
