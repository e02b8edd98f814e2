// Goal: under rules 7, a heavy group gets lanes of parts, which cost its writers nothing and can never hold it up.
// Method: a bare ledger with scripted seats, whose certificates a test includes or leaves out.
import { describe, expect, test } from 'vitest';
import { lineFeed } from '../../../../protocol/bytes.ts';
import { builtInAddress } from '../../../../protocol/crypto/built-in-addresses.ts';
import { quickParameters } from '../../../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { chooseLaneCount } from '../../../../protocol/ledger/tables/group-lanes.ts';
import { orderOf, type TableChangeOf } from '../../../../protocol/table/encoding/change.ts';
import { type ScriptedLane, scriptedLanes } from '../../../support/ledger/certified-seats.ts';
import { linesOf } from '../../../support/tables/model.ts';
import {
  orderOfSteps,
  type StepLine,
  separateLines,
  steppingProgram,
} from '../../../support/tables/parts.ts';
import { endOf, TableWorld } from '../../../support/tables/world.ts';

const heavyLines = separateLines(32, 2 ** 23);

function begin(seats = 6, terms: Partial<TableChangeOf<'create'>> = {}, version = 7) {
  const world = new TableWorld(seats, 1, { version, parameters: quickParameters });
  world.stepMs = 100;
  world.host.transaction = steppingProgram;
  const table = world.create({ separator: '/', ...terms });
  /** Orders a group, and returns its order and its lanes. */
  const open = (lines: readonly StepLine[] = heavyLines) => {
    const large = { entry: 'transact', fuel: 2n ** 24n, fuelMax: 2n ** 30n } as const;
    const order = world.order(table, [], { ...large, lines: linesOf(lines), budget: 10n ** 6n });
    expect(world.step([1, order])).toEqual([null]);
    if (scriptedLanes(world).length === 0) world.block([], { stepMs: 100 });
    return { order, lanes: scriptedLanes(world) };
  };
  const write = (lines?: readonly StepLine[]) => {
    const opened = open(lines);
    world.settle(table);
    return { ...world.outcome(1, opened.order)!, laneCount: opened.lanes.length };
  };
  const certify = (...lanes: ScriptedLane[]) => {
    const items = lanes.map((lane) => ({ kind: 'statement', signed: lane.due()! }) as const);
    return world.block(items, { stepMs: 100 }).map(({ code }) => code);
  };
  const tokensOf = (key: Uint8Array) => new StateCursor(world.tip.map).tokens(key);
  return { world, table, open, write, certify, tokensOf };
}

describe('the number of lanes', () => {
  test.each([
    [4, 32, 2],
    [6, 32, 3],
    [6, 16, 2],
    [6, 15, 1],
  ])('of %i seats, for %i heavy calls, is %i after a heavy group', (seats, calls, lanes) => {
    const { write } = begin(seats);
    const counts = [heavyLines, heavyLines.slice(0, calls)].map((lines) => write(lines).laneCount);
    expect(counts).toEqual([1, lanes]);
  });

  const conflicting = heavyLines.map((): StepLine => heavyLines[0]!);
  test.each([
    ['light', separateLines(32)],
    ['full of conflicts', conflicting],
  ])('is 1 after a group that is %s', (_, lines) => {
    const { write } = begin();
    const counts = [heavyLines, lines, heavyLines, heavyLines].map((one) => write(one).laneCount);
    expect(counts).toEqual([1, 3, 1, 3]);
  });

  test('is 1 for a table whose lanes need a quorum, and under rules 6', () => {
    const { write } = begin(6, { adversary: 'quorum' });
    expect([write().laneCount, write().laneCount]).toEqual([1, 1]);
    const six = begin(6, {}, 6);
    six.write();
    expect(six.world.orders(six.table).profile().get()).toBe(null);
  });
});

