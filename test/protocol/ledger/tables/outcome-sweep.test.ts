// Goal: from rules 6, old outcomes disappear without any action, a few in each block, and a client can
// always tell a removed outcome from an order that was never made.
// Method: a ledger with scripted seats and writers, whose chain time jumps.
import { expect, test } from 'vitest';
import { compareBytes, hex, textOf, utf8 } from '../../../../protocol/bytes.ts';
import { hash, zeroDigest } from '../../../../protocol/crypto/hash.ts';
import { isClosed } from '../../../../protocol/ledger/epochs/epoch-change.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { readStateKey } from '../../../../protocol/ledger/state-entry.ts';
import { keptOutcomes } from '../../../../protocol/ledger/tables/order-outcomes.ts';
import { orderKeys, orderStore } from '../../../../protocol/ledger/tables/order-store.ts';
import {
  outcomeLifeMs,
  sweepLimits,
  sweepOutcomes,
  sweepPlace,
} from '../../../../protocol/ledger/tables/outcome-sweep.ts';
import {
  emptyMap,
  mapEntries,
  mapPath,
  mapScan,
  mapSize,
  mapUpdate,
  type StateMap,
} from '../../../../protocol/merkle/map.ts';
import type { TableChangeOf } from '../../../../protocol/table/encoding/change.ts';
import { rounds, seedsUpTo } from '../../../support/effort.ts';
import { switchItem } from '../../../support/ledger/rules-switch.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { TableWorld } from '../../../support/tables/world.ts';

reachEveryLine('table', linesElsewhere('table', [[167, 167]]));

type Sent = readonly [account: number, order: TableChangeOf<'order'>];

const countOf = (map: StateMap, kind: string): number =>
  [...mapEntries(map)].filter(({ key }) => readStateKey(key)?.kind === kind).length;

function setUp(version: number, genesis = {}) {
  const world = new TableWorld(4, 1, { version, ...genesis });
  const table = world.create();
  const write = (account: number, count = 1): readonly Sent[] => {
    const lines = [['a', { kind: 'deposit', cents: 1 }]];
    const sent = Array.from({ length: count }, (): Sent => [account, world.order(table, lines)]);
    expect(world.step(...sent).filter(Boolean)).toEqual([]);
    world.settle(table);
    return sent;
  };
  /** Sets the time of the last block, whatever the rules allow for one step. */
  const jumpTo = (timeMs: number): void => {
    const { tip } = world;
    world.chains[tip.header.height] = { ...tip, header: { ...tip.header, timeMs } };
  };
  const idle = (blocks: number): void => {
    for (let block = 0; block < blocks; block++) world.step();
  };
  const kept = (account: number) => world.orders(table).kept(world.address(account)).get();
  const left = () => ['order', 'outcome'].map((kind) => countOf(world.tip.map, kind));
  return { world, table, write, jumpTo, idle, kept, left };
}

test.each([
  [5, 5],
  [6, 0],
])('with rules %i, writers of a deleted table leave %i outcomes', (version, count) => {
  const { world, table, write, jumpTo, idle, left } = setUp(version);
  write(1, 3);
  write(2, 2);
  world.step([0, { kind: 'delete', table }]);
  jumpTo(world.tip.header.timeMs + outcomeLifeMs);
  idle(2);
  expect([left(), countOf(world.tip.map, 'outcomes'), world.surplus()]).toEqual([
    [count, count],
    2,
    0n,
  ]);
});

test('an outcome stays for exactly 30 days, and its tag stays used until then', () => {
  const { world, write, jumpTo, kept } = setUp(6);
  const [first] = write(1);
  const endedMs = world.tip.header.timeMs;
  const [second] = write(1);
  jumpTo(endedMs + outcomeLifeMs - world.stepMs - 1);
  expect([world.step(first!), kept(1)]).toEqual([
    ['TABLE_TAG_USED'],
    { first: 0, next: 2, removedMs: 0 },
  ]);
  jumpTo(endedMs + outcomeLifeMs - world.stepMs);
  world.step();
  expect([world.outcome(...first!), world.outcome(...second!)?.count, kept(1)]).toEqual([
    null,
    1,
    { first: 1, next: 2, removedMs: endedMs },
  ]);
});

test('outcomes from before the switch are removed, at most 128 in a block', () => {
  const { world, write, jumpTo, left } = setUp(5, { epochMs: 5_000, leastBond: 10n });
  for (const account of [1, 1, 1, 2]) write(account, 75);
  for (let block = 0; block < 20 && !isClosed(world.tip); block++) world.step();
  expect(world.block([switchItem(world, { version: 6 })])).toEqual([]);
  jumpTo(world.tip.header.timeMs + outcomeLifeMs);
  const blocks = 2 * Math.ceil(mapSize(world.tip.map) / (sweepLimits.keys - 1));
  const counts = [left()[0]!];
  for (let block = 0; block < blocks; block++) {
    world.step();
    counts.push(left()[0]!);
  }
  const most = Math.max(...counts.slice(1).map((count, at) => counts[at]! - count));
  expect([counts[0], most, left()]).toEqual([300, sweepLimits.outcomes, [0, 0]]);
});

