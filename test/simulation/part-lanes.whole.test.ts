// Goal: the seats of a heavy group's other lanes run its parts, the merging seats learn only valid certificates
// of them, and no fault in such a lane delays the group.
// Method: whole replicas in virtual time. The merge does not wait here; its wait has a test of its own.

import { afterEach, expect, test } from 'vitest';
import { taskOutcome } from '../../node/validator/runtime/machines/turns.ts';
import { hex, utf8 } from '../../protocol/bytes.ts';
import { blobCid } from '../../protocol/merkle/blob.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import { separateLines } from '../support/tables/parts.ts';
import { hopMs, stalledMs, Writes, workMs } from './writes.ts';

const heavyLines = separateLines(32, 2 ** 23);
/** Long enough for the certificates of parts to arrive. */
const mergeMs = 4 * hopMs;
const forged = blobCid(utf8('false records'));
let writes: Writes;
afterEach(() => expect(writes.world.checker.violations).toEqual([]));

const times = <T>(make: () => T): T[] => Array.from({ length: 6 }, make);

function start(seats = 6) {
  writes = new Writes({ seats });
  writes.workMs = ({ lane }) => (lane === 0 ? mergeMs : workMs);
  const transact = writes.transactions();
  // The time of a write depends on who leads, so the tests compare the slowest of several.
  const unsplitMs = Math.max(...times(() => transact(separateLines(32)).ms));
  transact(heavyLines);
  const write = () => {
    const sinceMs = writes.world.now;
    const { ms, job } = transact(heavyLines);
    const isOwn = (effect: { ms: number }) => effect.ms >= sinceMs;
    const duties = writes
      .effects('execute')
      .filter(isOwn)
      .map(({ duty }) => duty);
    const outcomes = job.certified!.map(({ outcome }) => outcome);
    return { ms, outcomes, duties, heard: writes.effects('parts-certified').filter(isOwn) };
  };
  return { unsplitMs, write };
}

const merging = (duties: readonly Duty[]) => duties.filter(({ lane }) => lane === 0);

test('each seat runs one lane, and the merging seats hear the certificates of the others', () => {
  const { unsplitMs, write } = start();
  expect(Math.max(...times(() => write().ms))).toBeLessThanOrEqual(unsplitMs);
  const { outcomes, duties, heard } = write();
  expect(outcomes).toEqual(['accepted', 'accepted', 'accepted']);
  expect(duties.map(({ seat }) => seat).sort()).toEqual([0, 1, 2, 3, 4, 5]);
  for (const { seat, awaitedLanes } of merging(duties)) {
    expect(awaitedLanes).toEqual([1, 2]);
    const keys = heard.filter((effect) => effect.seat === seat).map(({ key }) => key);
    expect(new Set(keys)).toEqual(
      new Set(duties.flatMap(({ lane, key }) => (lane > 0 ? key : []))),
    );
  }
});

test('a group ends as quickly if all its lanes of parts stall, and their executions end', () => {
  const { unsplitMs, write } = start();
  writes.workMs = ({ lane }) => (lane === 0 ? mergeMs : stalledMs);
  times(() => {
    const { ms, outcomes, heard } = write();
    expect([outcomes, heard]).toEqual([['accepted', 'open', 'open'], []]);
    expect(ms).toBeLessThanOrEqual(unsplitMs);
    // Until then, the stalled seats start no other lane of the table (VT6).
    writes.pass(11_000);
    for (const { state } of writes.world.nodes)
      expect([state!.votings.lanes.size, state!.votings.stragglers.size]).toEqual([0, 0]);
  });
});

test.each([
  [1, false],
  [2, true],
])('with %i liars among six seats, false records get a certificate: %s', (liars, isCertified) => {
  const { write } = start();
  writes.outcome = (duty) =>
    duty.lane > 0 && duty.seat < liars ? taskOutcome(forged, 0n) : writes.runTask(duty, null);
  const values = Array.from({ length: 25 }, () => write().heard).flat();
  expect(values.some(({ value }) => hex(value!) === hex(forged))).toBe(isCertified);
});

test('no seat runs or awaits a lane of parts that needs a merging seat', () => {
  const { write } = start(4);
  writes.world.bury(writes.world.nodes[3]!);
  // The others doubt the dead seat once lane 0 has passed it over twice.
  for (let count = 0; count < 12; count++) write();
  for (let count = 0; count < 6; count++) {
    const { outcomes, duties } = write();
    expect(outcomes).toEqual(['accepted', 'open']);
    expect(duties.map(({ lane, awaitedLanes }) => [lane, awaitedLanes])).toEqual(
      new Array(2).fill([0, undefined]),
    );
  }
});
