// Goal: pruning deletes only records that no restart needs.
// Method: an in-memory store with votes, blocks and statements on both sides of each threshold.
import { expect, test, vi } from 'vitest';
import { prune } from '../../../../node/validator/storage/blobs/retention.ts';
import { jobNameChange, submissionChanges } from '../../../../node/validator/storage/chain/jobs.ts';
import { concatBytes } from '../../../../protocol/bytes.ts';
import { sha256, uint64 } from '../../../../protocol/crypto/hash.ts';
import { jobId } from '../../../../protocol/job/job.ts';
import { busy, finished } from '../../../support/ledger/steps.ts';
import { fakeWorld, smallProgram } from '../../../support/ledger/world.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';

test('deletes votes and blocks far below the final view, and none near or above it', async () => {
  const { parent } = busy();
  const store = openMemoryStore();
  const final = { ...parent, header: { ...parent.header, view: 10_000 } };
  const value = Uint8Array.of(1);
  for (const [epoch, view] of [1, 1_807, 1_808, 9_999, 10_001].entries()) {
    const key = uint64(view);
    await store.batch(
      [
        { bucket: 'vote', key: concatBytes(uint64(epoch), key, value), value },
        { bucket: 'ballot', key: concatBytes(key, value), value },
        { bucket: 'proposal', key, value },
        { bucket: 'tree', key: concatBytes(key, sha256(value)), value },
      ],
      { durable: false },
    );
  }
  expect(await prune(store, final)).toBe(8);
  for (const bucket of ['vote', 'ballot', 'proposal', 'tree'] as const)
    expect(await store.range(bucket, {})).toHaveLength(3);
  expect(await prune(store, final)).toBe(0);
});

test('deletes statements of ended jobs, and keeps those of open or unknown jobs', async () => {
  const world = fakeWorld(7, 31, { version: 1 });
  const first = world.job(smallProgram);
  const [ended] = finished(world, [first]);
  const open = world.job(smallProgram);
  world.block([{ kind: 'job', signed: open }]);
  const store = openMemoryStore();
  const value = Uint8Array.of(1);
  const keys = [ended!, jobId(open.job), sha256(value)].map((id) => concatBytes(id, value));
  await store.batch(
    keys.map((key) => ({ bucket: 'statement', key, value }) as const),
    { durable: false },
  );
  expect(await prune(store, world.tip)).toBe(1);
  expect(await store.get('statement', keys[0]!)).toBeNull();
  expect(await store.range('statement', {})).toHaveLength(2);
});

test('deletes a job that was never ordered after a week, along with its name', async () => {
  const world = fakeWorld(7, 32);
  const ordered = world.job(smallProgram);
  world.block([{ kind: 'job', signed: ordered }]);
  const late = world.job(smallProgram);
  const store = openMemoryStore();
  const rows = [ordered, late].flatMap((signed) => [
    ...submissionChanges({ signed, state: 'pending', at: 1 }),
    jobNameChange(jobId(signed.job), 'mine'),
  ]);
  await store.batch(rows, { durable: false });
  expect(await prune(store, world.tip)).toBe(0);
  const { header } = world.tip;
  const timeMs = late.job.includeByMs + 7 * 24 * 3_600_000 + 1;
  expect(await prune(store, { ...world.tip, header: { ...header, timeMs } })).toBe(3);
  for (const bucket of ['submission', 'ordered', 'name'] as const)
    expect(await store.range(bucket, {})).toHaveLength(1);
});

test('reads no submission that is less than a week old, and an older one only once', async () => {
  const world = fakeWorld(4, 33);
  const ordered = world.job(smallProgram);
  world.block([{ kind: 'job', signed: ordered }]);
  const store = openMemoryStore();
  const at = world.tip.header.timeMs;
  await store.batch(submissionChanges({ signed: ordered, state: 'pending', at }), {
    durable: false,
  });
  const get = vi.spyOn(store, 'get');
  const range = vi.spyOn(store, 'range');
  const reads: number[] = [];
  for (const days of [6, 8, 9]) {
    get.mockClear();
    const header = { ...world.tip.header, timeMs: at + days * 24 * 3_600_000 };
    await prune(store, { ...world.tip, header });
    reads.push(get.mock.calls.length);
  }
  expect(reads).toEqual([0, 1, 0]);
  expect(range.mock.calls.map(([bucket]) => bucket)).not.toContain('submission');
});
