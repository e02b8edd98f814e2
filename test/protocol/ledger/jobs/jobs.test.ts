// Goal: in version 2 networks, a full ledger is cheap to run and expensive to fill, no lane is
// forgotten, and ended jobs free their space.
// Method: whole ledgers, block by block, with seats of every kind (test/support/ledger/world.ts).

import { describe, expect, test } from 'vitest';
import { hex } from '../../../../protocol/bytes.ts';
import { type Job, jobId } from '../../../../protocol/job/job.ts';
import type {
  AbstainClass,
  SignedStatement,
  Statement,
} from '../../../../protocol/job/statement.ts';
import { endBlock } from '../../../../protocol/lane/phases.ts';
import { itemsRoot } from '../../../../protocol/ledger/block.ts';
import type { Header } from '../../../../protocol/ledger/header.ts';
import { type JobState, rulesOfLane } from '../../../../protocol/ledger/job-record.ts';
import { recordStayBlocks } from '../../../../protocol/ledger/jobs/jobs.ts';
import { laneEntry } from '../../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { applyBlock } from '../../../../protocol/ledger/transition.ts';
import { openJobCountMax, spareCountMax } from '../../../../protocol/params.ts';
import { startDuties } from '../../../../protocol/replica/duty.ts';
import type { Effect } from '../../../../protocol/replica/effect.ts';
import type { ReplicaState } from '../../../../protocol/replica/state.ts';
import { rounds } from '../../../support/effort.ts';
import {
  fakeKeys,
  hiddenWorld,
  type LedgerWorld,
  type SeatRole,
  smallProgram,
  type WorldProgram,
} from '../../../support/ledger/world.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine('ledger', linesElsewhere('ledger', [[43, 51]]));

const jobItem = (world: LedgerWorld, changes = {}) => {
  const signed = world.job(smallProgram, changes);
  return { kind: 'job', signed } as const;
};

/** Adds a block in which every drawn seat abstains, after `skip` views that timed out. */
function abstainAll(
  world: LedgerWorld,
  classOf: (commit: Statement) => AbstainClass,
  skip = 0,
): void {
  const items = world.due().flatMap(({ statement }) => {
    if (statement.kind !== 'commit') return [];
    const { digest: _, ...subject } = statement;
    const signed = world.sign({ ...subject, kind: 'abstain', class: classOf(statement) });
    return [{ kind: 'statement', signed } as const];
  });
  expect(world.block(items, { skip })).toEqual([]);
}

/** What the submitter and the seats hold together. */
function tokensOf(world: LedgerWorld, height = world.tip.header.height): bigint {
  const cursor = new StateCursor(world.chains[height]!.map);
  const accounts = [world.keys.account(0), ...world.genesis.seats];
  return accounts.reduce((sum, { publicKey }) => sum + cursor.tokens(publicKey), 0n);
}

/** Open lanes that would have changed if the last block had checked them. */
function forgotten({ tip, rules }: LedgerWorld): readonly string[] {
  const cursor = new StateCursor(tip.map);
  const { height, timeMs } = tip.header;
  return cursor.open().flatMap((id) => {
    const record = cursor.job(id)!;
    return Array.from({ length: record.plan?.lanes ?? 0 }, (_, lane) => lane).flatMap((lane) => {
      const state = laneEntry(cursor, id, lane).existing();
      const end = endBlock(state, rulesOfLane(id, record, rules.genesis.parameters, lane), {
        height,
        timeMs,
        // Being one tick late is allowed.
        isOver: ({ dueMs, leaders }) => leaders === 1 && timeMs >= dueMs + 64,
      });
      return end === state ? [] : [`lane ${lane} of ${hex(id)} at height ${height}`];
    });
  });
}

