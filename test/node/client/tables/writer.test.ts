// Goal: every message of a writer takes effect at most once, and its caller learns what became of it.
// Method: seeded callers against a model of a table, which has the limits of small and large orders.

import { expect, test } from 'vitest';
import { immediate } from '../../../../node/base/async.ts';
import type { AppliedBatch } from '../../../../node/client/tables/batches/result.ts';
import {
  type PackOptions,
  writerOrderCountMax,
} from '../../../../node/client/tables/calls/queue.ts';
import { TableError } from '../../../../node/verifier/tables/error.ts';
import { orderSizeOf } from '../../../../protocol/table/encoding/change.ts';
import { orderLimitsOf } from '../../../../protocol/table/encoding/orders.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import { chance } from '../../../simulation/random.ts';
import { stepWriter } from '../../../support/tables/model-writer.ts';

type Asked = { fanOut?: number; fuel?: number; is?: string; pad?: string };
const receipt = new Uint8Array(1);

function modelTable(answer = immediate) {
  const applied: string[] = [];
  const seen = { orders: 0, failures: 0, running: 0, runningMax: 0 };
  const apply = async (bytes: Uint8Array, count: number, { fuelMax }: PackOptions) => {
    const lines = linesOfBytes(bytes).map((line) => JSON.parse(line) as [string, Asked]);
    const sum = (field: 'fanOut' | 'fuel', usual: number) =>
      lines.reduce((all, [, one]) => all + (one[field] ?? usual), 0);
    const has = (kind: string) => lines.some(([, { is }]) => is === kind);
    const fail = (code: string) => {
      seen.failures++;
      throw new TableError(code, code, { receipt });
    };
    const version = ++seen.orders;
    seen.runningMax = Math.max(seen.runningMax, ++seen.running);
    await answer();
    seen.running--;
    const limits = orderLimitsOf(orderSizeOf(fuelMax));
    if (count > 1 && bytes.length > (fuelMax ? largeOrderLimits.bytes : 2_048))
      throw new Error('the order is too long');
    if (count > 1 && (sum('fanOut', 2) > limits.messages || sum('fuel', 1) > 1_000))
      fail('TABLE_NOT_SMALL');
    if (has('throwing')) fail('TABLE_STEP_THREW');
    if (has('forbidden')) fail('TABLE_NOT_WRITER');
    applied.push(...lines.filter(([, { is }]) => is !== 'refused').map(([key]) => key));
    if (has('lost')) throw new TableError('TABLE_STEP_THREW', 'a claim without a proof');
    const refusals = lines.flatMap(([key, { is }], at) =>
      is === 'refused' ? [{ key, line: at + 1, reason: `no ${key}` }] : [],
    );
    return { version, receipt, refusals, messages: sum('fanOut', 2) } as unknown as AppliedBatch;
  };
  const { signal } = new AbortController();
  const writer = stepWriter({
    pages: () => 1,
    apply,
    outcomesOf: async () => ({ refusals: null }),
    withSources: async (applied) => applied,
    explain: async (reason) => reason,
    signal,
  });
  const sendAll = (messages: readonly Asked[]) =>
    Promise.all(
      messages.map((message, at) =>
        writer.send({ key: `k${at}`, message }).then(
          ({ refusal }) => refusal,
          ({ code }) => code,
        ),
      ),
    );
  return { writer, sendAll, applied, seen };
}

test.each([1, 2, 3])('seed %i: a bad message affects only its own caller', async (seed) => {
  const random = chance(seed, 'writer');
  const odd: Asked[] = [
    { is: 'refused' },
    { is: 'throwing' },
    { fanOut: 40 },
    { fanOut: 9 },
    { fuel: 700 },
    { pad: 'é'.repeat(600) },
    { pad: 'x'.repeat(3_000) },
    { fuel: NaN },
  ];
  const messages = Array.from({ length: 3_000 }, () => odd[random.below(100)] ?? {});
  const { sendAll, applied, seen } = modelTable();
  const expected = messages.map(({ is, fuel }, at) => {
    if (Number.isNaN(fuel)) return 'TABLE_BATCH';
    return is === 'refused' ? `no k${at}` : is === 'throwing' ? 'TABLE_STEP_THREW' : null;
  });
  expect(await sendAll(messages)).toEqual(expected);
  const keys = expected.flatMap((one, at) => (one === null ? `k${at}` : []));
  expect(applied.toSorted()).toEqual(keys.toSorted());
  expect(seen.orders).toBeLessThan(messages.length);
});

