// Goal: the ledger creates, converts and writes tables of format 2, bounds and prices large orders, and
// conserves tokens. Rules 5 know none of this.
// Method: a ledger with scripted seats and writers, whose records are then run again.

import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { sortedAccounts } from '../../../../node/client/tables/admin/owners.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { isClosed } from '../../../../protocol/ledger/epochs/epoch-change.ts';
import { emptySize } from '../../../../protocol/ledger/legacy/tables.ts';
import { machineLedger } from '../../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { erasKey, tableErasCodec } from '../../../../protocol/ledger/tables/eras.ts';
import {
  appendOrder,
  queuedOrders,
  removeOrders,
} from '../../../../protocol/ledger/tables/order-queue.ts';
import { groupWriter, orderStore } from '../../../../protocol/ledger/tables/order-store.ts';
import { approvalsOf } from '../../../../protocol/ledger/tables/owners.ts';
import { changeTable } from '../../../../protocol/ledger/tables/tables.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { historyFaults } from '../../../../protocol/receipt/table/history.ts';
import {
  type RecordedRun,
  rerunInput,
  rerunRecord,
} from '../../../../protocol/receipt/table/rerun.ts';
import type { TableChange, TableChangeOf } from '../../../../protocol/table/encoding/change.ts';
import {
  groupLogCodec,
  groupResultCodec,
  outcomesRootOf,
} from '../../../../protocol/table/encoding/orders.ts';
import {
  type Gathered,
  gatheredCodec,
  pageCountMax,
} from '../../../../protocol/table/encoding/rounds.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import { outcomesRoot } from '../../../../protocol/table/transact/outcomes.ts';
import { patchCodec } from '../../../../protocol/table/trie/patch.ts';
import { switchItem } from '../../../support/ledger/rules-switch.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { centsOf, linesOf } from '../../../support/tables/model.ts';
import { inFormat2 } from '../../../support/tables/tags.ts';
import { definedTrie, numberedRows } from '../../../support/tables/trie-model.ts';
import { bankId, endOf, smallPages, TableWorld } from '../../../support/tables/world.ts';

reachEveryLine(
  'table',
  linesElsewhere('table', [
    [105, 105],
    [107, 107],
    [112, 113],
    [120, 120],
    [122, 123],
    [130, 130],
  ]),
);

let world: TableWorld;
let table: Uint8Array;
function begin(terms: Partial<TableChangeOf<'create'>> = {}, genesis = {}, seats = 4): void {
  world = new TableWorld(seats, 1, { version: 6, ...genesis });
  table = world.create(terms);
}
beforeEach(() => begin());
afterEach(() => expect(world.surplus()).toBe(0n));

const formats = [
  [1, {}],
  [2, { separator: null }],
] as const;
const accounts = numberedRows(60, { cents: 100, seen: 0 });
const deposits = (count = 1, front = 'k') => [
  ...numberedRows(count, { kind: 'deposit', cents: 1 }, front),
];
const large = { fuelMax: 2n ** 30n };

type Sent = readonly [account: number, order: TableChangeOf<'order'>];
const order = (account: number, lines: readonly unknown[] = deposits(), more = {}): Sent => [
  account,
  world.order(table, lines, more),
];
/** One deposit, padded to this many bytes. */
const padded = (bytes: number) => ({
  lines: utf8(`${JSON.stringify(deposits()[0]).padEnd(bytes - 1)}\n`),
});
const cursor = () => new StateCursor(world.tip.map);
const send = (account: number, change: TableChange) => world.step([account, change])[0];
const rows = () => world.host.rows(world.head(table).root);
const load = () => expect(world.apply(table, [...accounts], { isEdit: true })).toBe('done');

function ends(): string[] {
  world.settle(table);
  return world.records(table).map(endOf);
}

function apply(...sent: Sent[]): string[] {
  expect(world.step(...sent).filter(Boolean)).toEqual([]);
  world.settle(table);
  return sent.map((one) => endOf(world.outcome(...one)!.record));
}

function expectTimeToStore(seconds: number): void {
  world.settle(table, 'storing');
  const { stage } = world.store.run(table).get()!;
  const ms = 'untilMs' in stage ? stage.untilMs - world.tip.header.timeMs : 0;
  expect(Math.abs(ms / 1_000 - seconds)).toBeLessThanOrEqual(1);
}