describe('the agenda', () => {
  const casts: readonly Readonly<Record<number, SeatRole>>[] = [
    {},
    { 1: 'silent', 4: 'late' },
    { 2: 'lie', 3: 'abstain' },
    { 0: 'unproven', 5: 'equivocate' },
    { 0: 'keeper', 6: 'silent' },
  ];
  test.each(casts)('forgets no lane: %o', (cast) => {
    const world = hiddenWorld(7, 3);
    for (const [seat, role] of Object.entries(cast)) world.roles.set(Number(seat), role);
    const jobs = [1, 2, 3].map((subtasks) => jobItem(world, { subtasks }));
    world.block(jobs);
    const ids = jobs.map(({ signed }) => jobId(signed.job));
    for (let block = 0; ids.some((id) => world.record(id)!.ended === null); block++) {
      expect(block).toBeLessThan(300);
      world.block(
        world.due().map((signed) => ({ kind: 'statement', signed })),
        { stepMs: 250 + 70 * (block % 5) },
      );
      expect(forgotten(world)).toEqual([]);
    }
    expect(ids.map((id) => world.record(id)!.state)).toEqual(['settled', 'settled', 'settled']);
    const cursor = new StateCursor(world.tip.map);
    expect([cursor.undrawn(), cursor.open()]).toEqual([[], []]);
  });
});

test('a drafted block applies, but not with a different root or a changed item', () => {
  const world = hiddenWorld(4, 4);
  world.run([world.job(smallProgram)]);
  for (const [height, parent] of world.chains.slice(0, -1).entries()) {
    const [chain, items] = [world.chains[height + 1]!, world.bodies[height + 1]!];
    const apply = (change: Partial<Header>, body = items) =>
      applyBlock(parent, { ...chain.header, ...change }, body, world.rules);
    expect(apply({})).toMatchObject({ ok: true, chain: { hash: chain.hash } });
    for (const field of ['parent', 'historyRoot', 'itemsRoot', 'stateRoot'])
      expect(apply({ [field]: new Uint8Array(32).fill(1) }).ok, field).toBe(false);
    for (const [place, item] of items.entries()) {
      const bent = items.with(place, item.with(-1, item.at(-1)! ^ 1));
      expect(apply({ itemsRoot: itemsRoot(bent) }, bent).ok, `item ${place}`).toBe(false);
    }
  }
});

test('a block orders 64 jobs and leaves the 65th for the next block', () => {
  const world = hiddenWorld(4, 4);
  const left = world.block(Array.from({ length: 65 }, () => jobItem(world)));
  expect(left.map(({ code }) => code)).toEqual(['BLOCK_TOO_MANY_JOBS']);
  expect(world.block([left[0]!.item])).toEqual([]);
});

describe('the fee to order a job', () => {
  /** A network with a minimum fee of ten tokens per million units of fuel. */
  const priced = (): LedgerWorld => hiddenWorld(4, 5, { version: 2, leastFee: 10n });
  const codeOf = (world: LedgerWorld, changes = {}): string | undefined =>
    world.block([jobItem(world, changes)])[0]?.code;

  test('must reach the minimum, and the base cost of the items is burned', () => {
    const world = priced();
    expect(codeOf(world, { fee: 9n })).toBe('JOB_FEE_TOO_LOW');
    const before = tokensOf(world);
    const [id] = world.run([world.job(smallProgram, { fee: 10n })]);
    expect(world.record(id!)!.state).toBe('settled');
    // 16 items of 16,384 units at ten tokens per million, rounded up.
    expect(before - tokensOf(world)).toBe(3n);
  });

  test('doubles each time another eighth of the open-job limit is used', () => {
    const world = priced();
    const step = openJobCountMax / 8;
    let refused: string | undefined;
    for (let jobs = 0; refused === undefined && jobs <= step; jobs += 64) {
      const offered = Array.from({ length: 64 }, () => jobItem(world, { fee: 10n }));
      refused = world.block(offered, { stepMs: 250 })[0]?.code;
    }
    expect(refused).toBe('JOB_FEE_TOO_LOW');
    expect(new StateCursor(world.tip.map).open().length).toBe(step);
    expect(codeOf(world, { fee: 19n })).toBe('JOB_FEE_TOO_LOW');
    expect(codeOf(world, { fee: 20n })).toBe(undefined);
  });

  test('is replaced by a list of allowed submitters in a network without fees', () => {
    const others = [{ key: fakeKeys(6).account(1).publicKey, tokens: 1n }];
    const listed = hiddenWorld(4, 6, { contracts: 'none', accounts: others });
    expect(codeOf(listed)).toBe('JOB_SUBMITTER_UNKNOWN');
    const unlisted = (version: number) =>
      hiddenWorld(4, 6, { version, contracts: 'none', accounts: [] });
    expect([codeOf(unlisted(7)), codeOf(unlisted(8))]).toEqual([
      'JOB_SUBMITTER_UNKNOWN',
      undefined,
    ]);
    expect(codeOf(hiddenWorld(4, 6, { contracts: 'none' }))).toBe(undefined);
  });
});

