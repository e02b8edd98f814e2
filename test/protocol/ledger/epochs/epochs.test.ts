// Goal: seats change only as their owners request, bonds are neither lost nor created, and a seat that
// signs conflicting messages is slashed.
// Method: run complete ledgers over many epochs with random owner requests and check laws. Then test
// each rejection.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { publicSeat } from '../../../../protocol/account/seat.ts';
import type { Action } from '../../../../protocol/account/transaction.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { voteCodec, voteMessage } from '../../../../protocol/consensus/message.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { jobId } from '../../../../protocol/job/job.ts';
import {
  type SignedStatement,
  signedStatementCodec,
  statementMessage,
} from '../../../../protocol/job/statement.ts';
import {
  joinCountMax,
  type Member,
  type SeatChange,
} from '../../../../protocol/ledger/epoch-record.ts';
import { isClosed } from '../../../../protocol/ledger/epochs/epoch-change.ts';
import { changeCountMax, changeMembers } from '../../../../protocol/ledger/epochs/members.ts';
import { joinSeats } from '../../../../protocol/ledger/epochs/seat-actions.ts';
import { proposalMessage, sealedHeaderCodec } from '../../../../protocol/ledger/header.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { applyBlock, draftBlock } from '../../../../protocol/ledger/transition.ts';
import { boot, nothingKept } from '../../../../protocol/replica/boot.ts';
import { step } from '../../../../protocol/replica/replica.ts';
import { judgeGossip, judgeRules } from '../../../../protocol/replica/validate-gossip.ts';
import { rounds } from '../../../support/effort.ts';
import {
  acts,
  changing,
  epochOf,
  funds,
  join,
  keyOf,
  nextEpoch,
  order,
  rekey,
  seatOf,
} from '../../../support/ledger/changing-world.ts';
import { hiddenWorld, type LedgerWorld, smallProgram } from '../../../support/ledger/world.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine(
  'epochs',
  linesElsewhere('epochs', [
    [1, 36],
    [46, 47],
  ]),
);

const cursorOf = ({ tip }: LedgerWorld) => new StateCursor(tip.map);
/** Indices of the keys that have a seat now. */
function seated(world: LedgerWorld): readonly number[] {
  return world.nextRules().seats.map(({ publicKey }) => {
    for (let index = 0; ; index++) if (hex(keyOf(world, index)) === hex(publicKey)) return index;
  });
}
function tokensOf(world: LedgerWorld): bigint {
  const cursor = cursorOf(world);
  const bonds = [
    ...cursor.members().map(({ bond }) => bond),
    ...cursor.changes().map((one) => (one.kind === 'join' ? one.member.bond : 0n)),
    ...cursor.bonds().map(({ tokens }) => tokens),
  ];
  const accounts = world.genesis.accounts.map(({ key }) => cursor.tokens(key));
  return [...accounts, ...bonds].reduce((sum, one) => sum + one, 0n);
}

