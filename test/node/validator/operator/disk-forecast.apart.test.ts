// Goal: the forecast of a full disk follows the present rate, knows the quotas, and survives restarts.
// Method: a model of a disk under a simulated clock, with a real file for the samples.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, expect, test, vi } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import {
  type DiskState,
  daysUntilFull,
  growthFinding,
  watchDisk,
} from '../../../../node/validator/operator/disk-forecast.ts';
import { diskSpace } from '../../../../node/validator/operator/disk-space.ts';

vi.mock('node:fs/promises', async (original) => ({
  ...(await original<object>()),
  statfs: vi.fn(),
}));

const hourMs = 3_600_000;
const directory = temporaryFolder('disk-forecast');
afterAll(() => removeTemporaryFolder(directory));
beforeEach(
  () => void vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'Date'], now: 0 }),
);
afterEach(() => void vi.useRealTimers());

const quotas = { blobs: 160, journal: 40 };

test.each([
  ['steady growth', { usedBytes: 10 }, 1_000, 100],
  ['no growth', {}, 1_000, Infinity],
  ['a cleanup', { usedBytes: -10 }, 1_000, Infinity],
  ['blobs whose quota fits', { usedBytes: 60, blobs: 60 }, 1_000, Infinity],
  ['blobs whose quota does not fit', { usedBytes: 60, blobs: 60 }, 90, 1.5],
  ['growth beside blobs', { usedBytes: 70, blobs: 60 }, 1_000, 90],
  ['growth beside both quotas', { usedBytes: 80, blobs: 60, journal: 10 }, 1_000, 87],
  ['a disk that fills between the quotas', { usedBytes: 80, blobs: 60, journal: 10 }, 140, 2],
  ['growth that deleted blobs hide', { usedBytes: 0, blobs: -10 }, 1_000, 100],
  ['blobs above a lowered quota', { usedBytes: 210, blobs: 200 }, 1_000, 100],
])('the days left after a day with %s', (_, grown, freeBytes, days) => {
  const before = { atMs: 0, usedBytes: 0, blobs: 0, journal: 0 };
  const now = { ...before, ...grown, atMs: 24 * hourMs, freeBytes, quotas };
  expect(daysUntilFull(before, now)).toBe(days);
});

test.each([
  ['shrinks without new blocks, as under snapshots of ZFS', 0, 50, 5],
  ['was enlarged while it grew', 10, 1_000, 100],
])('the days left on a disk that %s', (_, usedBytes, freeBytes, days) => {
  const before = { atMs: 0, usedBytes: 0, freeBytes: 60, blobs: 0, journal: 0 };
  const now = { ...before, usedBytes, freeBytes, atMs: 24 * hourMs, quotas };
  expect(daysUntilFull(before, now)).toBe(days);
});

test('counts blocks in their own size, which on a shared folder is not the size of a transfer', async () => {
  const blocks = { blocks: 1_000, bfree: 300, bavail: 200, bsize: 2 ** 20 };
  vi.mocked(statfs).mockResolvedValueOnce({ ...blocks, frsize: 4_096 } as never);
  expect(await diskSpace(directory)).toEqual({ usedBytes: 700 * 4_096, freeBytes: 200 * 4_096 });
  vi.mocked(statfs).mockResolvedValueOnce(blocks as never);
  expect((await diskSpace(directory)).freeBytes).toBe(200 * 2 ** 20);
});

/** A disk that always has 2,400 bytes free, so one byte an hour means 100 days. */
function nodeOn(name: string, usedAt = (hours: number): number => hours) {
  const file = join(directory, name);
  const warn = vi.fn();
  const measure = async (): Promise<DiskState> => {
    const atMs = Date.now();
    return {
      atMs,
      usedBytes: usedAt(atMs / hourMs),
      blobs: 0,
      journal: 0,
      freeBytes: 2_400,
      quotas,
    };
  };
  const runFor = async (hours: number): Promise<number | null> => {
    const forecast = await watchDisk(file, measure, { warn });
    // Stopping waits for the file, which the simulated clock does not.
    await forecast.start()();
    for (let hour = 0; hour < hours; hour++) {
      const stop = forecast.start();
      await vi.advanceTimersByTimeAsync(hourMs);
      await stop();
    }
    return forecast.daysLeft();
  };
  return { file, warn, runFor };
}

test('a forecast needs six hours, which restarts do not interrupt', async () => {
  const { runFor } = nodeOn('restarts');
  expect([await runFor(3), await runFor(2), await runFor(1)]).toEqual([null, null, 100]);
});

test('only the last day counts, and the file stays small', async () => {
  const { runFor, file } = nodeOn('trend', (hours) => (hours < 10 ? 50 * hours : 490 + hours));
  expect(await runFor(10)).toBe(2);
  expect(await runFor(30)).toBe(100);
  expect(JSON.parse(readFileSync(file, 'utf8')).length).toBeLessThanOrEqual(26);
});

test.each([
  ['a long outage', () => vi.setSystemTime(100 * hourMs)],
  ['a clock that was set back', () => vi.setSystemTime(-100 * hourMs)],
  ['a damaged file', (file: string) => writeFileSync(file, '[{"atMs":\0')],
  ['a file of another shape', (file: string) => writeFileSync(file, '[{"atMs":0}]')],
])('the forecast starts over after %s', async (name, happen) => {
  const { runFor, file } = nodeOn(name);
  await runFor(6);
  happen(file);
  expect([await runFor(1), await runFor(5)]).toEqual([null, 100]);
});

test('a file that cannot be written causes only a warning', async () => {
  const { runFor, warn, file } = nodeOn('folder');
  mkdirSync(file);
  expect(await runFor(6)).toBe(100);
  expect(warn).toHaveBeenCalled();
});

test.each([
  [null, 'ok', 'needs 6 hours'],
  [Infinity, 'ok', 'not be full'],
  [14.5, 'ok', 'full in 14 days'],
  [13.9, 'warning', 'full in 13 days'],
  [0.5, 'warning', 'less than a day'],
])('with %s days left, the finding is %s, and names the setting', (days, state, text) => {
  const finding = growthFinding(days, undefined);
  expect(finding).toMatchObject({ state, cause: expect.stringContaining(text) });
  expect(finding.cause).toContain('history.keep_days prunes');
  expect(growthFinding(days, 30).cause).toContain('history.keep_days = 30');
});

test('a node that already prunes is told what the forecast omits, and to keep less', () => {
  const { cause, remedy } = growthFinding(5, 90);
  expect(cause).toContain('does not count on the next pruning');
  expect(remedy).toContain('lower history.keep_days');
  expect(growthFinding(5, undefined).cause).not.toContain('next pruning');
});
