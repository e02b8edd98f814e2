// Goal: each of these is necessary: an epoch's leader seed, the closing block without jobs, the minimum
// of four seats, and the handover checks. For other rules, see test/simulation/epochs.long.test.ts.
// Method: seeded laws on bare ledgers hold for the real code and catch each planted bug.
import { describe, expect, test } from 'vitest';
import { hex } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import {
  epochCodec,
  type Member,
  type SeatChange,
} from '../../../../protocol/ledger/epoch-record.ts';
import { isClosed, rulesOnParent } from '../../../../protocol/ledger/epochs/epoch-change.ts';
import { changeMembers, missedViewsMax } from '../../../../protocol/ledger/epochs/members.ts';
import { seatSetHash } from '../../../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { applyBlock, draftBlock } from '../../../../protocol/ledger/transition.ts';
import { followHandovers, type Handover } from '../../../../protocol/receipt/handover.ts';
import { loadTwin } from '../../../simulation/mutant.ts';
import { chance } from '../../../simulation/random.ts';
import { loadCutFile } from '../../../support/cut-file.ts';
import {
  acts,
  changing,
  join,
  keyOf,
  nextEpoch,
  order,
  seatOf,
} from '../../../support/ledger/changing-world.ts';
import { smallProgram } from '../../../support/ledger/world.ts';

const seeds = Array.from({ length: 8 }, (_, seed) => seed);
const forAllSeeds =
  <T>(law: (seed: number, code: T) => void, code: T) =>
  (): void => {
    for (const seed of seeds) law(seed, code);
  };

describe('the end of an epoch', () => {
  const real = { applyBlock, draftBlock, rulesOnParent };

  /** Offers a job to every block while the seats change. */
  function boundaries(seed: number, code: typeof real): void {
    const { below } = chance(seed, 'boundaries');
    const world = changing(4 + below(4), seed, 2);
    world.transition = code;
    world.nextRules = () => {
      const { tip, rules } = world;
      return code.rulesOnParent(tip, tip.header.epoch + Number(isClosed(tip)), rules)!;
    };
    order(world, acts(world, 9, join(world, 9)));
    const madeFor = new Map<string, string>();
    for (let block = 0; block < 24; block++) {
      const { header: parent } = world.tip;
      const said = world.due().map((signed) => ({ kind: 'statement', signed }) as const);
      const job = { kind: 'job', signed: world.job(smallProgram) } as const;
      world.block([...said, job], { stepMs: 1_000 + below(3_000), skip: below(2) });
      const { header, map } = world.tip;
      const cursor = new StateCursor(map);
      if (header.epoch > parent.epoch)
        expect(hex(cursor.epoch()!.leaderSeed), 'leaders follow from the last beacon').toBe(
          hex(parent.beacon),
        );
      for (const id of cursor.ordered()) madeFor.set(hex(id), hex(header.seatSetHash));
      for (const id of cursor.open()) {
        const { plan } = cursor.job(id)!;
        if (plan !== null)
          expect(hex(plan.seatSetHash), 'the seats that ordered a job draw it').toBe(
            madeFor.get(hex(id)),
          );
      }
    }
    expect(new Set(madeFor.values()).size).toBeGreaterThan(1);
  }

  test('the laws hold', forAllSeeds(boundaries, real));

  test.each([
    {
      bug: 'an epoch keeps the leader seed of the one before',
      file: 'ledger/epochs/epoch-change.ts',
      text: 'epoch.next, parent.header.beacon',
      by: 'epoch.next, epoch.leaderSeed',
      law: 'leaders follow from the last beacon',
    },
    {
      bug: 'the leader seed is a hash that the last leader can grind',
      file: 'ledger/epochs/epoch-change.ts',
      text: 'epoch.next, parent.header.beacon',
      by: 'epoch.next, parent.hash',
      law: 'leaders follow from the last beacon',
    },
    {
      bug: 'a closing block orders jobs',
      file: 'ledger/jobs/order.ts',
      text: 'epoch !== null && block.timeMs >= epoch.endMs',
      by: 'false',
      law: 'the seats that ordered a job draw it',
    },
  ])('a planted bug is caught: $bug', async ({ law, ...cut }) => {
    const files = ['ledger/transition.ts', 'ledger/epochs/epoch-change.ts'];
    expect(forAllSeeds(boundaries, await loadTwin<typeof real>([cut], files))).toThrow(law);
  });
});

