// Goal: a job view explains the job's state: what it is waiting for, from which seats, and until when.
// Method: build chains with honest and faulty seats, and compare the view at each height with the
// blocks.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type JobView, jobSchema } from '../../../../node/api-schema/schemas.ts';
import { codeEntry } from '../../../../node/base/codes.ts';
import { awaitedText, jobView } from '../../../../node/validator/api/job-view.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { jobId, type SignedJob } from '../../../../protocol/job/job.ts';
import type { Statement } from '../../../../protocol/job/statement.ts';
import { quickParameters } from '../../../../protocol/ledger/genesis.ts';
import { laneEntry } from '../../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { describeJob } from '../../../../protocol/replica/job-progress.ts';
import { rounds } from '../../../support/effort.ts';
import {
  fakeWorld,
  type LedgerWorld,
  type SeatRole,
  smallProgram,
} from '../../../support/ledger/world.ts';
import { type ChainRun, runOf, saidIn } from '../../../support/nodes/duty-oracle.ts';
import { type NodeSetup, viewNode } from '../../../support/nodes/view-node.ts';

const roles = ['honest', 'lie', 'silent', 'abstain', 'equivocate', 'keeper', 'late'] as const;

/** A world in which one job was ordered at height 2. */
function worldOf(seats: number, seed: number, requested: readonly SeatRole[]) {
  const world = fakeWorld(seats, seed, { parameters: quickParameters });
  for (const [seat, role] of requested.entries()) world.roles.set(seat, role);
  world.block();
  const input = { kind: 'generated', items: 8 } as const;
  const signed = world.job(smallProgram, { input, subtasks: 3, slowItemMs: 10 });
  world.block([{ kind: 'job', signed }]);
  return { world, signed, id: jobId(signed.job) };
}

function grow(world: LedgerWorld, heights: number, stepMs = 4_000): void {
  for (let height = 0; height < heights; height++)
    world.block(
      world.due().map((signed) => ({ kind: 'statement', signed })),
      { stepMs },
    );
}

/** The summary of a job that one-line displays use. */
function shortly(world: LedgerWorld, id: Uint8Array, chain = world.tip) {
  const job = describeJob(chain, id, world.rules);
  return job === null ? null : { state: job.record.state, lanes: job.lanes };
}

/** Lists the errors in the view of a job at a given height. */
function viewFaults(run: ChainRun, height: number, id: Uint8Array, view: JobView): string[] {
  const cursor = new StateCursor(run.chains[height]!.map);
  const record = cursor.job(id)!;
  const faults: string[] = [];
  const demand = (holds: boolean, fault: string): unknown => holds || faults.push(fault);
  const { ended, plan } = record;
  demand(jobSchema.safeParse(view).success, 'it has another shape');
  demand(view.state === record.state, `it is ${record.state}`);
  demand(view.at === height, 'it is of another height');
  demand((view.awaits === null) === (ended !== null), 'it awaits something until it has ended');
  demand((view.provisional === null) === (ended !== null || plan === null), 'it has lanes');
  demand(view.reason?.code === record.reason, `its reason is ${record.reason}`);
  const said = saidIn({ blocks: run.blocks.slice(0, height) });
  const all = new Set<number>();
  for (const { lane, phase, awaited, until } of view.provisional?.lanes ?? []) {
    const owing = laneEntry(cursor, id, lane)
      .existing()
      .slots.filter(({ wave, seat }) =>
        isDue(phase, said.get(`${hex(id)}/${lane}/${wave}/${seat}`) ?? []),
      );
    const due = [...new Set(owing.map(({ seat }) => seat))];
    demand(String(awaited) === String(due), `lane ${lane} awaits ${due}, not ${awaited}`);
    demand((until === null) === (phase === 'closed' || phase === 'drawing'), 'a phase has an end');
    for (const seat of awaited) all.add(seat);
  }
  const named = [...(view.awaits ?? '').matchAll(/of seats? (\d+(?:, \d+)*)/g)].flatMap(
    ([, seats]) => seats!.split(', ').map(Number),
  );
  if (plan !== null)
    demand(
      String([...new Set(named)].sort()) === String([...all].sort()),
      `its sentence names seats ${[...all]}: ${view.awaits}`,
    );
  return faults;
}

type Phase = NonNullable<JobView['provisional']>['lanes'][number]['phase'];

