// Goal: only a quorum changes a network's limits, each number passes once, and no change can halt the chain.
// Method: transactions on a bare ledger, compared with a small model over seeded sequences of votes.
import { describe, expect, test } from 'vitest';
import type { LimitChange } from '../../../../protocol/account/limit-change.ts';
import type { Action } from '../../../../protocol/account/transaction.ts';
import { total } from '../../../../protocol/big-integers.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { presentPrice } from '../../../../protocol/ledger/accounts/transaction-price.ts';
import {
  electorateOf,
  feeBounds,
  limitProposals,
  voteBurst,
  voteOnLimits,
} from '../../../../protocol/ledger/epochs/limit-motions.ts';
import { motionLifeMs } from '../../../../protocol/ledger/epochs/motion-store.ts';
import { type Genesis, tokensMax } from '../../../../protocol/ledger/genesis.ts';
import { limitsOf } from '../../../../protocol/ledger/limits.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import {
  emptyTransactions,
  insertTransaction,
  offeredTransactions,
  pooledTransactionCountMax,
  pruneTransactions,
  tryTransaction,
} from '../../../../protocol/replica/transaction-pool.ts';
import { chance } from '../../../simulation/random.ts';
import { rounds, seedsUpTo } from '../../../support/effort.ts';
import {
  acts,
  changingGenesis,
  join,
  keyOf,
  nextEpoch,
  order,
} from '../../../support/ledger/changing-world.ts';
import { closeEpoch, switchItem } from '../../../support/ledger/rules-switch.ts';
import { signedTransfer } from '../../../support/ledger/transactions.ts';
import { hiddenWorld, type LedgerWorld, smallProgram } from '../../../support/ledger/world.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { TableWorld } from '../../../support/tables/world.ts';

reachEveryLine('epochs', linesElsewhere('epochs', [[79, 84]]));

const quorum = [0, 1, 2];
const space = (bytes: number): LimitChange => ({ kind: 'space', bytes });
const fee = (tokens: bigint): LimitChange => ({ kind: 'fee', tokens });

/** A network with epochs, in which keys 0 to 99 have tokens. */
const funded = (changes: Partial<Genesis> = {}, seats = 4): LedgerWorld =>
  hiddenWorld(seats, 3, { version: 7, ...changingGenesis(hiddenWorld(seats, 3)), ...changes });

function scene(world: LedgerWorld) {
  let nonce = 2n ** 40n;
  const state = () => new StateCursor(world.tip.map);
  const limits = () => limitsOf(state(), world.rules);
  const signVote = (who: number, change: LimitChange, number = limits().passed + 1) =>
    signedTransfer(world.keys.seat(who), keyOf(world, who), world.tip, {
      nonce: nonce++,
      price: 0n,
      actions: [{ kind: 'motion', number, change }],
    });
  const vote = (owners: number[], change: LimitChange, number?: number) =>
    order(world, ...owners.map((who) => signVote(who, change, number)));
  const issue = (tokens: bigint, who = 200): LimitChange => ({
    kind: 'issue',
    to: keyOf(world, who),
    tokens,
  });
  const balance = (who = 200) => state().tokens(keyOf(world, who));
  return { world, state, limits, signVote, vote, issue, balance };
}

test('motions on the limits need rules 7, and work from the switch', () => {
  const { world, vote, issue, balance } = scene(funded({ version: 6 }));
  expect(vote([0], issue(5n))).toEqual(['TRANSACTION_UNSUPPORTED']);
  closeEpoch(world);
  world.block([switchItem(world, { version: 7 })]);
  expect([vote(quorum, issue(5n)), balance()]).toEqual([[], 5n]);
});

