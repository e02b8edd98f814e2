// Goal: transactions give the rows and outcomes of a plain sequential model, however they are packed and
// whichever rows the host has at hand, and their limits and prices follow the specification.
// Method: real JavaScript programs, in this thread and in a sandbox process, on tries in memory.

import { beforeAll, describe, expect, test } from 'vitest';
import type { Executor, MessageNote } from '../../../node/base/interfaces.ts';
import { driveTable, TableBlobs } from '../../../node/program/local-table.ts';
import { LocalTries } from '../../../node/program/local-tries.ts';
import { threadExecutor } from '../../../node/sandbox/executor/thread.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import { ledgerValueBytesMax } from '../../../protocol/params.ts';
import {
  groupLogCodec,
  groupResultCodec,
  outcomesRootOf,
  type TableOrder,
  type TransactionTerms,
} from '../../../protocol/table/encoding/orders.ts';
import { runGroup } from '../../../protocol/table/group.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import { TrieNode } from '../../../protocol/table/trie/node.ts';
import { type TrieQuery, TrieView } from '../../../protocol/table/trie/view.ts';
import { witnessOf } from '../../../protocol/table/trie/witness.ts';
import { withOldRuntime } from '../../support/definition/old-runtimes.ts';
import { rounds } from '../../support/effort.ts';
import { never, openSandbox } from '../../support/execution/sandbox.ts';
import { groupOf } from '../../support/spec/group-vectors.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';
import { linesOf, TableHost } from '../../support/tables/model.ts';
import {
  buildTableProgram,
  drawScriptedKey,
  drawScriptedLine,
  modelTransaction,
  type ScriptedLine,
  scriptedSource,
} from '../../support/tables/transactions.ts';
import {
  type AnyRows,
  deepChain,
  definedTrie,
  numberedRows,
  viewOf,
  viewOfLines,
} from '../../support/tables/trie-model.ts';

reachEveryLine('table', linesElsewhere('table', [[131, 141]]));

/** Evaluates its message as the body of `transact`. It also has a `step`. */
const evaluatingSource = `
export function transact(body, db, context) {
  return new Function('db', 'context', body)(db, context);
}
export function step(row, amount) {
  return (row ?? 0) + amount;
}`;
const placedSource = `export function transact(verb, db, { refuse }) {
  console.log('verb', { verb });
  if (verb === 'refuse') refuse('no');
  if (verb === 'throw') db.get('a').cents;
  if (verb === 'loop') for (;;) db.get('a');
  if (verb === 'set') db.set('a', { cents: NaN });
}`;

const { pool, file } = openSandbox();
const thread = threadExecutor();
type Built = { readonly inThread: string; readonly inChild: string };
const programs = {} as Record<'scripted' | 'evaluating' | 'placed' | 'stepOnly', Built>;
beforeAll(async () => {
  const stepOnly = 'export const step = (row) => row;';
  const sources = { scripted: scriptedSource, evaluating: evaluatingSource, placed: placedSource };
  for (const [name, source] of Object.entries({ ...sources, stepOnly })) {
    // Runtime 1 lets values through that only the host refuses.
    const bytes = await buildTableProgram(source, withOldRuntime(1));
    const built = { inThread: await thread.files.write(bytes), inChild: file(bytes) };
    Object.assign(programs, { [name]: built });
  }
}, 120_000);

const writers = [1, 2].map((byte) => new Uint8Array(32).fill(16 * byte));
const timeMs = 1_800_000_000_003;

type LargeOrder = Extract<TableOrder, { size: 'large' }>;

function orderOf(lines: readonly unknown[], changes: Partial<LargeOrder> = {}): TableOrder {
  return {
    size: 'large',
    writer: writers[0]!,
    tag: 0n,
    lines: linesOf(lines),
    fuel: 2n ** 25n,
    rounds: 1,
    program: blobCid(utf8('')),
    expected: null,
    budget: 0n,
    fuelMax: largeOrderLimits.fuel,
    entry: 'transact',
    hints: null,
    ...changes,
  } as TableOrder;
}