function setOwners(threshold: number | null): void {
  const owners = sortedAccounts([0, 1].map((at) => world.address(at)));
  const control = { owners, threshold, reservesBulk: false };
  expect(send(0, { kind: 'configure', table, program: bankId, writers: null, control })).toBeNull();
}

function faultsSince(since: number, records = world.records(table)) {
  const eras = cursor().place(tableErasCodec, erasKey(table)).get();
  const faults = historyFaults({
    since,
    programs: [bankId],
    head: world.head(table),
    records,
    eras,
  });
  return faults!.map(({ kind, version, lastVersion }) => `${kind} ${version}-${lastVersion}`);
}

describe('format 2', () => {
  test.each([null, 'k'])(
    'a table with the separator %s keeps its root, weight and chain of patches',
    (separator) => {
      begin({ separator });
      const roots: Uint8Array[] = [definedTrie(new Map(), separator).root];
      expect(world.head(table)).toMatchObject({ root: roots[0], pages: 0, separator, patch: null });
      const writes = [
        load,
        () => apply(order(1, deposits(100, 'new'), large), order(2)),
        () => world.apply(table, [['k1', { cents: 20, to: 'k2' }]], { each: '{"kind":"touch"}' }),
      ];
      for (const write of writes) {
        write();
        const { root, deposit } = world.head(table);
        const weight = linesOf([...rows()]).length + 32 * rows().size;
        expect(root).toEqual(definedTrie(rows(), separator).root);
        expect([deposit, world.store.bytes().get()]).toEqual([
          BigInt(1_024 + Math.ceil(weight / 1_024)),
          weight,
        ]);
        roots.push(root);
      }
      // These make versions, but change no row.
      apply(order(1, [['nobody', { kind: 'touch' }]]));
      world.apply(table, [['nobody', null]], { isEdit: true });
      let { patch } = inFormat2(world.head(table));
      for (const root of roots.slice(0, -1).reverse()) {
        const { base, previous } = patchCodec.decode(world.host.get(patch!));
        expect(base).toEqual(root);
        patch = previous;
      }
      expect([patch, centsOf(rows()), world.head(table).version]).toEqual([null, 6_101, 5]);
    },
  );

  test('the genesis limits the weight of rows', () => {
    const weight = linesOf([...accounts]).length + 32 * accounts.size;
    begin({ separator: null }, { admits: false, tableBytes: weight - 1 });
    expect(world.apply(table, [...accounts], { isEdit: true })).toBe('TABLES_FULL');
    begin({ separator: null }, { admits: false, tableBytes: weight });
    load();
    expect(apply(order(1, deposits(1, 'new')))).toEqual(['TABLES_FULL']);
  });

  test('a group with few voters waits for the holders, and then gets its patch', () => {
    begin({ separator: null, lossExponent: 1 }, {}, 40);
    world.step(order(1, deposits(), large));
    world.settle(table, 'storing');
    expect(inFormat2(world.head(table)).patch).toBeNull();
    expect([ends(), rows().size]).toEqual([['done'], 1]);
    expect(inFormat2(world.head(table)).patch).toHaveLength(36);
  });

  test('the holders of a group get the same time, however large the table is', () => {
    begin({ separator: null, lossExponent: 1 }, { admits: false, tableBytes: 2 ** 44 }, 40);
    world.forge = (_, value) =>
      groupResultCodec.encode({ ...groupResultCodec.decode(value), bytes: 2 ** 40 });
    world.step(order(1, deposits(), large));
    expectTimeToStore(120 + 32);
  });

  test('the holders of a bulk batch get time for each row, even if the batch deletes them all', () => {
    begin({ separator: null });
    const edit = (lines: readonly unknown[], each: string | null) =>
      send(0, world.request(table, lines, { isEdit: true, each, budget: 10_000_000n }));
    world.forge = ({ kind }, value) => {
      if (kind !== 'gather') return value;
      const size = { rows: 2 ** 20, bytes: 2 ** 24 };
      return gatheredCodec.encode({ ...gatheredCodec.decode(value), ...size } as Gathered);
    };
    edit([...accounts], null);
    expectTimeToStore(120 + 16 + 256);
    expect(ends()).toEqual(['done']);
    world.forge = (_, value) => value;
    edit([], 'null');
    expectTimeToStore(120 + 16 + 256);
    expect([ends(), world.head(table).rows]).toEqual([['done', 'done'], 0]);
  });

  test('a deleted table is created again in either format, and no version has two roots', () => {
    begin({ separator: '/' });
    load();
    const remove = () => expect(send(0, { kind: 'delete', table })).toBeNull();
    remove();
    expect(world.head(table)).toMatchObject({ ...emptySize, version: 2, deposit: 16n });
    expect([world.store.bytes().get(), 'patch' in world.head(table)]).toEqual([null, false]);
    world.create({ separator: ':' });
    const { root } = definedTrie(new Map(), ':');
    expect(world.head(table)).toMatchObject({ root, version: 3, separator: ':', patch: null });
    apply(order(1));
    expect([faultsSince(1), faultsSince(3)]).toEqual([['deletion 2-3'], []]);
    remove();
    world.create();
    expect(world.head(table)).toMatchObject({ ...emptySize, version: 5 });
    expect(world.head(table)).not.toHaveProperty('separator');
  });
});