test.each([0, 10_000])('with epochs of %i ms, owners without tokens issue some once', (epochMs) => {
  const { world, vote, issue, balance } = scene(funded({ accounts: [], epochMs }));
  expect(vote([0, 1, 1, 9], issue(5n))).toEqual(['SEAT_UNKNOWN']);
  expect([vote([2], issue(6n)), vote([2], issue(5n, 201)), balance()]).toEqual([[], [], 0n]);
  expect([vote([2, 3], issue(5n), 1), balance()]).toEqual([['MOTION_NUMBER'], 5n]);
  const details = { number: 1, kind: 'issue', to: hex(keyOf(world, 200)), tokens: '5' };
  expect(world.events.at(-1)).toMatchObject([{ subject: world.rules.network, details }]);
  for (const number of [1, 3])
    expect(vote(quorum, issue(5n), number)).toEqual(quorum.map(() => 'MOTION_NUMBER'));
  // The votes on the first motion do not count for the second.
  expect([vote([3], issue(5n)), balance()]).toEqual([[], 5n]);
});

test.each(seedsUpTo(rounds(8)))('exactly the changes of a quorum pass (seed %i)', (seed) => {
  const { below, percent } = chance(seed, 'votes');
  const seats = 4 + below(7);
  const { world, vote, issue, balance, limits } = scene(funded({ epochMs: 10 ** 10 }, seats));
  const owners = Array.from({ length: seats }, (_, seat) => seat);
  const model = { passed: 0, issued: 0n, votes: new Map<number, bigint>() };
  for (let step = 0; step < 150; step++) {
    // The pause keeps the limit on the rate out of this test.
    world.block([], { stepMs: voteBurst.pauseMs });
    const who = below(seats + 1);
    if (percent(5) && owners.includes(who)) {
      const seat = owners.indexOf(who);
      const to = below(seats + 1);
      const entrust: Action = { kind: 'entrust', key: keyOf(world, seat), to: keyOf(world, to) };
      expect(order(world, acts(world, who, entrust))).toEqual([]);
      owners[seat] = to;
      continue;
    }
    const tokens = percent(80) ? 1n : 1_000n;
    const isNext = percent(90);
    const refusals = vote([who], issue(tokens), model.passed + (isNext ? 1 : 2));
    const counts = owners.includes(who) && isNext;
    expect(refusals.length).toBe(counts ? 0 : 1);
    if (counts) {
      for (const voter of model.votes.keys())
        if (!owners.includes(voter)) model.votes.delete(voter);
      model.votes.set(who, tokens);
      const support = owners.filter((owner) => model.votes.get(owner) === tokens).length;
      if (3 * support > 2 * seats) {
        model.passed++;
        model.issued += tokens;
        model.votes.clear();
      }
    }
    expect([limits().passed, balance()]).toEqual([model.passed, model.issued]);
  }
  expect(model.passed).toBeGreaterThan(0);
});

test('the open proposals have the seats that have voted for each', () => {
  const { world, state, vote, issue } = scene(funded());
  vote([0, 1], issue(5n));
  vote([2], issue(6n));
  expect(
    limitProposals(state(), electorateOf(state(), world.genesis), world.tip.header.timeMs),
  ).toEqual([
    { change: issue(5n), seats: 2 },
    { change: issue(6n), seats: 1 },
  ]);
});

test('the life of a vote and the pause of an owner end at their exact millisecond', () => {
  const { world, state, vote } = scene(funded());
  const change = fee(2n);
  expect(vote(Array(voteBurst.countMax).fill(0), change)).toEqual([]);
  const { timeMs } = world.tip.header;
  const openAt = (ms: number) =>
    limitProposals(state(), electorateOf(state(), world.genesis), timeMs + ms).length;
  expect([motionLifeMs - 1, motionLifeMs].map(openAt)).toEqual([1, 0]);
  const motion = { kind: 'motion', number: 1, change } as const;
  const voteAt = (ms: number) =>
    voteOnLimits(state(), keyOf(world, 0), motion, world.rules, { height: 1, timeMs: timeMs + ms });
  expect([voteBurst.pauseMs - 1, voteBurst.pauseMs].map(voteAt)).toEqual([
    'MOTION_TOO_OFTEN',
    null,
  ]);
});

test('a vote ends after seven days', () => {
  for (const [waitMs, tokens] of [
    [motionLifeMs - 60_000, 5n],
    [motionLifeMs, 0n],
  ] as const) {
    const { world, vote, issue, balance } = scene(funded());
    vote([0, 1], issue(5n));
    world.block([], { stepMs: waitMs });
    expect([vote([2], issue(5n)), balance()]).toEqual([[], tokens]);
  }
});