type Setting = {
  readonly program?: Built;
  readonly inChild?: boolean;
  /** The host starts without any row, and fetches what it lacks. */
  readonly isRemote?: boolean;
  readonly separator?: string | null;
  readonly terms?: Partial<Omit<TransactionTerms, 'rules' | 'isSealed'>>;
  readonly explains?: boolean;
  /** Whether the holders answer these queries. */
  readonly provides?: (queries: readonly TrieQuery[]) => boolean;
};

async function run(rows: AnyRows | TrieView, orders: readonly TableOrder[], setting: Setting = {}) {
  const { program = programs.evaluating, inChild, isRemote, separator = '/', provides } = setting;
  const whole = rows instanceof TrieView ? rows : viewOf(rows, separator);
  const tries = new LocalTries();
  tries.add(isRemote ? new TrieView(separator, whole.top && TrieNode.stub(whole.top)) : whole);
  const blobs = new TableBlobs();
  const counts = { fetches: 0, bytes: 0, spare: 0n };
  const notes: MessageNote[] = [];
  const inner: Executor = inChild ? pool() : thread;
  const transact: Executor['transact'] = async (given, signal) => {
    const outcome = await inner.transact!(given, signal);
    if (outcome.kind === 'transacted' && outcome.result.end !== 'no-entry')
      counts.spare += given.task.spare.fuel - outcome.result.spare.fuel;
    return outcome;
  };
  const terms: TransactionTerms = {
    allows: 'transactions',
    rules: null,
    isSealed: false,
    table: new Uint8Array(32).fill(7),
    root: whole.root,
    version: 1,
    timeMs,
    rate: 0n,
    price: 0n,
    room: 2 ** 40,
    format: 2,
    patch: null,
    owners: [writers[1]!],
    createdMs: 5,
    ...setting.terms,
  };
  const result = await driveTable(runGroup({ terms, orders }), {
    blobs,
    tries,
    sandbox: {
      executor: { ...inner, transact },
      programPath: inChild ? program.inChild : program.inThread,
      signal: never,
    },
    witness: async (queries) => {
      counts.fetches++;
      const witness = provides?.(queries) === false ? new Uint8Array(0) : witnessOf(whole, queries);
      counts.bytes += witness.length;
      return witness;
    },
    ...(setting.explains && { onTransactions: (outcome) => void notes.push(...outcome.notes) }),
  });
  const log = groupLogCodec.decode(blobs.get(result.log.cid)!);
  const outcomes = (log.outcomes ?? []).flatMap((bytes) =>
    linesOfBytes(bytes).map((line) => JSON.parse(line)),
  );
  const failures = result.results.map(({ failure }) => failure?.code ?? null);
  const fuel = result.results[0]!.fuel;
  return {
    result,
    log,
    outcomes,
    failures,
    fuel,
    notes,
    ...counts,
    after: tries.get(result.root)!,
  };
}

const bodies = (...all: readonly string[]) => all.map((body) => ['k', body]);
const evaluate = async (rows: AnyRows, body: string, setting?: Setting) =>
  (await run(rows, [orderOf(bodies(body), { fuel: 2n ** 30n })], setting)).outcomes[0];
const none = new Map();
const tooDeep = `db.set('b', ${'['.repeat(33)}${']'.repeat(33)})`;
/** A function with this many variables fills the engine's stack before it reaches the limit on depth. */
const manyNames = Array.from({ length: 400 }, (_, at) => `v${at}`).join();

