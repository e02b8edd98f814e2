// Goal: on format 2, bulk batches and groups do what a sequential interpreter and format 1 do, and their
// work and fuel depend only on the rows that they touch.
// Method: seeded writes on a host that provides only what was queried, and that learns each new version
// only from its patch.

import { describe, expect, test } from 'vitest';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import {
  type GroupLog,
  groupResultCodec,
  type TableOrder,
} from '../../../protocol/table/encoding/orders.ts';
import { pageLimits } from '../../../protocol/table/encoding/page.ts';
import { type Gathered, messageFuelMax, patchOf } from '../../../protocol/table/encoding/rounds.ts';
import {
  partChangesCodec,
  steppedTrieCodec,
  triePartCodec,
} from '../../../protocol/table/encoding/trie-rounds.ts';
import { gather, stepParts } from '../../../protocol/table/format.ts';
import { runGroup } from '../../../protocol/table/group.ts';
import { emptyTableList } from '../../../protocol/table/legacy/page.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { runTransition, type TransitionInput } from '../../../protocol/table/table.ts';
import { TrieNode } from '../../../protocol/table/trie/node.ts';
import { emptyTrieRoot, patchCodec } from '../../../protocol/table/trie/patch.ts';
import { trimmedPath } from '../../../protocol/table/trie/path.ts';
import { grains, spanQuery, TrieView } from '../../../protocol/table/trie/view.ts';
import { viewOfWitness } from '../../../protocol/table/trie/witness.ts';
import { isLong, rounds } from '../../support/effort.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';
import {
  type Asked,
  bankProgram,
  drawAsked,
  drawKey,
  drawRows,
  interpret,
  linesOf,
  type Rows,
  TableHost,
} from '../../support/tables/model.ts';
import {
  type AnyRows,
  deepChain,
  definedTrie,
  numberedRows,
  type Separator,
  viewOf,
} from '../../support/tables/trie-model.ts';
import { bankId, smallPages } from '../../support/tables/world.ts';

reachEveryLine(
  'table',
  linesElsewhere('table', [
    [106, 106],
    [108, 111],
    [121, 121],
  ]),
);

const zero = new Uint8Array(32);
const account = { cents: 50, seen: 0 };
const deposit = (key: string, cents = 50) => [key, { kind: 'deposit', cents }] as const;
/** With the keys of `drawKey`, these make no partition, one large one, and several small ones. */
const separators: readonly Separator[] = [null, 'k', '1'];
const usual = { table: zero, writer: zero, timeMs: 0, each: null, isEdit: false, fuel: 10_000n };

const rowCountOf = (input: Uint8Array): number =>
  new TextDecoder().decode(input).split('\n=').length - 1;

function hostWith(rows: AnyRows, separator: Separator = null) {
  const host = new TableHost();
  const view = viewOf(rows, separator);
  host.tries.add(view);
  return { host, root: view.root, view };
}

function transit(
  host: TableHost,
  root: Uint8Array,
  lines: readonly unknown[],
  more: Partial<TransitionInput> = {},
  limits = smallPages,
) {
  const input = { ...usual, rounds: 8, root, batch: host.batch(lines), ...more };
  const end = host.run(runTransition(input, limits));
  if (!('failure' in end)) host.follow(end);
  return { failure: null, root, refusals: null, patch: null, ...end };
}

/** Format 2 may meet another failing row first, so only the presence of a failure is compared. */
function countsOf(end: ReturnType<typeof transit>) {
  if (end.failure !== null) return 'failed';
  const { root: _root, patch: _patch, ...counts } = end;
  return { ...counts, format: 2, pages: 0 };
}

function firstGather(host: TableHost, root: Uint8Array, lines: readonly unknown[], more = {}) {
  const input = { root, batch: host.batch(lines), isEach: false, values: [], patch: null };
  const { gathered } = host.run(gather({ ...input, format: 2, fuel: messageFuelMax, ...more }));
  return gathered as Extract<Gathered, { kind: 'done' }>;
}

