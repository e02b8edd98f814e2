// Goal: a hidden lane closes no round too early, and accepts a claim only from a seat that voted for
// it.
// Method: drive one lane manually, and test each rule with a case that just misses it.
import { expect, test } from 'vitest';
import { claimOf, HiddenScene } from '../../support/lane/scene.ts';

const lie = claimOf(1);

test('a dissenting seat cannot publish the claim that others have the votes for', () => {
  const scene = new HiddenScene().draw([0, 1, 2, 3]);
  for (const seat of [0, 1, 2]) scene.say(scene.commit(seat));
  scene.say(scene.commit(3, lie));
  for (const seat of [0, 1, 2]) scene.say(scene.name(seat));
  expect(scene.say(scene.name(3, lie))).toBe(null);
  expect(scene.say(scene.publish(3))).toBe('LANE_CLAIM_EARLY');
  expect(scene.say(scene.publish(2))).toBe(null);
});

test('a seat with two commits does not count toward closing the commit round', () => {
  const committed = (): HiddenScene => {
    const scene = new HiddenScene().draw([0, 1, 2]);
    for (const seat of [0, 1, 2]) scene.say(scene.commit(seat));
    return scene;
  };
  const [honest, twice] = [committed(), committed()];
  expect(twice.say(twice.commit(2, lie))).toBe(null);
  expect(honest.say(honest.name(0))).toBe(null);
  expect(twice.say(twice.name(0))).toBe('LANE_REVEAL_EARLY');
});

test.each([
  [2, 3],
  [1, 6],
])(
  'with %i waves allowed and f = 5, the first wave drops a seat after %i leaders',
  (waves, least) => {
    const scene = new HiddenScene({ seats: 16, faulty: 5, waves }).draw([0, 1, 2, 3]);
    for (const seat of [0, 1, 2]) scene.say(scene.commit(seat));
    expect(scene.end(1_000, least - 1).wave.commitClose).toBe(null);
    expect(scene.end(0, least).wave.commitClose).not.toBe(null);
  },
);

test.each(['is silent', 'abstains', 'commits twice'])(
  'a round without a ripe name waits for every unopened commit, but not for a seat that %s',
  (behavior) => {
    const scene = new HiddenScene().draw([0, 1, 2, 3]);
    for (const seat of [0, 1, 2]) scene.say(scene.commit(seat, claimOf(seat)));
    if (behavior === 'abstains') scene.say(scene.abstain(3));
    if (behavior === 'commits twice')
      for (const claim of [claimOf(0), lie]) scene.say(scene.commit(3, claim));
    scene.end(1_000);
    for (const seat of [0, 1, 2]) {
      expect(scene.end().wave.closed).toBe(null);
      expect(scene.say(scene.name(seat, claimOf(seat)))).toBe(null);
    }
    expect(scene.end().wave.closed).not.toBe(null);
  },
);