test.each([
  [{ fuel: 60 }, 16],
  [{ fuel: 100 }, 10],
  [{ fuel: 600 }, 1],
])('learns how many messages %j fit', async (message, count) => {
  const { sendAll, seen } = modelTable();
  for (let turn = 0; turn < 8; turn++) await sendAll(new Array(1_000).fill(message));
  const before = { ...seen };
  await sendAll(new Array(100 * count).fill(message));
  expect([seen.orders - before.orders, seen.failures - before.failures]).toEqual([100, 0]);
});

test.each([
  ['lost', 'TABLE_STEP_THREW', 4],
  ['forbidden', 'TABLE_NOT_WRITER', 0],
])('an order that is %s is not sent again', async (is, code, appliedCount) => {
  const { sendAll, applied, seen } = modelTable();
  expect(await sendAll([{}, { is }, {}, {}])).toEqual(new Array(4).fill(code));
  expect([seen.orders, applied.length]).toEqual([1, appliedCount]);
});

test('sends at once when idle, fills orders while busy, holds a producer back, and closes', async () => {
  const gate = Promise.withResolvers<void>();
  const { writer, applied, seen } = modelTable(() => gate.promise.then(immediate));
  const send = (at: number) => void writer.send({ key: `k${at}`, message: { fuel: 60 } });
  send(0);
  await Promise.resolve();
  expect(seen.orders).toBe(1);
  let sent = 1;
  const producing = (async () => {
    while (sent < 20_000) await writer.ready().then(() => send(sent++));
  })();
  await immediate();
  // No size has been proved yet: one trial, and four orders that are not full.
  expect(seen.running).toBe(5);
  expect(sent).toBeLessThan(16_385 + 128 + 20);
  gate.resolve();
  await producing;
  await writer.close();
  expect([new Set(applied).size, applied.length]).toEqual([20_000, 20_000]);
  expect(seen.runningMax).toBe(writerOrderCountMax);
  expect(seen.orders).toBeLessThan(20_000 / 15);
  await expect(writer.send({ key: 'late', message: {} })).rejects.toMatchObject({
    code: 'TABLE_WRITER_CLOSED',
    mayBeApplied: false,
  });
});

test('returns to full orders once the messages are cheap again', async () => {
  const { sendAll, seen } = modelTable();
  await sendAll(new Array(12).fill({ fuel: 600 }));
  await sendAll(new Array(2_000).fill({ fuel: 60 }));
  // Now and then, the writer tries a larger order, which fails.
  const before = seen.orders - seen.failures;
  await sendAll(new Array(1_600).fill({ fuel: 60 }));
  expect(seen.orders - seen.failures - before).toBe(100);
});

test('an abandoned message says whether it was in an order, and is never sent afterward', async () => {
  const gate = Promise.withResolvers<void>();
  const { writer, applied } = modelTable(() => gate.promise);
  const stops = Array.from({ length: 200 }, () => new AbortController());
  const outcomes = stops.map(({ signal }, at) =>
    writer.send({ key: `k${at}`, message: at === 1 ? { is: 'throwing' } : {} }, { signal }).then(
      () => 'applied',
      ({ mayBeApplied }) => mayBeApplied,
    ),
  );
  await immediate();
  for (const at of [0, 199]) stops[at]!.abort(new Error('late'));
  expect(await Promise.all([outcomes[0], outcomes[199]])).toEqual([true, false]);
  gate.resolve();
  await writer.close();
  expect(await outcomes[2]).toBe('applied');
  expect(applied).toHaveLength(197);
  expect(applied.filter((key) => ['k0', 'k1', 'k199'].includes(key))).toEqual([]);
});
