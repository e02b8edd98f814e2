// Goal: each line of spec/protocol/table.md holds, even with hostile programs, writers and provers.
// Method: run transitions in memory against a simple interpreter and at their limits. Run scenarios on
// a bare ledger, and check genuine, forged and corrupted proofs.

import { describe, expect, test } from 'vitest';
import { nativeSuite } from '../../../node/base/crypto.ts';
import { publicSeat } from '../../../protocol/account/seat.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { excessOf } from '../../../protocol/ledger/accounts/transaction-price.ts';
import { emptySize } from '../../../protocol/ledger/legacy/tables.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { placeCountMax } from '../../../protocol/ledger/tables/store.ts';
import { listBlob } from '../../../protocol/merkle/blob.ts';
import { auditTableProof } from '../../../protocol/receipt/table/audit.ts';
import { auditRowsProof, isRowsProof } from '../../../protocol/receipt/table/rows-proof.ts';
import {
  checkpointOf,
  devPolicy,
  devTrust,
  type Policy,
} from '../../../protocol/receipt/trust/trust.ts';
import { type PageLimits, pageLimits } from '../../../protocol/table/encoding/page.ts';
import { bucketOf, holdersOf } from '../../../protocol/table/holders.ts';
import { emptyTableList } from '../../../protocol/table/legacy/page.ts';
import { parseJsonText, valueText } from '../../../protocol/table/row.ts';
import { runTransition, type TransitionInput } from '../../../protocol/table/table.ts';
import { fakeKeys } from '../../support/ledger/world.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';
import { drawAsked, drawRows, interpret, rootOf, TableHost } from '../../support/tables/model.ts';
import { tableScene } from '../../support/tables/scene.ts';
import { bankId, endOf, smallPages, TableWorld } from '../../support/tables/world.ts';

reachEveryLine(
  'table',
  linesElsewhere('table', [
    [1, 53],
    [90, 92],
  ]),
);

const zero = new Uint8Array(32);
const pay = (from: string, to: string, cents: number) => [from, { to, cents }] as const;
const rich = [['a', { cents: 100, seen: 0 }]];

function transit(
  host: TableHost,
  lines: readonly unknown[] | Uint8Array,
  input: Partial<TransitionInput> = {},
  limits: PageLimits = smallPages,
) {
  const usual = {
    table: zero,
    writer: zero,
    timeMs: 0,
    each: null,
    isEdit: false,
    fuel: 10_000n,
    rounds: 8,
  };
  const result = host.run(
    runTransition(
      { ...usual, root: emptyTableList.cid, batch: host.batch(lines), ...input },
      limits,
    ),
  );
  return { failure: null, root: zero, refusals: null, ...result };
}

