// Goal: a version 2 job pays for everything that its seats may have to run, and its escrow covers that.
// Method: use a bare ledger whose seats claim arbitrary fuel, with seeded jobs and a version 1 job as
// control.
import { expect, test } from 'vitest';
import { total } from '../../../../protocol/big-integers.ts';
import { type Job, jobId } from '../../../../protocol/job/job.ts';
import { laneItemCount, laneSubtasks } from '../../../../protocol/job/split.ts';
import { jobEscrow } from '../../../../protocol/ledger/jobs/order.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { fuelCallMax } from '../../../../protocol/params.ts';
import { auditReceipt } from '../../../../protocol/receipt/job/audit.ts';
import { issueReceipt } from '../../../../protocol/receipt/job/issue.ts';
import { receiptCodec } from '../../../../protocol/receipt/job/receipt.ts';
import { checkReexecution } from '../../../../protocol/receipt/job/reexecution.ts';
import { checkpointOf, devPolicy } from '../../../../protocol/receipt/trust/trust.ts';
import { chance } from '../../../simulation/random.ts';
import { hiddenWorld, type LedgerWorld, smallProgram } from '../../../support/ledger/world.ts';

/** A token for each unit of fuel. */
const fee = 10n ** 6n;
const generated = (items: number) => ({ kind: 'generated', items }) as const;

/** The most that a lane may claim, and the fuel that it is paid for in addition. */
function laneFuel(job: Job, lanes: number, lane: number) {
  const items = BigInt(laneItemCount(job.input.items, job.subtasks, lanes, lane));
  const subtasks = BigInt(laneSubtasks(job.subtasks, lanes, lane).length);
  if (job.version === 1) return { claim: items * job.fuelItem, beside: 0n };
  return {
    claim: items * job.fuelItem + (subtasks > 1n ? job.fuelFold : 0n),
    beside: (items - subtasks) * job.fuelCombine + 64n * BigInt(job.programBytes ?? 0),
  };
}

/** Runs a job whose seats claim the maximum plus `more`. */
function runDearest(world: LedgerWorld, changes: Partial<Job>, more = 0n) {
  const signed = world.job(smallProgram, { fee, ...changes });
  const { job } = signed;
  world.claimOf = (...given) => {
    const made = world.execute(...given);
    const mapFuel = laneFuel(job, given[1].plan!.lanes, given[2]).claim + more;
    return { ...made, claim: { ...made.claim, mapFuel } };
  };
  const tokens = () => new StateCursor(world.tip.map).tokens(job.submitter);
  const before = tokens();
  world.run([signed]);
  const { record, payments } = world.ended.at(-1)![0]!;
  return { job, record, payments, spent: before - tokens() };
}

test('work done in combines is paid only by a version 2 job', () => {
  const terms = { input: generated(100), subtasks: 2, fuelItem: 20_000n, fuelCombine: fuelCallMax };
  const spent = (rules: number, version: number) =>
    runDearest(hiddenWorld(4, 1, { version: rules }), { ...terms, version }).spent;
  const items = 2n * 100n * 20_000n;
  expect([spent(2, 1), spent(4, 1)]).toEqual([items, items]);
  expect(spent(4, 2)).toBe(items + 2n * 98n * fuelCallMax);
  expect(() => spent(3, 2)).toThrow(/JOB_VERSION/);
});

test('each seat is paid the full cost of its lanes, and the escrow covers every seat', () => {
  let isItemsShort = false;
  for (let seed = 0; seed < 24; seed++) {
    const { below, percent } = chance(seed, 'paid');
    const seats = 4 + below(7);
    const world = hiddenWorld(seats, seed);
    const items = 1 + below(40);
    const fuel = () => 1n + BigInt(below(2 ** (1 + below(30))));
    const { job, record, payments, spent } = runDearest(world, {
      ...{ version: 2, input: generated(items), subtasks: 1 + below(items) },
      ...{ fuelItem: 2n ** 23n + fuel(), fuelCombine: fuel(), fuelFold: fuel() },
      ...(percent(30) ? { tier: 'none' } : { spare: below(seats) }),
      ...(percent(30) ? { rewriter: 2, programBytes: 1 + below(2 ** 25) } : {}),
    });
    const ofLanes = (lanes: number) =>
      Array.from({ length: lanes }, (_, lane) => total(Object.values(laneFuel(job, lanes, lane))));
    const { lanes, perLane } = record.plan!;
    expect(record.state).toBe('settled');
    expect(payments.map(({ tokens }) => tokens)).toEqual(
      ofLanes(lanes).flatMap((owed) => Array(perLane).fill(owed)),
    );
    expect(spent).toBe(BigInt(perLane) * total(ofLanes(lanes)));
    // Further waves can draw every seat into every lane.
    for (let count = 1; count <= Math.min(job.subtasks, seats); count++)
      expect(jobEscrow(job, world.rules)).toBeGreaterThanOrEqual(
        BigInt(seats) * total(ofLanes(count)),
      );
    isItemsShort ||= jobEscrow({ ...job, version: 1 }, world.rules) < spent;
  }
  expect(isItemsShort).toBe(true);
});

test.each([2, 8])(
  'a lane of a job with %i subtasks is not accepted with one unit too much',
  (subtasks) => {
    const world = hiddenWorld(4, 1);
    expect(runDearest(world, { version: 2, subtasks }, 1n).record.state).not.toBe('settled');
  },
);

test.each([
  [1, 2n ** 20n, 0n],
  [2, fuelCallMax, 2n ** 26n],
])(
  'an audit of a version %i job gives each combine of the fold %i units',
  (version, combine, fold) => {
    const world = hiddenWorld(4, 1);
    const signed = world.job(smallProgram, { version });
    world.run([signed]);
    const receipt = receiptCodec.encode(issueReceipt(world.pieces(jobId(signed.job))));
    const { work, reexecution } = auditReceipt(receipt, checkpointOf(world.genesis, devPolicy), {
      ...{ suite: world.keys.suite, reexecute: { count: 8, seed: new Uint8Array(32), cids: null } },
    });
    expect(work!.fuel.combine).toBe(combine);
    const tasks = reexecution!.value!;
    /** The first subtask of each lane uses all of the lane's fuel except `rest`. */
    const holds = (rest: bigint) => {
      const outcomes = tasks.map(({ expected: result, lane, subtask }) => ({
        ...{ result, mapFuel: subtask === lane.number ? lane.mapFuel - rest : 0n },
      }));
      return checkReexecution(tasks, outcomes).value === true;
    };
    expect([-1n, 0n, fold, fold + 1n].map(holds)).toEqual([false, true, true, false]);
  },
);