describe('a conversion', () => {
  test('changes only the format and the deposit, and continues the era', () => {
    load();
    const first = order(1);
    apply(first);
    const before = world.head(table);
    const kept = rows();
    expect(send(0, world.conversion(table))).toBeNull();
    expect(ends()).toEqual(['done', 'done', 'done']);
    const weight = before.bytes + 32 * before.rows;
    expect(world.head(table)).toEqual({
      ...before,
      createdMs: expect.toSatisfy((ms) => ms > world.records(table).at(-1)!.timeMs),
      root: definedTrie(kept, null).root,
      format: 2,
      pages: 0,
      version: 3,
      transitions: 3,
      deposit: BigInt(1_024 + Math.ceil(weight / 1_024)),
      separator: null,
      patch: expect.any(Uint8Array),
    });
    expect([rows(), world.store.bytes().get()]).toEqual([kept, weight]);
    expect(world.step(first), 'a used tag stays used').toEqual(['TABLE_TAG_USED']);
    expect(send(0, world.conversion(table))).toBe('TABLE_CONVERTED');
    apply(order(1));
    expect([faultsSince(1), faultsSince(1, [])]).toEqual([[], []]);
    world.apply(table, [['k0', null]], { isEdit: true });
    expect([faultsSince(1), faultsSince(1, [])]).toEqual([['edit 5-5'], ['edit 5-5']]);
  });

  test.each([true, false])('passes an audit without its record, after an edit: %s', (isLoaded) => {
    if (isLoaded) load();
    const since = world.head(table).version;
    send(0, world.conversion(table));
    ends();
    apply(order(1));
    expect(faultsSince(since, [])).toEqual([]);
    expect(faultsSince(0, [])).toEqual(isLoaded ? ['edit 1-1'] : []);
  });

  test('of an empty table needs no patch', () => {
    send(0, world.conversion(table));
    expect([ends(), apply(order(1)), rows().size]).toEqual([['done'], ['done'], 1]);
    expect(
      patchCodec.decode(world.host.get(inFormat2(world.head(table)).patch!)).previous,
    ).toBeNull();
  });

  test('needs the threshold of owners, and is not approved by an edit', () => {
    expect(send(1, world.conversion(table))).toBe('TABLE_NOT_WRITER');
    setOwners(2);
    send(0, world.conversion(table));
    send(1, world.request(table, [], { isEdit: true, each: 'null' }));
    const { pending } = approvalsOf({ cursor: cursor(), timeMs: world.tip.header.timeMs }, table);
    expect([ends(), pending.map(({ kind }) => kind)]).toEqual([[], ['convert', 'apply']]);
    send(1, world.conversion(table, 2_000_000n));
    expect(ends()).toEqual(['done']);
    expect(world.head(table)).toMatchObject({ pages: 0, control: { threshold: 2 } });
  });

  test('is refused for a sealed table, and cannot be sent as an edit', () => {
    const edit = world.request(table, [], { isEdit: true, fuel: 1n, rounds: 1 });
    expect(send(0, edit)).toBe('TABLE_MALFORMED');
    setOwners(null);
    expect(send(0, world.conversion(table))).toBe('TABLE_SEALED');
  });

  test('that fails leaves the table as it was', () => {
    load();
    const before = world.head(table);
    send(0, world.conversion(table, 1n));
    world.settle(table);
    const conversion = world.conversion(table);
    send(0, conversion);
    world.settle(table, 'storing');
    send(0, { kind: 'cancel', table, writer: world.address(0), tag: conversion.tag });
    expect(ends()).toEqual(['done', 'TABLE_BUDGET', 'TABLE_CANCELLED']);
    expect(world.head(table)).toEqual({ ...before, transitions: 3 });
  });

  test('lets waiting orders and batches continue on format 2, but not a second conversion', () => {
    load();
    world.step([0, world.conversion(table)], [0, world.conversion(table)]);
    world.step(order(1, deposits(40), large), order(2), [1, world.request(table, deposits())]);
    expect(ends()).toEqual(['done', 'done', 'done', 'TABLE_CONVERTED', 'done']);
    expect([centsOf(rows()), world.head(table).root]).toEqual([
      6_042,
      definedTrie(rows(), null).root,
    ]);
  });
});