test.each<[JobState, string, readonly SeatRole[], Partial<WorldProgram>]>([
  ['settled', 'JOB_SETTLED', ['lie'], {}],
  ['failed', 'JOB_ITEM_FAILED', [], { failing: 5 }],
  ['expired', 'JOB_OUT_OF_WAVES', ['silent', 'silent', 'silent'], {}],
  ['voided', 'PROGRAM_TOO_SLOW', ['abstain', 'abstain', 'abstain', 'abstain'], {}],
])('a job ends as %s in one block, which pays out its escrow', (state, reason, roles, program) => {
  const world = hiddenWorld(4, 8);
  for (const [seat, role] of roles.entries()) world.roles.set(seat, role);
  const signed = world.job({ ...smallProgram, ...program }, { fee: 10n });
  const [id] = world.run([signed]);
  const record = world.record(id!)!;
  expect(record).toMatchObject({ state, reason, escrow: 0n, ended: world.tip.header.height });
  const values = record.lanes.map(({ claim }) => claim?.valueCid ?? null);
  expect(values.includes(null), 'a lane has no value').toBe(state !== 'settled');
  // Without a minimum fee nothing is burned, so accounts lack only the escrow until the job ends.
  const total = tokensOf(world, 0);
  for (let height = 1; height <= record.ended!; height++) {
    const { escrow } = new StateCursor(world.chains[height]!.map).job(id!)!;
    expect(escrow > 0n).toBe(height < record.ended!);
    expect(tokensOf(world, height) + escrow).toBe(total);
  }
  world.block();
  expect(world.record(id!)).toEqual(record);
  expect(laneEntry(new StateCursor(world.tip.map), id!, 0).get()).toBeNull();
});

test('an ended record is removed from the state after its retention period, not before', () => {
  const world = hiddenWorld(4, 7);
  const [id] = world.run([world.job(smallProgram)]);
  const ended = world.record(id!)!.ended!;
  const cursor = new StateCursor(world.tip.map);
  expect(cursor.leaving(ended + recordStayBlocks)).toEqual([id]);
  // Only the full run builds every block up to that height. Otherwise the date is moved forward.
  const leaves = ended + rounds(recordStayBlocks, 10);
  cursor.setLeaving(leaves, [id!]);
  world.chains[world.tip.header.height] = { ...world.tip, map: cursor.finish() };
  while (world.tip.header.height < leaves - 1) world.block([], { stepMs: 250 });
  expect(world.record(id!)).not.toBe(null);
  world.block();
  expect(world.record(id!)).toBe(null);
}, 120_000);

