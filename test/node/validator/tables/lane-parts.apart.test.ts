// Goal: a merging seat uses the records of another lane only with its certificate, and waits for them only briefly.
// Method: parts that return their own number, a supply of pieces in memory, and a clock that the test advances.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Abstention } from '../../../../node/validator/runtime/lanes/supply.ts';
import {
  answerSeatParts,
  PartCertificates,
  type SeatPartsHost,
} from '../../../../node/validator/tables/lane-parts.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { dutyKey } from '../../../../protocol/replica/duty.ts';
import type { PartsRequest } from '../../../../protocol/table/host.ts';

const partMs = 1_000;
const fetchMs = 5_000;
const id = new Uint8Array(32);
/** Of three lanes and six parts, lane 1 has the parts 1 and 4, and lane 2 the parts 0 and 3. */
const pieces = { 1: utf8('theirs 1\ntheirs 4\n'), 2: utf8('theirs 0\ntheirs 3\n') };
let tableCount = 0;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function begin({
  awaitedLanes = [1, 2],
  width = 1,
  isRequired = false,
  failing = -1,
  theirCalls = 1,
  lacksRows = false,
} = {}) {
  const certificates = new PartCertificates();
  const stored = new Map<string, Uint8Array>();
  const stop = new AbortController();
  const request = {
    table: new Uint8Array(32).fill(++tableCount),
    isRequired,
    parts: Array.from({ length: 6 }, (_, part) => ({
      calls: part % 3 === 2 ? 1 : theirCalls,
      open: () => ({ next: () => ({ done: true, value: part }) }),
    })),
  } as unknown as PartsRequest;
  const host = {
    width,
    readsRows: true,
    answer: async () => {
      await new Promise((resolve) => setTimeout(resolve, fetchMs));
      throw new Abstention('unavailable');
    },
    transact: async (part: number, fetchRows: () => Promise<void>) => {
      if (lacksRows) await fetchRows();
      await new Promise((resolve) => setTimeout(resolve, partMs));
      if (part === failing) return { kind: 'local', class: 'killed' };
      return { kind: 'transacted', result: { end: 'recorded', records: [`own ${part}`] } };
    },
    duty: { drawId: id, job: id, lanes: 3, awaitedLanes },
    supply: {
      pages: async (_table: unknown, wanted: { cid: Uint8Array }[]) =>
        wanted.map(({ cid }) => stored.get(hex(cid)) ?? null),
    },
    certificates,
    signal: stop.signal,
  } as unknown as SeatPartsHost;
  const certify = (lane: number, value: Uint8Array | null, drawId = id) =>
    certificates.note({ kind: 'parts-certified', key: dutyKey(drawId, id, lane), keys: [], value });
  const store = (piece: Uint8Array): Uint8Array => {
    stored.set(hex(blobCid(piece)), piece);
    return blobCid(piece);
  };
  const answer = async () => {
    const startMs = Date.now();
    const answering = answerSeatParts(request, host);
    const ending = answering.then(() => Date.now() - startMs).catch(() => 0);
    await vi.runAllTimersAsync();
    const { records } = await answering;
    return { records: records.map((lines) => lines?.[0] ?? null), ms: await ending };
  };
  return { certify, store, answer, stop, request, host };
}

test('takes certified records, whether they come before or after it starts', async () => {
  const { certify, store, answer } = begin();
  certify(1, store(pieces[1]));
  setTimeout(() => certify(2, store(pieces[2])), 3 * partMs);
  expect(await answer()).toEqual({
    records: ['theirs 0', 'theirs 1', 'own 2', 'theirs 3', 'theirs 4', 'own 5'],
    ms: 3 * partMs,
  });
});

test('uses no records without a certificate of its own draw, and waits as long as they would take', async () => {
  const { certify, store, answer } = begin();
  store(pieces[1]);
  certify(2, store(pieces[2]), new Uint8Array(32).fill(1));
  expect(await answer()).toEqual({
    records: [null, null, 'own 2', null, null, 'own 5'],
    ms: 6 * partMs + 100,
  });
});

test.each([
  ['an abstention', () => null],
  ['the value of an unreadable table', () => Uint8Array.of(0)],
  ['pieces that nobody provides', () => blobCid(pieces[1])],
  ['too few records', (store: (piece: Uint8Array) => Uint8Array) => store(utf8('one\n'))],
])('does not wait for a lane that has certified %s', async (_, makeValue) => {
  const { certify, store, answer } = begin({ awaitedLanes: [1] });
  certify(1, makeValue(store));
  expect(await answer()).toEqual({
    records: ['own 0', null, 'own 2', 'own 3', null, 'own 5'],
    ms: 4 * partMs,
  });
});

test('waits for a limited multiple of its own time, however few calls its parts have', async () => {
  expect((await begin({ theirCalls: 1_000 }).answer()).ms).toBe((2 + 16) * partMs + 100);
});

test('gives up its parts after one fetch has failed, and abstains only in a lane of parts', async () => {
  const setting = { awaitedLanes: [1], width: 4, lacksRows: true };
  expect(await begin(setting).answer()).toEqual({ records: [], ms: fetchMs });
  const startMs = Date.now();
  await expect(begin({ ...setting, isRequired: true }).answer()).rejects.toMatchObject({
    reason: 'unavailable',
  });
  expect(Date.now() - startMs).toBe(fetchMs);
});

test('runs late parts itself if it has several sandboxes', async () => {
  const { records } = await begin({ width: 2 }).answer();
  expect(records).toEqual([0, 1, 2, 3, 4, 5].map((part) => `own ${part}`));
});

test('stops waiting when its duty ends', async () => {
  const { answer, stop } = begin();
  setTimeout(() => stop.abort(new Error('ended')), 3 * partMs);
  await expect(answer()).rejects.toThrow('ended');
});

test('merges without the parts that its sandbox has failed to run, but abstains in a lane of parts', async () => {
  const { records } = await begin({ awaitedLanes: [1], failing: 2 }).answer();
  expect(records).toEqual(['own 0', null, null, null, null, null]);
  await expect(begin({ isRequired: true, failing: 2 }).answer()).rejects.toMatchObject({
    reason: 'killed',
  });
});

test.each([
  [2, 2n ** 30n, 6],
  [2, 2n ** 20n, 0],
  [1, 2n ** 30n, 0],
])('alone, with %i sandboxes and after %i fuel, runs %i parts', async (width, fuel, count) => {
  const { answer, request, host } = begin({ awaitedLanes: [], width });
  const first = await answerSeatParts(request, host);
  expect(first.records).toEqual([]);
  first.noteProfile!({ calls: 6, fuel, reads: 6, conflicts: 0, keys: [] });
  expect((await answer()).records).toHaveLength(count);
});
