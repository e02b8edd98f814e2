// Goal: a writer gives each transaction its own outcome, and the search for source lines delays and costs little.
// Method: a model of a table behind the writer, and a clock that the test moves.

import { expect, onTestFinished, test, vi } from 'vitest';
import { abortable, immediate } from '../../../../node/base/async.ts';
import { transactionFuel } from '../../../../node/base/defaults.ts';
import type { AppliedBatch } from '../../../../node/client/tables/batches/result.ts';
import { declaredFuel, fuelForTransactions } from '../../../../node/client/tables/calls/size.ts';
import { searchPacer } from '../../../../node/client/tables/local/sources.ts';
import { transactionOutcomes } from '../../../../node/client/tables/read/outcomes.ts';
import { TableError } from '../../../../node/verifier/tables/error.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import { callWriter, stepWriter, type TableModel } from '../../../support/tables/model-writer.ts';

const receipt = new Uint8Array(1);
const done = (key: string) => ({ key, message: ['done', key] });

/** Each message is its own outcome. An order of more than `countMax` exceeds the limit on rows. */
function modelTable(parts: Partial<TableModel> = {}, countMax = Infinity, open = callWriter) {
  const seen = { failures: 0 };
  const writer = open({
    pages: () => 0,
    apply: async (bytes, count, { fuelMax, onFuel }) => {
      if (count > countMax) {
        seen.failures++;
        onFuel?.(Number(fuelForTransactions(count, transactionFuel, fuelMax)));
        throw new TableError('TABLE_NOT_SMALL', 'too many', { receipt, entry: 'transact' });
      }
      const lines = linesOfBytes(bytes);
      const outcomes = lines.map((line) => JSON.stringify(JSON.parse(line)[1]));
      return {
        receipt,
        messages: count,
        ...transactionOutcomes(lines, outcomes),
      } as unknown as AppliedBatch;
    },
    outcomesOf: async () => ({ refusals: null, replies: null }),
    withSources: async (applied) => applied,
    explain: async (reason) => reason,
    signal: new AbortController().signal,
    now: () => 0,
    ...parts,
  });
  return { writer, seen };
}

test('learns how many transactions fit, and gives each caller its own reply', async () => {
  const { writer, seen } = modelTable({}, 50);
  const keys = Array.from({ length: 2_000 }, (_, at) => `k${at}`);
  const failures: number[] = [];
  for (let turn = 0; turn < 6; turn++) {
    const outcomes = await Promise.all(keys.map((key) => writer.send(done(key))));
    expect(outcomes.map(({ reply }) => reply)).toEqual(keys);
    failures.push(seen.failures);
  }
  expect(failures[0]).toBeGreaterThan(0);
  expect(failures[5]! - failures[4]!).toBeLessThanOrEqual(1);
});

test('concurrent callers that each await an event of their own share one order', async () => {
  const { writer } = modelTable();
  const keys = Array.from({ length: 50 }, (_, at) => `k${at}`);
  await Promise.all(keys.map((key) => writer.send(done(key))));
  const outcomes = await Promise.all(
    keys.map((key) => immediate().then(() => writer.send(done(key)))),
  );
  expect(outcomes.map(({ line }) => line)).toEqual(keys.map((_, at) => at + 1));
});

test('only a failed message waits for its source line, and its deadline then ends only that wait', async () => {
  const { writer } = modelTable({ withSources: () => new Promise(() => {}) });
  const stop = new AbortController();
  const failed = writer.send({ key: 'a', message: ['threw', 'oops'] }, { signal: stop.signal });
  const others = [writer.send(done('b')), writer.send({ key: 'c', message: ['refused', ''] })];
  expect(await Promise.all(others)).toMatchObject([
    { line: 2, reply: 'b', refusal: null },
    { line: 3, cause: 'refused', refusal: '' },
  ]);
  stop.abort();
  expect(await failed).toMatchObject({ cause: 'threw', refusal: 'oops', source: null });
});

test('a refused signed request has its outcome beside its reply, and no other message has', async () => {
  const { writer } = modelTable({
    apply: async (bytes) => {
      const outcome = JSON.stringify(['done', { signer: 'a'.repeat(64), refused: 'no' }]);
      const outcomes = transactionOutcomes(linesOfBytes(bytes), [outcome]);
      return { receipt, messages: 1, ...outcomes } as unknown as AppliedBatch;
    },
  });
  expect(await writer.send({ key: 'a', message: { signed: {} } })).toMatchObject({
    refusal: null,
    request: { status: 'refused', reason: 'no', repeated: false },
  });
  expect(await writer.send(done('a'))).not.toHaveProperty('request');
});

