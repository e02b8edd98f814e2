// Goal: a sweep removes every copy of a blob that nobody uses any more, and no other blob.
// Method: a real blob store with a simulated clock. Seeded jobs share packs and lists, and are compared
// with a model. The files themselves are searched.
import { expect, onTestFinished, test, vi } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { cacheCleaner } from '../../../../node/validator/fleet/cache-cleaner.ts';
import { createJobData } from '../../../../node/validator/runtime/job-data.ts';
import { openBlobStore } from '../../../../node/validator/storage/blobs/blobs.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { blobCid, formatCid, listBlob } from '../../../../protocol/merkle/blob.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { findMarker } from '../../../support/storage/find-marker.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';

reachEveryLine('storage', linesElsewhere('storage', [[33, 35]]));

const dayMs = 24 * 3_600_000;
const item = (at: number) => utf8(`<item ${at}>`);
const cid = (at: number) => blobCid(item(at));
const idOf = (job: number) => new Uint8Array(32).fill(job + 1);
const numbers = [...Array(10).keys()];

async function scene(keepMs?: number, earlier: number[] = []) {
  const directory = temporaryFolder('sweep');
  onTestFinished(() => removeTemporaryFolder(directory));
  const clock = { ms: Date.now() };
  const now = () => clock.ms;
  const blobs = await openBlobStore({ directory, quotaBytes: 2 ** 20, isTemporary: true, now });
  await blobs.putAll(earlier.map(item));
  const store = openMemoryStore();
  const data = createJobData(store, blobs, now);
  const open = new Set<string>();
  await data.restore({
    keepMs,
    isOpen: (job) => open.has(job),
    release: async () => {},
    expired: () => {},
    failed: () => {},
  });
  const run = async (job: number, items: number[]) => {
    const list = listBlob(items.map(cid));
    await data.note({ kind: 'job', id: idOf(job), submitter: idOf(job) }, [list.cid]);
    await blobs.putAs(list.cid, list.bytes);
    await data.noteEntries(list.cid);
    await blobs.putAll(items.map(item));
    return list.cid;
  };
  const forget = async (job: number) => {
    await data.note({ kind: 'forgotten', id: idOf(job) }, []);
    return (await data.sweep()).kept;
  };
  /** The items that are on the disk. Each must be readable too. */
  const stored = async () => {
    const found: number[] = [];
    for (const at of numbers)
      if ((await findMarker(directory, `<item ${at}>`)).length > 0) found.push(at);
    for (const at of found) expect(await blobs.read(cid(at))).toEqual(item(at));
    return found;
  };
  const after = async (days: number) => {
    clock.ms += days * dayMs;
    await data.sweep();
    return stored();
  };
  return { blobs, store, data, open, run, forget, stored, after };
}

test.each([1, 2, 3, 4])('an item stays until its last job is forgotten (seed %i)', async (seed) => {
  const { blobs, run, forget, stored } = await scene();
  const jobs = [0, 1, 2, 3].map((job) =>
    numbers.filter((at) => at === job || sha256(Uint8Array.of(seed, job))[at]! < 90),
  );
  // Concurrent jobs put one item into several packs, and `path` copies it into a file of its own.
  const lists = await Promise.all(jobs.map((items, job) => run(job, items)));
  await blobs.path(cid(seed - 1));
  await blobs.erase(new Set([formatCid(lists[seed - 1]!)]));
  for (const job of jobs.keys()) {
    await forget(job);
    expect(await stored()).toEqual(
      numbers.filter((at) =>
        jobs
          .slice(job + 1)
          .flat()
          .includes(at),
      ),
    );
  }
  expect(blobs.bytes()).toBe(0);
});

test('what something else needs is kept with its reason, and deleted when that ends', async () => {
  const { blobs, data, run, forget, stored, after } = await scene(undefined, [0]);
  await blobs.putAll([item(1)], { isUpload: true });
  await run(0, [0, 1, 2, 3, 4, 5]);
  await run(1, [2]);
  await data.note({ kind: 'data-put' }, [cid(3)]);
  blobs.pin(cid(4));
  const kept = await forget(0);
  expect((await stored()).map((at) => kept.get(formatCid(cid(at)))![0]!.why)).toEqual([
    'earlier',
    'upload',
    'job',
    'data-put',
    'in-use',
  ]);
  expect(await after(40)).toEqual([0, 2, 3, 4]);
  blobs.release(cid(4));
  expect(await after(0)).toEqual([0, 2, 3]);
});