/** Whether a seat still owes a statement in a phase, given its statements so far. */
function isDue(phase: Phase, said: readonly Statement[]): boolean {
  const count = (kind: Statement['kind']): number => said.filter((one) => one.kind === kind).length;
  if (phase === 'closed' || phase === 'drawing') return false;
  if (count('abstain') > 0 || count('commit') > 1) return false;
  if (phase === 'committing') return count('commit') === 0;
  return count('commit') === 1 && count('name') === 0;
}

const fewRoles = fc.array(
  fc.oneof({ weight: 2, arbitrary: fc.constant('honest' as const) }, fc.constantFrom(...roles)),
  { minLength: 7, maxLength: 7 },
);

/** Seat roles that take a lane through all of its phases. */
const someLate: SeatRole[] = [
  ...(['late', 'silent', 'late', 'late', 'honest', 'late', 'silent'] as const),
];

test('law: a job view matches the chain at every height and names the awaited seats', async () => {
  const phases = new Set<string>();
  await fc.assert(
    fc.asyncProperty(fc.nat(500), fewRoles, async (seed, requested) => {
      const { world, id } = worldOf(7, seed, requested);
      grow(world, 20);
      const run = runOf(world);
      for (const [height, chain] of run.chains.entries()) {
        const node = viewNode({ rules: world.rules, chain });
        const view = await jobView(node, id, chain.header.timeMs);
        if (height < 2) {
          expect(view).toBeNull();
          continue;
        }
        expect(viewFaults(run, height, id, view!)).toEqual([]);
        for (const { phase } of view?.provisional?.lanes ?? []) phases.add(phase);
        const text = awaitedText(shortly(world, id, chain));
        expect(text === null).toBe(view!.awaits === null);
      }
    }),
    { numRuns: rounds(12, 4), examples: [[7, someLate]] },
  );
  expect([...phases].sort()).toEqual(['closed', 'committing', 'drawing', 'revealing']);
});

test('the checker detects a view that does not match the chain', async () => {
  const { world, id } = worldOf(4, 3, []);
  grow(world, 1);
  const run = runOf(world);
  const chain = world.tip;
  const { height, timeMs } = chain.header;
  const view = (await jobView(viewNode({ rules: world.rules, chain }), id, timeMs))!;
  expect(viewFaults(run, height, id, view)).toEqual([]);
  const provisional = view.provisional!;
  const { lanes } = provisional;
  const twins: readonly Partial<JobView>[] = [
    { state: 'settled' },
    { awaits: null },
    { awaits: 'Awaits commits of seat 9.' },
    { reason: null },
    { at: height + 1 },
    { provisional: null },
    { provisional: { ...provisional, lanes: lanes.map((lane) => ({ ...lane, awaited: [] })) } },
    { provisional: { ...provisional, lanes: lanes.map((lane) => ({ ...lane, until: null })) } },
  ];
  for (const twin of twins)
    expect(viewFaults(run, height, id, { ...view, ...twin }), Object.keys(twin)[0]).not.toEqual([]);
});