describe('transitions', () => {
  test('rows, refusals and root match the interpreter for any page size', () => {
    for (let seed = 0; seed < 24; seed++) {
      const [chance, host] = [stream(hash('dev', 'transitions', seed)), new TableHost()];
      const limits = { rows: 1 + chance.below(9), bytes: 100 + chance.below(300) };
      let rows = drawRows(chance, 60);
      let { root } = transit(host, [...rows], { isEdit: true }, limits);
      for (let batch = 0; batch < 5; batch++) {
        const asked = drawAsked(chance, 80);
        const each = asked.each && JSON.stringify(asked.each);
        const [found, expected] = [
          transit(host, asked.lines, { root, each, rounds: asked.rounds }, limits),
          interpret(rows, asked),
        ];
        expect(found.failure === null, `seed ${seed}`).toBe(expected !== null);
        if (expected === null) continue;
        [root, rows] = [found.root, expected.rows];
        expect(hex(root), `seed ${seed}`).toBe(hex(rootOf(rows, limits)));
        expect(host.lines(found.refusals)).toEqual(expected.refusals);
      }
    }
  });

  test('match the interpreter with many parts, and with a row that needs several calls', () => {
    const host = new TableHost();
    const rows = new Map(
      Array.from({ length: 5_000 }, (_, at) => [`k${at}`, { cents: 50, seen: 0 }]),
    );
    const { root } = transit(host, [...rows], { isEdit: true }, pageLimits);
    const lines = [...rows.keys()].map((key, at) =>
      pay(key, at % 2 === 0 ? 'k1' : `k${(at * 7) % 5_000}`, 14 + (at % 40)),
    );
    const expected = interpret(rows, { lines, each: { kind: 'touch' }, rounds: 2 })!;
    const found = transit(host, lines, { root, each: '{"kind":"touch"}' }, pageLimits);
    expect(found).toMatchObject({
      root: rootOf(expected.rows, pageLimits),
      messages: expected.messages,
      rounds: 2,
    });
    expect(host.lines(found.refusals)).toEqual(expected.refusals);
  });

  test('a value has one canonical string, as in RFC 8785', () => {
    const text = (json: string): string => valueText(parseJsonText(json));
    expect(text('[333333333.33333329, 4.50, 2e-3, 0.000000000000000000000000001, -0]')).toBe(
      '[333333333.3333333,4.5,0.002,1e-27,0]',
    );
    expect(text('{"\\ufb33":1,"\\ud83d\\ude00":2,"1":3,"\\r":4,"__proto__":5}')).toBe(
      '{"\\r":4,"1":3,"__proto__":5,"\u{1f600}":2,"\ufb33":1}',
    );
  });

  test.each([
    ['no JSON', '["a",'],
    ['no pair', '["a"]'],
    ['an empty key', '["",1]'],
    ['a long key', `["${'é'.repeat(101)}",1]`],
    ['half a character', '["\\ud800",1]'],
    ['a large number', '["a",9007199254740992]'],
    ['an infinite number', '["a",1e999]'],
    ['a long value', `["a","${'x'.repeat(16_383)}"]`],
    ['a deep value', `["a",${'['.repeat(33)}${']'.repeat(33)}]`],
    ['a very deep value', `["a",${'['.repeat(200_000)}${']'.repeat(200_000)}]`],
  ])('a batch with %s fails at that line', (_, line) => {
    const good = `["${'é'.repeat(100)}","${'x'.repeat(16_382)}"]\n`;
    const edit = (text: string) =>
      transit(new TableHost(), utf8(text), { isEdit: true }, pageLimits).failure;
    expect(edit(good)).toBeNull();
    expect(edit(`${good}${line}\n`)).toMatchObject({ code: 'TABLE_BATCH', line: 2 });
  });

  test.each([
    ['', 'STEP_OUTPUT'],
    ['=1', 'STEP_OUTPUT'],
    ['=1\n=2\n', 'STEP_OUTPUT'],
    ['=1\n>["b",1]\n', 'STEP_OUTPUT'],
    ['>["",1]\n=1\n', 'STEP_OUTPUT'],
    ['>["b","forged sender",1]\n=1\n', 'STEP_OUTPUT'],
    ['=1],["b",2\n', 'STEP_OUTPUT'],
    ['#[1,"x"]\n=1\n', 'STEP_OUTPUT'],
    ['>["a",1]\n=1\n', 'TABLE_TOO_MANY_ROUNDS'],
    [`?[1e99,"\ufeff${'\u{1f600}'.repeat(300)}"]\n`, 'TABLE_STEP_THREW'],
  ])('a program that answers %j fails its transition', (answer, code) => {
    const world = new TableWorld();
    world.host.program = () => ({ kind: 'ok', value: utf8(answer), fuel: 1n });
    const table = world.create();
    expect(world.apply(table, [['a', 1]], { rounds: 2 })).toBe(code);
    expect(world.head(table)).toMatchObject({ version: 0, ...emptySize });
  });

  test('fail on a trap, on running out of fuel, and on a corrupt page list', () => {
    const host = new TableHost();
    for (const [ending, code] of [
      ['trap', 'STEP_TRAPPED'],
      ['out-of-fuel', 'STEP_OUT_OF_FUEL'],
    ] as const) {
      host.program = () => ({ kind: 'failed', class: ending });
      expect(transit(host, [['a', 1]]).failure).toMatchObject({ code, key: 'a' });
    }
    const { cid: root, bytes } = listBlob([utf8('no page')]);
    host.blobs.set(hex(root), bytes);
    expect(transit(host, [['a', 1]], { root }).failure?.code).toBe('TABLE_DAMAGED');
  });

  test('a new seat takes its share of the buckets, and nothing else moves', () => {
    const seats = Array.from({ length: 17 }, (_, at) => publicSeat(fakeKeys(1).seat(at)));
    const [before, after] = [16, 17].map((count) =>
      holdersOf({ seats: seats.slice(0, count), seatSet: hash('dev', 'seats', count) }, 5),
    );
    expect(after!.map((holders) => holders.filter((seat) => seat < 16))).toEqual(
      before!.map((holders, at) => holders.slice(0, after![at]!.includes(16) ? 4 : 5)),
    );
    expect(after!.filter((holders) => holders.includes(16)).length).toBeGreaterThan(64 / 8);
    expect(['', '1', '0000011'].map((prefix) => bucketOf(Uint8Array.of(63), prefix))).toEqual([
      63, 31, 0,
    ]);
  });
});

