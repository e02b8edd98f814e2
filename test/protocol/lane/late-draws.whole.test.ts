// Goal: liars who time the waves of a lane beat the signed loss under rules 2, and not under rules 4.
// Method: the same liars and seeds on the real ledger and auditor of both versions.
import { expect, test } from 'vitest';
import { compare } from '../../../protocol/ratio.ts';
import { concludeAudit } from '../../../protocol/receipt/job/audit.ts';
import { playLateDraws } from '../../support/lane/late-draws.ts';
import { rendered } from '../../support/receipt/scene.ts';

const plays = (version: number) =>
  [1, 2, 3, 4].map((seed) =>
    playLateDraws({ version, seed, seats: 100, lossExponent: 1, attemptsMax: 3_000 }),
  );

test('under rules 2 liars win most jobs with a loss of 1e-1, and policy rejects the receipts', () => {
  const won = plays(2).filter(({ isWrong }) => isWrong);
  expect(won.length).toBeGreaterThan(2);
  for (const { audit } of won) expect(concludeAudit(audit, rendered).code).toBe('AUDIT_POLICY');
});

test('under rules 4 the same liars win none, and the receipts are within the loss', () => {
  for (const { isWrong, waited, audit } of plays(4)) {
    const { bound, loss, waves } = audit.assurance!;
    expect([isWrong, waited > 0, Math.max(...waves) > 1]).toEqual([false, true, true]);
    expect(concludeAudit(audit, rendered).verdict).toBe('verified');
    expect(compare(bound!, loss)).toBe(-1);
  }
});
