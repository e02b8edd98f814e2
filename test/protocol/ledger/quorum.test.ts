// Goal: with the adversary quorum, a job or a table accepts nothing that fewer seats than a quorum have
// computed, still ends with f faulty seats, and pays for the seats that it needs.
// Method: a ledger with scripted seats, of seeded sizes and roles. Each attack also runs against `max`, or
// with one more liar, where it must succeed.
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { offerSeat } from '../../../protocol/account/seat.ts';
import { quorum } from '../../../protocol/consensus/seats.ts';
import { uint64 } from '../../../protocol/crypto/hash.ts';
import type { AdversaryName, Job } from '../../../protocol/job/job.ts';
import { laneTable } from '../../../protocol/lane/common.ts';
import { quickParameters } from '../../../protocol/ledger/genesis.ts';
import { rulesOfLane } from '../../../protocol/ledger/job-record.ts';
import { tableHolders } from '../../../protocol/ledger/tables/storing.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { faultyMax } from '../../../protocol/params.ts';
import { rounds } from '../../support/effort.ts';
import { changingGenesis } from '../../support/ledger/changing-world.ts';
import { closeEpoch, switchItem } from '../../support/ledger/rules-switch.ts';
import { fakeWorld, type SeatRole, smallProgram } from '../../support/ledger/world.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';
import { numberedRows } from '../../support/tables/trie-model.ts';
import { endOf, TableWorld } from '../../support/tables/world.ts';

reachEveryLine('table', linesElsewhere('table', [[146, 146]]));

describe('a job', () => {
  /** The sum of the squares of its 16 items. */
  const truth = blobCid(uint64(1_240));

  function run(seats: number, faulty: readonly number[], role: SeatRole, job: Partial<Job> = {}) {
    const world = fakeWorld(seats, 1, { version: 6, parameters: quickParameters });
    for (const seat of faulty) world.roles.set(seat, role);
    const [id] = world.run([world.job(smallProgram, { adversary: 'quorum', ...job })]);
    const record = world.record(id!)!;
    const { claim, waves } = record.lanes[0]!;
    return { ...record, value: claim?.valueCid, waves, payments: world.ended.flat()[0]!.payments };
  }

  /** A number of seats, and `count` of them. */
  const networks = (count: (seats: number) => number) =>
    fc.integer({ min: 4, max: 13 }).chain((seats) => {
      const size = { minLength: count(seats), maxLength: count(seats) };
      return fc.tuple(fc.constant(seats), fc.subarray([...Array(seats).keys()], size));
    });
  const spares = fc.constantFrom(0, 0, 1, 16);

  test('fewer liars than a quorum never get a wrong value accepted', () => {
    const tooFew = networks((seats) => quorum(seats) - 1);
    fc.assert(
      fc.property(tooFew, spares, ([seats, liars], spare) => {
        const { state, value } = run(seats, liars, 'lie', { lossExponent: 1, spare });
        expect([state, value]).toEqual(['expired', undefined]);
      }),
      { numRuns: 12 },
    );
  });

  test('spare seats do not lower the number of votes, even at the largest loss', () => {
    const world = fakeWorld(16, 1, { version: 6 });
    const job = world.job(smallProgram, { adversary: 'quorum', lossExponent: 1, spare: 16 });
    const [id] = world.run([job]);
    const rules = rulesOfLane(id!, world.record(id!)!, world.genesis.parameters, 0);
    expect(laneTable({ waves: [{ skippedViews: 0 }] }, rules).needed(0)).toBe(quorum(16));
  });

  test('a quorum of liars gets a wrong value accepted', () => {
    fc.assert(
      fc.property(networks(quorum), ([seats, liars]) => {
        const { state, value } = run(seats, liars, 'lie');
        expect(state).toBe('settled');
        expect(value).not.toEqual(truth);
      }),
      { numRuns: 6 },
    );
  });

  test('settles in one lane whatever f seats do, and pays a quorum', () => {
    const roles = fc.constantFrom<SeatRole>('silent', 'lie', 'miscount', 'abstain', 'equivocate');
    fc.assert(
      fc.property(networks(faultyMax), roles, spares, ([seats, faulty], role, spare) => {
        const { state, value, plan, waves, payments } = run(seats, faulty, role, { spare });
        expect([state, value, plan!.lanes]).toEqual(['settled', truth, 1]);
        expect(waves.length).toBeLessThanOrEqual(2);
        expect(new Set(payments.map(({ seat }) => seat)).size).toBe(quorum(seats));
      }),
      { numRuns: rounds(30, 12) },
    );
  });

  test.each([4, 7])('on %i seats, is voided by f + 1 abstentions', (seats) => {
    const abstaining = [...Array(faultyMax(seats) + 1).keys()];
    expect(run(seats, abstaining, 'abstain').reason).toBe('PROGRAM_TOO_SLOW');
    expect(run(seats, abstaining.slice(1), 'abstain').reason).toBe('JOB_SETTLED');
  });
});

