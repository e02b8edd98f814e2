// Goal: as in limits.whole.test.ts, but also with seats that lie, abstain or are silent. No number of
// lanes that are due together can stop the chain.
// Method: run the same inputs with more seeds, and use a state whose agenda is already crowded.
import { expect, test } from 'vitest';
import { hash } from '../../../protocol/crypto/hash.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { tickMs } from '../../../protocol/ledger/jobs/agenda.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { blockJobCountMax, seatCountMax } from '../../../protocol/params.ts';
import { rounds } from '../../support/effort.ts';
import { runJobsAtLimits } from '../../support/ledger/job-limits.ts';
import { playAtLimits } from '../../support/ledger/limits.ts';
import { hiddenWorld, smallProgram } from '../../support/ledger/world.ts';

test('jobs at their limits are drawn and reach every possible end state', () => {
  const seeds = Array.from(
    { length: Number(process.env.WORLDS ?? rounds(48, 24)) },
    (_, seed) => seed,
  );
  const states = seeds.flatMap((seed) => runJobsAtLimits(seed, 10));
  expect(states.length).toBeGreaterThan(3 * seeds.length);
  expect(new Set(states)).toEqual(new Set(['settled', 'failed', 'voided', 'expired']));
});

test('more lanes can be due in one tick than one block can draw', () => {
  const world = hiddenWorld(4, 1, { version: 2 });
  const signed = world.job(smallProgram, { subtasks: 1, slowItemMs: 0 });
  world.block([{ kind: 'job', signed }]);
  const { header, map } = world.tip;
  const tick = Math.ceil(
    (header.timeMs + 1_000 + world.genesis.parameters.commitWindowMs) / tickMs,
  );
  // The number of lanes that 4,096 open jobs of tier `none` have with 64 seats.
  const count = blockJobCountMax * seatCountMax;
  const crowded = new StateCursor(map);
  crowded.setDue(tick, new Array(count).fill({ job: hash('dev', 'another job'), lane: 0 }));
  world.chains[header.height] = { ...world.tip, map: crowded.finish() };
  world.block();
  expect(new StateCursor(world.tip.map).due(tick).length).toBe(count + 1);
  world.block(world.due().map((one) => ({ kind: 'statement', signed: one })));
  expect(world.record(jobId(signed.job))!.state).toBe('settled');
});

test.each([3, 4, 'switch'] as const)(
  'the chain survives all inputs at their limits, under rules %s',
  (rules) => {
    const seen = new Map<string, number>();
    const first = Number(process.env.SEED ?? 2);
    const worlds = Number(process.env.WORLDS ?? rounds(8, 4));
    for (let seed = first; seed < first + worlds; seed++)
      try {
        playAtLimits(rules, seed, 50, seen);
      } catch (cause) {
        throw new Error(`seed ${seed}`, { cause });
      }
    const later = ['shared lane', 'job of version 2', 'transaction BLOCK_FULL'];
    expect([...seen.keys()]).toEqual(
      expect.arrayContaining(['JOB_SETTLED', 'JOB_ITEM_FAILED', ...(rules === 3 ? [] : later)]),
    );
  },
);
