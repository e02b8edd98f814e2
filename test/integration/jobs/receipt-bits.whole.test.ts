// Goal: a receipt that has a flipped bit, is truncated or is extended never verifies.
// Method: flip every 64th bit of a real network's receipt, for up to 20 s. receipt-bits.long.test.ts
// flips every bit.
import { beforeAll, expect, test } from 'vitest';
import { smallReceipt, turnBits, verdictOf } from '../../support/receipt/bit-flips.ts';

let receipt: Uint8Array;
beforeAll(async () => {
  receipt = await smallReceipt();
});

test('flipping any sampled bit makes the receipt fail verification', () => {
  expect(verdictOf(receipt)).toBe('verified');
  const { turned, free } = turnBits(receipt, 64, Date.now() + 20_000);
  expect(free).toEqual([]);
  expect(turned).toBeGreaterThan(receipt.length / 64);
  expect(verdictOf(receipt), 'the bits are turned back').toBe('verified');
});

test('a truncated or extended receipt does not verify', () => {
  for (let length = 0; length < receipt.length; length += 121)
    expect(verdictOf(receipt.subarray(0, length)), `${length} bytes`).not.toBe('verified');
  for (const byte of [0, 0x80, 0xf6, 0xff])
    expect(verdictOf(Uint8Array.from([...receipt, byte]))).toBe('refuted');
});