test('the vote of an expelled seat no longer counts', () => {
  const { world, vote, issue, balance } = scene(funded({ admits: true, tableBytes: 0 }));
  nextEpoch(world, 500);
  vote([2, 3], issue(5n));
  const expel: Action = { kind: 'expel', key: keyOf(world, 3) };
  expect(order(world, ...quorum.map((who) => acts(world, who, expel)))).toEqual([]);
  expect([vote([3, 1], issue(5n)), balance()]).toEqual([['SEAT_UNKNOWN'], 0n]);
  expect([vote([0], issue(5n)), balance()]).toEqual([[], 5n]);
});

test('a vote follows the members: a newcomer raises the quorum, and a seat that has left does not count', () => {
  const { world, vote, issue, balance } = scene(funded());
  const changeMembers = (who: number, action: Action) => {
    expect(order(world, acts(world, who, action))).toEqual([]);
    for (const _ of [0, 1, 2]) nextEpoch(world, 500);
  };
  vote([0, 3], issue(5n));
  changeMembers(10, join(world, 10));
  expect([vote([1], issue(5n)), balance()]).toEqual([[], 0n]);
  changeMembers(3, { kind: 'leave', key: keyOf(world, 3) });
  expect([vote([3, 1], issue(5n)), balance()]).toEqual([['SEAT_UNKNOWN'], 0n]);
  expect([vote([10], issue(5n)), balance()]).toEqual([[], 5n]);
});

test('an owner must pause after eight votes, and its last vote still counts', () => {
  const { world, vote, issue, balance } = scene(funded());
  expect(vote(Array(voteBurst.countMax + 1).fill(0), issue(5n))).toEqual(['MOTION_TOO_OFTEN']);
  world.block([], { stepMs: voteBurst.pauseMs - 60_000 });
  expect(vote([0], issue(6n))).toEqual(['MOTION_TOO_OFTEN']);
  expect([vote([1, 2], issue(5n)), balance()]).toEqual([[], 5n]);
  expect(vote(Array(voteBurst.countMax).fill(0), issue(5n))).toEqual([]);
  world.block([], { stepMs: voteBurst.pauseMs });
  expect(vote([0], issue(6n))).toEqual([]);
});

test('a vote makes no other action free', () => {
  const { world, issue } = scene(funded());
  const actions: Action[] = [
    { kind: 'motion', number: 1, change: issue(5n) },
    { kind: 'transfer', to: keyOf(world, 1), tokens: 1n },
  ];
  const free = { price: 0n, actions };
  expect(
    order(world, signedTransfer(world.keys.seat(0), keyOf(world, 0), world.tip, free)),
  ).toEqual(['TRANSACTION_PRICE']);
});

describe('the bounds', () => {
  const outside = ['MOTION_BOUNDS'];

  test('let one account hold all tokens, but no more', () => {
    const { world, vote, issue, balance } = scene(funded());
    const room = tokensMax - total(world.genesis.accounts.map(({ tokens }) => tokens));
    expect(vote([0], issue(room + 1n))).toEqual(outside);
    expect([vote(quorum, issue(room - 1n, 0)), vote([0], issue(2n))]).toEqual([[], outside]);
    expect([vote(quorum, issue(1n, 0)), vote([0], issue(1n))]).toEqual([[], outside]);
    const all: Action = { kind: 'transfer', to: keyOf(world, 0), tokens: balance(1) - 1n };
    expect(order(world, acts(world, 1, all))).toEqual([]);
    expect(balance(0)).toBeGreaterThan(room);
  });

  test('name the only fee of a network that has none', () => {
    const { genesis } = funded({ leastFee: 0n, contracts: 'none', epochMs: 0 });
    expect(feeBounds(genesis)).toEqual({ min: 0n, max: 0n });
  });

  test('never lower the space for tables', () => {
    const { vote, limits } = scene(funded({ admits: false, tableBytes: 100 }));
    expect([vote([0], space(99)), vote([0], space(100))]).toEqual([outside, outside]);
    expect([vote(quorum, space(2 ** 50)), limits().tableBytes]).toEqual([[], 2 ** 50]);
  });

  test.each([
    [{ leastFee: 10n }, [1n, 2_560n], [0n, 10n, 2_561n]],
    [{ leastFee: 0n }, [256n, 0n], [0n, 257n]],
    [{ leastFee: tokensMax }, [1n, tokensMax], [0n]],
    [{ leastFee: 0n, contracts: 'none', epochMs: 0 }, [], [0n, 1n]],
  ] as const)('keep the fee near that of the genesis: case %#', (genesis, within, beyond) => {
    const { vote, limits } = scene(funded(genesis));
    for (const tokens of beyond) expect(vote([0], fee(tokens))).toEqual(outside);
    for (const tokens of within)
      expect([vote(quorum, fee(tokens)), limits().leastFee]).toEqual([[], tokens]);
  });
});

