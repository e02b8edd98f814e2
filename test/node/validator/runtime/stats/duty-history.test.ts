// Goal: the duty histories of all seats match the chain's draws, statements and payments.
// Method: run chains with seats that lie, lag, abstain or stay silent; an oracle reads their blocks.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { dutyStates } from '../../../../../node/api-schema/duty-view.ts';
import {
  dutyChanges,
  readDuties,
} from '../../../../../node/validator/runtime/stats/duty-history.ts';
import { hex } from '../../../../../protocol/bytes.ts';
import { type ChainState, genesisChain } from '../../../../../protocol/ledger/chain.ts';
import { type EndedJob, endedLanes } from '../../../../../protocol/ledger/jobs/end.ts';
import { laneEntry } from '../../../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../../../protocol/ledger/state.ts';
import { applyBlock } from '../../../../../protocol/ledger/transition.ts';
import { runCase } from '../../../../simulation/campaign.ts';
import { rounds } from '../../../../support/effort.ts';
import {
  fakeWorld,
  type LedgerWorld,
  type SeatRole,
  smallProgram,
} from '../../../../support/ledger/world.ts';
import {
  type Bookkeeper,
  bookFaults,
  bookOf,
  type ChainRun,
  endedIn,
  everyHeight,
  rowsOf,
  runOf,
} from '../../../../support/nodes/duty-oracle.ts';

const roles = ['honest', 'lie', 'silent', 'abstain', 'equivocate', 'unproven', 'late'] as const;

type RequestChanges = {
  readonly seats: number;
  readonly seed: number;
  readonly roles: readonly SeatRole[];
  /** For each job: the height at which it is ordered, its number of subtasks and its fee. */
  readonly jobs: readonly {
    readonly at: number;
    readonly subtasks: number;
    readonly fee: bigint;
    readonly spare?: number;
  }[];
  readonly failing: boolean;
  readonly heights: number;
  readonly stepMs: number;
};

/** Grows a chain to the requested height. Jobs stay open if the chain is too short for them to end. */
function grow(options: RequestChanges): LedgerWorld {
  const world = fakeWorld(options.seats, options.seed);
  for (const [seat, role] of options.roles.entries()) world.roles.set(seat, role);
  for (let height = 0; height < options.heights; height++) {
    const jobs = options.jobs
      .filter(({ at }) => at === height)
      .map(({ subtasks, fee, spare = 0 }) => {
        const program = options.failing ? { ...smallProgram, failing: 3 } : smallProgram;
        const input = { kind: 'generated', items: 8 } as const;
        return {
          kind: 'job',
          signed: world.job(program, { input, subtasks, fee, spare }),
        } as const;
      });
    const said = world.due().map((signed) => ({ kind: 'statement', signed }) as const);
    world.block([...said, ...jobs], { stepMs: options.stepMs });
  }
  return world;
}

const requests: fc.Arbitrary<RequestChanges> = fc.record({
  seats: fc.constantFrom(4, 7),
  seed: fc.nat(1_000),
  roles: fc.array(
    fc.oneof({ weight: 3, arbitrary: fc.constant('honest' as const) }, fc.constantFrom(...roles)),
    { minLength: 4, maxLength: 7 },
  ),
  jobs: fc.array(
    fc.record({
      at: fc.nat(6),
      subtasks: fc.constantFrom(1, 3),
      fee: fc.constantFrom(0n, 1n, 5n),
    }),
    { minLength: 1, maxLength: 3 },
  ),
  failing: fc.boolean(),
  heights: fc.integer({ min: 8, max: 32 }),
  stepMs: fc.constantFrom(1_000, 4_000),
});

/** A run that has every kind of row, and jobs that end in different ways. */
const mixed: RequestChanges = {
  seats: 7,
  seed: 5,
  roles: ['honest', 'late', 'silent', 'equivocate', 'lie', 'honest', 'honest'],
  jobs: [
    { at: 1, subtasks: 3, fee: 2n },
    { at: 1, subtasks: 1, fee: 1n },
    { at: 4, subtasks: 3, fee: 0n },
  ],
  failing: false,
  heights: 60,
  stepMs: 4_000,
};

/** A run that stops at a point where there are rows in most states. */
const every: RequestChanges = {
  seats: 7,
  seed: 2,
  roles: ['abstain', 'late', 'silent', 'equivocate', 'lie', 'unproven', 'honest'],
  jobs: [1, 28].flatMap((at) => [1, 3].map((subtasks) => ({ at, subtasks, fee: 1n }))),
  failing: false,
  heights: 32,
  stepMs: 4_000,
};

