// Goal: when every seat is too slow for the deadlines, jobs, bulk batches and orders still finish, and the
// further waves do not multiply the work. Dead and lying seats are still replaced.
// Method: worlds in virtual time, in which each machine's lanes share one processor. A replica without
// either rule of `protocol/replica/executions.ts` must break the same bounds.
import { describe, expect, test } from 'vitest';
import type { Machine } from './machine.ts';
import { loadTwin } from './mutant.ts';
import { type OverloadCase, type OverloadOutcome, runOverloaded } from './overload.ts';

const workFactorMax = 2.1;
/** The virtual time for the blocks between the lanes. */
const blocksMs = 2_000;

function finished(one: OverloadCase): OverloadOutcome {
  const outcome = runOverloaded(one);
  expect(outcome, JSON.stringify(one)).toMatchObject({ end: 'done', violations: [] });
  return outcome;
}

function twin(text: string, by: string): Promise<Machine> {
  const files = ['boot', 'replica', 'validate-gossip', 'sync'].map((name) => `replica/${name}.ts`);
  return loadTwin([{ file: 'replica/duty.ts', text, by }], files, ['replica']);
}

describe.each(['job', 'bulk batch', 'order'] as const)('one %s on four seats', (work) => {
  test('is computed once at the declared speed, and at most twice at any slower one', () => {
    expect(finished({ work, seats: 4, slowdown: 1 }).workFactor).toBeCloseTo(1, 1);
    const slow = [4, 8, 16, 32].map((slowdown, seed) =>
      finished({ work, seats: 4, slowdown, seed }),
    );
    // The certificate lanes of tables have no waves.
    if (work === 'job') expect(slow.at(-1)!.waveCountMax).toBeGreaterThan(2);
    for (const { workFactor, elapsedMs, idealMs } of slow) {
      expect(workFactor).toBeLessThan(workFactorMax);
      expect(elapsedMs).toBeLessThan(2 * idealMs + blocksMs);
    }
  });

  test.each(['silent', 'lying'] as const)('finishes on slow seats of which one is %s', (role) => {
    finished({ work, seats: 4, slowdown: 16, role });
  });
});

test('a seat that starts again in each wave never finishes a long lane', async () => {
  const long = { work: 'job', seats: 4, slowdown: 32 } as const;
  finished(long);
  const machine = await twin('joinExecution(duty, earlier)', 'joinExecution(duty, [])');
  expect(runOverloaded({ ...long, machine }).end).toBe('JOB_OUT_OF_WAVES');
});

test('seats that run all their lanes at once multiply the work by the number of lanes', async () => {
  const wide = { work: 'job', seats: 9, slowdown: 32 } as const;
  expect(finished(wide).workFactor).toBeLessThan(workFactorMax);
  const machine = await twin('wave === 0 || hasCommitted', 'true');
  expect(runOverloaded({ ...wide, machine }).workFactor).toBeGreaterThan(2.5);
});

test('seats that never finish release the table', () => {
  const outcome = runOverloaded({ work: 'order', seats: 4, slowdown: 1e6 });
  expect(outcome).toMatchObject({ end: 'TABLE_JOB_FAILED', violations: [] });
});
