// Goal: the try history avoids trying methods that write as read-only calls, while missing few reads.
// Method: seeded mixes of methods that are always, never or sometimes read-only, with two naive
// strategies as controls.
import { expect, test } from 'vitest';
import { type TryHistory, tryHistory } from '../../../../node/client/machines/reading.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { stream } from '../../../../protocol/crypto/stream.ts';

/** The percentage of each method's messages that are read-only. */
const readsOf = { tell: 100, lookup: 95, ensure: 80, claim: 50, add: 0, reset: 0 };

/** Returns the share of reads answered without a turn, and of `add` and `reset` messages tried. */
function shares(history: TryHistory, seed: number): readonly [answered: number, tried: number] {
  const chance = stream(hash('dev', 'mix', seed));
  const methods = Object.entries(readsOf);
  const counts = { reads: 0, answered: 0, writes: 0, tried: 0 };
  for (let left = 3_000; left > 0; left--) {
    const [method, percent] = methods[chance.below(methods.length)]!;
    const isRead = chance.below(100) < percent;
    const isTried = history.takeTry(method);
    if (isTried) history.record(method, isRead);
    if (isRead) counts.reads++;
    if (isRead && isTried) counts.answered++;
    if (percent === 0) counts.writes++;
    if (percent === 0 && isTried) counts.tried++;
  }
  return [counts.answered / counts.reads, counts.tried / counts.writes];
}

test.each([1, 2, 3, 4, 5])(
  '90%% of the reads in mix %i need no turn, and few writes are tried',
  (seed) => {
    const [answered, tried] = shares(tryHistory(), seed);
    expect(answered).toBeGreaterThanOrEqual(0.9);
    expect(tried).toBeLessThan(0.05);
  },
);

test('always trying, or giving up after one write, misses one of those targets', () => {
  expect(shares({ takeTry: () => true, record: () => undefined }, 1)[1]).toBe(1);
  const writing = new Set<string>();
  const unforgiving: TryHistory = {
    takeTry: (kind) => !writing.has(kind),
    record: (kind, wasRead) => void (wasRead || writing.add(kind)),
  };
  expect(shares(unforgiving, 1)[0]).toBeLessThan(0.9);
});

test('a method that stops writing is tried again after 32 messages, and then every time', () => {
  const history = tryHistory();
  for (let left = 2_000; left > 0; left--) history.record('a', false);
  const tries = Array.from({ length: 35 }, () => {
    const isTried = history.takeTry('a');
    if (isTried) history.record('a', true);
    return isTried;
  });
  expect(tries).toEqual([...Array(32).fill(false), true, true, true]);
});
