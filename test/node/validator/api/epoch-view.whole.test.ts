// Goal: a node's epoch view correctly predicts which seats vote, from which epoch and until which.
// Method: owners submit requests to a full ledger. Then the requests stop, and each later epoch is
// compared with the prediction. A seat's log is checked against the epochs too.

import fc from 'fast-check';
import { expect, test } from 'vitest';
import type { EpochView } from '../../../../node/api-schema/schemas.ts';
import { epochLines, ownState, turnText } from '../../../../node/cli/connection/print-seats.ts';
import { bondsOf, epochOf, seatsOwnedBy } from '../../../../node/validator/api/epoch-view.ts';
import { openLog } from '../../../../node/validator/operator/log.ts';
import { seatWords } from '../../../../node/validator/operator/seat-log.ts';
import type { Action } from '../../../../protocol/account/transaction.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { defaultRules } from '../../../../protocol/versions.ts';
import { rounds } from '../../../support/effort.ts';
import { join, keyOf, rekey } from '../../../support/ledger/changing-world.ts';
import { signedTransfer } from '../../../support/ledger/transactions.ts';
import { hiddenWorld, type LedgerWorld } from '../../../support/ledger/world.ts';
import { viewNode } from '../../../support/nodes/view-node.ts';

// Long enough for each seat to have a block in every epoch.
const epochMs = 30_000;

/** A network with 30-second epochs, in which keys 0 to 99 each have an account. */
function changing(seats: number, version = defaultRules): LedgerWorld {
  const { keys } = hiddenWorld(seats, 3);
  const accounts = Array.from({ length: 100 }, (_, index) => ({
    ...{ key: keys.seat(index).publicKey, tokens: 1_000_000n },
  }));
  return hiddenWorld(seats, 3, { version, epochMs, leastBond: 100n, accounts });
}

let nonce = 1n;
/** Orders an account's action. Returns the error codes if it was rejected. */
function act(world: LedgerWorld, who: number, action: Action): readonly string[] {
  const keys = world.keys.seat(who);
  const more = { nonce: nonce++, actions: [action], price: 1n };
  const signed = signedTransfer(keys, keys.publicKey, world.tip, more);
  return world.block([{ kind: 'transaction', signed }]).map(({ code }) => code);
}
function nextEpoch(world: LedgerWorld): void {
  const before = world.nextRules().epoch;
  for (let block = 0; world.nextRules().epoch === before; block++) {
    expect(block).toBeLessThan(100);
    world.block();
  }
  world.block();
}
const view = (world: LedgerWorld, own: number | null = null): EpochView =>
  epochOf(
    viewNode({
      ...{ rules: world.rules, chain: world.tip },
      change: (state) => {
        const keys = own === null ? null : world.keys.seat(own);
        state.rules = { ...state.rules, keys };
      },
    }),
  );

/** The keys that vote in an epoch, as predicted by an earlier epoch view. */
function foretold({ seats }: EpochView, epoch: number): readonly string[] {
  return seats
    .filter(({ seat, joins, leaves }) => {
      const joined = joins?.epoch ?? Number.POSITIVE_INFINITY;
      const left = leaves?.epoch ?? Number.POSITIVE_INFINITY;
      if (joined > epoch && left > epoch) return seat !== null;
      return left > epoch || (joined <= epoch && joined > left);
    })
    .map(({ key }) => key)
    .sort();
}

test('law: seats start and stop voting in the predicted epochs', () => {
  const options = fc.record({
    who: fc.integer({ min: 0, max: 12 }),
    kind: fc.constantFrom('join', 'join', 'leave', 'rekey'),
    pause: fc.boolean(),
  });
  const requests = fc.array(options, { minLength: 1, maxLength: 8 });
  let changes = 0;
  fc.assert(
    fc.property(fc.integer({ min: 4, max: 6 }), requests, (seats, wanted) => {
      const world = changing(seats);
      for (const { who, kind, pause } of wanted) {
        const key = keyOf(world, who);
        if (kind === 'join') act(world, who, join(world, who));
        else if (kind === 'leave') act(world, who, { kind, key });
        else act(world, who, rekey(world, who, who + 20));
        if (pause) nextEpoch(world);
      }
      const said = view(world);
      for (let ahead = 0; ahead < 10; ahead++) {
        const rules = world.nextRules();
        const voting = rules.seats.map(({ publicKey }) => hex(publicKey)).sort();
        expect(voting, `epoch ${rules.epoch}`).toEqual(foretold(said, rules.epoch));
        if (`${voting}` !== `${foretold(said, said.number)}`) changes += 1;
        nextEpoch(world);
      }
    }),
    { numRuns: rounds(10, 3), seed: 1 },
  );
  // Without enough seat changes, the property would hold trivially.
  expect(changes).toBeGreaterThan(rounds(10, 3));
}, 60_000);

