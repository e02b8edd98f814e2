// Goal: nobody can copy a claim before it is accepted, and silence costs a lane little time.
// Method: drive one lane manually, and test each rule with a case that just misses it. Then run seeded
// lanes in which up to K seats misbehave.
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { slotVerdicts } from '../../../protocol/lane/votes.ts';
import { paidSlots } from '../../../protocol/ledger/jobs/jobs.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { claimOf, HiddenScene, truth } from '../../support/lane/scene.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('hidden', { H26: 'the ledger makes the rules of a lane: job-fault.test.ts' });

const lie = claimOf(1);

/** A lane with seats 0, 1 and 2 drawn and no statements yet. */
const drawn = (): HiddenScene => new HiddenScene().draw([0, 1, 2]);

/** All three committed; the next name closes the round. */
function committed(...claims: readonly (typeof truth)[]): HiddenScene {
  const scene = drawn();
  for (const seat of [0, 1, 2]) expect(scene.say(scene.commit(seat, claims[seat]))).toBe(null);
  return scene;
}

test('a lane that needs a quorum replaces one silent seat by all that are left', () => {
  const slotsAfter = (adversarial: number): number => {
    const first = [...Array(adversarial + 1).keys()];
    const scene = new HiddenScene({ adversarial, perLane: first.length }).draw(first);
    for (const seat of first.slice(1)) expect(scene.say(scene.commit(seat))).toBe(null);
    return scene.end(1_000).draw().lane.slots.length - first.length;
  };
  expect([slotsAfter(4), slotsAfter(2)]).toEqual([2, 1]);
});

describe('a claim', () => {
  test('is named, published and accepted in the block of the last commit', () => {
    const scene = committed();
    for (const seat of [0, 1, 2]) expect(scene.say(scene.name(seat))).toBe(null);
    expect(scene.say(scene.publish(1))).toBe(null);
    expect(scene.say(scene.publish(2))).toBe('LANE_KNOWN');
    const height = scene.height;
    scene.end();
    expect(scene.lane).toMatchObject({ outcome: 'accepted', accepted: 0, closed: height });
    expect(scene.lane.published[0]!.claim).toEqual(truth);
    expect(scene.say(scene.abstain(1))).toBe('LANE_CLOSED');
    expect(slotVerdicts(scene.lane, scene.rules)).toEqual(['agreed', 'agreed', 'agreed']);
  });

  test('cannot be published before it has enough votes', () => {
    const scene = committed();
    scene.say(scene.name(0));
    scene.say(scene.name(1));
    expect(scene.say(scene.publish(0))).toBe('LANE_CLAIM_EARLY');
    scene.say(scene.name(2));
    expect(scene.say(scene.publish(0, lie))).toBe('LANE_CLAIM_EARLY');
    const value = utf8('another value');
    expect(scene.say({ ...scene.publish(0), value })).toBe('LANE_VALUE_MISMATCH');
    const claim = { ...truth, valueCid: blobCid(value), mapFuel: 2n ** 62n };
    expect(scene.say({ ...scene.publish(0), claim, value })).toBe('LANE_VALUE_MISMATCH');
    expect(scene.say(scene.publish(0))).toBe(null);
  });

  test('gets no vote from a seat that repeats its name with a made-up proof', () => {
    const scene = drawn();
    const made = hash('dev', 'made up');
    for (const seat of [0, 1]) scene.say(scene.commit(seat));
    scene.say(scene.commit(2, truth, made));
    for (const seat of [0, 1]) scene.say(scene.name(seat));
    expect(scene.say(scene.name(2, truth, made))).toBe(null);
    expect(scene.say(scene.publish(2))).toBe('LANE_CLAIM_EARLY');
    expect(scene.say(scene.publish(0))).toBe('LANE_CLAIM_EARLY');
    // The name has enough votes, so the lane waits for a publication before it draws more seats.
    expect(scene.end(1_500).lane.waves[0]!.closed).toBe(null);
    expect(scene.end(2_000).lane.waves[0]!.closed).not.toBe(null);
    scene.draw([2, 1, 0, 3, 4, 5, 6]);
    // Of three votes that may be made up, only one counts. Three must agree, so two more are drawn.
    expect(scene.lane.slots.slice(3).map(({ seat }) => seat)).toEqual([3, 4]);
    for (const seat of [3, 4]) scene.say(scene.commit(seat));
    for (const seat of [3, 4]) scene.say(scene.name(seat));
    expect(scene.say(scene.publish(3))).toBe(null);
    expect(scene.end().lane.outcome).toBe('accepted');
    expect(slotVerdicts(scene.lane, scene.rules)).toEqual([
      'agreed',
      'agreed',
      'unproven',
      'agreed',
      'agreed',
    ]);
  });

  test('waits for a rival with enough votes, and publishing both is a contradiction', () => {
    const play = (): HiddenScene => {
      // A single vote is enough in this lane: any two answers are rivals.
      const scene = new HiddenScene({ adversarial: 0, perLane: 1 }).draw([0, 1]);
      scene.say(scene.commit(0));
      scene.say(scene.commit(1, lie));
      scene.say(scene.name(0));
      scene.say(scene.name(1, lie));
      expect(scene.say(scene.publish(0))).toBe(null);
      return scene;
    };
    const alone = play();
    expect(alone.end().lane.outcome).toBe('open');
    expect(alone.end(3_500, alone.rules.faulty).lane.outcome).toBe('open');
    expect(alone.end().lane).toMatchObject({ outcome: 'accepted', accepted: 0 });
    const both = play();
    expect(both.say(both.publish(1, lie))).toBe(null);
    expect(both.end().lane.outcome).toBe('contradiction');
  });
});

