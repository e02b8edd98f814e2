// Goal: no bit of a receipt can be changed without detection.
// Method: flip every bit of a real network's receipt, one at a time.
import { expect, test } from 'vitest';
import { smallReceipt, turnBits } from '../../support/receipt/bit-flips.ts';

test('flipping any bit of a receipt makes it fail verification', async () => {
  const receipt = await smallReceipt();
  expect(turnBits(receipt, 1)).toEqual({ turned: receipt.length * 8, free: [] });
});