describe('a seat', () => {
  test('votes from the epoch after next, and gets its bond back two epochs after leaving', () => {
    const world = changing(4, 3, 2);
    expect(order(world, acts(world, 7, join(world, 7, 500n)))).toEqual([]);
    const start = cursorOf(world).tokens(keyOf(world, 7));
    expect(start).toBe(funds - 501n);
    nextEpoch(world);
    expect([epochOf(world), seated(world)]).toEqual([1, [0, 1, 2, 3]]);
    nextEpoch(world);
    expect([epochOf(world), seated(world)]).toEqual([2, [0, 1, 2, 3, 7]]);
    order(world, acts(world, 7, { kind: 'leave', key: keyOf(world, 7) }));
    nextEpoch(world);
    expect(seated(world)).toContain(7);
    nextEpoch(world);
    expect([epochOf(world), seated(world)]).toEqual([4, [0, 1, 2, 3]]);
    nextEpoch(world);
    expect(cursorOf(world).tokens(keyOf(world, 7))).toBe(start - 1n);
    nextEpoch(world);
    expect(cursorOf(world).tokens(keyOf(world, 7))).toBe(start + 499n);
  });

  test('that is waiting to join can withdraw and get its bond back at once', () => {
    const world = changing(4, 3, 2);
    order(world, acts(world, 7, join(world, 7, 500n)));
    expect(order(world, acts(world, 8, { kind: 'leave', key: keyOf(world, 7) }))).toEqual([
      'SEAT_UNKNOWN',
    ]);
    expect(order(world, acts(world, 7, { kind: 'leave', key: keyOf(world, 7) }))).toEqual([]);
    expect(cursorOf(world).tokens(keyOf(world, 7))).toBe(funds - 2n);
    expect(cursorOf(world).changes()).toEqual([]);
  });

  test('that is sold drops the pending requests of its former owner', () => {
    const world = changing();
    const key = keyOf(world, 1);
    order(world, acts(world, 1, rekey(world, 1, 8)));
    order(world, acts(world, 1, { kind: 'entrust', key, to: keyOf(world, 50) }));
    nextEpoch(world);
    nextEpoch(world);
    expect(seated(world)).toEqual([0, 1, 2, 3]);
  });

  test('can get a new owner, who alone can change its keys', () => {
    const world = changing();
    const key = keyOf(world, 1);
    order(world, acts(world, 1, { kind: 'entrust', key, to: keyOf(world, 50) }));
    expect(order(world, acts(world, 1, rekey(world, 1, 8)))).toEqual(['SEAT_OF_ANOTHER']);
    expect(order(world, acts(world, 50, rekey(world, 1, 8, 50)))).toEqual([]);
    nextEpoch(world);
    nextEpoch(world);
    expect(seated(world)).toEqual([0, 8, 2, 3]);
    const { seats, next } = cursorOf(world).epoch()!;
    expect(hex(seats)).toBe(hex(next));
  });

  test('that is silent is replaced by a newcomer, and stays if there is none', () => {
    const world = changing(4, 3, 2);
    const mute = (): void => {
      const before = epochOf(world);
      while (epochOf(world) === before) {
        const isMute = world.leader(world.tip.header.view + 1) === 2;
        world.block([], { skip: isMute ? 1 : 0, stepMs: 700 });
      }
    };
    mute();
    mute();
    expect(seated(world)).toEqual([0, 1, 2, 3]);
    order(world, acts(world, 9, join(world, 9)));
    mute();
    mute();
    expect(seated(world)).toEqual([0, 1, 9, 3]);
  });

  test.each([1, 2])('that changes keys every %i epochs does not block newcomers', (every) => {
    const world = changing();
    for (let [epoch, key] = [0, 2]; epoch < 6; epoch++) {
      if (epoch % every === 0) {
        order(world, acts(world, 2, rekey(world, key, 20 + epoch, 2)));
        key = 20 + epoch;
      }
      if (epoch === 1) order(world, acts(world, 9, join(world, 9)));
      nextEpoch(world, 300);
    }
    expect(seated(world)).toContain(9);
  });

  test('that was silent keeps its place if its owner replaces the keys', () => {
    const world = changing(4, 3, 2);
    const block = (...signed: ReturnType<typeof acts>[]): void => {
      const isMute = world.leader(world.tip.header.view + 1) === 2;
      const items = signed.map((one) => ({ kind: 'transaction', signed: one }) as const);
      expect(world.block(items, { skip: isMute ? 1 : 0, stepMs: 700 })).toEqual([]);
    };
    const mute = (): void => {
      const before = epochOf(world);
      while (epochOf(world) === before) block();
    };
    mute();
    mute();
    block(acts(world, 2, rekey(world, 2, 8)), acts(world, 9, join(world, 9)));
    mute();
    block(acts(world, 10, join(world, 10)));
    mute();
    expect(seated(world)).toEqual([0, 1, 8, 3]);
    // Newcomers wait until the new keys have been seen in use, and then join one after another.
    for (let epoch = 0; epoch < 6 && seated(world).length < 6; epoch++) nextEpoch(world);
    expect(seated(world)).toEqual([0, 1, 8, 3, 9, 10]);
  });
});

