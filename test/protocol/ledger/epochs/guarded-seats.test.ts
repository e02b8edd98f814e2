// Goal: rules 4 prevent what rules 2 allow: a takeover through timed-out views, a forgery that risks no
// bond, and pay for a claim overheard after abstaining. No honest seat is penalized.
// Method: run each attack on a bare ledger of both versions. Use one replica to test who submits
// evidence.

import { describe, expect, test } from 'vitest';
import type { Action } from '../../../../protocol/account/transaction.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { voteCodec } from '../../../../protocol/consensus/message.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { jobId } from '../../../../protocol/job/job.ts';
import {
  claimName,
  claimProof,
  nameCommit,
  type SignedStatement,
  type Statement,
  signedStatementCodec,
  statementMessage,
} from '../../../../protocol/job/statement.ts';
import { admittedCountMax, admittedKeys } from '../../../../protocol/ledger/epochs/admission.ts';
import { isClosed } from '../../../../protocol/ledger/epochs/epoch-change.ts';
import {
  defaultTableBytes,
  type Genesis,
  genesisCodec,
} from '../../../../protocol/ledger/genesis.ts';
import { rulesOfLane } from '../../../../protocol/ledger/job-record.ts';
import { laneEntry } from '../../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor, stateKeys } from '../../../../protocol/ledger/state.ts';
import { faultyMax } from '../../../../protocol/params.ts';
import { earlyVotes } from '../../../../protocol/receipt/early-votes.ts';
import type { StateProof } from '../../../../protocol/receipt/state/proof.ts';
import { rankOf } from '../../../../protocol/replica/mempool.ts';
import { withOne } from '../../../../protocol/replica/pending-lanes.ts';
import { laboratory, lone, only } from '../../../simulation/lone.ts';
import { simulatedJob } from '../../../simulation/network.ts';
import {
  acts,
  changingGenesis,
  epochOf,
  funds,
  join,
  keyOf,
  nextEpoch,
  order,
  rekey,
} from '../../../support/ledger/changing-world.ts';
import { hiddenWorld, type LedgerWorld, smallProgram } from '../../../support/ledger/world.ts';
import { proofOf, resigned } from '../../../support/receipt/state-proof-scene.ts';

function worldOf(version: number, seats: number, changes: Partial<Genesis> = {}): LedgerWorld {
  return hiddenWorld(seats, 3, { ...changingGenesis(hiddenWorld(seats, 3)), version, ...changes });
}
const stateOf = (world: LedgerWorld) => new StateCursor(world.tip.map);
const convicts = (world: LedgerWorld): string[] =>
  stateOf(world)
    .changes()
    .flatMap((change) => (change.kind === 'convict' ? [hex(change.key)] : []));
const statements = (some: readonly SignedStatement[]) =>
  some.map((signed) => ({ kind: 'statement', signed }) as const);

describe("an owner of more than f seats who makes other seats' views time out", () => {
  /** The attacker has three of seven seats and adds one per epoch. Returns how many others remain. */
  function othersLeft(world: LedgerWorld, victimCount: number): number {
    const others = [3, 4, 5, 6].map((seat) => hex(keyOf(world, seat)));
    const seated = () => world.nextRules().seats.map(({ publicKey }) => hex(publicKey));
    for (let epoch = 0; epoch < 7; epoch++) {
      const [seats, rules] = [seated(), world.nextRules()];
      const left = others.filter((key) => seats.includes(key));
      expect(seats.length - left.length).toBeGreaterThan(faultyMax(seats.length));
      const victims = left.slice(0, victimCount);
      let items = [acts(world, 50, join(world, 100 + epoch, 100n, 50))];
      // Once the network has grown, the attacker need not request more seats.
      if (seats.length > 7) items = items.slice(0, left.length < 4 ? 1 : 0);
      for (let block = 0; block < 99 && epochOf(world) === epoch; block++) {
        let skip = 0;
        const next = world.tip.header.view + 1;
        while (victims.includes(seats[world.leader(next + skip, rules)]!)) skip++;
        const offered = items.splice(0).map((signed) => ({ kind: 'transaction', signed }) as const);
        world.block(offered, { skip });
      }
    }
    return others.filter((key) => seated().includes(key)).length;
  }
  const epochMs = 30_000;

  test('takes their seats under rules 2, and not under rules 4', () => {
    expect(othersLeft(worldOf(2, 7, { epochMs }), 4)).toBe(0);
    expect(othersLeft(worldOf(4, 7, { epochMs }), 4)).toBe(4);
  });

  test('still takes them one by one, unless newcomers must be admitted', () => {
    expect(othersLeft(worldOf(4, 7, { epochMs }), 1)).toBeLessThan(3);
    expect(
      othersLeft(worldOf(4, 7, { epochMs, admits: true, tableBytes: defaultTableBytes }), 1),
    ).toBe(4);
  });
});

