// Goal: a busy table forms fewer groups, at a bounded cost, and other writes do not wait.
// Method: real replicas of rules 7 in virtual time. Their groups are counted, and their writes are timed.
import { expect, test } from 'vitest';
import { linesElsewhere } from '../support/spec/line-shares.ts';
import { reachEveryLine } from '../support/spec/lines.ts';
import { weathers } from './weather.ts';
import { Writes } from './writes.ts';

reachEveryLine('replica', linesElsewhere('replica', [[99, 99]]));

const hopMs = 5;
/** A write that does not wait takes its work and a few hops. */
const promptMs = 10 + 8 * hopMs;
const groupIntervalMs = 300;

const start = (): Writes =>
  new Writes({ weather: { ...weathers.calm, delayMinMs: hopMs, delaySpreadMs: 0 } });

/** Sends orders together, and returns the time of the slowest. */
function together(writes: Writes, count: number): number {
  const tags = Array.from({ length: count }, () => writes.order());
  writes.until(() => tags.every((tag) => writes.tookMs.has(tag)));
  return Math.max(...tags.map((tag) => writes.tookMs.get(tag)!));
}

function busyTable(): Writes {
  const writes = start();
  together(writes, 4);
  return writes;
}

/** Makes twelve writes, ten a second. */
function steady(writes: Writes) {
  const before = writes.ended.length;
  const tags = Array.from({ length: 12 }, () => {
    const tag = writes.order();
    writes.pass(100);
    return tag;
  });
  writes.finish();
  expect(writes.world.checker.violations).toEqual([]);
  const slowestMs = Math.max(...tags.map((tag) => writes.tookMs.get(tag)!));
  return { groups: writes.ended.length - before, slowestMs };
}

test('writes that have never overlapped do not wait', () => {
  const { groups, slowestMs } = steady(start());
  expect(groups).toBe(12);
  expect(slowestMs).toBeLessThanOrEqual(promptMs);
});

test('the same writes share groups on a busy table', () => {
  const { groups, slowestMs } = steady(busyTable());
  expect(groups).toBeLessThanOrEqual(6);
  expect(slowestMs).toBeLessThanOrEqual(groupIntervalMs + promptMs);
});

test('a block that ends a group leaves out an order that waits for more', () => {
  const writes = busyTable();
  writes.workMs = () => 60;
  const before = writes.ended.length;
  for (let count = 0; count < 3; count++) writes.order();
  writes.pass(80);
  writes.order();
  writes.pass(100);
  writes.order();
  writes.finish();
  expect(writes.ended.length - before).toBe(2);
});

test('three orders wait no longer than those of a quiet table', () => {
  const writes = busyTable();
  const busyMs = together(writes, 3);
  const quietMs = together(start(), 3);
  expect(busyMs).toBeLessThanOrEqual(quietMs + 40);
  expect(together(writes, 1)).toBeGreaterThan(busyMs + 100);
});

test('a lone write after a burst does not wait', () => {
  const writes = busyTable();
  writes.pass(groupIntervalMs);
  expect(together(writes, 1)).toBeLessThanOrEqual(promptMs);
});

test('a writer that waits for each outcome is delayed at most four times after a burst', () => {
  const writes = busyTable();
  const delayed = Array.from({ length: 6 }, () => together(writes, 1) > 2 * promptMs);
  expect(delayed).toEqual([true, true, true, true, false, false]);
});