describe('a table', () => {
  const accounts = [...numberedRows(30, { cents: 100, seen: 0 })];
  const deposits = [...numberedRows(30, { kind: 'deposit', cents: 1 })];

  function loaded(adversary: AdversaryName, seats = 4, genesis = {}) {
    const world = new TableWorld(seats, 1, { version: 6, ...genesis });
    const table = world.create({ adversary, lossExponent: 1 });
    expect(world.apply(table, accounts, { isEdit: true })).toBe('done');
    return { world, table };
  }

  function ordered(world: TableWorld, table: Uint8Array) {
    const order = world.order(table, deposits.slice(0, 3));
    expect(world.step([1, order])).toEqual([null]);
    world.settle(table);
    return world.outcome(1, order)!;
  }

  const plansOf = (world: TableWorld) =>
    new Set(
      world.ended
        .flat()
        .map(({ record: { plan } }) => `${plan!.lanes} lane, ${plan!.perLane} of ${plan!.seats}`),
    );

  test.each([4, 5, 6, 7])('takes every kind of write while f of %i seats are down', (seats) => {
    const { world, table } = loaded('quorum', seats);
    for (let seat = 0; seat < faultyMax(seats); seat++) world.roles.set(seat, 'silent');
    const write = (): void => {
      world.apply(table, deposits);
      ordered(world, table);
    };
    write();
    world.step([0, world.conversion(table)]);
    world.settle(table);
    write();
    expect(world.records(table).map(endOf)).toEqual(Array(6).fill('done'));
    expect(world.head(table)).toMatchObject({ version: 6, pages: 0, adversary: 'quorum' });
    expect(plansOf(world)).toEqual(new Set([`1 lane, ${quorum(seats)} of ${seats}`]));
    expect(tableHolders(world.head(table), world.rules)[0]).toHaveLength(2 * faultyMax(seats) + 1);
    expect(world.surplus()).toBe(0n);
  });

  test('does not change while two of four lie, as it does with max', () => {
    const hasChanged = (adversary: AdversaryName): boolean[] => {
      const { world, table } = loaded(adversary);
      world.roles.set(0, 'lie').set(1, 'lie');
      // The liars claim that a batch leaves no row.
      return Array.from({ length: 4 }, () => {
        world.apply(table, deposits);
        return world.head(table).rows !== accounts.length;
      });
    };
    expect(hasChanged('quorum')).not.toContain(true);
    expect(hasChanged('max')).toContain(true);
  });

  test('charges an order for three executions instead of two', () => {
    const rates = (['max', 'quorum'] as const).map((adversary) => {
      const { world, table } = loaded(adversary);
      world.step([1, world.order(table, deposits)]);
      const { rate, price } = world.orders(table).group().get()!.terms;
      return rate / price;
    });
    expect(rates).toEqual([2n, 3n]);
  });

  test('can be created after a switch to rules 6, and follows the number of seats', () => {
    const { epochMs, leastBond } = changingGenesis(fakeWorld(4));
    const world = new TableWorld(4, 1, { version: 5, epochMs: epochMs!, leastBond: leastBond! });
    for (const format of [{}, { separator: null }])
      expect(world.step([0, world.creation({ adversary: 'quorum', ...format })])).toEqual([
        'TRANSACTION_UNSUPPORTED',
      ]);
    closeEpoch(world);
    expect(world.block([switchItem(world, { version: 6 })])).toEqual([]);
    const table = world.create({ adversary: 'quorum' });
    const offer = offerSeat(world.keys.seat(4), world.address(0), world.rules.network);
    expect(world.step([0, { kind: 'join', ...offer, bond: leastBond! }])).toEqual([null]);
    for (let batch = 0; batch < 4; batch++) expect(world.apply(table, deposits)).toBe('done');
    expect(plansOf(world)).toEqual(new Set(['1 lane, 3 of 4', '1 lane, 4 of 5']));
  });
});