test('the event of a new fee names it', () => {
  const { world, vote } = scene(funded());
  vote(quorum, fee(2n));
  expect(world.events.at(-1)).toMatchObject([{ details: { number: 1, kind: 'fee', tokens: '2' } }]);
});

test('a new fee applies from the next item, to transactions and jobs', () => {
  const { world, state, vote, signVote } = scene(funded({ leastFee: 1n }));
  const transfer = () => acts(world, 5, { kind: 'transfer', to: keyOf(world, 6), tokens: 1n });
  const votes = quorum.map((who) => signVote(who, fee(100n)));
  expect(order(world, transfer(), ...votes)).toEqual([]);
  expect(presentPrice(state(), world.rules)).toBe(100n);
  const jobRefusals = (offered: bigint) =>
    world
      .block([{ kind: 'job', signed: world.job(smallProgram, { fee: offered }) }])
      .map(({ code }) => code);
  expect([jobRefusals(99n), jobRefusals(100n)]).toEqual([['JOB_FEE_TOO_LOW'], []]);
  vote([0, 1], fee(1n));
  expect(order(world, transfer(), signVote(2, fee(1n)), transfer())).toEqual(['TRANSACTION_PRICE']);
});

test('a full table grows after a motion, and its deposit does not follow the fee', () => {
  const world = new TableWorld(4, 1, { version: 7, leastFee: 2n, admits: false, tableBytes: 0 });
  const { vote } = scene(world);
  const table = world.create();
  const edit = (key: string) => world.apply(table, [[key, 1]], { isEdit: true });
  expect(edit('a')).toBe('TABLES_FULL');
  expect([vote([0, 1], space(1_000)), edit('a')]).toEqual([[], 'TABLES_FULL']);
  expect([vote([2], space(1_000)), edit('a')]).toEqual([[], 'done']);
  const { deposit } = world.head(table);
  expect([vote(quorum, fee(1n)), edit('b'), world.head(table).deposit]).toEqual([
    [],
    'done',
    deposit,
  ]);
});

test('a full pool has room for one vote of each owner, and offers it first', () => {
  const { world, signVote, issue, balance, vote } = scene(funded());
  const pool = emptyTransactions();
  const offer = (signed: ReturnType<typeof signVote>) =>
    insertTransaction(pool, signed, true, tryTransaction(world.tip, signed, world.rules));
  const transfer: Action = { kind: 'transfer', to: keyOf(world, 6), tokens: 1n };
  for (let at = 0; at < pooledTransactionCountMax; at++)
    expect(offer(acts(world, 10 + (at % 50), transfer))).toBe('kept');
  expect([0, 0, 9, 1, 2].map((who) => offer(signVote(who, issue(5n))))).toEqual([
    'kept',
    'full',
    'full',
    'kept',
    'kept',
  ]);
  world.block(offeredTransactions(pool, world.tip).slice(0, 3));
  pruneTransactions(pool, world.tip, world.rules);
  expect([balance(), pool.reserved.motion.size]).toEqual([5n, 0]);

  // A vote that comes too late gives up its slot, which its owner needs for the next motion.
  expect(offer(signVote(3, issue(5n)))).toBe('kept');
  vote(quorum, issue(5n));
  world.block();
  pruneTransactions(pool, world.tip, world.rules);
  expect(pool.reserved.motion.size).toBe(0);
});
