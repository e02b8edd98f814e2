// Goal: with large orders, a writer soon fills the table's queue, declares realistic fuel, adapts to a slow
// line, and gives every message its own outcome.
// Method: a model of a table with the limits of a large order, behind a line, in virtual time.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { AppliedBatch } from '../../../../node/client/tables/batches/result.ts';
import { TableError } from '../../../../node/verifier/tables/error.ts';
import { placesOf } from '../../../../protocol/ledger/tables/order-store.ts';
import { orderSizeOf } from '../../../../protocol/table/encoding/change.ts';
import { orderLimitsOf } from '../../../../protocol/table/encoding/orders.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import { chance } from '../../../simulation/random.ts';
import { stepWriter, type TableModel } from '../../../support/tables/model-writer.ts';

type Asked = { fanOut?: number; fuel?: number; rowBytes?: number; is?: string; pad?: string };
const receipt = new Uint8Array(1);
const usual = { fanOut: 4, fuel: 1_500_000, rowBytes: 1_000 };
const transfer: Asked = { pad: 'x'.repeat(100) };
const delaysMs = { block: 300, group: 2_000 };

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

function modelTable(bytesPerMs = Infinity) {
  const network = { runBytesPerMs: Infinity };
  const applied: string[] = [];
  const orders: { atMs: number; bytes: number; waitMs: number; spare: number | null }[] = [];
  const seen = { failures: 0, places: 0, placesMax: 0 };
  const startMs = Date.now();
  let lineFreeMs = 0;
  let tableFreeMs = 0;
  const apply: TableModel['apply'] = async (bytes, count, { fuelMax, onFuel, onOrdered }) => {
    const lines = linesOfBytes(bytes).map((line) => JSON.parse(line) as [string, Asked]);
    const sum = (field: keyof typeof usual) =>
      lines.reduce((all, [, one]) => all + (one[field] ?? usual[field]), 0);
    const limits = orderLimitsOf(orderSizeOf(fuelMax));
    const fail = (code: string, fuel: number, place = {}) => {
      seen.failures++;
      onFuel?.(fuel);
      throw new TableError(code, code, { receipt, ...place });
    };
    expect(bytes.length).toBeLessThanOrEqual(fuelMax ? largeOrderLimits.bytes : 2_048);
    const atMs = Date.now() - startMs;
    lineFreeMs = Math.max(lineFreeMs, atMs) + bytes.length / bytesPerMs;
    const spare = fuelMax === undefined ? null : Number(fuelMax) / sum('fuel');
    orders.push({ atMs, bytes: bytes.length, waitMs: lineFreeMs - atMs, spare });
    seen.places += placesOf({ lines: bytes });
    seen.placesMax = Math.max(seen.placesMax, seen.places);
    await sleep(lineFreeMs - atMs + delaysMs.block);
    onOrdered?.();
    tableFreeMs = Math.max(tableFreeMs, Date.now()) + bytes.length / network.runBytesPerMs;
    await sleep(tableFreeMs - Date.now() + delaysMs.group);
    seen.places -= placesOf({ lines: bytes });
    const at = (kind: string) => lines.findIndex(([, { is }]) => is === kind);
    if (at('throwing') >= 0) fail('TABLE_STEP_THREW', 0, { line: at('throwing') + 1 });
    if (at('trapping') >= 0) fail('STEP_TRAPPED', Number(limits.fuel));
    // This message fails only beside others, and the failure names an innocent line.
    if (at('quarreling') >= 0 && count > 1) fail('TABLE_STEP_THREW', 0, { line: 1 });
    // A single message would go as a bulk batch.
    if (count > 1 && sum('fuel') > limits.fuel) fail('TABLE_NOT_SMALL', Number(limits.fuel));
    const isTooBig = sum('fanOut') > limits.messages || sum('rowBytes') > largeOrderLimits.rowBytes;
    if (count > 1 && isTooBig) fail('TABLE_NOT_SMALL', sum('fuel') / 4);
    onFuel?.(sum('fuel'));
    applied.push(...lines.map(([key]) => key));
    return { receipt, refusals: [], messages: sum('fanOut') } as unknown as AppliedBatch;
  };
  const writer = stepWriter({
    pages: () => 0,
    apply,
    outcomesOf: async () => ({ refusals: null }),
    withSources: async (applied) => applied,
    explain: async (reason) => reason,
    signal: new AbortController().signal,
    now: Date.now,
  });
  const sendAll = async (messages: readonly Asked[]) => {
    const outcomes = messages.map((message, at) =>
      writer.send({ key: `k${at}`, message }).then(
        ({ refusal }) => refusal,
        ({ code }) => code,
      ),
    );
    await vi.runAllTimersAsync();
    return Promise.all(outcomes);
  };
  return { network, sendAll, applied, orders, seen };
}