describe('status messages', () => {
  const sentence = async (world: LedgerWorld, id: Uint8Array): Promise<string | null> => {
    const node = viewNode({ rules: world.rules, chain: world.tip });
    return (await jobView(node, id, world.tip.header.timeMs))!.awaits;
  };

  test('describe what a running job is waiting for', async () => {
    const { world, id } = worldOf(4, 3, ['honest', 'silent', 'honest', 'honest']);
    expect(await sentence(world, id)).toMatch(
      /^Awaits the beacon of the next block, which draws its seats: seat \d leads view 3, other seats/,
    );
    world.block();
    expect(await sentence(world, id)).toMatch(
      /^Awaits commits of seats 0, 1, 2, 3 in lanes 0, 1, until 2023-11-14T22:13:\d\d\.\d{3}Z chain time\.$/,
    );
    expect(awaitedText(shortly(world, id))).toBe('commits of seats 0, 1, 2, 3');
    // Lanes advance independently. The silent seat's lane waits, and eventually draws more seats.
    grow(world, 1, 250);
    expect(await sentence(world, id)).toMatch(/^Awaits .*\bcommits of seat 1 in lane \d, until/);
    grow(world, 1, 4_000);
    world.block([], { stepMs: 4_000 });
    const texts: string[] = [];
    for (let height = 0; height < 12; height++) {
      texts.push((await sentence(world, id)) ?? '');
      world.block([], { stepMs: 4_000 });
    }
    expect(texts.join('\n')).toMatch(/the draw of more seats in lanes? \d/);
  });

  test('say why a phase outlasts its deadline', async () => {
    const { world, id } = worldOf(4, 3, ['late', 'late', 'late', 'late']);
    grow(world, 2, 250);
    world.block([], { stepMs: 4_000 });
    expect(await sentence(world, id)).toMatch(
      /which is over: it ends once 2 leaders have had a block/,
    );
  });

  test('never state an error bound of zero', async () => {
    const { world, id } = worldOf(4, 3, ['silent']);
    const bounds = new Set<string>();
    for (let height = 0; height < 8; height++) {
      grow(world, 1, 1_000);
      const node = viewNode({ rules: world.rules, chain: world.tip });
      const view = await jobView(node, id, world.tip.header.timeMs);
      for (const { bound } of view!.provisional?.lanes ?? []) bounds.add(bound);
    }
    expect([...bounds]).toContain('only if more than 1 of 4 collude');
    expect([...bounds]).not.toContain('0');
  });

  test('truncate long seat lists and join different waits on one line', () => {
    const awaited = Array.from({ length: 40 }, (_, seat) => seat);
    const lanes = [
      { phase: 'revealing', awaited, untilMs: 1_000 },
      { phase: 'closed', awaited: [], untilMs: null },
      { phase: 'opening', awaited: [2], untilMs: 2_000 },
      { phase: 'opening', awaited: [1], untilMs: 2_000 },
      { phase: 'drawing', awaited: [], untilMs: null },
      { phase: 'revealing', awaited: [], untilMs: 3_000 },
    ] as const;
    expect(awaitedText({ state: 'running', lanes })).toMatch(
      /^reveals of seats 0, 1, .* 23 and 16 more; openings of seats 1, 2; the next draw$/,
    );
    const order = 'a block that orders the job';
    expect(awaitedText(null)).toBe(order);
    expect(awaitedText({ state: 'pending', lanes: [] })).toBe(order);
    expect(awaitedText({ state: 'settled', lanes: [] })).toBeNull();
  });
});