describe('a statement', () => {
  test('must come from a drawn seat and match its wave and draw', () => {
    const scene = drawn();
    const commit = scene.commit(1);
    for (const foreign of [
      { ...commit, seat: 5 },
      { ...commit, wave: 1 },
      { ...commit, drawId: hash('draw-id', 'another') },
    ])
      expect(scene.say(foreign)).toBe('LANE_NOT_DRAWN');
  });

  test('counts once as a commit, and a conflicting commit excludes its seat', () => {
    const scene = drawn();
    expect(scene.say(scene.commit(0))).toBe(null);
    expect(scene.say(scene.commit(0))).toBe('LANE_KNOWN');
    expect(scene.say(scene.abstain(0))).toBe('LANE_COMMITTED');
    expect(scene.say(scene.commit(0, lie))).toBe(null);
    expect(scene.slot(0).equivocated).toBe(true);
    expect(scene.say(scene.name(0))).toBe('LANE_EQUIVOCATED');
    expect(scene.say(scene.abstain(1))).toBe(null);
    expect(scene.say(scene.abstain(1))).toBe('LANE_KNOWN');
    expect(scene.say(scene.commit(1))).toBe('LANE_ABSTAINED');
  });

  test('that is a name must match the commit and wait until no other seat can commit', () => {
    const scene = drawn();
    scene.say(scene.commit(0));
    scene.say(scene.commit(1));
    expect(scene.say(scene.name(0))).toBe('LANE_REVEAL_EARLY');
    expect(scene.say(scene.name(2))).toBe('LANE_REVEAL_MISMATCH');
    scene.say(scene.commit(2));
    expect(scene.say(scene.name(0, lie))).toBe('LANE_REVEAL_MISMATCH');
    expect(scene.wave.commitClose).toBe(null);
    expect(scene.say(scene.name(0))).toBe(null);
    expect(scene.wave.commitClose).toBe(scene.height);
    expect(scene.say(scene.name(0))).toBe('LANE_KNOWN');
    expect(scene.say(scene.commit(1, lie))).toBe('LANE_COMMIT_LATE');
  });
});

describe('silence', () => {
  test('causes one more seat to be drawn, and a later commit still counts', () => {
    const scene = drawn();
    scene.say(scene.commit(0));
    scene.say(scene.commit(1));
    expect(scene.end(999).wave.closed).toBe(null);
    expect(scene.end(1, 1).wave.closed).not.toBe(null);
    scene.draw([6, 5, 4, 3, 2, 1, 0]);
    expect(scene.lane.slots.map(({ seat }) => seat)).toEqual([0, 1, 2, 6]);
    expect(scene.say(scene.commit(2)), 'nobody has named anything yet').toBe(null);
    // Three commits are enough. The round closes once seat 6 has also had its time.
    expect(scene.end(1_999).wave.commitClose).toBe(null);
    expect(scene.end(1, 2).wave.commitClose, 'three leaders are asked for').toBe(null);
    expect(scene.end().wave.commitClose).not.toBe(null);
    expect(scene.say(scene.commit(6))).toBe('LANE_COMMIT_LATE');
    for (const seat of [0, 1, 2]) expect(scene.say(scene.name(seat))).toBe(null);
    scene.say(scene.publish(2));
    expect(scene.end().lane.outcome).toBe('accepted');
  });

  test('of committed seats ends the wave at the end of the reveal window', () => {
    const scene = committed();
    scene.say(scene.name(0));
    expect(scene.end(999).wave.closed).toBe(null);
    expect(scene.end(1).wave.closed).not.toBe(null);
  });

  test('of all seats causes them to be drawn again, and then expires the lane', () => {
    const scene = new HiddenScene({ waves: 12 }).draw([0, 1, 2]);
    for (let wave = 1; wave < 12; wave++) scene.end(60_000).draw();
    expect(scene.lane.waves.some(({ reopened }) => reopened)).toBe(true);
    expect(scene.end(60_000).lane.outcome).toBe('expired');
  });

  test('can end after all seats were drawn, when K + 1 distinct seats are enough', () => {
    const scene = drawn();
    for (let wave = 1; !scene.wave.reopened; wave++) {
      expect(wave).toBeLessThan(8);
      scene.end(60_000).draw();
    }
    for (const seat of [4, 5]) scene.say(scene.commit(seat));
    expect(scene.say(scene.name(4))).toBe('LANE_REVEAL_EARLY');
    scene.say(scene.commit(6));
    scene.end(60_000);
    for (const seat of [4, 5, 6]) expect(scene.say(scene.name(seat))).toBe(null);
    expect(scene.say(scene.publish(4))).toBe(null);
    expect(scene.end().lane.outcome).toBe('accepted');
  });
});

