// Goal: only a quorum expels a seat or requires admission, the target cannot escape, and a quorum remains.
// Method: transactions on a bare ledger. The gate of a closed network follows it, or starts from its state.
import { expect, test } from 'vitest';
import { createMembership } from '../../../../node/validator/runtime/members.ts';
import type { Action } from '../../../../protocol/account/transaction.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { admissions } from '../../../../protocol/ledger/epochs/admission.ts';
import {
  motionCountMax,
  motionLifeMs,
  motionStore,
} from '../../../../protocol/ledger/epochs/motion-store.ts';
import { motionCounts, pruneMotions } from '../../../../protocol/ledger/epochs/motions.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import {
  acts,
  changing,
  funds,
  join,
  keyOf,
  nextEpoch,
  order,
  rekey,
} from '../../../support/ledger/changing-world.ts';
import { hiddenWorld, type LedgerWorld } from '../../../support/ledger/world.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine(
  'epochs',
  linesElsewhere('epochs', [
    [50, 56],
    [77, 78],
  ]),
);

const restrict: Action = { kind: 'restrict' };
const joinPrice = 5n;
const upTo = (count: number) => [...Array(count).keys()];

const termsOf = ({ tip, rules }: LedgerWorld, laterMs = 0) => ({
  timeMs: tip.header.timeMs + laterMs,
  features: rules.features,
});

function scene(seats: number, { isRestricted = true, version = 5 } = {}) {
  const world = changing(seats, 3, version);
  const key = (who: number) => keyOf(world, who);
  const state = () => new StateCursor(world.tip.map);
  const send = (owners: number[], action: Action) =>
    order(world, ...owners.map((who) => acts(world, who, action)));
  const succeed = (owners: number[], action: Action) => expect(send(owners, action)).toEqual([]);
  const on = (kind: 'expel' | 'admit' | 'leave', who: number): Action => ({ kind, key: key(who) });
  const entrust = (who: number, to: number): Action => ({
    kind: 'entrust',
    key: key(who),
    to: key(to),
  });
  const epochs = (count: number) => {
    for (const _ of upTo(count)) nextEpoch(world, 500);
  };
  const newGate = () =>
    createMembership({
      keys: null,
      genesis: world.genesis,
      guests: [],
      refuse: [],
      trusted: undefined,
      successions: [],
      saveSuccessions: () => {},
    });
  const running = newGate();
  const role = (who: number) => {
    const roles = [running, newGate()].map((gate) => {
      gate.follow(world.tip);
      return gate.roleOf('peer', hex(key(who)));
    });
    expect(roles[1]).toBe(roles[0]);
    return roles[0];
  };
  const seated = () =>
    world
      .nextRules()
      .seats.map(({ publicKey }) => upTo(20).find((who) => hex(key(who)) === hex(publicKey)));
  const votes = (who: number) => motionCounts(state(), termsOf(world)).get(hex(key(who))) ?? 0;
  if (isRestricted) succeed(upTo(seats), restrict);
  epochs(1);
  return { world, key, state, send, succeed, on, entrust, epochs, role, seated, votes };
}

test('motions need rules 5 and epochs', () => {
  const { world, send, on } = scene(4, { isRestricted: false, version: 4 });
  const fixed = hiddenWorld(4, 3, { version: 5, accounts: world.genesis.accounts });
  for (const action of [restrict, on('expel', 3)]) {
    expect(send([0], action)).toEqual(['TRANSACTION_UNSUPPORTED']);
    expect(order(fixed, acts(fixed, 0, action))).toEqual(['SEATS_FIXED']);
  }
});

test('a quorum requires admission, also of candidates that are already waiting', () => {
  const { world, key, state, send, succeed, on } = scene(4, { isRestricted: false });
  expect(send([0, 1, 1, 9], restrict)).toEqual(['SEAT_UNKNOWN']);
  expect(send([0], on('expel', 3))).toEqual(['SEATS_OPEN']);
  succeed([10], join(world, 10));
  succeed([2], restrict);
  expect([state().changes(), state().tokens(key(10))]).toEqual([[], funds - joinPrice]);
  expect(send([10], join(world, 10))).toEqual(['SEAT_NOT_ADMITTED']);
  succeed([0, 1, 2], on('admit', 10));
  succeed([10], join(world, 10));
  succeed([0, 1, 2], restrict);
  expect([state().changes().length, motionStore(state()).motions.get()]).toEqual([1, null]);
});

