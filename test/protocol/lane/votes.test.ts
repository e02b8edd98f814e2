// Goal: a hidden lane accepts no claim with fewer votes than its accept table, or K + 1, requires.
// Method: build lanes that are one vote short of a result, and then add that vote.
import { expect, test } from 'vitest';
import { laneTable } from '../../../protocol/lane/common.ts';
import { isEnough } from '../../../protocol/lane/votes.ts';
import { ratio } from '../../../protocol/ratio.ts';
import { claimOf, HiddenScene } from '../../support/lane/scene.ts';

const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

/** Seven seats, K = 2: all were silent, and each is drawn a second time. */
function reopened(): HiddenScene {
  const scene = new HiddenScene().draw(range(7)).end(1_000).draw(range(7));
  expect(scene.wave.reopened).toBe(true);
  return scene;
}

test.each([
  [2, 'LANE_CLAIM_EARLY'],
  [3, null],
])('after all seats were drawn, K = 2 and %i votes: %s', (votes, refusal) => {
  const scene = reopened();
  const claimAt = (seat: number) => claimOf(seat < votes ? 0 : 1);
  for (const seat of range(7)) expect(scene.say(scene.commit(seat, claimAt(seat)))).toBe(null);
  scene.end(2_000);
  for (const seat of range(7)) expect(scene.say(scene.name(seat, claimAt(seat)))).toBe(null);
  expect(scene.say(scene.publish(0))).toBe(refusal);
});

test('a seat that was drawn twice has one vote', () => {
  const { lane, rules } = reopened();
  expect(lane.slots.filter(({ seat }) => seat < 2)).toHaveLength(4);
  expect(isEnough(lane, rules, ({ seat }) => seat < 2)).toBe(false);
  expect(isEnough(lane, rules, ({ seat }) => seat < 3)).toBe(true);
});

test.each(['dissents', 'is silent', 'abstains'])(
  'a seat that %s raises the number of votes needed from seats drawn after it',
  (deed) => {
    const refusal = (otherPlace: 'first' | 'last', moreVotes: (raise: number) => number) => {
      const rules = { seats: 100, adversarial: 33, faulty: 33, loss: ratio(1n, 10n ** 6n) };
      const probe = new HiddenScene(rules).draw([0]);
      const { needed } = laneTable(probe.lane, probe.rules);
      expect(needed(1)).toBeGreaterThan(needed(0));
      const voters = range(needed(0) + moreVotes(needed(1) - needed(0)));
      const other = 99;
      const order = otherPlace === 'first' ? [other, ...voters] : [...voters, other];
      const scene = new HiddenScene(rules).draw(order);
      if (deed === 'dissents') scene.say(scene.commit(other, claimOf(1)));
      if (deed === 'abstains') scene.say(scene.abstain(other));
      for (const seat of voters) expect(scene.say(scene.commit(seat))).toBe(null);
      scene.end(1_000);
      for (const seat of voters) scene.say(scene.name(seat));
      if (deed === 'dissents') expect(scene.say(scene.name(other, claimOf(1)))).toBe(null);
      return scene.say(scene.publish(0));
    };
    expect(refusal('last', () => 0)).toBe(null);
    expect(refusal('first', (raise) => raise - 1)).toBe('LANE_CLAIM_EARLY');
    expect(refusal('first', (raise) => raise)).toBe(null);
  },
);

test.each([
  ['the name and its own proof', 0, 0, 2, null],
  ['the proof under another name', 1, 0, 2, 'LANE_CLAIM_EARLY'],
  ['the proof of another claim', 0, 1, 2, 'LANE_CLAIM_EARLY'],
  ['the proof of another seat', 0, 0, 1, 'LANE_CLAIM_EARLY'],
])(
  'a vote needs both name and proof: the last seat gives %s',
  (_, named, proved, prover, refusal) => {
    const scene = new HiddenScene().draw([0, 1, 2]);
    const { proof } = scene.name(prover, claimOf(proved));
    for (const kind of ['commit', 'name'] as const) {
      for (const seat of [0, 1]) scene.say(scene[kind](seat));
      expect(scene.say(scene[kind](2, claimOf(named), proof))).toBe(null);
    }
    expect(scene.say(scene.publish(0))).toBe(refusal);
  },
);
