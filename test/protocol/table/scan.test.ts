// Goal: the result of a scan depends only on its rows, and not on its lanes or on the order of their values.
// Method: seeded tables, scanned by any number of lanes on a host that holds no rows, against plain sums.
import { describe, expect, test } from 'vitest';
import { utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { storedCallOf } from '../../../protocol/table/schedule/own-call.ts';
import { runScan, runScanLane } from '../../../protocol/table/schedule/scan.ts';
import { timeOfCall } from '../../../protocol/table/schedule/schedule.ts';
import { sliceCountOf } from '../../../protocol/table/schedule/slices.ts';
import {
  decodeScanValue,
  encodeScanValue,
  mergeLaneValue,
  mergeScanValues,
  scanResultOf,
  totalCountMax,
} from '../../../protocol/table/schedule/totals.ts';
import { rounds } from '../../support/effort.ts';
import { TableHost } from '../../support/tables/model.ts';
import {
  type Holding,
  type ScanRanges,
  schedulingProgram,
  totalsOfHoldings,
} from '../../support/tables/schedule-program.ts';
import { viewOf } from '../../support/tables/trie-model.ts';

const key = '_scans/1';

function scanOf(
  rows: Iterable<readonly [string, unknown]>,
  ranges: unknown = [['h/', 'h/', null]],
) {
  const host = new TableHost();
  /** The size of each slice by its first key. A call is repeated if its host lacks a row. */
  const calls = new Map<string, number>();
  host.transaction = (input, ...rest) => {
    const { rows } = JSON.parse(new TextDecoder().decode(input)).message;
    calls.set(rows[0]?.[0], rows.length);
    return schedulingProgram(input, ...rest);
  };
  const view = viewOf(new Map([...rows, [key, { key: 'sum', message: {}, ranges }]]), '/');
  host.tries.add(view);
  const table = new Uint8Array(32);
  const input = { table, root: view.root, key, digest: table, createdMs: 1, timeMs: 2, rules: 8 };
  const laneValue = (lane: number, lanes: number) =>
    encodeScanValue(host.run(runScanLane(input, { lane, lanes })).value);
  /** Merges the values of the lanes in this order, as the ledger does. */
  const merged = (order: readonly number[]) => {
    const values = order.map((lane) => laneValue(lane, order.length));
    const value = values.reduce<Uint8Array | null>(mergeLaneValue, null)!;
    return JSON.parse(scanResultOf(decodeScanValue(value)));
  };
  const fuel = () => host.run(runScanLane(input, { lane: 0, lanes: 1 })).fuel;
  return { host, calls, merged, fuel, whole: () => JSON.parse(host.run(runScan(input))) };
}

const holdings = (count: number, rowOf: (at: number) => Holding) =>
  Array.from({ length: count }, (_, at) => [`h/${`${at}`.padStart(5, '0')}`, rowOf(at)] as const);

test('any lanes, merged in any order, give the totals of a serial run', () => {
  for (let seed = 0; seed < rounds(200, 12); seed++) {
    const { below } = stream(hash('dev', 'scan', seed));
    const banks = ['north', 'south', '__proto__', 'é"'];
    const rows = holdings(below(3_000), () => ({
      bank: banks[below(banks.length)]!,
      units: below(2_000) - 1_000,
      ...(below(40) === 0 && { padding: 'x'.repeat(below(16_000)) }),
    }));
    const others = Array.from({ length: below(200) }, (_, at) => [`other:${at}`, at] as const);
    const keyAt = (at: number) => `h/${`${at}`.padStart(5, '0')}`;
    const from = keyAt(below(1_000));
    const end = keyAt(500 + below(2_500));
    const cases: [ScanRanges, typeof rows][] = [
      [null, rows],
      [[['h/', from, end]], rows.filter(([name]) => name >= from && name < end)],
      [
        [
          ['h/02', 'h/02', null],
          ['h/00', 'h/00', null],
        ],
        rows.filter(([name]) => /^h\/0[02]/.test(name)),
      ],
    ];
    const [ranges, covered] = cases[below(cases.length)]!;
    const scan = scanOf([...rows, ...others], ranges);
    const expected = { totals: totalsOfHoldings(covered) };
    expect(scan.whole()).toEqual(expected);
    const slices = new Map(scan.calls);
    scan.calls.clear();
    const order = Array.from({ length: 2 + below(4) }, (_, lane) => [below(100), lane] as const)
      .sort(([a], [b]) => a - b)
      .map(([, lane]) => lane);
    expect(scan.merged(order)).toEqual(expected);
    expect(scan.calls).toEqual(slices);
    expect(Math.max(...slices.values())).toBeLessThanOrEqual(256);
  }
});

describe('a failure does not depend on the lanes either', () => {
  const orders = [[0], [0, 1], [1, 0], [2, 0, 1]];
  const resultsOf = (rowOf: (at: number) => Holding) => {
    const scan = scanOf(holdings(3_000, rowOf));
    const [first, ...others] = orders.map(scan.merged);
    for (const other of others) expect(other).toEqual(first);
    return first;
  };

  test('the first slice that fails is reported', () => {
    const fails = (at: number) => (at === 1_200 || at === 2_900 ? { fails: true as const } : {});
    expect(resultsOf((at) => ({ bank: 'a', units: 1, ...fails(at) }))).toEqual({
      failure: { cause: 'refused', reason: 'h/01200' },
    });
  });

  test('too many totals fail, even if no lane has too many', () => {
    const spread = (count: number) => (at: number) => ({
      bank: `${Math.floor((at * count) / 3_000)}`,
      units: 0,
    });
    expect(resultsOf(spread(totalCountMax - 1)).failure.cause).toBe('too-large');
    expect(Object.keys(resultsOf(spread(totalCountMax - 2)).totals.sum)).toHaveLength(498);
  });

  test('totals that are too long as JSON fail', () => {
    expect(resultsOf((at) => ({ bank: `${at % 450}`, units: 1 })).failure.cause).toBe('too-large');
  });

  test('a slice that fails comes before too many totals', () => {
    const rowOf = (at: number) => ({
      bank: `${at}`,
      units: 1,
      ...(at === 2_999 && { fails: true as const }),
    });
    expect(resultsOf(rowOf).failure).toEqual({ cause: 'refused', reason: 'h/02999' });
  });
});

test('a scan can have 16,384 slices, and its totals 12,288 bytes of names', () => {
  const slicesOf = (bytes: number) => sliceCountOf([{ rows: 0, bytes }]);
  expect([slicesOf(2 ** 31), slicesOf(2 ** 31 + 1)]).toEqual([16_384, null]);
  const named = (letter: string, length: number) => ({
    totals: new Map([[`sum${letter.repeat(length - 2)}`, 1n]]),
  });
  expect(mergeScanValues(named('a', 288), named('b', 12_000))).toHaveProperty('totals');
  expect(mergeScanValues(named('a', 289), named('b', 12_000))).toMatchObject({
    cause: 'too-large',
  });
});

test.each([
  ['0000000000000012 a', 12],
  ['a0000000000000012', 0],
  ['000000000000012', 0],
  ['9'.repeat(16), 2 ** 48],
])('the scheduled call %s has the time %i', (id, timeMs) => {
  expect(timeOfCall(`_schedule/${id}`)).toBe(timeMs);
});

test.each(['"text"', '1', '[]', 'null'])('a row with the message %s is not a call', (message) => {
  expect(storedCallOf('{"key":"a","message":{}}')).not.toBeNull();
  expect(storedCallOf(`{"key":"a","message":${message}}`)).toBeNull();
});

test('a scan pays for its rows, however little its program does', () => {
  const fuelOf = (count: number) => {
    const scan = scanOf(holdings(count, () => ({ bank: 'a', units: 1 })));
    scan.host.transaction = () => ({ kind: 'ok', value: utf8('<{}\n'), fuel: 1n });
    return scan.fuel();
  };
  expect(fuelOf(200) - fuelOf(100)).toBe(100n * (8_192n + 16n * 35n));
});

test('a scan without rows makes one call', () => {
  const scan = scanOf([['other', 1]]);
  expect([scan.merged([0]), [...scan.calls.values()]]).toEqual([{ totals: {} }, [0]]);
});

test.each([
  ['no list', 'h/'],
  ['a prefix without the separator', [['h', 'h', null]]],
  ['an end outside the prefix', [['h/', 'h/', 'i/']]],
  ['17 ranges', Array(17).fill(['h/', 'h/', null])],
])('a request with %s is invalid', (_, ranges) => {
  const scan = scanOf(
    holdings(3, () => ({ bank: 'a', units: 1 })),
    ranges,
  );
  // The reason is part of consensus.
  const reason = 'a scan needs valid ranges, with rows for at most 16384 slices';
  expect([scan.whole().failure, scan.calls.size]).toEqual([{ cause: 'invalid', reason }, 0]);
});

test.each([
  ['{"sum":{"a":"-1"}}', true],
  [`{"max":{"a":"-${'9'.repeat(40)}"}}`, true],
  [`{"max":{"a":"${'9'.repeat(41)}"}}`, false],
  ['{"sum":{"a":1}}', false],
  ['{"sum":{"a":"1.5"}}', false],
  ['{"mean":{}}', false],
  ['null', false],
])('the reply %s of a slice counts as totals: %s', (reply, isValid) => {
  const scan = scanOf([]);
  scan.host.transaction = () => ({ kind: 'ok', value: utf8(`<${reply}\n`), fuel: 1n });
  expect('totals' in scan.whole()).toBe(isValid);
});

test('a lane cannot certify that its job has failed', () => {
  const resultOf = (cause: string) =>
    JSON.parse(
      scanResultOf(decodeScanValue(utf8(JSON.stringify({ cause, reason: '', slice: 0 })))),
    );
  expect(['threw', 'unavailable'].map((cause) => resultOf(cause).failure.cause)).toEqual([
    'threw',
    'invalid',
  ]);
});