test('one of four is refused at once, loses its rights, and stays until it is replaced', () => {
  const { world, state, send, succeed, on, entrust, epochs, role, seated, votes } = scene(4);
  expect(send([0], on('expel', 9))).toEqual(['SEAT_UNKNOWN']);
  succeed([3], on('expel', 0));
  succeed([0, 1, 3], on('admit', 10));
  succeed([0, 1, 1], on('expel', 3));
  expect([role(3), role(10), votes(3), votes(0)]).toEqual(['member', 'member', 2, 1]);
  succeed([2, 2], on('expel', 3));
  expect([role(3), role(10), votes(3), votes(0)]).toEqual(['refused', 'stranger', 0, 0]);
  epochs(4);
  for (const action of [rekey(world, 3, 11), entrust(3, 11), on('leave', 3)])
    expect(send([3], action)).toEqual(['SEAT_EXPELLED']);
  for (const action of [on('expel', 0), on('admit', 10)])
    expect(send([3], action)).toEqual(['SEAT_UNKNOWN']);
  expect([role(3), seated()]).toEqual(['refused', [0, 1, 2, 3]]);
  succeed([2], on('admit', 10));
  succeed([10], join(world, 10));
  epochs(2);
  expect([role(3), seated()]).toEqual(['refused', [0, 1, 2, 10]]);
  epochs(2);
  const { motions, expelled } = motionStore(state());
  expect([role(3), motions.get(), expelled.get()]).toEqual(['stranger', null, []]);
  expect(send([3], join(world, 3))).toEqual(['SEAT_NOT_ADMITTED']);
});

test('votes follow a seat to another owner and through many keys', () => {
  const { world, succeed, on, entrust, epochs, role, seated } = scene(5);
  succeed([0], on('expel', 4));
  succeed([4], entrust(4, 9));
  for (const [from, to, wait] of [
    [4, 10, 4],
    [10, 11, 1],
    [11, 12, 1],
    [12, 13, 0],
  ] as const) {
    succeed([9], rekey(world, from, to, 9));
    epochs(wait);
  }
  succeed(upTo(4), on('admit', 13));
  succeed([1], on('expel', 10));
  succeed([1, 2], on('expel', 13));
  expect([10, 11, 12, 13].map(role)).toEqual(Array(4).fill('member'));
  succeed([3], on('expel', 11));
  expect([10, 11, 12, 13].map(role)).toEqual(['refused', 'refused', 'refused', 'stranger']);
  epochs(2);
  expect(seated()).toEqual(upTo(4));
});

test.each([true, false])('a seat leaves during the vote, which then passes: %s', (passes) => {
  const { state, succeed, on, epochs, role } = scene(5);
  succeed([0, 1], on('expel', 4));
  succeed([4], on('leave', 4));
  epochs(2);
  if (passes) succeed([2], on('expel', 4));
  expect(role(4)).toBe(passes ? 'refused' : 'member');
  epochs(2);
  expect([role(4), motionStore(state()).motions.get()]).toEqual(['stranger', null]);
});

test('a second expulsion waits until the first seat has ended', () => {
  const { send, succeed, on, epochs, role } = scene(6);
  succeed(upTo(5), on('expel', 5));
  expect(send(upTo(5), on('expel', 4))).toEqual(['SEAT_NEEDED']);
  epochs(1);
  expect([send([0], on('expel', 4)), role(4)]).toEqual([['SEAT_NEEDED'], 'member']);
  epochs(1);
  succeed([0], on('expel', 4));
  expect(role(4)).toBe('refused');
});

test('an expulsion does not rely on a newcomer, goes before other departures, and returns the bond', () => {
  const { world, key, state, send, succeed, on, epochs, seated } = scene(4);
  succeed(upTo(3), on('admit', 10));
  succeed([10], join(world, 10));
  epochs(1);
  expect(send([0, 1, 2, 10], on('expel', 3))).toEqual(['SEAT_NEEDED']);
  succeed([0], on('leave', 0));
  succeed(upTo(4), on('expel', 10));
  epochs(4);
  expect([seated(), state().tokens(key(10))]).toEqual([upTo(4), funds - joinPrice]);
});