/** A run whose lane has enough votes without its late seat. */
const spared: RequestChanges = {
  ...mixed,
  seats: 4,
  roles: ['late'],
  jobs: [{ at: 1, subtasks: 1, fee: 1n, spare: 2 }],
  heights: 8,
};

let made: ChainRun | null = null;
function mixedRun(): ChainRun {
  made ??= runOf(grow(mixed));
  return made;
}

describe('invariants', () => {
  test("the rows of all seats match the chain's draws, however finalized blocks are batched", async () => {
    const states = new Set<string>();
    await fc.assert(
      fc.asyncProperty(requests, fc.array(fc.nat(31), { maxLength: 6 }), async (options, some) => {
        const run = runOf(grow(options));
        const top = run.blocks.length;
        const cuts = [...new Set([...some.map((cut) => 1 + (cut % top)), top])].sort(
          (a, b) => a - b,
        );
        const book = await bookOf(run, cuts, dutyChanges);
        const rows = await rowsOf(book);
        for (const { state } of rows) states.add(state);
        expect(bookFaults(run, rows)).toEqual([]);
        const whole = await bookOf(run, everyHeight(run), dutyChanges);
        expect(await rowsOf(whole)).toEqual(rows);
      }),
      {
        numRuns: rounds(25),
        examples: [
          [every, [2, 9, 30]],
          [mixed, [7]],
          [spared, []],
        ],
      },
    );
    // Check that every state occurred, because the property also holds for runs in which nothing
    // happens. Only stored rows of rules 1 are `opened`.
    expect([...states, 'opened'].sort()).toEqual([...dutyStates].sort());
  });

  test('the block that ends a job returns its lanes and their payments', () => {
    const run = mixedRun();
    const { chains, rules } = run;
    const openAt = (height: number) => new StateCursor(chains[height]!.map).open().map(hex);
    let count = 0;
    for (const height of everyHeight(run)) {
      const ended = endedIn(run, height - 1, height);
      const left = openAt(height);
      expect(ended.map(({ id }) => hex(id))).toEqual(
        openAt(height - 1).filter((id) => !left.includes(id)),
      );
      const earned = rules.genesis.seats.map(() => 0n);
      for (const job of ended) {
        const { id, record, payments } = job;
        count += 1;
        expect(record).toEqual(new StateCursor(chains[height]!.map).job(id));
        expect(endedLanes(job).map(({ outcome }) => outcome)).toEqual(
          record.lanes.map(({ outcome }) => outcome),
        );
        if (record.fee > 0n) expect(payments.length).toBeGreaterThanOrEqual(record.lanes.length);
        for (const { seat, tokens } of payments) earned[seat]! += tokens;
      }
      const tokensAt = ({ map }: ChainState) =>
        rules.genesis.seats.map(({ publicKey }) => new StateCursor(map).tokens(publicKey));
      const before = tokensAt(chains[height - 1]!);
      expect(tokensAt(chains[height]!)).toEqual(before.map((had, seat) => had + earned[seat]!));
    }
    expect(count).toBe(mixed.jobs.length);
  });

  test.each([0, 1, 2, 3].slice(0, rounds(4)))(
    'the rows match the chain of a simulated network of replicas, seed %i',
    async (seed) => {
      const { world, violations } = runCase({
        seed,
        seats: 4,
        role: (['none', 'silent', 'equivocating', 'lying'] as const)[seed]!,
        weather: 'delayed',
      });
      expect(violations).toEqual([]);
      const { rules } = world.network;
      const blocks = world.honest()[0]!.disk.chain;
      const chains = [genesisChain(rules)];
      const ended: (readonly EndedJob[])[] = [[]];
      for (const { header, items } of blocks) {
        const applied = applyBlock(chains.at(-1)!, header, items, rules);
        if (!applied.ok) throw new Error(applied.code);
        chains.push(applied.chain);
        ended.push(applied.ended);
      }
      const run = { rules, chains, blocks, ended };
      const rows = await rowsOf(await bookOf(run, everyHeight(run), dutyChanges));
      expect(rows.length).toBeGreaterThan(0);
      expect(bookFaults(run, rows)).toEqual([]);
    },
  );
});