test('a block that both draws more seats for a job and ends it starts no duties', () => {
  const world = hiddenWorld(7, 9);
  const [late, other] = [jobItem(world, { subtasks: 1 }), jobItem(world, { subtasks: 1 })];
  world.block([late, other]);
  world.block();
  const id = jobId(late.signed.job);
  const ofLate = () => world.due().filter(({ statement }) => hex(statement.job) === hex(id));
  // All seats commit, and one sends its name so late that another draw is due.
  const [missing] = laneEntry(new StateCursor(world.tip.map), id, 0).existing().slots;
  const tell = (said: readonly SignedStatement[]) =>
    world.block(said.map((signed) => ({ kind: 'statement', signed })));
  tell(ofLate().filter(({ statement }) => statement.kind === 'commit'));
  tell(ofLate().filter(({ statement }) => statement.seat !== missing!.seat));
  while (new StateCursor(world.tip.map).undrawn().length === 0) world.block([], { stepMs: 1_000 });
  tell(ofLate());
  expect(world.record(id)!.state).toBe('settled');
  const drawn = new StateCursor(world.tip.map).drawn();
  expect(drawn.map(({ job }) => hex(job))).toContain(hex(id));
  for (const { seat, keys } of world.genesis.seats.map((_, at) => ({
    seat: at,
    keys: world.keys.seat(at),
  }))) {
    const state = {
      rules: { seat, keys, ledger: world.rules, fence: null },
      effects: [] as Effect[],
      jobs: new Map([[hex(id), late.signed]]),
      duties: new Map(),
    };
    startDuties(state as unknown as ReplicaState, world.tip);
    expect(state.effects).toEqual([]);
  }
});

test('the chain continues if a block ends a job while another lane requests more seats', () => {
  const world = hiddenWorld(4);
  const item = jobItem(world);
  world.block([item]);
  world.block();
  // The seats of lane 0 reject the program, while the seats of lane 1 only time out.
  abstainAll(world, ({ lane }) => (lane === 0 ? 'inadmissible' : 'timeout'));
  expect(world.record(jobId(item.signed.job))!.reason).toBe('PROGRAM_INADMISSIBLE');
  expect(new StateCursor(world.tip.map).undrawn()).toEqual([]);
  expect(world.block()).toEqual([]);
});

test.each([4, 7, 16])(
  'any number of spare seats can be drawn among %i, and a liar is outvoted',
  (seats) => {
    const world = hiddenWorld(seats);
    const jobs = Array.from({ length: spareCountMax + 1 }, (_, spare) => spare);
    const run = (changes: Partial<Job>) =>
      world
        .run(jobs.map((spare) => world.job(smallProgram, { spare, subtasks: 1, ...changes })))
        .map((id) => world.record(id)!);
    const truth = run({ tier: 'none' })[0]!.lanes[0]!.claim!.valueCid;
    world.roles.set(0, 'lie');
    for (const { state, lanes } of run({}))
      expect([state, lanes[0]!.claim!.valueCid]).toEqual(['settled', truth]);
  },
);

test('a lane gets its next wave even if another job ends in the block that requests it', () => {
  const world = hiddenWorld(7);
  const jobs = [jobItem(world, { subtasks: 1 }), jobItem(world, { subtasks: 1 })];
  const [rejected, slow] = jobs.map(({ signed }) => jobId(signed.job));
  world.block(jobs);
  world.block();
  abstainAll(world, ({ job }) => (hex(job) === hex(rejected!) ? 'inadmissible' : 'timeout'));
  expect(world.record(rejected!)!.reason).toBe('PROGRAM_INADMISSIBLE');
  world.block();
  expect(laneEntry(new StateCursor(world.tip.map), slow!, 0).existing().waves).toHaveLength(2);
});

test.each([
  [3, 0, 0],
  [3, 1, 3],
  [4, 1, 0],
])(
  'under rules %i, with %i timeouts before each of three blocks, a later wave counts %i',
  (version, skip, counted) => {
    const world = hiddenWorld(7, 1, { version });
    const item = jobItem(world, { subtasks: 1 });
    world.block([item]);
    world.block();
    world.block([], { skip, stepMs: 250 });
    abstainAll(world, () => 'timeout', skip);
    world.block([], { skip });
    const { waves } = laneEntry(
      new StateCursor(world.tip.map),
      jobId(item.signed.job),
      0,
    ).existing();
    expect(waves.map(({ skippedViews }) => skippedViews)).toEqual([0, counted]);
  },
);
