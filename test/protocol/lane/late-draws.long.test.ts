// Goal: under rules 4, liars who time the waves of a lane win no more jobs than receipts state, even in
// cases where they beat a loss of 1e-9 under rules 2.
// Method: the same liars and seeds on the real ledger and auditor of both versions.
import { expect, test } from 'vitest';
import { concludeAudit } from '../../../protocol/receipt/job/audit.ts';
import { isLong, rounds } from '../../support/effort.ts';
import { playLateDraws } from '../../support/lane/late-draws.ts';
import { rendered } from '../../support/receipt/scene.ts';

test.runIf(isLong)(
  '85 of 256 seats that wait 160,000 blocks a wave beat 1e-9 only under rules 2',
  () => {
    const play = (version: number, seed: number) =>
      playLateDraws({ version, seed, seats: 256, lossExponent: 9, attemptsMax: 160_000 });
    const seed = [1, 2, 3].find((one) => play(2, one).isWrong);
    expect(seed).toBeDefined();
    const { isWrong, waited, audit } = play(4, seed!);
    expect([isWrong, waited > 0]).toEqual([false, true]);
    expect(concludeAudit(audit, rendered).verdict).toBe('verified');
  },
  900_000,
);

test('of 200 jobs under rules 4, liars win fewer than the receipts state', () => {
  const plays = Array.from({ length: rounds(200) }, (_, seed) =>
    playLateDraws({ version: 4, seed, seats: 100, lossExponent: 1, attemptsMax: 3_000 }),
  );
  const { numerator, denominator } = plays[0]!.audit.assurance!.bound!;
  const wins = plays.filter(({ isWrong }) => isWrong).length;
  expect(BigInt(wins) * denominator).toBeLessThanOrEqual(BigInt(plays.length) * numerator);
}, 900_000);