describe('with any requests from owners', () => {
  const options = fc.record({
    who: fc.nat({ max: 12 }),
    what: fc.constantFrom('join', 'join', 'leave', 'rekey', 'entrust'),
    other: fc.nat({ max: 24 }),
    bond: fc.bigInt(50n, 400n),
  });
  test('tokens are conserved except for prices, and few seats change at a time', () => {
    fc.assert(
      fc.property(fc.array(fc.array(options, { maxLength: 4 }), { maxLength: 8 }), (epochs) => {
        const world = changing(5, 3, 2);
        for (const requests of epochs) {
          const before = seated(world);
          const tokens = tokensOf(world);
          const signed = requests.map(({ who, what, other, bond }) => {
            const key = keyOf(world, who);
            const actions: Readonly<Record<typeof what, Action>> = {
              join: join(world, who, bond),
              leave: { kind: 'leave', key },
              rekey: rekey(world, who, other),
              entrust: { kind: 'entrust', key, to: keyOf(world, other) },
            };
            return acts(world, who, actions[what]);
          });
          const refused = order(world, ...signed).length;
          expect(tokens - tokensOf(world)).toBe(BigInt(signed.length - refused));
          nextEpoch(world);
          const after = seated(world);
          const most = changeCountMax(before.length);
          expect(after.length).toBeGreaterThanOrEqual(4);
          expect(Math.abs(after.length - before.length)).toBeLessThanOrEqual(most);
          expect(new Set(after).size).toBe(after.length);
        }
      }),
      { numRuns: rounds(25, 10) },
    );
  }, 120_000);

  test('the highest bonds join first, and the others wait', () => {
    const member = (index: number, bond: bigint): Member => {
      const key = hash('dev', 'member', index);
      return {
        seat: { publicKey: key, vrfPublicKey: key, possession: key },
        owner: key,
        bond,
        missedViews: 0,
        standsUntil: 0,
        rekeyed: false,
      };
    };
    const before = Array.from({ length: 20 }, (_, index) => member(index, 1n));
    const changes = [5n, 9n, 7n, 9n].map(
      (bond, at) => ({ kind: 'join', member: member(100 + at, bond) }) as const,
    );
    const { members, left } = changeMembers(before, changes, () => false, 9);
    const standsUntil = 19;
    const joined = [changes[1]!, changes[3]!].map(({ member: one }) => ({ ...one, standsUntil }));
    expect(members.slice(20)).toEqual(joined);
    // Seats that go silent later give up their places to them. No other seats do.
    const later = changeMembers(members, [], ({ bond }) => bond === 1n, 12);
    expect(later.members.length).toBe(20);
    expect(changeMembers(members, [], ({ bond }) => bond === 1n, 20).members.length).toBe(22);
    expect(left).toEqual([changes[2], changes[0]]);
  });
});

test('joins and leaves wait if the active seats would not make a quorum', () => {
  const member = (index: number, missedViews: number): Member => {
    const key = hash('dev', 'member', index);
    const seat = { publicKey: key, vrfPublicKey: key, possession: key };
    return { seat, owner: key, bond: 1n, missedViews, standsUntil: 0, rekeyed: false };
  };
  const newcomer = { kind: 'join', member: member(9, 1) } as const;
  const countAfter = (missed: readonly number[], change: SeatChange): number =>
    changeMembers(
      missed.map((views, at) => member(at, views)),
      [change],
      () => false,
      9,
    ).members.length;
  // Five seats have a quorum of four, and six have a quorum of five.
  expect(countAfter([0, 0, 0, 0], newcomer)).toBe(5);
  expect(countAfter([0, 0, 0, 0, 1], newcomer)).toBe(5);
  expect(countAfter([0, 0, 0, 0, 0], newcomer)).toBe(6);
  for (const kind of ['leave', 'convict'] as const) {
    const first = { kind, key: member(0, 0).seat.publicKey };
    expect(countAfter([0, 0, 0, 0, 0, 1, 1], first)).toBe(7);
    expect(countAfter([0, 0, 0, 0, 0, 0, 1], first)).toBe(6);
    // Removing a seat that is itself silent costs no votes.
    expect(countAfter([1, 0, 0, 0, 0, 0, 1], first)).toBe(6);
  }
});

