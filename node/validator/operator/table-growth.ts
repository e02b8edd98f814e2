/**
 * Measures how fast all tables grow, for the forecast of when their space ends.
 *
 * The node samples their total size once an hour of chain time, so replaying old blocks does not look
 * like fast growth. A file keeps the samples of the last week across restarts.
 */

import { z } from 'zod';
import type { ChainState } from '../../../protocol/ledger/chain.ts';
import type { Finding, TableSpace } from '../../api-schema/schemas.ts';
import { tableSpaceText } from '../../api-schema/table-space-text.ts';
import { writeWhole } from '../../base/files.ts';
import { reasonOf } from '../api/status-view.ts';
import { usedTableBytes } from '../api/table-space-view.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { readSamples } from './disk-forecast.ts';
import type { Log } from './log.ts';

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** A week includes both busy and quiet days. */
const sampleAgeMsMax = 7 * dayMs;

const sampleSchema = z.object({ atMs: z.number(), bytes: z.number() });
export type TableSample = z.infer<typeof sampleSchema>;

/**
 * Bytes per day, or null until the samples span a day. The day with the most growth is left out, so that
 * one import is not taken for a trend. At least half of the span is always counted.
 * @param samples - Oldest first.
 */
export function growthPerDay(samples: readonly TableSample[]): number | null {
  const first = samples[0];
  const last = samples.at(-1);
  if (first === undefined || last === undefined || last.atMs - first.atMs < dayMs) return null;
  const spanMs = last.atMs - first.atMs;
  const omittedMsMax = Math.min(dayMs, spanMs / 2);
  let omitted = { ms: 0, bytes: 0 };
  for (const [index, from] of samples.entries()) {
    // Growth during this node's own outage lies between two samples that are far apart.
    const to =
      samples.findLast(({ atMs }) => atMs > from.atMs && atMs - from.atMs <= omittedMsMax) ??
      samples[index + 1];
    if (to !== undefined && to.bytes - from.bytes > omitted.bytes)
      omitted = { ms: to.atMs - from.atMs, bytes: to.bytes - from.bytes };
  }
  const countedMs = spanMs - omitted.ms;
  if (countedMs < spanMs / 2) return null;
  return Math.max(0, Math.round(((last.bytes - first.bytes - omitted.bytes) * dayMs) / countedMs));
}

export type TableGrowth = {
  readonly bytesPerDay: () => number | null;
  /** Starts to take samples. Returns a function that stops it. */
  readonly start: () => () => Promise<void>;
};

/** A file that is missing or damaged only delays the forecast. */
export async function watchTableGrowth(
  file: string,
  node: Pick<AnwansiNode, 'watch'>,
  log: Pick<Log, 'warn'>,
): Promise<TableGrowth> {
  let samples = await readSamples(file, sampleSchema).catch((): readonly TableSample[] => []);
  let rate = growthPerDay(samples);
  let saving = Promise.resolve();
  const sample = ({ header: { timeMs }, map }: ChainState): void => {
    if (Math.abs(timeMs - (samples.at(-1)?.atMs ?? -Infinity)) < hourMs) return;
    // A restored node starts again from an earlier block.
    const recent = samples.filter(({ atMs }) => atMs < timeMs && timeMs - atMs <= sampleAgeMsMax);
    samples = [...recent, { atMs: timeMs, bytes: usedTableBytes(map) }];
    rate = growthPerDay(samples);
    saving = saving
      .then(() => writeWhole(file, JSON.stringify(samples)))
      .catch((reason) => log.warn({ file, reason }, 'the growth of tables cannot be recorded'));
  };
  return {
    bytesPerDay: () => rate,
    start: () => {
      const unwatch = node.watch((event) => {
        if (event.kind === 'final') sample(event.chain);
      });
      return () => {
        unwatch();
        return saving;
      };
    },
  };
}

export function tableSpaceFinding(space: TableSpace): Finding {
  const name = 'table space';
  if (space.warning === null) {
    const cause = `For all tables, ${tableSpaceText(space)}.`;
    return { name, state: 'ok', cause, consequence: 'None for now.', remedy: 'Nothing to do.' };
  }
  return {
    name,
    state: 'warning',
    cause: space.warning,
    consequence: 'At the limit, every write that grows a table fails with TABLES_FULL.',
    remedy: reasonOf('TABLES_NEARLY_FULL').remedy,
  };
}