describe('jobs that no final block has ordered', () => {
  const { world, signed: ordered } = worldOf(4, 3, []);
  const signed = world.job(smallProgram);
  const id = jobId(signed.job);
  const { rules, tip } = world;
  const clock = tip.header.timeMs + 1_000;
  const submission = (state: 'pending' | 'cancelled', job: SignedJob = signed) =>
    [{ signed: job, state, at: clock }] as const;
  const see = (options: Partial<NodeSetup>, now = clock) =>
    jobView(viewNode({ rules, chain: tip, ...options }), id, now);
  /** The chain after the job's inclusion deadline has passed. */
  const later = (() => {
    const { header } = tip;
    return { ...tip, header: { ...header, timeMs: signed.job.includeByMs + 1 } };
  })();

  test('an unknown job has no view', async () => {
    expect(await see({})).toBeNull();
  });

  test('a pending job shows the next leader and its deadline', async () => {
    const view = await see({ submissions: submission('pending') });
    expect(view).toMatchObject({
      state: 'pending',
      reason: { code: 'JOB_AWAITS_ORDER' },
      items: 16,
    });
    const until = new Date(signed.job.includeByMs).toISOString();
    expect(view!.awaits).toMatch(/^Awaits a block that orders it, until .*: seat \d leads view 3/);
    expect(view!.awaits).toContain(until);
    expect(jobSchema.parse(view)).toEqual(view);
  });

  test('a job received only by gossip is pending', async () => {
    const view = await see({
      change: ({ pool }) => pool.jobs.set(hex(id), { signed, id: hex(id) }),
    });
    expect(view?.state).toBe('pending');
  });

  test('a job in a block that is not final is pending', async () => {
    world.block([{ kind: 'job', signed }]);
    const chain = world.tip;
    const view = await see({
      submissions: submission('pending'),
      change: (state) => state.tree.set(hex(chain.hash), { chain } as never),
    });
    expect(view).toMatchObject({ state: 'pending', includedHeight: null });
    expect(view!.awaits).toBe('Awaits finality of the block at height 3, which orders it.');
  });

  test('a cancelled job stays cancelled after its deadline', async () => {
    const view = await see({ submissions: submission('cancelled') });
    expect(view).toMatchObject({ state: 'cancelled', reason: { code: 'JOB_CANCELLED' } });
    expect(view!.awaits).toMatch(/^Awaits nothing: .* until /);
    const over = await see({ submissions: submission('cancelled'), chain: later });
    expect(over).toMatchObject({ state: 'cancelled', awaits: null });
  });

  test('a job expires once a final block is past its deadline', async () => {
    const chain = { ...tip, header: { ...tip.header, timeMs: signed.job.includeByMs } };
    const last = await see({ submissions: submission('pending'), chain });
    expect(last?.state).toBe('pending');
    const over = await see({ submissions: submission('pending'), chain: later });
    expect(over).toMatchObject({
      state: 'expired',
      awaits: null,
      reason: { code: 'NOT_INCLUDED' },
    });
  });

  test('without a quorum, a job stays pending past its deadline and lists the missing seats', async () => {
    const now = signed.job.includeByMs + 3_600_000;
    const options = { submissions: submission('pending'), heard: [0, 2] };
    const view = await see(options, now);
    expect(view).toMatchObject({ state: 'pending', reason: { code: 'NETWORK_NO_QUORUM' } });
    expect(view!.awaits).toBe(
      'Awaits a quorum: 2 validators were recently active, 3 are needed, missing seats 1, 3; it resumes automatically once enough are back.',
    );
    // No stall is reported if there is a quorum, or soon after the last block or the node's start.
    for (const other of [{ heard: [0, 1, 2] }, { startedAt: now - 5_000 }])
      expect((await see({ ...options, ...other }, now))?.reason?.code).toBe('JOB_AWAITS_ORDER');
    expect((await see(options))?.reason?.code).toBe('JOB_AWAITS_ORDER');
  });

  test('an ordered job also reports a missing quorum, and keeps its state', async () => {
    const chain = tip;
    const node = viewNode({ rules, chain, heard: [3] });
    const view = await jobView(node, jobId(ordered.job), clock + 60_000);
    expect(view).toMatchObject({ state: 'ordered', reason: { code: 'NETWORK_NO_QUORUM' } });
    expect(view!.awaits).toContain('missing seats 0, 1, 2');
  });

  test('the chain takes precedence if the job is ordered during the store lookup', async () => {
    const node = viewNode({ rules, chain: tip, submissions: submission('pending') });
    const racing = {
      ...node,
      submission: async (asked: Uint8Array) => {
        node.state().final = world.tip;
        return node.submission(asked);
      },
    };
    expect((await jobView(racing, id, clock))?.state).toBe('ordered');
  });
});

test('a job whose record was removed from the state is still shown with its outcome', async () => {
  const world = fakeWorld(4, 3);
  const { tip } = world;
  const [id] = world.run([world.job(smallProgram)]);
  const record = world.record(id!)!;
  const node = { ...viewNode({ rules: world.rules, chain: tip }), endedRecord: async () => record };
  expect(await jobView(node, id!, 0)).toMatchObject({
    state: 'settled',
    endedHeight: record.ended,
    awaits: null,
    provisional: null,
  });
});

test('a running job of rules 1 has a view without lanes', async () => {
  const world = fakeWorld(4, 3, { version: 1 });
  const signed = world.job(smallProgram);
  world.block([{ kind: 'job', signed }]);
  world.block();
  const node = viewNode({ rules: world.rules, chain: world.tip });
  const view = await jobView(node, jobId(signed.job), world.tip.header.timeMs);
  expect(jobSchema.parse(view)).toMatchObject({ state: 'running', provisional: null });
  expect(view!.awaits).toMatch(/earlier release.*refunds/);
});

test('every job reason code from the ledger is documented', () => {
  const reasons = [
    ...['JOB_AWAITS_DRAW', 'JOB_AWAITS_LANES', 'JOB_SETTLED', 'JOB_ITEM_FAILED'],
    ...['LANE_CONTRADICTION', 'JOB_OUT_OF_WAVES', 'PROGRAM_TOO_SLOW', 'PROGRAM_UNRUNNABLE'],
    ...['INPUT_UNAVAILABLE', 'PROGRAM_INADMISSIBLE', 'NOT_INCLUDED', 'NETWORK_NO_QUORUM'],
  ];
  expect(reasons.filter((code) => codeEntry(code) === undefined)).toEqual([]);
  expect(codeEntry('JOB_AWAITS_NOBODY')).toBeUndefined();
});
