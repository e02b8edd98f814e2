// Goal: the released ways to read a lane keep their meaning: `lane` and `lanes` are those of rules 1, and
// `hidden` those of later rules.
// Method: run a job under each kind of rules, and compare the exported cursor and the ended job with the
// accessors that the ledger uses.
import { expect, test } from 'vitest';
import { jobId, mapRoot, StateCursor } from '../../protocol/index.ts';
import { laneEntry } from '../../protocol/ledger/jobs/lane-entry.ts';
import { legacyLaneEntry } from '../../protocol/ledger/legacy/jobs.ts';
import { fakeWorld, smallProgram } from '../support/ledger/world.ts';

test.each([
  { version: 1, get: 'lane', set: 'setLane', entry: legacyLaneEntry },
  { version: 6, get: 'hidden', set: 'setHidden', entry: laneEntry },
] as const)('`$get` and `$set` access a lane of rules $version', ({ version, get, set, entry }) => {
  const world = fakeWorld(4, 1, { version });
  const signed = world.job(smallProgram);
  const id = jobId(signed.job);
  world.block([{ kind: 'job', signed }]);
  world.block();
  const released = new StateCursor(world.tip.map);
  const own = new StateCursor(world.tip.map);
  const lane = entry(own, id, 0).existing();
  expect(released[get](id, 0)).toEqual(lane);
  expect(released[get](id, 9)).toBeNull();
  released[set](id, 9, lane as never);
  entry(own, id, 9).set(lane as never);
  released.setLane(id, 0, null);
  entry(own, id, 0).set(null);
  expect([released.hasLane(id, 0), released.hasLane(id, 9)]).toEqual([false, true]);
  expect(mapRoot(released.finish())).toEqual(mapRoot(own.finish()));
});

test.each([
  { version: 1, full: 'lanes', empty: 'hidden' },
  { version: 6, full: 'hidden', empty: 'lanes' },
] as const)(
  'an ended job of rules $version has its lanes in `$full`',
  ({ version, full, empty }) => {
    const world = fakeWorld(4, 1, { version });
    world.run([world.job(smallProgram)]);
    const [ended] = world.ended.flat();
    expect(ended![full].map(({ outcome }) => outcome)).toEqual(
      ended!.record.lanes.map(() => 'accepted'),
    );
    expect(ended![full]).not.toEqual([]);
    expect(ended![empty]).toEqual([]);
  },
);
