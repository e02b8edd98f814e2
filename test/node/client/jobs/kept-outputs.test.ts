// Goal: a seat keeps outputs within its quota and across restarts, and a client accepts only verified
// bytes.
// Method: a real folder and blob store; synthetic values, and a fake node that returns what the test
// specifies.
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { deliver, type OutputSource } from '../../../../node/client/jobs/fetch-outputs.ts';
import type { FileSink } from '../../../../node/engines/outputs/files.ts';
import { digestOf, outputFiles } from '../../../../node/engines/outputs/files.ts';
import { packOutput } from '../../../../node/program/output.ts';
import { laneOutputs } from '../../../../node/validator/runtime/lanes/outputs.ts';
import {
  keptMsMax,
  openKeptOutputs,
  outputKey,
} from '../../../../node/validator/storage/blobs/kept-outputs.ts';
import { concatBytes, type Hex, hex, utf8 } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { program } from '../../../fixtures/programs/assemble.ts';
import { openMemoryBlobs } from '../../../support/storage/memory-blobs.ts';

const root = mkdtempSync(join(tmpdir(), 'anwansi-kept-'));
afterAll(() => rmSync(root, { recursive: true }));
const jobOf = (name: string): Uint8Array => sha256(utf8(name));
const filled = (byte: number): Uint8Array => new Uint8Array(10_000).fill(byte);

async function seat(name: string, open: readonly string[] = [], aheadMs = 0) {
  const blobs = openMemoryBlobs({ quotaBytes: 50_000 });
  let ticks = 0;
  const kept = await openKeptOutputs({
    ...{ directory: join(root, name), blobs, bytesMax: 25_000 },
    isOpen: (job) => open.some((one) => hex(jobOf(one)) === job),
    now: () => Date.now() + aheadMs + ticks++,
  });
  const put = (job: string, byte: number) =>
    kept.put(jobOf(job), sha256(filled(byte)), filled(byte));
  const find = (job: string, byte: number) =>
    kept.find(outputKey(jobOf(job), sha256(filled(byte))));
  return { blobs, kept, put, find };
}

test('a value is pinned for its job only, under an id that differs from its plain content id', async () => {
  const { blobs, kept, put, find } = await seat('pinned');
  expect([await put('a', 1), await put('a', 1), await put('a', 1)]).toEqual([true, true, true]);
  const { cid } = find('a', 1)!;
  expect([find('b', 1), await blobs.has(blobCid(filled(1)))]).toEqual([null, false]);
  const flood = async () => {
    for (let byte = 10; byte < 20; byte++) await blobs.put(filled(byte));
    return blobs.has(cid);
  };
  expect(await flood()).toBe(true);
  await kept.prune([hex(jobOf('a'))]);
  expect([find('a', 1), await flood()]).toEqual([null, false]);
});

test('the oldest ended job is evicted to make room, but an open job is not', async () => {
  const { put, find } = await seat('room', ['c', 'd']);
  expect([await put('a', 1), await put('b', 2), await put('c', 3)]).toEqual([true, true, true]);
  expect([find('a', 1), find('b', 2)]).toEqual([null, expect.anything()]);
  expect([await put('c', 4), await put('d', 5), await put('c', 6)]).toEqual([true, false, false]);
  expect(find('c', 3)).not.toBeNull();
});

test('values survive a restart, even after a torn record, until they expire', async () => {
  await (await seat('again')).put('a', 1);
  appendFileSync(join(root, 'again', hex(jobOf('a'))), 'torn');
  await (await seat('again')).put('a', 2);
  for (const [aheadMs, isKept] of [
    [keptMsMax / 2, true],
    [2 * keptMsMax, false],
    [0, false],
  ] as const) {
    const { kept, find } = await seat('again', [], aheadMs);
    await kept.prune();
    expect([find('a', 1) !== null, find('a', 2) !== null]).toEqual([isKept, isKept]);
  }
});

test('a lane keeps subtask values only if the files will not fit into its own value', async () => {
  const keptOf = async (kind: 'kept' | 'files', values: readonly Uint8Array[], hasRoom = true) => {
    const path = join(root, kind);
    writeFileSync(path, packOutput(program(), kind));
    let count = 0;
    const take = await laneOutputs(path, jobOf('a'), { put: async () => ++count > 0 && hasRoom });
    for (const value of values)
      if ((await take?.(jobOf('hash'), value)) === false) return 'abstains';
    return count;
  };
  const [half, none] = [new Uint8Array(8 * 2 ** 20).fill(1), new Uint8Array()];
  expect(await keptOf('kept', [half, none, half])).toBe(0);
  expect(await keptOf('kept', [half, none, half, filled(1)])).toBe(3);
  expect(await keptOf('kept', [filled(1), filled(0), filled(1)])).toBe(3);
  expect(await keptOf('kept', [filled(0)], false)).toBe('abstains');
  expect(await keptOf('files', [filled(0)])).toBe(0);
});

/** A value with one file for each of these items. For example, item 0 writes `text 0` to `f0`. */
function keptValue(items: readonly number[], isWhole: boolean, word = 'text'): Uint8Array {
  const words = (...numbers: number[]) => new Uint8Array(Uint32Array.from(numbers).buffer);
  const files = items.flatMap((item) => [
    ...[words(item, 6), sha256(utf8(`text ${item}`)), words(2), utf8(`f${item}`)],
    utf8(isWhole ? `${word} ${item}` : ''),
  ]);
  return concatBytes(Uint8Array.of(+isWhole), ...files);
}

/** Delivers the outputs of a job that has one lane of three subtasks, each with one item. */
async function fetched(values: readonly Uint8Array[], there: readonly string[], lie?: Uint8Array) {
  const sums = [0, 1, 2].map((item) => `${digestOf(utf8(`text ${item}`))}  f${item}\n`);
  const leaves = values.map((one, subtask) => ({
    subtask,
    result: { ok: true, valueHash: sha256(one) },
  }));
  const [written, asked]: [string[], Hex[]] = [[], []];
  const sink: FileSink = {
    width: 1,
    has: async ({ place }) => there.includes(place),
    write: async (_, bytes) => (written.push(`${Buffer.from(bytes)}`) > 0 ? null : ''),
  };
  const output = async (_: string, hash: Hex) =>
    asked.push(hash) > 0 && (lie ?? values.find((one) => digestOf(one) === hash));
  const source = {
    receipt: {
      job: { job: { input: { items: 3 }, subtasks: 3 } },
      lanes: [{ leaves, value: keptValue([0, 1, 2], false) }],
    },
    ...{
      job: '',
      node: { output },
      lagMs: 0,
      retryPolicy: { signal: new AbortController().signal },
    },
  } as unknown as OutputSource;
  const { missing, overflowed } = await deliver(outputFiles(utf8(sums.join('')))!, sink, source);
  return [written.sort(), asked.length, missing.map(({ path }) => path), overflowed];
}

test('a client fetches only missing files, and writes only those that match the result', async () => {
  const values = [0, 1, 2].map((item) => keptValue([item], true));
  expect(await fetched(values, [])).toEqual([['text 0', 'text 1', 'text 2'], 3, [], 0]);
  expect(await fetched(values, ['f0', 'f2'])).toEqual([['text 1'], 1, [], 0]);
  const forged = keptValue([1], true, 'fake');
  expect(await fetched(values, ['f0', 'f2'], forged)).toEqual([[], 1, ['f1'], 0]);
  const odd = [values[0]!, forged, keptValue([2], false)];
  expect(await fetched(odd, [])).toEqual([['text 0'], 3, ['f1', 'f2'], 1]);
});