describe('bulk batches', () => {
  test('give the rows, refusals and counts of the interpreter and of format 1', () => {
    const seen = new Set<string>();
    for (let seed = 0; seed < rounds(600, 6); seed++) {
      const chance = stream(hash('dev', 'trie batches', seed));
      const separator = separators[seed % 3]!;
      let { host, root } = hostWith(new Map(), separator);
      let paged: Uint8Array = emptyTableList.cid;
      let rows: Rows = new Map();
      for (let turn = 0; turn < 6; turn++) {
        const isEdit = turn % 3 === 0;
        const asked = drawAsked(chance, 80);
        const removed = Array.from({ length: 20 }, () => [drawKey(chance, 80), null] as const);
        const edits = [...drawRows(chance, 60), ...removed];
        const edited = [...new Map([...rows, ...edits])].filter(([, row]) => row !== null);
        const expected = isEdit
          ? { rows: new Map(edited) as Rows, refusals: [], messages: edits.length }
          : interpret(rows, asked);
        // The more fuel a message has, the more parts a round has.
        const fuel = [10_000n, 2n ** 27n, messageFuelMax][chance.below(3)]!;
        const each = asked.each && JSON.stringify(asked.each);
        const more = isEdit ? { isEdit } : { each, fuel, rounds: asked.rounds };
        const lines = isEdit ? edits : asked.lines;
        const found = transit(host, root, lines, more);
        const old = transit(host, paged, lines, more);
        expect(countsOf(found), `seed ${seed}`).toEqual(countsOf(old));
        expect(found.failure === null, `seed ${seed}`).toBe(expected !== null);
        seen.add(expected === null ? 'failed' : isEdit ? 'edit' : each ? 'each' : 'messages');
        if (expected === null) continue;
        [root, paged, rows] = [found.root, old.root, expected.rows];
        expect(hex(root), `seed ${seed}`).toBe(hex(definedTrie(rows, separator).root));
        expect(host.rows(root), 'the patch leads to the root').toEqual(rows);
        expect(host.lines(found.refusals)).toEqual(expected.refusals);
        expect(found).toMatchObject({ messages: expected.messages, rows: rows.size });
      }
    }
    expect(seen.size).toBe(4);
  });

  test.each(isLong ? [null, 'k'] : [null])(
    'match the interpreter with several slices and lists (separator %s)',
    (separator) => {
      const rows = numberedRows(2_600, account, `k${'-'.repeat(100)}`);
      const keys = [...rows.keys()];
      const { host, root } = hostWith(rows, separator);
      const lines = keys.map((key, at) => {
        const to = at % 3 === 0 ? `${key}+` : keys[(at * 7) % keys.length]!;
        return [key, { to, cents: 50 - (at % 5), hops: Number(at % 100 === 0) }] as const;
      });
      const expected = interpret(rows, { lines, each: { kind: 'touch' }, rounds: 3 })!;
      const found = transit(host, root, lines, { each: '{"kind":"touch"}' });
      expect(found).toMatchObject({
        root: definedTrie(expected.rows, separator).root,
        messages: expected.messages,
        rounds: 3,
      });
      const { lists } = patchCodec.decode(host.get(found.patch!));
      expect(lists.length).toBeGreaterThan(1);
      expect(Math.max(...lists.map(({ bytes }) => bytes))).toBeLessThanOrEqual(262_144);
      expect(host.tries.get(found.root)).toBeDefined();
    },
  );

  test('an edit with `each` sets or deletes every row, and an unchanged root has no patch', () => {
    const { host, root } = hostWith(numberedRows(1_100, 1), 'k');
    const edit = (each: string, lines: unknown[] = []) =>
      transit(host, root, lines, { isEdit: true, each });
    expect(edit('2').root).toEqual(definedTrie(numberedRows(1_100, 2), 'k').root);
    expect(edit('null', [['k0', 3]]).root).toEqual(definedTrie(numberedRows(1, 3), 'k').root);
    expect(edit('null')).toMatchObject({ root: definedTrie(new Map(), 'k').root, rows: 0 });
    expect(edit('1')).toMatchObject({ root, patch: null });
  });

  test('the result and the fuel do not depend on how parts are dealt to lanes', () => {
    const { host, root } = hostWith(numberedRows(100, account));
    const lines = [...numberedRows(150, { kind: 'deposit', cents: -50 })];
    const parts = firstGather(host, root, lines).parts.map((cid, part) => ({ part, cid }));
    const round = { ...usual, format: 2, round: 1, root, fuel: messageFuelMax } as const;
    const dealt = (lanes: number, of = parts) => {
      const stepped = Array.from({ length: lanes }, (_, lane) =>
        host.run(
          stepParts(
            of.filter(({ part }) => (part + lane) % lanes === 0),
            round,
          ),
        ),
      );
      const values = stepped.map(({ value }) => host.put(value));
      const fuel = stepped.reduce((sum, one) => sum + one.fuel, 0n);
      return { fuel, ...firstGather(host, root, [], { values }) };
    };
    expect([parts.length, dealt(1).rows]).toEqual([64, 50]);
    for (const lanes of [7, 64]) expect(dealt(lanes)).toEqual(dealt(1));
    expect(dealt(1, parts.slice(0, 32)).root, 'with parts missing').not.toEqual(dealt(1).root);
  });

  test('20,000 expensive messages to an empty table become even parts, and cheap ones few', () => {
    const host = new TableHost();
    const lines = [...numberedRows(20_000, { kind: 'deposit', cents: 1 })];
    const sizes = (fuel: bigint, some = lines) =>
      firstGather(host, emptyTrieRoot, some, { fuel }).parts.map(
        (cid) => triePartCodec.decode(host.get(cid)).messages.filter((byte) => byte === 10).length,
      );
    const expensive = sizes(10_000_000n);
    expect([expensive.length, new Set(expensive)]).toEqual([64, new Set([312, 313])]);
    expect(sizes(10_000n, lines.slice(0, 2_000))).toEqual([2_000]);
    expect(sizes(messageFuelMax, new Array(100).fill(lines[0])), 'one row').toEqual([100]);
  });

  test('a row that gets `each` and a message is one place to divide the work', () => {
    const rows = numberedRows(8, account);
    const { host, root, view } = hostWith(rows);
    const lines = [...rows.keys()].map((key) => deposit(key));
    const { parts } = firstGather(host, root, lines, { isEach: true });
    const paths = view.pieces(spanQuery(grains.rows)).map(({ prefix }) => trimmedPath(prefix));
    const starts = parts.map((cid) => triePartCodec.decode(host.get(cid)).from);
    expect(starts).toEqual(['', ...paths.slice(1)]);
  });

  test('deep rows need more fuel per message than ordinary ones', () => {
    const { rows } = deepChain();
    const keys = [...rows.keys()].slice(-4);
    const { host, root } = hostWith(rows, '/');
    host.program = () => ({ kind: 'ok', value: utf8('=1\n'.repeat(keys.length)), fuel: 7n });
    const failureOf = (front: string, fuel: bigint) => {
      const lines = keys.map((key) => [front + key.slice(0, -2) + key.at(-1), 0]);
      return transit(host, root, lines, { fuel }).failure?.code;
    };
    expect([failureOf('a', 10n), failureOf('', 10n), failureOf('', 2n ** 24n)]).toEqual([
      undefined,
      'STEP_OUT_OF_FUEL',
      undefined,
    ]);
  });

  test('one lane can run all parts, even if each of them ends at a deep row', () => {
    // With 65 chains, the summaries of the parts are larger than the value of a lane can be.
    const fronts = Array.from({ length: isLong ? 65 : 2 }, (_, at) =>
      String.fromCharCode(0x3f + at),
    );
    const { key, rows } = deepChain();
    const keys = [...rows.keys()].filter((one) => one.length < 200);
    const chains = fronts.flatMap((front) => keys.map((one) => [front + one, 1] as const));
    const { host, root } = hostWith(new Map(chains), '/');
    host.program = (input) => ({
      kind: 'ok',
      value: utf8('=1\n'.repeat(rowCountOf(input))),
      fuel: 7n,
    });
    const lines = fronts.map((front) => [front + key.slice(0, -1), 0]);
    const parts = firstGather(host, root, lines).parts.map((cid, part) => ({ part, cid }));
    const { value } = host.run(
      stepParts(parts, { ...usual, format: 2, round: 1, root, fuel: messageFuelMax }),
    );
    const end = firstGather(host, root, [], { values: [host.put(value)] });
    expect('failure' in end ? end.failure : end.rows).toBe(chains.length + fronts.length);
    expect(parts).toHaveLength(Math.min(64, fronts.length));
    expect(value.length).toBeLessThan(64 * parts.length);
  });

  test.runIf(isLong)(
    'a round may write 2^18 lists in all of its parts together, and no more',
    () => {
      const host = new TableHost();
      const list = { first: '', cid: emptyTrieRoot, rows: 1, bytes: 1 };
      const value = (part: number, count: number) => {
        const lists = new Array(count).fill(list);
        const changes = host.put(partChangesCodec.encode({ lists, pieces: new Uint8Array() }));
        const done = { kind: 'done', part, changes, sent: null, refused: null, bytes: 0 } as const;
        return host.put(steppedTrieCodec.encode([done]));
      };
      const full = value(0, 2 ** 18);
      const end = (count: number) =>
        firstGather(host, emptyTrieRoot, [], { values: [full, value(1, count)] });
      expect(end(1)).toMatchObject({ failure: { code: 'TABLE_TOO_LARGE' } });
      expect(end(0)).toMatchObject({ kind: 'done' });
    },
  );

  test('a conversion gives the root of the same rows', () => {
    const wide = numberedRows(rounds(40_000, 3_000), 'x'.repeat(90));
    const drawn = [0, 1, 2, 5, 300].map((count) => drawRows(stream(hash('dev', count)), count));
    for (const rows of [...drawn, wide]) {
      const host = new TableHost();
      const limits = rows === wide ? pageLimits : smallPages;
      const paged = transit(
        host,
        emptyTableList.cid,
        [['gone', null], ...rows],
        { isEdit: true },
        limits,
      );
      const converted = transit(
        host,
        paged.root,
        [],
        { isEdit: true, fuel: 1n, rounds: 1 },
        limits,
      );
      expect(converted).toMatchObject({
        root: definedTrie(rows, null).root,
        pages: 0,
        rows: rows.size,
        bytes: linesOf([...rows]).length,
        messages: 0,
      });
      expect(host.tries.get(converted.root), 'the patch leads to the root').toBeDefined();
    }
  });
});

