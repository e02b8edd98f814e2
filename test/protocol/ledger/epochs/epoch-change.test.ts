// Goal: an epoch begins with the right seats and rules (G2, G3, F1 to F3), and an excused epoch makes
// no seat silent (F7).
// Method: close an epoch of a small ledger with fake keys, and vary what the next block is given.
import { expect, test } from 'vitest';
import type { Digest } from '../../../../protocol/crypto/hash.ts';
import { isClosed, rulesOnParent } from '../../../../protocol/ledger/epochs/epoch-change.ts';
import { switchedRules } from '../../../../protocol/ledger/epochs/switch.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { closeEpoch, switchItem, switchRules } from '../../../support/ledger/rules-switch.ts';
import { hiddenWorld, type LedgerWorld } from '../../../support/ledger/world.ts';

function closed(version: number): LedgerWorld {
  const world = hiddenWorld(7, 1, { version, epochMs: 10_000 });
  closeEpoch(world);
  return world;
}

/** The version of the next block with this certificate, or the code of the refusal. */
function versionWith(world: LedgerWorld, item = switchItem(world)): number | string {
  const rules = switchedRules(world.tip, item, world.nextRules());
  return typeof rules === 'string' ? rules : rules.version;
}

test("a block's epoch and leader seed do not depend on the rules that the caller holds", () => {
  const world = closed(4);
  const seeds = [world.rules.leaderSeed, world.tip.header.beacon as Digest];
  const held = [0, 1].flatMap((epoch) =>
    seeds.map((leaderSeed) => ({ ...world.rules, epoch, leaderSeed })),
  );
  for (const rules of held) {
    for (const [epoch, leaderSeed] of seeds.entries())
      expect(rulesOnParent(world.tip, epoch, rules)).toMatchObject({ epoch, leaderSeed });
    expect(rulesOnParent(world.tip, 2, rules)).toBe(null);
  }
});

test('the rules switch only when an epoch begins, to a later known version from 4 on', () => {
  const world = closed(2);
  expect(versionWith(world)).toBe(4);
  for (const version of [1, 2, 3, 99])
    expect(versionWith(world, switchItem(world, { version })), `${version}`).toBe('BLOCK_SWITCH');
  expect(versionWith(closed(4)), 'the same version').toBe('BLOCK_SWITCH');
  world.block();
  expect(versionWith(world), 'the second block').toBe('BLOCK_SWITCH');
});

test('a switch needs valid signatures of exactly six of seven seats, in ascending order', () => {
  const world = closed(3);
  const signedBy = (...seats: number[]) => switchItem(world, { seats });
  const valid = signedBy(0, 2, 3, 4, 5, 6);
  expect(versionWith(world, valid)).toBe(4);
  const invalid = {
    'too few': signedBy(0, 1, 2, 3, 4),
    'too many': signedBy(0, 1, 2, 3, 4, 5, 6),
    'a repeated seat': signedBy(0, 1, 2, 3, 4, 4),
    'out of order': signedBy(1, 0, 2, 3, 4, 5),
    'an unknown seat': signedBy(0, 1, 2, 3, 4, 7),
    'another epoch': switchItem(world, { epoch: 0 }),
    'one wrong signature': {
      ...valid,
      signers: valid.signers.with(0, { ...valid.signers[0]!, seat: 1 }),
    },
  };
  for (const [name, item] of Object.entries(invalid))
    expect(versionWith(world, item), name).toBe('BLOCK_SWITCH');
});

test('an absent seat has at most one missed view in the first two epochs after a switch', () => {
  const world = closed(3);
  switchRules(world);
  const absent = (world.tip.header.proposer + 1) % 7;
  const blockWithoutSeat = (): void => {
    let skip = 0;
    while (world.leader(world.tip.header.view + 1 + skip) === absent) skip++;
    world.block([], { skip, stepMs: 500 });
  };
  const missedAfterEpoch = (): number => {
    while (!isClosed(world.tip)) blockWithoutSeat();
    blockWithoutSeat();
    return new StateCursor(world.tip.map).members()[absent]!.missedViews;
  };
  expect([missedAfterEpoch(), missedAfterEpoch()]).toEqual([1, 1]);
  expect(missedAfterEpoch()).toBeGreaterThan(1);
});
