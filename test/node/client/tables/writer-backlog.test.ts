// Goal: more waiting messages never lower the rate of a slow table, and the limit on a writer's backlog
// costs a fast table nothing.
// Method: four writers with endless messages feed a model of groups and their deadline, in virtual time,
// with and without the limit.

import { expect, test } from 'vitest';
import { ByteWindow, backlogWindow } from '../../../../node/client/tables/calls/pace.ts';
import { largeGroupLimits } from '../../../../protocol/table/encoding/orders.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';

const groupOrderCount = Math.floor(largeGroupLimits.lineBytes / largeOrderLimits.bytes);
const placedOrderCount = 12;
const consensusMs = 200;
const deadlineMsOf = (orders: number) => 1_500 + Math.min(1_500 * orders, 12_000);

type Model = { orderMs: number; isLimited: boolean };

/** The rate, as a share of that of validators that do nothing but run orders. */
function efficiency({ orderMs, isLimited }: Model): number {
  let nowMs = 0;
  const writers = [0, 1, 2, 3].map(() => ({
    backlog: new ByteWindow(backlogWindow, () => nowMs),
    waiting: [] as ((isApplied: boolean) => void)[],
  }));
  // A writer begins with a short order, which measures its messages.
  const trials = writers.map(({ backlog }) => backlog.enter(largeOrderLimits.bytes / 8));
  nowMs += consensusMs + orderMs / 2;
  for (const end of trials) end(true);
  let count = 0;
  while (nowMs < 3_600_000) {
    // The next group begins before the writers hear of the last one.
    const group = writers.flatMap(({ waiting }) => waiting.splice(0, groupOrderCount / 4));
    for (const { backlog, waiting } of writers)
      while (
        waiting.length < placedOrderCount &&
        (!isLimited || backlog.hasRoom(largeOrderLimits.bytes))
      )
        waiting.push(backlog.enter(largeOrderLimits.bytes));
    const runMs = group.length * orderMs;
    const deadlineMs = deadlineMsOf(group.length);
    nowMs += consensusMs + runMs + (runMs > deadlineMs ? deadlineMs : 0);
    for (const end of group) end(true);
    count += group.length;
  }
  return (count * orderMs) / nowMs;
}

test.each([700, 900, 1_200])('a table that needs %i ms for an order keeps its rate', (orderMs) => {
  expect(efficiency({ orderMs, isLimited: true })).toBeGreaterThan(0.9);
  expect(efficiency({ orderMs, isLimited: false })).toBeLessThan(0.7);
});

const shareOfUnlimited = (model: Omit<Model, 'isLimited'>) =>
  efficiency({ ...model, isLimited: true }) / efficiency({ ...model, isLimited: false });

test.each([20, 150, 400])('a table that needs %i ms is hardly slowed down', (orderMs) => {
  expect(shareOfUnlimited({ orderMs })).toBeGreaterThan(0.97);
});

test('a failed order frees its room, and says nothing about the rate', () => {
  let nowMs = 0;
  const backlog = new ByteWindow(backlogWindow, () => nowMs);
  const first = backlog.enter(100);
  nowMs += 1_000;
  first(true);
  for (const _ of [1, 2]) {
    const end = backlog.enter(2 * largeOrderLimits.bytes);
    expect(backlog.hasRoom(largeOrderLimits.bytes)).toBe(false);
    end(false);
    expect(backlog.hasRoom(largeOrderLimits.bytes)).toBe(true);
  }
});