describe('a value that a captured lane has changed', () => {
  type Change = (value: Record<string, unknown>) => object;
  const withoutPatch: Change = (value) => ({ ...value, format: 1 });
  const withPatch: Change = (value) => ({ ...value, format: 2, patch: null });
  const withResult =
    (changes: object): Change =>
    (value) => ({
      ...value,
      results: (value.results as object[]).map((result) => ({ ...result, ...changes })),
    });
  function forge(change: Change): void {
    world.forge = ({ kind }, value) => {
      if (kind === 'step') return value;
      const codec = kind === 'group' ? groupResultCodec : gatheredCodec;
      return codec.encode(change(codec.decode(value)) as never);
    };
  }

  test.each<[name: string, version: number, format: 1 | 2, Change]>([
    ['no pages', 5, 1, (value) => ({ ...value, pages: 0 })],
    ['a patch', 5, 1, withPatch],
    ['too many bytes', 5, 1, (value) => ({ ...value, bytes: 2 ** 32 + 1 })],
    ['the fields of format 2', 5, 1, (value) => withPatch({ ...value, pages: 0 })],
    ['the fields of format 2', 6, 1, (value) => withPatch({ ...value, pages: 0 })],
    ['pages', 6, 2, (value) => ({ ...value, pages: 1 })],
    ['no patch', 6, 2, withoutPatch],
    ['too many bytes', 6, 2, (value) => ({ ...value, bytes: 2 ** 44 + 1 })],
    ['the fields of format 1', 6, 2, (value) => withoutPatch({ ...value, pages: 1 })],
  ])('to have %s is damaged (rules %i, format %i)', (_, version, format, change) => {
    begin(formats[format - 1]![1], { version });
    const write = () => [world.apply(table, deposits()), ...apply(order(1))];
    forge((value) => value);
    expect(write()).toEqual(['done', 'done']);
    forge(change);
    expect(write()).toEqual(['TABLE_DAMAGED', 'TABLE_DAMAGED']);
  });

  test('to keep format 1 does not complete a conversion', () => {
    forge((value) => withoutPatch({ ...value, ...emptySize }));
    send(0, world.conversion(table));
    expect(ends()).toEqual(['TABLE_DAMAGED']);
  });

  test.each([
    ['messages', 32],
    ['refused', 32],
    ['growth', 2 ** 20],
  ])('to have %s above %i is damaged only before rules 6', (field, most) => {
    const endWith = (version: number, count: number) => {
      begin({}, { version });
      forge(withResult({ [field]: count }));
      return apply(order(1))[0];
    };
    expect([endWith(5, most), endWith(5, most + 1), endWith(6, most + 1)]).toEqual([
      'done',
      'TABLE_DAMAGED',
      'done',
    ]);
  });
});

