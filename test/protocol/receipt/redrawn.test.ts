// Goal: a receipt states no bound that liars can beat by timing the later draws of a lane.
// Method: use lanes among 64 seats, with some seats of the first draw silent. The expected value is the
// hypergeometric tail, computed here from binomials.
import { expect, test } from 'vitest';
import { compare, formatRatio, ratio } from '../../../protocol/ratio.ts';
import { assuranceSentence, plainAssurance } from '../../../protocol/receipt/job/assurance.ts';
import { concludeAudit } from '../../../protocol/receipt/job/audit.ts';
import { hiddenWorld } from '../../support/ledger/world.ts';
import { redrawnScene, rendered } from '../../support/receipt/scene.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('receipt', linesElsewhere('receipt', [[81, 81]]));

function binomial(of: number, chosen: number): bigint {
  let ways = 1n;
  for (let at = 0; at < chosen; at++) ways = (ways * BigInt(of - at)) / BigInt(at + 1);
  return ways;
}

const codeAt = ({ audit }: ReturnType<typeof redrawnScene>, loss: string): string | null =>
  concludeAudit(audit(loss), rendered).code;

test('a lane that ends with its first draw has a bound within the signed loss', () => {
  const whole = redrawnScene({ silent: 0 });
  const { bound, loss, isRedrawn, patientBlocks } = whole.audit('1e-9').assurance!;
  expect([compare(bound!, loss), isRedrawn]).toEqual([-1, false]);
  expect(patientBlocks).toBeGreaterThan(0n);
  expect(codeAt(whole, '1e-9')).toBeNull();
});

test('after a redraw, the bound covers only the first draw, and the policy checks it', () => {
  const late = redrawnScene({ silent: 1 });
  const assurance = late.audit('1e-1').assurance!;
  const { seats: n, adversarial: k, perLane: l, lanesMax, validators, waves } = assurance;
  expect([n, k, l, waves]).toEqual([64, 13, 12, [2]]);
  expect(validators[0]).toBeLessThanOrEqual(k);
  const ways = binomial(k, l - 1) * binomial(n - k, 1) + binomial(k, l);
  const expected = ratio(4n * BigInt(lanesMax) * ways, binomial(n, l));
  expect(compare(assurance.bound!, expected)).toBe(0);
  expect(formatRatio(assurance.bound!)).toBe('2.5e-8');
  expect(assurance).toMatchObject({ isRedrawn: true, patientBlocks: null });
  expect(assuranceSentence(assurance)).not.toContain('wait');
  expect(plainAssurance(assurance)).toContain('at most 2.5e-8, not the 1e-9');
  expect([codeAt(late, '1e-9'), codeAt(late, '1e-7')]).toEqual(['AUDIT_POLICY', null]);
});

test('votes from later draws alone prove nothing unless there are more than K', () => {
  // The first draw is silent, and the later draws are as favorable as liars could make them.
  const timed = redrawnScene({
    silent: 'all',
    world: hiddenWorld(256, 1, { version: 2 }),
    lossExponent: 1,
  });
  const assurance = timed.audit('1e-1').assurance!;
  expect(assurance.validators[0]).toBeLessThanOrEqual(assurance.adversarial);
  expect(formatRatio(assurance.bound!)).toBe('1');
  expect(plainAssurance(assurance)).toContain('may well be wrong');
  expect(codeAt(timed, '1e-1')).toBe('AUDIT_POLICY');

  const many = redrawnScene({ silent: 'all' });
  expect(many.audit('1e-9').assurance).toMatchObject({ bound: null, isRedrawn: false });
  expect(codeAt(many, '1e-9')).toBeNull();
});

test('a spare seat in large networks makes up for one silent seat', () => {
  const spared = redrawnScene({ silent: 1, spare: 1 });
  expect(spared.audit('1e-9').assurance!.waves).toEqual([1]);
  expect(codeAt(spared, '1e-9')).toBeNull();
});