describe('when newcomers must be admitted', () => {
  const admit = (world: LedgerWorld, owner: number, newcomer: number) =>
    acts(world, owner, { kind: 'admit', key: keyOf(world, newcomer) });
  const joins = (world: LedgerWorld, who: number, bond?: bigint) =>
    order(world, acts(world, who, join(world, who, bond)));
  const admitted = (world: LedgerWorld, who: number) =>
    admittedKeys(stateOf(world)).keys.get(hex(keyOf(world, who))) ?? 0;

  test('a quorum lets one key join, once', () => {
    const world = worldOf(4, 4, { admits: true, tableBytes: defaultTableBytes });
    expect(joins(world, 10)).toEqual(['SEAT_NOT_ADMITTED']);
    expect(order(world, admit(world, 9, 10))).toEqual(['SEAT_UNKNOWN']);
    expect(order(world, ...[0, 1, 1, 1].map((owner) => admit(world, owner, 10)))).toEqual([]);
    expect(joins(world, 10)).toEqual(['SEAT_NOT_ADMITTED']);
    order(world, admit(world, 2, 10));
    expect(joins(world, 11)).toEqual(['SEAT_NOT_ADMITTED']);
    // A rejection for another reason does not use up the admission.
    expect(joins(world, 10, 2n * funds)).toEqual(['TRANSACTION_TOKENS']);
    expect(joins(world, 10)).toEqual([]);
    expect(order(world, acts(world, 10, { kind: 'leave', key: keyOf(world, 10) }))).toEqual([]);
    expect(joins(world, 10)).toEqual(['SEAT_NOT_ADMITTED']);
  });

  test("an admission counts the owner's current seats, for the last eight keys admitted", () => {
    const world = worldOf(4, 4, { admits: true, tableBytes: defaultTableBytes });
    const entrust = (seat: number, to: number) =>
      acts(world, seat, { kind: 'entrust', key: keyOf(world, seat), to: keyOf(world, to) });
    order(world, admit(world, 0, 10), admit(world, 3, 10), entrust(1, 0), entrust(2, 0));
    expect(admitted(world, 10)).toBe(4);
    order(world, entrust(3, 9));
    expect(admitted(world, 10)).toBe(3);
    for (let more = 1; more < admittedCountMax; more++) order(world, admit(world, 0, 10 + more));
    expect(admitted(world, 10)).toBe(3);
    order(world, admit(world, 0, 30));
    expect([10, 11, 30].map((who) => admitted(world, who))).toEqual([0, 3, 3]);
  });

  test('admission applies only if the genesis enables it, which needs rules 4 and epochs', () => {
    const [open, old] = [worldOf(4, 4), worldOf(3, 4)];
    expect(order(open, admit(open, 0, 10))).toEqual(['SEATS_OPEN']);
    expect(joins(open, 10)).toEqual([]);
    expect(order(old, admit(old, 0, 10))).toEqual(['TRANSACTION_UNSUPPORTED']);
    const reread = (changes: Partial<Genesis>) => () =>
      genesisCodec.decode(
        genesisCodec.encode({
          ...open.genesis,
          admits: true,
          tableBytes: defaultTableBytes,
          ...changes,
        }),
      );
    expect(reread({})().admits).toBe(true);
    for (const changes of [{ version: 3 }, { epochMs: 0 }, { admits: false }])
      expect(reread(changes)).toThrow(/admitted|the usual one/);
  });
});