const many = (count: number, message: Asked = transfer): Asked[] => new Array(count).fill(message);
const isFull = ({ bytes }: { bytes: number }): boolean => bytes > 48_000;

test('fills the queue within four round trips, and declares about twice the fuel', async () => {
  const { sendAll, orders, seen } = modelTable();
  await sendAll(many(30_000));
  const early = orders.filter(({ atMs }) => atMs < 4 * (delaysMs.block + delaysMs.group));
  expect(early.filter(isFull).length).toBeGreaterThan(24);
  expect(seen.placesMax).toBeGreaterThan(700);
  expect(seen.placesMax).toBeLessThanOrEqual(768);
  expect(seen.failures).toBe(0);
  expect(new Set(orders.filter(isFull).map(({ spare }) => Math.floor(spare!)))).toEqual(
    new Set([2]),
  );
});

test('leaves most of the queue of a slow table empty', async () => {
  const { network, sendAll, seen } = modelTable();
  network.runBytesPerMs = 30;
  await sendAll(many(20_000));
  expect(seen.placesMax).toBeLessThan(240);
});

test('keeps the backlog of a line of 256 kbit/s short, and still uses the line', async () => {
  const bytesPerMs = 32;
  const { sendAll, orders } = modelTable(bytesPerMs);
  await sendAll(many(20_000));
  expect(Math.max(...orders.map(({ waitMs }) => waitMs))).toBeLessThan(4_000);
  const bytes = orders.reduce((sum, order) => sum + order.bytes, 0);
  expect(orders.at(-1)!.atMs).toBeLessThan((1.2 * bytes) / bytesPerMs);
});

test.each([
  [{ fuel: 85_000_000 }, 20],
  [{ fanOut: 300 }, 8],
  [{ rowBytes: 100_000 }, 20],
])('learns how many messages %j fit', async (message, failureCount) => {
  const { sendAll, applied, orders, seen } = modelTable();
  await sendAll(many(4_000, message));
  expect(applied).toHaveLength(4_000);
  expect(seen.failures).toBeLessThanOrEqual(failureCount);
  expect(orders.length).toBeLessThan(400);
});

test('a pack that exceeds a small order does not limit the large ones', async () => {
  const { sendAll, orders, seen } = modelTable();
  await sendAll(many(8, { fanOut: 5 }));
  await sendAll(many(3_000, { fanOut: 5 }));
  expect(seen.failures).toBe(1);
  expect(orders.length).toBeLessThan(20);
});

test('recovers when the messages become ten times as expensive', async () => {
  const { sendAll, orders, seen } = modelTable();
  await sendAll(many(2_000));
  await sendAll(many(2_000, { ...transfer, fuel: 10 * usual.fuel }));
  const before = { orders: orders.length, failures: seen.failures };
  await sendAll(many(4_000, { ...transfer, fuel: 10 * usual.fuel }));
  expect(seen.failures).toBe(before.failures);
  expect(orders.length - before.orders).toBeLessThan(30);
});

test.each([1, 2, 3])('seed %i: a bad message affects only its own caller', async (seed) => {
  const random = chance(seed, 'large writer');
  const odd: Asked[] = [
    { is: 'throwing' },
    { is: 'trapping' },
    { is: 'quarreling' },
    { fanOut: 9_000 },
    { fuel: 2 ** 34 },
  ];
  const messages = Array.from({ length: 3_000 }, () => odd[random.below(1_000)] ?? transfer);
  const codes: Record<string, string> = { throwing: 'TABLE_STEP_THREW', trapping: 'STEP_TRAPPED' };
  const expected = messages.map(({ is = '' }) => codes[is] ?? null);
  const { sendAll, applied, seen } = modelTable();
  expect(await sendAll(messages)).toEqual(expected);
  const keys = expected.flatMap((one, at) => (one === null ? `k${at}` : []));
  expect(applied.toSorted()).toEqual(keys.toSorted());
  expect(seen.placesMax).toBeLessThanOrEqual(768);
});