describe('large orders', () => {
  test.each([
    [1_023, 4n, null],
    [2_048, 6n, null],
    [2_049, 6n, 1],
    [largeOrderLimits.bytes, 51n, 23],
  ])('%i bytes cost a fee of %i, and take %s further places', (bytes, fee, room) => {
    const sent = order(1, [], { ...large, ...padded(bytes) });
    const ledger = machineLedger(cursor(), world.tip.header, world.rules);
    const before = ledger.cursor.tokens(world.address(1));
    changeTable(ledger, world.address(1), sent[1]);
    expect(before - ledger.cursor.tokens(world.address(1))).toBe(fee + sent[1].budget);
    expect(world.step(sent)).toEqual([null]);
    expect(world.orders(table).room().get()).toBe(room);
    expect([ends(), world.orders(table).room().get()]).toEqual([['done'], null]);
    expect(world.outcome(...sent)).toMatchObject({ ...large, cost: { fee } });
  });

  test('no writer can fill the queue, and the last 512 places are kept for single ones', () => {
    const store = orderStore(cursor(), table);
    let tag = 0n;
    const accepted = (places: number, writerOf: () => Uint8Array): number =>
      Array.from({ length: 600 }, () =>
        appendOrder(store, { writer: writerOf(), tag: tag++ }, 0, places),
      ).indexOf(false);
    const stranger = () => hash('dev', Number(tag));
    expect(accepted(24, () => world.address(0))).toBe(768 / 24);
    expect(accepted(24, stranger)).toBe(768 / 24);
    expect([accepted(2, stranger), accepted(1, stranger)]).toEqual([0, 512]);
    removeOrders(store, queuedOrders(store).slice(0, 60));
    expect([store.count().get(), store.room().get()]).toEqual([516, 4 * 23]);
  });

  test('the deadline of a group follows the fuel that its orders declare', () => {
    const allowedMs = (count: number, more: object): number => {
      world.step(...Array.from({ length: count }, () => order(1, deposits(), more)));
      const { slowItemMs } = cursor().job(cursor().open()[0]!)!;
      world.settle(table);
      return slowItemMs;
    };
    const least = allowedMs(1, {});
    const most = { fuelMax: largeOrderLimits.fuel };
    const times = [
      allowedMs(7, {}),
      allowedMs(8, {}),
      allowedMs(3, large),
      allowedMs(1, most),
      allowedMs(5, most),
    ];
    expect(times.map((ms) => ms - least)).toEqual([0, 250, 750, 2_000, 6_000]);
  });

  test('the deadline is capped for a table with the most pages', () => {
    world.forge = ({ kind }, value) =>
      kind === 'gather'
        ? gatheredCodec.encode({ ...gatheredCodec.decode(value), pages: pageCountMax } as Gathered)
        : value;
    world.apply(table, [['a', { cents: 1 }]], { isEdit: true });
    world.step(order(1, deposits(), { fuelMax: largeOrderLimits.fuel }));
    expect(
      cursor()
        .open()
        .map((id) => cursor().job(id)!.slowItemMs),
    ).toEqual([10_000]);
    expect(ends()).toEqual(['done', 'done']);
  });

  test('rules 5 do not cap the deadline, so they order no group that needs more time', () => {
    begin({}, { version: 5 });
    world.forge = ({ kind }, value) =>
      kind === 'gather'
        ? gatheredCodec.encode({ ...gatheredCodec.decode(value), pages: pageCountMax } as Gathered)
        : value;
    world.apply(table, [['a', { cents: 1 }]], { isEdit: true });
    // The pages take 8,442 ms, and 224 orders that wait behind a first one take another 1,750.
    for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'silent');
    world.step(order(1));
    const backlog = Array.from({ length: 224 }, () => order(1));
    for (let at = 0; at < 224; at += 56)
      expect(world.step(...backlog.slice(at, at + 56)).filter(Boolean)).toEqual([]);
    world.roles.clear();
    world.forge = ({ kind }, value) =>
      kind === 'group'
        ? groupResultCodec.encode({ ...groupResultCodec.decode(value), pages: pageCountMax })
        : value;
    for (let block = 0; block < 100 && world.head(table).version === 1; block++) world.step();
    world.step();
    expect(cursor().open()).toEqual([]);
    expect([world.head(table).version, world.orders(table).count().get()]).toEqual([2, 224]);
  });

  test("a group takes at most 960 KiB, and a backlog delays another account's order by one group", () => {
    const full = { ...large, ...padded(largeOrderLimits.bytes) };
    for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'silent');
    world.step(order(1));
    const backlog = Array.from({ length: 30 }, () => order(1, [], full));
    for (let at = 0; at < 30; at += 6)
      expect(world.step(...backlog.slice(at, at + 6)).filter(Boolean)).toEqual([]);
    world.roles.clear();
    for (let block = 0; block < 100 && world.head(table).version === 0; block++) world.step();
    expect(world.orders(table).group().get()!.orders).toHaveLength(20);
    const other = order(2, [], full);
    apply(other);
    expect(world.outcome(...other)).toMatchObject({ place: 0, count: 11, record: { version: 2 } });
    expect(centsOf(rows())).toBe(32);
  });

  test('one that runs alone gets the record of a group, or none if it is too large', () => {
    const sent = order(1, deposits(40), large);
    apply(sent);
    expect(apply(order(1, deposits(), { fuelMax: 1n }))).toEqual(['TABLE_NOT_SMALL']);
    expect(world.records(table)).toMatchObject([
      { writer: groupWriter, batch: world.outcome(...sent)!.log, messages: 40 },
    ]);
    expect(apply(order(1, deposits(40)))).toEqual(['TABLE_NOT_SMALL']);
  });
});

