// Goal: the history of tries spares methods that write, and loses few reads by that.
// Method: seeded mixes of methods that read always, never, or by chance; two rules of thumb as twins.
import { expect, test } from 'vitest';
import { type TryHistory, tryHistory } from '../../../node/client/reading.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';

/** Of a hundred messages of each method, so many only read. */
const readsOf = { tell: 100, lookup: 95, ensure: 80, claim: 50, add: 0, reset: 0 };

/** The shares of the reads that got no turn, and of the messages to `add` and `reset` that were tried. */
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
  '90 %% of the reads of mix %i get no turn; few writes are tried',
  (seed) => {
    const [answered, tried] = shares(tryHistory(), seed);
    expect(answered).toBeGreaterThanOrEqual(0.9);
    expect(tried).toBeLessThan(0.05);
  },
);

test('neither always trying nor giving up after one write does that', () => {
  expect(shares({ takeTry: () => true, record: () => undefined }, 1)[1]).toBe(1);
  const writing = new Set<string>();
  const unforgiving: TryHistory = {
    takeTry: (kind) => !writing.has(kind),
    record: (kind, wasRead) => void (wasRead || writing.add(kind)),
  };
  expect(shares(unforgiving, 1)[0]).toBeLessThan(0.9);
});

test('a method that has stopped writing is tried again after 32 messages, and from then on', () => {
  const history = tryHistory();
  for (let left = 2_000; left > 0; left--) history.record('a', false);
  const tries = Array.from({ length: 35 }, () => {
    const isTried = history.takeTry('a');
    if (isTried) history.record('a', true);
    return isTried;
  });
  expect(tries).toEqual([...Array(32).fill(false), true, true, true]);
});