test.each(Array.from({ length: rounds(200, 6) }, (_, seed) => seed))(
  'random messages give the rows and outcomes of the model, in any packing and with rows held elsewhere (seed %i)',
  async (seed) => {
    const random = stream(hash('machine', 'transactions', seed));
    const start = new Map<string, unknown>();
    for (let count = random.below(30); count > 0; count--)
      start.set(drawScriptedKey(random), { next: drawScriptedKey(random), seen: count });
    const lines = Array.from({ length: 60 }, () => drawScriptedLine(random));
    const writerAt = (at: number) => writers[Number(at >= 30)]!;
    const rows = new Map(start);
    const expected = lines.map((line, at) =>
      modelTransaction(rows, line, { writer: hex(writerAt(at)), timeMs }),
    );
    const program = programs.scripted;
    for (const lengthMax of [1, 7, 30]) {
      let view = viewOf(start, '/');
      const outcomes: unknown[] = [];
      for (let at = 0; at < lines.length; ) {
        const orders: TableOrder[] = [];
        for (let count = 1 + random.below(12); count > 0 && at < lines.length; count--) {
          const end = Math.min(at + 1 + random.below(lengthMax), at < 30 ? 30 : 60);
          // An order that fails after it has written rows must leave no trace.
          const spoiled: ScriptedLine[] = [...lines.slice(at), ['p/', [['loop', '', 0]]]];
          if (random.below(6) === 0)
            orders.push(orderOf(spoiled.slice(-4), { fuelMax: 2n ** 25n }));
          orders.push(orderOf(lines.slice(at, end), { writer: writerAt(at) }));
          at = end;
        }
        const local = await run(view, orders, { program });
        const inChild = random.below(2) === 0;
        const remote = await run(view, orders, { program, isRemote: true, inChild });
        expect(hex(groupResultCodec.encode(remote.result))).toBe(
          hex(groupResultCodec.encode(local.result)),
        );
        outcomes.push(...local.outcomes);
        view = local.after;
      }
      expect(outcomes).toEqual(expected);
      expect(hex(view.root)).toBe(hex(definedTrie(rows, '/').root));
    }
  },
);

describe('a message', () => {
  test('learns its table, key, writer, owners and times', async () => {
    expect(await evaluate(none, 'return { ...context, refuse: undefined }')).toEqual([
      'done',
      {
        table: '07'.repeat(32),
        key: 'k',
        from: { writer: hex(writers[0]!) },
        owners: [hex(writers[1]!)],
        timeMs,
        createdMs: 5,
      },
    ]);
  });

  test('sees no global variable of another', async () => {
    const counting = 'return globalThis.count = (globalThis.count ?? 0) + 1';
    const { outcomes } = await run(none, [orderOf(bodies(counting, counting))]);
    expect(outcomes.map(([, count]) => count)).toEqual([1, 1]);
  });

  test.each([
    ['try { context.refuse("no") } catch {} return 1', 'refused', 'no'],
    ['context.refuse("x".repeat(300))', 'refused', 'x'.repeat(200)],
    ['throw 5', 'threw', 'the program threw 5'],
    ['(function deeper() { deeper(); })()', 'trapped', 'too-deep'],
    [`(function deeper() { let ${manyNames}; deeper(); })()`, 'threw', /stack overflow/],
    ['try { Math.random() } catch {}', 'threw', /a catch hid/],
    ['db.set("b", { a: [NaN] })', 'threw', /the number NaN in "0"/],
    ['db.set("b", [undefined])', 'threw', /cannot have undefined/],
    ['db.set("b", [1, , 2])', 'threw', /cannot have undefined/],
    ['db.set("b")', 'threw', /cannot have undefined/],
    ['db.set("b", { a: new Map() })', 'threw', /a Map in "a"/],
    ['db.set("b", "x".repeat(16383))', 'threw', /at most 16384 bytes/],
    ['db.set("b", ["\\ud800"])', 'threw', /half a character/],
    [tooDeep, 'invalid', /a table cannot store/],
    ['return Promise.resolve(1)', 'threw', /cannot wait/],
    ['db.get(5)', 'threw', /a key must be a string/],
    ['db.get("é".repeat(101))', 'threw', /a key must be a string/],
    ['db.range("p", { limit: 1 })', 'threw', /separator/],
    ['db.range("p/")', 'threw', /needs { limit }/],
    ['db.range("p/", { limit: 1, after: "p/1" })', 'threw', /no option "after"/],
    ['db.range("p/", { limit: 1, from: "q/" })', 'threw', /must begin with/],
    ['for (let at = 0; at < 1024; at++) db.get("b" + at)', 'invalid', /at most 1024 keys/],
    ['for (let at = 0; at < 1025; at++) db.set("b" + at, 1)', 'invalid', /at most 1024 keys/],
  ])('has no effect if it runs %s', async (body, kind, reason) => {
    const order = orderOf(bodies(`db.set("a", 1); ${body}`), { fuel: 2n ** 30n });
    const { outcomes, result } = await run(none, [order]);
    const text = reason instanceof RegExp ? expect.stringMatching(reason) : reason;
    expect(outcomes).toEqual([[kind, text]]);
    expect([result.rows, result.results[0]!.refused]).toEqual([0, 1]);
  });

  test('can use 1,024 keys, and read the longest row', async () => {
    const writing = 'for (let at = 0; at < 1024; at++) db.set("b" + at, db.get("b" + at) ?? 1)';
    expect(await evaluate(none, writing)).toEqual(['done', null]);
    const longest = new Map([['p/a', 'x'.repeat(16_382)]]);
    const reading = 'return [db.get("p/a").length, db.range("p/", { limit: 1 })[0].value.length]';
    expect(await evaluate(longest, reading)).toEqual(['done', [16_382, 16_382]]);
  });

  test('is explained with what exactly was invalid', async () => {
    const orders = [orderOf(bodies(tooDeep))];
    const { notes } = await run(none, orders, { explains: true, inChild: true });
    expect(notes[0]!.source).toBe('a value is at most 32 deep');
  });

  test('can write several of the longest rows with the default fuel, whatever their characters', async () => {
    const values = [
      '"\\"".repeat(8191)',
      '"é".repeat(8191)',
      '"😀".repeat(4095) + "ab"',
      '"x".repeat(16382)',
    ];
    const all = values.map((value, at) => `db.set("k${at}", ${value})`).join(';');
    const longer = values.map((value) => `db.set("k", ${value} + "x")`);
    const { outcomes } = await run(none, [orderOf(bodies(all, ...longer), { fuel: 2n ** 26n })]);
    expect(outcomes.map(([kind]) => kind)).toEqual(['done', ...longer.map(() => 'threw')]);
  });

  test('is explained with its source line and its log, and its outcome has neither', async () => {
    const verbs = ['refuse', 'throw', 'loop', 'set', 'pass'];
    const orders = [orderOf(verbs.map((verb) => ['k', verb]))];
    const plain = await run(none, orders, { program: programs.placed });
    const explained = await run(none, orders, { program: programs.placed, explains: true });
    expect(explained.result).toEqual(plain.result);
    expect(JSON.stringify(plain.outcomes)).not.toContain('program.ts');
    expect(explained.notes.map(({ source }) => /program\.ts:(\d)/.exec(source)?.[1])).toEqual([
      ...'3456',
      undefined,
    ]);
    expect(explained.notes.map(({ log }) => log)).toEqual(
      verbs.map((verb) => [`verb {"verb":"${verb}"}`]),
    );
  });
});