describe('rules 5', () => {
  const news = (): TableChange[] => [
    world.creation({ name: 'plain', separator: null }),
    world.creation({ name: 'divided', separator: '/' }),
    world.conversion(table),
    order(0, deposits(), large)[1],
    order(0, [], { ...large, ...padded(2_049) })[1],
  ];
  const sendAll = (changes: TableChange[]) => changes.map((change) => send(0, change));

  test('support none of the new transactions, and no rules a long order without `fuelMax`', () => {
    const long = (bytes: number) => order(0, [], padded(bytes))[1];
    expect(sendAll([...news(), long(2_048), long(2_049)])).toEqual([
      ...new Array(6).fill(null),
      'TRANSACTION_UNSUPPORTED',
    ]);
    begin({}, { version: 5 });
    expect(sendAll([long(2_048), long(2_049), ...news()])).toEqual([
      null,
      ...new Array(6).fill('TRANSACTION_UNSUPPORTED'),
    ]);
  });

  test('end with a group under way, which completes under rules 6', () => {
    begin({}, { version: 5, epochMs: 5_000, leastBond: 10n });
    let sent = 0;
    for (; sent < 20 && !isClosed(world.tip); sent++) world.step(order(1));
    expect(world.block([switchItem(world, { version: 6 })])).toEqual([]);
    expect(world.orders(table).group().get()!.terms.allows).toBe('small');
    expect(world.step([0, world.conversion(table)], order(2, deposits(40), large))).toEqual([
      null,
      null,
    ]);
    expect(new Set(ends())).toEqual(new Set(['done']));
    expect([centsOf(rows()), world.head(table).pages]).toEqual([sent + 40, 0]);
  });
});

test.each(formats)(
  'every record and order of format %i is confirmed by a rerun, unless it is changed',
  (format, terms) => {
    begin(terms);
    load();
    const pays = [...accounts.keys()].map((key) => [
      key,
      { cents: key === 'k7' ? 999 : 20, to: 'k0' },
    ]);
    const groups = [
      [order(1, pays, large), order(2), order(2, [['k1', { kind: 'throw' }]], large)],
      [order(1, pays, large)],
      [order(1, [['k1', { kind: 'throw' }]], large)],
      [order(2, pays.slice(5, 9))],
    ];
    for (const sent of groups) apply(...sent);
    world.apply(table, pays, { each: '{"kind":"touch"}' });
    if (format === 1) send(0, world.conversion(table));
    expect(ends()).toHaveLength(format === 1 ? 7 : 6);
    const isConfirmed = (run: RecordedRun): boolean => {
      const input = world.host.get(rerunInput(run)?.cid ?? new Uint8Array());
      return world.host.run(rerunRecord(run, input, smallPages)).value === true;
    };
    const orders = groups.flat().map((sent) => world.outcome(...sent)!);
    const runs: RecordedRun[] = [
      ...world.records(table).map((record) => ({ table, record })),
      ...orders.map((entry) => ({ table, record: entry.record, order: entry })),
    ];
    for (const [at, run] of runs.entries()) {
      const record = { ...run.record, outcome: { kind: 'done', ...emptySize } } as const;
      expect([isConfirmed(run), isConfirmed({ ...run, record })], `run ${at}`).toEqual([
        true,
        false,
      ]);
    }
    const [entry] = orders;
    expect(
      isConfirmed({
        table,
        record: entry!.record,
        order: { ...entry!, size: 'large', fuelMax: 2n ** 31n },
      }),
    ).toBe(false);
  },
);