describe('votes for an epoch that has not begun', () => {
  const evidence = (world: LedgerWorld, proof: StateProof, epoch = epochOf(world)) =>
    earlyVotes(proof, world.rules, epoch, []);
  const accuse = (world: LedgerWorld, actions: readonly Action[]) =>
    order(world, ...actions.map((action) => acts(world, 60, action)));

  test('are not evidence under rules 2', () => {
    const world = worldOf(2, 4);
    world.block();
    const [forged] = evidence(world, resigned(world, { epoch: 1_000 }));
    const real = world.certificate(1);
    const second = voteCodec.encode({ ...real, seat: 0, signature: real.signatures[0]! });
    expect(accuse(world, [forged!, { ...forged!, about: 'votes', second }])).toEqual([
      'TRANSACTION_UNSUPPORTED',
      'EVIDENCE_INVALID',
    ]);
  });

  test('slash each signer under rules 4, even after a key change', () => {
    const world = worldOf(4, 4);
    order(world, acts(world, 10, join(world, 10, 500n)));
    for (let epoch = 0; epoch < 2; epoch++) nextEpoch(world);
    const signers = [1, 2, 3, 4];
    const proof = resigned(world, { epoch: 1_000 }, signers);
    order(world, acts(world, 10, rekey(world, 10, 11)));
    for (let epoch = 0; epoch < 2; epoch++) nextEpoch(world);
    const actions = evidence(world, proof);
    expect(accuse(world, actions)).toEqual([]);
    expect(convicts(world)).toEqual([1, 2, 3, 11].map((seat) => hex(keyOf(world, seat))));
    expect(stateOf(world).tokens(keyOf(world, 60))).toBe(funds + 50n);
    expect(accuse(world, actions.slice(0, 1))).toEqual(['EVIDENCE_KNOWN']);
  });

  test('slash only the key that signed them, and only for this network', () => {
    const [world, other] = [worldOf(4, 4), worldOf(4, 4, { timeMs: 1 })];
    for (const one of [world, other]) one.block();
    const [action] = evidence(world, resigned(world, { epoch: 1 }));
    const bent = [
      ...[keyOf(world, 3), keyOf(world, 0).slice(1)].map((second) => ({ ...action!, second })),
      { ...action!, first: action!.first.slice(1) },
      ...evidence(other, resigned(other, { epoch: 1 })).slice(0, 1),
    ];
    expect(accuse(world, bent)).toEqual(Array(4).fill('EVIDENCE_INVALID'));
    expect(evidence(world, resigned(other, { epoch: 1 }))).toEqual([]);
    expect(accuse(world, [action!])).toEqual([]);
  });

  test('cannot be taken from a genuine proof, in any later block', () => {
    const world = worldOf(4, 4);
    for (let block = 0; block < 20 && !isClosed(world.tip); block++) world.block();
    const closing = world.tip;
    const first = resigned(world, { epoch: 1, view: closing.header.view + 1 });
    const items = evidence(world, first, 0).map(
      (action) => ({ kind: 'transaction', signed: acts(world, 60, action) }) as const,
    );
    expect(items).toHaveLength(3);
    // The next epoch may vote once the closing block is final. Any later block of the old epoch accepts
    // no items.
    const above = world.transition.draftBlock(
      closing,
      world.seal(world.rules, 99),
      items,
      world.rules,
    );
    expect(above.items).toEqual([]);
    expect(world.block(items).map(({ code }) => code)).toEqual(Array(3).fill('EVIDENCE_INVALID'));
    for (let block = 0; block < 25; block++) {
      const all = evidence(world, proofOf(world, stateKeys.epoch()), -1);
      expect(accuse(world, all.slice(0, 1))).toEqual(['EVIDENCE_INVALID']);
    }
    expect([epochOf(world) > 2, convicts(world)]).toEqual([true, []]);
  });
});

