// Goal: changing any bit of a receipt invalidates it.
// Method: flip every single bit of a failed job's receipt and of a receipt with a second wave. The
// quick tests check only a sample.
import { expect, test } from 'vitest';
import { auditReceipt, concludeAudit } from '../../../protocol/receipt/job/audit.ts';
import { isLong } from '../../support/effort.ts';
import { rendered, type Scene, scene } from '../../support/receipt/scene.ts';

const settings: readonly [string, Scene][] = [
  ['a failed job', { seats: 4, program: { failing: 5 } }],
  ['a second wave', { seats: 7, roles: { 1: 'lie', 3: 'silent' } }],
];

test.each(settings)('no bit flip is verified in the receipt of %s', (_, setting) => {
  const { bytes, trust, world } = scene(setting);
  const { suite } = world.keys;
  expect(concludeAudit(auditReceipt(bytes, trust, { suite }), rendered).verdict).toBe('verified');
  const flipped = bytes.slice();
  for (let bit = 0; bit < bytes.length * 8; bit += isLong ? 1 : 13) {
    flipped[bit >> 3]! ^= 1 << (bit & 7);
    const { verdict } = concludeAudit(auditReceipt(flipped, trust, { suite }), rendered);
    if (verdict === 'verified') expect.fail(`bit ${bit} is free`);
    flipped[bit >> 3]! ^= 1 << (bit & 7);
  }
});
