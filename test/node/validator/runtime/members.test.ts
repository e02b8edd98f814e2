// Goal: a closed node admits exactly the keys that its stored state or its trust file vouches for.
// Method: states that are edited by hand, one for each way to become or stop being a member.
import { expect, test } from 'vitest';
import { nativeSuite } from '../../../../node/base/crypto.ts';
import {
  createMembership,
  type MemberOptions,
} from '../../../../node/validator/runtime/members.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { genesisChain, ledgerRules } from '../../../../protocol/ledger/chain.ts';
import { contractsOf } from '../../../../protocol/ledger/contract-calls.ts';
import { admissions } from '../../../../protocol/ledger/epochs/admission.ts';
import { motionStore } from '../../../../protocol/ledger/epochs/motion-store.ts';
import { seatSetHash } from '../../../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { devGenesis, devSeat } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../../protocol/versions.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine('network', linesElsewhere('network', [[108, 109]]));

const base = devGenesis({ seats: 4, nonce: new Uint8Array(32), timeMs: 0, version: defaultRules });
const key = (at: number) => devSeat(at).publicKey;
type Edit = (cursor: StateCursor) => void;

function scene(options: Partial<MemberOptions> = {}, epochMs = 60_000) {
  const genesis = { ...base, epochMs };
  const gate = createMembership({
    keys: null,
    genesis,
    guests: ['guest'],
    refuse: [],
    trusted: undefined,
    successions: [],
    saveSuccessions: () => {},
    ...options,
  });
  const first = genesisChain(ledgerRules(genesis, nativeSuite, contractsOf(genesis)));
  const follow = (edit: Edit, epoch = 0) => {
    const cursor = new StateCursor(first.map);
    edit(cursor);
    gate.follow({ ...first, header: { ...first.header, epoch }, map: cursor.finish() });
  };
  gate.follow(first);
  const members = () =>
    [0, 1, 2, 3, 4, 5].filter((at) => gate.roleOf('peer', hex(key(at))) === 'member').join('');
  return { gate, follow, members };
}

const approved =
  (count: number): Edit =>
  (cursor) =>
    admissions(cursor).set(
      Array.from({ length: count }, (_, at) => ({ owner: key(at), keys: [key(4)] })),
    );
const rekeyed: Edit = (cursor) =>
  cursor.setChanges([{ kind: 'rekey', key: key(3), seat: devSeat(4) }]);
const joining: Edit = (cursor) =>
  cursor.setChanges([
    { kind: 'join', member: { ...cursor.members()[0]!, seat: devSeat(4), owner: key(5) } },
  ]);
const replaced =
  (...numbers: number[]): Edit =>
  (cursor) => {
    const seats = numbers.map(devSeat);
    cursor.setSeats(seatSetHash(9, seats), seats);
    cursor.setSets([{ seats: seatSetHash(9, seats), epoch: 9 }]);
    cursor.setMembers(cursor.members().map((one, at) => ({ ...one, seat: seats[at]! })));
  };

test.each([
  ['two approvals', approved(2), [], '0123'],
  ['a quorum of approvals', approved(3), [], '01234'],
  ['a pending join', joining, [], '01234'],
  ['a join by a refused owner', joining, [5], '0123'],
  ['a pending change of keys', rekeyed, [], '01234'],
  ['new keys of a refused founder', rekeyed, [3], '012'],
  ['a replaced seat', replaced(0, 1, 2, 4), [], '0124'],
])('the members after %s', (_, edit, refused, expected) => {
  const { follow, members } = scene({ refuse: refused.map((at) => hex(key(at))) });
  expect(members()).not.toContain('4');
  follow(edit);
  expect(members()).toBe(expected);
});

test('after an expulsion, a seat set that only a job keeps admits nobody', () => {
  const { follow, members } = scene();
  const kept: Edit = (cursor) => {
    const old = cursor.sets();
    replaced(0, 1, 2, 4)(cursor);
    cursor.setSets([...old, ...cursor.sets()]);
    cursor.setEpoch({ ...cursor.epoch()!, number: 8 });
  };
  follow(kept);
  expect(members()).toBe('01234');
  follow((cursor) => {
    kept(cursor);
    motionStore(cursor).expelled.set([]);
  });
  expect(members()).toBe('0124');
});

test('fixed seats are members, and a refusal overrides an invitation', () => {
  const { gate, members } = scene({ refuse: [hex(key(3))] }, 0);
  expect(members()).toBe('012');
  expect([
    gate.roleOf('guest', null),
    gate.roleOf('peer', null),
    gate.roleOf('guest', hex(key(3))),
  ]).toEqual(['guest', 'stranger', 'refused']);
});

test('a late node uses the seats of its trust file until its chain has them', () => {
  const seats = [0, 1, 2, 4].map(devSeat);
  const { gate, follow, members } = scene({ trusted: { after: 6, seats: seatSetHash(7, seats) } });
  for (const forged of [[], [0, 1, 2, 5]]) gate.learnSeats(forged.map(devSeat));
  expect(members()).toBe('0123');
  gate.learnSeats(seats);
  follow(() => {}, 6);
  expect(members()).toBe('0124');
  follow(replaced(0, 1, 2, 5), 7);
  expect(members()).toBe('0125');
});

test('a refusal follows a seat to another owner and new keys, even after a restart', () => {
  let successions: MemberOptions['successions'] = [];
  const refuse = [hex(key(3))];
  const entrusted =
    (edit: Edit): Edit =>
    (cursor) => {
      cursor.setMembers(cursor.members().map((one) => ({ ...one, owner: key(5) })));
      edit(cursor);
    };
  const changed = entrusted(replaced(0, 1, 2, 4));
  const held: Edit = (cursor) => {
    changed(cursor);
    cursor.setBonds([{ key: key(3), heir: key(4), owner: key(5), tokens: 0n, until: 9 }]);
  };
  const membersAfter = (edit: Edit, options: Partial<MemberOptions>) => {
    const { follow, members } = scene({
      saveSuccessions: (all) => (successions = all),
      ...options,
    });
    follow(edit);
    return members();
  };
  expect(membersAfter(entrusted(rekeyed), { refuse })).toBe('012');
  expect(membersAfter(held, { refuse })).toBe('012');
  expect(membersAfter(changed, { refuse, successions })).toBe('012');
  expect(membersAfter(changed, { successions }), 'the refusal is withdrawn').toBe('0124');
});