test('a validator cannot sign for a seat number that it held in an earlier epoch', () => {
  const world = changing(5);
  order(world, acts(world, 2, { kind: 'leave', key: keyOf(world, 2) }));
  nextEpoch(world);
  nextEpoch(world);
  expect(seated(world)).toEqual([0, 1, 3, 4]);
  const jobs = Array.from({ length: 6 }, () => world.job(smallProgram, { subtasks: 2 }));
  world.block(jobs.map((signed) => ({ kind: 'job', signed })));
  world.block();
  const honest = world.due().find(({ statement }) => statement.seat === 3);
  if (honest?.statement.kind !== 'commit') throw new Error('six jobs draw each of four seats');
  const { tip, rules } = world;
  const now = tip.header.timeMs;
  const paces = { repeatMs: 1_000, retryMs: 200, standstillMs: 3_000 };
  const finalCertificate = world.certificate(tip.header.height);
  const kept = { ...nothingKept, final: tip, finalCertificate, jobs };
  let { state } = boot({ ledger: rules, seat: null, keys: null, ...paces }, kept, now);
  const hear = (signed: SignedStatement): number => {
    const bytes = signedStatementCodec.encode(signed);
    expect(judgeGossip('statements', bytes, judgeRules(state)).verdict).toBe('accept');
    state = step(state, { kind: 'heard', now, topic: 'statements', bytes, from: 'peer' }).state;
    return state.pool.statements.size;
  };
  for (const name of ['one', 'another']) {
    const statement = { ...honest.statement, digest: hash('dev', name) };
    const message = statementMessage(statement, rules.network);
    expect(hear({ statement, signature: world.keys.seat(3).sign(message) })).toBe(0);
  }
  expect(hear(honest)).toBe(1);
});