describe('a range', () => {
  const padded = (count: number, value: unknown = 1) =>
    new Map(Array.from({ length: count }, (_, at) => [`p/${`${at}`.padStart(5, '0')}`, value]));

  test('costs its message the same in any partition, and its order only a longer path', async () => {
    const orders = [orderOf(bodies('db.range("p/", { limit: 10 })'))];
    const small = await run(padded(10), orders, { explains: true });
    const large = await run(padded(20_000), orders, { explains: true });
    expect(large.notes[0]!.fuel).toBe(small.notes[0]!.fuel);
    expect(large.fuel - small.fuel).toBeLessThanOrEqual(2n * 15n * 8_192n);
  });

  test('does not pay for the rows that earlier messages have deleted', async () => {
    const pop = 'for (const { key } of db.range("p/", { limit: 100 })) db.delete(key)';
    const first = orderOf(bodies('return db.range("p/", { limit: 1 })[0].key'));
    const pops = orderOf(bodies(...new Array(9).fill(pop)));
    const { outcomes, result } = await run(padded(1_000), [pops, first]);
    const alone = await run(padded(1_000), [first]);
    expect(outcomes.at(-1)).toEqual(['done', 'p/00900']);
    expect(result.results[1]!.fuel).toBeLessThan((alone.fuel * 11n) / 10n);
  });

  test('fails its message above 1 MiB, and is never cut short', async () => {
    const rows = padded(65, 'x'.repeat(16_000));
    const count = (limit: number) => `return db.range("p/", { limit: ${limit} }).length`;
    expect(await evaluate(rows, count(66))).toEqual(['done', 65]);
    rows.set('p/x', 'x'.repeat(16_000));
    for (const isRemote of [false, true])
      expect((await evaluate(rows, count(66), { isRemote }))[0]).toBe('invalid');
    expect(await evaluate(rows, count(65), { isRemote: true })).toEqual(['done', 65]);
  });

  test('can have exactly 1 MiB', async () => {
    const rows = padded(64, 'x'.repeat(16_384 - '["p/00000",""]\n'.length));
    const counting = 'return db.range("p/", { limit: 99 }).length';
    expect(await evaluate(rows, counting)).toEqual(['done', 64]);
    rows.set('p/00000', `${rows.get('p/00000')}x`);
    expect((await evaluate(rows, counting))[0]).toBe('invalid');
  });

  test('fetches little more than it pays for, however high its limit', async () => {
    const orders = [orderOf(bodies('db.range("p/", { limit: 1000 })'))];
    const { outcomes, bytes } = await run(padded(1_000, 'x'.repeat(8_000)), orders, {
      isRemote: true,
    });
    expect(outcomes[0][0]).toBe('invalid');
    expect(bytes).toBeLessThan(3 * 2 ** 20);
    const last = 'return db.range("p/", { limit: 1000 }).at(-1).key';
    expect(await evaluate(padded(2_000), last, { isRemote: true })).toEqual(['done', 'p/00999']);
  });

  test('sees many long writes of earlier messages in a sandbox process', async () => {
    const writing = 'for (let at = 0; at < 81; at++) db.set("p/" + at, "x".repeat(16382))';
    const counting = (digit: number) => `return db.range("p/${digit}", { limit: 99 }).length`;
    const orders = [orderOf(bodies(writing, counting(1), counting(8)), { fuel: 2n ** 30n })];
    const { outcomes, result } = await run(none, orders, { inChild: true });
    expect([...outcomes.map(([, reply]) => reply), result.rows]).toEqual([null, 11, 2, 81]);
  });

  test('needs a table with a separator', async () => {
    const outcome = await evaluate(none, 'db.range("p/", { limit: 1 })', { separator: null });
    expect(outcome).toEqual(['threw', expect.stringContaining('create it again with --separator')]);
  });
});

