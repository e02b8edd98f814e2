// Goal: the forecast of table space follows steady growth, ignores one import, and survives a restart.
// Method: give the estimate hourly sizes of known shapes, and give the watcher blocks in chain time.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { spaceWarner } from '../../../../node/client/tables/low-space.ts';
import { tableSpaceOf } from '../../../../node/validator/api/table-space-view.ts';
import { configSchema } from '../../../../node/validator/operator/config.ts';
import {
  growthPerDay,
  type TableSample,
  watchTableGrowth,
} from '../../../../node/validator/operator/table-growth.ts';
import type { AnwansiNode, NodeEvent } from '../../../../node/validator/runtime/node-interface.ts';
import type { ChainState } from '../../../../protocol/ledger/chain.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { tableStore } from '../../../../protocol/ledger/tables/store.ts';
import { emptyMap, type StateMap } from '../../../../protocol/merkle/map.ts';
import { featuresOf } from '../../../../protocol/versions.ts';

const hourMs = 3_600_000;
const directory = temporaryFolder('table-growth');
afterAll(() => removeTemporaryFolder(directory));

function hourly(hours: number, growthIn: (hour: number) => number): TableSample[] {
  const samples = [{ atMs: 0, bytes: 1_000_000 }];
  for (let hour = 0; hour < hours; hour++)
    samples.push({ atMs: (hour + 1) * hourMs, bytes: samples[hour]!.bytes + growthIn(hour) });
  return samples;
}

function stateWith(bytes: number): StateMap {
  const cursor = new StateCursor(emptyMap);
  tableStore(cursor)
    .bytes()
    .set(bytes || null);
  return cursor.finish();
}

test.each<[string, number, (hour: number) => number, number | null]>([
  ['less than a day', 23, () => 100, null],
  ['one steady day', 24, () => 100, 2_400],
  ['a steady week', 168, () => 100, 2_400],
  ['office hours', 168, (hour) => (hour % 24 < 8 ? 300 : 0), 2_400],
  ['a nightly batch', 168, (hour) => (hour % 24 === 3 ? 2_400 : 0), 2_400],
  ['an import on each of two days', 168, (hour) => (hour % 100 === 3 ? 6_000 : 0), 1_000],
  ['deletions', 168, () => -100, 0],
])('%s', (_, hours, growthIn, expected) => {
  expect(growthPerDay(hourly(hours, growthIn))).toBe(expected);
});

test.each([24, 60, 168])('an import of ten hours at any time of %i hours is left out', (hours) => {
  for (let start = 0; start < hours; start++) {
    const samples = hourly(hours, (hour) => (hour >= start && hour < start + 10 ? 1e9 : 100));
    expect(growthPerDay(samples), `from hour ${start}`).toBe(2_400);
  }
});

test('an import while the node was down is not a trend', () => {
  const samples = hourly(168, (hour) => (hour === 20 ? 1e9 : 100));
  expect(growthPerDay(samples.toSpliced(10, 48))).toBe(2_400);
  expect(growthPerDay(samples.toSpliced(10, 150))).toBeNull();
});

test('the rate survives a restart, follows the last week, and starts over after damage', async () => {
  const file = join(directory, 'table-usage.json');
  const run = async (samples: readonly TableSample[]): Promise<number | null> => {
    const listeners = new Set<(event: NodeEvent) => void>();
    const watch: AnwansiNode['watch'] = (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    };
    const growth = await watchTableGrowth(file, { watch }, { warn: () => expect.unreachable() });
    const stop = growth.start();
    for (const { atMs, bytes } of samples) {
      const chain = { header: { timeMs: atMs }, map: stateWith(bytes) } as ChainState;
      for (const listener of listeners) listener({ kind: 'final', chain, ended: [] });
    }
    await stop();
    return growth.bytesPerDay();
  };
  const samples = hourly(200, (hour) => (hour < 30 ? 500 : 100));
  expect(await run(samples.slice(0, 15))).toBeNull();
  expect(await run(samples.slice(15, 30))).toBe(12_000);
  expect(await run([])).toBe(12_000);
  expect(await run(samples.slice(30))).toBe(2_400);
  writeFileSync(file, '[{');
  expect(await run([])).toBeNull();
});

function spaceOf(usedBytes: number, tableBytes: number | undefined, bytesPerDay: number | null) {
  const final = { map: stateWith(usedBytes) };
  const rules = { genesis: { tableBytes }, features: featuresOf(7) };
  const node = { rules, state: () => ({ final }) };
  return tableSpaceOf(node as AnwansiNode, bytesPerDay);
}

test('the warning begins below 90 days, or above 90% of the limit', () => {
  expect(spaceOf(100, 1_000, 10)).toMatchObject({ daysLeft: 90, warning: null });
  expect(spaceOf(101, 1_000, 10).warning).toBe(
    'The space for tables is running out: 10% of 1000 bytes is used, and the rest lasts 89 days at the recent rate.',
  );
  expect(spaceOf(900, 1_000, 0)).toMatchObject({ daysLeft: null, warning: null });
  expect(spaceOf(901, 1_000, null).warning).toMatch(/90% of 1000 bytes is used\.$/);
  expect(spaceOf(0, 0, 0).warning).toBeNull();
  expect(spaceOf(0, undefined, null).limitBytes).toBe(64 * 2 ** 30);
  expect(spaceOf(1, 2 ** 50, 1).daysLeft).toBe(2 ** 50 - 1);
});

test('a writer repeats the warning once an hour, without control characters', () => {
  const said: string[] = [];
  const warnOfSpace = spaceWarner((warning) => said.push(warning));
  const tableSpace = spaceOf(0, 1_000, null);
  warnOfSpace({ tableSpace }, 0);
  expect(said).toEqual([]);
  for (const nowMs of [0, 1, hourMs - 1, hourMs])
    warnOfSpace({ tableSpace: { ...tableSpace, warning: 'Low.\u001b[2J' } }, nowMs);
  expect(said).toHaveLength(2);
  expect(said[0]).not.toContain('\u001b');
});

test('metrics.accounts takes a limited number of distinct names with keys', () => {
  const key = 'ab'.repeat(32);
  const isValid = (...accounts: string[]): boolean =>
    configSchema.shape.metrics.safeParse({ accounts }).success;
  const many = Array.from({ length: 65 }, (_, at) => `n${at}=${key}`);
  expect(isValid(...many.slice(1))).toBe(true);
  for (const wrong of [many, [key], ['a=ab'], [`a"=${key}`], [`a=${key}`, `a=${key}`]])
    expect(isValid(...wrong), wrong[0]).toBe(false);
});