describe('a seat that abstains, overhears the claim, and commits to it in its own block', () => {
  function idleSeat(version: number) {
    const world = worldOf(version, 7, { epochMs: 3_600_000 });
    const terms = { subtasks: 1, spare: 1, fee: 10n ** 6n, slowItemMs: 2_000 };
    const signed = world.job(smallProgram, terms);
    const job = jobId(signed.job);
    world.block([{ kind: 'job', signed }]);
    world.block();
    const laneNow = () => laneEntry(stateOf(world), job, 0).existing();
    const { seat } = laneNow().slots.at(-1)!;
    world.roles.set(seat, 'silent');
    world.block(statements(world.due()));
    const subject = { seat, job, lane: 0, wave: 0, drawId: laneNow().waves[0]!.drawId };
    const abstention = world.sign({ kind: 'abstain', ...subject, class: 'timeout' });
    // What honest seats send once they have received the abstention (R75, R76).
    const rules = rulesOfLane(job, world.record(job)!, world.genesis.parameters, 0);
    const at = { height: world.tip.header.height + 1, timeMs: world.tip.header.timeMs };
    let heard = laneNow();
    const [, ...said] = [abstention, ...world.due()].filter((one) => {
      const next = withOne(heard, rules, one, new Uint8Array(32), at);
      heard = next ?? heard;
      return next !== null;
    });
    const { claim } = said.map((one) => one.statement).find((one) => one.kind === 'publish')!;
    const name = {
      ...{ ...subject, salt: hash('dev', 1) },
      ...{ name: claimName(job, 0, claim), proof: claimProof(subject, claim) },
    };
    const commit = world.sign({ kind: 'commit', ...subject, digest: nameCommit(name) });
    const all = [commit, world.sign({ kind: 'name', ...name }), ...said];
    world.block(statements(all.sort((a, b) => rankOf(a) - rankOf(b))));
    const accuse = (...both: SignedStatement[]) => {
      const [first, second] = both.map((one) => signedStatementCodec.encode(one));
      const action = { kind: 'accuse', about: 'commits', first: first!, second: second! } as const;
      return order(world, acts(world, 60, action));
    };
    const isPaid = world.ended.at(-1)![0]!.payments.some((one) => one.seat === seat && one.tokens);
    return { world, subject, abstention, commit, accuse, isPaid };
  }

  test('is paid for no work under rules 2, and cannot be accused', () => {
    const { isPaid, accuse, abstention, commit } = idleSeat(2);
    expect([isPaid, accuse(abstention, commit)]).toEqual([true, ['EVIDENCE_INVALID']]);
  });

  test('is slashed under rules 4, by that pair of statements only', () => {
    const { world, subject, accuse, abstention, commit } = idleSeat(4);
    const abstains = (change: Partial<typeof subject>) =>
      world.sign({ kind: 'abstain', ...subject, class: 'killed', ...change });
    // A seat that abstains can be drawn again, and commit then.
    const others = [{ drawId: hash('dev', 2) }, { lane: 1 }, { seat: (subject.seat + 1) % 7 }];
    for (const change of others)
      expect(accuse(abstains(change), commit)).toEqual(['EVIDENCE_INVALID']);
    expect(accuse(abstains({}), abstention)).toEqual(['EVIDENCE_INVALID']);
    expect(accuse(commit, abstention)).toEqual([]);
    expect(convicts(world)).toEqual([hex(keyOf(world, subject.seat))]);
  });

  /** A replica at the point where a lane has drawn three of four seats. */
  function drawn(version: number) {
    const lab = laboratory(4, 1, version, { epochMs: 3_600_000, leastBond: 1n });
    const signed = simulatedJob(lab.network, lab.genesis.header, { subtasks: 1, spare: 1 });
    const ordered = lab.block(lab.genesis, 1, { items: [{ kind: 'job', signed }] });
    const draw = lab.block(ordered.chain, 2);
    const job = jobId(signed.job);
    const { slots, waves } = laneEntry(new StateCursor(draw.chain.map), job, 0).existing();
    const sign = (statement: Statement): SignedStatement => {
      const message = statementMessage(statement, lab.network.rules.network);
      return { statement, signature: lab.network.keys(statement.seat).sign(message) };
    };
    const seats = slots.map(({ seat }) => seat);
    const ours = seats.find((seat) => [1, 2, 3].every((view) => lab.leader(view) !== seat))!;
    const subject = { job, lane: 0, wave: 0, drawId: waves[0]!.drawId };
    const start = (kept: readonly SignedStatement[] = []) => {
      const replica = lone(lab, { seat: ours, kept: { statements: kept } });
      const [{ duty } = { duty: null }] = only([ordered, draw].flatMap(replica.settle), 'execute');
      return { replica, duty: duty! };
    };
    return { lab, draw, sign, subject, start, other: seats.find((seat) => seat !== ours)! };
  }

  test.each([
    [2, 0],
    [4, 1],
  ])(
    'under rules %i, a replica that saw both statements submits %i accusations',
    (version, count) => {
      const { lab, draw, sign, subject, start, other: seat } = drawn(version);
      const { replica } = start();
      const abstention = sign({ kind: 'abstain', ...subject, seat, class: 'timeout' });
      replica.hear('statements', signedStatementCodec.encode(abstention));
      const commit = sign({ kind: 'commit', ...subject, seat, digest: hash('dev', 1) });
      replica.settle(lab.block(draw.chain, 3, { items: statements([commit]) }));
      expect(replica.state().pool.transactions.own.size).toBe(count);
    },
  );

  const claim = { laneRoot: hash('dev', 1), valueCid: null, mapFuel: 1n };
  const outcomes = {
    commit: { kind: 'done', claim, inlineValue: null },
    abstain: { kind: 'local', class: 'timeout' },
  } as const;

  test.each([
    ['commit', 'abstain'],
    ['abstain', 'commit'],
  ] as const)('is never an honest seat that restarted after its %s', (before, after) => {
    const { start } = drawn(4);
    const says = (kind: keyof typeof outcomes, kept: readonly SignedStatement[]) => {
      const { replica, duty } = start(kept);
      const effects = replica.feed({ kind: 'executed', key: duty.key, outcome: outcomes[kind] });
      return only(effects, 'log-statement').map(({ signed }) => signed);
    };
    const kept = says(before, []);
    expect(kept.map(({ statement }) => statement.kind)).toEqual([before]);
    expect(says(after, kept)).toEqual([]);
    // If the disk lost the first statement, the seat does send the second.
    expect(says(after, []).map(({ statement }) => statement.kind)).toEqual([after]);
  });

  test('the duty for a version 1 job is rationed only under rules 4', () => {
    const isRationed = (version: number) => drawn(version).start().duty.isRationed;
    expect([2, 4].map(isRationed)).toEqual([undefined, true]);
  });
});