describe('an order', () => {
  test('gives each call the fields of Z132 in their order', () => {
    const host = new TableHost();
    const { rows, terms, orders } = groupOf('', utf8(''), [
      { lines: ['[ "\\",", {"b":1.0,"a":2} ]'] },
    ]);
    host.tries.add(viewOfLines(rows, '/'));
    const inputs: string[] = [];
    host.transaction = (input) => {
      inputs.push(new TextDecoder().decode(input));
      return { kind: 'failed', class: 'trap' };
    };
    host.run(runGroup({ terms, orders }));
    const table = '07'.repeat(32);
    const writer = '01'.repeat(32);
    const owner = '02'.repeat(32);
    expect(inputs).toEqual([
      `{"table":"${table}","writer":"${writer}","owners":["${owner}"],"createdMs":5,` +
        '"timeMs":1800000000000,"separator":"/","key":"\\",","message":{"a":2,"b":1}}',
    ]);
  });

  test('keeps more writes than the result of a sandbox process carries', async () => {
    const writing = 'for (let at = 0; at < 1000; at++) db.set(at + context.key, at)';
    const lines = Array.from({ length: 17 }, (_, at) => [`k${at}`, writing]);
    const { result } = await run(none, [orderOf(lines, { fuel: 2n ** 28n })], { inChild: true });
    expect(result.rows).toBe(17_000);
  });

  test('commits to each signed line with its outcome', async () => {
    const lines = utf8('[ "k", "return 1e2" ]\n["k","context.refuse(1)"]\n');
    const { result } = await run(none, [orderOf([], { lines })]);
    const leaves = [
      '[ "k", "return 1e2" ]\n["done",100]',
      '["k","context.refuse(1)"]\n["refused","1"]',
    ];
    expect(result.results[0]).toMatchObject({ messages: 2, refused: 1, refusals: null, round: 1 });
    expect(hex(outcomesRootOf(result.results[0])!)).toBe(hex(listRoot(leaves.map(utf8))));
  });

  test('pays for the call, the output, each row and the outcome', async () => {
    const rows = numberedRows(100, 'old');
    const order = orderOf(bodies('db.get("k1"); db.get("k1"); db.set("k2", 1e3); return 7'));
    const { fuel, notes } = await run(rows, [order], { explains: true });
    const { depthOf } = definedTrie(rows, '/');
    const key = (name: string) => 8_192 * (depthOf(name) + 1) + 16 * (64 + '"k1""old"'.length);
    const output = '=["k2",1000]\n<7\n'.length + '1000'.length;
    const rest = key('k1') + key('k2') + 16 * output + 512 * '["done",7]\n'.length;
    expect(fuel).toBe(notes[0]!.fuel + BigInt(rest));
  });

  test('pays for deep keys, which do not change what its messages can do', async () => {
    const { key, rows } = deepChain();
    const orders = [orderOf(bodies(`return db.get("${key}")`), { fuel: 2n ** 21n })];
    const deep = await run(rows, orders);
    const flat = await run(new Map([[key, 1]]), orders);
    expect([deep.outcomes, flat.outcomes]).toEqual([[['done', 1]], [['done', 1]]]);
    expect(deep.fuel - flat.fuel).toBe(8_192n * 8n * 199n);
  });

  test('succeeds with exactly the fuel that it uses, and fails as a whole with less', async () => {
    const lines = bodies('db.set("a", 1)', 'for (;;);', 'db.set("b", db.get("a"))');
    const { fuel } = await run(none, [orderOf(lines)]);
    expect((await run(none, [orderOf(lines, { fuelMax: fuel })])).result.rows).toBe(2);
    for (const fuelMax of [fuel - 1n, 2n ** 25n, 1n]) {
      const { result, log } = await run(none, [orderOf(lines, { fuelMax })]);
      expect([result.rows, log.outcomes]).toEqual([0, undefined]);
      expect(result.results).toMatchObject([
        { failure: { code: 'TABLE_NOT_SMALL' }, fuel: fuelMax, outcomes: null },
      ]);
    }
  });

  test('fails as a whole for its budget, room, version, lines, rows and outcomes', async () => {
    const write = bodies('db.set("a", 1)');
    const codeOf = async (order: TableOrder, terms = {}, rows: AnyRows = none) =>
      (await run(rows, [order], { terms })).failures[0];
    expect(await codeOf(orderOf(write, { budget: 9n }), { rate: 1n })).toBe(null);
    expect(await codeOf(orderOf(write, { budget: 0n }), { rate: 1n })).toBe('TABLE_BUDGET');
    expect(await codeOf(orderOf(write), { room: 10 })).toBe('TABLES_FULL');
    expect(await codeOf(orderOf(write, { expected: 2 }))).toBe('TABLE_VERSION');
    expect(await codeOf(orderOf([['k']]))).toBe('TABLE_BATCH');
    const repeated = (count: number, body: string) =>
      orderOf(bodies(...new Array(count).fill(body)));
    expect(await codeOf(repeated(255, 'return "x".repeat(16382)'))).toBe(null);
    expect(await codeOf(repeated(256, 'return "x".repeat(16382)'))).toBe('TABLE_NOT_SMALL');
    const long = new Map([['a', 'x'.repeat(16_382)]]);
    expect(await codeOf(repeated(1_019, 'db.get("a")'), {}, long)).toBe(null);
    expect(await codeOf(repeated(1_020, 'db.get("a")'), {}, long)).toBe('TABLE_NOT_SMALL');
  });

  test('counts in its group with the bytes of its limit if it exceeds that, and with its root', () => {
    const host = new TableHost();
    const { rows, terms } = groupOf('', utf8(''));
    host.tries.add(viewOfLines(rows, '/'));
    host.transaction = () => ({ kind: 'failed', class: 'trap' });
    host.program = () => ({ kind: 'failed', class: 'trap' });
    const started = (
      count: number,
      changes: Partial<LargeOrder>,
      before: TableOrder[] = [],
    ): number => {
      const orders = [...before, ...new Array(count).fill(orderOf([['k', 0]], changes))];
      return host.run(runGroup({ terms, orders })).results.length;
    };
    expect(started(3, { fuel: 2n ** 30n, fuelMax: 2n ** 28n })).toBe(1);
    expect(started(3, { fuel: 2n ** 30n, fuelMax: 2n ** 28n - 1n })).toBe(2);
    // The failure of each step has its key and the detail `trap`.
    const step = orderOf([['k'.repeat(200), 0]], { fuel: 1n, entry: 'step' });
    const room = ledgerValueBytesMax - 2_048 - 100 * (104 + 200 + 4);
    expect(started(150, { fuel: 1n }, new Array(100).fill(step))).toBe(
      100 + Math.ceil(room / (104 + 34)),
    );
  });

  test('is the last of its group once the outcomes have 4 MiB', async () => {
    const order = orderOf(bodies(...new Array(128).fill('return "x".repeat(16382)')));
    expect((await run(none, [order, order, order])).failures).toEqual([null, null]);
  });

  test('shares its group with steps, and reaches only the entry point that it names', async () => {
    const steps = orderOf([['p/a', 5]], { entry: 'step' });
    const reading = orderOf(bodies('db.set("p/a", 2 * db.range("p/", { limit: 1 })[0].value)'));
    const { result, log } = await run(none, [steps, reading, steps, reading]);
    expect(hex(result.root)).toBe(hex(definedTrie(new Map([['p/a', 30]]), '/').root));
    expect(log.outcomes!.map(({ length }) => length > 0)).toEqual([false, true, false, true]);
    const without = await run(none, [reading], { program: programs.stepOnly });
    expect(without.failures).toEqual(['TABLE_NO_TRANSACT']);
  });
});