describe('the ledger', () => {
  const tokensOf = (world: TableWorld, account: number): bigint =>
    new StateCursor(world.tip.map).tokens(world.address(account));

  test('enforces the permissions and validity of each table action', () => {
    const world = new TableWorld();
    const table = world.create({ writers: [world.address(1)] });
    const options = (changes = {}) => world.request(table, rich, changes);
    expect(
      world.step(
        [0, world.creation()],
        [0, world.creation({ name: 'other', program: emptyTableList.cid })],
        [0, { ...options(), table: zero }],
        [2, options()],
        [1, options({ isEdit: true })],
        [1, options({ batch: null })],
        [1, options({ each: '{ }' })],
        [1, options({ budget: 10n ** 10n })],
        [1, { kind: 'delete', table }],
        [1, { kind: 'configure', table, program: null, writers: null }],
        [1, { kind: 'cancel', table, writer: world.address(0), tag: 1n }],
        [1, { kind: 'cancel', table, writer: world.address(1), tag: 1n }],
        [0, { kind: 'configure', table, program: null, writers: null }],
        [2, options()],
      ),
    ).toEqual([
      ...[
        'TABLE_EXISTS',
        'TABLE_MALFORMED',
        'TABLE_UNKNOWN',
        'TABLE_NOT_WRITER',
        'TABLE_NOT_WRITER',
      ],
      ...[
        'TABLE_MALFORMED',
        'TABLE_MALFORMED',
        'TRANSACTION_TOKENS',
        'TABLE_NOT_OWNER',
        'TABLE_NOT_OWNER',
      ],
      ...['TABLE_NOT_OWNER', 'TABLE_NOT_WAITING', null, 'TABLE_NO_PROGRAM'],
    ]);
    expect(world.surplus()).toBe(0n);
    const earlier = new TableWorld(4, 1, { version: 3 });
    const signed = earlier.signed(
      earlier.keys.account(0),
      { kind: 'table', change: earlier.creation() },
      true,
    );
    expect(earlier.block([signed])[0]?.code).toBe('TRANSACTION_UNSUPPORTED');
  });

  test('strangers cannot keep the owner out of the queue, and each batch ends in one record', () => {
    const world = new TableWorld();
    const table = world.create();
    const theirs = Array.from({ length: 18 }, () => world.request(table, [pay('a', 'b', 1)]));
    const mine = world.request(table, rich, { isEdit: true, expected: 1 });
    expect(world.step(...theirs.map((one) => [1, one] as const), [0, mine]).slice(-3)).toEqual([
      null,
      'TABLE_BUSY',
      null,
    ]);
    const cancel = (at: number) =>
      ({ kind: 'cancel', table, writer: world.address(1), tag: theirs[at]!.tag }) as const;
    expect(
      world.step([1, cancel(5)], [0, { kind: 'configure', table, program: bankId, writers: [] }]),
    ).toEqual([null, null]);
    world.settle(table);
    expect(world.records(table).map(endOf)).toEqual([
      'TABLE_CANCELLED',
      'done',
      ...Array(15).fill('TABLE_NOT_WRITER'),
      'done',
    ]);
    expect(world.apply(table, rich, { isEdit: true, expected: 1 })).toBe('TABLE_VERSION');
    expect(world.surplus()).toBe(0n);
  });

  test('a batch runs only under the program that its writer specified', () => {
    const world = new TableWorld();
    const table = world.create();
    const options = (changes = {}) =>
      [1, world.request(table, [pay('a', 'b', 1)], changes)] as const;
    expect(world.step(options(), options(), options({ program: null }))).toEqual([
      null,
      null,
      'TABLE_MALFORMED',
    ]);
    const program = world.host.put(utf8('another'));
    expect(
      world.step([0, { kind: 'configure', table, program, writers: null }], options()),
    ).toEqual([null, 'TABLE_OTHER_PROGRAM']);
    world.settle(table);
    expect(world.records(table).map(endOf)).toEqual(['done', 'TABLE_OTHER_PROGRAM']);
  });

  test('the writer deposits for growth, the owner is refunded, and the genesis caps all tables', () => {
    const world = new TableWorld(4, 1, { admits: false, tableBytes: 9_000 });
    const [table, other] = [world.create(), world.create({ name: 'other' })];
    const rows = Array.from({ length: 100 }, (_, at) => [`k${at}`, { cents: 20, seen: 0 }]);
    // Each would fit on its own, so both are stored.
    world.step(
      [0, world.request(table, rows, { isEdit: true })],
      [0, world.request(other, rows, { isEdit: true })],
    );
    for (const one of [table, other]) world.settle(one);
    expect([table, other].map((one) => endOf(world.records(one)[0]!))).toEqual([
      'done',
      'TABLES_FULL',
    ]);
    expect(world.apply(other, rows, { isEdit: true })).toBe('TABLES_FULL');
    const [{ deposit }, before] = [world.head(table), tokensOf(world, 0)];
    expect(deposit).toBeGreaterThan(world.head(other).deposit);
    world.step([1, world.request(table, [], { each: '{"kind":"close","to":"k0"}' })]);
    world.settle(table);
    expect(tokensOf(world, 0) - before).toBe(deposit - 1_025n);
    expect(world.apply(other, rows, { isEdit: true })).toBe('done');
    expect(world.apply(other, rich, { isEdit: true, budget: 1n })).toBe('TABLE_BUDGET');
    expect(world.surplus()).toBe(0n);
  });

  test('the head waits for K + 1 holders, up to a timeout', () => {
    const world = new TableWorld(7);
    const table = world.create();
    for (const seat of [0, 1]) world.full.add(seat);
    expect(world.apply(table, rich, { isEdit: true })).toBe('done');
    world.full.add(2);
    world.step([0, world.request(table, [pay('a', 'b', 20)])]);
    world.settle(table, 'storing');
    const { root } = world.store.run(table).get()!.stage;
    const says = (
      keys = world.keys.seat(3),
      of = root,
      seatSet: Uint8Array = world.rules.seatSet,
    ) =>
      world.signed(
        keys,
        { kind: 'table', change: { kind: 'stored', table, root: of, seatSet } },
        true,
      );
    const words = [
      says(world.keys.account(0)),
      says(undefined, world.head(table).root),
      says(undefined, root, zero),
      says(),
      says(),
    ];
    expect(world.block(words).map(({ item }) => words.indexOf(item as never))).toEqual([
      0, 1, 2, 4,
    ]);
    world.settle(table);
    expect(endOf(world.records(table)[1]!)).toBe('TABLE_NOT_STORED');
    expect(world.head(table).version).toBe(1);
    expect(world.surplus()).toBe(0n);
  });

  test('a table deleted mid-transition is recreated empty, and its versions continue', () => {
    const world = new TableWorld();
    const table = world.create();
    world.apply(table, rich, { isEdit: true });
    world.step(
      ...[1, 2, 3].map((cents) => [1, world.request(table, [pay('a', 'b', cents)])] as const),
    );
    expect(world.step([0, { kind: 'delete', table }], [0, world.creation()])).toEqual([
      null,
      'TABLE_EXISTS',
    ]);
    world.settle(table);
    expect(world.records(table).slice(1).map(endOf)).toEqual(Array(3).fill('TABLE_DELETED'));
    expect([world.head(table).deposit, world.store.bytes().get()]).toEqual([16n, null]);
    world.create();
    expect(world.head(table)).toMatchObject({ ...emptySize, version: 2, transitions: 4 });
    for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'abstain');
    expect(world.apply(table, rich, { isEdit: true })).toBe('TABLE_JOB_FAILED');
    expect(world.surplus()).toBe(0n);
  });
});

