// Goal: the agenda lists a lane exactly when it needs a check (L45), and its pages lose no lane (F25).
// The agenda is part of the state, so even a needless entry changes the state root.
// Method: read the agenda of a ledger with one open lane, and fill one tick beyond its page size.

import { expect, test } from 'vitest';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { jobId } from '../../../../protocol/job/job.ts';
import { duePage, lookAt, nextLookMs, tickMs } from '../../../../protocol/ledger/jobs/agenda.ts';
import { laneEntry } from '../../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { hiddenWorld, smallProgram } from '../../../support/ledger/world.ts';

/** A ledger whose last block drew one lane. */
function drawn() {
  const world = hiddenWorld(7);
  const signed = world.job(smallProgram, { subtasks: 1, spare: 1 });
  world.block([{ kind: 'job', signed }]);
  world.block();
  const ref = { job: jobId(signed.job), lane: 0 };
  return { world, ref, cursor: new StateCursor(world.tip.map) };
}

test('a waiting lane is checked again in the next tick only from its deadline on', () => {
  const rechecks = (earlyMs: number): number => {
    const { world, ref, cursor } = drawn();
    const timeMs = laneEntry(cursor, ref.job, 0).existing().waves[0]!.dueMs - earlyMs;
    world.block();
    // One seat is silent, and too few leaders have had a block to leave that seat out.
    const [, ...commits] = world.due().filter(({ statement }) => statement.kind === 'commit');
    const items = commits.map((signed) => ({ kind: 'statement', signed }) as const);
    expect(world.block(items, { stepMs: timeMs - world.tip.header.timeMs })).toEqual([]);
    const tick = Math.floor(timeMs / tickMs) + 1;
    return new StateCursor(world.tip.map).due(tick).length - cursor.due(tick).length;
  };
  expect([rechecks(1), rechecks(0)]).toEqual([0, 1]);
});

test('the next check is at the first later tick that has an open lane', () => {
  const { ref, cursor } = drawn();
  lookAt(cursor, ref, 10);
  lookAt(cursor, { job: hash('dev', 'an ended job'), lane: 0 }, 11);
  lookAt(cursor, ref, 12);
  const endMs = 20 * tickMs;
  expect(nextLookMs(cursor, 10 * tickMs - 1, endMs)).toBe(10 * tickMs);
  expect(nextLookMs(cursor, 10 * tickMs, endMs)).toBe(12 * tickMs);
  expect(nextLookMs(cursor, 12 * tickMs, endMs)).toBe(endMs);
  expect(nextLookMs(cursor, 0, 10 * tickMs - 1)).toBe(10 * tickMs - 1);
});

test.each([
  { count: 128, weights: true, starts: [0] },
  { count: 129, weights: true, starts: [128, 0] },
  { count: 257, weights: true, starts: [256, 128, 0] },
  { count: 257, weights: false, starts: [0] },
])(
  '$count lanes are served in pages from $starts (weights: $weights)',
  ({ count, weights, starts }) => {
    const cursor = new StateCursor(hiddenWorld(4).tip.map);
    if (weights)
      cursor.load = {
        weight: 0,
        transactions: 0,
        priced: 0,
        weighed: new Set(),
        faulted: new Map(),
      };
    const job = hash('dev', 'a job');
    const refs = Array.from({ length: count }, (_, lane) => ({ job, lane }));
    const tick = 10;
    for (const ref of refs) lookAt(cursor, ref, tick);
    for (const start of starts) {
      expect(duePage(cursor, tick)).toEqual(refs.splice(start));
      cursor.setDue(tick, []);
    }
    expect(duePage(cursor, tick)).toEqual([]);
    expect([cursor.duePages(tick).get(), cursor.duePage(tick, 0).get()]).toEqual([null, null]);
  },
);