describe('the ledger rejects', () => {
  test('changes by non-owners, bonds that are too low, and keys that are in use', () => {
    const world = changing();
    const code = (who: number, action: Action) => order(world, acts(world, who, action))[0];
    expect(code(7, join(world, 7, 99n))).toBe('SEAT_BOND_TOO_LOW');
    expect(code(7, join(world, 7, funds))).toBe('TRANSACTION_TOKENS');
    expect(code(7, join(world, 1, 100n, 7))).toBe('SEAT_KEY_USED');
    expect(code(7, { kind: 'leave', key: keyOf(world, 7) })).toBe('SEAT_UNKNOWN');
    expect(code(7, { kind: 'leave', key: keyOf(world, 1) })).toBe('SEAT_OF_ANOTHER');
    const stolen = { ...seatOf(world, 7), possession: seatOf(world, 9).possession };
    expect(code(7, { ...join(world, 7), seat: stolen })).toBe('SEAT_KEY_NOT_POSSESSED');
    expect(order(world, acts(world, 7, join(world, 7), join(world, 8)))).toEqual([
      'TRANSACTION_SEATS',
    ]);
    const fixed = hiddenWorld(4, 3, { accounts: world.genesis.accounts });
    expect(order(fixed, acts(fixed, 7, join(fixed, 7)))).toEqual(['SEATS_FIXED']);
    expect(order(fixed, acts(fixed, 1, { kind: 'leave', key: keyOf(fixed, 1) }))).toEqual([
      'SEATS_FIXED',
    ]);
  });

  test('a key offered to a different owner, or paired with a different VRF key', () => {
    const world = changing();
    const code = (who: number, action: Action) => order(world, acts(world, who, action))[0];
    const seen = join(world, 7);
    expect(code(8, seen)).toBe('SEAT_WITHOUT_CONSENT');
    expect(code(1, rekey(world, 1, 7, 7))).toBe('SEAT_WITHOUT_CONSENT');
    const seat = publicSeat({ ...world.keys.seat(8), publicKey: keyOf(world, 7) });
    expect(code(7, { ...seen, seat })).toBe('SEAT_WITHOUT_CONSENT');
    expect(order(world, acts(world, 7, seen))).toEqual([]);
  });

  test('a newcomer when the queue is full, unless it outbids a waiting one', () => {
    const world = changing(4, 3, 2);
    for (let at = 0; at < joinCountMax; at += 16) {
      const some = Array.from({ length: 16 }, (_, one) => 10 + at + one);
      expect(order(world, ...some.map((who) => acts(world, who, join(world, who, 200n))))).toEqual(
        [],
      );
    }
    expect(order(world, acts(world, 90, join(world, 90, 200n)))).toEqual(['SEATS_FULL']);
    expect(order(world, acts(world, 90, join(world, 90, 201n)))).toEqual([]);
    // The last of the other newcomers gets its bond back.
    expect(cursorOf(world).tokens(keyOf(world, 9 + joinCountMax))).toBe(funds - 1n);
    expect(cursorOf(world).changes().length).toBe(joinCountMax);
  });

  test('a newcomer that does not outbid the lowest bond, wherever it is in the queue', () => {
    const world = changing(4, 3, 2);
    const cursor = cursorOf(world);
    const bid = (who: number, bond: bigint) =>
      joinSeats(cursor, keyOf(world, who), join(world, who, bond), world.rules);
    const lowest = 30;
    for (let who = 10; who < 10 + joinCountMax; who++)
      expect(bid(who, who === lowest ? 150n : 200n)).toBe(null);
    expect([bid(90, 150n), bid(90, 151n)]).toEqual(['SEATS_FULL', null]);
    const staked = [lowest, 9 + joinCountMax, 90].map(
      (who) => funds - cursor.tokens(keyOf(world, who)),
    );
    expect(staked).toEqual([0n, 200n, 151n]);
  });

  test('a bond above the balance, but not a bond of the whole balance', () => {
    const world = changing(4, 3, 2);
    const bid = (bond: bigint) => order(world, acts(world, 10, join(world, 10, bond)));
    // The transaction itself costs one token.
    expect([bid(funds), bid(funds - 1n)]).toEqual([['TRANSACTION_TOKENS'], []]);
    expect(cursorOf(world).tokens(keyOf(world, 10))).toBe(0n);
  });

  test('a job in the block that closes the epoch, but lets earlier jobs finish', () => {
    const world = changing();
    const job = { kind: 'job', signed: world.job(smallProgram) } as const;
    expect(world.block([job], { stepMs: 4_000 })).toEqual([]);
    while (cursorOf(world).epoch()!.endMs > world.tip.header.timeMs + 4_000) world.block();
    const late = { kind: 'job', signed: world.job(smallProgram) } as const;
    expect(world.block([late], { stepMs: 4_000 })[0]?.code).toBe('BLOCK_ENDS_EPOCH');
    expect(isClosed(world.tip)).toBe(true);
    // The job that was drawn earlier continues with its seats.
    const id = jobId(job.signed.job);
    for (let block = 0; world.record(id)!.ended === null; block++) {
      expect(block).toBeLessThan(60);
      world.block(world.due().map((signed) => ({ kind: 'statement', signed })));
    }
    expect(world.record(id)!.state).toBe('settled');
  });

  test("a block after the epoch's end that changes the state or skips an epoch", () => {
    const world = changing();
    while (!isClosed(world.tip)) world.block();
    const { tip, rules } = world;
    const view = tip.header.view + 1;
    const seal = world.seal(rules, view);
    const draft = draftBlock(tip, seal, [], rules);
    const above = applyBlock(tip, draft.header, draft.items, rules);
    expect(above.ok && isClosed(above.chain)).toBe(true);
    const code = (header: typeof draft.header, items: readonly Uint8Array[] = []) => {
      const applied = applyBlock(tip, header, items, rules);
      return applied.ok ? null : applied.code;
    };
    const wrong = { ...draft.header, stateRoot: hash('dev', 'another state') };
    expect(code(wrong)).toBe('BLOCK_AFTER_EPOCH');
    expect(code({ ...draft.header, epoch: 2 })).toBe('BLOCK_NOT_A_CHILD');
  });
});