describe('abstentions', () => {
  test('caused by the job end the lane, but K of them do not', () => {
    const scene = drawn();
    scene.say(scene.abstain(0, 'lawless'));
    scene.say(scene.abstain(1, 'lawless'));
    expect(scene.end().lane.outcome).toBe('open');
    const more = drawn();
    for (const seat of [0, 1, 2]) more.say(more.abstain(seat, 'inadmissible'));
    expect(more.end().lane.outcome).toBe('abstained');
  });

  test('for temporary reasons draw other seats at once, until all have been drawn', () => {
    const scene = drawn();
    for (const seat of [0, 1, 2]) scene.say(scene.abstain(seat, 'unavailable'));
    expect(scene.end().lane).toMatchObject({ outcome: 'open' });
    expect(scene.wave.closed).not.toBe(null);
    scene.draw();
    const rest = scene.lane.slots.slice(3).map(({ seat }) => seat);
    for (const seat of rest) scene.say(scene.abstain(seat, 'unavailable'));
    scene.end();
    while (scene.lane.outcome === 'open') {
      scene.draw();
      for (const { seat, abstained } of scene.lane.slots)
        if (abstained === null) scene.say(scene.abstain(seat, 'unavailable'));
      scene.end();
    }
    expect(scene.lane.outcome).toBe('abstained');
    expect(new Set(scene.lane.slots.map(({ seat }) => seat)).size).toBe(7);
  });
});

/** What a seat may do; the first four are the adversary's. */
const habits = ['liar', 'silent', 'late', 'junk', 'honest'] as const;

test('whatever K seats do, the lane accepts the true claim and no other', () => {
  fc.assert(
    fc.property(
      fc.shuffledSubarray([0, 1, 2, 3, 4, 5, 6], { minLength: 7 }),
      fc.constantFrom(...habits),
      fc.constantFrom(...habits),
      fc.infiniteStream(fc.nat(99)),
      (order, first, second, chance) => {
        const draw = (): number => chance.next().value as number;
        const scene = new HiddenScene().draw(order.slice(0, 3));
        const habitOf = (seat: number) => (seat === 0 ? first : seat === 1 ? second : 'honest');
        const proofOf = (seat: number) =>
          habitOf(seat) === 'junk' ? hash('dev', 'junk', seat) : undefined;
        const claim = (seat: number) => (habitOf(seat) === 'liar' ? lie : truth);
        for (let block = 0; block < 400 && scene.lane.outcome === 'open'; block++) {
          if (scene.wave.closed !== null) {
            scene.height -= 1;
            scene.draw(
              [...order].sort((a, b) => hash('dev', a, block)[0]! - hash('dev', b, block)[0]!),
            );
          }
          for (const { seat } of scene.lane.slots) {
            const habit = habitOf(seat);
            if (habit === 'silent' || (habit === 'late' && draw() < 80)) continue;
            // Messages are lost, and come again in a later block.
            if (draw() < 60) scene.say(scene.commit(seat, claim(seat), proofOf(seat)));
            if (draw() < 60) scene.say(scene.name(seat, claim(seat), proofOf(seat)));
            if (draw() < 60) scene.say(scene.publish(seat, claim(seat)));
          }
          scene.end(100 + 5 * draw(), 1 + (draw() % 7));
        }
        expect(scene.lane.outcome).toBe('accepted');
        expect(scene.lane.published.map((one) => one.claim)).toEqual([truth]);
      },
    ),
    { numRuns: 300, seed: 7 },
  );
});

test('a lane without a result pays no seat that could have copied a name', () => {
  const scene = committed(truth, truth, lie);
  for (const seat of [0, 1, 2]) scene.say(scene.name(seat, seat === 2 ? lie : truth));
  scene.end().draw();
  expect(scene.say(scene.commit(3, truth, hash('dev', 'made up')))).toBe(null);
  expect(paidSlots(scene.lane, scene.rules).map(({ seat }) => seat)).toEqual([0, 1, 2]);
});