test.each([
  [1, ['no', null]],
  [2, ['TABLE_FATE_UNKNOWN', 'TABLE_FATE_UNKNOWN']],
])('a refusal by the first row that names line %i gives %j', async (line, expected) => {
  const applied = { receipt, messages: 2, refusals: [{ key: 'a', line, reason: 'no' }] };
  const { writer } = modelTable(
    { apply: async () => applied as unknown as AppliedBatch },
    Infinity,
    stepWriter,
  );
  const ends = ['a', 'b'].map((key) =>
    writer.send(done(key)).then(
      ({ refusal }) => refusal,
      ({ code }) => code,
    ),
  );
  expect(await Promise.all(ends)).toEqual(expected);
});

test('outcomes that stay unavailable are an error, even if no message was refused', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const applied = { receipt, version: 1, messages: 1, refused: 0, refusals: null, replies: null };
  const { writer } = modelTable({ apply: async () => applied as unknown as AppliedBatch });
  const error = writer.send(done('a')).catch((thrown: unknown) => thrown);
  await vi.runAllTimersAsync();
  expect(await error).toMatchObject({ code: 'TABLE_FATE_UNKNOWN', mayBeApplied: true });
});

test('an order of a writer has room for several loops, however cheap its messages were', () => {
  for (const count of [1, 8, 400]) {
    const fuelMax = fuelForTransactions(count, transactionFuel, declaredFuel(count, 1_000));
    expect(fuelMax).toBeGreaterThan(BigInt(Math.min(count, 16)) * transactionFuel);
    expect(fuelMax).toBeLessThan(2n ** 31n);
  }
});

test('endless failures get a tenth of the time for their source lines, and a pause restores them', async () => {
  let nowMs = 0;
  let searchedMs = 0;
  const pace = searchPacer(() => nowMs);
  const search = async (): Promise<void> => {
    nowMs += 500;
    searchedMs += 500;
  };
  for (; nowMs < 3_600_000; nowMs += 100) await pace(search);
  expect(searchedMs / nowMs).toBeGreaterThan(0.01);
  expect(searchedMs / nowMs).toBeLessThan(0.1);
  nowMs += 200_000;
  searchedMs = 0;
  for (let count = 0; count < 10; count++) await pace(search);
  expect(searchedMs).toBe(5_000);
});

/** Orders stay in the queue until `run` is called, even if their callers have left. */
function stalledTable(parts: Partial<TableModel> = {}) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const queued = new Map<string, () => void>();
  const sent: string[] = [];
  const { writer } = modelTable({
    now: Date.now,
    isQueued: async (tag) => queued.has(tag),
    apply: async (bytes, count, { onProgress, signal }) => {
      const lines = linesOfBytes(bytes);
      const tag = `${sent.push(...lines)}`;
      onProgress!({ stage: 'sending', tag, fuel: 0n, budget: 0n });
      await abortable(new Promise<void>((end) => queued.set(tag, end)), signal!);
      const outcomes = transactionOutcomes(lines, new Array(count).fill('["done",1]'));
      return { receipt, messages: count, ...outcomes } as unknown as AppliedBatch;
    },
    ...parts,
  });
  const run = (): void => {
    for (const end of queued.values()) end();
    queued.clear();
  };
  const pay = async (key: string, tries: number): Promise<unknown> =>
    writer.send(done(key), { timeoutMs: 3_000 }).catch(() => tries > 1 && pay(key, tries - 1));
  return { writer, sent, run, pay };
}

test.each([
  // Three retries find room for a partial order before the last of the ten callers has timed out.
  ['reports the queue', {}, 10 + 3 + 10],
  ['fails to report it', { isQueued: () => Promise.reject(new Error('down')) }, 70],
])('retries wait behind abandoned orders if the node %s', async (_, parts, sentCount) => {
  const { sent, run, pay } = stalledTable(parts);
  const paid = Array.from({ length: 10 }, (_, at) => pay(`k${at}`, 10));
  await vi.advanceTimersByTimeAsync(19_000);
  run();
  await vi.advanceTimersByTimeAsync(1_000);
  run();
  expect(await Promise.all(paid)).toMatchObject(new Array(10).fill({ reply: 1 }));
  expect(sent).toHaveLength(sentCount);
});

test('an abandoned order holds a writer back for a limited time, and never keeps it open', async () => {
  const { writer, sent, pay } = stalledTable();
  void pay('a', 45);
  await vi.advanceTimersByTimeAsync(120_000);
  expect(sent).toHaveLength(1);
  await vi.advanceTimersByTimeAsync(20_000);
  expect(sent).toHaveLength(2);
  await writer.close();
  expect(vi.getTimerCount()).toBe(0);
});

test('a caller that leaves early delays nobody', async () => {
  const { writer, sent, pay } = stalledTable();
  writer.send(done('a'), { timeoutMs: 50 }).catch(() => pay('b', 1));
  await vi.advanceTimersByTimeAsync(100);
  expect(sent).toHaveLength(2);
});