test('a statement from an unknown signer is ignored, or rejected if seats are fixed', () => {
  const verdicts = [changing(), hiddenWorld(4, 3)].map((world) => {
    world.block([{ kind: 'job', signed: world.job(smallProgram) }]);
    world.block();
    const [one] = world.due();
    const judge = (signature: Uint8Array) =>
      judgeGossip('statements', signedStatementCodec.encode({ ...one!, signature }), world.rules);
    expect(judge(one!.signature).verdict).toBe('accept');
    return judge(new Uint8Array(64)).verdict;
  });
  expect(verdicts).toEqual(['ignore', 'reject']);
});

describe('evidence', () => {
  const votesOf = (world: LedgerWorld, index: number, epoch = 0, seat = index): Action => {
    const { network } = world.rules;
    const both = ['one', 'another'].map((name) => {
      const subject = { kind: 'notar', epoch, view: 9, block: hash('dev', name) } as const;
      const signature = world.keys.seat(index).sign(voteMessage(network, subject, seat));
      return voteCodec.encode({ ...subject, seat, signature });
    });
    return { kind: 'accuse', about: 'votes', first: both[0]!, second: both[1]! };
  };

  test('slashes the bond, removes the seat, rewards the accuser, and counts once', () => {
    const world = changing(5);
    order(world, acts(world, 7, join(world, 7, 1_000n)));
    nextEpoch(world);
    nextEpoch(world);
    expect(seated(world)).toEqual([0, 1, 2, 3, 4, 7]);
    const before = cursorOf(world).tokens(keyOf(world, 60));
    const own = (() => {
      const { network } = world.rules;
      const both = ['one', 'another'].map((name) => {
        const subject = { kind: 'final', epoch: 2, view: 9, block: hash('dev', name) } as const;
        const signature = world.keys.seat(7).sign(voteMessage(network, subject, 5));
        return voteCodec.encode({ ...subject, seat: 5, signature });
      });
      return { kind: 'accuse', about: 'votes', first: both[0]!, second: both[1]! } as const;
    })();
    expect(order(world, acts(world, 60, own))).toEqual([]);
    expect(cursorOf(world).tokens(keyOf(world, 60))).toBe(before + 100n);
    expect(order(world, acts(world, 61, own))).toEqual(['EVIDENCE_KNOWN']);
    nextEpoch(world);
    nextEpoch(world);
    expect(seated(world)).toEqual([0, 1, 2, 3, 4]);
    expect(order(world, acts(world, 61, own))).toEqual(['EVIDENCE_KNOWN']);
  });

  test('cannot slash a second bond, because the key is blocked until the evidence expires', () => {
    const world = changing(5);
    const accuse = () => order(world, acts(world, 60, votesOf(world, 4)));
    expect(accuse()).toEqual([]);
    const told = [1, 2, 3, 4].map(() => {
      nextEpoch(world);
      return order(world, acts(world, 4, join(world, 4)))[0];
    });
    expect(told).toEqual(['SEAT_KEY_USED', 'SEAT_KEY_USED', 'SEAT_KEY_USED', undefined]);
    nextEpoch(world);
    expect(accuse()).toHaveLength(1);
  });

  test('still applies to a seat that has changed its keys twice', () => {
    const world = changing(5);
    order(world, acts(world, 7, join(world, 7, 1_000n)));
    nextEpoch(world);
    nextEpoch(world);
    const accuse = votesOf(world, 7, 2, 5);
    expect(order(world, acts(world, 7, rekey(world, 7, 8, 7)))).toEqual([]);
    nextEpoch(world);
    expect(order(world, acts(world, 7, rekey(world, 8, 9, 7)))).toEqual([]);
    nextEpoch(world);
    const before = cursorOf(world).tokens(keyOf(world, 60));
    expect(order(world, acts(world, 60, accuse))).toEqual([]);
    expect(cursorOf(world).tokens(keyOf(world, 60))).toBe(before + 100n);
    // Changing its keys again does not save the seat.
    order(world, acts(world, 7, rekey(world, 9, 10, 7)));
    for (let epoch = 0; epoch < 3; epoch++) nextEpoch(world);
    expect(seated(world)).toEqual([0, 1, 2, 3, 4]);
  });

  test('of two commits is valid while their job is open, however many epochs have passed', () => {
    const world = changing(5);
    world.block([{ kind: 'job', signed: world.job(smallProgram, { slowItemMs: 10_000 }) }]);
    world.block();
    const [commit] = world.due();
    if (commit?.statement.kind !== 'commit') throw new Error('a drawn seat commits first');
    const other = world.sign({ ...commit.statement, digest: hash('dev', 'another commit') });
    const [first, second] = [commit, other].map((one) => signedStatementCodec.encode(one));
    order(world, acts(world, 7, join(world, 7)));
    for (let epoch = 0; epoch < 5; epoch++) nextEpoch(world);
    expect([seated(world).length, cursorOf(world).open().length]).toEqual([6, 1]);
    const accuse: Action = { kind: 'accuse', about: 'commits', first: first!, second: second! };
    expect(order(world, acts(world, 60, accuse))).toEqual([]);
  });

  test('can be two proposals or two commits, but not one message twice or an old pair', () => {
    const world = changing(5, 3, 2);
    const sealed = [1, 2].map((timeMs) => {
      const header = { ...world.tip.header, view: 3, proposer: 4, timeMs };
      return sealedHeaderCodec.encode({
        header,
        signature: world.keys.seat(4).sign(proposalMessage(header)),
      });
    });
    const about = 'proposals' as const;
    const accuse = (first = sealed[0]!, second = sealed[1]!) =>
      order(world, acts(world, 60, { kind: 'accuse', about, first, second }));
    expect(accuse(sealed[0], sealed[0])).toEqual(['EVIDENCE_INVALID']);
    expect(accuse(new Uint8Array(3))).toEqual(['EVIDENCE_INVALID']);
    expect(accuse()).toEqual([]);
    const job = world.job(smallProgram, { subtasks: 1 });
    world.block([{ kind: 'job', signed: job }]);
    world.block();
    const [commit] = world.due();
    if (commit?.statement.kind !== 'commit') throw new Error('a drawn seat commits first');
    const other = world.sign({ ...commit.statement, digest: hash('dev', 'another commit') });
    const first = signedStatementCodec.encode(commit);
    const second = signedStatementCodec.encode(other);
    const commits: Action = { kind: 'accuse', about: 'commits', first, second };
    expect(order(world, acts(world, 60, { ...commits, second: first }))).toEqual([
      'EVIDENCE_INVALID',
    ]);
    expect(order(world, acts(world, 60, commits))).toEqual([]);
    const late = votesOf(world, 1);
    for (let epoch = 0; epoch < 3; epoch++) nextEpoch(world);
    const told = order(world, acts(world, 60, late))[0];
    expect(['EVIDENCE_TOO_OLD', 'EVIDENCE_INVALID']).toContain(told);
  });
});