describe('proofs', () => {
  const { world, table, honest, forged } = tableScene();
  const audit = (bytes: Uint8Array, trust: typeof devTrust | null = devTrust) =>
    auditTableProof(bytes, trust, { suite: nativeSuite });

  test('show a row, its absence, and how a transition ended', () => {
    expect(audit(honest.row).proved).toMatchObject({
      key: 'a',
      value: expect.stringContaining('"cents":50'),
      head: { version: 2 },
    });
    expect(audit(honest.absent).proved).toMatchObject({ key: 'nobody', value: null });
    expect(audit(honest.done).proved).toMatchObject({
      record: { version: 1, refused: 1, outcome: { kind: 'done' } },
    });
    expect(audit(honest.failed).proved).toMatchObject({
      record: { outcome: { failure: { key: 'a', line: 1 } } },
    });
    expect(audit(honest.row, null)).toMatchObject({ code: 'AUDIT_NO_TRUST', proved: null });
  });

  const auditRows = (bytes: Uint8Array) => auditRowsProof(bytes, devTrust, { suite: nativeSuite });

  test('show rows of an earlier version, and when it was current', () => {
    const [made, replaced] = world.records(table).map(({ timeMs }) => timeMs);
    const rows = [
      { key: 'a', value: '{"cents":70}' },
      { key: 'nobody', value: null },
    ];
    expect(auditRows(honest.earlier).proved).toMatchObject({
      version: 1,
      rows,
      fromMs: made,
      untilMs: replaced,
    });
    expect(auditRows(honest.undated).proved).toMatchObject({ version: 1, fromMs: null });
    expect(auditRows(honest.latest).proved).toMatchObject({ version: 2, fromMs: replaced });
    expect(audit(honest.earlier).verdict, 'as in release 0.4').toBe('cannot-tell');
  });

  test.each(forged)('refute %s', (_, bytes, code) => {
    expect((isRowsProof(bytes) ? auditRows : audit)(bytes)).toMatchObject({
      verdict: 'refuted',
      code,
      proved: null,
    });
  });

  test("are checked against the reader's policy", () => {
    const codeFor = (policy: Partial<Policy>) =>
      audit(honest.done, checkpointOf(world.genesis, { ...devPolicy, ...policy })).code;
    expect(
      codeFor({ loss: '1e-6', adversary: '1/5', rules: [6, world.genesis.version] }),
    ).toBeNull();
    for (const stricter of [
      { loss: '9e-7' },
      { adversary: 'max' },
      { rules: [3] },
      { tiers: ['none'] },
    ] as const)
      expect(codeFor(stricter)).toBe('AUDIT_POLICY');
  });

  test('a flipped bit never changes the value that is proved for a key', () => {
    const { below } = stream(hash('dev', 'turned bits of a row'));
    for (let turn = 0; turn < 150; turn++) {
      const at = turn % 2 === 0 ? below(honest.row.length) : honest.row.length - 1 - below(400);
      const { proved } = audit(honest.row.with(at, honest.row[at]! ^ (1 << below(8))));
      // Another key of the same page is truly absent.
      if (proved !== null)
        expect(proved).toMatchObject({ key: expect.not.stringMatching(/^a$/), value: null });
    }
  });
});