describe('rows held elsewhere', () => {
  const count = 200;
  const linked = new Map(
    Array.from({ length: 4 * count }, (_, at) => [`k${at}`, `k${at + count}`]),
  );
  const chasing = (depth: number) =>
    Array.from({ length: count }, (_, at) => [
      'k',
      `let key = "k" + ${at}; for (let step = 0; step < ${depth}; step++) key = db.get(key); return key`,
    ]);

  test.each([true, false])('dependent reads take few fetches (in a child: %s)', async (inChild) => {
    const { fetches, outcomes } = await run(linked, [orderOf(chasing(3))], {
      inChild,
      isRemote: true,
    });
    expect(outcomes.at(-1)).toEqual(['done', `k${4 * count - 1}`]);
    expect(fetches).toBeLessThanOrEqual(16);
  });

  test('scouting ends with its allowance, even if messages loop only when rows are missing', async () => {
    const lines = Array.from({ length: 60 }, (_, at) => [
      'k',
      `if (db.get("k" + ${at}) === null) for (;;) new Uint8Array(1 << 16).fill(1);`,
    ]);
    const orders = [orderOf(lines, { fuel: 2n ** 30n })];
    const { spare, result } = await run(linked, orders, { inChild: true, isRemote: true });
    expect(result.results[0]).toMatchObject({ failure: null, refused: 0 });
    expect(spare).toBeGreaterThanOrEqual(2n ** 35n);
    expect(spare).toBeLessThan(2n ** 35n + 2n ** 31n);
  });

  test('a lost row stops the group only if a message needs it', async () => {
    const lost = viewOf(linked, '/').pathOf('k700');
    const provides = (queries: readonly TrieQuery[]) =>
      queries.every(({ from }) => !lost.startsWith(from) || from.length < 8);
    // Only a scouting run, which sees no row, reads the lost one.
    const scouted = Array.from({ length: 40 }, (_, at) => [
      `${at}`,
      'db.get("k" + context.key) ?? db.get("k700")',
    ]);
    const setting = { inChild: true, isRemote: true, provides };
    expect((await run(linked, [orderOf(scouted)], setting)).failures).toEqual([null]);
    await expect(run(linked, [orderOf(bodies('db.get("k700")'))], setting)).rejects.toMatchObject({
      code: 'TABLE_NOT_RUN',
    });
  });
});
