// Goal: a receipt that has a flipped bit, is truncated or is extended never verifies.
// Method: flip every 128th bit of a real network's receipt. test:long flips every bit.
import { beforeAll, expect, test } from 'vitest';
import { isLong } from '../../support/effort.ts';
import { smallReceipt, turnBits, verdictOf } from '../../support/receipt/bit-flips.ts';

let receipt: Uint8Array;
beforeAll(async () => {
  receipt = await smallReceipt();
});

test('flipping any sampled bit makes the receipt fail verification', () => {
  expect(verdictOf(receipt)).toBe('verified');
  const step = isLong ? 1 : 128;
  const { turned, free } = turnBits(receipt, step);
  expect(free).toEqual([]);
  expect(turned).toBe(Math.floor((receipt.length * 8) / step));
  expect(verdictOf(receipt), 'the bits are turned back').toBe('verified');
});

test('a truncated or extended receipt does not verify', () => {
  for (let length = 0; length < receipt.length; length += 121)
    expect(verdictOf(receipt.subarray(0, length)), `${length} bytes`).not.toBe('verified');
  for (const byte of [0, 0x80, 0xf6, 0xff])
    expect(verdictOf(Uint8Array.from([...receipt, byte]))).toBe('refuted');
});