describe('with seats that join, leave, are slashed or go silent', () => {
  const law = 'four seats stay';

  function churn(seed: number, change: typeof changeMembers): void {
    const { below, percent } = chance(seed, 'churn');
    let count = 0;
    const member = (): Member => {
      const key = hash('dev', 'member', count++);
      const seat = { publicKey: key, vrfPublicKey: key, possession: key };
      return { seat, owner: key, bond: 1n, missedViews: 0, standsUntil: 0, rekeyed: false };
    };
    let members: readonly Member[] = Array.from({ length: 4 + below(4) }, member);
    for (let epoch = 0; epoch < 100; epoch++) {
      const { publicKey: key } = members[below(members.length)]!.seat;
      const changes: SeatChange[] = [];
      if (percent(30)) changes.push({ kind: 'join', member: member() });
      if (percent(60)) changes.push({ kind: percent(50) ? 'leave' : 'convict', key });
      const heard = members.map((one) => ({
        ...one,
        missedViews: percent(5) ? missedViewsMax : 0,
      }));
      ({ members } = change(heard, changes, ({ missedViews }) => missedViews > 0, epoch + 1));
      expect(members.length, law).toBeGreaterThanOrEqual(4);
    }
  }

  test(law, forAllSeeds(churn, changeMembers));

  test.each([
    ['the fourth seat can leave', 'members.length > seatCountMin && '],
    ['the fourth seat gives way to a stand-in', ' || members.length <= seatCountMin'],
  ])('a planted bug is caught: %s', async (_, text) => {
    const cut = { file: 'protocol/ledger/epochs/members.ts', text, by: '' };
    const twin = await loadCutFile<{ changeMembers: typeof changeMembers }>(cut);
    expect(forAllSeeds(churn, twin.changeMembers)).toThrow(law);
  });
});

describe('handovers', () => {
  /** A seat joins and leaves again. Each forgery passes all checks of a handover but one. */
  function forgeries(seed: number, follow: typeof followHandovers): void {
    const { below } = chance(seed, 'handovers');
    const world = changing(4 + below(4), seed, 2);
    for (const action of [join(world, 9), { kind: 'leave', key: keyOf(world, 9) } as const]) {
      order(world, acts(world, 9, action));
      for (let epoch = 0; epoch < 3; epoch++) nextEpoch(world);
    }
    const { network: id, suite, seats, seatSet: digest } = world.rules;
    const followed = (...some: Handover[]) => follow({ digest, seats }, some, { id, suite });
    const honest = world.handovers(world.tip.header.height);
    expect(followed(...honest)).toMatchObject([{ seats }, {}, { seats }]);
    const first = honest[0]!;
    const stranger = seatOf(world, 20 + below(20));
    const change = { left: [], came: [{ place: seats.length, seat: stranger }] };
    const next = seatSetHash(first.header.epoch + 1, [...seats, stranger]);
    const epoch = epochCodec.encode({ ...epochCodec.decode(first.epoch), next });
    const forged = {
      'a quorum signs': [{ ...first, votes: first.votes.toSpliced(below(first.votes.length), 1) }],
      'the header proves the next seats': [{ ...first, epoch, change }],
      'the seats are those of the state': [{ ...first, change }],
      'no handover counts twice': [...honest, first],
      'a change has one form': [{ ...first, change: { ...first.change, left: [4_000] } }],
    };
    for (const [law, handovers] of Object.entries(forged))
      expect(typeof followed(...handovers), law).toBe('string');
  }

  test('that are forged are rejected', forAllSeeds(forgeries, followHandovers));

  test.each([
    ['a quorum signs', 'unsigned !== null'],
    [
      'the header proves the next seats',
      '!verifyMapProof(header.stateRoot, stateKeys.epoch(), entry, epochProof)',
    ],
    [
      'the seats are those of the state',
      '!sameBytes(seatSetHash(header.epoch + 1, after), epoch.next)',
    ],
    ['no handover counts twice', '!sameBytes(header.seatSetHash, digest)'],
    [
      'a change has one form',
      '!sameBytes(changeCodec.encode(changeBetween(seats, after)), changeCodec.encode(change))',
    ],
  ])('a planted bug is caught: %s', async (law, text) => {
    const cut = { file: 'protocol/receipt/handover.ts', text, by: 'false' };
    const twin = await loadCutFile<{ followHandovers: typeof followHandovers }>(cut);
    expect(forAllSeeds(forgeries, twin.followHandovers)).toThrow(law);
  });
});