describe('the oracle detects', () => {
  const books: readonly (readonly [name: string, write: Bookkeeper])[] = [
    ['drops a row', (...args) => dutyChanges(...args).slice(1)],
    [
      'looks at the last block only',
      ({ ended, chain, ...rest }, ...more) => {
        const last = ended.filter(({ record }) => record.ended === chain.header.height);
        return dutyChanges({ ...rest, ended: last, chain }, ...more);
      },
    ],
    [
      'forgets the ends of jobs',
      (stretch, ...more) => dutyChanges({ ...stretch, ended: [] }, ...more),
    ],
  ];
  test.each(books)('a duty history that %s', async (_name, write) => {
    const run = mixedRun();
    const top = run.blocks.length;
    const cuts = [3, top];
    const told = await bookOf(run, cuts, write).then(
      async (book) => bookFaults(run, await rowsOf(book)),
      (error: unknown) => [String(error)],
    );
    expect(told).not.toEqual([]);
  });

  test('a missing row, a wrong payment or a wrong state', async () => {
    const run = mixedRun();
    const rows = await rowsOf(await bookOf(run, everyHeight(run), dutyChanges));
    expect(bookFaults(run, rows)).toEqual([]);
    for (const place of rows.keys()) {
      const row = rows[place]!;
      const changed = (change: Partial<typeof row>): readonly string[] =>
        bookFaults(run, rows.with(place, { ...row, ...change }));
      expect(bookFaults(run, rows.toSpliced(place, 1))).not.toEqual([]);
      expect(changed({ paid: String(BigInt(row.paid) + 1n) })).not.toEqual([]);
      const other = row.state === 'counted' ? 'dissenting' : 'counted';
      expect(changed({ state: other })).not.toEqual([]);
    }
  });
});

describe('rows', () => {
  test('explain their state and payment in words', async () => {
    const run = mixedRun();
    const rows = await rowsOf(await bookOf(run, everyHeight(run), dutyChanges));
    const told = new Map(rows.map(({ state, why }) => [state, why]));
    expect(told.get('silent')).toMatch(
      /^its commit was not ordered before the lane accepted at height \d+; not paid/,
    );
    expect(told.get('counted')).toMatch(
      /^its answer is the one that the lane accepted at height \d+; (paid for \d+ units of fuel|not paid: the job offers no fee)$/,
    );
    expect(told.get('equivocated')).toContain('it committed to two conflicting answers');
    for (const { state, why, paid, seat } of rows) {
      expect(dutyStates).toContain(state);
      expect(why).not.toMatch(/undefined|null|NaN/);
      if (BigInt(paid) > 0n) expect(why).toContain('paid for');
      if (mixed.roles[seat] === 'honest')
        expect(['silent', 'equivocated', 'abstained']).not.toContain(state);
    }
  });

  test('are not written for the lanes of rules 1', async () => {
    const world = fakeWorld(4, 1, { version: 1 });
    world.run([world.job(smallProgram)]);
    const run = runOf(world);
    expect(await rowsOf(await bookOf(run, everyHeight(run), dutyChanges))).toEqual([]);
  });

  test('are written only when something changed', () => {
    const run = mixedRun();
    const { chains, blocks, rules } = run;
    const seats = rules.genesis.seats.length;
    const idle = blocks.findIndex(
      ({ items }, place) =>
        items.length === 0 && new StateCursor(chains[place]!.map).open().length === 0,
    );
    const stretch = { before: chains[idle]!, ended: [], chain: chains[idle + 1]! };
    expect(dutyChanges(stretch, rules, 0)).toEqual([]);
    let [changed, open] = [0, 0];
    for (const place of blocks.keys()) {
      const ended = endedIn(run, place, place + 1);
      const one = { before: chains[place]!, ended, chain: chains[place + 1]! };
      const cursor = new StateCursor(chains[place]!.map);
      for (const id of cursor.open())
        for (let lane = 0; lane < (cursor.job(id)?.plan?.lanes ?? 0); lane++)
          open += laneEntry(cursor, id, lane).existing().slots.length;
      for (let seat = 0; seat < seats; seat++) changed += dutyChanges(one, rules, seat).length;
    }
    expect(changed).toBeLessThan(open);
  });
});

describe('pages', () => {
  test('return every row once, newest first, for any page size', async () => {
    const run = mixedRun();
    const book = await bookOf(run, everyHeight(run), dutyChanges);
    const all = await rowsOf(book);
    const heights = all.map(({ drawnHeight }) => drawnHeight);
    expect(heights).toEqual(heights.toSorted((a, b) => b - a));
    for (const limit of [1, 2, all.length, all.length + 1])
      expect(await rowsOf(book, limit)).toEqual(all);
    const { data, next } = await readDuties(book, null, all.length);
    expect([data.length, next]).toEqual([all.length, null]);
  });

  test.each(['', 'xyz', hex(new Uint8Array(8))])('refuse the cursor %j', async (cursor) => {
    const book = await bookOf(mixedRun(), [], dutyChanges);
    await expect(readDuties(book, cursor, 10)).rejects.toThrow(RangeError);
  });

  test.each([0, -1, 1.5, 1_001])('refuse a limit of %d rows', async (limit) => {
    const book = await bookOf(mixedRun(), [], dutyChanges);
    await expect(readDuties(book, null, limit)).rejects.toThrow(RangeError);
  });
});
