/**
 * Forecasts when the disk will be full, from its growth over the last day.
 *
 * The node takes a *sample* of the disk once an hour, and keeps the samples in a file, so that a restart
 * loses nothing. Blobs and journals grow only until they reach their quotas. All other use of the disk,
 * also by other programs, is assumed to keep growing.
 */
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import type { Finding } from '../../api-schema/schemas.ts';
import { readBounded, writeWhole } from '../../base/files.ts';
import { journalShare } from '../runtime/resources.ts';
import { diskRemedy, diskSpace } from './disk-space.ts';
import type { Log } from './log.ts';
import type { ServerDeps } from './start.ts';

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** A shorter span would mistake one upload, or the first download of the chain, for a trend. */
const spanHoursMin = 6;
/** The oldest sample that is kept is between one day and this old. */
const sampleAgeMsMax = dayMs + hourMs;
const fileBytesMax = 64 * 1024;
/** `node doctor` warns below this many days, as does the alert in `packaging/alerts.yml`. */
const warningDays = 14;
/** A longer forecast says nothing. */
const shownDaysMax = 3_650;

const quotaNames = ['blobs', 'journal'] as const;
type QuotaName = (typeof quotaNames)[number];

const sampleSchema = z.object({
  atMs: z.number(),
  /** All that is used on the disk, including the parts below. */
  usedBytes: z.number(),
  /** The samples of release 0.8 lack it. */
  freeBytes: z.number().optional(),
  blobs: z.number(),
  journal: z.number(),
});
export type DiskSample = z.infer<typeof sampleSchema>;

export type DiskState = DiskSample & {
  readonly freeBytes: number;
  readonly quotas: Readonly<Record<QuotaName, number>>;
};

export async function measureDisk({ node, config, paths }: ServerDeps): Promise<DiskState> {
  const quotaBytes = config.blobs.quota_bytes;
  return {
    atMs: Date.now(),
    ...(await diskSpace(paths.data)),
    blobs: node.blobs.bytes(),
    // The journal of an archive has no quota, so it counts as other use.
    journal: node.tables.journal.isArchive ? 0 : await folderBytes(join(paths.data, 'journal')),
    quotas: { blobs: quotaBytes, journal: quotaBytes * journalShare },
  };
}

/** Files come and go while they are counted, and the folder may not exist yet. */
async function folderBytes(folder: string): Promise<number> {
  const names = await readdir(folder).catch(() => []);
  const found = await Promise.all(names.map((name) => stat(join(folder, name)).catch(() => null)));
  return found.reduce((sum, file) => sum + (file?.size ?? 0), 0);
}

/** Infinity if the disk will not fill at the rate between the two measurements. */
export function daysUntilFull(before: DiskSample, now: DiskState): number {
  const perDay = (name: keyof DiskSample): number =>
    ((now[name] - (before[name] ?? now[name])) * dayMs) / (now.atMs - before.atMs);
  // Snapshots of ZFS take free space without using blocks, and a disk that was enlarged hides its growth.
  const lostPerDay = Math.max(perDay('usedBytes'), -perDay('freeBytes'));
  const otherPerDay = quotaNames.reduce((rest, name) => rest - perDay(name), lostPerDay);
  const filling = quotaNames
    .filter((name) => perDay(name) > 0)
    .map((name) => ({ rate: perDay(name), room: Math.max(0, now.quotas[name] - now[name]) }))
    .sort((a, b) => a.room / a.rate - b.room / b.rate);
  // Space that was freed once will not be freed again.
  let rate = filling.reduce((sum, one) => sum + one.rate, Math.max(0, otherPerDay));
  let freeBytes = now.freeBytes;
  for (const [index, quota] of filling.entries()) {
    const isDiskFullFirst = freeBytes / rate <= quota.room / quota.rate;
    if (isDiskFullFirst) break;
    freeBytes -= quota.room;
    rate = filling.slice(index + 1).reduce((sum, one) => sum + one.rate, Math.max(0, otherPerDay));
  }
  return rate > 0 ? freeBytes / rate : Infinity;
}

export type DiskForecast = {
  /** Null until the samples span enough time. */
  readonly daysLeft: () => Promise<number | null>;
  /** Starts to take samples. Returns a function that stops it. */
  readonly start: () => () => Promise<void>;
};

/** A file that is missing or damaged only delays the forecast. */
export async function watchDisk(
  file: string,
  measure: () => Promise<DiskState>,
  log: Pick<Log, 'warn'>,
): Promise<DiskForecast> {
  let samples = await readSamples(file, sampleSchema).catch((): readonly DiskSample[] => []);
  // A sample from the future was taken before the clock was set back.
  const recentAt = (nowMs: number): readonly DiskSample[] =>
    samples.filter(({ atMs }) => atMs <= nowMs && nowMs - atMs <= sampleAgeMsMax);
  const sample = async (): Promise<void> => {
    const { quotas: _quotas, ...taken } = await measure();
    const recent = recentAt(taken.atMs);
    // Frequent restarts must not fill the file.
    if (recent.some(({ atMs }) => taken.atMs - atMs < hourMs / 2)) return;
    samples = [...recent, taken];
    await writeWhole(file, JSON.stringify(samples));
  };
  return {
    daysLeft: async () => {
      const now = await measure();
      const [oldest] = recentAt(now.atMs);
      const isKnown = oldest !== undefined && now.atMs - oldest.atMs >= spanHoursMin * hourMs;
      return isKnown ? daysUntilFull(oldest, now) : null;
    },
    start: () => {
      let sampling = Promise.resolve();
      const next = (): void => {
        sampling = sampling
          .then(sample)
          .catch((reason) => log.warn({ file, reason }, 'the use of the disk cannot be recorded'));
      };
      next();
      const timer = setInterval(next, hourMs).unref();
      return () => {
        clearInterval(timer);
        return sampling;
      };
    },
  };
}

export async function readSamples<T>(file: string, schema: z.ZodType<T>): Promise<readonly T[]> {
  const bytes = await readBounded(file, fileBytesMax);
  if (!(bytes instanceof Uint8Array)) return [];
  return z.array(schema).parse(JSON.parse(Buffer.from(bytes).toString()));
}

/** @param keepDays - The setting `history.keep_days`. */
export function growthFinding(daysLeft: number | null, keepDays: number | undefined): Finding {
  const pruning =
    keepDays === undefined
      ? 'Old blocks are kept; history.keep_days prunes them.'
      : `Old blocks are pruned (history.keep_days = ${keepDays}), but the forecast does not count on the next pruning.`;
  const finding = { name: 'disk growth', cause: `${forecastText(daysLeft)} ${pruning}` };
  if (daysLeft === null || daysLeft >= warningDays)
    return { ...finding, state: 'ok', consequence: 'None for now.', remedy: 'Nothing to do.' };
  const consequence = 'The node will stop when the disk is full.';
  return { ...finding, state: 'warning', consequence, remedy: diskRemedy };
}

function forecastText(daysLeft: number | null): string {
  if (daysLeft === null) return `A forecast needs ${spanHoursMin} hours of measurements.`;
  if (daysLeft > shownDaysMax)
    return 'At the present rate, the disk will not be full for ten years.';
  const days = Math.floor(daysLeft);
  const span = days === 0 ? 'less than a day' : days === 1 ? '1 day' : `${days} days`;
  return `At the present rate, the disk will be full in ${span}.`;
}