test('running table jobs are limited, counting canceled ones, and the rest run later', () => {
  const world = new TableWorld();
  const tables = Array.from({ length: placeCountMax + 6 }, (_, at) =>
    world.create({ name: `t${at}` }),
  );
  const open = (): number => new StateCursor(world.tip.map).open().length;
  for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'silent');
  const requests = tables.map((table) => world.request(table, rich, { isEdit: true }));
  for (let at = 0; at < requests.length; at += 10)
    expect(
      world.step(...requests.slice(at, at + 10).map((options) => [0, options] as const)),
    ).not.toContain('BLOCK_FULL');
  const { table, tag } = requests[0]!;
  expect(world.step([0, { kind: 'cancel', table, writer: world.address(0), tag }])).toEqual([null]);
  for (let blocks = 0; blocks < 4; blocks++) world.step();
  expect([open(), world.store.places().get()]).toEqual([
    placeCountMax,
    { taken: placeCountMax, head: 0, tail: 6 },
  ]);

  world.roles.clear();
  for (let blocks = 0; world.store.places().get() !== null && blocks < 600; blocks++) {
    world.step();
    expect(open()).toBeLessThanOrEqual(placeCountMax);
  }
  for (const one of tables) world.settle(one);
  const ends = tables.map((one) => endOf(world.records(one)[0]!));
  expect(ends).toEqual(tables.map((_, at) => (at === 0 ? 'TABLE_CANCELLED' : 'done')));
  expect([world.store.waiting(5).get(), world.surplus()]).toEqual([null, 0n]);
});

test("holders' confirmations do not raise the transaction price, unlike paid transactions", () => {
  const world = new TableWorld();
  const tables = Array.from({ length: 16 }, (_, at) => world.create({ name: `t${at}` }));
  world.stepMs = 250;
  const excess = () => excessOf(new StateCursor(world.tip.map)).get();
  for (const seat of [0, 1, 2, 3]) world.full.add(seat);
  world.step(...tables.map((table) => [0, world.request(table, rich, { isEdit: true })] as const));
  expect(excess()).toBeGreaterThan(0);
  for (const table of tables) world.settle(table, 'storing');
  world.full.clear();
  world.step();
  const stages = tables.map((table) => world.store.run(table).get()!.stage);
  expect(stages).toMatchObject(tables.map(() => ({ stored: [expect.anything()] })));
  expect(excess()).toBeNull();
});