describe('a group with three lanes', () => {
  /** Runs the second group with the certificates of some lanes. Returns who has gained what. */
  function paid(certified: readonly number[]) {
    const { world, open, write, certify, tokensOf } = begin();
    write();
    const keys = [builtInAddress('null'), ...world.genesis.seats.map(({ publicKey }) => publicKey)];
    const { order, lanes } = open();
    const before = keys.map(tokensOf);
    expect(certify(...certified.map((lane) => lanes[lane]!))).toEqual([]);
    const { record, cost } = world.outcome(1, order)!;
    expect([endOf(record), world.surplus()]).toEqual(['done', 0n]);
    const gains = keys.map((key, at) => tokensOf(key) - before[at]!);
    const gainsOf = ({ rules }: ScriptedLane) => rules.order.slice(0, 2).map((at) => gains[at + 1]);
    return { cost, record, burnt: gains[0]!, lanes: lanes.map(gainsOf) };
  }

  test('costs its writer what one lane would, and pays each lane a third', () => {
    const { write } = begin();
    write(separateLines(32));
    const whole = write();
    const split = paid([2, 1, 0]);
    expect(whole.laneCount).toBe(1);
    expect(split.cost.work).toBe(whole.cost.work);
    const share = split.cost.work / 6n;
    expect(share).toBeGreaterThan(0n);
    const first = share + (split.cost.work % 6n);
    expect(split.lanes.flat()).toEqual([first, share, share, share, share, share]);
  });

  test('ends with lane 0, and pays nobody for a lane without a certificate', () => {
    const all = paid([2, 1, 0]);
    const some = paid([1, 0]);
    expect([some.cost, some.record.outcome]).toEqual([all.cost, all.record.outcome]);
    expect(some.lanes).toEqual([all.lanes[0], all.lanes[1], [0n, 0n]]);
    expect(some.burnt - all.burnt).toBe(2n * all.lanes[2]![0]!);
  });

  test('does not end with its lanes of parts, and takes none of their values', () => {
    const { world, table, open, write, certify } = begin();
    write();
    const { order, lanes } = open();
    expect(certify(lanes[1]!)).toEqual([]);
    expect(world.outcome(1, order)).toBe(null);
    expect(certify(lanes[0]!, lanes[2]!)).toEqual([]);
    expect([endOf(world.outcome(1, order)!.record), world.head(table).version]).toEqual([
      'done',
      2,
    ]);
  });

  test('succeeds although a lane of parts has abstained', () => {
    const { world, open, write, certify } = begin();
    write();
    const { order, lanes } = open();
    for (const seat of world.genesis.seats.keys()) world.roles.set(seat, 'abstain');
    expect(certify(lanes[1]!)).toEqual([]);
    world.roles.clear();
    expect(certify(lanes[0]!)).toEqual([]);
    expect(endOf(world.outcome(1, order)!.record)).toBe('done');
  });

  test('expires if only its lanes of parts have certificates', () => {
    const { world, table, open, write, certify } = begin();
    write();
    const { order, lanes } = open();
    certify(lanes[1]!, lanes[2]!);
    for (const seat of world.genesis.seats.keys()) world.roles.set(seat, 'silent');
    world.settle(table);
    expect([endOf(world.outcome(1, order)!.record), world.surplus()]).toEqual([
      'TABLE_JOB_FAILED',
      0n,
    ]);
  });
});

test('deleting a table removes its profile', () => {
  const { world, table, write } = begin();
  write();
  expect(world.orders(table).profile().get()).toMatchObject({ calls: 32, conflicts: 0 });
  expect(world.step([0, { kind: 'delete', table }])).toEqual([null]);
  expect(world.orders(table).profile().get()).toBe(null);
});

test('a profile gives lanes to one group, so parts never run twice without a paid group between', () => {
  const { world, table, open, write } = begin();
  write();
  expect(open().lanes).toHaveLength(3);
  for (const seat of world.genesis.seats.keys()) world.roles.set(seat, 'silent');
  world.settle(table);
  world.roles.clear();
  expect([write().laneCount, write().laneCount]).toEqual([1, 3]);
});

test.each([
  [32, 3, 2],
  [65_536, 3, 4_096],
  [65_537, 1, 4_096],
  [900_000, 1, 4_096],
])('%i line feeds get %i lanes, and choosing them weighs %i', (count, lanes, weight) => {
  const { world, table, write } = begin();
  write();
  const cursor = new StateCursor(world.tip.map);
  cursor.load = { weight: 0, transactions: 0, priced: 0, weighed: new Set(), faulted: new Map() };
  const lines = new Uint8Array(count).fill(lineFeed);
  const order = orderOf(table, world.order(table, [], { entry: 'transact', fuelMax: 1n, lines }));
  expect(chooseLaneCount(cursor, table, [order], { perLane: 2, lanesMax: 3 })).toBe(lanes);
  expect(cursor.load.weight).toBe(weight);
});

test.each([
  [192, 3],
  [193, 1],
])('lanes of %i seats give a heavy group %i of them', (perLane, lanes) => {
  const { world, table, write } = begin();
  write();
  const cursor = new StateCursor(world.tip.map);
  cursor.load = { weight: 0, transactions: 0, priced: 0, weighed: new Set(), faulted: new Map() };
  expect(chooseLaneCount(cursor, table, [orderOfSteps(heavyLines)], { perLane, lanesMax: 3 })).toBe(
    lanes,
  );
});

test('a group whose late draw has fewer lanes than items pays those lanes, and applies each call once', () => {
  const results = [0, 3].map((skip) => {
    const { world, table, write } = begin(30, { lossExponent: 1, adversary: '1/5' });
    write();
    const large = { entry: 'transact', fuel: 2n ** 24n, fuelMax: 2n ** 31n } as const;
    const lines = linesOf(separateLines(96, 2 ** 23));
    const order = world.order(table, [], { ...large, lines, budget: 10n ** 6n });
    world.step([1, order]);
    world.block([], { stepMs: 100, skip });
    const lanes = scriptedLanes(world);
    const shape = { items: lanes[0]!.record.items, lanes: lanes.length };
    world.settle(table);
    expect([endOf(world.outcome(1, order)!.record), world.surplus()]).toEqual(['done', 0n]);
    return { shape, root: world.head(table).root };
  });
  expect(results.map(({ shape }) => shape)).toEqual([
    { items: 5, lanes: 5 },
    { items: 5, lanes: 4 },
  ]);
  expect(results[1]!.root).toEqual(results[0]!.root);
});