type LargeOrder = Extract<TableOrder, { size: 'large'; entry: 'step' }>;
const orderOf = (lines: readonly unknown[], more: Partial<LargeOrder> = {}): TableOrder => ({
  size: 'large',
  entry: 'step',
  writer: zero,
  tag: 0n,
  lines: linesOf(lines),
  fuel: 10_000n,
  rounds: 8,
  program: bankId,
  expected: null,
  budget: 1_000_000n,
  fuelMax: largeOrderLimits.fuel,
  ...more,
});

function group(
  host: TableHost,
  root: Uint8Array,
  orders: readonly TableOrder[],
  more: Partial<Extract<GroupLog['terms'], { allows: 'large' }>> = {},
) {
  const prices = { rate: 2n, price: 1n, room: 2 ** 30 };
  const terms = {
    table: zero,
    root,
    version: 3,
    timeMs: 5,
    ...prices,
    allows: 'large',
    format: 2,
    patch: null,
  } as const;
  const result = host.run(runGroup({ terms: { ...terms, ...more }, orders }, smallPages));
  host.follow(result);
  return result;
}

const codesOf = ({ results }: ReturnType<typeof group>) =>
  results.map(({ failure }) => failure?.code ?? null);

describe('groups', () => {
  test('equal the interpreter and format 1, and their patches form a chain', () => {
    const seen = new Set<string>();
    for (let seed = 0; seed < rounds(600, 6); seed++) {
      const chance = stream(hash('dev', 'trie groups', seed));
      const separator = separators[seed % 3]!;
      const keys = [3, 15, 60, 200][seed % 4]!;
      let { host, root } = hostWith(new Map(), separator);
      let paged: Uint8Array = emptyTableList.cid;
      let patch: Uint8Array | null = null;
      let rows: Rows = new Map();
      for (let turn = 0; turn < 4; turn++) {
        const asked = Array.from({ length: 1 + chance.below(8) }, (): Asked => {
          const { lines, rounds } = drawAsked(chance, keys);
          const first = Array.from({ length: 10 }, () => deposit(drawKey(chance, keys)));
          return {
            lines: turn < 2 ? [...first, ...lines] : [deposit('k0', 0), ...lines],
            each: null,
            rounds,
          };
        });
        const orders = asked.map(({ lines, rounds }) => orderOf(lines, { rounds }));
        const found = group(host, root, orders, { patch });
        const old = group(host, paged, orders, { format: 1 });
        expect(found.results).toHaveLength(orders.length);
        for (const [at, result] of found.results.entries()) {
          const expected = interpret(rows, asked[at]!);
          seen.add(result.failure ? 'failed' : result.messages > 32 ? 'large' : 'small');
          expect(result.failure === null, `seed ${seed}`).toBe(expected !== null);
          if (expected === null) continue;
          const weightOf = (all: Rows) => linesOf([...all]).length + 32 * all.size;
          const growth = Math.max(0, weightOf(expected.rows) - weightOf(rows));
          const { messages } = expected;
          expect(result).toEqual({ ...old.results[at], fuel: result.fuel, growth, messages });
          expect(host.lines(result.refusals)).toEqual(expected.refusals);
          rows = expected.rows;
        }
        expect(hex(found.root), `seed ${seed}`).toBe(hex(definedTrie(rows, separator).root));
        expect([host.rows(found.root), host.rows(old.root)]).toEqual([rows, rows]);
        expect(patchOf(found) === null).toBe(hex(found.root) === hex(root));
        const made = patchOf(found);
        if (made) {
          const { base, previous, buckets } = patchCodec.decode(host.get(made));
          expect([base, previous]).toEqual([root, patch]);
          expect(viewOfWitness(found.root, buckets)!.gaps([spanQuery(grains.buckets)])).toEqual([]);
        }
        [root, paged, patch] = [found.root, old.root, made ?? patch];
      }
    }
    expect(seen.size).toBe(3);
  });

  test('a patch omits a row that returns to its first value', () => {
    const { host, root } = hostWith(new Map());
    const patch = patchOf(
      group(host, root, [orderOf([deposit('a'), deposit('b')]), orderOf([deposit('a', -50)])]),
    );
    const { lists } = patchCodec.decode(host.get(patch!));
    expect(lists.flatMap(({ cid }) => host.lines(cid))).toEqual([['b', expect.anything()]]);
  });

  test('fuel counts bytes and levels, whatever the host has opened', () => {
    const { key, rows } = deepChain();
    const { depthOf } = definedTrie(rows, '/');
    const { host, root, view } = hostWith(rows, '/');
    host.program = () => ({ kind: 'ok', value: utf8('=1\n'), fuel: 7n });
    const keys = [key, '/>', 'absent'];
    const orders = keys.map((one) => orderOf([[one, 0]]));
    const sparse = group(host, root, orders);
    const bytesOf = (one: string): number => (rows.has(one) ? linesOf([[one, 1]]).length : 0);
    expect(sparse.results.map(({ fuel }) => Number(fuel))).toEqual(
      keys.map((one) => 7 + 16 * (3 + bytesOf(one)) + 8_192 * (depthOf(one) + 1)),
    );
    host.view = () => view;
    expect(group(host, root, orders)).toEqual(sparse);
  });

  test('an order reads no more rows than its limit pays for', () => {
    const { host, root, view } = hostWith(numberedRows(2_000, account));
    let asked = 0;
    host.view = (_, queries) => {
      asked += queries.length;
      return view;
    };
    const lines = [...numberedRows(2_000, 0)];
    const { results } = group(host, root, [orderOf(lines, { fuelMax: 1_000_000n })]);
    expect(results).toMatchObject([{ failure: { code: 'TABLE_NOT_SMALL' }, fuel: 1_000_000n }]);
    expect(asked).toBeLessThan(20);
  });

  test('in format 1, the limits on pages are those of each order, and stop it before it reads', () => {
    const host = new TableHost();
    const rows = [...numberedRows(20_000, account)];
    const { root } = transit(host, emptyTableList.cid, rows, { isEdit: true });
    host.program = (input) => {
      const count = new TextDecoder().decode(input).split('\n=').length - 1;
      return { kind: 'ok', value: utf8('=null\n'.repeat(count)), fuel: 1n };
    };
    const keys = (from: number, to: number) => rows.slice(from, to).map(([key]) => [key, 0]);
    const run = (...orders: readonly TableOrder[]) => {
      const terms = { table: zero, root, version: 0, timeMs: 0, rate: 0n, price: 0n, room: 0 };
      return codesOf(
        host.run(
          runGroup(
            { terms: { ...terms, allows: 'large', format: 1, patch: null }, orders },
            smallPages,
          ),
        ),
      );
    };
    const short = (from: number, to: number, more = {}) => orderOf(keys(from, to), more);
    expect(run(short(0, 2_000), short(2_000, 6_000))).toEqual([null, null]);
    // Had the first order read its pages, the group would not start the second.
    expect(run(short(0, 4_000, { fuelMax: 1n }), short(0, 1))).toEqual(['TABLE_NOT_SMALL', null]);
  });

  test('the nodes that a group opens grow with its rows, and hardly with the table', () => {
    const opened = (size: number) => {
      const { host, root, view } = hostWith(numberedRows(size, account));
      return [10, 100].map((count) => {
        let loads = 0;
        const stub = (node: TrieNode) => TrieNode.stub(node, node);
        const stored = new TrieView(null, stub(view.top!), ({ place }) => {
          const node = place as TrieNode;
          loads++;
          return node.line === null ? TrieNode.branch(stub(node.left!), stub(node.right!)) : node;
        });
        host.view = () => stored;
        group(host, root, [orderOf([...numberedRows(count, { kind: 'touch' })])]);
        // Each row has about log2(size) levels, and the first six are opened for the buckets.
        expect(loads).toBeLessThan(64 + count * (Math.log2(size) - 3));
        return loads;
      });
    };
    const small = opened(1_000);
    const large = opened(16_000);
    expect(large[1]! - small[1]!).toBeLessThan(100 * 5);
    expect(large[1]!).toBeGreaterThan(4 * large[0]!);
  });
});

