// Goal: under rules 4, the seats of all waves of a lane are a prefix of one order, whatever the timing.
// Its receipt verifies, and a receipt with another order does not.
// Method: run seeded ledgers with faulty seats, late statements, skipped views, spare seats and
// offsets. The test computes the order from the header of h + 1. Under rules 2 the same law fails.

import { describe, expect, test } from 'vitest';
import { hash } from '../../../protocol/crypto/hash.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { type JobRecord, recordCodec } from '../../../protocol/ledger/job-record.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor, stateKeys } from '../../../protocol/ledger/state.ts';
import { mapUpdate } from '../../../protocol/merkle/map.ts';
import { assuranceSentence } from '../../../protocol/receipt/job/assurance.ts';
import { auditReceipt, concludeAudit } from '../../../protocol/receipt/job/audit.ts';
import { issueReceipt } from '../../../protocol/receipt/job/issue.ts';
import { type Receipt, receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { checkpointOf, devPolicy } from '../../../protocol/receipt/trust/trust.ts';
import { drawSeats } from '../../../protocol/sampling/draw.ts';
import { rounds } from '../../support/effort.ts';
import { hiddenWorld, type LedgerWorld, smallProgram } from '../../support/ledger/world.ts';
import { forge } from '../../support/receipt/forger.ts';
import { redrawnScene, rendered } from '../../support/receipt/scene.ts';

function conclude(world: LedgerWorld, receipt: Receipt) {
  const trust = checkpointOf(world.genesis, { ...devPolicy, loss: '1e-1' });
  const audit = auditReceipt(receiptCodec.encode(receipt), trust, { suite: world.keys.suite });
  return concludeAudit(audit, rendered);
}

/** Runs two jobs of one block to their end, and reports whether each lane followed its order. */
function timedLanes(version: number, seed: number) {
  let drawn = 0;
  const below = (count: number): number => hash('dev', 'timing', seed, drawn++)[0]! % count;
  const seats = [7, 10, 13][seed % 3]!;
  const world = hiddenWorld(seats, seed, { version });
  for (let left = Math.floor((seats - 1) / 3); left > 0; left--)
    world.roles.set(below(seats), (['silent', 'lie', 'abstain', 'equivocate'] as const)[below(4)]!);
  const jobs = [0, 1].map(() =>
    world.job(smallProgram, {
      subtasks: 1 + below(3),
      lossExponent: 1,
      spare: below(2),
      waves: 24,
    }),
  );
  const ids = jobs.map(({ job }) => jobId(job));
  world.block(jobs.map((signed) => ({ kind: 'job', signed })));
  world.block([], { skip: below(2) });
  const { height, beacon } = world.tip.header;
  const { network } = world.rules;
  const all = drawSeats({ network, height: height - 1, wave: 0, beacon, seats });
  // No statements are ordered for a while, so that lanes draw many seats and are reopened.
  const quiet = below(32);
  for (let at = 0; at < 300 && ids.some((id) => world.record(id)!.ended === null); at++) {
    const heard = at < quiet ? [] : world.due().filter(() => below(4) > 0);
    world.block(
      heard.map((signed) => ({ kind: 'statement', signed })),
      { skip: below(4) === 0 ? 1 : 0, stepMs: 250 + 1_000 * below(4) },
    );
  }
  const lanes = world.ended.flat().flatMap(({ record, hidden }) =>
    hidden.map(({ slots, waves }, lane) => {
      const { offset, lanesMax, perLane } = record.plan!;
      const start = ((offset + lane) % lanesMax) * perLane;
      const walked = slots.filter(({ wave }) => !waves[wave]!.reopened);
      return {
        isPrefix: walked.every(({ seat }, place) => seat === all[(start + place) % seats]),
        wraps: start + walked.length > seats,
        isReopened: walked.length < slots.length,
      };
    }),
  );
  return { world, ids, lanes };
}

test('whatever the timing, a lane walks a prefix of its order, and its receipt verifies', () => {
  const runs = Array.from({ length: rounds(9, 4) }, (_, seed) => timedLanes(4, seed));
  const lanes = runs.flatMap((run) => run.lanes);
  expect(lanes.filter(({ isPrefix }) => !isPrefix)).toEqual([]);
  expect(lanes.filter(({ wraps }) => wraps).length).toBeGreaterThan(rounds(5, 2));
  expect(lanes.filter(({ isReopened }) => isReopened).length).toBeGreaterThan(rounds(2, 0));
  for (const { world, ids } of runs)
    for (const id of ids)
      expect(conclude(world, issueReceipt(world.pieces(id))).verdict).toBe('verified');
});

test('under rules 2 a lane can leave that order', () => {
  expect(timedLanes(2, 1).lanes.some(({ isPrefix }) => !isPrefix)).toBe(true);
});

describe('the bound of a receipt of rules 4', () => {
  const assuranceOf = (silent: number | 'all', lossExponent: number) => {
    const world = hiddenWorld(64, 1, { version: 4 });
    const audit = redrawnScene({ silent, world, lossExponent }).audit(`1e-${lossExponent}`);
    expect(concludeAudit(audit, rendered).verdict).toBe('verified');
    return audit.assurance!;
  };

  test('is the same after a later wave as without one', () => {
    const [whole, late] = [assuranceOf(0, 6), assuranceOf(1, 6)];
    expect([whole.waves, late.waves]).toEqual([[1], [2]]);
    expect(late).toMatchObject({ rules: 4, isRedrawn: false, bound: whole.bound! });
    expect(assuranceSentence(late)).toContain('wrong with at most');
  });

  test('is null once more than K seats agree', () => {
    expect(assuranceOf('all', 9)).toMatchObject({ bound: null, validators: [14] });
  });
});

describe('a quorum that draws later waves from another beacon', () => {
  /** The receipt of a job with a silent seat, whose record holds `beacon` from the draw onward. */
  function drawnBy(beacon: Uint8Array | null) {
    const world = hiddenWorld(31, 1, { version: 4 });
    const signed = world.job(smallProgram, { subtasks: 1, lossExponent: 2 });
    const id = jobId(signed.job);
    world.block([{ kind: 'job', signed }]);
    world.block();
    const truth = world.record(id)!;
    world.roles.set(
      laneEntry(new StateCursor(world.tip.map), id, 0).existing().slots[0]!.seat,
      'silent',
    );
    const value = recordCodec.encode({ ...truth, beacon: beacon ?? truth.beacon! });
    const map = mapUpdate(world.tip.map, [{ key: stateKeys.job(id), value }]);
    world.chains.splice(-1, 1, { ...world.tip, map });
    for (let at = 0; at < 40 && world.record(id)!.ended === null; at++)
      world.block(world.due().map((one) => ({ kind: 'statement', signed: one })));
    const receipt = issueReceipt(world.pieces(id));
    const as = (record: (told: JobRecord) => JobRecord) =>
      conclude(world, forge(world, receipt, { record }));
    return { as, truth };
  }
  const other = hash('dev', 'another beacon');

  test('is refuted, whether its record names that beacon or the true one', () => {
    const { as, truth } = drawnBy(other);
    expect(as((told) => told)).toMatchObject({ verdict: 'refuted', code: 'AUDIT_JOB_RECORD' });
    const hidden = as((told) => ({ ...told, beacon: truth.beacon! }));
    expect(hidden).toMatchObject({ verdict: 'refuted', code: 'AUDIT_REPLAY' });
  });

  test('cannot claim earlier rules for the job, or skipped views for a wave', () => {
    const { as } = drawnBy(null);
    expect(as((told) => told).verdict).toBe('verified');
    const earlier = as(({ rules, beacon, fuelCombine, fuelFold, fuelProgram, ...told }) => told);
    expect(earlier).toMatchObject({ verdict: 'refuted', code: 'AUDIT_JOB_RECORD' });
    const skipped = as((told) => ({
      ...told,
      lanes: told.lanes.map((lane) => ({
        ...lane,
        waves: lane.waves.map((wave, at) => ({ ...wave, skippedViews: at })),
      })),
    }));
    expect(skipped).toMatchObject({ verdict: 'refuted', code: 'AUDIT_ACCEPTANCE' });
  });
});