test('a block visits 256 keys, and a pass reaches every writer', () => {
  const writers = Array.from({ length: 1_000 }, (_, at) => hash('dev', at));
  const first = new StateCursor(emptyMap);
  for (const writer of writers)
    orderStore(first, zeroDigest).kept(writer).set({ first: 1, next: 1, removedMs: 1 });
  let map = first.finish();
  const paths = writers.map((one) => mapPath(orderKeys.kept(zeroDigest, one))).sort(compareBytes);
  const cursor = new StateCursor(map);
  sweepOutcomes(cursor, 0);
  expect([cursor.work, sweepPlace(cursor).get()]).toEqual([2 + 256, paths[255]]);
  const reads = Array.from({ length: 4 }, () => {
    const next = new StateCursor(map);
    sweepOutcomes(next, 0);
    map = next.finish();
    return next.work - 2;
  });
  // Each block but the first visits one key again.
  expect(reads.reduce((sum, count) => sum + count)).toBe(writers.length + 3);
  expect(sweepPlace(new StateCursor(map)).get()).toBeNull();
});

test.each([0, 1, 2, 40])('a map of %i keys is listed from any path', (size) => {
  const keys = Array.from({ length: size }, (_, at) => hash('dev', 'key', at));
  const map = mapUpdate(
    emptyMap,
    keys.map((key) => ({ key, value: key })),
  );
  const sorted = [...mapEntries(map)].map(({ key }) => key);
  const others = Array.from({ length: 40 }, (_, at) => hash('dev', 'path', at));
  for (const from of [zeroDigest, ...keys.map(mapPath), ...others])
    for (const count of [1, 7, 41]) {
      const visited: Uint8Array[] = [];
      const last = mapScan(map, { from, count, tag: '', visit: (key) => visited.push(key) < 0 });
      const due = sorted.filter((key) => compareBytes(mapPath(key), from) >= 0).slice(0, count);
      expect(visited.map(hex)).toEqual(due.map(hex));
      expect(last).toEqual(due.length < count ? null : mapPath(due.at(-1)!));
    }
});

test('a scan counts every key, and visits only those that begin with its tag', () => {
  const entries = [
    ['a/1', ''],
    ['a/2', ''],
    ['b/1', ''],
    ['a', '/3'],
  ] as const;
  const map = mapUpdate(
    emptyMap,
    entries.map(([key, value]) => ({ key: utf8(key), value: utf8(value) })),
  );
  const scan = { from: zeroDigest, count: entries.length, tag: 'a/' };
  const visited: string[] = [];
  const last = mapScan(map, { ...scan, visit: (key) => visited.push(textOf(key)) < 0 });
  expect(visited.toSorted()).toEqual(['a/1', 'a/2']);
  expect(last).toEqual(mapPath([...mapEntries(map)].at(-1)!.key));
  expect(mapScan(map, { ...scan, visit: () => true })).toEqual(mapPath(utf8(visited[0]!)));
});

/** What a client relies on in Z76, for writers that come and go while time jumps. Returns the violations. */
function violationsOf(seed: number, alter = (map: StateMap): StateMap => map): readonly string[] {
  const { world, table, write, jumpTo } = setUp(6);
  const ended: { readonly sent: Sent; readonly endedMs: number }[] = [];
  const found = new Set<string>();
  let removedCount = 0;
  for (let at = 0; at < 24; at++) {
    const draw = (name: string) => hash('dev', seed, at, name)[0]!;
    for (const sent of write(draw('writer') % 3, draw('count') % 8 === 0 ? 40 : 1))
      ended.push({ sent, endedMs: world.tip.header.timeMs });
    const jumpsMs = [0, keptOutcomes.ms - 5_000, outcomeLifeMs / 2, outcomeLifeMs];
    jumpTo(world.tip.header.timeMs + jumpsMs[draw('jump') % 4]!);
    world.step();
    const store = orderStore(new StateCursor(alter(world.tip.map)), table);
    for (const { sent, endedMs } of ended) {
      const writer = world.address(sent[0]);
      if (store.order({ writer, tag: sent[1].tag }).get() !== null) continue;
      removedCount++;
      if (world.tip.header.timeMs < endedMs + keptOutcomes.ms) found.add('removed early');
      if ((store.kept(writer).get()?.removedMs ?? 0) < endedMs) found.add('looks unsent');
    }
  }
  expect(removedCount).toBeGreaterThan(0);
  return [...found];
}

test.each(seedsUpTo(rounds(3)))(
  'a removed outcome is old, and never looks unsent (seed %i)',
  (seed) => {
    expect(violationsOf(seed)).toEqual([]);
  },
);

test.each([
  ['outcomes', 'looks unsent'],
  ['order', 'removed early'],
])('twin: without the entries under %s/, an order %s', (kind, violation) => {
  const without = (map: StateMap): StateMap =>
    mapUpdate(
      map,
      [...mapEntries(map)]
        .filter(({ key }) => readStateKey(key)?.kind === kind)
        .map(({ key }) => ({ key, value: null })),
    );
  expect(violationsOf(1, without)).toContain(violation);
});