describe.each([1, 2] as const)('a large order on format %i', (format) => {
  const root = format === 1 ? emptyTableList.cid : emptyTrieRoot;
  function run(orders: readonly TableOrder[], program = bankProgram) {
    const host = new TableHost();
    host.program = program;
    const prices = { rate: 0n, price: 0n, room: 2 ** 30, format, patch: null };
    const terms = { table: zero, root, version: 0, timeMs: 0, allows: 'large', ...prices } as const;
    const result = host.run(runGroup({ terms, orders }));
    return codesOf(groupResultCodec.decode(groupResultCodec.encode(result)));
  }
  const answer = (text: string, fuel = 1n) => ({ kind: 'ok', value: utf8(text), fuel }) as const;

  test('may use the fuel that it declares, and no more', () => {
    const declared = [2n ** 28n, 2n ** 29n].map((fuelMax) => orderOf([['a', 0]], { fuelMax }));
    expect(run(declared, () => answer('=1\n', 2n ** 28n))).toEqual(['TABLE_NOT_SMALL', null]);
  });

  test('may have 8,192 messages in all rounds', () => {
    const sending = (count: number) => (input: Uint8Array) =>
      answer(
        `${new TextDecoder().decode(input).includes('"round":1') ? '>["b",0]\n'.repeat(count) : ''}=1\n`,
      );
    const codes = [8_191, 8_192].flatMap((count) => run([orderOf([['a', 0]])], sending(count)));
    expect(codes).toEqual([null, 'TABLE_NOT_SMALL']);
  });

  test('may touch 16 MiB of rows, after which its group starts no other order', () => {
    const wide = (input: Uint8Array) =>
      answer(`="${'x'.repeat(16_380)}"\n`.repeat(rowCountOf(input)));
    const orders = [1, 1_030, 1].map((count) => orderOf([...numberedRows(count, 0)]));
    expect(run(orders, wide)).toEqual([null, 'TABLE_NOT_SMALL']);
  });

  test('is not started after 2^34 units of fuel in its group', () => {
    const orders = new Array(9).fill(orderOf([['a', 0]]));
    expect(run(orders, () => answer('=1\n', 2n ** 32n))).toEqual([null, null, null, null]);
  });
});