test('a pack is not removed while a sandbox reads it', async () => {
  const { blobs, run, forget, after } = await scene();
  await run(0, [0, 1]);
  await run(1, [1]);
  const hold = blobs.hold();
  hold.add(cid(1));
  expect((await forget(0)).get(formatCid(cid(0)))).toMatchObject([{ why: 'in-use' }]);
  // The rewritten pack goes too, and the index must still find the copy in the old one.
  await forget(1);
  expect((await forget(1)).get(formatCid(cid(1)))).toMatchObject([{ why: 'in-use' }]);
  expect(await after(0)).toEqual([0, 1]);
  hold.release();
  expect(await after(0)).toEqual([]);
});

test('a full store rewrites a pack without evicting anything', async () => {
  const { blobs, stored } = await scene();
  await blobs.putAll([item(0), item(1)]);
  const filler = await blobs.put(new Uint8Array(2 ** 20 - blobs.bytes()));
  await blobs.erase(new Set([formatCid(cid(0))]));
  expect([await stored(), await blobs.has(filler)]).toEqual([[1], true]);
});

test('a job that starts during a sweep keeps its items', async () => {
  const { blobs, run, forget, stored } = await scene();
  await run(0, [0, 1]);
  const { erase } = blobs;
  vi.spyOn(blobs, 'erase').mockImplementationOnce((names) => run(1, [1]).then(() => erase(names)));
  await forget(0);
  expect(await stored()).toEqual([1]);
});

test.each([
  [dayMs, [2, 3, 4], [3, 4]],
  [undefined, [0, 1, 2, 3, 4, 5], [0, 1, 2, 3, 4, 5]],
])('a retention time of %s spares only open jobs and `data put`', async (keepMs, first, second) => {
  const { blobs, data, open, run, after } = await scene(keepMs, [0]);
  for (const job of [1, 2, 3]) await run(job, [job]);
  open.add(hex(idOf(3)));
  await blobs.putAll([item(4), item(5)], { isUpload: true });
  await data.note({ kind: 'data-put' }, [cid(4)]);
  expect(await after(0.6)).toEqual([0, 1, 2, 3, 4, 5]);
  await data.note({ kind: 'job', id: idOf(2) }, []);
  expect(await after(0.6)).toEqual(first);
  expect(await after(0.6)).toEqual(second);
});

test('rows are removed some time after their blobs', async () => {
  const { blobs, store, run, forget, after } = await scene();
  await run(0, [0]);
  await run(1, [1]);
  await forget(0);
  await blobs.put(item(0));
  expect(await after(2), 'a blob that came back').toEqual([1]);
  await blobs.erase(await blobs.storedNames());
  await after(40);
  expect(await store.range('use', {})).toHaveLength(1);
});

test('a worker reports a clear cache only after its running tasks have ended', async () => {
  const { blobs, stored } = await scene();
  const cleaner = cacheCleaner(blobs, console);
  const task = Promise.withResolvers<void>();
  void cleaner.track(task.promise);
  cleaner.clear('next');
  await blobs.put(item(0));
  expect([cleaner.cleared(), await stored()]).toEqual([undefined, [0]]);
  task.resolve();
  await expect.poll(cleaner.cleared, { timeout: 60_000 }).toBe('next');
  expect(await stored()).toEqual([]);
});

test("another submitter's upload is kept for an hour, but not the submitter's own", async () => {
  const { data, run, forget, stored, after } = await scene();
  await data.note({ kind: 'upload', id: idOf(0) }, [0, 1, 2].map(cid));
  await data.note({ kind: 'upload', id: idOf(1) }, [cid(1)]);
  await run(0, [0, 1, 2]);
  await run(1, [3]);
  await forget(1);
  expect((await forget(0)).get(formatCid(cid(1)))).toMatchObject([{ why: 'upload' }]);
  expect(await stored()).toEqual([1]);
  expect(await after(1 / 24)).toEqual([]);
});

test('only four reports are prepared at once', async () => {
  const { data } = await scene();
  const reports = await Promise.all(numbers.map(() => data.sweepFor([])));
  expect(reports.filter(Boolean)).toHaveLength(4);
  expect(await data.sweepFor([])).not.toBeNull();
});