test('a vote counts current seats, and ends after seven days or eight later votes', () => {
  const { world, state, succeed, on, entrust, votes } = scene(10);
  succeed([0, 1], on('expel', 9));
  const isKeptAfter = (ms: number) => {
    const cursor = state();
    pruneMotions(cursor, termsOf(world, ms));
    return motionStore(cursor).motions.get() !== null;
  };
  expect([motionLifeMs - 1, motionLifeMs].map(isKeptAfter)).toEqual([true, false]);
  for (const who of [1, 2]) succeed([who], entrust(who, 0));
  order(world, ...upTo(motionCountMax - 1).map((who) => acts(world, 0, on('expel', who))));
  expect(votes(9)).toBe(3);
  succeed([0], on('expel', 8));
  expect(votes(9)).toBe(0);
});

test.each([
  [5, Array(3).fill('SEAT_UNKNOWN'), 'member', []],
  [6, [], 'stranger', ['SEAT_NOT_ADMITTED']],
])('with rules %i, a quorum votes against an admitted key', (version, refusals, after, joining) => {
  const { world, send, succeed, on, role } = scene(4, { version });
  for (const who of [10, 11]) succeed(upTo(4), on('admit', who));
  expect(send(upTo(3), on('expel', 10))).toEqual(refusals);
  expect([role(10), role(11)]).toEqual([after, 'member']);
  expect(send([10], join(world, 10))).toEqual(joining);
});

test.each([
  [5, Array(3).fill('SEAT_UNKNOWN'), 'member', 100n, [0, 1, 2, 3, 10]],
  [6, [], 'stranger', 0n, [0, 1, 2, 3, 11]],
])(
  'with rules %i, a quorum votes against a waiting key',
  (version, refusals, after, bond, next) => {
    const { world, key, state, send, succeed, on, epochs, role, seated } = scene(4, { version });
    for (const who of [10, 11]) {
      succeed(upTo(3), on('admit', who));
      succeed([9], join(world, who, 100n, 9));
    }
    const before = state().tokens(key(9));
    expect(send(upTo(3), on('expel', 10))).toEqual(refusals);
    expect([role(10), role(11), state().tokens(key(9))]).toEqual([
      after,
      'member',
      before + 100n - bond,
    ]);
    epochs(2);
    expect(seated()).toEqual(next);
  },
);

test('a newcomer stays without a quorum, and its votes follow it into its seat', () => {
  const { world, succeed, on, epochs, role, votes } = scene(4, { version: 6 });
  succeed(upTo(3), on('admit', 10));
  succeed([0], on('expel', 10));
  epochs(1);
  succeed([10], join(world, 10));
  succeed([1, 1], on('expel', 10));
  epochs(1);
  succeed([2], on('expel', 10));
  expect([role(10), votes(10)]).toEqual(['member', 3]);
  succeed([3], on('expel', 10));
  expect(role(10)).toBe('refused');
});

test('an expelled newcomer leaves nothing behind, and can be admitted again', () => {
  const { world, state, send, succeed, on, epochs, role, seated, votes } = scene(4, { version: 6 });
  succeed([3], on('admit', 10));
  succeed(upTo(3), on('expel', 10));
  const { motions, expelled } = motionStore(state());
  expect([motions.get(), expelled.get(), admissions(state()).get()]).toEqual([null, null, null]);
  expect(send([3], on('expel', 10))).toEqual(['SEAT_UNKNOWN']);
  succeed(upTo(3), on('admit', 10));
  expect([role(10), votes(10)]).toEqual(['member', 0]);
  succeed([10], join(world, 10));
  epochs(2);
  expect(seated()).toEqual([0, 1, 2, 3, 10]);
});

test('admitting the key of a member does not make it a newcomer', () => {
  const { succeed, on, role } = scene(4, { version: 6 });
  succeed([3], on('admit', 3));
  succeed(upTo(3), on('expel', 3));
  expect(role(3)).toBe('refused');
});