test('a bond is shown in every epoch until it is returned in the predicted epoch', () => {
  const world = changing(4, 2);
  const owner = keyOf(world, 7);
  const cursor = () => new StateCursor(world.tip.map);
  const bonds = () => bondsOf(cursor(), view(world), owner);
  /** The bond's state and return epoch, now and after each of the next `epochs` epochs. */
  const watch = (epochs: number): readonly string[] =>
    Array.from({ length: epochs + 1 }, (_, at) => {
      if (at > 0) nextEpoch(world);
      const staked = bonds().reduce((sum, { tokens }) => sum + BigInt(tokens), 0n);
      // Balance and bonds add up, apart from the fees of at most three transactions.
      expect(1_000_000n - cursor().tokens(owner) - staked).toBeLessThanOrEqual(3n);
      return bonds()
        .map(({ state, returns }) => `${state} ${returns?.epoch}`)
        .join();
    });
  act(world, 7, join(world, 7, 1_234n));
  expect(watch(2)).toEqual(['joining undefined', 'joining undefined', 'staked undefined']);
  expect(bonds()).toMatchObject([{ key: hex(owner), tokens: '1234' }]);
  expect(bondsOf(cursor(), view(world), keyOf(world, 8))).toEqual([]);
  act(world, 7, rekey(world, 7, 27));
  expect(watch(2)).toEqual(['staked undefined', 'joining undefined', 'staked undefined']);
  expect(act(world, 7, { kind: 'leave', key: keyOf(world, 27) })).toEqual([]);
  expect(watch(4)).toEqual(['leaving 8', 'leaving 8', 'held 8', 'held 8', '']);
  expect(view(world).number).toBe(8);
});

test('a node reports the state of its own seat from joining to leaving', () => {
  const lines: { msg: string; epoch?: number; seat?: number }[] = [];
  const log = openLog('info', { write: (text) => lines.push(JSON.parse(text)) });
  const words = seatWords(log);
  const world = changing(4);
  const look = () => {
    words(view(world, 7));
    words(view(world, 7));
    return { ...ownState(view(world, 7)), told: lines.splice(0) };
  };
  expect(look()).toMatchObject({
    state: 'unseated',
    told: [{ msg: 'no seat: this node only observes' }],
  });
  expect(act(world, 7, join(world, 7, 500n))).toEqual([]);
  expect(look()).toMatchObject({ state: 'joining', told: [{ epoch: 2 }] });
  expect(ownState(view(world, 8)).state).toBe('unseated');
  expect(ownState(view(world)).state).toBe('observer');
  nextEpoch(world);
  expect(look()).toMatchObject({ state: 'joining', told: [{ epoch: 2 }] });
  nextEpoch(world);
  expect(look()).toMatchObject({ state: 'voting', told: [{ epoch: 2, seat: 4 }] });
  const { stake, leastBond, number, ends, seats } = view(world);
  expect({ stake, leastBond, number }).toEqual({
    ...{ stake: { seats: 2, tokens: '0' }, leastBond: '100', number: 2 },
  });
  expect(seatsOwnedBy(view(world), keyOf(world, 7))).toEqual([seats[4]]);
  expect(Date.parse(ends!)).toBeGreaterThan(world.tip.header.timeMs);
  expect(epochLines(view(world, 7)).join('\n')).toMatch(
    /4 +[0-9a-f]{12} \(this node\) +its own key +500/,
  );
  expect(act(world, 7, { kind: 'leave', key: keyOf(world, 7) })).toEqual([]);
  expect(look()).toMatchObject({ state: 'leaving', told: [{ seat: 4 }, { epoch: 4 }] });
  nextEpoch(world);
  expect(look().told).toHaveLength(2);
  nextEpoch(world);
  const { state, told } = look();
  expect([state, told.length, told[0]?.msg]).toEqual([
    'unseated',
    1,
    expect.stringMatching(/ended/),
  ]);
  nextEpoch(world);
  expect(look().told).toEqual([]);
});

test('shows that a seat cannot leave yet, and prints no epoch for a network without epochs', () => {
  const world = changing(4);
  expect(act(world, 1, { kind: 'leave', key: keyOf(world, 1) })).toEqual([]);
  const { leaves } = view(world).seats[1]!;
  expect(leaves).toEqual({ epoch: null, time: null });
  expect(turnText(leaves!)).toBe('once another seat joins');
  const soon = { epoch: 7, time: '2031-05-01T12:00:00.000Z' };
  expect(turnText(soon, Date.parse('2031-05-01T11:59:00Z'))).toBe(
    'with epoch 7, in about 60 s (12:00:00Z)',
  );
  const fixed = view(hiddenWorld(4, 3));
  expect(fixed).toMatchObject({ number: 0, ends: null, lengthMs: 0 });
  expect(fixed.seats.map(({ seat }) => seat)).toEqual([0, 1, 2, 3]);
  expect(epochLines(fixed)).toEqual([]);
});
