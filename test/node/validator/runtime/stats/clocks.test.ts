// Goal: a node detects from the votes it receives whose clock is wrong, and never flags a correct clock.
// Method: votes at chosen times on two fake clocks; diagnoses of synthetic clock offsets.
import { describe, expect, test } from 'vitest';
import { clockWord, createSeatClocks } from '../../../../../node/validator/runtime/stats/clocks.ts';

const minute = 60_000;

/** A computer with an adjustable clock, which receives votes from seats whose clocks are correct. */
function machine() {
  let [truth, set] = [1_800_000_000_000, 0];
  const clocks = createSeatClocks(3, () => truth + set);
  return {
    pass: (ms: number) => {
      truth += ms;
    },
    set: (ms: number) => {
      set = ms;
    },
    hear: (seat: number, view: number, lateMs = 0, offMs = 0) =>
      clocks.note({ seat, view }, Math.floor((truth - lateMs + offMs) / 1_000) * 1_000),
    ahead: (seat: number) => clocks.ahead().get(seat),
  };
}

describe('the clock of a seat', () => {
  test('is estimated from its fastest recent vote, and measured anew when our clock is set', () => {
    const { pass, set, hear, ahead } = machine();
    hear(0, 1, 400);
    hear(1, 1, 0, -5 * minute);
    expect(ahead(0)).toBe(-1_000);
    pass(2_000);
    hear(0, 2);
    hear(0, 3, 9_000);
    expect(ahead(0), 'a vote that was long on its way says nothing').toBe(0);
    expect(ahead(1)).toBe(-5 * minute);
    set(-5 * minute);
    expect(ahead(0), 'what was heard by the clock as it was').toBeUndefined();
    hear(0, 4);
    expect(ahead(0)).toBe(5 * minute);
  });

  test('is not estimated from votes that were queued during a pause', () => {
    const { pass, set, hear, ahead } = machine();
    hear(0, 1);
    pass(minute);
    hear(0, 2, minute);
    hear(1, 2, minute / 2);
    expect([ahead(0), ahead(1)]).toEqual([0, undefined]);
    // A clock that jumps ahead looks like a pause at first, but the difference lasts.
    set(minute);
    for (let view = 3; view < 20; view++) {
      pass(2_000);
      hear(0, view);
    }
    expect(ahead(0)).toBe(-minute);
  });

  test('is not estimated from replayed votes or absurd timestamps', () => {
    const { pass, hear, ahead } = machine();
    hear(0, 7);
    hear(0, 6, 0, 60 * minute);
    hear(0, 8, 0, Number.MAX_SAFE_INTEGER);
    expect(ahead(0)).toBe(0);
    hear(0, 8);
    hear(0, 8, 0, 60 * minute);
    expect(ahead(0), 'a vote that was heard before').toBe(0);
    hear(3, 8, 0, 60 * minute);
    expect(ahead(3), 'a vote of our own that comes back').toBeUndefined();
    hear(0, 9, 0, 60 * minute);
    expect(ahead(0), 'its twin, a new vote').toBe(60 * minute);
    // The seat's clock was corrected, so its earlier fastest vote no longer counts.
    pass(21_000);
    hear(0, 10);
    expect(ahead(0)).toBe(0);
    pass(61_000);
    expect(ahead(0), 'a seat that has gone says nothing').toBeUndefined();
  });
});

describe('diagnosing whose clock is wrong', () => {
  const word = (...ahead: readonly number[]) => {
    const { offMs, apart } = clockWord(new Map(ahead.entries()));
    return [offMs, apart.map(({ seat }) => seat)];
  };
  const [behind, ahead] = [-5 * minute, 5 * minute];

  test.each([
    ['nobody is heard', [], 0, []],
    ['all agree, some late', [0, -900, -9_000], 0, []],
    ['one of them is off', [0, behind, 0], 0, [1]],
    ['ours is behind', [ahead, ahead, ahead + 800], -ahead, [0, 1, 2]],
    ['ours is ahead', [behind, behind, behind], -behind, [0, 1, 2]],
    ['ours is behind, and another too', [ahead, ahead, ahead, 0], -ahead, [0, 1, 2]],
    ['two against two', [ahead, ahead, 0], 0, [0, 1]],
    ['each has a time of its own', [ahead, behind, 60 * minute], 0, [0, 1, 2]],
    ['one other seat is no majority', [ahead], 0, [0]],
  ] as const)('%s', (_name, differences, offMs, apart) => {
    expect(word(...differences)).toEqual([offMs === 0 ? 0 : offMs, apart]);
  });
});