describe('an order of transactions', () => {
  const transacting = { ...large, entry: 'transact' } as const;
  const repliesOf = (sent: Sent) => {
    const { log, place } = world.outcome(...sent)!;
    const { outcomes } = groupLogCodec.decode(world.host.get(log!.cid));
    return linesOfBytes(outcomes![place]!).map((line) => JSON.parse(line)[1]);
  };

  test('needs rules 6 and format 2, and has no outcomes unless it has run', () => {
    expect(send(...order(1, [['a', 1]], transacting))).toBe('TABLE_NEEDS_FORMAT_2');
    begin({}, { version: 5 });
    expect(send(...order(1, [['a', 1]], transacting))).toBe('TRANSACTION_UNSUPPORTED');
    begin({ separator: '/' });
    const waiting = order(1, [['a', 1]], transacting);
    const queued = world.order(table, [['a', 1]]);
    world.step([1, queued]);
    world.step(waiting, [0, { kind: 'delete', table }]);
    world.settle(table);
    expect(endOf(world.outcome(...waiting)!.record)).toBe('TABLE_DELETED');
    expect(world.outcome(...waiting)).toMatchObject({ entry: 'transact', outcomes: null });
  });

  test('is refused for its program before its format', () => {
    const program = blobCid(utf8('another program'));
    expect(send(...order(1, [['a', 1]], { ...transacting, program }))).toBe('TABLE_OTHER_PROGRAM');
  });

  test('has no outcomes if its table is deleted while it runs', () => {
    begin({ separator: '/' });
    const sent = order(1, [['a', 1]], transacting);
    world.step(sent);
    world.step([0, { kind: 'delete', table }]);
    world.settle(table);
    expect(world.outcome(...sent)!.log).not.toBeNull();
    expect(endOf(world.outcome(...sent)!.record)).toBe('TABLE_DELETED');
    expect(world.outcome(...sent)).toMatchObject({ entry: 'transact', outcomes: null });
  });

  test('ends with the root of its outcomes, which its group logs, and other orders have none', () => {
    begin({ separator: '/' });
    const lines = [
      ['a', 1],
      ['a', 'refuse'],
      ['a', 2],
    ];
    const sent = [
      order(1, lines, transacting),
      order(2),
      order(2, lines, { ...transacting, fuelMax: 1n }),
    ];
    expect(apply(...sent)).toEqual(['done', 'done', 'TABLE_NOT_SMALL']);
    const [done, stepped, failed] = sent.map((one) => world.outcome(...one)!);
    const log = groupLogCodec.decode(world.host.get(done!.log!.cid));
    expect(outcomesRootOf(done)).toEqual(outcomesRoot(linesOf(lines), log.outcomes![done!.place]!));
    expect(done!.record).toMatchObject({ round: 1, messages: 3, refused: 1, refusals: null });
    expect(stepped).not.toHaveProperty('outcomes');
    expect(failed).toMatchObject({ entry: 'transact', outcomes: null });
    expect(repliesOf(sent[0]!).map((reply) => reply.before)).toEqual([null, undefined, 1]);
  });

  test('tells its messages the present owners, and the time of the latest creation', () => {
    const contextNow = () => {
      const sent = order(1, [['a', 1]], transacting);
      apply(sent);
      return repliesOf(sent)[0];
    };
    begin({ separator: '/' });
    const createdMs = world.tip.header.timeMs;
    expect(contextNow()).toMatchObject({ createdMs, owners: [hex(world.address(0))] });
    send(0, { kind: 'delete', table });
    world.create({ separator: '/' });
    const againMs = world.tip.header.timeMs;
    expect(againMs).toBeGreaterThan(createdMs);
    setOwners(1);
    const owners = world.head(table).control!.owners.map(hex);
    expect(contextNow()).toMatchObject({
      createdMs: againMs,
      owners,
      writer: hex(world.address(1)),
    });
  });

  test('is rerun from its log, and a receipt or a log with other outcomes is refuted', () => {
    begin({ separator: '/' });
    const sent = order(1, [['a', 1]], transacting);
    apply(sent);
    const { record, kind: _, ...proved } = world.outcome(...sent)!;
    const bytes = world.host.get(proved.log!.cid);
    const rerun = (changes = {}, input = bytes) =>
      world.host.run(rerunRecord({ table, record, order: { ...proved, ...changes } }, input)).code;
    const other = groupLogCodec.encode({
      ...groupLogCodec.decode(bytes),
      outcomes: [utf8('["done",1]\n')],
    });
    expect(rerun()).toBeNull();
    for (const code of [
      rerun({ outcomes: new Uint8Array(32) }),
      rerun({ outcomes: undefined }),
      rerun({}, other),
    ])
      expect(code).toBe('AUDIT_REEXECUTION');
  });
});
