// Goal: a power failure just after LevelDB has started a new log leaves a store that opens, with a
// prefix of its batches.
// Method: watch the real database's writes, and note how much of the first log each flush covers.
// When a second log appears, build what the disk may hold: the new log, and only that part of the old.
import {
  copyFileSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import type { Store } from '../../../../node/base/interfaces.ts';
import { openLevelStore } from '../../../../node/validator/storage/level.ts';
import { PageLeases } from '../../../../node/validator/tables/page-store/leases.ts';
import { put } from '../interfaces/store.ts';

const network = new Uint8Array(32).fill(7);
afterEach(() => vi.restoreAllMocks());

function scratch(): string {
  const folder = mkdtempSync(join(tmpdir(), 'anwansi-power-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

const logsIn = (folder: string): string[] =>
  readdirSync(folder).filter((name) => name.endsWith('.log'));

/** Calls `written` after each batch, with whether it was flushed. */
function watchWrites(written: (sync: boolean) => void): void {
  const begin = ClassicLevel.prototype.batch as unknown as (...args: unknown[]) => {
    write: (options: { sync: boolean }) => Promise<void>;
  };
  vi.spyOn(ClassicLevel.prototype, 'batch').mockImplementation(function (
    this: unknown,
    ...args: unknown[]
  ) {
    const batch = begin.apply(this, args);
    if (args.length > 0) return batch;
    const write = batch.write.bind(batch);
    batch.write = (options) => write(options).then(() => written(options.sync));
    return batch;
  } as never);
}

/** Writes non-durable batches until there is a new log. Returns the folder after a power failure. */
async function failAfterNewLog(write: (store: Store, at: number) => Promise<unknown>) {
  const directory = join(scratch(), 'store');
  const image = join(scratch(), 'store');
  const store = await openLevelStore({ directory, network });
  mkdirSync(image);
  const [oldLog] = logsIn(directory) as [string];
  // The old log is linked, so that it outlives its deletion. The manifest is that before the new table.
  for (const name of readdirSync(directory).filter((one) => /^(CURRENT|MANIFEST)/.test(one)))
    copyFileSync(join(directory, name), join(image, name));
  linkSync(join(directory, oldLog), join(image, oldLog));
  let flushedBytes = statSync(join(image, oldLog)).size;
  let newLog: string | undefined;
  const counts = { batches: 0, flushes: 0 };
  watchWrites((sync) => {
    if (newLog !== undefined) return;
    counts.batches += 1;
    counts.flushes += Number(sync);
    newLog = logsIn(directory).find((name) => name !== oldLog);
    if (newLog !== undefined) copyFileSync(join(directory, newLog), join(image, newLog));
    else if (sync) flushedBytes = statSync(join(image, oldLog)).size;
  });
  for (let at = 0; newLog === undefined && at < 10_000; at++) await write(store, at);
  await store.close();
  vi.restoreAllMocks();
  expect(newLog).toBeDefined();
  truncateSync(join(image, oldLog), flushedBytes);
  return { image, ...counts };
}

const batchOf = (entries: number, bytes: number) => (store: Store, at: number) =>
  store.batch(
    Array.from({ length: entries }, (_, one) => put('job', `${at} ${one}`, new Uint8Array(bytes))),
    { durable: false },
  );

// Values of about 1 KiB waste the most of LevelDB's blocks, and empty ones have the most overhead.
test.each([
  [1, 100_000],
  [20, 1_000],
  [500, 0],
])(
  'batches of %i values of %i bytes survive as a prefix, and few are flushed',
  async (entries, bytes) => {
    const { image, batches, flushes } = await failAfterNewLog(batchOf(entries, bytes));
    const store = await openLevelStore({ directory: image, network });
    onTestFinished(store.close);
    expect(await store.range('job', {})).toHaveLength(batches * entries);
    expect(flushes).toBeLessThan(batches / 5);
  },
);

test('the new log that a compaction starts loses nothing either', async () => {
  const { image } = await failAfterNewLog(async (store, at) => {
    await batchOf(1, 10)(store, at);
    await store.compact!('job', Uint8Array.of(0), Uint8Array.of(255));
  });
  const store = await openLevelStore({ directory: image, network });
  onTestFinished(store.close);
  expect(await store.range('job', {})).toHaveLength(1);
});

test('without the last flush, the same failure damages the store', async () => {
  vi.spyOn(ClassicLevel.prototype, 'getProperty').mockReturnValue('0');
  const { image } = await failAfterNewLog(batchOf(1, 100_000));
  await expect(openLevelStore({ directory: image, network })).rejects.toMatchObject({
    code: 'STORE_CORRUPT',
  });
});

test('the leases of pages are flushed when their write buffer is nearly full', async () => {
  const leases = new PageLeases(join(scratch(), 'leases'), { claim: () => {}, release: () => {} });
  onTestFinished(() => leases.close());
  const flushed: boolean[] = [];
  watchWrites((sync) => flushed.push(sync));
  const name = '00'.repeat(32);
  const lease = { table: name, name, isPage: true, isHeld: true, runMs: null, untilMs: 0 };
  const write = () =>
    leases.write([{ ...lease, bytes: 1, file: 1, offset: 0, difference: null } as never]);
  await write();
  vi.spyOn(ClassicLevel.prototype, 'getProperty').mockReturnValue(`${16 * 1024 * 1024 - 100}`);
  await write();
  expect(flushed).toEqual([false, true]);
});
